#!/usr/bin/env node
/**
 * The entry point of `quorate`. It is bundled with the most used commands into one CommonJS file, which loads 50 ms faster than
 * `main.ts`. All other commands go through `main.ts`, as do those with a database.
 */
import { isDatabaseUrl } from "../database/url.ts";
import { programVersion } from "../platform/program-version.ts";
import { unsupportedNodeMessage } from "../platform/supported-node.ts";
import { clientCommands } from "./client-commands.ts";

const [first = ""] = process.argv.slice(2);
const words = [...process.argv.map((word) => word.replace(/^--data=/, "")), process.env["QUORATE_DATA"]];
const isBundled = Object.hasOwn(clientCommands, first) && !words.some(isDatabaseUrl);
if (first === "-v" || first === "--version") {
  process.stdout.write(`${programVersion}\n`);
} else if (isBundled && unsupportedNodeMessage() === undefined) {
  void import("./command.ts").then(({ runInProcess }) => runInProcess({ "Use a group:": clientCommands }));
} else {
  void import("./main.ts");
}

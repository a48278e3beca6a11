#!/usr/bin/env node
/**
 * The entry point of `quorate`. It is bundled with the most used commands into one CommonJS file, which loads 50 ms faster than
 * `main.ts`. All other commands go through `main.ts`.
 */
import { programVersion } from "../platform/program-version.ts";
import { unsupportedNodeMessage } from "../platform/supported-node.ts";
import { clientCommands } from "./client-commands.ts";

const [first = ""] = process.argv.slice(2);
if (first === "-v" || first === "--version") {
  process.stdout.write(`${programVersion}\n`);
} else if (Object.hasOwn(clientCommands, first) && unsupportedNodeMessage() === undefined) {
  void import("./command.ts").then(({ runInProcess }) => runInProcess({ "Use a group:": clientCommands }));
} else {
  void import("./main.ts");
}

#!/usr/bin/env node
/** The entry point of `quorate`, built as CommonJS. Runs `main.js` with a cache of its compiled code: see decision 11. */
import { realpathSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { programVersion } from "../platform/program-version.ts";
import { unsupportedNodeMessage } from "../platform/supported-node.ts";
import { CodeCache } from "./start/code-cache.ts";
import { setAgentFlags } from "./start/engine-flags.ts";
import { loaderWith } from "./start/loader.ts";

const words = process.argv.slice(2);
if (words[0] === "-v" || words[0] === "--version") {
  process.stdout.write(`${programVersion}\n`);
} else if (!mayCache()) {
  void import("./main.ts");
} else {
  const command = commandName();
  // Before we compile, because cached code is valid for one set of flags.
  if (command === "agent") setAgentFlags();
  const self = realpathSync(import.meta.filename);
  // Inside the package: a user who can change the cache there can change the program anyway.
  const cache = new CodeCache(join(self, "../cache"), command);
  // A command that fails early has compiled little of what it usually needs.
  process.once("exit", (code) => code === 0 && cache.save());
  // Our own `require` can't load all ES modules if Node's module loader has started this file.
  loaderWith(cache, createRequire(self))(join(self, "../main.js"));
}

function mayCache(): boolean {
  if (process.env["NODE_DISABLE_COMPILE_CACHE"] || unsupportedNodeMessage() !== undefined) return false;
  // Our loader uses `require` for packages, and some are ES modules. That fails under `--no-require-module`, and may with Yarn's Plug'n'Play.
  return process.features.require_module && process.versions["pnp"] === undefined;
}

/** Names the cache's file. A wrong guess only costs time. */
function commandName(): string {
  const name = words.find((word) => !word.startsWith("-")) ?? "";
  const isHelp = !words.includes("--") && (words.includes("--help") || words.includes("-h"));
  return /^[a-z]+$/.test(name) && !isHelp ? name : "help";
}

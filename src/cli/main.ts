#!/usr/bin/env node
/** Runs any `quorate` command. Checks the version of Node first, because an old one could not even load the rest. */
import { unsupportedNodeMessage } from "../platform/supported-node.ts";

const complaint = unsupportedNodeMessage();
if (complaint !== undefined) {
  process.stderr.write(`${complaint}\n`);
  process.exitCode = 1;
} else {
  void import("./command.ts").then(({ runInProcess }) => runInProcess());
}

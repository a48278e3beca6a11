import { constants } from "node:os";
import { CommanderError } from "commander";
import { describe, expect, test } from "vitest";

import { QuorateError, errorCodes, type Code } from "../core/errors.ts";
import { failureFrom, refusal, showFailure, showStack, usageFailure, exitCodes } from "./failure.ts";
import { Printer } from "./terminal/printer.ts";

function shown(error: unknown, json = false): string {
  let text = "";
  const surface = new Printer({ write: (piece: string) => (text += piece) }, {});
  showFailure(failureFrom(error), surface, json);
  return text;
}

const timeout = new QuorateError("TIMEOUT", "No answer in time.", {
  outcome: "unknown",
  hint: "Ask again with the same request id.",
  requestId: "r-1",
});

describe("what an error looks like", () => {
  test("one line says what happened, one says what to do; no stack", () => {
    const error = new QuorateError("DATA_LOCKED", "The folder is in use by process 7.", {
      outcome: "notDone",
      hint: "Stop that process first.",
    });
    expect(shown(error)).toBe(
      "✖ The folder is in use by process 7.  DATA_LOCKED\n  Stop that process first.\n",
    );
  });

  test("a call that times out is unknown, never failed, and names its request id", () => {
    expect(shown(timeout)).toBe(
      "? No answer in time.  TIMEOUT\n  Ask again with the same request id.\n  Its request id is r-1.\n",
    );
  });

  test("with --json it is one object", () => {
    expect(JSON.parse(shown(timeout, true))).toEqual({
      error: {
        code: "TIMEOUT",
        message: "No answer in time.",
        hint: "Ask again with the same request id.",
        outcome: "unknown",
        exitCode: 3,
        requestId: "r-1",
      },
    });
  });

  test("a bug is reported as one, with a stack only on request", () => {
    const bug = new TypeError("x is not a function");
    expect(shown(bug)).toContain("Internal error in quorate: x is not a function");
    expect(shown(bug)).toContain("QUORATE_DEBUG=1");
    expect(shown(bug)).not.toContain("    at ");
    let text = "";
    const surface = new Printer({ write: (piece: string) => (text += piece) }, {});
    showStack(bug, surface, {});
    expect(text).toBe("");
    showStack(bug, surface, { QUORATE_DEBUG: "1" });
    expect(text).toContain("    at ");
  });

  test("errors of the operating system are explained", () => {
    const full = Object.assign(new Error("ENOSPC: no space left on device, write"), { code: "ENOSPC" });
    expect(shown(full)).toBe("✖ The disk is full.  ENOSPC\n  Make room, or name a folder on another disk.\n");
    const quota = Object.assign(new Error("unknown"), { code: "UNKNOWN", errno: -constants.errno.EDQUOT });
    expect(shown(quota)).toContain("The disk quota is used up.  EDQUOT");
    expect(shown(Object.assign(quota, { errno: -constants.errno.ESTALE }))).toContain("The disk failed.");
    expect(shown(Object.assign(new Error("EROFS"), { code: "EROFS" }))).toContain("check the disk");
    const missing = Object.assign(new Error("ENOENT"), { code: "ENOENT", path: "d.jsonl" });
    expect(shown(missing)).toContain("There is no such file or folder: d.jsonl");
    const removed = Object.assign(new Error("ENOENT"), { code: "ENOENT", syscall: "uv_cwd" });
    expect(shown(removed)).toContain("The current folder was removed.");
  });

  test("a wrong command line gets a sentence", () => {
    const error = new CommanderError(1, "commander.x", "error: missing required argument 'key'");
    expect(shown(error)).toMatch(/^✖ Missing required argument 'key'\.\n  Add --help/);
  });
});

describe("exit codes", () => {
  test("unknown is 3, a wrong command line 2, everything that certainly did not happen 1", () => {
    expect(failureFrom(timeout).exitCode).toBe(exitCodes.unknown);
    expect(failureFrom(usageFailure("m", "h")).exitCode).toBe(exitCodes.usage);
    expect(failureFrom(refusal("NO_SUCH_KEY", "m", "h")).exitCode).toBe(exitCodes.failed);
    expect(failureFrom(new CommanderError(1, "commander.x", "error: x")).exitCode).toBe(exitCodes.usage);
    expect(failureFrom(new Error("bug")).exitCode).toBe(exitCodes.unknown);
  });

  test("no error code gives exit code 0", () => {
    for (const code of Object.keys(errorCodes) as Code[]) {
      for (const outcome of ["notDone", "unknown"] as const) {
        const { exitCode } = failureFrom(new QuorateError(code, "m", { outcome, hint: "h" }));
        expect(exitCode).not.toBe(exitCodes.ok);
        expect(exitCode === exitCodes.unknown).toBe(outcome === "unknown");
      }
    }
  });
});

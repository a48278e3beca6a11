import { setImmediate as turn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { describeError, silentLogger, withoutErrors } from "./logger.ts";

test("an async logger that rejects does not end the process", async () => {
  const unhandled = vi.fn<() => void>();
  process.on("unhandledRejection", unhandled);
  onTestFinished(() => void process.off("unhandledRejection", unhandled));
  const warn = (): unknown => Promise.reject(new Error("the log server is down"));
  withoutErrors({ ...silentLogger, warn }).warn("anything");
  await turn();
  expect(unhandled).not.toHaveBeenCalled();
});

test("errors in a log are one line with the system's code, and no stack", () => {
  const error = Object.assign(new Error("no space"), { code: "ENOSPC" });
  expect(describeError(error)).toBe("ENOSPC: no space");
  expect(describeError(Object.assign(new Error("EIO: broken"), { code: "EIO" }))).toBe("EIO: broken");
  // Its code is a number.
  expect(describeError(new DOMException("It was aborted", "AbortError"))).toBe("It was aborted");
  expect(describeError("text")).toBe("text");
  silentLogger.error("nobody hears this");
});

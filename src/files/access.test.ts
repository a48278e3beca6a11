/** The hint of a `DENIED` error has commands that users paste into a shell. */
import { symlinkSync } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import { temporaryFolder } from "../../test/support/runtime.ts";
import { denied, isPresent, unusable } from "./access.ts";
import { listenError } from "./port-holder.ts";

test.runIf(process.platform !== "win32")("chown gets a plain uid for a user that /etc/passwd lacks", () => {
  const folder = temporaryFolder();
  vi.spyOn(process as { geteuid(): number }, "geteuid").mockReturnValue(54_321);
  onTestFinished(() => void vi.restoreAllMocks());
  expect(denied(folder, undefined).hint).toContain("sudo chown -R 54321 ");
});

test.runIf(process.platform !== "win32")(
  "no hint changes all of the parent of a folder that can't be made",
  () => {
    const path = `${temporaryFolder()}/new`;
    expect(denied(path, undefined).hint).not.toContain(" -R ");
    vi.spyOn(process as { geteuid(): number }, "geteuid").mockReturnValue(54_321);
    onTestFinished(() => void vi.restoreAllMocks());
    expect(denied(path, undefined).hint).not.toContain(" -R ");
  },
);

test.runIf(process.platform !== "win32")(
  "a link to itself and too long a name are no internal errors",
  () => {
    const loop = `${temporaryFolder()}/loop`;
    symlinkSync("loop", loop);
    for (const path of [loop, loop.padEnd(400, "p")])
      expect(() => isPresent(path)).toThrow(expect.objectContaining({ code: "DENIED", outcome: "notDone" }));
  },
);

test("a socket that finds no room on the disk is not blamed on a host's name", () => {
  const cause = Object.assign(new Error("listen ENOSPC"), { code: "ENOSPC" });
  expect(listenError(cause, "data/agent.sock", "").code).toBe("DISK_FULL");
});

test.each([
  ["listen", "ENOTSUP", "lacks Unix sockets"],
  ["listen", "EIO", "lacks Unix sockets"],
  ["listen", "EPERM", "lacks Unix sockets"],
  ["write", "EIO", "The disk failed"],
  ["chmod", "EINVAL", "lacks Unix sockets"],
  ["fsync", "EINVAL", "Check that it is on a local disk"],
])("after %s with %s, the hint says: %s", (syscall, code, hint) => {
  const error = unusable(".quorate", Object.assign(new Error(code), { syscall, code }));
  expect(error).toHaveProperty("hint", expect.stringContaining(hint));
});

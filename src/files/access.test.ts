/** The hint of a `DENIED` error has commands that users paste into a shell. */
import { expect, onTestFinished, test, vi } from "vitest";
import { temporaryFolder } from "../../test/support/runtime.ts";
import { denied } from "./access.ts";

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

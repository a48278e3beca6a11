/** Goal: setup respects a file's owner, permissions and links. Method: real files in a temporary folder. */
import {
  chmodSync,
  chownSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";

import { whileFailing } from "../../files/test-failing.ts";
import { checkWritable, textOf, write } from "./setup.ts";

const folder = mkdtempSync(join(tmpdir(), "quorate-setup-"));
const path = (name: string): string => join(folder, name);
afterAll(() => rmSync(folder, { recursive: true }));

test.skipIf(process.platform === "win32")("a read-only file and a broken link are refused", () => {
  writeFileSync(path("fixed"), "", { mode: 0o444 });
  symlinkSync("gone", path("link"));
  expect(() => checkWritable(path("fixed"))).toThrow("read-only");
  expect(() => checkWritable(path("link"))).toThrow("does not exist");
  expect(() => checkWritable(path("absent/file"))).not.toThrow();
});

test.skipIf(process.platform === "win32")("so is a file that this user may not write", () => {
  writeFileSync(path("foreign"), "");
  const check = (name: string) => () => whileFailing("accessSync", "EACCES", () => checkWritable(path(name)));
  expect(check("foreign")).toThrow("may not write to it");
  expect(check("absent/file")).toThrow(`may not write to ${folder}.`);
});

test("a folder, and a file that is not UTF-8, are refused", () => {
  writeFileSync(path("latin"), "# café", "latin1");
  expect(() => checkWritable(path("latin"))).toThrow("not UTF-8");
  expect(() => checkWritable(folder)).toThrow("not a file");
});

test("a file that we may not look for is not taken for a missing one", () => {
  const read = () => textOf({ path: path("closed/settings") });
  expect(read()).toBeUndefined();
  expect(() => whileFailing("statSync", "EACCES", read)).toThrow("may not use it");
});

test.runIf(process.getuid?.() === 0)("root leaves a user's files to that user", () => {
  writeFileSync(path("old"), "");
  chownSync(path("old"), 1234, 1234);
  chownSync(folder, 1235, 1235);
  for (const name of ["old", "new/file"]) write(path(name), "{}");
  expect(["old", "new", "new/file"].map((name) => statSync(path(name)).uid)).toEqual([1234, 1235, 1235]);
});

test.skipIf(process.platform === "win32")("a file keeps permissions that the umask would take", () => {
  writeFileSync(path("shared"), "");
  chmodSync(path("shared"), 0o666);
  write(path("shared"), "{}");
  expect(statSync(path("shared")).mode & 0o777).toBe(0o666);
});

test.runIf(process.platform !== "win32")("a file stays as it was if its permissions can't be kept", () => {
  writeFileSync(path("settings"), "old", { mode: 0o700 });
  expect(() => whileFailing("chmodSync", "EIO", () => write(path("settings"), "new"))).toThrow("EIO");
  expect(readFileSync(path("settings"), "utf8")).toBe("old");
});

test("a file system that refuses to change permissions takes a file that has the right ones", () => {
  writeFileSync(path("private"), "old", { mode: 0o600 });
  whileFailing("chmodSync", "EPERM", () => write(path("private"), "new"));
  expect(readFileSync(path("private"), "utf8")).toBe("new");
});

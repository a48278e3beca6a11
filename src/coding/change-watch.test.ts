/** Goal: a change is laid to the right session, also after git gave no answer. Method: a made-up worktree and clock. */
import { expect, onTestFinished, test, vi } from "vitest";

import { ChangeWatch } from "./change-watch.ts";
import { editMs } from "./edits.ts";
import type { FileStamp, Worktree } from "./worktree.ts";

async function watched() {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const files = new Map<string, FileStamp>();
  const changes = vi.fn<Worktree["changes"]>(async () => new Map(files));
  const tree = { changes, areaOf: (path: string) => path, deletedByMs: () => Date.now() };
  const watch = new ChangeWatch(tree as unknown as Worktree);
  const write = (path: string): void => {
    vi.advanceTimersByTime(100);
    files.set(path, { size: 1, changedMs: Date.now(), isLink: false, isClean: false });
    vi.advanceTimersByTime(100);
  };
  const end = async (id: string): Promise<readonly string[]> => {
    const found: string[] = [];
    await watch.look(id, async (all) => void found.push(...all.map(({ area, by }) => `${area} by ${by}`)));
    return found;
  };
  await end("start");
  return { watch, files, write, end, failOnce: () => changes.mockResolvedValueOnce(undefined) };
}

test("the shell of a killed host is not blamed, but that of a host out of sight is", async () => {
  const { watch, write, end } = await watched();
  using kill = vi.spyOn(process, "kill").mockReturnValue(true);
  watch.join("ann", 1001);
  kill.mockImplementation(() => {
    throw Object.assign(new Error("no such process"), { code: "ESRCH" });
  });
  watch.join("bob", 1002);
  for (const session of ["ann", "bob"]) watch.begin(session, session, undefined);
  write("a");
  expect(await end("bob")).toEqual(["a by bob"]);
});

test("after git has failed, a long shell is not blamed for the edits of other sessions", async () => {
  const { watch, write, end, failOnce } = await watched();
  watch.begin("tests", "bob", undefined);
  watch.begin("a", "ann", ["a"]);
  write("a");
  await end("a");
  for (const file of ["b", "c"]) {
    watch.begin(file, "ann", [file]);
    write(file);
  }
  failOnce();
  await Promise.all([end("b"), end("c")]);
  watch.endCallsOf("ann");
  expect(await end("tests")).toEqual([]);
});

test("the next look finds what a shell changed when git failed, and not what came after its end", async () => {
  const { watch, write, end, failOnce } = await watched();
  watch.begin("sed", "bob", undefined);
  write("a");
  failOnce();
  expect(await end("sed")).toEqual([]);
  write("b");
  expect(await end("read")).toEqual(["a by bob", "b by undefined"]);
});

test("a shell that ended when git failed is not blamed for a file that may have been deleted later", async () => {
  const { watch, files, end, failOnce } = await watched();
  watch.begin("ls", "bob", undefined);
  failOnce();
  await end("ls");
  vi.advanceTimersByTime(100);
  files.set("a", { size: -1, changedMs: -1, isLink: false, isClean: false });
  expect(await end("read")).toEqual(["a by undefined"]);
});

test("calls that run while the machine sleeps keep their changes", async () => {
  const { watch, write, end } = await watched();
  watch.begin("sed", "bob", undefined);
  watch.begin("edit", "ann", ["a"]);
  vi.setSystemTime(Date.now() + 100 * editMs);
  vi.runOnlyPendingTimers();
  write("a");
  write("b");
  expect(await end("sed")).toEqual(["b by bob"]);
});

test("a shell whose end is never reported is not blamed for ever", async () => {
  const { watch, write, end } = await watched();
  watch.begin("killed", "bob", undefined);
  vi.advanceTimersByTime(editMs);
  write("a");
  expect(await end("read")).toEqual(["a by undefined"]);
});

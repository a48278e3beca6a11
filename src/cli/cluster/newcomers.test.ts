/** Goal: `members add` reuses only a newcomer's own folder, also after it was killed. Method: folders and lock holders made by hand. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { temporaryFolder } from "../../../test/support/runtime.ts";
import { createDataFolder } from "../../files/data-folder.ts";
import { FolderLock, LockHolder } from "../../files/folder-lock.ts";
import { CommandContext } from "../context.ts";
import { addingFolderName } from "./cluster-folder.ts";
import { type Newcomers, startNewcomers } from "./newcomers.ts";

function context(interrupts = new AbortController().signal): CommandContext {
  const quiet = { write: () => {} };
  return new CommandContext({ out: quiet, err: quiet, environment: {} }, interrupts);
}

function withKeys(id: string, folder: string, members: readonly string[]): Newcomers {
  const reach = { credentials: {} } as Newcomers["reach"];
  return { ids: [id], folder, reach, running: [], members: async () => members, timeoutMs: 60_000 };
}

test("a newcomer that is about to end does not count as running", async () => {
  const folder = temporaryFolder();
  createDataFolder(join(folder, "b"), { agent: "b" });
  const ending = { pid: 1, endsWithin: async () => true } as unknown as LockHolder;
  const looking = vi.spyOn(LockHolder, "of").mockResolvedValue(ending);
  onTestFinished(() => looking.mockRestore());
  // With keys, the command refuses as soon as it finds an agent to start.
  const newcomers = withKeys("b", folder, []);
  await expect(startNewcomers(newcomers, context())).rejects.toThrow("b has none");
});

test("a newcomer does not get the folder of another agent, as a disk that ignores case would give it", async () => {
  const folder = temporaryFolder();
  createDataFolder(join(folder, "B"), { agent: "b" });
  const newcomers = withKeys("B", folder, ["b"]);
  await expect(startNewcomers(newcomers, context())).rejects.toThrow("has the data of b");
});

test("a command waits for its turn until Ctrl-C or its timeout, and then asks for the members", async () => {
  const folder = temporaryFolder();
  mkdirSync(join(folder, addingFolderName));
  const other = await FolderLock.acquire(join(folder, addingFolderName));
  onTestFinished(() => other.release());
  const members: string[] = [];
  const newcomers = withKeys("b", folder, members);
  const waiting = startNewcomers({ ...newcomers, members: async () => [...members] }, context());
  const interrupted = startNewcomers(newcomers, context(AbortSignal.abort()));
  await expect(interrupted).rejects.toMatchObject({ failure: { code: "ABORTED" } });
  const impatient = startNewcomers({ ...newcomers, timeoutMs: 1 }, context());
  await expect(impatient).rejects.toMatchObject({ failure: { code: "DATA_LOCKED" } });
  members.push("b");
  other.release();
  await expect(waiting).rejects.toThrow("b is a member already");
});

/**
 * Goal: after a power failure at any moment, important files are complete or unchanged. Method: record the real system
 * calls, replay them up to each one on a disk that loses unsynced data, and read the files there.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { expectWholeOrAsBefore } from "../../test/support/power-failures.ts";
import { recorded } from "../../test/support/recorded-files.ts";
import { ReplayedFiles } from "../../test/support/replayed-files.ts";
import { temporaryFolder } from "../../test/support/runtime.ts";
import type { Contradiction } from "../core/boundary.ts";
import { agentId, groupName, logIndex, term } from "../core/ids.ts";
import { encodeText } from "../core/text.ts";
import { membersOf } from "../core/members.ts";
import { openBackup } from "./backup/backup-file.ts";
import { sample, write } from "./backup/test-backups.ts";
import { createDataFolder, moveToCluster, readIdentity, requireJournal, readKey } from "./data-folder.ts";
import { replaceFileDurably, writeFileDurably } from "./durable-file.ts";
import { GroupMemory } from "./group-memory.ts";
import { nextGeneration } from "./life-file.ts";
import { membersAfterChanges, PeerKeys } from "./peer-keys.ts";
import { createSigningKey, readSigningKey } from "./signing-key.ts";
import { whileFailing } from "./test-failing.ts";
import { evidenceFilesIn, keepEvidence } from "./evidence-folder.ts";

const text = (path: string): string | undefined =>
  existsSync(path) ? readFileSync(path, "utf8") : undefined;

/** The file's contents; undefined if it does not exist. Throws if it is incomplete. */
function ifThere<T>(look: () => T): T | undefined {
  try {
    return look();
  } catch (error) {
    if ((error as { code?: string }).code === "DATA_MISSING") return undefined;
    throw error;
  }
}

// Windows can't sync a folder.
describe.runIf(process.platform !== "win32")("a power failure at any system call, while", () => {
  test("pitfall 25: a file is written atomically", async () => {
    const file = (folder: string): string => join(folder, "file");
    const found = (folder: string): string | undefined => text(file(folder));
    const long = "new".repeat(2000);
    await expectWholeOrAsBefore({ work: (folder) => writeFileDurably(file(folder), long, 0o600), found });
    await expectWholeOrAsBefore({
      given: (folder) => writeFileDurably(file(folder), "old", 0o600),
      work: (folder) => writeFileDurably(file(folder), long, 0o600),
      found,
    });
  });

  test("a data folder is created with its parent folders", async () => {
    const path = (folder: string): string => join(folder, "a", "b", "agent");
    const found = (folder: string): unknown => [
      // An incomplete one must not prevent the next attempt.
      existsSync(path(folder)),
      ifThere(() => {
        const identity = readIdentity(path(folder));
        readKey(path(folder), identity);
        requireJournal(path(folder));
        return identity;
      }),
    ];
    const make = (folder: string): unknown => createDataFolder(path(folder), { agent: "a" });
    await expectWholeOrAsBefore({ work: make, found });
    await expectWholeOrAsBefore({
      given: make,
      work: (folder) => moveToCluster(path(folder), new Uint8Array(16).fill(7)),
      found,
    });
  });

  test("a backup is written", async () => {
    const path = (folder: string): string => join(folder, "backup");
    const found = (folder: string): unknown =>
      ifThere(() => {
        const backup = openBackup(path(folder));
        const pieces = [...backup.pieces()].map((piece) => piece.slice());
        backup.close();
        return pieces;
      });
    const few = sample(4, { pieceBytes: 400 });
    await expectWholeOrAsBefore({ work: (folder) => write(path(folder), few), found });
  });

  test("a signing key is created", async () => {
    const path = (folder: string): string => join(folder, "key");
    await expectWholeOrAsBefore({
      work: (folder) => createSigningKey(path(folder)),
      found: (folder) => existsSync(path(folder)) && readSigningKey(path(folder)).publicKey,
    });
  });

  test("a proof against a member is stored", async () => {
    const evidence = { accused: agentId("liar"), bytes: encodeText("proof ".repeat(300)) };
    await expectWholeOrAsBefore({
      work: (folder) => keepEvidence(folder, "main", evidence as Parameters<typeof keepEvidence>[2]),
      found: (folder) => evidenceFilesIn(folder).map((path) => text(path)),
    });
  });

  test("a stopped group is recorded (synced), and the committed indices (not synced)", async () => {
    const end = { index: logIndex(3), term: term(2) };
    const contradiction: Contradiction = {
      kind: "leaders",
      other: agentId("c"),
      from: agentId("b"),
      term: term(2),
      decided: end,
    };
    const stop = (folder: string, name: string): unknown => {
      const memory = new GroupMemory(folder);
      memory.noteDecided(new Map([[groupName(name), end]]));
      return memory.stop(groupName(name), contradiction);
    };
    await expectWholeOrAsBefore({
      given: (folder) => stop(folder, "first"),
      work: (folder) => stop(folder, "second"),
      found: (folder) =>
        ["first", "second"].map((name) => new GroupMemory(folder).of(groupName(name)).contradiction),
    });
  });

  test("the members of a group and their keys are written", async () => {
    const keys = (folder: string): PeerKeys =>
      new PeerKeys(folder, { schedule: () => {}, failed: () => {}, revoked: () => {}, refused: () => {} });
    const group = groupName("main");
    const members = membersOf([agentId("a"), agentId("b")]);
    await expectWholeOrAsBefore({
      given: (folder) => keys(folder).admit(agentId("a"), new Uint8Array(32).fill(1)),
      work: (folder) => {
        const known = keys(folder);
        known.decided(group, logIndex(3), members);
        known.admit(agentId("b"), new Uint8Array(32).fill(2));
      },
      found: (folder) => [
        membersAfterChanges([folder], group),
        keys(folder).admit(agentId("a"), new Uint8Array(32).fill(3))?.code,
      ],
    });
  });

  test("the number of a start is written, which is not synced: then there is an earlier one, or none", () => {
    const folder = temporaryFolder();
    const calls = recorded(folder, () => {
      for (const nowMs of [5000, 6000]) nextGeneration(folder, nowMs);
    });
    for (let count = 0; count <= calls.length; count++) {
      for (let seed = 1; seed <= 6; seed++) {
        const copy = join(folder, `${count} ${seed}`);
        new ReplayedFiles(calls.slice(0, count)).crash(seed).writeTo(copy);
        expect([1, 5001, 6001]).toContain(nextGeneration(copy, 1));
      }
    }
  });
});

test.runIf(process.platform !== "win32")(
  "a share that can't sync folders takes files and backups, but no agent",
  () => {
    const folder = temporaryFolder();
    const path = (name: string): string => join(folder, name);
    whileFailing("fsyncSync", "EINVAL", () => {
      writeFileDurably(path("file"), "text", 0o600);
      write(path("backup"), sample(1));
      expect(() => createDataFolder(path("agent"), { agent: "a" })).toThrow("EINVAL");
    });
    expect(readdirSync(folder).toSorted()).toEqual(["backup", "file"]);
    expect(() => whileFailing("fsyncSync", "EIO", () => writeFileDurably(path("file"), "", 0o600))).toThrow(
      "EIO",
    );
  },
);

test("a file that is mounted by itself stays, with no copy beside it", () => {
  const folder = temporaryFolder();
  const replace = (): void => writeFileDurably(join(folder, "file"), "text", 0o600);
  replace();
  expect(() => whileFailing("renameSync", "EBUSY", replace)).toThrow("is a mount point");
  expect(readdirSync(folder)).toEqual(["file"]);
});

test("two processes that replace a file at the same time don't share a draft", async () => {
  // A second copy of the module stands for the other process.
  const copy = "./durable-file.ts?other";
  const other = (await import(copy)) as { replaceFileDurably: typeof replaceFileDurably };
  const folder = temporaryFolder();
  const file = join(folder, "file");
  replaceFileDurably(file, "ours", 0o600, () => other.replaceFileDurably(file, "theirs", 0o600));
  expect([readdirSync(folder), text(file)]).toEqual([["file"], "ours"]);
});

test("a replacement that fails leaves the file, and no draft", () => {
  const folder = temporaryFolder();
  const file = join(folder, "file");
  replaceFileDurably(file, "old", 0o600);
  const replace = (): void => replaceFileDurably(file, "new", 0o600);
  expect(() => whileFailing("fdatasyncSync", "ENOSPC", replace)).toThrow("ENOSPC");
  expect([readdirSync(folder), text(file)]).toEqual([["file"], "old"]);
});

test("the second of two commands that create a signing key keeps the first one's", () => {
  const file = join(temporaryFolder(), "key");
  createSigningKey(file);
  const first = text(file);
  createSigningKey(file);
  expect(text(file)).toBe(first);
});

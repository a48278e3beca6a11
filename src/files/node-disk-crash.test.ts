/**
 * Goal: the journal keeps its promises on real files for a power failure at any moment. Method: record the system calls of a
 * journal, replay them up to each one on a disk that loses unsynced data, and open the journal there.
 */
import { expect, test } from "vitest";
import { expectPromisesKept, filler, journalId, JournalStage } from "../../test/support/journal.ts";
import { FileRecorder, type FileCall } from "../../test/support/recorded-files.ts";
import { ReplayedFiles } from "../../test/support/replayed-files.ts";
import { temporaryFolder } from "../../test/support/runtime.ts";
import { groupName, type RecordNumber } from "../core/ids.ts";
import { decodeText, encodeText } from "../core/text.ts";
import { Journal } from "../journal/journal.ts";
import { checksum } from "../platform/checksum.ts";
import { NodeDisk } from "./node-disk.ts";

const small = { segmentBytes: 32 * 1024, blockBytesMax: 8 * 1024, segmentsKeptMax: 2 } as const;
const [busy, calm] = [groupName("busy"), groupName("calm")];

/** What must hold from this number of calls on: the group has its records up to `durable`, or needs none before `needed`. */
interface Word {
  readonly calls: number;
  readonly group: string;
  readonly kind: "durable" | "needed";
  readonly number: number;
}

/** Two starts and the work between them, on real files. */
class Life {
  readonly appended = new Map<string, Map<number, string>>([
    [busy, new Map()],
    [calm, new Map()],
  ]);
  words: Word[] = [];
  readonly #recorder: FileRecorder;
  readonly #path: string;

  constructor(path: string, recorder: FileRecorder) {
    this.#path = path;
    this.#recorder = recorder;
  }

  #say(kind: Word["kind"], group: string, number: number): void {
    this.words.push({ calls: this.#recorder.calls.length, group, kind, number });
  }

  async live(rounds: number): Promise<void> {
    const disk = new NodeDisk(this.#path);
    let heard = (): void => {};
    let failed: (error: Error) => void = () => {};
    const journal = Journal.open({
      ...small,
      disk,
      id: journalId,
      checksum,
      schedule: (task) => void setImmediate(task),
      onDurable: (group, through) => {
        this.#say("durable", group, through);
        if (group === busy) heard();
      },
      onFailure: (error) => failed(error),
    });
    for (const [group, texts] of this.appended) {
      const found = [...journal.recover(groupName(group)).records].map((bytes) => decodeText(bytes));
      expect(found, "a start finds what was written").toEqual([...texts.values()].slice(-found.length));
      expect(journal.recover(groupName(group)).next).toBe(texts.size + 1);
      this.#say("durable", group, texts.size);
    }
    for (let round = 0; round < rounds; round++) {
      if (round % 3 === 0) this.#append(journal, calm, filler(`calm ${round} `, 100));
      const last = this.#append(journal, busy, filler(`busy ${round} `, 5000));
      // oxlint-disable-next-line no-await-in-loop -- one block after the other
      await new Promise<void>((resolve, reject) => {
        [heard, failed] = [resolve, reject];
        journal.flush();
      });
      this.#say("needed", busy, last);
      journal.release(busy, last);
    }
    await new Promise<void>((resolve) => journal.close(resolve));
    disk.close();
  }

  /** The process ended before the sync of its last block returned, so that is only in the page cache. */
  killedBefore(): void {
    const { calls } = this.#recorder;
    const returned = this.words.findLast(({ kind }) => kind === "durable")!.calls - 1;
    const call = calls[returned];
    if (call?.kind !== "synced") throw new Error("the last durability report does not follow a sync");
    calls[returned] = calls[call.begun]!;
    this.words = this.words.filter((word) => word.calls <= returned);
  }

  #append(journal: Journal, group: typeof busy, text: string): RecordNumber {
    const number = journal.append(group, { head: encodeText(text), tail: [] });
    this.appended.get(group)!.set(number, text);
    return number;
  }

  /** Cuts the power after this number of calls, and opens the journal again. */
  startAfter(calls: readonly FileCall[], seed: number): void {
    const stage = new JournalStage(small);
    for (const [name, bytes] of new ReplayedFiles(calls).crash(seed).contents()) {
      const file = stage.disk.open(name, "create");
      file.write(0, bytes);
      file.syncNow();
    }
    stage.disk.syncDirectoryNow();
    const needed = new Map<string, number>();
    for (const { group, kind, number } of this.words.filter((word) => word.calls <= calls.length))
      (kind === "durable" ? stage.durable : needed).set(group, number);
    for (const [group, texts] of this.appended) stage.appended.set(group, new Map(texts));
    expectPromisesKept(stage.open(), needed);
  }
}

test("pitfall 25: J3, J10: every promise is kept on real files, with a power failure after any system call", async () => {
  const path = temporaryFolder();
  const recorder = new FileRecorder(path);
  const life = new Life(path, recorder);
  try {
    await life.live(12);
    life.killedBefore();
    await life.live(6);
  } finally {
    recorder.stop();
  }
  const { calls } = recorder;
  expect(calls.filter(({ kind }) => kind === "rename").length, "renamed segments").toBeGreaterThan(3);
  for (let count = 0; count <= calls.length; count++) {
    for (let seed = 1; seed <= 3; seed++) {
      try {
        life.startAfter(calls.slice(0, count), seed);
      } catch (cause) {
        const { kind } = calls[count - 1] ?? { kind: "nothing" };
        throw new Error(`after call ${count} of ${calls.length}, ${kind}, seed ${seed}`, { cause });
      }
    }
  }
});

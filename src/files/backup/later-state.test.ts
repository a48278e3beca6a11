/** Goal: `--gates-from` adds what came after a backup, and loses nothing of it. Method: a log written into a data folder without a snapshot. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { Counter } from "../../../test/support/counter.ts";
import { temporaryFolder } from "../../../test/support/runtime.ts";
import { StateLog } from "../../../test/support/state-log.ts";
import {
  concatBytes,
  decodeRun,
  entryTime,
  groupName,
  logIndex,
  membersOf,
  stampEntry,
  term,
} from "../../core/index.ts";
import { logCodec } from "../../log/codec.ts";
import { mapMachine } from "../../state/index.ts";
import { createDataFolder, DataFolder } from "../data-folder.ts";
import { type ReadBackup, readBackup } from "./backup-file.ts";
import { addLaterActions } from "./later-state.ts";
import { withJournal } from "./stored-state.ts";
import { type Sample, sample, write } from "./test-backups.ts";

const withCounter = (): Sample => sample(2, { known: { map: mapMachine(), counter: new Counter() } });

async function addFrom(entries: readonly Uint8Array[], backup: Sample): Promise<ReadBackup> {
  const parent = temporaryFolder();
  const [file, path] = [join(parent, "backup"), join(parent, "a")];
  write(file, backup);
  createDataFolder(path, { agent: "a" });
  {
    using folder = await DataFolder.open(path);
    await withJournal(folder, (journal) => {
      const [group, run] = [groupName("main"), decodeRun(concatBytes(entries))];
      journal.recover(group);
      const base = {
        index: logIndex(0),
        term: term(0),
        time: 0,
        members: membersOf([folder.identity.agent]),
      };
      journal.append(group, logCodec.encodeRecord({ kind: "base", ...base }));
      journal.append(group, logCodec.encodeRecord({ kind: "hardState", term: term(1) }));
      journal.append(group, logCodec.encodeRecord({ kind: "entries", run }));
    });
  }
  return addLaterActions(await readBackup(file, { map: mapMachine() }), path, { map: mapMachine() });
}

test("the request ids of a user's machine are kept, although the agent's log begins before the backup", async () => {
  const backup = withCounter();
  const { log } = backup;
  log.open(6);
  const { state, report } = await addFrom(log.entries, backup);
  expect(report.laterDigest).toEqual(state.digest());
  const snapshot = Buffer.concat([...state.snapshot()]);
  expect([state.applied, snapshot.includes("request counter")]).toEqual([log.state.applied, true]);
});

test("a log is refused if it ends before the backup, or has another state at its index", async () => {
  const [backup, other] = [withCounter(), new StateLog()];
  await expect(addFrom(backup.log.entries.slice(0, -1), backup)).rejects.toHaveProperty(
    "code",
    "DATA_FOREIGN",
  );
  for (let nonce = 1; nonce <= 5; nonce++) other.open(nonce);
  await expect(addFrom(other.entries, sample(2))).rejects.toHaveProperty("code", "DATA_FOREIGN");
});

test("a log with the backup's state is refused if it was written after the backup", async () => {
  const backup = withCounter();
  const { entries } = backup.log;
  await expect(addFrom(entries, backup)).resolves.toHaveProperty("end.index", entries.length);
  const last = entries.at(-1)!;
  stampEntry(last, 0, logIndex(entries.length), term(1), entryTime(last, 0) + 1);
  await expect(addFrom(entries, backup)).rejects.toHaveProperty("code", "DATA_FOREIGN");
});

/** Fetches a backup from an agent, verifies it, and stores it in a file atomically. */
import type { AnyStateMachine } from "../core/machine.ts";
import { readBackup, type BackupReport } from "../files/backup/backup-file.ts";
import { BackupWriter } from "../files/backup/backup-writer.ts";
import { refuseExisting } from "../files/durable-file.ts";
import type { ProgressListener } from "../files/backup/progress.ts";
import { RemoteBackup, type RemoteBackupOptions } from "./remote-backup.ts";

export interface BackUpOptions extends RemoteBackupOptions, ProgressListener {
  readonly path: string;
  /** What to do if the file exists. */
  readonly existing: "keep" | "replace";
  /** The known state machines. If they cover the whole group, the state itself is verified too. */
  readonly machines: Readonly<Record<string, AnyStateMachine>>;
}

/**
 * Rejects like `RemoteBackup.open` and `pieces`, or with `DATA_EXISTS`, `DISK_FULL` or `DENIED`, or with `DATA_CORRUPT` if
 * verification fails. A failure leaves no file behind.
 */
export async function backUp(options: BackUpOptions): Promise<BackupReport> {
  const { path, existing, signal, machines, onProgress } = options;
  if (existing === "keep") refuseExisting(path);
  const remote = await RemoteBackup.open(options);
  let writer: BackupWriter | undefined;
  try {
    const { snapshot } = remote;
    writer = new BackupWriter(path, snapshot);
    let bytes = 0;
    for await (const piece of remote.pieces(signal)) {
      writer.write(piece);
      bytes += piece.bytes.length;
      onProgress("fetching", bytes, snapshot.byteLength);
    }
    writer.complete();
    const { report } = await readBackup(writer.temporary, machines, options);
    writer.keep(existing);
    await remote.reportStored(signal);
    return report;
  } finally {
    writer?.discard();
    remote.close();
  }
}

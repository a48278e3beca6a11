/**
 * Writes a backup: a snapshot of one group, in the same file format that agents use (`journal/SPEC.md`). The file has a
 * temporary name until it is complete and durable.
 */
import { closeSync, fdatasyncSync, openSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { notDone, type QuorateError } from "../../core/errors.ts";
import {
  encodeHeader,
  isAcceptable,
  pieceCount,
  PieceFormat,
  pieceLength,
  type FiledSnapshot,
} from "../../journal/snapshot-format.ts";
import type { SnapshotPiece } from "../../journal/snapshot-reader.ts";
import { checksum } from "../../platform/checksum.ts";
import { unusable } from "../access.ts";
import { fileBehind, newDraftSuffix, renameNew, syncFolder } from "../durable-file.ts";

/** Writes a backup piece by piece. After any error, `discard` removes all traces. */
export class BackupWriter {
  /** The file's path until `keep`. */
  readonly temporary: string;
  readonly #path: string;
  readonly #snapshot: FiledSnapshot;
  readonly #format: PieceFormat;
  readonly #file: number;
  #pieces = 0;
  #contents = 0;
  #isOpen = true;

  /** Throws `DENIED`, `DISK_FULL`, `DATA_EXISTS`, and `DATA_CORRUPT` if the snapshot's description is invalid. */
  constructor(path: string, snapshot: FiledSnapshot) {
    if (!isAcceptable(snapshot)) throw damagedOnTheWay("Its description");
    this.#path = this.#attempt(() => fileBehind(path), path);
    this.temporary = this.#path + newDraftSuffix();
    this.#snapshot = snapshot;
    this.#format = new PieceFormat(snapshot, checksum);
    this.#file = this.#attempt(() => openSync(this.temporary, "wx", 0o600));
    try {
      this.#write(encodeHeader(snapshot, checksum));
    } catch (error) {
      this.discard();
      throw error;
    }
  }

  /** Writes the next piece. Throws `DATA_CORRUPT` if it is damaged or not the next one, `DISK_FULL`, `DENIED`. */
  write({ bytes, checksum: given }: SnapshotPiece): void {
    const number = this.#pieces;
    const isRight =
      number < pieceCount(this.#snapshot) &&
      bytes.length === pieceLength(this.#snapshot, number) &&
      this.#format.checksum(number, bytes) === given;
    if (!isRight) throw damagedOnTheWay(`Piece ${number}`);
    this.#pieces += 1;
    this.#contents = this.#format.contents(this.#contents, given);
    const head = new Uint8Array(4);
    new DataView(head.buffer).setUint32(0, given, true);
    this.#write(head);
    this.#write(bytes);
  }

  /** Call it after the last piece: syncs the file. Throws `DATA_CORRUPT` if pieces are missing. */
  complete(): void {
    const { contents } = this.#snapshot;
    if (this.#pieces !== pieceCount(this.#snapshot) || this.#contents !== contents)
      throw damagedOnTheWay("Its end");
    this.#attempt(() => fdatasyncSync(this.#file));
    this.#close();
  }

  /** Gives the file its final name. If a file has that name, we replace it, or keep it and throw `DATA_EXISTS`. */
  keep(existing: "keep" | "replace"): void {
    this.#attempt(() => {
      if (existing === "replace") renameSync(this.temporary, this.#path);
      else renameNew(this.temporary, this.#path);
      syncFolder(dirname(this.#path));
    });
  }

  /** Deletes the file, unless it was kept. Idempotent. */
  discard(): void {
    this.#close();
    rmSync(this.temporary, { force: true });
  }

  #close(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    closeSync(this.#file);
  }

  #write(bytes: Uint8Array): void {
    this.#attempt(() => writeFileSync(this.#file, bytes));
  }

  #attempt<T>(action: () => T, path = this.#path): T {
    try {
      return action();
    } catch (error) {
      throw unusable(path, error);
    }
  }
}

function damagedOnTheWay(part: string): QuorateError {
  return notDone(
    "DATA_CORRUPT",
    `The snapshot from the agent is damaged. ${part} does not pass its check.`,
    "Run the backup again, perhaps with another agent. No file was written.",
  );
}

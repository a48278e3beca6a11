/** The backups of one group that clients are reading at this agent. Each keeps its snapshot file open until it is closed. */
import { lostFileStart } from "../client/remote-backup.ts";
import { unreachable } from "../core/assert.ts";
import { limits } from "../core/limits.ts";
import { startOfText } from "../core/text.ts";
import type { HostedGroup, SnapshotTaken } from "../driver/hosted.ts";
import { pieceCount, type FiledSnapshot } from "../journal/snapshot-format.ts";
import type { SnapshotPiece } from "../journal/snapshot-reader.ts";
import { anyQuestion, type Cancel } from "../net/gateway.ts";
import type { BackupAnswer, ReadAt } from "../net/requests.ts";

/** A user's state machine may throw any text, and one on the wire has at most 64 KiB. */
const whyCharactersMax = 2000;

export interface OpenBackup {
  readonly snapshot: FiledSnapshot;
  /** Undefined if the piece is damaged or does not exist, or the backup is closed. Asking for the one after the last reports the backup as stored. */
  piece(number: number): SnapshotPiece | undefined;
  /** Idempotent. */
  close(): void;
}

export type BackupResult =
  | { readonly kind: "opened"; readonly backup: OpenBackup }
  | Exclude<BackupAnswer, { readonly kind: "opened" }>;

export class GroupBackups {
  #open = 0;
  #lastAtMs: number | undefined;

  /** When a client last reported that it has stored one, in milliseconds since 1970. Undefined: not since the agent started. */
  get lastAtMs(): number | undefined {
    return this.#lastAtMs;
  }

  /** Takes a snapshot, unless the latest is current, and opens it. Calls `done` asynchronously, unless it is cancelled. */
  open(group: HostedGroup, at: ReadAt, done: (result: BackupResult) => void): Cancel {
    let isWanted = true;
    const inFlight = this.#open;
    this.#open += 1;
    const end = (result: BackupResult): void => {
      if (result.kind !== "opened") this.#open -= 1;
      else if (!isWanted) result.backup.close();
      if (isWanted) done(result);
    };
    // A read barrier: after a linearizable read, this agent has applied everything that was acknowledged before.
    group.query(anyQuestion, at, (answer) => {
      if (answer.kind === "refused") end(answer);
      else if (inFlight >= limits.backupsMax) end(tooMany(inFlight));
      else group.takeSnapshot((taken) => end(this.#opened(group, taken)));
    });
    return () => {
      isWanted = false;
    };
  }

  #opened(group: HostedGroup, taken: SnapshotTaken): BackupResult {
    switch (taken.kind) {
      case "taken":
        return this.#read(group, taken.snapshot.index);
      case "nothing":
        return taken;
      case "failed":
        return { kind: "failed", why: startOfText(taken.error.message, whyCharactersMax) };
      case "closed":
        return { kind: "refused", refusal: { kind: "closed" } };
      default:
        return unreachable(taken);
    }
  }

  #read(group: HostedGroup, index: FiledSnapshot["index"]): BackupResult {
    const found = group.readSnapshot(index);
    if (found.kind !== "found") return { kind: "failed", why: lostFileStart + found.kind };
    const { reader } = found;
    let isOpen = true;
    return {
      kind: "opened",
      backup: {
        snapshot: reader.snapshot,
        piece: (number) => {
          const count = pieceCount(reader.snapshot);
          if (number === count) this.#lastAtMs = Date.now();
          if (!isOpen || number >= count) return undefined;
          const piece = reader.piece(number);
          if (piece === undefined) group.replaceSnapshot?.(index);
          return piece;
        },
        close: () => {
          if (!isOpen) return;
          isOpen = false;
          this.#open -= 1;
          reader.close();
        },
      },
    };
  }
}

function tooMany(inFlight: number): BackupResult {
  return { kind: "refused", refusal: { kind: "overloaded", inFlight, inFlightMax: limits.backupsMax } };
}

/**
 * Sends snapshots to a group's peers. The peers request the pieces, so we only remember which files are in use. A peer can
 * continue an earlier transfer, even with a sender that has just started.
 */
import { microsFromMs, never, type AgentId, type LogIndex, type Micros } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { SnapshotReader } from "../journal/snapshot-reader.ts";
import type { GroupRunner } from "./group.ts";
import { lacksLoggedRules } from "./rules-messages.ts";
import type { GroupSnapshots } from "./snapshots.ts";
import type { SnapshotAsk } from "./transfer-messages.ts";

const answerMicros = microsFromMs(limits.transferAnswerMsMax);
const silenceMicros = microsFromMs(limits.transferSilenceMsMax);

/** The transfer to one peer. */
interface Transfer {
  readonly index: LogIndex;
  offeredAt: number;
  heardAt: number;
}

/** Pieces that a peer has requested. */
interface PieceRequest {
  readonly reader: SnapshotReader;
  readonly next: number;
  /** One after the last piece. */
  readonly end: number;
}

export class SnapshotSender {
  readonly #group: GroupRunner;
  readonly #snapshots: GroupSnapshots;
  readonly #transfers = new Map<AgentId, Transfer>();
  readonly #readers = new Map<LogIndex, SnapshotReader>();
  /** Files with a damaged piece. No other piece of them is sent either. */
  readonly #damaged = new Set<LogIndex>();
  /** Round robin: the first peer has waited longest. */
  readonly #requests = new Map<AgentId, PieceRequest>();

  constructor(group: GroupRunner, snapshots: GroupSnapshots) {
    this.#group = group;
    this.#snapshots = snapshots;
  }

  /** When to check for peers that were silent for too long. */
  get deadline(): Micros {
    let earliest: number = never;
    for (const { heardAt } of this.#transfers.values())
      earliest = Math.min(earliest, heardAt + silenceMicros);
    return earliest as Micros;
  }

  get hasRequests(): boolean {
    return this.#requests.size > 0;
  }

  /** The files that peers are receiving. */
  get inUse(): ReadonlySet<LogIndex> {
    return new Set(Array.from(this.#transfers.values(), ({ index }) => index));
  }

  /** The core wants the peer to have this snapshot. It repeats this until the transfer succeeds. */
  offer(to: AgentId, index: LogIndex): void {
    const { host, options } = this.#group;
    // An earlier program would make it its base, fail to read it, and take its own folder for damaged.
    if (lacksLoggedRules(options.state.rules, host.network.versionOf(to))) return;
    const now = host.now.monotonic;
    const before = this.#transfers.get(to);
    if (before?.index === index) {
      // The transfer is active, or was just offered.
      if (now - Math.max(before.heardAt, before.offeredAt) < answerMicros) return;
    } else this.#forget(to);
    const reader = this.#reader(index);
    if (reader === undefined) {
      this.#forget(to);
      this.#snapshots.ended(to, index, "failed");
      return;
    }
    const { group: _, ...snapshot } = reader.snapshot;
    if (before?.index === index) before.offeredAt = now;
    else this.#transfers.set(to, { index, offeredAt: now, heardAt: now });
    this.#group.sendBulk(to, { kind: "snapshotOffer", snapshot });
  }

  /**
   * A peer requests pieces. With a count of 0, it only says that it still needs the file. A request for pieces right after
   * or before the waiting ones extends them; any other request replaces them.
   */
  asked(from: AgentId, { index, contents, first, count }: SnapshotAsk): void {
    const reader = this.#reader(index);
    if (reader?.snapshot.contents !== contents) {
      this.#closeUnused();
      this.#group.sendBulk(from, { kind: "snapshotGone", index, contents });
      return;
    }
    const now = this.#group.host.now.monotonic;
    this.#transfers.set(from, { index, offeredAt: now, heardAt: now });
    const owed = this.#requests.get(from);
    const isSame = owed?.reader === reader;
    if (!isSame) this.#requests.delete(from);
    this.#closeUnused();
    if (isSame && count === 0) return;
    const next = isSame && first === owed.end ? owed.next : first;
    // Requests may arrive out of order.
    const last = isSame && first + count === owed.next ? owed.end : first + count;
    const end = Math.min(last, next + limits.piecesAskedMax, reader.pieceCount);
    if (next < end) this.#requests.set(from, { reader, next, end });
    else this.#requests.delete(from);
  }

  /** The peer no longer needs the file. */
  forget(from: AgentId, index: LogIndex): void {
    if (this.#transfers.get(from)?.index === index) this.#forget(from);
  }

  /** Sends one piece to the peer that has waited longest. */
  sendOne(): void {
    for (const [to, { reader, next, end }] of this.#requests) {
      const { index, contents } = reader.snapshot;
      const piece = reader.piece(next);
      if (piece === undefined) {
        this.#group.sendBulk(to, { kind: "snapshotGone", index, contents });
        this.#damaged.add(index);
        this.#abort((transfer) => transfer.index === index);
        this.#snapshots.noteDamaged(index);
        return;
      }
      this.#group.sendBulk(to, { kind: "snapshotPiece", index, contents, number: next, ...piece });
      this.#requests.delete(to);
      if (next + 1 < end) this.#requests.set(to, { reader, next: next + 1, end });
      return;
    }
  }

  /** Aborts transfers to peers that were silent for too long. */
  wake(): void {
    const now = this.#group.host.now.monotonic;
    this.#abort(({ heardAt }) => heardAt + silenceMicros <= now);
  }

  /** Aborts the transfers of all other files. */
  keepOnly(indices: ReadonlySet<LogIndex>): void {
    for (const index of this.#damaged) if (!indices.has(index)) this.#damaged.delete(index);
    this.#abort(({ index }) => !indices.has(index));
  }

  close(): void {
    this.#transfers.clear();
    this.#requests.clear();
    this.#closeUnused();
  }

  #reader(index: LogIndex): SnapshotReader | undefined {
    const open = this.#readers.get(index);
    if (open !== undefined || this.#damaged.has(index)) return open;
    const found = this.#snapshots.read(index);
    if (found.kind !== "found") return undefined;
    this.#readers.set(index, found.reader);
    return found.reader;
  }

  #abort(isOver: (transfer: Transfer) => boolean): void {
    for (const [to, transfer] of this.#transfers) {
      if (!isOver(transfer)) continue;
      this.#forget(to);
      this.#snapshots.ended(to, transfer.index, "failed");
    }
  }

  #forget(to: AgentId): void {
    this.#transfers.delete(to);
    this.#requests.delete(to);
    this.#closeUnused();
  }

  #closeUnused(): void {
    const { inUse } = this;
    for (const [index, reader] of this.#readers) {
      if (inUse.has(index)) continue;
      reader.close();
      this.#readers.delete(index);
    }
  }
}

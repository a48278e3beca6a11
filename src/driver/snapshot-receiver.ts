/**
 * Receives a snapshot for a group: one at a time, in pieces that it requests. Pieces on disk survive a broken link, a change
 * to another sender with the same snapshot, and a restart of either side, so the sender keeps no state. Senders repeat their
 * offers, so an offer that comes at a bad time may be ignored.
 */
import type { Snapshot } from "../core/boundary.ts";
import { microsFromMs, never, type AgentId, type LogIndex, type Micros } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { Arrival } from "../journal/arrival.ts";
import { isAcceptable, isSameSnapshot, type FiledSnapshot } from "../journal/snapshot-format.ts";
import type { GroupRunner } from "./group.ts";
import { SenderTurns } from "./sender-turns.ts";
import type { GroupSnapshots } from "./snapshots.ts";
import type {
  OfferedSnapshot,
  SnapshotEnded,
  SnapshotGone,
  SnapshotPieceMessage,
} from "./transfer-messages.ts";

const answerMicros = microsFromMs(limits.transferAnswerMsMax);
const silenceMicros = microsFromMs(limits.transferSilenceMsMax);
/** The sender must hear from us before it gives up. Our last request may be `answerMicros` older than the last piece. */
const timeoutMicrosMax = silenceMicros - 2 * answerMicros;
const pausedMicros = microsFromMs(limits.snapshotPausedMsMax);
/** A snapshot that has not grown in this time is reported. */
export const stalledMicros: Micros = microsFromMs(10_000);

export type ArrivalNews =
  | {
      readonly kind: "receiving";
      readonly from: AgentId;
      readonly snapshot: Snapshot;
      /** Bytes that were already here from an earlier attempt. */
      readonly bytesHere: number;
    }
  | { readonly kind: "received"; readonly from: AgentId; readonly snapshot: Snapshot }
  | {
      readonly kind: "notReceived";
      readonly from: AgentId;
      readonly snapshot: Snapshot;
      readonly because: "noRoom" | "tooLarge" | "damaged" | "silence";
    };

interface Current {
  from: AgentId;
  readonly arrival: Arrival;
  /** Every piece before this one has been requested. */
  requested: number;
  heardAt: number;
  askedAt: number;
  /** When to repeat the request, or to tell the sender that we still need the file. */
  repeatAt: number;
  /** How long we wait for a piece. It follows the link's speed: on a slow link, duplicates would crowd out new pieces. */
  timeout: number;
  /** Since when we wait for our own disk instead of the sender. Each finished sync resets it to `never`. */
  stalledAt: number;
  /** The start of this transfer has been reported. */
  isReported: boolean;
}

export class SnapshotReceiver {
  readonly #group: GroupRunner;
  readonly #snapshots: GroupSnapshots;
  /** Only where members may lie. */
  readonly #turns: SenderTurns | undefined;
  #current: Current | undefined;
  /** No attempt before this time, because the disk had no room. */
  #pausedUntil = 0;
  /** The snapshot that did not fit on the disk. */
  #noRoomFor: LogIndex | undefined;
  /** The last offer, if it found no slot. We retry it once one is free: groups repeat their offers together, so slots would idle. */
  #waiting: { readonly from: AgentId; readonly offer: OfferedSnapshot; readonly at: Micros } | undefined;
  readonly #touch = (): void => this.#group.touch();

  constructor(group: GroupRunner, snapshots: GroupSnapshots) {
    this.#group = group;
    this.#snapshots = snapshots;
    this.#turns = group.options.hashSnapshot && new SenderTurns();
  }

  get deadline(): Micros {
    return (this.#current?.repeatAt ?? never) as Micros;
  }

  /** Index of the snapshot that is arriving. */
  get index(): LogIndex | undefined {
    return this.#current?.arrival.snapshot.index;
  }

  /** Why this member can't catch up. */
  get failure(): string | undefined {
    if (this.#now - (this.#current?.stalledAt ?? never) >= stalledMicros)
      return "the disk hangs in a sync of the one that it needs to catch up";
    if (this.#noRoomFor === undefined || this.#snapshots.hasReached(this.#noRoomFor)) return undefined;
    return "its disk has no room for the one that it needs to catch up";
  }

  // ── messages of the sender ──

  offered(from: AgentId, offer: OfferedSnapshot, at: Micros): void {
    this.#waiting = undefined;
    // To receive that snapshot again would delete the file that is about to become the base.
    if (this.#snapshots.isHashing) return;
    const { name, core } = this.#group;
    const snapshot = { ...offer, group: name };
    if (this.#snapshots.hasReached(snapshot.index)) {
      this.#confirm(from, snapshot);
      return;
    }
    if (!core.wantsSnapshot(snapshot)) {
      this.#sendEnded(from, snapshot, "failed");
      return;
    }
    if (!isAcceptable(snapshot)) {
      this.#reject(from, snapshot, "tooLarge");
      return;
    }
    const current = this.#current;
    const transfer = current === undefined ? "none" : "active";
    if (this.#turns?.admits(from, this.#now, core.base?.index, transfer) === false) return;
    if (current !== undefined && isSameSnapshot(current.arrival.snapshot, snapshot)) {
      if (current.from !== from) this.#continueWith(current, from);
      return;
    }
    if (current !== undefined) {
      const isTurnOver = this.#turns !== undefined && current.from !== from;
      const isAlive = !isTurnOver && this.#now - current.heardAt < 2 * answerMicros;
      if (isAlive || current.arrival.isWhole || !current.arrival.isOpen) return;
      this.#abort(current);
    }
    if (this.#now < this.#pausedUntil) this.#sendEnded(from, snapshot, "failed");
    else if (this.#group.host.snapshotReceiveSlots.take(this, this.#touch)) this.#begin(from, snapshot);
    else this.#waiting = { from, offer, at };
  }

  piece(from: AgentId, message: SnapshotPieceMessage): void {
    // All groups share the link, so their pieces wait behind this one.
    for (const other of this.#group.host.snapshotReceiveSlots.holders) {
      if (other === this || other.#current?.from !== from) continue;
      other.#linkDelivered(other.#current);
      other.#group.touch();
    }
    const current = this.#matching(message);
    if (current === undefined || !current.arrival.isOpen || message.number >= current.requested) return;
    if (this.#turns !== undefined && from !== current.from) return;
    // New pieces may wait behind the duplicates of earlier ones, so those count as a sign of life.
    const isEarlier = message.number < current.arrival.next;
    if (!isEarlier && current.arrival.add(message.number, message.bytes, message.checksum) !== "taken")
      return;
    this.#linkDelivered(current);
  }

  gone(from: AgentId, message: SnapshotGone): void {
    const current = this.#matching(message);
    if (current?.from === from) this.#abort(current);
  }

  /** Requests on the old connection may be lost: repeat them. */
  linkUp(peer: AgentId): void {
    const current = this.#current;
    if (current?.from === peer) this.#continueWith(current, peer);
  }

  // ── called by the group ──

  /** Requests missing pieces, or finishes a complete snapshot. */
  work(): void {
    const waiting = this.#waiting;
    // The sender of an older offer may be gone, and would block a slot.
    if (waiting !== undefined && this.#now - waiting.at < 2 * answerMicros)
      this.offered(waiting.from, waiting.offer, waiting.at);
    const current = this.#current;
    if (current === undefined) return;
    const { arrival } = current;
    if (arrival.isOpen && !current.isReported) this.#reportReceiving(current);
    if (arrival.result !== undefined) this.#endFinished(current);
    else if (this.#snapshots.hasReached(arrival.snapshot.index)) {
      // The state has caught up from the log meanwhile.
      arrival.end("remove");
      this.#drop();
      this.#confirm(current.from, arrival.snapshot);
    } else if (arrival.isWhole) arrival.finish();
    else if (arrival.isOpen && !arrival.isBehind) this.#requestPieces(current);
  }

  wake(): void {
    const current = this.#current;
    const now = this.#now;
    if (current === undefined || now < current.repeatAt) return;
    const { arrival, from } = current;
    const isWaiting = arrival.isOpen && !arrival.isBehind && !arrival.isWhole;
    if (!isWaiting) current.heardAt = now;
    current.stalledAt = isWaiting ? never : Math.min(current.stalledAt, now);
    if (now - current.heardAt >= silenceMicros) {
      this.#abort(current);
      this.#report({ kind: "notReceived", from, snapshot: arrival.snapshot, because: "silence" });
      return;
    }
    if (isWaiting) {
      current.timeout = Math.min(2 * current.timeout, timeoutMicrosMax);
      current.requested = arrival.next;
      this.#requestPieces(current);
    } else this.#sendRequest(current, arrival.next, 0);
    current.repeatAt = Math.min(now + current.timeout, current.heardAt + silenceMicros);
  }

  /** Keeps the pieces on disk. */
  close(): void {
    if (this.#current !== undefined) this.#abort(this.#current);
  }

  // ── inside ──

  get #now(): Micros {
    return this.#group.host.now.monotonic;
  }

  #matching({ index, contents }: { index: LogIndex; contents: number }): Current | undefined {
    const { snapshot } = this.#current?.arrival ?? {};
    return snapshot?.index === index && snapshot.contents === contents ? this.#current : undefined;
  }

  #begin(from: AgentId, snapshot: FiledSnapshot): void {
    const { snapshotReceiveSlots, snapshots } = this.#group.host;
    const arrival = snapshots.receive(snapshot, () => {
      if (this.#current !== undefined) this.#current.stalledAt = never;
      this.#group.touch();
    });
    if (arrival === undefined) {
      snapshotReceiveSlots.release(this);
      this.#noRoom(from, snapshot);
      return;
    }
    this.#current = {
      from,
      arrival,
      requested: 0,
      heardAt: this.#now,
      askedAt: this.#now,
      repeatAt: this.#now + answerMicros,
      timeout: answerMicros,
      stalledAt: never,
      isReported: false,
    };
  }

  /** A piece has come from the sender, so the next one will take about as long. */
  #linkDelivered(current: Current): void {
    current.timeout = Math.min(Math.max(2 * (this.#now - current.heardAt), answerMicros), timeoutMicrosMax);
    this.#heard(current);
    // Not every piece causes a request, but the sender must hear that we still need the file.
    if (this.#now - current.askedAt > answerMicros) this.#sendRequest(current, current.arrival.next, 0);
  }

  #heard(current: Current): void {
    current.heardAt = this.#now;
    current.repeatAt = current.heardAt + current.timeout;
  }

  /** Reported only once the arrival is open: until then we don't know how many pieces are on disk. */
  #reportReceiving(current: Current): void {
    const { from, arrival } = current;
    const { snapshot } = arrival;
    current.isReported = true;
    const bytesHere = Math.min(arrival.next * snapshot.pieceBytes, snapshot.byteLength);
    this.#report({ kind: "receiving", from, snapshot, bytesHere });
  }

  #continueWith(current: Current, from: AgentId): void {
    current.from = from;
    current.requested = current.arrival.next;
    this.#heard(current);
    this.#group.touch();
  }

  #requestPieces(current: Current): void {
    const { arrival } = current;
    const from = Math.max(current.requested, arrival.next);
    const to = Math.min(arrival.next + limits.piecesAskedMax, arrival.pieces);
    if (from >= to) return;
    current.requested = to;
    this.#sendRequest(current, from, to - from);
  }

  #sendRequest(current: Current, first: number, count: number): void {
    const { from, arrival } = current;
    current.askedAt = this.#now;
    const { index, contents } = arrival.snapshot;
    this.#group.sendBulk(from, { kind: "snapshotAsk", index, contents, first, count });
  }

  #endFinished({ from, arrival }: Current): void {
    const { snapshot, result } = arrival;
    this.#drop();
    switch (result?.kind) {
      case "stored":
        this.#report({ kind: "received", from, snapshot });
        this.#confirm(from, snapshot);
        return;
      case "full":
        this.#noRoom(from, snapshot);
        return;
      case "mixed":
        this.#reject(from, snapshot, "damaged");
        return;
      case undefined:
    }
  }

  /** The snapshot is on disk, or not needed any more. The core tells the sender how far this agent's log is. */
  #confirm(from: AgentId, snapshot: FiledSnapshot): void {
    this.#snapshots.arrived(from, snapshot);
    this.#sendEnded(from, snapshot, "stored");
  }

  #noRoom(from: AgentId, snapshot: FiledSnapshot): void {
    this.#pausedUntil = this.#now + pausedMicros;
    this.#noRoomFor = snapshot.index;
    this.#reject(from, snapshot, "noRoom");
  }

  #reject(from: AgentId, snapshot: FiledSnapshot, because: "noRoom" | "tooLarge" | "damaged"): void {
    this.#report({ kind: "notReceived", from, snapshot, because });
    this.#sendEnded(from, snapshot, "failed");
  }

  #abort({ arrival }: Current): void {
    arrival.end("keep");
    this.#drop();
  }

  #drop(): void {
    this.#current = undefined;
    this.#group.host.snapshotReceiveSlots.release(this);
  }

  #report(news: ArrivalNews): void {
    this.#group.options.observer.snapshotNews(news);
  }

  #sendEnded(to: AgentId, { index, contents }: FiledSnapshot, outcome: SnapshotEnded["outcome"]): void {
    this.#group.sendBulk(to, { kind: "snapshotEnded", index, contents, outcome });
  }
}

/**
 * The snapshots of a group: takes one when enough was applied since the last, exchanges them with peers, and keeps the files
 * that a restart or a peer needs. Results for the core wait for the group's next turn.
 */
import { unreachable } from "../core/assert.ts";
import type { Now, Outbox, Snapshot } from "../core/boundary.ts";
import type { RunningHash } from "../core/cryptography.ts";
import { MalformedError } from "../core/errors.ts";
import { microsFromMs, never, type AgentId, type LogIndex, type Micros } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { allMembers } from "../core/members.ts";
import type { Steps } from "../core/steps.ts";
import { DiskError } from "../journal/disk.ts";
import type { SnapshotWriter, TakeResult } from "../journal/snapshot-writer.ts";
import type { SnapshotFound } from "../journal/snapshots.ts";
import type { GroupRunner } from "./group.ts";
import type { LogProtocol, SnapshotTaken } from "./hosted.ts";
import { SnapshotReceiver, stalledMicros } from "./snapshot-receiver.ts";
import { SnapshotSender } from "./snapshot-sender.ts";
import { transfersAddedIn, type TransferMessage } from "./transfer-messages.ts";

const pausedMicros = microsFromMs(limits.snapshotPausedMsMax);
const checkAgainMicros = microsFromMs(limits.transferAnswerMsMax);
/** An early snapshot is due once the log has this share of the last snapshot's size. */
const earlyShare = 1 / 4;
/**
 * Early snapshots write at most 10 MB a second, so a group under heavy load takes none. With a million keys under full load, a snapshot
 * at half the size would shorten a restart after `kill -9` by a quarter, but cost an eighth of the writes. At a quarter, they can't keep up.
 */
const earlyBytesPerMicro = 10;

/** A snapshot that is being taken. */
interface Taking {
  readonly index: LogIndex;
  readonly appliedBytes: number;
  readonly hash: RunningHash | undefined;
  writer: SnapshotWriter | undefined;
  result: TakeResult | undefined;
  /** When to check that it makes progress. */
  checkAt: number;
  /** How much was written at the last check. */
  checkedBytes: number;
  /** Set if it had made no progress at the last check. */
  failure: string | undefined;
}

/** A received snapshot that is being hashed. */
interface Hashing {
  readonly from: AgentId;
  readonly snapshot: Snapshot;
  readonly steps: Steps<Uint8Array | undefined>;
}

interface TakeRequest {
  /** The snapshot must reach this index. */
  readonly index: LogIndex;
  readonly done: (taken: SnapshotTaken) => void;
}

export class GroupSnapshots {
  readonly sending: SnapshotSender;
  readonly receiving: SnapshotReceiver;
  readonly #group: GroupRunner;
  /** What the core is told in the group's next turn. */
  readonly #coreInputs: (() => void)[] = [];
  readonly #requests: TakeRequest[] = [];
  #taking: Taking | undefined;
  #hashing: Hashing | undefined;
  #base: LogIndex;
  /** What the core offered to peers when we last looked. */
  #offered: LogIndex | undefined;
  /** Snapshots that were the base, or offered. A crash may bring one back, so we keep it until the record `until` is durable. */
  #previousBases: { readonly index: LogIndex; readonly until: number }[] = [];
  /** Applied bytes at the time of the base snapshot. */
  #appliedBytes = 0;
  /** No automatic attempt before this time. */
  #pausedUntil = 0;
  /** The index of the last attempt that failed. */
  #failedIndex: LogIndex | undefined;
  /** Why the last attempt failed. A new base clears it. */
  #lastFailure: string | undefined;
  /** What we can't read of the base. Another snapshot is then due as soon as an entry after it is applied. */
  #damaged: "header" | "piece" | undefined;
  /** The last snapshot that replaced a damaged one. */
  #replacement: LogIndex | undefined;
  /** A snapshot was taken or received since we last deleted files. */
  #hasNewFile = false;
  /** A file that only a peer still needs. */
  #onlyForPeer: LogIndex | undefined;
  /** See `HostOptions.snapshotPatience`. */
  #delayFactor = 1;
  /** No early snapshot before this time. */
  #earlyFrom: number = never;
  readonly #touch = (): void => this.#group.touch();

  constructor(group: GroupRunner) {
    this.#group = group;
    const { core, host, name } = group;
    this.#base = core.base?.index ?? (0 as LogIndex);
    this.#offered = core.offered;
    host.snapshots.keepOnly(name, new Set([this.#base, core.offered ?? this.#base]));
    this.#countFrom(0);
    this.sending = new SnapshotSender(group, this);
    this.receiving = new SnapshotReceiver(group, this);
  }

  get deadline(): Micros {
    const { monotonic } = this.#group.host.now;
    const paused = this.#pausedUntil > monotonic ? this.#pausedUntil : never;
    const early = this.#earlyFrom > monotonic ? this.#earlyFrom : never;
    const check = this.#taking?.checkAt ?? never;
    return Math.min(this.sending.deadline, this.receiving.deadline, paused, early, check) as Micros;
  }

  /** Why the last snapshot failed, or the next one will. */
  get failure(): string | undefined {
    return this.#loss() ?? this.receiving.failure ?? this.#taking?.failure ?? this.#lastFailure;
  }

  // ── inputs ──

  receive(from: AgentId, message: TransferMessage): void {
    switch (message.kind) {
      case "snapshotOffer":
        this.receiving.offered(from, message.snapshot, this.#group.host.now.monotonic);
        return;
      case "snapshotAsk":
        this.sending.asked(from, message);
        return;
      case "snapshotPiece":
        this.receiving.piece(from, message);
        return;
      case "snapshotGone":
        this.receiving.gone(from, message);
        return;
      case "snapshotEnded":
        this.sending.forget(from, message.index);
        this.ended(from, message.index, message.outcome);
        return;
      default:
        unreachable(message);
    }
  }

  wake(): void {
    this.sending.wake();
    this.receiving.wake();
    if (this.#taking !== undefined) this.#checkProgress(this.#taking);
  }

  /** Takes a snapshot, or returns an existing one that is as new. Calls `done` asynchronously. */
  take(done: (taken: SnapshotTaken) => void): void {
    this.#requests.push({ index: this.#group.applied, done });
    this.#group.touch();
  }

  /** See `HostedGroup.hurrySnapshot`. */
  hurry(done: () => void): boolean {
    const { core, options } = this.#group;
    if (options.snapshotsEarly !== true || core.snapshotDue !== undefined) return false;
    const isTaking = (this.#taking?.index ?? 0) > this.#base;
    if (!isTaking && !this.#isDue("stops")) return false;
    // Any snapshot newer than the base will do, so one in progress is not followed by another.
    this.#requests.push({ index: (this.#base + 1) as LogIndex, done });
    this.#group.touch();
    return true;
  }

  /** The state was replaced by the base snapshot. */
  restored(): void {
    this.#countFrom(this.#group.applying.appliedBytes);
  }

  /** Sends at most one piece, gives the core its waiting inputs, and takes a snapshot if one is due. True: some work is left. */
  work(): boolean {
    this.#endTaking();
    this.receiving.work();
    if (this.sending.hasRequests) this.sending.sendOne();
    if (this.#hashing !== undefined) this.#hash(this.#hashing);
    for (let tell = this.#coreInputs.shift(); tell !== undefined; tell = this.#coreInputs.shift()) tell();
    this.#deleteUnneeded();
    this.#answerRequests();
    this.takeIfDue();
    return this.sending.hasRequests || this.#hashing !== undefined;
  }

  /** Also called at a checkpoint, before the next entry is applied. */
  takeIfDue(): void {
    if (!this.#isDue() || this.#hasOldMember()) return;
    const anchor = this.#group.core.anchor();
    if (anchor === undefined) return;
    // End the arrival of this very snapshot first: it has the same file name.
    if (this.receiving.index === this.#group.applied) this.receiving.work();
    this.#take(anchor);
  }

  close(): void {
    this.#taking?.writer?.end();
    if (this.#taking !== undefined) this.#group.host.snapshotWriteSlots.release(this);
    this.#taking = undefined;
    this.#hashing?.steps.return(undefined);
    this.#hashing = undefined;
    this.sending.close();
    this.receiving.close();
    for (const { done } of this.#requests.splice(0)) done({ kind: "closed" });
  }

  // ── taking ──

  /** Starts counting towards the next snapshot. */
  #countFrom(appliedBytes: number): void {
    const { core, options, host } = this.#group;
    this.#appliedBytes = appliedBytes;
    this.#delayFactor = options.snapshotPatience?.() ?? 1;
    if (options.snapshotsEarly !== true || core.base === undefined) return;
    const waitMicros = Math.ceil((core.base.byteLength / earlyBytesPerMicro) * this.#delayFactor);
    this.#earlyFrom = host.now.monotonic + waitMicros;
  }

  /** `stops`: an early snapshot need not wait for its rate limit, nor for peers, whose transfers end with the stop anyway. */
  #isDue(agent: "goesOn" | "stops" = "goesOn"): boolean {
    const { core, applying, options, host } = this.#group;
    if (this.#taking !== undefined || this.#group.isRestoring || applying.applied <= this.#base) return false;
    const isPaused = host.now.monotonic < this.#pausedUntil;
    if (core.snapshotDue !== undefined)
      return core.snapshotDue && !(isPaused && applying.applied === this.#failedIndex);
    if (this.#requests.length > 0) return true;
    if (isPaused) return false;
    if (this.#damaged !== undefined) return true;
    // A snapshot would delay the first answer, and be outdated at once.
    if (applying.isReplaying) return false;
    const { snapshotLogBytes = limits.snapshotLogBytes } = options;
    const bytes = applying.appliedBytes - this.#appliedBytes;
    const baseBytes = core.base?.byteLength ?? 0;
    if (bytes >= Math.max(snapshotLogBytes, baseBytes) * this.#delayFactor) return true;
    if (bytes < Math.max(snapshotLogBytes, baseBytes * earlyShare) * this.#delayFactor) return false;
    return agent === "stops" || this.#mayTakeEarly();
  }

  /** Not while a peer is behind the base: it may have received a part of it, and would have to start again. */
  #mayTakeEarly(): boolean {
    const { core, host } = this.#group;
    if (host.now.monotonic < this.#earlyFrom) return false;
    if (core.status().peers.every(({ matched }) => matched >= this.#base)) return true;
    this.#earlyFrom = host.now.monotonic + checkAgainMicros;
    return false;
  }

  /**
   * A member with an old wire version can't receive snapshots and depends on the log. While there is one, we keep the log
   * and take no snapshot, not even on request.
   */
  #hasOldMember(): boolean {
    const { core, host, options } = this.#group;
    // Every version with PBFT has snapshots. Only a liar claims an older one.
    if (options.hashSnapshot !== undefined) return false;
    const isTooOld = (id: AgentId): boolean =>
      (host.network.versionOf(id) ?? transfersAddedIn) < transfersAddedIn;
    const old = [...allMembers(core.status().members)].find(isTooOld);
    if (old === undefined) return false;
    this.#pausedUntil = host.now.monotonic + checkAgainMicros;
    const error = new Error(
      `the member ${old} is of a version that can't be sent snapshots: upgrade it first`,
    );
    for (const { done } of this.#requests.splice(0)) done({ kind: "failed", error });
    return true;
  }

  /** What a snapshot would lose (D58). */
  #loss(): string | undefined {
    const { state, hashSnapshot } = this.#group.options;
    // In a Byzantine group, one liar could stop all snapshots with a command of an unknown kind.
    if (state.lackedKind === undefined || hashSnapshot !== undefined) return undefined;
    return `it would drop the state ${JSON.stringify(state.lackedKind)}, which this program lacks: start the program that has it`;
  }

  #take(anchor: Uint8Array): void {
    const { name, host, options, applying } = this.#group;
    const { state, hashSnapshot } = options;
    // A snapshot that the core wants at this checkpoint can't wait for other groups.
    if (this.#group.core.snapshotDue === true) host.snapshotWriteSlots.takeAnyway(this);
    else if (!host.snapshotWriteSlots.take(this, this.#touch)) return;
    // The group may still wait for its start (D53), and a core writes no record before its first wake.
    host.activate(this.#group);
    const { applied: index, appliedBytes } = applying;
    const hash = hashSnapshot?.();
    const checkAt = host.now.monotonic + stalledMicros;
    const taking: Taking = {
      index,
      appliedBytes,
      hash,
      writer: undefined,
      result: undefined,
      checkAt,
      checkedBytes: 0,
      failure: undefined,
    };
    this.#taking = taking;
    const done = (result: TakeResult): void => {
      taking.result = result;
      this.#group.touch();
    };
    try {
      const loss = this.#loss();
      if (loss !== undefined) throw new Error(loss);
      const pieces = hash === undefined ? state.snapshot() : hashed(state.snapshot(), hash);
      const snapshot = { group: name, index, digest: state.digest(), anchor };
      taking.writer = host.snapshots.take(snapshot, pieces, done);
    } catch (thrown) {
      // A user's state machine may fail to write its state. The group continues without the snapshot.
      done({
        kind: "failed",
        error: thrown instanceof Error ? thrown : new Error("a machine threw something"),
      });
    }
  }

  /** The disk watch sees only the journal, which may go on while a sync of this file hangs. The snapshot may still succeed. */
  #checkProgress(taking: Taking): void {
    const { host, options } = this.#group;
    if (host.now.monotonic < taking.checkAt) return;
    const bytes = taking.writer?.byteLength ?? 0;
    const hangs = bytes === taking.checkedBytes && taking.result === undefined;
    taking.checkedBytes = bytes;
    taking.checkAt = host.now.monotonic + (hangs ? pausedMicros : stalledMicros);
    taking.failure = hangs ? "the disk hangs in a sync of its file" : undefined;
    if (!hangs) return;
    options.observer.snapshotNews({
      kind: "notTaken",
      index: taking.index,
      error: new Error(taking.failure),
    });
  }

  #endTaking(): void {
    const taking = this.#taking;
    const result = taking?.result;
    if (taking === undefined || result === undefined) return;
    this.#taking = undefined;
    this.#group.host.snapshotWriteSlots.release(this);
    if (result.kind === "failed") {
      this.#takingFailed(taking.index, result.error);
      return;
    }
    const { hash } = taking;
    const snapshot = hash === undefined ? result.snapshot : { ...result.snapshot, hash: hash.finish() };
    this.#stepWithBase((now, out) => this.#group.core.snapshotTaken(snapshot, now, out));
    this.#countFrom(Math.max(this.#appliedBytes, taking.appliedBytes));
    // A newer snapshot has arrived meanwhile.
    if (this.#base > snapshot.index) return;
    if (this.#base < snapshot.index) {
      this.#takingFailed(taking.index, new Error("this member does not know yet who the members are"));
      return;
    }
    this.#group.options.observer.snapshotNews({ kind: "taken", snapshot });
  }

  /** Reports the failure, and pauses automatic attempts. */
  #takingFailed(index: LogIndex, error: Error): void {
    this.#pausedUntil = this.#group.host.now.monotonic + pausedMicros;
    this.#lastFailure = error.message;
    this.#failedIndex = index;
    this.#group.options.observer.snapshotNews({ kind: "notTaken", index, error });
    for (const { done } of this.#requests.splice(0)) done({ kind: "failed", error });
  }

  #answerRequests(): void {
    const { base } = this.#group.core;
    while (this.#requests.length > 0) {
      const { index, done } = this.#requests[0]!;
      if (index === 0) done({ kind: "nothing" });
      else if (base !== undefined && base.index >= index) done({ kind: "taken", snapshot: base });
      else return;
      this.#requests.shift();
    }
  }

  // ── for the sender and the receiver ──

  /** The transfer to that peer is over. */
  ended(to: AgentId, index: LogIndex, outcome: "stored" | "failed"): void {
    const { core } = this.#group;
    this.#tellCore(() => this.#group.feed((now, out) => core.snapshotSent(to, index, outcome, now, out)));
  }

  /** A peer's snapshot is on disk, or is not needed any more. */
  arrived(from: AgentId, snapshot: Snapshot): void {
    this.#tellCore(() => {
      const hash = this.#group.options.hashSnapshot?.();
      if (hash === undefined) this.#accept(from, snapshot);
      else if (!this.hasReached(snapshot.index))
        this.#hashing = { from, snapshot, steps: hashOf(() => this.read(snapshot.index), hash) };
    });
  }

  /** A received snapshot is on disk, and the core has not heard of it yet. */
  get isHashing(): boolean {
    return this.#hashing !== undefined;
  }

  /** Whether the state or the base has already reached that index. */
  hasReached(index: LogIndex): boolean {
    return index <= this.#group.applied || index <= this.#base;
  }

  #tellCore(input: () => void): void {
    this.#coreInputs.push(input);
    this.#group.touch();
  }

  #accept(from: AgentId, snapshot: Snapshot): void {
    this.#stepWithBase((now, out) => this.#group.core.snapshotArrived(from, snapshot, now, out));
  }

  /** Hashes the next piece. The core gets the snapshot once its hash is known. If the file is damaged, the peer sends it again. */
  #hash({ from, snapshot, steps }: Hashing): void {
    try {
      const step = steps.next();
      if (step.done !== true) return;
      this.#hashing = undefined;
      if (step.value !== undefined) this.#accept(from, { ...snapshot, hash: step.value });
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      this.#hashing = undefined;
    }
  }

  #stepWithBase(input: (now: Now, out: Outbox<LogProtocol>) => void): void {
    const before = this.#base;
    this.#group.feed(input);
    this.#base = this.#group.core.base?.index ?? before;
    this.#hasNewFile = true;
    if (this.#base === before) return;
    if (this.#damaged !== undefined) this.#replacement = this.#base;
    this.#damaged = this.#lastFailure = undefined;
    if (before > 0) this.#previousBases.push({ index: before, until: this.#group.pushed });
  }

  // ── files ──

  /**
   * Deletes snapshots that are no longer needed: earlier bases that a crash can't bring back, files that no peer is
   * receiving, and files that the core did not make its base. The core must have heard of all received ones before.
   */
  #deleteUnneeded(): void {
    const { core, pushed } = this.#group;
    if (this.#offered !== undefined && this.#offered !== core.offered)
      this.#previousBases.push({ index: this.#offered, until: pushed });
    this.#offered = core.offered;
    if (!this.#hasNewFile && this.#previousBases.length === 0 && this.#onlyForPeer === undefined) return;
    const durable = this.#group.durableThrough;
    const held = this.#previousBases.filter(({ until }) => until > durable);
    const isOlderDone = this.#onlyForPeer !== undefined && !this.sending.inUse.has(this.#onlyForPeer);
    if (!this.#hasNewFile && held.length === this.#previousBases.length && !isOlderDone) return;
    this.#hasNewFile = false;
    this.#previousBases = held;
    this.#keepOnlyNeeded();
  }

  /**
   * Keeps the base, those that a crash may bring back, those in progress, and one more: the oldest that a peer is receiving.
   * So the earliest transfer can finish, and no peer gets one snapshot after the other without completing any.
   */
  #keepOnlyNeeded(): void {
    const { core, host, name } = this.#group;
    const { offered = this.#base } = core;
    const needed = new Set([this.#base, offered, ...this.#previousBases.map(({ index }) => index)]);
    for (const index of [this.#taking?.index, this.receiving.index, this.#hashing?.snapshot.index]) {
      if (index !== undefined) needed.add(index);
    }
    const others = [...this.sending.inUse].filter((index) => !needed.has(index));
    this.#onlyForPeer = others.length === 0 ? undefined : (Math.min(...others) as LogIndex);
    if (this.#onlyForPeer !== undefined) needed.add(this.#onlyForPeer);
    this.sending.keepOnly(needed);
    host.snapshots.keepOnly(name, needed);
  }

  /** Opens a snapshot. Also updates `#damaged`: a failure to open the base may be temporary, and an idle group never replaces it. */
  read(index: LogIndex): SnapshotFound {
    const found = this.#open(index);
    if (found.kind !== "found") this.noteDamaged(index, "header");
    else if (index === this.#base && this.#damaged === "header")
      this.#damaged = this.#lastFailure = undefined;
    return found;
  }

  #open(index: LogIndex): SnapshotFound {
    try {
      return this.#group.host.snapshots.read(this.#group.name, index);
    } catch (error) {
      // Too many open files or an unreadable sector. The transfer from this file fails, and the group continues.
      if (error instanceof DiskError) return { kind: "damaged" };
      throw error;
    }
  }

  /** The state in memory is correct, so a new snapshot replaces the damaged one. */
  noteDamaged(index: LogIndex, part: "header" | "piece" = "piece"): void {
    if (index !== this.#group.core.base?.index || this.#damaged === "piece" || this.#damaged === part) return;
    this.#damaged = part;
    this.#lastFailure = "its file is damaged, or the disk can't read it";
    // This file already replaced a damaged one, so wait before we write another.
    if (index === this.#replacement) this.#pausedUntil = this.#group.host.now.monotonic + pausedMicros;
    this.#group.options.observer.snapshotNews({ kind: "damaged", index });
    this.#group.touch();
  }
}

/** Yields the same parts, and hashes each one as it is taken. */
function* hashed(parts: Iterable<Uint8Array>, hash: RunningHash): Generator<Uint8Array> {
  for (const part of parts) {
    hash.add(part);
    yield part;
  }
}

/** Hashes a file on disk, one piece per step. A step throws `MalformedError` if the file is damaged. */
function* hashOf(open: () => SnapshotFound, hash: RunningHash): Steps<Uint8Array | undefined> {
  // Open it only here: a generator that is ended before its first step runs no `finally`.
  const found = open();
  if (found.kind !== "found") return undefined;
  try {
    for (const _ of hashed(found.reader.pieces(), hash)) yield;
    return hash.finish();
  } finally {
    found.reader.close();
  }
}

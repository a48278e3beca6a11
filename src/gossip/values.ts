/**
 * The shared values as one agent sees them: the value of a key is the join of what all ledgers say of it. Ledgers are
 * copied, never merged, and joining is a pure function. So agents with the same ledgers read the same values (G7).
 */
import {
  canonicalJson,
  decodeJson,
  encodeJson,
  equalBytes,
  isWellFormed,
  limits,
  MalformedError,
  QuorateError,
  utf8Length,
  type AgentId,
  type Json,
  type Micros,
  type Now,
  type Prng,
} from "../core/index.ts";
import { isNestedWithin } from "../core/json.ts";
import { HybridClock, isOfClock, stampAt } from "./hybrid-clock.ts";
import { guarded, lastKind, maximumKind, partsOf, type Kind, type LastWrite } from "./kinds.ts";
import type { DeltaResult, Delta, Entry, Ledger, Version } from "./ledger.ts";
import { Ledgers } from "./ledgers.ts";

/** `full`: this agent's ledger has reached its limit. `badKey`: the key is too long, or is not well-formed text. */
export type WriteError = "full" | "badKey";

export type Presence = "there" | "gone" | "unknown";

export interface ValuesOptions {
  readonly self: AgentId;
  readonly random: Prng;
  /** Values of other kinds are only kept and passed on. */
  readonly kinds: readonly Kind[];
  /** We drop what an unknown writer wrote. */
  readonly presenceOf: (writer: AgentId) => Presence;
  /** The generation of a live or suspect member, or of this agent; otherwise undefined. */
  readonly generationOf: (writer: AgentId) => number | undefined;
  /** Passes on what a ledger gained after `from`. */
  readonly tell: (ledger: Ledger, from: number) => void;
  /** The writer's clock is far ahead of ours. */
  readonly clockIsAhead: (writer: AgentId) => void;
  /** How long deletions and withdrawals are kept. */
  readonly forgetMs: number;
}

/** A write that a later one replaced is withdrawn after this time, when all agents have the later one. */
const settledMs = 60 * 60 * 1000;
/** For this share of `forgetMs`, usually an hour, we expect a member that is gone to return. */
const mayReturnShare = 1 / 24;
/** One `tidy` reads about this much to copy from members that are gone. That takes some 30 ms. */
const copyingBytesMax = 128 * 1024;
/** Followed by the generation of the writer's earlier ledger. The entry says up to which sequence that one was copied. */
const copiedLifePrefix = "life:";
/**
 * Follows the key of such a record. The entry says when the record was first written, in milliseconds since 1970. It is
 * an entry of its own, because earlier releases accept only a number as the record.
 */
const copiedAtSuffix = ":at";
/**
 * Copies from earlier lives may pass `limits.ledgerBytesMax`: a full ledger must fit beside our records, and beside what
 * this life wrote before the ledger came back. The margin is small, because a whole ledger travels in one frame.
 */
const inheritedBytesMax = limits.ledgerBytesMax + 128 * 1024;
/** A life copies only the newest records of another. Each takes about 100 bytes, so they fit into that margin. */
const copiedRecordsMax = 1000;
/** Within this time, we report a wrong clock once, and only for so many writers. */
const clockReportMicros = 60_000_000;
const clockReportsMax = 16;

interface MergedState {
  /** A state of the key's kind. Undefined if the kind is unknown here, or no ledger has a valid state. */
  state: unknown;
  /** Ledgers with an entry for the key. */
  sources: readonly Ledger[];
  /** For the kind `last`: a source whose entry is `state`. */
  winner: Ledger | undefined;
  /** A source was removed. We join the others at the next read, because many writers may be forgotten at once. */
  isStale: boolean;
}

export class Values {
  readonly ledgers: Ledgers = new Ledgers();
  readonly clock: HybridClock = new HybridClock();
  readonly #options: ValuesOptions;
  readonly #kinds = new Map<string, Kind>();
  readonly #joined = new Map<string, MergedState>();
  /** By key: when our own entry, or the record of its withdrawal, stopped being needed. */
  readonly #redundantSince = new Map<string, Micros>();
  /** By entry of a member that is gone: the room that our ledger had when a copy failed. Infinity: ours covers it. */
  #triedWithRoom = new WeakMap<Entry, number>();
  /** By writer: when we last reported its clock. */
  readonly #clockReports = new Map<AgentId, Micros>();
  /** Keys whose last write ends (G13), and whether it had ended when we last looked. Undefined: report it either way. */
  readonly #ending = new Map<string, { readonly write: LastWrite; hadEnded: boolean | undefined }>();
  /** When the next value ends by the clock, in milliseconds since 1970; Infinity if none does. */
  nextEndMs: number = Number.POSITIVE_INFINITY;
  /** When the last value ended by the clock. It is back if the clock is set to before that. */
  lastEndMs: number = Number.NEGATIVE_INFINITY;
  #lifeNumber: number | undefined;
  /** The ledger of this life. Undefined until the first write. */
  own: Ledger | undefined;

  constructor(options: ValuesOptions) {
    this.#options = options;
    for (const kind of options.kinds) this.#kinds.set(kind.name, kind);
  }

  /** Adds or replaces a kind, also for keys that are already there. */
  learn(kind: Kind): void {
    this.#kinds.set(kind.name, guarded(kind));
    this.#triedWithRoom = new WeakMap();
    for (const [key, joined] of this.#joined)
      if (this.kindOf(key)?.name === kind.name) this.#joinSources(key, joined);
  }

  /** Names this life of the agent in states that keep one part per writer. */
  get life(): string {
    return `${this.#options.self}#${this.#life().toString(36)}`;
  }

  /** This agent's generation in the membership, which is not that of its ledger. */
  get generation(): number {
    return this.#options.generationOf(this.#options.self)!;
  }

  keys(): IterableIterator<string> {
    return this.#joined.keys();
  }

  /** The joined state; the kind's zero if there is none. */
  read<State>(kind: Kind<State>, key: string): State {
    return (this.stateOf(key) ?? kind.lattice.zero) as State;
  }

  /** The joined state, of the kind that the key names. Unlike {@link read}, undefined if there is none. */
  stateOf(key: string): unknown {
    const joined = this.#joined.get(key);
    if (joined?.isStale === true) this.#joinSources(key, joined);
    return joined?.state;
  }

  /** Whether the value has ended, by the clock or with its writer (G13). */
  hasEnded(write: LastWrite, wall: Micros): boolean {
    return (write.untilMs !== undefined && wall >= write.untilMs * 1000) || this.#endedWithWriter(write);
  }

  #endedWithWriter({ by, during }: LastWrite): boolean {
    const writer = by.slice(0, by.lastIndexOf("#")) as AgentId;
    return during !== undefined && during !== this.#options.generationOf(writer);
  }

  /** Keys whose value has ended since the last call, or is back because its writer refuted being dead or the clock was set back. */
  takeEndedOrRevived(wall: Micros): readonly string[] {
    const turned: string[] = [];
    this.nextEndMs = Number.POSITIVE_INFINITY;
    this.lastEndMs = Number.NEGATIVE_INFINITY;
    for (const [key, ending] of this.#ending) {
      const { write, hadEnded } = ending;
      const hasEnded = this.hasEnded(write, wall);
      const { untilMs = Number.POSITIVE_INFINITY } = write;
      if (!hasEnded) this.nextEndMs = Math.min(this.nextEndMs, untilMs);
      else if (wall >= untilMs * 1000) this.lastEndMs = Math.max(this.lastEndMs, untilMs);
      if (hasEnded !== hadEnded) turned.push(key);
      ending.hadEnded = hasEnded;
    }
    return turned;
  }

  /** This agent's generation has risen within its life: repeats the writes that end with it (G13). Returns their keys. */
  renew(now: Now): readonly string[] {
    const keys: string[] = [];
    for (const key of this.#ending.keys()) {
      const write = this.read(lastKind, key);
      if (write.during === undefined || write.by !== this.life) continue;
      this.write(key, { ...write, stamp: write.stamp + 1, during: this.generation }, now);
      keys.push(key);
    }
    return keys;
  }

  /** Whether an earlier life wrote the value with `endsWithAgent`, under the generation that this life has now. It would not end. */
  outlastsItsLife(key: string): boolean {
    if (!this.#ending.has(key)) return false;
    const { by, during } = this.read(lastKind, key);
    return during === this.generation && by.startsWith(`${this.#options.self}#`) && by !== this.life;
  }

  /** This agent's own part of the state. */
  ownPart<State>(kind: Kind<State>, key: string): State {
    const content = this.own?.get(key)?.content;
    return (this.#stateIn(kind, content) ?? kind.lattice.zero) as State;
  }

  /**
   * Joins `state` into this agent's entry for the key, and returns the entry's sequence. The entry never loses what it
   * said before: otherwise agents that received different versions of it could read different values.
   */
  write(key: string, state: Json, now: Now): number | WriteError {
    if (!isWellFormed(key) || utf8Length(key) > limits.sharedKeyBytesMax) return "badKey";
    const own = this.#openOwn();
    return (
      (own && this.#joinAndWrite(own, key, encodeJson(state), limits.ledgerBytesMax, now.monotonic)) ?? "full"
    );
  }

  /** Whether everything up to that version is here, in its ledger or in a later one that repeats it. */
  has(version: Omit<Version, "floor">): boolean {
    return (this.ledgers.get(version)?.through ?? 0) >= version.through || this.#isCopied(version);
  }

  /** Applies a delta from a peer. Returns the changed keys, or why there are none. */
  take(delta: Delta, now: Now): DeltaResult {
    if (this.#options.presenceOf(delta.writer) === "unknown" || this.#isCopied(delta)) return "known";
    // Only this agent writes to its own ledger.
    if (delta.writer === this.#options.self && delta.generation === this.own?.generation) return "known";
    const before = this.ledgers.get(delta)?.through ?? 0;
    const applied = this.ledgers.apply(delta);
    const ledger = this.ledgers.get(delta);
    if (typeof applied === "string") return applied;
    if (ledger === undefined) return "known";
    for (const key of applied) this.#update(key, ledger, now);
    if (ledger.through > before) this.#options.tell(ledger, before);
    for (const life of this.ledgers.of(delta.writer)) {
      if (life !== this.own && this.#isCopied(life)) this.#drop(life);
    }
    return applied.filter(isValue);
  }

  /** Drops a forgotten member's ledgers. Returns their keys. */
  forget(writer: AgentId): readonly string[] {
    return this.ledgers.of(writer).flatMap((ledger) => this.#drop(ledger));
  }

  /**
   * Cleans up our ledger: copies what would get lost with others, and withdraws what is no longer needed. `goneMsOf`: for how long
   * a member has been gone. Without it, this is our last chance to copy.
   */
  tidy({ monotonic: now, wall }: Now, goneMsOf: (writer: AgentId) => number = () => Infinity): void {
    this.#copyEarlierLives(now, Math.floor(wall / 1000));
    const own = this.own;
    if (own === undefined) return;
    this.#copyFromGone(own, now, goneMsOf);
    let floor = own.floor;
    let isRecent = false;
    for (const { key, content, sequence } of own.entries()) {
      const isExpired = this.#isExpired(own, key, content, now, wall);
      if (content !== undefined) {
        if (isExpired) this.#write(own, key, undefined, now);
        continue;
      }
      isRecent ||= !isExpired;
      if (!isRecent) floor = sequence;
    }
    this.ledgers.update(own, () => own.raiseFloor(floor));
    for (const key of this.#redundantSince.keys())
      if (own.get(key) === undefined) this.#redundantSince.delete(key);
  }

  /** Undefined if `limits.ledgersMax` is reached. */
  #openOwn(): Ledger | undefined {
    return (this.own ??= this.ledgers.open(this.#options.self, this.#life()));
  }

  /** Random, so that it is new even if the agent has lost its disk and counts its generations from the start. */
  #life(): number {
    this.#lifeNumber ??= this.#options.random.between(1, Number.MAX_SAFE_INTEGER - 1);
    return this.#lifeNumber;
  }

  /** As {@link write}, with an encoded state. Undefined if the ledger would grow beyond `bytesMax`. */
  #joinAndWrite(
    own: Ledger,
    key: string,
    content: Uint8Array,
    bytesMax: number,
    now: Micros,
  ): number | undefined {
    const before = own.get(key)?.content;
    const kind = this.kindOf(key);
    const [old, fresh] = [kind && this.#stateIn(kind, before), kind && this.#stateIn(kind, content)];
    const isJoined = kind !== undefined && old !== undefined && fresh !== undefined;
    const whole = isJoined ? encodeJson(kind.lattice.join(old, fresh)) : content;
    const growth = whole.length - (before?.length ?? 0);
    const isFull = growth > 0 && own.byteLength + growth > bytesMax;
    return isFull ? undefined : this.#write(own, key, whole, now);
  }

  #write(own: Ledger, key: string, content: Uint8Array | undefined, now: Micros): number {
    const { sequence } = this.ledgers.update(own, () => own.write(key, content));
    if (content === undefined) this.#redundantSince.set(key, now);
    else this.#redundantSince.delete(key);
    this.#update(key, own, undefined);
    if (content === undefined)
      for (const source of this.#sourcesOf(key)) this.#triedWithRoom.delete(source.get(key)!);
    this.#options.tell(own, sequence - 1);
    return sequence;
  }

  /** The ledger's entry for the key has changed. */
  #update(key: string, ledger: Ledger, now: Now | undefined): void {
    if (!isValue(key)) return;
    const content = ledger.get(key)?.content;
    if (content === undefined) {
      this.#removeSource(key, ledger);
      return;
    }
    const joined = this.#joined.get(key) ?? {
      state: undefined,
      sources: [],
      winner: undefined,
      isStale: false,
    };
    if (!joined.sources.includes(ledger)) joined.sources = [...joined.sources, ledger];
    this.#joined.set(key, joined);
    const kind = this.kindOf(key);
    const state = this.#joinOne(joined, kind, ledger, content);
    if (kind !== (lastKind as Kind) || state === undefined) return;
    // An entry loses against the one that it replaces only if we missed a withdrawal between them (G7).
    if (joined.winner === ledger && joined.state !== state) this.#joinSources(key, joined);
    this.#watchEnd(key);
    if (now === undefined) return;
    const { stamp, by } = state as LastWrite;
    if (this.clock.observe(stamp, now.wall)) return;
    // Blame only the writer that set this timestamp by its clock, not one that repeats or exceeds the timestamp of
    // another.
    if (isOfClock(stamp) && by.startsWith(`${ledger.writer}#`))
      this.#reportClock(ledger.writer, now.monotonic);
  }

  /** The key may have another last write: notes whether and when that ends (G13). */
  #watchEnd(key: string): void {
    const write = this.read(lastKind, key);
    const before = this.#ending.get(key)?.write;
    if (before?.by === write.by && before.during === write.during && before.untilMs === write.untilMs) return;
    if (write.during === undefined && write.untilMs === undefined) this.#ending.delete(key);
    else this.#ending.set(key, { write, hadEnded: this.#endedWithWriter(write) ? undefined : false });
    this.nextEndMs = Math.min(this.nextEndMs, write.untilMs ?? Number.POSITIVE_INFINITY);
  }

  /** One delta may have thousands of such entries, and if our own clock is behind, every writer has some. */
  #reportClock(writer: AgentId, now: Micros): void {
    for (const [member, at] of this.#clockReports)
      if (now - at >= clockReportMicros) this.#clockReports.delete(member);
    if (this.#clockReports.has(writer) || this.#clockReports.size >= clockReportsMax) return;
    this.#clockReports.set(writer, now);
    this.#options.clockIsAhead(writer);
  }

  /** The ledger has no entry for the key any more. */
  #removeSource(key: string, ledger: Ledger): void {
    const joined = this.#joined.get(key);
    if (joined === undefined) return;
    joined.sources = joined.sources.filter((source) => source !== ledger);
    if (joined.sources.length > 0) joined.isStale = true;
    else this.#joined.delete(key);
    if (this.kindOf(key) === (lastKind as Kind)) this.#watchEnd(key);
  }

  #joinSources(key: string, joined: MergedState): void {
    joined.state = undefined;
    joined.isStale = false;
    for (const source of joined.sources)
      this.#joinOne(joined, this.kindOf(key), source, source.get(key)?.content);
  }

  #joinOne(
    joined: MergedState,
    kind: Kind | undefined,
    source: Ledger,
    content: Uint8Array | undefined,
  ): unknown {
    const state = kind && this.#stateIn(kind, content);
    if (kind === undefined || state === undefined) return undefined;
    joined.state = joined.state === undefined ? state : kind.lattice.join(joined.state, state);
    if (joined.state === state) joined.winner = source;
    return state;
  }

  /** Undefined if no program has registered the kind. */
  kindOf(key: string): Kind | undefined {
    const parts = partsOf(key);
    if (parts === undefined) return undefined;
    return this.#kinds.get(parts.kind) ?? this.#kinds.get(`${parts.kind}:${parts.space}`);
  }

  #stateIn(kind: Kind, content: Uint8Array | undefined): unknown {
    if (content === undefined) return undefined;
    try {
      const state = decodeJson(content);
      // Programs can't write deeper values, and much deeper ones would overflow the stack.
      const isPlain = content.length <= 2 * limits.jsonDepthMax || isNestedWithin(limits.jsonDepthMax, state);
      return isPlain && kind.isState(state) ? state : undefined;
    } catch (error) {
      if (error instanceof MalformedError) return undefined;
      throw error;
    }
  }

  /** Whether an entry of our own ledger can go. */
  #isExpired(own: Ledger, key: string, content: Uint8Array | undefined, now: Micros, wall: Micros): boolean {
    const keepMs = this.#keepMs(own, key, content, wall);
    const since = this.#redundantSince.get(key) ?? now;
    if (keepMs === undefined) this.#redundantSince.delete(key);
    else this.#redundantSince.set(key, since);
    return keepMs !== undefined && now - since >= keepMs * 1000;
  }

  /**
   * How long an entry is kept once it is not needed; undefined if it is needed. A write is not needed once a later one
   * replaced it, nor a deletion or an ended write once all other writers have withdrawn theirs. In other kinds each
   * writer's entry is part of the value.
   */
  #keepMs(own: Ledger, key: string, content: Uint8Array | undefined, wall: Micros): number | undefined {
    const { forgetMs } = this.#options;
    if (content === undefined || !isValue(key)) return forgetMs;
    if (this.kindOf(key) !== (lastKind as Kind)) return undefined;
    const latest = this.read(lastKind, key);
    const isLatest = (source: Ledger): boolean => {
      const write = this.#stateIn(lastKind, source.get(key)?.content) as LastWrite | undefined;
      return write?.stamp === latest.stamp && write.by === latest.by;
    };
    if (!isLatest(own)) return settledMs;
    const isOver = (at: Micros): boolean => latest.value === undefined || this.hasEnded(latest, at);
    if (!isOver(wall) || !this.#sourcesOf(key).every(isLatest)) return undefined;
    // Each restart begins the wait again. Without this, an agent that restarts daily would keep such entries for ever.
    const longAgo = (wall - 2 * forgetMs * 1000) as Micros;
    const isOld = latest.stamp < stampAt(longAgo) && isOver(longAgo);
    return isOld ? Math.min(settledMs, forgetMs) : forgetMs;
  }

  /**
   * After a restart the ledgers of our earlier lives come back from peers. We copy their entries into the current
   * ledger, and record that we did. Then every agent drops the earlier ledgers, and ignores them when a peer sends them
   * again.
   */
  #copyEarlierLives(now: Micros, wallMs: number): void {
    for (const life of this.ledgers.of(this.#options.self)) {
      if (life === this.own) continue;
      const own = this.#openOwn();
      if (own === undefined) return;
      const keys = life
        .entries()
        .map(({ key }) => key)
        .filter(isValue);
      if (!keys.every((key) => this.#copyEntry(own, key, life, inheritedBytesMax, now))) continue;
      this.#copyRecords(own, life, now, wallMs);
      this.#writeRecord(own, copiedLifePrefix + life.generation, life.through, wallMs, now);
      this.#drop(life);
    }
  }

  /**
   * Copies what `life` has recorded of the lives before it. We leave out old records: each restart begins the wait for
   * their withdrawal again, so an agent that restarts daily would keep them for ever.
   */
  #copyRecords(own: Ledger, life: Ledger, now: Micros, wallMs: number): void {
    const records = life
      .entries()
      .filter(({ key, content }) => content !== undefined && !isValue(key) && !key.endsWith(copiedAtSuffix));
    for (const { key } of records.slice(-copiedRecordsMax)) {
      const through = this.#numberIn(life, key) ?? 0;
      const atMs = this.#numberIn(life, key + copiedAtSuffix) ?? wallMs;
      const isOld = wallMs - atMs >= 2 * this.#options.forgetMs;
      if (!isOld && through > (this.#numberIn(own, key) ?? 0))
        this.#writeRecord(own, key, through, atMs, now);
    }
  }

  /** Also into a full ledger: a record is small, and lets all agents drop a whole ledger. */
  #writeRecord(own: Ledger, key: string, through: number, atMs: number, now: Micros): void {
    this.#write(own, key, encodeJson(through), now);
    this.#write(own, key + copiedAtSuffix, encodeJson(atMs), now);
  }

  /**
   * The ledgers of a member that is gone will be forgotten. If other members have written the same key, the first of
   * them by name copies its entry in time: otherwise a sum would shrink, or a deleted value would come back.
   *
   * A member may only have stalled, and copies stay. So at first they fill at most half of our ledger, and leave room for our own writes.
   * Each copy reads our whole entry, which grows with the writers. So we try each once, and spread them over time while there is time.
   */
  #copyFromGone(own: Ledger, now: Micros, goneMsOf: (writer: AgentId) => number): void {
    const { forgetMs, presenceOf } = this.#options;
    const isThere = ({ writer }: Ledger): boolean => presenceOf(writer) === "there";
    let readBytes = 0;
    const copy = (key: string, source: Ledger): void => {
      const entry = source.get(key)!;
      const goneMs = goneMsOf(source.writer);
      const bytesMax = limits.ledgerBytesMax / (goneMs < forgetMs * mayReturnShare ? 2 : 1);
      const room = bytesMax - own.byteLength;
      if (room <= (this.#triedWithRoom.get(entry) ?? -Infinity)) return;
      // A last write can't wait: we withdraw our replaced one, and are then no writer of the key.
      const mayWait = goneMs < forgetMs / 2 && this.kindOf(key) !== (lastKind as Kind);
      if (mayWait && readBytes >= copyingBytesMax) return;
      readBytes += own.get(key)!.content!.length + entry.content!.length;
      this.#triedWithRoom.set(entry, this.#copyEntry(own, key, source, bytesMax, now) ? Infinity : room);
    };
    for (const { key, content } of own.entries()) {
      const sources = this.#sourcesOf(key);
      if (content === undefined || sources.length < 2) continue;
      if (sources.some((source) => source.writer < own.writer && isThere(source))) continue;
      for (const source of sources) if (source !== own && !isThere(source)) copy(key, source);
      if (own.get(key)!.content === content) continue;
      // A copy may have brought a removal, so that one that failed now fits.
      for (const entry of sources.map((source) => source.get(key)!))
        if (this.#triedWithRoom.get(entry) !== Infinity) this.#triedWithRoom.delete(entry);
    }
  }

  /** Copies another ledger's entry for the key into our own. False if that is not possible now. */
  #copyEntry(own: Ledger, key: string, source: Ledger, bytesMax: number, now: Micros): boolean {
    const content = source.get(key)?.content;
    if (content === undefined) return true;
    const kind = this.kindOf(key);
    const mine = own.get(key)?.content;
    // We can't join the two until a program has registered their kind.
    if (kind === undefined && mine !== undefined) return equalBytes(mine, content);
    const [more, less] = [kind && this.#stateIn(kind, mine), kind && this.#stateIn(kind, content)];
    const isKnown = kind !== undefined && more !== undefined && less !== undefined;
    if (isKnown ? covers(kind, more, less) : mine !== undefined) return true;
    try {
      return this.#joinAndWrite(own, key, content, bytesMax, now) !== undefined;
    } catch (error) {
      // The join of two valid values may be too large to encode.
      if (error instanceof QuorateError) return false;
      throw error;
    }
  }

  /** Whether a later ledger of the same writer repeats this one. */
  #isCopied({ writer, generation, through }: Omit<Version, "floor">): boolean {
    return this.ledgers.of(writer).some((life) => {
      if (life.generation === generation) return false;
      const upTo = this.#numberIn(life, copiedLifePrefix + generation);
      return upTo !== undefined && upTo >= through;
    });
  }

  #numberIn(ledger: Ledger, key: string): number | undefined {
    return this.#stateIn(maximumKind, ledger.get(key)?.content) as number | undefined;
  }

  #sourcesOf(key: string): readonly Ledger[] {
    return this.#joined.get(key)?.sources ?? [];
  }

  #drop(ledger: Ledger): readonly string[] {
    const keys = ledger.entries().map(({ key }) => key);
    this.ledgers.drop(ledger);
    for (const key of keys) this.#removeSource(key, ledger);
    return keys.filter(isValue);
  }
}

/** False for the records about copied ledgers. */
function isValue(key: string): boolean {
  return !key.startsWith(copiedLifePrefix);
}

/** Whether joining `less` changes nothing in `more`. */
function covers(kind: Kind, more: unknown, less: unknown): boolean {
  return canonicalJson(kind.lattice.join(more, less) as Json) === canonicalJson(more as Json);
}

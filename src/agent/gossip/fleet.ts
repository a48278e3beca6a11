/** The fleet as programs use it: its members and its shared values. */
import type { Cancel } from "../../net/gateway.ts";
import type { Address, AgentId } from "../../core/ids.ts";
import { unreachable } from "../../core/assert.ts";
import { QuorateError } from "../../core/errors.ts";
import type { Json } from "../../core/json.ts";
import { limits } from "../../core/limits.ts";
import { utf8Length } from "../../core/text.ts";
import {
  cardOf,
  partsOf,
  saidAfter,
  valueOf,
  type GossipEvent,
  type ValueKind,
  type MemberChange,
  type SeenBy,
  type ValueChange,
} from "../../gossip/index.ts";
import type { Logger } from "../../platform/logger.ts";
import type { FleetDone, FleetGateway } from "../../net/fleet-gateway.ts";
import type {
  FleetAnswer,
  FleetMember,
  FleetReport,
  FleetRequest,
  Mark,
  SharedChange,
} from "../../net/fleet-wire.ts";
import { timeSlice } from "../../driver/time-slice.ts";
import { GossipHost, type GossipHostOptions } from "./gossip-host.ts";
import { KeyHistory } from "./key-history.ts";
import { RequestLine } from "./request-line.ts";
import { hostPortOf } from "./streams.ts";

export interface FleetOptions extends Omit<GossipHostOptions, "onEvent"> {
  readonly logger: Logger;
  readonly onMembers?: (changes: readonly MemberChange[]) => void;
  readonly hasDatagrams: () => boolean;
}

/** A request without an answer yet. */
interface PendingFleetRequest {
  readonly done: FleetDone;
  /** Undefined while there is no answer. */
  readonly answer: () => FleetAnswer | undefined;
}

const reasons = {
  badKey: `a key is well-formed text of at most ${limits.sharedKeyBytesMax} bytes`,
  badValue: "the value is nested too deeply, or holds too much",
} as const;

/** We answer up to this many watchers before we answer the writer, within one time slice, and the others in later turns. */
const answeredAtOnceMax = 64;

export class Fleet implements FleetGateway {
  readonly #options: FleetOptions;
  readonly #host: GossipHost;
  readonly #line: RequestLine;
  readonly #waiting = new Set<PendingFleetRequest>();
  /** Those that wait for news of values or members, and have seen all so far. */
  readonly #idle = new Set<PendingFleetRequest>();
  /** Those that have not seen the latest news yet, oldest first. */
  readonly #pending = new Set<PendingFleetRequest>();
  #isScheduled = false;
  /** Writes whose caller waits for receipts. */
  readonly #unseen = new Map<PendingFleetRequest, { readonly sequence: number; readonly by: SeenBy }>();
  readonly #keys = new KeyHistory();
  #membersRevision = 0;
  /** Identifies this run of this agent. Revisions are comparable only within one run. */
  readonly #life: string;
  #isClosed = false;

  constructor(options: FleetOptions) {
    this.#options = options;
    // Runs that begin from one copy of a disk may have the same generation.
    this.#life = `${options.self}:${options.generation}:${Math.random().toString(36).slice(2)}`;
    this.#host = new GossipHost({ ...options, onEvent: (event) => this.#handleEvent(event) });
    this.#line = new RequestLine(this.#host, options.clock, options.scheduler);
  }

  get host(): GossipHost {
    return this.#host;
  }

  /** For callers in this process. They can't have moved to another agent, so their requests never wait after a standstill. */
  get direct(): FleetGateway {
    return { ask: (request, done) => this.#begin(request, done), learn: (kind) => this.learn(kind) };
  }

  /** Members that are alive or suspect, this agent included. */
  get thereCount(): number {
    return this.#host.core.membership.thereCount;
  }

  /** `byteLength`: of the request on the wire. */
  ask(request: FleetRequest, done: FleetDone, byteLength = 0): Cancel {
    return this.#line.add(byteLength, request.kind === "change", () => this.#begin(request, done));
  }

  #begin(request: FleetRequest, done: FleetDone): Cancel {
    if (this.#isClosed) return this.#answerSoon(done, { kind: "closed" });
    switch (request.kind) {
      case "fleet":
        return this.#wait(done, () => this.#reportSince(request.since));
      case "read": {
        const value = this.#valueOf(request.key);
        return this.#answerSoon(done, { kind: "value", ...(value !== undefined && { value }) });
      }
      case "change":
        return this.#change(request.key, request.change, request.seenBy, done);
      case "watch":
        return this.#watch(request.prefix, request.since, done);
      case "await":
        return this.#await(request.version, done);
      default:
        return unreachable(request);
    }
  }

  learn(kind: ValueKind): void {
    this.#host.core.values.learn(kind);
  }

  /** Asks the seeds for their members. This agent's own address may be among them. */
  join(seeds: readonly Address[]): void {
    this.#host.act((core, now, out) => core.join(seeds, now, out));
  }

  /** The link to that agent came up, or broke. */
  linkChanged(peer: AgentId, up: boolean): void {
    this.#host.act((core, now, out) => core.linkChanged(peer, up, now, out));
  }

  report(): FleetReport {
    const { core } = this.#host;
    const { membership, health } = core;
    const now = this.#options.clock.monotonic();
    const others = membership.roster.all().map((state): FleetMember => {
      const forMs = membership.ageMs(state.member, now);
      return {
        id: state.member,
        address: hostPortOf(cardOf(state).address),
        status: state.kind,
        ...(state.kind !== "alive" && { forMs }),
      };
    });
    const { member, address } = membership.card;
    const self: FleetMember = {
      id: member,
      address: hostPortOf(address),
      status: membership.isLeaving ? "left" : "alive",
    };
    return {
      self: member,
      revision: this.#membersRevision,
      members: [self, ...others].toSorted((a, b) => (a.id < b.id ? -1 : 1)),
      healthScore: health.score,
      suspects: membership.suspectCount,
      ...core.convergence(now),
      keys: [...core.values.keys()].length,
      datagrams: this.#options.hasDatagrams(),
    };
  }

  /** Tells peers that this agent leaves. Resolves once enough of them know, or after `withinMs`. A new agent may wait as long for its seeds first. */
  async leave(withinMs: number): Promise<void> {
    if (this.#host.isCatchingUp) await new Promise<void>((resolve) => this.#host.hold(resolve));
    this.#line.startAll();
    if (this.#host.core.awaitsSeeds) await this.#host.until(({ awaitsSeeds }) => !awaitsSeeds, withinMs);
    this.#host.act((core, now, out) => core.leave(now, out));
    await this.#host.until(({ hasLeft }) => hasLeft, withinMs);
  }

  /** Idempotent. Answers all waiting requests with `closed`. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#host.close();
    this.#line.startAll();
    for (const { done } of this.#waiting) done({ kind: "closed" });
    this.#waiting.clear();
  }

  #answerSoon(done: FleetDone, answer: FleetAnswer): Cancel {
    const waiting: PendingFleetRequest = { done, answer: () => answer };
    this.#waiting.add(waiting);
    this.#options.scheduler.soon(() => this.#tryAnswer(waiting));
    return () => this.#waiting.delete(waiting);
  }

  /** Answers as soon as there is an answer, but never synchronously. */
  #wait(done: FleetDone, answer: PendingFleetRequest["answer"]): Cancel {
    const waiting: PendingFleetRequest = { done, answer };
    this.#waiting.add(waiting);
    this.#pending.add(waiting);
    this.#schedulePending();
    return () => {
      for (const set of [this.#waiting, this.#idle, this.#pending]) set.delete(waiting);
    };
  }

  #tryAnswer(waiting: PendingFleetRequest): void {
    const answer = this.#waiting.has(waiting) ? waiting.answer() : undefined;
    if (answer === undefined) return;
    this.#waiting.delete(waiting);
    this.#idle.delete(waiting);
    waiting.done(answer);
  }

  #wakeIdle(): void {
    const isCrowd = this.#idle.size > answeredAtOnceMax;
    const isOver = timeSlice(this.#options.clock);
    for (const waiting of this.#idle) {
      if (isCrowd || isOver()) {
        this.#idle.delete(waiting);
        this.#pending.add(waiting);
      } else this.#tryAnswer(waiting);
    }
    this.#schedulePending();
  }

  #schedulePending(): void {
    if (this.#isScheduled || this.#pending.size === 0) return;
    this.#isScheduled = true;
    this.#options.scheduler.soon(() => {
      this.#isScheduled = false;
      const isOver = timeSlice(this.#options.clock);
      for (const waiting of this.#pending) {
        if (isOver()) break;
        this.#pending.delete(waiting);
        this.#tryAnswer(waiting);
        if (this.#waiting.has(waiting)) this.#idle.add(waiting);
      }
      this.#schedulePending();
    });
  }

  #change(key: string, change: ValueChange, seenBy: SeenBy | "self", done: FleetDone): Cancel {
    const sequence = this.#write(key, change);
    if (sequence === "full") return this.#answerSoon(done, { kind: "full" });
    if (typeof sequence === "string")
      return this.#answerSoon(done, { kind: "refused", why: reasons[sequence] });
    const answer: FleetAnswer = { kind: "changed", version: this.#versionOf(sequence) };
    if (seenBy === "self" || sequence === 0) return this.#answerSoon(done, answer);
    const waiting: PendingFleetRequest = {
      done,
      answer: () => (this.#unseen.has(waiting) ? undefined : answer),
    };
    this.#waiting.add(waiting);
    this.#unseen.set(waiting, { sequence, by: seenBy });
    let hasAsked = false;
    // Enough members may have it already, and we must not answer synchronously.
    this.#options.scheduler.soon(() => {
      if (!this.#unseen.has(waiting)) return;
      hasAsked = true;
      this.#host.act((core, now, out) => core.awaitReceipts(sequence, seenBy, now, out));
    });
    return () => {
      this.#waiting.delete(waiting);
      // Another caller may wait for the same sequence: take back only a wait that is ours.
      if (this.#unseen.delete(waiting) && hasAsked) this.#host.core.stopAwaiting(sequence, seenBy);
    };
  }

  #write(key: string, change: ValueChange): number | "full" | keyof typeof reasons {
    try {
      return this.#host.act((core, now, out) => {
        const word = saidAfter(core.values, key, change, now);
        return word === undefined ? (core.values.own?.through ?? 0) : core.write(key, word, now, out);
      });
    } catch (error) {
      // JSON can't carry the value once its kind has wrapped it, or it is nested so deeply that the stack overflows.
      if (error instanceof QuorateError || error instanceof RangeError) return "badValue";
      throw error;
    }
  }

  /** A copy, because a handle in this process gives it to the user as it is. */
  #valueOf(key: string): Json | undefined {
    const value = valueOf(this.#host.core.values, key, this.#options.clock.wall());
    return typeof value === "object" ? (JSON.parse(JSON.stringify(value)) as Json) : value;
  }

  #versionOf(sequence: number): string {
    const { membership, values } = this.#host.core;
    return `${membership.card.member}:${values.own?.generation ?? 0}:${sequence}`;
  }

  #await(version: string, done: FleetDone): Cancel {
    const parts = /^([^:]+):(\d{1,16}):(\d{1,16})$/.exec(version);
    if (parts === null)
      return this.#answerSoon(done, { kind: "refused", why: "that is not the version of a write" });
    const [writer, generation, through] = [parts[1] as AgentId, Number(parts[2]), Number(parts[3])];
    return this.#wait(done, () =>
      this.#host.core.values.has({ writer, generation, through }) ? { kind: "there" } : undefined,
    );
  }

  #reportSince(since: Mark | undefined): FleetAnswer | undefined {
    const revision = this.#membersRevision;
    if (since?.of === this.#life && since.revision >= revision) return undefined;
    return { kind: "fleet", report: this.report(), through: { of: this.#life, revision } };
  }

  #watch(prefix: string, since: Mark | undefined, done: FleetDone): Cancel {
    let after = since?.of === this.#life ? since.revision : 0;
    return this.#wait(done, () => {
      // A new watcher does not need to hear of deleted keys.
      const { changes, through } = this.#changesAfter(after, prefix, since === undefined ? "there" : "all");
      after = through;
      // A watcher that is new to this run gets its first answer at once, even if it is empty.
      if (changes.length === 0 && since?.of === this.#life) return undefined;
      return { kind: "changes", changes, through: { of: this.#life, revision: through } };
    });
  }

  #changesAfter(
    revision: number,
    prefix: string,
    which: "there" | "all",
  ): { readonly changes: readonly SharedChange[]; readonly through: number } {
    const changes: SharedChange[] = [];
    let byteLength = 0;
    let through = revision;
    for (const change of this.#keys.since(revision, prefix)) {
      const { key } = change;
      const value = this.#valueOf(key);
      if (value === undefined && which === "there") continue;
      const shared: SharedChange = { key, ...(value !== undefined && { value }) };
      byteLength += utf8Length(JSON.stringify(shared));
      const isFull =
        changes.length >= limits.watchAnswerChangesMax || byteLength > limits.watchAnswerBytesMax;
      if (isFull && changes.length > 0) return { changes, through };
      changes.push(shared);
      through = change.sequence;
    }
    return { changes, through: this.#keys.revision };
  }

  #handleEvent(event: GossipEvent): void {
    const { logger, onMembers } = this.#options;
    switch (event.kind) {
      case "members":
        for (const line of linesFor(event.changes)) logger.info(`fleet: ${line}`);
        for (const { card, rival } of event.changes) {
          if (rival === undefined) continue;
          logger.warn(
            `fleet: two agents at ${hostPortOf(rival)} and ${hostPortOf(card.address)} use the name ${card.member}, or it has moved and its clock is behind; if both run, stop one of them, or give it another name`,
          );
        }
        this.#membersRevision += 1;
        onMembers?.(event.changes);
        this.#wakeIdle();
        return;
      case "values":
        for (const key of event.keys) if (partsOf(key) !== undefined) this.#keys.note(key);
        this.#keys.forget((key) => this.#valueOf(key) === undefined);
        this.#wakeIdle();
        return;
      case "seen":
        for (const [waiting, { sequence, by }] of this.#unseen) {
          if (by !== event.by || sequence > event.sequence) continue;
          this.#unseen.delete(waiting);
          this.#tryAnswer(waiting);
        }
        return;
      case "clockAhead":
        logger.warn(
          `fleet: ${event.member} has written with a clock more than ${limits.clockAheadMsMax / 1000} s ahead of this agent's, which says ${new Date(this.#options.clock.wall() / 1000).toISOString()}; if one is still wrong, set it: what is written with a clock that is ahead stays in force for as long`,
        );
        return;
      case "nameTaken":
        logger.error(
          `fleet: another agent at ${hostPortOf(event.address)} uses this agent's name; stop one of them, or give it another name`,
        );
        return;
      case "note":
        return;
      default:
        unreachable(event);
    }
  }
}

/** For the log, about one member and about many. Suspicions are not logged. */
const wordsFor = {
  joined: ["has joined", "have joined"],
  restarted: ["has restarted", "have restarted"],
  updated: ["has changed its address or metadata", "have changed their address or metadata"],
  failed: ["is dead", "are dead"],
  left: ["has left", "have left"],
  forgotten: ["is forgotten", "are forgotten"],
} as const;

const namedMax = 5;

/** An agent that joins a large fleet learns of thousands of members at once: log them in one line. */
function linesFor(changes: readonly MemberChange[]): readonly string[] {
  return Object.entries(wordsFor).flatMap(([kind, [one, many]]) => {
    const names = changes
      .filter(({ change, rival }) => change === kind && rival === undefined)
      .map(({ card }) => card.member);
    if (names.length <= namedMax) return names.map((name) => `${name} ${one}`);
    return [`${names.length} agents ${many}: ${names.slice(0, namedMax).join(", ")} …`];
  });
}

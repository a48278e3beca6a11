/**
 * How messages spread in a fleet of serf agents. Each carries a Lamport time, by which an agent recognizes messages
 * that it has seen. It passes on only new ones, so each message dies out (Lamport, "Time, Clocks, and the Ordering of
 * Events in a Distributed System", 1978).
 */
import { runInNewContext } from "node:vm";
import type { AgentId } from "../../core/ids.ts";
import { limits } from "../../core/limits.ts";
import { encodeText } from "../../core/text.ts";
import type { Note } from "../../gossip/messages.ts";
import { noteBytesMax } from "./memberlist.ts";
import {
  decodeSerf,
  decodeState,
  encodeSerf,
  encodeState,
  intentTimeIn,
  type Filter,
  type Intent,
  type Query,
  type SerfMessage,
  type Tags,
  type UserEvent,
} from "./serf.ts";

export interface BroadcastResult {
  /** The message to pass on, or a reply that contradicts it. */
  readonly forward?: Note | undefined;
  /** For this agent's program. */
  readonly message?: SerfMessage | undefined;
}

/** As in serf. Older messages count as seen. */
const timesMax = 512;
const idsPerTimeMax = 1024;

class LamportClock {
  /** The time of the next message. */
  next = 1;

  tick(): number {
    this.next += 1;
    return this.next - 1;
  }

  witness(time: number): void {
    // There is no higher time for the next message.
    if (time < Number.MAX_SAFE_INTEGER) this.next = Math.max(this.next, time + 1);
  }
}

/** Recently seen messages of one kind. */
class Recent {
  readonly clock = new LamportClock();
  readonly #seen: { readonly time: number; readonly ids: Set<string> }[] = [];

  isNew(time: number, id: string): boolean {
    this.clock.witness(time);
    if (time + timesMax < this.clock.next) return false;
    const slot = time % timesMax;
    const seen = this.#seen[slot];
    if (seen?.time !== time) {
      this.#seen[slot] = { time, ids: new Set([id]) };
      return true;
    }
    if (seen.ids.has(id) || seen.ids.size >= idsPerTimeMax) return false;
    seen.ids.add(id);
    return true;
  }
}

export class SerfBroadcasts {
  tags: Tags;
  readonly #self: AgentId;
  readonly #clock = new LamportClock();
  readonly #events = new Recent();
  readonly #queries = new Recent();
  /** For agents that join. */
  #lastEvents: readonly UserEvent[] = [];
  /** The latest join or leave of each member. */
  readonly #intents = new Map<AgentId, Pick<Intent, "kind" | "time">>();
  #isLeaving = false;
  #notes = 0;

  constructor(self: AgentId, tags: Tags) {
    this.#self = self;
    this.tags = tags;
  }

  /** Throws `MalformedError`. */
  hear(bytes: Uint8Array): BroadcastResult {
    const message = decodeSerf(bytes);
    switch (message?.kind) {
      case "join":
      case "leave": {
        const forward = this.#hearIntent(message, bytes);
        return forward === undefined ? {} : { forward, message };
      }
      case "event":
        return this.#hearEvent(message) ? { forward: this.#note(bytes), message } : {};
      case "query": {
        if (!this.#queries.isNew(message.time, String(message.id))) return {};
        const isForUs = message.filters.every((filter) => this.#passes(filter));
        return {
          forward: message.isForwarded ? this.#note(bytes) : undefined,
          message: isForUs ? message : undefined,
        };
      }
      case "answer":
      case undefined:
      default:
        return { message };
    }
  }

  /** Announces that this agent joins or leaves. Without a leave message, serf reports it as failed. */
  announce(kind: Intent["kind"]): Note {
    this.#isLeaving = kind === "leave";
    const time = this.#clock.tick();
    this.#intents.set(this.#self, { kind, time });
    return this.#note(encodeSerf({ kind, time, member: this.#self }), `${this.#self} comes or goes`);
  }

  /** The member has announced that it leaves, or an operator has done so later: it has not failed. */
  hasLeft(member: AgentId): boolean {
    return this.#intents.get(member)?.kind === "leave";
  }

  /** Voids the member's earlier leave. Its own join message may not, because a restart resets its clock. */
  joined(member: AgentId): void {
    const intent = this.#intents.get(member);
    if (intent !== undefined) this.#intents.set(member, { kind: "join", time: intent.time });
  }

  /** Undefined, without any effect, if the event is too long to spread. */
  event(name: string, payload: Uint8Array): Note | undefined {
    const event: UserEvent = { kind: "event", time: this.#events.clock.next, name, payload };
    const bytes = encodeSerf(event);
    if (bytes.length > noteBytesMax) return undefined;
    this.#hearEvent(event);
    return this.#note(bytes);
  }

  /** `id`: any number below 2^32. Together with the time it identifies the query. */
  query(query: Omit<Query, "kind" | "time" | "isForwarded">): { readonly query: Query; readonly note: Note } {
    const whole: Query = { ...query, kind: "query", time: this.#queries.clock.next, isForwarded: true };
    this.#queries.isNew(whole.time, String(whole.id));
    return { query: whole, note: this.#note(encodeSerf(whole)) };
  }

  answer({ time, id }: Query, payload: Uint8Array): Uint8Array {
    return encodeSerf({ kind: "answer", time, id, from: this.#self, isReceipt: false, payload });
  }

  /** Confirms only that the query has arrived. */
  receipt({ time, id }: Query): Uint8Array {
    const payload = new Uint8Array(0);
    return encodeSerf({ kind: "answer", time, id, from: this.#self, isReceipt: true, payload });
  }

  /** For another agent to {@link merge}. */
  state(): Uint8Array {
    return encodeState({
      time: this.#clock.next,
      eventTime: this.#events.clock.next,
      queryTime: this.#queries.clock.next,
      events: this.#lastEvents,
    });
  }

  /** Returns the events that are new here. Throws `MalformedError`. */
  merge(state: Uint8Array): readonly UserEvent[] {
    const { time, eventTime, queryTime, events } = decodeState(state);
    // The peer's clocks show the next time, which is not used yet.
    this.#clock.witness(time - 1);
    this.#events.clock.witness(eventTime - 1);
    this.#queries.clock.witness(queryTime - 1);
    return events
      .map((event) => ({ kind: "event" as const, ...event }))
      .filter((event) => this.#hearEvent(event));
  }

  /**
   * Announces our join again if a peer's state has a later claim about us, as from before a restart. Serf replays a leave that
   * any peer remembers with a time one tick later, and would list us as leaving for good. Throws `MalformedError`.
   */
  refute(state: Uint8Array): Note | undefined {
    const time = intentTimeIn(state, this.#self);
    if (this.#isLeaving || time <= (this.#intents.get(this.#self)?.time ?? 0)) return undefined;
    this.#clock.witness(time + 1);
    return this.announce("join");
  }

  #hearEvent(event: UserEvent): boolean {
    if (!this.#events.isNew(event.time, `${event.name} ${event.payload.join()}`)) return false;
    // A copy, because the program may reuse its bytes.
    const kept = { ...event, payload: Uint8Array.from(event.payload) };
    this.#lastEvents = [...this.#lastEvents, kept].slice(-timesMax);
    return true;
  }

  #hearIntent({ kind, time, member }: Intent, bytes: Uint8Array): Note | undefined {
    this.#clock.witness(time);
    const isOutdated = time <= (this.#intents.get(member)?.time ?? 0);
    if (isOutdated) return undefined;
    // An operator may have declared this agent gone: refute that.
    if (member === this.#self)
      return kind === "leave" && !this.#isLeaving ? this.announce("join") : undefined;
    this.#intents.delete(member);
    this.#intents.set(member, { kind, time });
    const [oldest] = this.#intents.keys();
    if (this.#intents.size > limits.buriedMembersMax && oldest !== undefined) this.#intents.delete(oldest);
    return this.#note(bytes, `${member} comes or goes`);
  }

  #passes(filter: Filter): boolean {
    if (filter.by === "name") return filter.names.includes(this.#self);
    return matches(
      filter.expression,
      Object.hasOwn(this.tags, filter.tag) ? (this.tags[filter.tag] ?? "") : "",
    );
  }

  /** Messages of one topic replace each other. By default, each has its own. */
  #note(bytes: Uint8Array, topic?: string): Note {
    this.#notes += 1;
    return { kind: "note", topic: topic ?? `message ${this.#notes}`, bytes };
  }
}

const matchMsMax = 250;

/** Go matches regular expressions in linear time, but here some would take forever. Those match nothing. */
function matches(expression: string, text: string): boolean {
  const rest = expression.replace(/^\(\?i\)/, "");
  // Go allows a backslash before any punctuation, as in `web\-1`. JavaScript's Unicode mode does not.
  const source = rest.replaceAll(
    /\\([ -/:-@[-`{-~])/g,
    (_, mark: string) => `\\x${encodeText(mark).toHex()}`,
  );
  try {
    const pattern = new RegExp(source, rest === expression ? "u" : "iu");
    return runInNewContext("pattern.test(text)", { pattern, text }, { timeout: matchMsMax }) === true;
  } catch {
    return false;
  }
}

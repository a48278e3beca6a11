/**
 * What memberlist agents say over TCP. A connection carries one request and at most one answer: a push/pull exchange, a
 * ping in case datagrams are lost, or a long message of the program.
 */
import { concatBytes } from "../../core/bytes.ts";
import { MalformedError } from "../../core/errors.ts";
import { isAgentId, type AgentId } from "../../core/ids.ts";
import { limits } from "../../core/limits.ts";
import type { Card, Doubt, MemberState } from "../../gossip/claims.ts";
import type { AgedDoubt, Exchange, GossipMessage } from "../../gossip/messages.ts";
import { bodyOf, cardFields, decompressed, kinds, noteOf, readBody, readCard } from "./memberlist.ts";
import { pack, tokenAt, Unpacker } from "./msgpack.ts";

/** A push/pull exchange: everything that an agent knows of the members, and its program's state. */
export interface FullState {
  readonly kind: "state";
  readonly exchange: Exchange;
  /** The sender is new, so the receiver may send the events that it missed. */
  readonly isJoining: boolean;
  readonly programState: Uint8Array;
}

export type StreamMessage = FullState | GossipMessage;

/** The positions are the numbers on the wire. */
const states = ["alive", "suspect", "dead", "left"] as const;

export function stateBody({ exchange, isJoining, programState }: Omit<FullState, "kind">): Uint8Array {
  const { from, cards, doubts } = exchange;
  const known: readonly MemberState[] = [from, ...cards, ...doubts.map(({ doubt }) => doubt)];
  const head = { Join: isJoining, Nodes: known.length, UserStateLen: programState.length };
  return concatBytes([bodyOf(kinds.exchange, head), ...known.map(packedState), programState]);
}

function packedState(state: MemberState): Uint8Array {
  const card = state.kind === "alive" ? state : state.card;
  return pack({
    ...cardFields(card),
    Incarnation: state.incarnation,
    State: states.indexOf(state.kind),
  });
}

/**
 * Reads one unwrapped message. `listener` is the receiving agent. memberlist does not name the sender of an exchange,
 * nor the accusers in it, so `listener` stands for both. Throws {@link MalformedError}.
 */
export function readStreamBody(body: Uint8Array, listener: Card): StreamMessage {
  const content = new Unpacker(body, 1);
  switch (body[0]) {
    case kinds.compressed: {
      const inner = decompressed(content, limits.memberlistStreamBytesMax);
      if (inner[0] === kinds.compressed) throw new MalformedError("a message is compressed twice");
      return readStreamBody(inner, listener);
    }
    case kinds.exchange:
      return readState(content, listener);
    case kinds.note:
      return { kind: "news", news: [noteOf(content.rest(content.fields().number("UserMsgLen")))] };
    case kinds.error:
      throw new MalformedError("the peer could not read our message");
    case undefined:
    default:
      if (body.length > headBytesMax) throw new MalformedError("a message is too long for its kind");
      return readBody(body);
  }
}

function readState(content: Unpacker, listener: Card): FullState {
  const head = content.fields();
  const cards: Card[] = [];
  const doubts: AgedDoubt[] = [];
  for (let left = head.number("Nodes", limits.fleetMembersMax); left > 0; left--) {
    const fields = content.fields();
    // Skip a member whose name is not allowed here, and keep the others.
    if (!isAgentId(fields.text("Name"))) continue;
    const card = readCard(fields, "Name");
    const kind = states[fields.number("State", states.length - 1)]!;
    if (kind === "alive") cards.push(card);
    else doubts.push({ doubt: doubtOf(kind, card, listener.member), ageMs: 0 });
  }
  const programState = content.rest(head.number("UserStateLen"));
  const exchange: Exchange = { kind: "exchange", from: listener, wantsAnswer: false, cards, doubts };
  return { kind: "state", exchange, isJoining: head.flag("Join"), programState };
}

function doubtOf(kind: Doubt["kind"], card: Card, listener: AgentId): Doubt {
  const { member, generation, incarnation } = card;
  return { kind, member, generation, incarnation, by: kind === "left" ? member : listener, card };
}

/** A header, a ping or an ack has a few short fields. */
const headBytesMax = 4096;

type EndScanner = Generator<undefined, number, undefined>;

/** Assembles a message that arrives in parts. */
export class MessageAssembler {
  readonly #search = this.#findEnd();
  /** The bytes that have arrived, in an array with room for more. */
  #bytes = new Uint8Array(4096);
  #length = 0;
  #end: number | undefined;

  /** The message, once it is complete. Throws {@link MalformedError} if it is malformed or too long. */
  add(part: Uint8Array): Uint8Array | undefined {
    const length = this.#length + part.length;
    if (length > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(length, this.#bytes.length * 2));
      larger.set(this.#arrived);
      this.#bytes = larger;
    }
    this.#bytes.set(part, this.#length);
    this.#length = length;
    if (this.#end === undefined) {
      const step = this.#search.next();
      if (step.done === true) this.#end = step.value;
    }
    if (Math.max(length, this.#end ?? 0) > limits.memberlistStreamBytesMax) {
      throw new MalformedError("a message is too long");
    }
    return this.#end !== undefined && length >= this.#end ? this.#bytes.subarray(0, this.#end) : undefined;
  }

  get #arrived(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  /** memberlist does not send a message's length. Yields when it needs more bytes, and looks at each byte only once. */
  *#findEnd(): EndScanner {
    yield* this.#waitFor(1);
    let at = 0;
    if (this.#bytes[0] === kinds.labelled) {
      yield* this.#waitFor(2);
      at = 2 + this.#bytes[1]!;
      yield* this.#waitFor(at + 1);
    }
    const kind = this.#bytes[at]!;
    at += 1;
    if (kind === kinds.encrypted) {
      yield* this.#waitFor(at + 4);
      return at + 4 + new DataView(this.#bytes.buffer).getUint32(at);
    }
    const end = yield* this.#findValuesEnd(at, 1);
    if (kind !== kinds.exchange && kind !== kinds.note) return end;
    // We have not checked the sender's key yet, and unpacked values take far more memory than their bytes.
    if (end - at > headBytesMax) throw new MalformedError("a message's header is too long");
    const head = new Unpacker(this.#arrived, at).fields();
    if (kind === kinds.note) return end + head.number("UserMsgLen");
    const nodesEnd = yield* this.#findValuesEnd(end, head.number("Nodes", limits.fleetMembersMax));
    return nodesEnd + head.number("UserStateLen");
  }

  *#waitFor(length: number): EndScanner {
    while (this.#length < length) yield;
    return length;
  }

  *#findValuesEnd(from: number, count: number): EndScanner {
    let at = from;
    for (let missing = count; missing > 0; missing--) {
      let token = tokenAt(this.#arrived, at);
      while (token === undefined) {
        yield;
        token = tokenAt(this.#arrived, at);
      }
      missing += token.kind === "fields" ? 2 * token.count : token.count;
      at = yield* this.#waitFor(token.end);
    }
    return at;
  }
}

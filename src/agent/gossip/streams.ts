/**
 * Gossip over TCP, for messages that are too long for a datagram, and for agents without datagrams. The sender dials,
 * both sides use the connection, and an idle one is closed.
 */
import { MalformedError } from "../../core/errors.ts";
import type { Address, AgentId } from "../../core/ids.ts";
import { limits } from "../../core/limits.ts";
import { decodeGossip, encodeGossip, type GossipMessage } from "../../gossip/index.ts";
import { isReachable, parseAddress } from "../../platform/address.ts";
import type { Connection, ConnectionHandler, FrameSource } from "../../net/connection.ts";
import { dial } from "../../net/dial.ts";
import { encodeFrame, frameHeaderBytes, hasFrame, type Frame } from "../../net/frame.ts";
import { PeerQueue } from "../../net/peer-queue.ts";
import type { Credentials } from "../../net/tls/credentials.ts";

/** TLS handshakes are expensive, so those connections are kept for longer. */
const idleMs = { plain: 30_000, secure: 600_000 } as const;
/** We do not dial an address again for this time after a refusal: it may be another cluster or program. */
const refusedMs = 60_000;
const holdBackMsMax = 10_000;

/** Marks the address of an agent that receives no datagrams. */
export const streamsOnly = "/tcp";

/** The address without that mark. */
export function hostPortOf(address: Address): string {
  return address.endsWith(streamsOnly) ? address.slice(0, -streamsOnly.length) : address;
}

export interface StreamsOptions {
  readonly self: AgentId;
  readonly cluster: Uint8Array;
  readonly credentials?: Credentials | undefined;
  readonly received: (from: Address, message: GossipMessage) => void;
}

class Stream implements ConnectionHandler, FrameSource {
  /** The address that was dialled; for an accepted connection, a name that only this process uses. */
  readonly address: Address;
  /** The agent on the other side. Undefined until it has identified itself. */
  member: AgentId | undefined;
  readonly #options: StreamsOptions;
  readonly #closed: (stream: Stream) => void;
  #connection: Connection | undefined;
  readonly #queue = new PeerQueue();
  #isOpen = false;
  #idle: NodeJS.Timeout | undefined;

  constructor(address: Address, options: StreamsOptions, closed: (stream: Stream) => void) {
    this.address = address;
    this.#options = options;
    this.#closed = closed;
  }

  get isReceiving(): boolean {
    return this.#connection?.isReceiving === true;
  }

  attach(connection: Connection, state: "open" | "dialling"): void {
    this.#connection = connection;
    if (state === "open") this.opened();
  }

  opened(): void {
    this.#isOpen = true;
    this.#used();
    this.#flush();
  }

  send(message: GossipMessage): void {
    const bytes = encodeGossip(message);
    // Only a faulty peer can make our message this long. That must not stop the agent's groups.
    if (frameHeaderBytes + bytes.length > limits.frameBytesMax) return;
    this.#queue.push(encodeFrame("gossip", "", bytes), false);
    if (!this.#isOpen) return;
    this.#used();
    this.#flush();
  }

  take(bytesMax: number): readonly Uint8Array[] {
    return this.#isOpen ? this.#queue.take(bytesMax) : [];
  }

  frame(frame: Frame): void {
    if (frame.kind !== "gossip")
      throw new MalformedError(`a frame of kind ${frame.kind} on a gossip connection`);
    this.#used();
    this.#options.received(this.address, decodeGossip(frame.head));
  }

  closed(): void {
    clearTimeout(this.#idle);
    this.#closed(this);
  }

  close(reason: string): void {
    this.#connection?.close(reason);
  }

  /** After a partition, TCP's retransmissions back off. So close a connection that gets no answer: a new one recovers sooner. */
  #flush(): void {
    const saysSomething = this.#queue.byteLength > 0;
    this.#connection?.flush();
    if (saysSomething) this.#connection?.expectData(limits.linkSilenceMsMax);
  }

  #used(): void {
    const ms = this.#options.credentials === undefined ? idleMs.plain : idleMs.secure;
    this.#idle ??= setTimeout(() => this.close("the connection was idle"), ms).unref();
    this.#idle.refresh();
  }
}

export class Streams {
  readonly #options: StreamsOptions;
  readonly #streams = new Map<Address, Stream>();
  readonly #gone = (stream: Stream): void => {
    if (this.#streams.get(stream.address) === stream) this.#streams.delete(stream.address);
  };
  /** By address: when it last refused us. */
  readonly #refusedAtMs = new Map<Address, number>();
  #accepted = 0;
  #askedAtMs = -Infinity;
  #isClosed = false;

  constructor(options: StreamsOptions) {
    this.#options = options;
  }

  get count(): number {
    return this.#streams.size;
  }

  /**
   * Whether to drop this message, on any channel. Our versions make a peer send all that we lack. While that comes from one peer over a thin
   * link, the others would send it too, and keep us behind for good. The next ping starts over. Some pass, because one peer may be the slow side.
   */
  holdsBack({ kind }: GossipMessage): boolean {
    if (kind !== "versions") return false;
    const nowMs = performance.now();
    if (
      nowMs - this.#askedAtMs < holdBackMsMax &&
      this.#streams.values().some(({ isReceiving }) => isReceiving)
    )
      return true;
    this.#askedAtMs = nowMs;
    return false;
  }

  send(to: Address, message: GossipMessage): void {
    (this.#streams.get(to) ?? this.#dial(to))?.send(message);
  }

  /** The agent on the other side of the stream with that name. */
  memberAt(address: Address): AgentId | undefined {
    return this.#streams.get(address)?.member;
  }

  /** `member`: the agent that dialled. We forget an earlier refusal at `listensAt`: our keys fit each other now. */
  accept(
    connection: Connection,
    member: AgentId,
    listensAt?: string,
  ): { readonly handler: ConnectionHandler; readonly source: FrameSource } {
    this.#refusedAtMs.delete(listensAt as Address);
    this.#accepted += 1;
    const stream = this.#begin(`stream ${this.#accepted}` as Address);
    stream.member = member;
    stream.attach(connection, "open");
    return { handler: stream, source: stream };
  }

  /** For new keys: peers that refused the old ones may accept these. */
  cutOffAll(reason: string): void {
    for (const stream of this.#streams.values()) stream.close(reason);
    this.#streams.clear();
    this.#refusedAtMs.clear();
  }

  /** Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.cutOffAll("the agent closes");
  }

  /** If there are too many streams, the oldest is closed. Gossip repeats what is lost with it. */
  #begin(address: Address): Stream {
    const [oldest] = this.#streams.values();
    if (oldest !== undefined && this.#streams.size >= limits.gossipStreamsMax) {
      this.#gone(oldest);
      oldest.close("there are too many gossip connections");
    }
    const stream = new Stream(address, this.#options, this.#gone);
    this.#streams.set(address, stream);
    return stream;
  }

  /** Undefined if the address can't be dialled, such as the name of an accepted connection that has closed. */
  #dial(to: Address): Stream | undefined {
    const { self, cluster, credentials } = this.#options;
    if (this.#isClosed || !isReachable(to, credentials)) return undefined;
    const nowMs = performance.now();
    if (nowMs - (this.#refusedAtMs.get(to) ?? Number.NEGATIVE_INFINITY) < refusedMs) return undefined;
    const stream = this.#begin(to);
    const connection = dial({
      to: parseAddress(to),
      credentials,
      hello: { role: "gossip", cluster, from: self, to: "" },
      source: stream,
      frameBytesMax: limits.frameBytesMax,
      welcomed: ({ agent }, opened, version) => {
        stream.member = agent as AgentId;
        // Several agents may listen behind one address, so the next connection may reach another one.
        if (agent === self) opened.close("it leads back to this agent");
        // Wait until the connection is ready to take frames from the stream.
        else if (hasFrame(version, "gossip")) setImmediate(() => stream.opened());
        else opened.close(`it uses wire version ${version}, which has no gossip`);
        return stream;
      },
      failed: ({ code }) => {
        this.#gone(stream);
        if (code === "CANNOT_CONNECT") return;
        if (this.#refusedAtMs.size >= limits.gossipStreamsMax) this.#refusedAtMs.clear();
        this.#refusedAtMs.set(to, nowMs);
      },
    });
    stream.attach(connection, "dialling");
    return stream;
  }
}

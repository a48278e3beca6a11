/** The sockets of a memberlist agent, one port for UDP and TCP. A TCP connection carries one request and one answer. */
import { createSocket, type Socket as PacketSocket } from "node:dgram";
import { once } from "node:events";
import { connect, createServer, isIPv4, isIPv6, type Server, type Socket } from "node:net";
import type { Channel } from "../../core/boundary.ts";
import { MalformedError, notDone } from "../../core/errors.ts";
import type { Address, AgentId } from "../../core/ids.ts";
import { limits } from "../../core/limits.ts";
import type { Card, GossipMessage } from "../../gossip/index.ts";
import type { Envelope, StreamSide } from "./envelope.ts";
import { bodiesOf, packetsOf, readBody } from "./memberlist.ts";
import { MessageAssembler, readStreamBody, stateBody, type FullState } from "./tcp-messages.ts";
import { formatAddress, parseAddress, type HostPort } from "../../platform/address.ts";
import type { GossipWire } from "../gossip/gossip-host.ts";

export interface MemberlistWireOptions {
  readonly envelope: Envelope;
  /** `from` is an address or a connection. An answer to a connection must be sent before this returns. */
  readonly received: (from: Address, message: GossipMessage) => void;
  /** This agent's state for push/pull exchanges. */
  readonly state: () => Omit<FullState, "kind">;
  /** The program's part of a peer's state. */
  readonly programState: (state: FullState) => void;
  readonly cardOf: (member: AgentId) => Card | undefined;
  readonly self: () => Card;
  /** Simulates packet loss in tests. */
  readonly isLost?: (() => boolean) | undefined;
}

export interface MemberlistCounts {
  /** Datagrams. */
  sent: number;
  received: number;
  /** Messages that were malformed or from another fleet. */
  ignored: number;
}

/** With port 0: how many ports we try, to find one that is free for both UDP and TCP. */
const portTriesMax = 16;

export class MemberlistWire implements GossipWire {
  readonly counts: MemberlistCounts = { sent: 0, received: 0, ignored: 0 };
  readonly #options: MemberlistWireOptions;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  /** Connections that wait for an answer, by remote address. */
  readonly #requesters = new Map<Address, Socket>();
  #packets: PacketSocket | undefined;
  #isIPv6 = false;

  constructor(options: MemberlistWireOptions) {
    this.#options = options;
    // A connection that can't be accepted must not stop the agent.
    this.#server = createServer((socket) => this.#accept(socket)).on("error", () => {});
  }

  /** The room in a datagram, beside label and encryption. */
  get bodyBytesMax(): number {
    return limits.datagramBytesMax - this.#options.envelope.byteLength;
  }

  /** Returns where it listens. Throws `ADDRESS_IN_USE`. */
  async listen({ host, port }: HostPort): Promise<HostPort> {
    for (let tries = 1; ; tries++) {
      try {
        // oxlint-disable-next-line no-await-in-loop -- the next port is tried only if this one is taken
        return await this.#listenOnce(host, port);
      } catch (cause) {
        this.close();
        if (port === 0 && tries < portTriesMax) continue;
        const address = formatAddress({ host, port });
        throw notDone(
          "ADDRESS_IN_USE",
          `Can't listen on ${address} for both UDP and TCP.`,
          "Another program may have that port, or the address is not this machine's.",
          cause,
        );
      }
    }
  }

  /** Messages are handled only after this resolves, when there is an agent to answer them. */
  async #listenOnce(host: string, wanted: number): Promise<HostPort> {
    this.#isIPv6 = isIPv6(host);
    // Ignore errors such as an unreachable port: probes will find out.
    const packets = createSocket(this.#isIPv6 ? "udp6" : "udp4").on("error", () => {});
    this.#packets = packets;
    await once(packets.bind({ address: host, port: wanted, exclusive: true }), "listening");
    const { address: ip, port } = packets.address();
    // Not `host`: for TCP, a name may resolve to the other family.
    await once(this.#server.listen(port, ip), "listening");
    packets.on("message", (bytes, { address, port: from }) => {
      this.#receivePacket(formatAddress({ host: address, port: from }) as Address, bytes);
    });
    return { host: ip, port };
  }

  send(to: Address, message: GossipMessage, channel: Channel): void {
    const asker = this.#requesters.get(to);
    if (asker !== undefined) this.#answer(to, asker, message);
    else if (channel === "datagram") this.#sendPackets(to, message);
    else if (message.kind === "ping") this.#pingByStream(to, message);
    // memberlist sends the whole state in one message, whatever its length.
    else if (message.kind === "exchange" && message.wantsAnswer)
      this.#request(to, stateBody(this.#options.state()));
  }

  /** Idempotent. */
  close(): void {
    // The server may not be listening yet.
    this.#server.close(() => {});
    for (const socket of this.#sockets) socket.destroy();
    const packets = this.#packets;
    this.#packets = undefined;
    packets?.removeAllListeners("message");
    // Node sends in the next tick. Close after that, so that queued datagrams such as the leave message still go out.
    process.nextTick(() => packets?.close());
  }

  // ── datagrams ──

  #sendPackets(to: Address, message: GossipMessage): void {
    const { envelope, cardOf, isLost } = this.#options;
    const { host, port } = parseAddress(to);
    // A datagram may come from port 0, and Node throws if we send there.
    if (port === 0) return;
    // A socket on `[::]` reaches IPv4 peers only at their mapped address.
    const ip = this.#isIPv6 && isIPv4(host) ? `::ffff:${host}` : host;
    for (const body of packetsOf(message, this.bodyBytesMax, cardOf)) {
      this.counts.sent += 1;
      if (isLost?.() !== true) this.#packets?.send(envelope.packet(body), port, ip, () => {});
    }
  }

  #receivePacket(from: Address, packet: Uint8Array): void {
    const { envelope, isLost } = this.#options;
    if (isLost?.() === true) return;
    this.counts.received += 1;
    this.ignoreMalformed(() => {
      for (const body of bodiesOf(envelope.openPacket(packet))) {
        // A malformed message does not affect the others in the packet.
        const message = this.ignoreMalformed(() => readBody(body));
        if (message !== undefined) this.#options.received(from, message);
      }
    });
  }

  /** Counts malformed messages and ignores them: anyone can send them. */
  ignoreMalformed<T>(read: () => T, refuse?: () => void): T | undefined {
    try {
      return read();
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error;
      this.counts.ignored += 1;
      refuse?.();
      return undefined;
    }
  }

  // ── connections ──

  #accept(socket: Socket): void {
    const { remoteAddress: host, remotePort: port } = socket;
    // The peer has reset the connection already. Its message could still be read, but not answered.
    if (host === undefined || port === undefined) {
      socket.destroy();
      return;
    }
    const from = formatAddress({ host, port }) as Address;
    this.#read(socket, "question", (body) => {
      this.#requesters.set(from, socket);
      this.#receiveStream(from, body, "question");
      this.#requesters.delete(from);
      // Close the connection if there is no answer to its message.
      socket.end();
    });
  }

  #answer(to: Address, asker: Socket, message: GossipMessage): void {
    const { envelope, state, cardOf } = this.#options;
    // The other side reads only one message.
    this.#requesters.delete(to);
    if (message.kind === "exchange") asker.write(envelope.stream(stateBody(state()), "answer"));
    else if (message.kind === "ack") {
      const [body] = packetsOf({ ...message, news: [] }, limits.datagramBytesMax, cardOf);
      if (body !== undefined) asker.write(envelope.stream(body, "answer"));
    }
  }

  #pingByStream(to: Address, message: Extract<GossipMessage, { kind: "ping" }>): void {
    const [body] = packetsOf({ ...message, news: [] }, limits.datagramBytesMax, this.#options.cardOf);
    if (body !== undefined) this.#request(to, body);
    this.#sendPackets(to, { kind: "news", news: message.news });
  }

  #request(to: Address, body: Uint8Array): void {
    if (this.#sockets.size >= limits.memberlistStreamsMax) return;
    const socket = connect(parseAddress(to));
    socket.write(this.#options.envelope.stream(body));
    this.#read(socket, "answer", (answer) => {
      socket.destroy();
      this.#receiveStream(to, answer, "answer");
    });
  }

  #receiveStream(from: Address, body: Uint8Array, as: StreamSide): void {
    const { received, programState, self } = this.#options;
    const message = this.ignoreMalformed(() => readStreamBody(body, self()));
    if (message === undefined) return;
    if (message.kind !== "state") {
      received(from, message);
      return;
    }
    received(from, { ...message.exchange, wantsAnswer: as === "question" });
    if (message.programState.length > 0) this.ignoreMalformed(() => programState(message));
  }

  /** Calls `done` at most once, with the message that arrives. */
  #read(socket: Socket, as: StreamSide, done: (body: Uint8Array) => void): void {
    if (this.#sockets.size >= limits.memberlistStreamsMax) {
      socket.destroy();
      return;
    }
    this.#sockets.add(socket);
    const timer = setTimeout(() => socket.destroy(), limits.memberlistStreamMsMax);
    socket.on("close", () => {
      clearTimeout(timer);
      this.#sockets.delete(socket);
    });
    // A broken connection counts as a lost message.
    socket.on("error", () => socket.destroy());
    const arrival = new MessageAssembler();
    const open = (part: Uint8Array): Uint8Array | undefined => {
      const message = arrival.add(part);
      return message && this.#options.envelope.openStream(message, as);
    };
    const take = (part: Uint8Array): void => {
      const body = this.ignoreMalformed(
        () => open(part),
        () => socket.destroy(),
      );
      if (body === undefined) return;
      socket.off("data", take);
      done(body);
    };
    socket.on("data", take);
  }
}

/** The driver's `Network` over TCP: one link per peer, and the messages of all groups on it. */
import { present } from "../core/assert.ts";
import { emptyBytes } from "../core/bytes.ts";
import type { Channel } from "../core/boundary.ts";
import { MalformedError, notDone, type QuorateError } from "../core/errors.ts";
import type { Address, AgentId, GroupName } from "../core/ids.ts";
import type { WireVersion } from "../core/wire-version.ts";
import type { MessageCodec } from "../driver/transfer-messages.ts";
import type { Network } from "../driver/world.ts";
import { formatAddress, type HostPort } from "../platform/address.ts";
import { type AgentAddress } from "../files/cluster-file.ts";
import { firstRulesOf } from "../files/cluster-id.ts";
import type { Connection } from "./connection.ts";
import { encodeFrame, hasFrame, type Frame, type OutgoingFrame } from "./frame.ts";
import type { Hello } from "./handshake.ts";
import { Link, type InboundHandlers, type PeerRole } from "./link.ts";
import type { Logger } from "../platform/logger.ts";
import type { PeerKeys } from "../files/peer-keys.ts";
import type { Credentials } from "./tls/credentials.ts";

/** What a network tells the driver of the groups. */
export interface NetworkEvents {
  receive(from: AgentId, group: GroupName, message: object): void;
  linkChanged(peer: AgentId, up: boolean): void;
  /** A pulse came from that agent. */
  heard(peer: AgentId): void;
  /** That name belongs to another agent now: drop what was received under it. */
  revoked?(peer: AgentId): void;
}

export interface LinkStatus {
  readonly id: string;
  readonly up: boolean;
  /** The wire version; undefined without a control connection. */
  readonly version: WireVersion | undefined;
  readonly queuedBytes: number;
  /** Messages: for lack of room or of a connection, or because the peer's version does not have them. */
  readonly dropped: number;
}

export interface TcpNetworkOptions {
  readonly self: AgentId;
  readonly cluster: Uint8Array;
  /** Where the others listen. */
  readonly peers: ReadonlyMap<AgentId, HostPort>;
  /** Speak no version above this one. Default: the newest. */
  readonly wireVersionMax?: WireVersion;
  readonly logger: Logger;
  /** This agent's public key, and the known keys of its peers. Absent: keys are neither shown nor checked. */
  readonly key?: Uint8Array;
  readonly keys?: PeerKeys;
  /** Talk to peers over TLS. */
  readonly credentials?: Credentials | undefined;
}

/** How long a `lazy` message waits for another to replace it: short for a reader, yet several appends under load. */
const lazyMs = 4;
const pulseFrame = encodeFrame("pulse", "", emptyBytes);

export class TcpNetwork implements Network {
  readonly options: TcpNetworkOptions;
  readonly #listeners: Partial<NetworkEvents>[] = [];
  readonly #links = new Map<string, Link>();
  readonly #codecs = new Map<string, MessageCodec>();
  /** Links with something to send, each once. */
  readonly #waiting: Link[] = [];
  /** The last message encoded in this turn: a leader sends the same one to all peers at the same index. */
  #last:
    | {
        readonly message: object;
        readonly group: GroupName;
        readonly version: WireVersion;
        readonly frame: OutgoingFrame;
      }
    | undefined;
  #lazyTimer: NodeJS.Timeout | undefined;
  readonly #flushLazy = (): void => this.#sendLazy();
  #started = false;
  #closed = false;

  constructor(options: TcpNetworkOptions) {
    this.options = options;
    for (const [peer, address] of options.peers) this.add(peer, address);
  }

  /** Adds a peer. A known peer keeps its address. */
  add(peer: AgentId, address: HostPort): void {
    if (this.#closed || this.#links.has(peer)) return;
    const link = new Link(this, peer, address);
    this.#links.set(peer, link);
    if (this.#started) link.start();
  }

  /** Sets a peer's address, replacing the known one. A link that we dial again is reported as up, without a down before. */
  move(peer: AgentId, address: HostPort): void {
    const link = this.#links.get(peer);
    // If the peer dials us, the link stays: we only report the new address to others.
    if (link?.dials === false) link.address = address;
    else if (link !== undefined && formatAddress(link.address) !== formatAddress(address)) {
      link.close();
      this.#links.delete(peer);
    }
    this.add(peer, address);
    this.#recordAddress(peer);
  }

  #recordAddress(peer: AgentId): void {
    const link = this.#links.get(peer);
    if (link?.isUp === true) this.options.keys?.linkedAt(peer, formatAddress(link.address));
  }

  remove(peer: AgentId): void {
    this.#links.get(peer)?.close();
    this.#links.delete(peer);
  }

  /** Closes the connection: the peer has to show its key again. */
  cutOff(peer: AgentId): void {
    this.#links.get(peer)?.cutOff("its key is not the one that the group admitted");
    for (const listener of this.#listeners) listener.revoked?.(peer);
  }

  /** Closes all connections: all peers have to show their keys again, and so does this agent. */
  cutOffAll(reason: string): void {
    for (const link of this.#links.values()) link.cutOff(reason);
  }

  /** Sets the codec of a group's messages. Call it before the group is hosted, and `unregister` once it is closed. */
  register(group: GroupName, codec: MessageCodec): void {
    this.#codecs.set(group, codec);
  }

  unregister(group: GroupName): void {
    this.#codecs.delete(group);
  }

  /** Call it before `start`, so that no event is missed. */
  listen(listener: Partial<NetworkEvents>): void {
    this.#listeners.push(listener);
  }

  start(): void {
    this.#started = true;
    for (const link of this.#links.values()) link.start();
  }

  send(to: AgentId | Address, group: GroupName, channel: Channel, message: object): void {
    const link = this.#links.get(to);
    if (link === undefined) return;
    if (channel === "lazy") {
      link.lazy.set(group, message);
      this.#flushLater(link);
      return;
    }
    if (channel === "stream") link.lazy.delete(group);
    this.#post(link, group, channel, message);
    this.#markForFlush(link);
  }

  #post(link: Link, group: GroupName, channel: Channel, message: object): void {
    const codec = this.#codecs.get(group);
    if (codec === undefined) return;
    const role = channel === "bulk" ? "bulk" : "control";
    const version = link.versionOf(role);
    const frame = version === undefined ? undefined : this.#frameOf(message, group, codec, version);
    if (frame === undefined) link.drop(role);
    else link.send(frame, role, channel === "urgent");
  }

  pulse(to: AgentId): void {
    const link = this.#links.get(to);
    const version = link?.versionOf("control");
    if (link === undefined || version === undefined || !hasFrame(version, "pulse")) return;
    link.send(pulseFrame, "control", true);
    this.#markForFlush(link);
  }

  #markForFlush(link: Link): void {
    if (!this.#waiting.includes(link)) this.#waiting.push(link);
  }

  versionOf(to: AgentId): WireVersion | undefined {
    return this.#links.get(to)?.versionOf("control");
  }

  flush(): void {
    for (const link of this.#waiting) this.#flush(link);
    // Setting the length calls V8's runtime, even if the array is empty.
    if (this.#waiting.length > 0) this.#waiting.length = 0;
    this.#last = undefined;
  }

  /** Sends the lazy messages too. */
  #flush(link: Link): void {
    if (link.lazy.size > 0) {
      for (const [group, message] of link.lazy) this.#post(link, group, "urgent", message);
      link.lazy.clear();
    }
    link.flush();
  }

  /** Why a peer with that key and those rules is refused; undefined if it is admitted. */
  admit(peer: AgentId, { key, rules = 1 }: Pick<Hello, "key" | "rules">): QuorateError | undefined {
    const needed = firstRulesOf(this.options.cluster);
    // Without keys, peers do not say which rules they know either.
    if (this.options.key !== undefined && rules < needed) return earlierProgram(peer, rules, needed);
    return this.options.keys?.admit(peer, key);
  }

  get key(): Uint8Array | undefined {
    return this.options.key;
  }

  /** Whether that peer is known, and is the one of the two that dials. */
  awaits(peer: string): boolean {
    return this.#links.get(peer)?.dials === false;
  }

  /** A peer that dialled and was welcomed. */
  accept(peer: string, role: PeerRole, connection: Connection, version: WireVersion): InboundHandlers {
    const link = present(this.#links.get(peer), "a peer is checked before it is welcomed");
    return link.accept(connection, role, version);
  }

  /** Whether both connections to that peer are open. */
  isUp(peer: AgentId): boolean {
    return this.#links.get(peer)?.isUp === true;
  }

  /** Whether a link that this agent dialled is up, which proves the peer's address. */
  reaches(peer: AgentId): boolean {
    const link = this.#links.get(peer);
    return link?.dials === true && link.isUp;
  }

  /** Where that peer listens; undefined where it is not known. */
  addressOf(peer: AgentId): string | undefined {
    const link = this.#links.get(peer);
    return link === undefined ? undefined : formatAddress(link.address);
  }

  /** Every peer that it knows, and where it listens. */
  get peers(): AgentAddress[] {
    return [...this.#links.values()].map(({ peer, address }) => ({
      id: peer,
      address: formatAddress(address),
    }));
  }

  /** Per peer: whether its link is up and in which version, how much waits for it, and how many messages were dropped. */
  status(): LinkStatus[] {
    return [...this.#links.values()].map((link) => ({
      id: link.peer,
      up: link.isUp,
      version: link.versionOf("control"),
      queuedBytes: link.queuedBytes,
      dropped: link.dropped,
    }));
  }

  close(): void {
    this.#closed = true;
    clearTimeout(this.#lazyTimer);
    for (const link of this.#links.values()) link.close();
    this.#waiting.length = 0;
  }

  #flushLater(link: Link): void {
    link.lazySinceMs ??= performance.now();
    this.#lazyTimer ??= setTimeout(this.#flushLazy, lazyMs).unref();
  }

  /** Sends the lazy messages that are due. Under load there are none: they left with other messages. */
  #sendLazy(): void {
    this.#lazyTimer = undefined;
    const nowMs = performance.now();
    let longestMs = 0;
    for (const link of this.#links.values()) {
      const waitedMs = link.lazySinceMs === undefined ? 0 : nowMs - link.lazySinceMs;
      if (waitedMs >= lazyMs) this.#flush(link);
      else longestMs = Math.max(longestMs, waitedMs);
    }
    if (longestMs > 0) this.#lazyTimer = setTimeout(this.#flushLazy, lazyMs - longestMs).unref();
  }

  #frameOf(
    message: object,
    group: GroupName,
    codec: MessageCodec,
    version: WireVersion,
  ): OutgoingFrame | undefined {
    const last = this.#last;
    if (last?.message === message && last.group === group && last.version === version) return last.frame;
    const encoded = codec.encodeMessage(message, version);
    if (encoded === undefined) return undefined;
    const frame = encodeFrame("message", group, encoded.head, encoded.tail);
    this.#last = { message, group, version, frame };
    return frame;
  }

  linkChanged(peer: AgentId, up: boolean): void {
    this.#recordAddress(peer);
    for (const listener of this.#listeners) listener.linkChanged?.(peer, up);
  }

  /** A peer has sent a frame. Throws `MalformedError` to have the connection closed. */
  arrived(from: AgentId, frame: Frame, version: WireVersion): void {
    if (frame.kind === "pulse" && hasFrame(version, "pulse")) {
      for (const listener of this.#listeners) listener.heard?.(from);
      return;
    }
    if (frame.kind !== "message") throw new MalformedError(`a frame of kind ${frame.kind} from a peer`);
    const codec = this.#codecs.get(frame.group);
    // A group that this agent does not host, or not yet: the peer repeats what matters.
    if (codec === undefined || this.#closed) return;
    const message = codec.decodeMessage(frame.head, frame.tail, version);
    for (const listener of this.#listeners) listener.receive?.(from, frame.group as GroupName, message);
  }
}

function earlierProgram(peer: AgentId, rules: number, needed: number): QuorateError {
  return notDone(
    "PROTOCOL",
    `The program of ${peer} knows the rules up to ${rules}, and this cluster began with rules ${needed}.`,
    "Start that agent with the version of quorate that the others run.",
  );
}

/**
 * The link to one peer: two connections, `control` for urgent messages and the log, `bulk` for what may take long. The
 * agent with the smaller id dials both and dials again when one is lost; the other waits for them. The link is up while
 * both are.
 */
import { assert } from "../core/assert.ts";
import { limits } from "../core/limits.ts";
import { rulesNumberMax } from "../core/rules.ts";
import type { AgentId, GroupName } from "../core/ids.ts";
import type { WireVersion } from "../core/wire-version.ts";
import type { HostPort } from "../platform/address.ts";
import { ReconnectDelays } from "./reconnect-delays.ts";
import type { Connection, ConnectionHandler, FrameSource } from "./connection.ts";
import { dial } from "./dial.ts";
import type { OutgoingFrame } from "./frame.ts";
import type { ConnectionRole } from "./handshake.ts";
import { PeerQueue } from "./peer-queue.ts";
import type { TcpNetwork } from "./tcp-network.ts";

export type PeerRole = Exclude<ConnectionRole, "client" | "gossip">;

/**
 * The control connection shows whether the peer is there. We ping the bulk connection only rarely: it closes with the other one, is mostly
 * idle, and each wake-up costs an idle agent energy.
 */
const keepAlive = {
  control: { pingMs: 2000, silenceMsMax: limits.linkSilenceMsMax },
  bulk: { pingMs: 10_000, silenceMsMax: limits.bulkSilenceMsMax },
} as const;

/**
 * A removed member has usually gone for good, and each dial costs about a millisecond. So after about a minute we dial it only at every
 * 30th retry. We never stop: if it comes back, it must learn of its removal.
 */
const removedRetries = { dialled: 100, thenEvery: 30 };

/** How to handle a connection that the peer dialled. */
export interface InboundHandlers {
  readonly handler: ConnectionHandler;
  readonly source: FrameSource;
}

/** One of the two connections. */
class Lane {
  readonly queue = new PeerQueue();
  /** The one that is open, and the version that both sides speak on it. */
  open: { readonly connection: Connection; readonly version: WireVersion } | undefined;
  dialling: Connection | undefined;
  retry: NodeJS.Timeout | undefined;
  /** Since the last connection, or the last message for the peer. */
  retryCount = 0;
  readonly backOff = new ReconnectDelays();
}

export class Link {
  readonly peer: AgentId;
  /** Where the peer listens. */
  address: HostPort;
  /** Whether this side dials. */
  readonly dials: boolean;
  readonly #network: TcpNetwork;
  readonly #connect: typeof dial;
  readonly #lanes: Readonly<Record<PeerRole, Lane>> = { control: new Lane(), bulk: new Lane() };
  #closed = false;
  #up = false;
  /** The last complaint, so that a peer that stays away is one line in the log, not one per attempt. */
  #complaint = "";

  constructor(network: TcpNetwork, peer: AgentId, address: HostPort, connect: typeof dial = dial) {
    this.#connect = connect;
    this.#network = network;
    this.peer = peer;
    this.address = address;
    this.dials = network.options.self < peer;
  }

  get isUp(): boolean {
    return this.#up;
  }

  get queuedBytes(): number {
    return this.#lanes.control.queue.byteLength + this.#lanes.bulk.queue.byteLength;
  }

  get dropped(): number {
    return this.#lanes.control.queue.dropped + this.#lanes.bulk.queue.dropped;
  }

  /** Begins to dial, if this side does. */
  start(): void {
    if (!this.dials) return;
    this.#dial("control");
    this.#dial("bulk");
  }

  /** The wire version of that connection; undefined if it is not open. */
  versionOf(role: PeerRole): WireVersion | undefined {
    return this.#lanes[role].open?.version;
  }

  /**
   * Queues a frame, encoded in the version of the connection that is open. If that connection breaks, we drop the queue, since the next one
   * may have another version. The sender repeats what matters.
   */
  send(frame: OutgoingFrame, role: PeerRole, urgent: boolean): void {
    const lane = this.#lanes[role];
    assert(lane.open !== undefined, "a frame is encoded for a connection that is open");
    lane.queue.push(frame, urgent);
  }

  /** Counts a message that we can't send: there is no connection, or the peer's version does not know it. */
  drop(role: PeerRole): void {
    this.#lanes[role].queue.dropped += 1;
    this.#lanes.control.retryCount = this.#lanes.bulk.retryCount = 0;
  }

  /** The latest lazy message of each group. */
  readonly lazy: Map<GroupName, object> = new Map();
  /** When the first lazy message was queued, on `performance.now()`; undefined: there was none since the last flush. */
  lazySinceMs: number | undefined;

  flush(): void {
    this.lazySinceMs = undefined;
    this.#lanes.control.open?.connection.flush();
    this.#lanes.bulk.open?.connection.flush();
  }

  /** The peer dialled. Its newest connection replaces an older one, which it has given up. */
  accept(connection: Connection, role: PeerRole, version: WireVersion): InboundHandlers {
    const lane = this.#lanes[role];
    const before = lane.open;
    // The peer may have restarted, even with another program. Our groups must forget what it told them.
    if (before !== undefined && role === "control") {
      lane.open = undefined;
      this.#update("a newer connection replaces it");
    }
    const handler = this.#opened(lane, role, connection, version);
    before?.connection.close("a newer connection replaces it");
    return { handler, source: lane.queue };
  }

  /** Closes both connections, and the attempts to open them. The side that dials tries again. */
  cutOff(reason: string): void {
    for (const { dialling, open } of Object.values(this.#lanes)) {
      dialling?.close(reason);
      open?.connection.close(reason);
    }
  }

  close(): void {
    this.#closed = true;
    this.cutOff("the agent closes");
    for (const lane of Object.values(this.#lanes)) {
      clearTimeout(lane.retry);
      lane.open = undefined;
      lane.queue.clear();
    }
    this.#up = false;
  }

  #dial(role: PeerRole): void {
    const lane = this.#lanes[role];
    const { self, cluster, wireVersionMax, key, credentials } = this.#network.options;
    const { peer } = this;
    lane.dialling = this.#connect({
      to: this.address,
      credentials,
      hello: {
        role,
        cluster,
        from: self,
        to: peer,
        ...(key !== undefined && { key, rules: rulesNumberMax }),
      },
      ...(wireVersionMax !== undefined && { versionMax: wireVersionMax }),
      source: lane.queue,
      frameBytesMax: limits.frameBytesMax,
      welcomed: (welcome, connection, version) => {
        const refusal = this.#network.admit(peer, welcome);
        if (refusal !== undefined) throw refusal;
        lane.dialling = undefined;
        lane.backOff.reset();
        lane.retryCount = 0;
        return this.#opened(lane, role, connection, version);
      },
      failed: (error) => {
        lane.dialling = undefined;
        if (this.#closed) return;
        this.#complain(error.message);
        this.#dialLater(lane, role);
      },
    });
  }

  #dialLater(lane: Lane, role: PeerRole): void {
    if (this.#closed || !this.dials || lane.retry !== undefined) return;
    lane.retry = setTimeout(() => this.#retry(lane, role), lane.backOff.next());
  }

  #retry(lane: Lane, role: PeerRole): void {
    lane.retry = undefined;
    const count = ++lane.retryCount;
    const maySkip = count > removedRetries.dialled && count % removedRetries.thenEvery !== 0;
    if (maySkip && this.#network.options.keys?.wasRemoved(this.peer) === true) this.#dialLater(lane, role);
    else this.#dial(role);
  }

  #opened(lane: Lane, role: PeerRole, connection: Connection, version: WireVersion): ConnectionHandler {
    lane.queue.clear();
    lane.open = { connection, version };
    const { pingMs, silenceMsMax } = keepAlive[role];
    connection.keepAlive(pingMs, silenceMsMax);
    this.#update("");
    return {
      frame: (frame) => this.#network.arrived(this.peer, frame, version),
      closed: (reason, malformed) => {
        if (malformed) {
          this.#network.options.logger.warn(`closed the ${role} connection with ${this.peer}: ${reason}`);
        }
        if (lane.open?.connection !== connection) return;
        lane.open = undefined;
        lane.queue.clear();
        if (role === "control") this.#lanes.bulk.open?.connection.close(reason);
        this.#update(reason);
        this.#dialLater(lane, role);
      },
    };
  }

  #update(reason: string): void {
    const { control, bulk } = this.#lanes;
    const up = control.open !== undefined && bulk.open !== undefined;
    if (up === this.#up || this.#closed) return;
    this.#up = up;
    if (up) {
      this.#complaint = "";
      this.#network.options.logger.info(`the link to ${this.peer} is up`);
    } else this.#complain(reason);
    this.#network.linkChanged(this.peer, up);
  }

  #complain(reason: string): void {
    if (this.#complaint === reason) return;
    this.#complaint = reason;
    this.#network.options.logger.warn(`the link to ${this.peer} is down: ${reason}`);
  }
}

/** Runs an agent's gossip on its own port: datagrams over UDP, everything else over TCP. */
import type { Address, AgentId } from "../../core/ids.ts";
import type { Clock, Scheduler } from "../../driver/world.ts";
import type { GossipMessage, MemberChange } from "../../gossip/index.ts";
import { formatAddress, isLoopback, parseAddress, type HostPort } from "../../platform/address.ts";
import type { Connection } from "../../net/connection.ts";
import type { Logger } from "../../platform/logger.ts";
import type { Credentials } from "../../net/tls/credentials.ts";
import { Datagrams } from "./datagrams.ts";
import { Fleet } from "./fleet.ts";
import { hostPortOf, Streams, streamsOnly } from "./streams.ts";
import { timingsOf, type GossipTuning } from "./tuning.ts";

export interface AgentFleetOptions {
  readonly self: AgentId;
  readonly cluster: Uint8Array;
  /** With credentials, all gossip uses TLS over TCP. */
  readonly credentials?: Credentials | undefined;
  readonly tuning: GossipTuning;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly logger: Logger;
  readonly onMembers: (changes: readonly MemberChange[]) => void;
}

/** When an agent ends, it waits at most this long for peers to hear that it leaves. */
const leaveMsMax = 500;

export class AgentFleet {
  readonly #options: AgentFleetOptions;
  readonly #streams: Streams;
  readonly #datagrams: Datagrams;
  #fleet: Fleet | undefined;
  #hasDatagrams = false;
  #isClosed = false;

  constructor(options: AgentFleetOptions) {
    this.#options = options;
    const { self, cluster, credentials, logger } = options;
    const received = (from: Address, message: GossipMessage): void =>
      this.#fleet?.host.receive(from, message);
    this.#streams = new Streams({ self, cluster, credentials, received });
    this.#datagrams = new Datagrams({ fleet: cluster, logger, received });
  }

  /** Undefined before the start, and after closing. */
  get fleet(): Fleet | undefined {
    return this.#fleet;
  }

  accept(connection: Connection, member: AgentId, listensAt?: string): ReturnType<Streams["accept"]> {
    return this.#streams.accept(connection, member, listensAt);
  }

  /** `address` is where peers reach the agent. `generation` rises with each restart. */
  async start(
    { listensOn, address }: { readonly listensOn: string; readonly address: string },
    generation: number,
    seeds: readonly HostPort[],
  ): Promise<void> {
    const { self, credentials, tuning, clock, scheduler, logger, onMembers } = this.#options;
    // A forwarded address may carry TCP only.
    const isReachedThere = listensOn === address;
    if (tuning.datagrams !== false && credentials === undefined && isReachedThere) {
      this.#hasDatagrams = await this.#datagrams.listen(parseAddress(listensOn));
    }
    if (this.#isClosed) {
      this.#datagrams.close();
      return;
    }
    this.#fleet = new Fleet({
      self,
      address: (this.#hasDatagrams ? address : `${address}${streamsOnly}`) as Address,
      generation,
      timings: timingsOf(tuning, isLoopback(parseAddress(address).host) ? "local" : "lan"),
      seeds: [...new Set(seeds.map((seed) => formatAddress(seed) as Address))],
      clock,
      scheduler,
      logger,
      onMembers,
      hasDatagrams: () => this.#hasDatagrams,
      speakerOf: (from) => this.#streams.memberAt(from),
      wire: {
        send: (to, message, channel) => {
          if (this.#streams.holdsBack(message)) return;
          if (channel === "datagram" && this.#datagrams.send(to, message)) return;
          this.#streams.send(hostPortOf(to) as Address, message);
        },
      },
    });
  }

  /** Tells peers that this agent leaves. */
  async leave(): Promise<void> {
    await this.#fleet?.leave(leaveMsMax);
  }

  cutOffAll(reason: string): void {
    this.#streams.cutOffAll(reason);
  }

  /** Idempotent. Also stops a start that is in progress. */
  close(): void {
    this.#isClosed = true;
    this.#fleet?.close();
    this.#fleet = undefined;
    this.#datagrams.close();
    this.#streams.close();
  }
}

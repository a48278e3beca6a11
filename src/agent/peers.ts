/** The other agents: their keys, their addresses, and the links to them. */
import type { AgentId, GroupName } from "../core/ids.ts";
import type { WireVersion } from "../core/wire-version.ts";
import type { DataFolder } from "../files/data-folder.ts";
import { PeerKeys } from "../files/peer-keys.ts";
import { TcpNetwork } from "../net/tcp-network.ts";
import { PeerLocator } from "../net/peer-locator.ts";
import type { Asker } from "../net/identify-peer.ts";
import { dialAddress, isReachable, type HostPort } from "../platform/address.ts";
import { describeError, type Logger } from "../platform/logger.ts";
import type { LoopScheduler } from "../platform/scheduler.ts";
import { Inquiry } from "./inquiry.ts";

export interface PeersOptions {
  /** The identity with which this agent asks others. */
  readonly asker: Asker;
  readonly folder: DataFolder;
  /** The peers that are known at the start. */
  readonly peers: ReadonlyMap<AgentId, HostPort>;
  readonly wireVersionMax: WireVersion;
  readonly scheduler: LoopScheduler;
  readonly logger: Logger;
}

export class Peers {
  readonly keys: PeerKeys;
  readonly network: TcpNetwork;
  readonly locator: PeerLocator;
  readonly #asker: Asker;
  readonly #inquiry: Inquiry;

  /** `leaderless`: the groups whose leader this agent does not know or reach. */
  constructor(
    { asker, folder, peers, wireVersionMax, scheduler, logger }: PeersOptions,
    leaderless: () => readonly GroupName[],
  ) {
    this.#asker = asker;
    const keys = new PeerKeys(folder.path, {
      schedule: (task) => scheduler.soon(task),
      failed: (error) => logger.error(`the keys of peers can't be saved: ${describeError(error)}`),
      // At once: from now on, the groups count its messages for the new member of that name (R102).
      revoked: (peer) => this.network.cutOff(peer),
      refused: (peer) => this.#inquiry.refused(peer),
    });
    const network = new TcpNetwork({
      ...asker,
      peers,
      wireVersionMax,
      logger,
      key: folder.identity.publicKey,
      keys,
    });
    this.keys = keys;
    this.network = network;
    this.locator = new PeerLocator({
      ...asker,
      network,
      logger,
      objection: (peer, key) => keys.objection(peer, key),
    });
    network.listen({ linkChanged: (peer, up) => this.locator.linkChanged(peer, up) });
    this.#inquiry = new Inquiry({
      ...asker,
      groups: leaderless,
      agents: () => network.peers,
      met: (agents) =>
        this.learn(
          "heard",
          agents.map(({ id, address }) => [id, address]),
        ),
      decided: (group, index, members) => keys.heard(group, index, members),
    });
  }

  /** Dials the known peers, and the agents at the addresses in `join`. */
  start(join: readonly HostPort[]): void {
    this.network.start();
    for (const at of join) this.locator.find(at);
    this.#inquiry.start();
  }

  /** Takes addresses that a group has decided, or that another agent reports. Skips those that we can't dial. */
  learn(source: "decided" | "heard", addresses: Iterable<readonly [AgentId, string]>): void {
    for (const [peer, at] of addresses) {
      if (peer !== this.#asker.self && this.canDial(at))
        this.locator[source](peer, dialAddress(at, `address of ${peer}`));
    }
  }

  canDial(address: string): boolean {
    return isReachable(address, this.#asker.credentials);
  }

  /** Stops asking peers about leaderless groups. The links stay. */
  stopAsking(): void {
    this.#inquiry.close();
  }

  close(): void {
    this.stopAsking();
    this.locator.close();
    this.network.close();
  }
}

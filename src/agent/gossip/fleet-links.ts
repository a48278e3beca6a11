/** Tells the groups of this agent where gossip sees other agents, and hints whether they are alive. */
import type { AgentId } from "../../core/ids.ts";
import type { MemberChange } from "../../gossip/index.ts";
import { dialAddress } from "../../platform/address.ts";
import type { TcpNetwork } from "../../net/tcp-network.ts";
import type { PeerLocator } from "../../net/peer-locator.ts";
import { hostPortOf } from "./streams.ts";

export interface FleetLinksOptions {
  readonly network: TcpNetwork;
  readonly locator: PeerLocator;
  /** Members that are alive or suspect, this agent included. */
  readonly thereCount: () => number;
  readonly sharesGroupWith: (peer: AgentId) => boolean;
  /** Whether this agent can dial the address. */
  readonly isReachable: (address: string) => boolean;
  /** Tells the groups that an agent seems dead, or alive again. */
  readonly hint: (peer: AgentId, isThere: boolean) => void;
}

/** Agents of a fleet up to this size all connect to each other. In larger ones, only those with a common group do. */
const linkedAgentsMax = 32;

export class FleetLinks {
  readonly #options: FleetLinksOptions;
  /** Peers that we connect to only because gossip named them. */
  readonly #onlyFromFleet = new Set<AgentId>();

  constructor(options: FleetLinksOptions) {
    this.#options = options;
  }

  take(changes: readonly MemberChange[]): void {
    const { network, hint } = this.#options;
    for (const { change, card } of changes) {
      const { member } = card;
      if (change === "failed") hint(member, false);
      if (change === "failed" || change === "left") this.#unlink(member);
      else if (change === "joined" || change === "restarted") {
        this.#link(member, hostPortOf(card.address));
        // If the agent only hung, its link stayed up, so no link event says that it is back.
        if (network.isUp(member)) hint(member, true);
      }
    }
  }

  #link(peer: AgentId, address: string): void {
    const { network, locator, thereCount, sharesGroupWith, isReachable } = this.#options;
    if (!isReachable(address)) return;
    if (thereCount() > linkedAgentsMax && !sharesGroupWith(peer)) return;
    if (network.addressOf(peer) === undefined) this.#onlyFromFleet.add(peer);
    locator.heard(peer, dialAddress(address, `address of ${peer}`));
  }

  /** Stops dialling an agent that only gossip has named. */
  #unlink(peer: AgentId): void {
    const { network, sharesGroupWith, hint } = this.#options;
    if (sharesGroupWith(peer) || !this.#onlyFromFleet.delete(peer)) return;
    // The network does not report this. A leader that has just removed the peer must forget its acknowledgements (R95).
    if (network.isUp(peer)) hint(peer, false);
    network.remove(peer);
  }
}

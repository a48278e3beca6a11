/**
 * Finds peers, and follows those that change their address. People, groups, gossip and other agents report addresses, and any report may be out of date. So
 * we keep the address at which a peer answers. When it stops answering, we dial all reported addresses, and accept the agent that shows the
 * peer's key.
 */
import { QuorateError } from "../core/errors.ts";
import { agentId, type AgentId } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { formatAddress, parseAddress, type HostPort } from "../platform/address.ts";
import { BackOff } from "../platform/back-off.ts";
import { endsWithin } from "../platform/ends-within.ts";
import type { Logger } from "../platform/logger.ts";
import type { TcpNetwork } from "./tcp-network.ts";
import { identifyPeer, type Asker } from "./identify-peer.ts";

export interface PeerLocatorOptions extends Asker {
  readonly network: TcpNetwork;
  /** Why this key is not accepted for this peer; undefined if it is. */
  readonly objection: (peer: AgentId, key: Uint8Array | undefined) => QuorateError | undefined;
  readonly logger: Logger;
}

/** We dial all addresses at once, so one that never answers delays us no longer than this. */
const answerMsMax = 2000;
/** Back-off while a peer answers nowhere. A new report resets it. */
const retryMs = { min: 1000, max: 30_000 };

/** The reported addresses of one peer, other than the one that the network dials. */
interface PeerSearch {
  readonly places: Map<string, HostPort>;
  readonly backOff: BackOff;
  isUnderWay: boolean;
  retry: NodeJS.Timeout | undefined;
  /** The last warning, so that repeats are not logged. */
  complaint: string;
}

export class PeerLocator {
  readonly #options: PeerLocatorOptions;
  readonly #searches = new Map<AgentId, PeerSearch>();
  /** The newest address that a group has decided, by peer. */
  readonly #decided = new Map<AgentId, HostPort>();
  readonly #end = new AbortController();

  constructor(options: PeerLocatorOptions) {
    this.#options = options;
  }

  get #isClosed(): boolean {
    return this.#end.signal.aborted;
  }

  /** Dials an address that was given without a name, until an agent of this cluster answers there. */
  find(at: HostPort, backOff: BackOff = new BackOff(), complaint = ""): void {
    const { self, logger } = this.#options;
    void identifyPeer(this.#options, at, "", this.#end.signal).then((told) => {
      if (this.#isClosed) return;
      if (told instanceof QuorateError) {
        if (told.message !== complaint) logger.warn(told.message);
        const again = (): void => {
          if (!this.#isClosed) this.find(at, backOff, told.message);
        };
        setTimeout(again, backOff.next()).unref();
      }
      // The list may name the whole cluster, including this agent.
      else if (told.agent !== self) {
        logger.info(`${formatAddress(at)} is ${told.agent}`);
        this.heard(agentId(told.agent), at);
      }
    });
  }

  /** A report that this peer listens at that address. */
  heard(peer: AgentId, at: HostPort): void {
    const { network } = this.#options;
    if (network.addressOf(peer) === undefined) network.add(peer, at);
    else this.#note(peer, at);
  }

  /**
   * The address in the peer's group, which takes precedence. But it dates from the last change of members. So we keep
   * a working link until the peer answers there, and remember the previous address.
   */
  decided(peer: AgentId, at: HostPort): void {
    const { network } = this.#options;
    const before = network.addressOf(peer);
    this.#decided.set(peer, at);
    if (before === formatAddress(at)) return;
    const move = (): void => {
      network.move(peer, at);
      if (before !== undefined) this.#note(peer, parseAddress(before));
    };
    if (!network.reaches(peer)) {
      move();
      return;
    }
    void this.#isAt(peer, at).then((isThere) => {
      if (isThere && this.#decided.get(peer) === at) move();
      else this.#note(peer, at);
    });
  }

  linkChanged(peer: AgentId, up: boolean): void {
    if (!up) this.#seek(peer);
  }

  /** Stops dialling. Idempotent. */
  close(): void {
    this.#end.abort();
    for (const { retry } of this.#searches.values()) clearTimeout(retry);
    this.#searches.clear();
  }

  #note(peer: AgentId, at: HostPort): void {
    const address = formatAddress(at);
    if (this.#isClosed || address === this.#options.network.addressOf(peer)) return;
    const search = this.#searches.getOrInsertComputed(peer, () => ({
      places: new Map<string, HostPort>(),
      backOff: new BackOff(retryMs.min, retryMs.max),
      isUnderWay: false,
      retry: undefined,
      complaint: "",
    }));
    // The newest report goes last; the oldest is evicted.
    search.places.delete(address);
    search.places.set(address, at);
    const [oldest] = search.places.keys();
    if (search.places.size > limits.placesPerPeerMax && oldest !== undefined) search.places.delete(oldest);
    search.backOff.reset();
    this.#seek(peer);
  }

  #seek(peer: AgentId): void {
    const search = this.#searches.get(peer);
    if (search === undefined || search.isUnderWay) return;
    clearTimeout(search.retry);
    const { network } = this.#options;
    const address = network.addressOf(peer);
    if (address === undefined) this.#searches.delete(peer);
    // The search resumes when the link goes down.
    if (address === undefined || network.reaches(peer)) return;
    search.isUnderWay = true;
    const places = [...search.places.values()];
    void Promise.all([parseAddress(address), ...places].map(async (at) => this.#isAt(peer, at))).then(
      ([isThere = false, ...isElsewhere]) => {
        search.isUnderWay = false;
        if (this.#isClosed) return;
        const found = isThere ? undefined : places.findLast((_, place) => isElsewhere[place]);
        if (found !== undefined) this.#moved(peer, address, found);
        // A peer that dials us needs no further search: we only pass its address on to others.
        if (network.awaits(peer) && (isThere || found !== undefined)) this.#searches.delete(peer);
        else search.retry = setTimeout(() => this.#seek(peer), search.backOff.next()).unref();
      },
    );
  }

  #moved(peer: AgentId, before: string, at: HostPort): void {
    const { network, logger } = this.#options;
    // Meanwhile the link came up, or the address was changed.
    if (network.reaches(peer) || network.addressOf(peer) !== before) return;
    const address = formatAddress(at);
    logger.info(`${peer} listens on ${address} now, and does not answer at ${before}`);
    network.move(peer, at);
    const places = this.#searches.get(peer)?.places;
    if (places?.delete(address) === true) places.set(before, parseAddress(before));
  }

  async #isAt(peer: AgentId, at: HostPort): Promise<boolean> {
    const told = await identifyPeer(this.#options, at, "", endsWithin(this.#end.signal, answerMsMax));
    return !(told instanceof QuorateError) && told.agent === peer && this.#hasShown(peer, told.key, at);
  }

  #hasShown(peer: AgentId, key: Uint8Array | undefined, at: HostPort): boolean {
    const { objection, logger, network } = this.#options;
    // Wire version 1 shows no key. We accept such a peer at its known address, but nowhere else.
    if (key === undefined && network.key !== undefined) return false;
    const error = objection(peer, key);
    if (error === undefined) return true;
    const search = this.#searches.get(peer);
    const complaint = `${formatAddress(at)} says that it is ${peer}: ${error.message} ${error.hint}`;
    if (search !== undefined && search.complaint !== complaint) {
      search.complaint = complaint;
      logger.warn(complaint);
    }
    return false;
  }
}

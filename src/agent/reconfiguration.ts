/** An agent's part in changes of members: it identifies newcomers, forwards orders to leaders, and has its damaged members replaced. */
import { ClientPool } from "../client/client-pool.ts";
import { orderAt } from "../client/order-at.ts";
import type { Address, GroupName } from "../core/ids.ts";
import type { DataFolder } from "../files/data-folder.ts";
import type { RepairsFile } from "../files/repairs-file.ts";
import type { LogEnd } from "../log/messages.ts";
import { askForKeys, type Asker } from "../net/identify-peer.ts";
import { formatAddress, type HostPort } from "../platform/address.ts";
import type { Logger } from "../platform/logger.ts";
import type { MemberServices } from "./hosting-options.ts";
import type { Peers } from "./peers.ts";
import { clientNameOf } from "./client-guard.ts";
import { Repair } from "./repair.ts";

/** Connect timeout for forwarding an order to the leader. */
const forwardMsMax = 1000;

interface ReconfigurationOptions {
  readonly asker: Asker;
  readonly folder: DataFolder;
  readonly logger: Logger;
  readonly join: readonly HostPort[];
}

export class Reconfiguration {
  readonly #asker: Asker;
  readonly #publicKey: Uint8Array;
  readonly #peers: Peers;
  readonly #logger: Logger;
  readonly #seeds: readonly string[];
  readonly #file: RepairsFile;
  readonly #repairs = new Set<Repair>();
  /** One for each forwarded order that has no answer yet. */
  readonly #pools = new Set<ClientPool>();
  readonly #end = new AbortController();
  /** Where others reach this agent. Empty before `start`. */
  #address = "";

  constructor({ asker, folder, logger, join }: ReconfigurationOptions, peers: Peers, file: RepairsFile) {
    this.#seeds = join.map((at) => formatAddress(at));
    this.#file = file;
    this.#asker = asker;
    this.#publicKey = folder.identity.publicKey;
    this.#peers = peers;
    this.#logger = logger;
  }

  /** For the agent's groups. */
  get services(): MemberServices {
    const asker = this.#asker;
    const peers = this.#peers;
    return {
      addresses: () => {
        const agents = [{ id: asker.self, address: this.#address }, ...peers.network.peers];
        return new Map(agents.map(({ id, address }) => [id, address as Address]));
      },
      askForKeys: async (agents) => askForKeys(asker, agents, this.#end.signal),
      isWithinReach: (address) => peers.canDial(address),
      forward: (group, leader, order, done) => {
        const at = peers.network.addressOf(leader);
        if (at === undefined || this.#end.signal.aborted) return done({ kind: "lost" });
        const pool = new ClientPool({
          ...asker,
          agents: [at],
          name: clientNameOf(asker.self),
          connectTimeoutMs: forwardMsMax,
        });
        this.#pools.add(pool);
        orderAt(pool, group, order, (result) => {
          this.#pools.delete(pool);
          done(result);
        });
      },
      members: (addresses) => peers.learn("decided", addresses),
      decided: (group, index, members) => peers.keys.decided(group, index, members),
      repair: (group, out) => this.repair(group, out),
    };
  }

  /** Called once others can reach this agent. Repairs wait for that. */
  start(address: string): void {
    this.#address = address;
    for (const repair of this.#repairs) repair.start();
  }

  /** See `MemberServices.repair`. */
  repair(group: GroupName, out: ((removedAt: LogEnd) => void) | undefined): boolean {
    const { keys } = this.#peers;
    // Neither learners nor the agents of our other groups can decide without us.
    if (keys.isSoleVoter(this.#asker.self, group)) return false;
    // A sole founder has the addresses of later members only in its journal.
    const seeds = keys.memberCountOf(group) > 1 ? this.#seeds : [];
    const peers = (): string[] => [...this.#peers.network.peers.map(({ address }) => address), ...seeds];
    if (peers().length === 0) return false;
    const repair = new Repair({
      ...this.#asker,
      address: () => this.#address,
      publicKey: this.#publicKey,
      refuses: (peer, key) => this.#peers.keys.objection(peer, key) !== undefined,
      group,
      peers,
      file: this.#file,
      logger: this.#logger,
      ...(out !== undefined && { out }),
      done: () => this.#repairs.delete(repair),
    });
    this.#repairs.add(repair);
    if (this.#address !== "") repair.start();
    return true;
  }

  stopRepairs(): void {
    for (const repair of this.#repairs) repair.close();
  }

  close(): void {
    this.stopRepairs();
    this.#end.abort();
    for (const pool of this.#pools) pool.close();
  }
}

/**
 * Keeps the search for an agent in one cluster. Another cluster at a given address may have replaced ours, or may be a stranger that got
 * the port. So we go on with it only after a whole round has found no agent of our own that serves the group.
 */
import type { ClientPool, WantedCluster } from "./client-pool.ts";

export class ClusterChoice implements WantedCluster {
  readonly #pool: ClientPool;
  /** The cluster of the last agent in use. Until there was one, we prefer the pool's. */
  own: Uint8Array | undefined;
  /** True once a whole round has found no agent: the next one may be of another cluster. */
  mayChange = false;
  /** An agent of our cluster has answered since we last had one in use. */
  #hasMetOwn = false;
  #isInDoubt = false;

  constructor(pool: ClientPool) {
    this.#pool = pool;
  }

  /** An agent of that cluster has let us in. Returns whether we may use it. */
  admits(cluster: Uint8Array): boolean {
    const isOwn = !this.#pool.isForeign(cluster, this.own);
    this.#hasMetOwn ||= isOwn;
    return isOwn || this.mayChange;
  }

  /** We have skipped an agent that may only be slow, or has too many clients. So this round proves nothing. */
  skippedEarly(): void {
    this.#isInDoubt = true;
  }

  roundFailed(): void {
    this.mayChange ||= !this.#isInDoubt;
    this.#isInDoubt = false;
  }

  /** We use an agent of that cluster from now on. */
  settled(cluster: Uint8Array): void {
    // If the pool's cluster answers but never had the group, the client's other groups must stay there.
    const replacesPools = this.own === undefined ? !this.#hasMetOwn : !this.#pool.isForeign(this.own);
    if (replacesPools) this.#pool.adopt(cluster);
    this.own = cluster;
    this.mayChange = this.#hasMetOwn = this.#isInDoubt = false;
  }
}

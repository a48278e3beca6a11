/**
 * The clusters in which this process has given out request ids like `@7.2`. Session numbers start over in a new cluster. There, a retry
 * would take a sequence of another client, whose own command would then get our answer and never be applied.
 */
import type { QuorateError } from "../../core/errors.ts";
import type { Gateway } from "../../net/gateway.ts";

const idsMax = 10_000;
const clustersById = new Map<string, Set<string>>();

export function noteIssued({ group, cluster }: Gateway, { requestId }: QuorateError): void {
  if (cluster === undefined || requestId?.startsWith("@") !== true) return;
  const key = `${group} ${requestId}`;
  clustersById.getOrInsert(key, new Set()).add(cluster);
  if (clustersById.size > idsMax) clustersById.delete(clustersById.keys().next().value!);
}

/** False if we can't tell. */
export function isOfAnotherCluster({ group, cluster }: Gateway, requestId: string): boolean {
  return cluster !== undefined && clustersById.get(`${group} ${requestId}`)?.has(cluster) === false;
}

/**
 * `joins.json`: the groups that the cluster had when `quorate init --join` or `members add` made a data folder. Its agent joins these, even if its program names
 * founders. Otherwise new agents under the founders' names would be a majority, and found a second, empty group of that name.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { corrupt, readJsonFile, writeJsonFile } from "../files/cluster-file.ts";
import { clusterIdText } from "../files/cluster-id.ts";

const fileName = "joins.json";

/** Only for a new data folder. */
export function writeGroupsToJoin(dataFolder: string, cluster: Uint8Array, groups: readonly string[]): void {
  writeJsonFile(join(dataFolder, fileName), { cluster: clusterIdText(cluster), groups });
}

/** None if the agent has left that cluster, by a recovery. Throws `DATA_CORRUPT`. */
export function readGroupsToJoin(dataFolder: string, cluster: Uint8Array): ReadonlySet<string> {
  const path = join(dataFolder, fileName);
  if (!existsSync(path)) return new Set();
  const { cluster: joined, groups } = readJsonFile(path, "list of groups to join");
  if (typeof joined !== "string" || !Array.isArray(groups)) throw corrupt(path, undefined);
  return new Set(joined === clusterIdText(cluster) ? (groups as string[]) : []);
}

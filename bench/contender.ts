/** Servers under load, and what that costs them. */
import type { LoadResult } from "./closed-loop.ts";
import { type EtcdCluster, startEtcd } from "./etcd.ts";
import { startRedis, type RedisOptions, type RedisServer } from "./redis-server.ts";
import type { Workload } from "./load.ts";
import { startLoad } from "./load-process.ts";
import { costDuring } from "./processes.ts";
import { startQuorate, type QuorateCluster, type QuorateOptions } from "./quorate.ts";

export interface Measured extends LoadResult {
  readonly cpuPercent: number;
  readonly residentMegabytes: number;
}

/** Contenders are measured one after the other, with each number of callers. */
export interface Turns {
  readonly clients: readonly number[];
  readonly seconds: number;
  readonly repeats: number;
}

/** Measures each contender once. The order rotates and reverses with `repeat`, because each finds the disk still busy with its predecessor's writes. */
export async function measureRound<Name extends string, One, Result>(
  repeat: number,
  all: Readonly<Record<Name, One>>,
  measure: (one: One, name: Name) => Promise<Result>,
): Promise<Record<Name, Result>> {
  const names = Object.keys(all) as Name[];
  if (repeat % 2 === 1) names.reverse();
  const results = {} as Record<Name, Result>;
  for (const at of names.keys()) {
    const name = names[(at + Math.floor(repeat / 2)) % names.length]!;
    results[name] = await measure(all[name], name);
  }
  return results;
}

/** Servers that run all the time, and the process that loads them when it is their turn. */
export interface Contender extends AsyncDisposable {
  measure(workload: Workload, callers: number, seconds: number): Promise<Measured>;
}

export async function contender(
  kind: "quorate" | "etcd" | "redis",
  folder: string,
  options: QuorateOptions & RedisOptions = {},
): Promise<Contender> {
  const start = { quorate: startQuorate, etcd: async () => startEtcd(folder), redis: startRedis }[kind];
  const servers = await start(folder, options);
  const endpoints = await endpointsOf(servers).catch(async (error: unknown) => {
    await servers.stop();
    throw error;
  });
  const keys = "keys" in servers ? servers.keys : undefined;
  const load = startLoad();
  return {
    measure: async (workload, callers, seconds) => {
      const request = { target: { kind, endpoints, keys }, workload, callers, seconds };
      // The first turn of a workload warms up, which must not count in its CPU time.
      await load.run({ ...request, seconds: 0 });
      const { result, cpuPercents, residentMegabytes } = await costDuring(servers.pids, () =>
        load.run(request),
      );
      if (String(await endpointsOf(servers)) !== String(endpoints))
        throw new Error("etcd has elected another leader, so its calls take an extra hop. Measure again.");
      return {
        ...result,
        cpuPercent: cpuPercents.reduce((sum, one) => sum + one, 0),
        residentMegabytes: Math.max(...residentMegabytes),
      };
    },
    [Symbol.asyncDispose]: async () => {
      load.stop();
      await servers.stop();
    },
  };
}

/** Our client finds the leader by itself. We give etcd's client its leader, so that its calls take no extra hop either. */
async function endpointsOf(servers: QuorateCluster | EtcdCluster | RedisServer): Promise<readonly string[]> {
  if ("addresses" in servers) return servers.addresses;
  return "leader" in servers ? [servers.endpoints[await servers.leader()]!] : servers.endpoints;
}

/** One agent and three, beside one Redis that syncs its log before it answers, and one that does not: writes, locks and tasks in turns. */
import { contender, type Measured, measureRound, type Turns } from "./contender.ts";
import type { Workload } from "./load.ts";
import { median } from "./report.ts";

export const redisWorkloads = {
  put: "Durable writes of 256 bytes",
  lock: "Locks taken and given back, each caller its own; Redis: SET NX PX and a script",
  task: "Tasks added, taken and done, in three calls; Redis: BullMQ",
  worker: "Tasks done by as many workers as callers, at a full queue; ours: work(), BullMQ's: Worker",
} as const satisfies Partial<Record<Workload, string>>;

type Rows = Record<string, string | number>[];

export async function benchRedis(
  folder: string,
  { clients, seconds, repeats }: Turns,
  progress: (line: string) => void,
): Promise<Readonly<Record<keyof typeof redisWorkloads, Rows>>> {
  progress("redis: agents and servers start");
  await using one = await contender("quorate", folder, { count: 1 });
  await using three = await contender("quorate", folder);
  await using redis = await contender("redis", folder);
  await using unsafe = await contender("redis", folder, { fsync: "no" });
  const all = { one, three, redis, unsafe };
  const measure = async (workload: Workload, callers: number): Promise<Rows[number]> => {
    const rounds: Record<keyof typeof all, Measured>[] = [];
    for (let repeat = 0; repeat < repeats; repeat++) {
      const round = await measureRound(repeat, all, async (each, kind) => {
        progress(`redis: ${workload}, ${callers} callers, ${repeat + 1}/${repeats}: ${kind}`);
        return each.measure(workload, callers, seconds);
      });
      rounds.push(round);
    }
    const of = (field: (round: (typeof rounds)[number]) => number): number => median(rounds.map(field));
    return {
      callers,
      "one agent": Math.round(of((round) => round.one.perSecond)),
      "three agents": Math.round(of((round) => round.three.perSecond)),
      Redis: Math.round(of((round) => round.redis.perSecond)),
      "one × Redis": of((round) => round.one.perSecond / round.redis.perSecond).toFixed(2),
      "three × Redis": of((round) => round.three.perSecond / round.redis.perSecond).toFixed(2),
      "Redis without fsync": Math.round(of((round) => round.unsafe.perSecond)),
      "client %": Math.round(of((round) => round.one.clientCpuPercent)),
      "Redis's client %": Math.round(of((round) => round.redis.clientCpuPercent)),
    };
  };
  const rows: Record<keyof typeof redisWorkloads, Rows> = { put: [], lock: [], task: [], worker: [] };
  for (const workload of Object.keys(rows) as (keyof typeof rows)[])
    for (const callers of clients) rows[workload].push(await measure(workload, callers));
  return rows;
}

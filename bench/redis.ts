/** One agent and three, beside one Redis that syncs its log before it answers, and one that does not: writes, locks and tasks in turns. */
import { contender, measureRound, type Turns } from "./contender.ts";
import type { Workload } from "./load.ts";
import { median } from "./report.ts";

export const redisWorkloads = {
  put: "Durable writes of 256 bytes",
  lock: "Locks taken and given back, each caller its own; Redis: SET NX PX and a script",
  task: "Tasks added, taken and done; Redis: BullMQ",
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
    const rounds: Record<keyof typeof all, number>[] = [];
    for (let repeat = 0; repeat < repeats; repeat++) {
      const round = await measureRound(repeat, all, async (each, kind) => {
        progress(`redis: ${workload}, ${callers} callers, ${repeat + 1}/${repeats}: ${kind}`);
        return (await each.measure(workload, callers, seconds)).perSecond;
      });
      rounds.push(round);
    }
    const of = (field: (round: (typeof rounds)[number]) => number): number => median(rounds.map(field));
    return {
      callers,
      "one agent": Math.round(of((round) => round.one)),
      "three agents": Math.round(of((round) => round.three)),
      Redis: Math.round(of((round) => round.redis)),
      "one × Redis": of((round) => round.one / round.redis).toFixed(2),
      "three × Redis": of((round) => round.three / round.redis).toFixed(2),
      "Redis without fsync": Math.round(of((round) => round.unsafe)),
    };
  };
  const rows: Record<keyof typeof redisWorkloads, Rows> = { put: [], lock: [], task: [] };
  for (const workload of Object.keys(rows) as (keyof typeof rows)[])
    for (const callers of clients) rows[workload].push(await measure(workload, callers));
  return rows;
}

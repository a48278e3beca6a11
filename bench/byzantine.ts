/** The cost of Byzantine fault tolerance: the same writes with PBFT among four and seven agents, and with Raft among three, in turns. */
import { contender, type Measured, measureRound, type Turns } from "./contender.ts";
import { hasProbe, measureLimit } from "./limit.ts";
import { median } from "./report.ts";

/** `folder` is on the measured disk if `isDurable`, and otherwise in memory. */
export async function benchByzantine(
  folder: string,
  isDurable: boolean,
  { clients, seconds, repeats }: Turns,
  progress: (line: string) => void,
): Promise<Record<string, string | number>[]> {
  const rows = [];
  progress("byzantine: fourteen agents start");
  await using raft = await contender("quorate", folder, { mechanism: "raft", count: 3 });
  await using four = await contender("quorate", folder, { mechanism: "pbft", count: 4 });
  await using seven = await contender("quorate", folder, { mechanism: "pbft", count: 7 });
  for (const callers of clients) {
    const rounds: { readonly raft: Measured; readonly four: Measured; readonly seven: Measured }[] = [];
    const limits: number[] = [];
    for (let repeat = 0; repeat < repeats; repeat++) {
      progress(`byzantine: ${callers} callers, ${repeat + 1}/${repeats}`);
      rounds.push(
        await measureRound(repeat, { raft, four, seven }, async (one) =>
          one.measure("put", callers, seconds),
        ),
      );
      if (hasProbe("pbft")) {
        const { perSecond } = await measureLimit("pbft", folder, callers, seconds, isDurable);
        limits.push(rounds.at(-1)!.four.perSecond / perSecond);
      }
    }
    const of = (field: (round: (typeof rounds)[number]) => number): number => median(rounds.map(field));
    rows.push({
      callers,
      "Raft, 3": Math.round(of((round) => round.raft.perSecond)),
      "p50 ms": of((round) => round.raft.p50Ms).toFixed(2),
      "PBFT, 4": Math.round(of((round) => round.four.perSecond)),
      "its p50 ms": of((round) => round.four.p50Ms).toFixed(2),
      "× Raft": of((round) => round.four.perSecond / round.raft.perSecond).toFixed(2),
      "of the probe": limits.length > 0 ? median(limits).toFixed(2) : "",
      "PBFT, 7": Math.round(of((round) => round.seven.perSecond)),
      "with 7 p50 ms": of((round) => round.seven.p50Ms).toFixed(2),
    });
  }
  return rows;
}

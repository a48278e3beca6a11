/** The same writes with agents of two kinds: two clusters on this machine, of which one at a time is under load. */
import { contender, type Measured, measureRound, type Turns } from "./contender.ts";
import type { QuorateOptions } from "./quorate.ts";
import { median } from "./report.ts";

/** What they are called in the table, and how they are made. */
export type Kind = readonly [name: string, options: QuorateOptions];

export async function benchSideBySide(
  folder: string,
  [[usualName, usualOptions], [otherName, otherOptions]]: readonly [usual: Kind, other: Kind],
  { clients, seconds, repeats }: Turns,
  progress: (line: string) => void,
): Promise<Record<string, string | number>[]> {
  progress(`${otherName} beside ${usualName}: two times three agents start`);
  await using usual = await contender("quorate", folder, usualOptions);
  await using other = await contender("quorate", folder, otherOptions);
  const rows = [];
  for (const callers of clients) {
    const rounds: { readonly usual: Measured; readonly other: Measured }[] = [];
    for (let repeat = 0; repeat < repeats; repeat++) {
      progress(`${otherName} beside ${usualName}: ${callers} callers, ${repeat + 1}/${repeats}`);
      rounds.push(
        await measureRound(repeat, { usual, other }, async (one) => one.measure("put", callers, seconds)),
      );
    }
    const of = (field: (round: (typeof rounds)[number]) => number): number => median(rounds.map(field));
    rows.push({
      callers,
      [`${usualName} ops/s`]: Math.round(of((round) => round.usual.perSecond)),
      "p50 ms": of((round) => round.usual.p50Ms).toFixed(2),
      [`${otherName} ops/s`]: Math.round(of((round) => round.other.perSecond)),
      "its p50 ms": of((round) => round.other.p50Ms).toFixed(2),
      [`× ${usualName}`]: of((round) => round.other.perSecond / round.usual.perSecond).toFixed(2),
    });
  }
  return rows;
}

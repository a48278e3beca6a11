/**
 * How many yeses a vote needs. Yes costs less than no once the likelihood ratio of a good proposal to a bad one reaches
 * `wrong / missed`. We assume equal priors.
 */
import { atLeastErr, oddsAmongLiars, oddsByYeses } from "./chances.ts";
import type { Judgement, Risks } from "./stakes.ts";
import { figure, percent } from "./words.ts";

/** Liars among the voters say yes to bad proposals, and no to good ones. */
export type Jury = Judgement & { readonly liars: number };

export interface Threshold {
  /** 0: yes is the better answer whatever the voters say. */
  readonly yeses: number;
  readonly wrong: number;
  readonly missed: number;
  readonly cost: number;
}

/** Rounding must not decide where the odds just equal the costs. */
const tolerance = 1 - 1e-9;
/** More voters buy nothing if they save less than this share of the cost. */
const savingMin = 0.1;
const votersTriedMax = 25;

/** The odds by number of yeses, up to the number of honest voters. */
function oddsOf({ liars, ...judgement }: Jury): readonly number[] {
  const voters = Math.max(0, judgement.voters - liars);
  if (liars === 0) return oddsByYeses(judgement);
  // Without an honest majority, no count says anything.
  if (voters <= liars) return Array.from({ length: voters + 1 }, () => 0);
  return [...Array.from({ length: liars }, () => 0), ...oddsAmongLiars({ ...judgement, voters }, liars)];
}

/** Undefined: not even all yeses are enough. */
export function thresholdFor(judgement: Jury): Threshold | undefined {
  const { errorRate, liars } = judgement;
  const voters = judgement.voters - liars;
  if (errorRate >= 0.5) return undefined;
  const isEnough = oddsOf(judgement).map(
    (odds) => judgement.wrong === 0 || odds * judgement.missed >= judgement.wrong * tolerance,
  );
  const yeses = isEnough.lastIndexOf(false) + 1;
  if (yeses > voters) return undefined;
  if (yeses <= liars) return { yeses: 0, wrong: 1, missed: 0, cost: judgement.wrong / 2 };
  const wrong = atLeastErr(yeses - liars, { ...judgement, voters });
  const missed = atLeastErr(voters - yeses + 1, { ...judgement, voters });
  return { yeses, wrong, missed, cost: (wrong * judgement.wrong + missed * judgement.missed) / 2 };
}

/** How many vote or check, the threshold, and the cost. */
export interface Say {
  readonly members: number;
  readonly yeses: number;
  readonly risks: Pick<Risks, "wrong" | "missed">;
  readonly cost: number;
  readonly because: readonly string[];
  readonly changes: readonly string[];
}

export function voteOf(judgement: Jury, threshold: Threshold): Say {
  const { yeses, cost, ...risks } = threshold;
  return {
    members: judgement.voters,
    yeses,
    risks,
    cost,
    because: voteReasons(judgement, threshold),
    changes: voteChanges(judgement, threshold),
  };
}

/** For a matter of fact, which every correct agent gets right. */
export function checksOf(failures: number): Say {
  const because = [`Of ${failures + 1} that have checked it, at least one has not failed.`];
  return { members: 2 * failures + 1, yeses: failures + 1, risks: {}, cost: 0, because, changes: [] };
}

function voteReasons(judgement: Jury, { yeses, wrong, missed, cost }: Threshold): string[] {
  const { voters, together, liars } = judgement;
  const costWith = (count: number): number => thresholdFor({ ...judgement, voters: count })?.cost ?? Infinity;
  const saving = cost < 1e-9 * judgement.missed ? 0 : 1 - costWith(voters + 2) / cost;
  return [
    `A wrong yes costs ${judgement.wrong} and a missed one ${judgement.missed}, so ${yeses} of ${voters} have to say yes.`,
    `Then ${percent(wrong)} of the bad proposals pass, and ${percent(missed)} of the good ones fail${liars > 0 ? `, with ${liars} of the voters lying` : ""}.`,
    ...(together > 0 && voters > 1
      ? [
          `They err together, so the ${voters} are worth ${figure(voters / (1 + (voters - 1) * together))} independent voters.`,
        ]
      : []),
    saving < savingMin
      ? `More voters buy next to nothing: two more would save ${Math.round(100 * Math.max(0, saving))} % of the cost.`
      : `Two more voters would save ${Math.round(100 * saving)} % of the cost.`,
  ];
}

function voteChanges(judgement: Jury, { yeses }: Threshold): string[] {
  const odds = oddsOf(judgement);
  const costAt = (count: number): string => figure(odds[count]! * judgement.missed);
  const stricter = yeses < odds.length - 1 ? `${yeses + 1} have to say yes` : "ask a person";
  return [
    ...(odds[yeses]! < 1e12 ? [`If a wrong yes costs more than ${costAt(yeses)}: ${stricter}.`] : []),
    ...(yeses > judgement.liars + 1
      ? [`If it costs less than ${costAt(yeses - 1)}: ${yeses - 1} would do.`]
      : []),
  ];
}

/** Why a person must decide if no threshold is enough. */
export function personReasons(judgement: Jury): { because: string[]; changes: string[] } {
  const { voters, errorRate, together, wrong, missed, liars } = judgement;
  if (errorRate >= 0.5) {
    const because = [`Voters that err ${percent(errorRate)} of the time are no better than a coin.`];
    return { because, changes: ["Find voters that are right more often than not."] };
  }
  const odds = oddsOf(judgement).at(-1)!;
  const wouldDo = (change: Partial<Judgement>): boolean =>
    (thresholdFor({ ...judgement, ...change })?.yeses ?? 0) > 0;
  const more = Array.from({ length: votersTriedMax }, (_, at) => voters + at + 1);
  const enough = more.find((count) => wouldDo({ voters: count }));
  return {
    because: [
      missed === 0
        ? "A missed yes costs nothing, so no vote is worth the risk of a wrong one."
        : `Even ${liars > 0 ? `the yeses of all but ${liars} that may lie` : `${voters} yeses of ${voters}`} make a good proposal only ${figure(odds)} times as likely as a bad one, and a wrong yes costs ${wrong} against ${missed} for a missed one.`,
      ...(enough === undefined ? [`More voters buy nothing: ${more.at(-1)} would not do either.`] : []),
    ],
    changes: [
      ...(wouldDo({ wrong: odds * missed })
        ? [`If a wrong yes costs less than ${figure(odds * missed)}, a vote will do.`]
        : []),
      ...(enough === undefined ? [] : [`With ${enough} such voters, a vote will do.`]),
      ...(together > 0 && wouldDo({ together: 0 })
        ? [`With ${voters} voters that err independently, a vote will do.`]
        : []),
    ],
  };
}

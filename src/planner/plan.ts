/** Stakes in, a plan out: of the mechanisms that can do what is asked, the one with the least expected cost. */
import { type Candidate, gossip, logs, type Obstacle, type LogOperations } from "./agreement.ts";
import { checksOf, personReasons, thresholdFor, voteOf } from "./judgement.ts";
import type { Measured } from "./latency.ts";
import {
  type CheckedStakes,
  checkMeasured,
  checkStakes,
  type PlanChoice,
  type Plan,
  type Rejected,
  type Stakes,
  usualMeasured,
} from "./stakes.ts";
import { atLeast, figure, percent } from "./words.ts";

/**
 * Chooses the mechanism for a decision by what disagreement and delay cost. `measured`: your round trips and syncs; by default 1 and 2 ms.
 * Throws `BAD_OPTION`.
 */
export function plan(stakes: Stakes, measured: Measured = usualMeasured): Plan {
  const checked = checkStakes(stakes);
  const times = checkMeasured(measured);
  return checked.judgement !== undefined || checked.proof
    ? planOpinions(checked, times)
    : planAgreement(checked, times);
}

function planAgreement(stakes: CheckedStakes, measured: Measured): Plan {
  const all = logs(stakes, measured, { writes: 1, writesInTurn: 1, reads: 0, statements: 0 });
  const log = all.find(isUsable);
  const loose = gossip(stakes, measured);
  // If no log is usable, we choose gossip only if it costs no more than Raft, or if `staleMs` allows stale values.
  const logCost = log?.cost ?? (stakes.staleMs === undefined ? all[0]!.cost : Number.MAX_VALUE);
  const chosen = isUsable(loose) && loose.cost <= logCost ? loose : log;
  const rejected = rejections([loose, ...all], chosen);
  if (chosen === undefined) {
    const old = `Allow values that are ${atLeast(loose.spreadMs)} ms old: gossip, at a cost of ${figure(loose.cost)}.`;
    const mayGossip = loose.cost < Infinity && loose.obstacles.every(({ kind }) => kind === "stale");
    return impossible(all, rejected, mayGossip ? [old] : []);
  }
  const stale = loose.risks.disagreement;
  const breakEven =
    log !== undefined && isUsable(loose) && stale > 0 && log.cost > 0 ? figure(log.cost / stale) : undefined;
  const because =
    chosen === loose
      ? [
          `A write waits for nobody. For up to ${atLeast(loose.spreadMs)} ms, ${percent(stale)} of the agents may see an older value, which costs ${figure(loose.cost)}.`,
          log === undefined
            ? "No log can do what is asked."
            : `Waiting for ${log.mechanism} would cost ${figure(log.cost)}.`,
          "Gossip stores nothing on disk, and agents that are cut off disagree until they are linked again.",
        ]
      : [
          `No two agents ever see different decisions. Waiting for that costs ${figure(chosen.cost)}.`,
          ...logReasons(chosen, stakes),
        ];
  const other =
    chosen === loose ? `more than ${breakEven}: ${log?.mechanism}` : `less than ${breakEven}: gossip`;
  const changes = [
    ...(breakEven === undefined ? [] : [`If disagreement costs ${other}.`]),
    ...logChanges(chosen, all, stakes),
  ];
  return { kind: "plan", ...choiceOf(chosen), because, rejected, changes };
}

/**
 * Votes and statements are rows of a log. One write opens a vote; for a certificate, one write fixes the time and a read fetches it. We
 * assume the worst case for each figure. To count messages, we let each answer arrive alone. For latency, all arrive at once and
 * take two writes: the first answer is synced alone, the others together.
 */
function workOf(answers: number, proof: boolean): LogOperations {
  const writes = { writes: answers + 1, writesInTurn: Math.min(answers, 2) + 1 };
  // Clients sign in parallel. An agent handles their statements sequentially.
  return { ...writes, reads: proof ? 1 : 0, statements: proof ? 1 + 2 * answers : 0 };
}

function planOpinions(stakes: CheckedStakes, measured: Measured): Plan {
  const { failures, proof } = stakes;
  const judgement = stakes.judgement && {
    ...stakes.judgement,
    liars: stakes.faults === "lies" ? failures : 0,
  };
  const threshold = judgement && thresholdFor(judgement);
  if (judgement !== undefined && threshold === undefined) {
    const rejected = ["voting", "attestation"].map((mechanism) => ({
      mechanism,
      why: "no number of yeses is worth the risk",
    }));
    return { kind: "askAPerson", ...personReasons(judgement), rejected };
  }
  if (threshold?.yeses === 0) {
    const plain = plan({ ...stakes, judgement: undefined }, measured);
    const why = "a missed yes costs so much that the answer is yes even if all voters say no";
    return {
      ...plain,
      ...(plain.kind === "plan" && {
        cost: plain.cost + threshold.cost,
        risks: { ...plain.risks, wrong: 1, missed: 0 },
      }),
      because: [`Don't vote: ${why}.`, ...plain.because],
      rejected: [
        { mechanism: "voting", why },
        ...plain.rejected.filter(({ mechanism }) => mechanism !== "voting"),
      ],
    };
  }
  const vote = judgement && threshold && voteOf(judgement, threshold);
  const { members, yeses, risks, cost, because, changes } = vote ?? checksOf(failures);
  const all = logs(stakes, measured, workOf(members, proof));
  const log = all.find(isUsable);
  const rejected: Rejected[] = [
    { mechanism: "gossip", why: "agents would count different ballots" },
    ...rejections(all, log).map(({ mechanism, why }) => ({ mechanism, why })),
    proof
      ? { mechanism: "voting", why: "a count proves nothing to others" }
      : { mechanism: "attestation", why: "nobody has to verify it later" },
  ];
  if (log === undefined) return impossible(all, rejected, []);
  return {
    kind: "plan",
    ...choiceOf(log),
    mechanism: proof ? "attestation" : "voting",
    members,
    threshold: yeses,
    risks: { ...log.risks, ...risks },
    cost: log.cost + cost,
    because: [
      ...because,
      `Keep ${proof ? "their signed statements" : "the ballots"} in a ${log.mechanism} group of ${log.members}.`,
      ...logReasons(log, stakes),
    ],
    rejected,
    changes: [...changes, ...logChanges(log, all, stakes)],
  };
}

function isUsable({ obstacles }: Candidate): boolean {
  return obstacles.length === 0;
}

function choiceOf(candidate: Candidate): PlanChoice {
  const { mechanism, members, threshold, p50Ms, p99Ms, messages, risks, cost } = candidate;
  const quorum = threshold !== undefined && { threshold };
  return { mechanism, members, ...quorum, p50Ms, p99Ms, messages, risks, cost };
}

function logReasons(
  { mechanism, members, needed, threshold }: Candidate,
  { failures }: CheckedStakes,
): string[] {
  if (failures === 0) return ["One member survives a restart, but not the loss of its disk."];
  const fail = mechanism === "pbft" ? "crash or lie" : "crash";
  return [
    `${members} members go on while ${failures} of them may ${fail}: ${needed} have to be up.`,
    ...(threshold === undefined
      ? []
      : [`A write waits for the fastest ${threshold}, which meets the deadline. Raft would not.`]),
  ];
}

function logChanges(
  chosen: Candidate,
  all: readonly Candidate[],
  { faults, failures }: CheckedStakes,
): string[] {
  if (failures === 0 && chosen.mechanism === "gossip") return [];
  if (failures === 0) return [`If it has to outlive a machine: ${faults === "lies" ? 4 : 3} members.`];
  const other = faults === "lies" ? all[0]! : all.at(-1)!;
  const answer = other.obstacles.find(({ kind }) => kind !== "lies")?.why;
  return [
    `If members ${faults === "lies" ? "only crash" : "may lie"}: a ${other.mechanism} group of ${other.members}${answer === undefined ? "" : `, but ${answer}`}.`,
    ...(chosen.p99Ms > 0
      ? [`With a deadline below ${atLeast(chosen.p99Ms)} ms, this plan would not do.`]
      : []),
  ];
}

/** Why each other mechanism lost, judged by its first usable candidate, or else by its last and fastest. */
function rejections(candidates: readonly Candidate[], chosen: Candidate | undefined): Rejected[] {
  const mechanisms = new Set(candidates.map(({ mechanism }) => mechanism));
  return [...mechanisms]
    .filter((mechanism) => mechanism !== chosen?.mechanism)
    .map((mechanism) => {
      const own = candidates.filter((candidate) => candidate.mechanism === mechanism);
      const { obstacles, cost, members, risks } = own.find(isUsable) ?? own.at(-1)!;
      if (obstacles[0] !== undefined) return { mechanism, why: obstacles[0].why };
      if (mechanism === "gossip") {
        const why = `${percent(risks.disagreement)} of the agents may see an older value`;
        return { mechanism, ...(cost < Infinity && { cost }), why };
      }
      // Its cost is a little below that of Raft, but leaves out the price of a machine.
      if (mechanism === "paxos")
        return { mechanism, why: `it takes ${members} members to wait a little less than Raft` };
      if (chosen?.mechanism === "gossip")
        return { mechanism, cost, why: "waiting costs more than disagreement" };
      return {
        mechanism,
        cost,
        why: `it takes ${members > 1 ? `${members} members and ` : ""}three rounds, against lies that you don't expect`,
      };
    });
}

/** Suggests a later deadline first (the fastest group, then the smallest), then fewer failures, then more trust. */
function impossible(all: readonly Candidate[], rejected: readonly Rejected[], more: readonly string[]): Plan {
  const only = (kind: Obstacle["kind"]): Candidate[] =>
    all.filter(({ obstacles }) => obstacles.length === 1 && obstacles[0]!.kind === kind);
  const late = only("deadline");
  const nearest = [
    late.toSorted((a, b) => Number(atLeast(a.p99Ms)) - Number(atLeast(b.p99Ms)))[0],
    late[0],
    only("members")[0],
    only("lies")[0],
  ];
  const changes = [...new Set(nearest.filter((each) => each !== undefined))].map(
    ({ mechanism, members, needed, obstacles }) => {
      const { kind, change } = obstacles[0]!;
      return `${change}: ${mechanism}${kind === "members" ? "" : ` with ${members}`}${mechanism === "paxos" ? `, of which ${needed} have to be up` : ""}.`;
    },
  );
  return {
    kind: "impossible",
    because: ["No mechanism can do all that is asked.", changes[0]!],
    rejected,
    changes: [...changes, ...more],
  };
}

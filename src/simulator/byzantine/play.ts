/** Runs a PBFT group with liars from a seed. */
import { logIndex, type AgentId } from "../../core/ids.ts";
import { byzantineQuorum } from "../../core/quorum.ts";
import { RunningHash } from "../tracing/running-hash.ts";
import { failureWithStory, type ToldFailure } from "../tracing/failure-report.ts";
import { streamOf } from "../world/streams.ts";
import { checkQuiet, converge, reachCheckpoints } from "./convergence.ts";
import { ByzantineGroup, wallErrorMax } from "./group.ts";
import { selectLiars } from "./liars/select-liars.ts";
import type { LieName } from "./liars/lies.ts";
import type { Member } from "./member.ts";
import { calm, loseTolerated, storm } from "./storm.ts";
import type { TraceSink } from "../tracing/trace.ts";

/** Anything that is not chosen is drawn from the seed. */
export interface ByzantineChoices {
  readonly members?: number | undefined;
  /** Number of liars. More than the group tolerates are allowed, to test the checks. */
  readonly liars?: number | undefined;
  readonly lies?: readonly LieName[] | undefined;
  /** Number of requests and reads before the faults end. */
  readonly steps?: number;
  /** `none`: no random loss, duplication or initial clock error. Crashes, cuts and other faults still happen. */
  readonly faults?: "none" | "drawn";
  readonly trace?: TraceSink | undefined;
}

/** Counts of a run, which can be added up. */
export interface ByzantineCounts {
  readonly simulatedSeconds: number;
  readonly steps: number;
  /** Number of entries that a correct member has applied. */
  readonly entries: number;
  readonly views: number;
  readonly messages: number;
  readonly liars: number;
  readonly restarts: number;
  /** Time from the end of the faults until all members had everything. */
  readonly calmSeconds: number;
}

export interface ByzantineResult {
  readonly seed: number;
  readonly members: number;
  readonly liars: readonly AgentId[];
  readonly counts: ByzantineCounts;
  /** Covers the outcome of the run. The same seed has the same hash. */
  readonly hash: string;
  readonly failure?: ToldFailure;
}

export function playByzantine(seed: number, choices: ByzantineChoices = {}): ByzantineResult {
  const group = drawGroup(seed, choices);
  const result = playGroup(group, seed, () => {
    storm(group, choices.steps ?? group.prng.between(5, 60));
    if (group.prng.chance(0.4)) loseTolerated(group);
  });
  group.trace?.end(result.hash, result.failure);
  return result;
}

/** Runs `injectFaults`, ends the faults and waits for convergence. */
export function playGroup(group: ByzantineGroup, seed: number, injectFaults: () => void): ByzantineResult {
  let calmMicros = 0;
  try {
    group.start();
    injectFaults();
    calm(group);
    const calmAt = group.events.now;
    converge(group);
    calmMicros = group.events.now - calmAt;
    reachCheckpoints(group);
    checkQuiet(group);
    return resultOf(group, seed, calmMicros);
  } catch (error) {
    const lines = group.members.map((member) => memberLine(member, group.liars.has(member.id)));
    return { ...resultOf(group, seed, calmMicros), failure: failureWithStory(error, lines, group.story) };
  }
}

function resultOf(group: ByzantineGroup, seed: number, calmMicros: number): ByzantineResult {
  const { events, checker, correct, members, sent, liars, names } = group;
  const hash = new RunningHash();
  for (const number of [events.now, events.happened, sent, checker.length]) hash.add(number);
  for (const { applied, core } of members) {
    hash.add(applied);
    hash.add(core?.view ?? 0);
  }
  return {
    seed,
    members: names.length,
    liars: [...liars.keys()],
    counts: {
      simulatedSeconds: events.now / 1e6,
      steps: events.happened,
      entries: checker.length,
      views: Math.max(...correct.map(({ core }) => core?.view ?? 0)),
      messages: sent,
      liars: liars.size,
      restarts: members.reduce((sum, { starts }) => sum + starts - 1, 0),
      calmSeconds: calmMicros / 1e6,
    },
    hash: hash.digest(),
  };
}

function memberLine({ id, core, applied }: Member, isLiar: boolean): string {
  const name = isLiar ? `${id}, a liar` : id;
  if (core === undefined) return `${name}: down`;
  const { view, role, executed, stable } = core;
  return `${name}: ${role} in view ${view}, batches up to ${executed}, stable up to ${stable}, applied ${applied}`;
}

// ── options ──

function drawGroup(seed: number, choices: ByzantineChoices): ByzantineGroup {
  // The group draws from `new Prng(seed)`. With the same numbers here, the options would decide its liars and faults.
  const prng = streamOf(seed, "features");
  const members = choices.members ?? prng.pick([1, 2, 3, 3, 4, 4, 4, 4, 4, 5, 5, 6, 7, 7]);
  const isFaulty = choices.faults !== "none";
  const group = new ByzantineGroup({
    seed,
    members,
    trace: choices.trace,
    // A group that replaced an earlier one has a log that starts far beyond its number of entries.
    startsBehind: logIndex(seed % 2 === 1 ? 1_800_000_000_000_000 : 0),
    segmentRecords: seed % 3 === 0 ? 8 : 1,
    limits: {
      checkpointSequences: prng.pick([1, 2, 4, 8, 8, 16]),
      inFlightBatchesMax: prng.pick([1, 2, 8]),
      snapshotLogBytes: prng.pick([1, 300, 1000, 100_000]),
      applyBytesMax: prng.pick([100, 1000, 100_000]),
      logKeptBytesMax: prng.pick([1, 500, 100_000]),
      logTailBytesMax: prng.pick([1, 500, 100_000]),
      ...(seed % 5 === 0 && { uncommittedBytesMax: 1000 }),
    },
    delayMicros: prng.pick([100, 100, 500, 500, 3000, 3000, 60_000]),
    // Longer than the first timeout, also after the faults.
    delayMinMicros: prng.chance(0.03) ? 300_000 : 0,
    applyMicros: prng.pick([1, 1, 1000, 20_000]),
    snapshotMicros: prng.pick([1000, 3000, 50_000, 2_000_000]),
    loss: isFaulty ? prng.pick([0, 0, 0.02, 0.2]) : 0,
    repetition: isFaulty ? prng.pick([0, 0.05, 0.3]) : 0,
  });
  // All clocks differ.
  if (isFaulty)
    for (const member of group.members) member.setClock(prng.between(-wallErrorMax, wallErrorMax));
  const tolerated = byzantineQuorum(members).faulty;
  const liars = choices.liars ?? (prng.chance(0.2) ? 0 : tolerated);
  // At least one correct member must remain.
  selectLiars(group, Math.min(liars, members - 1), choices.lies);
  return group;
}

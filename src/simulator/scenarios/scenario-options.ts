/** The options of a scenario's world. docs/simulation.md explains them (a test compares the tables). */
import { limits } from "../../core/limits.ts";
import { logHibernation, type LogLimits } from "../../log/options.ts";
import type { SimulationOptions } from "../options.ts";
import { forAll, formOf, type FormEntry, type FormArguments } from "./forms.ts";

/** Returns what it changes in the usual world. */
export type Option = FormEntry<(usual: SimulationOptions, given: never) => Partial<SimulationOptions>> & {
  readonly isPositive?: true;
  readonly range?: readonly [min: number, max: number];
};

function option<const Text extends string>(
  text: Text,
  act: (usual: SimulationOptions, given: FormArguments<Text>) => Partial<SimulationOptions>,
): Option {
  return { form: formOf("an option", text), act };
}

/** An option that changes one part of the world. */
function partOption<const Text extends string, Part extends "clients" | "network" | "snapshots">(
  text: Text,
  part: Part,
  change: (given: FormArguments<Text>) => Partial<SimulationOptions[Part]>,
): Option {
  return option(text, (usual, given) => ({ [part]: { ...usual[part], ...change(given) } }));
}

/** An option that changes a limit of the log. */
function limitOption(text: `${string}: ${"BYTES" | "NUMBER"}`, limit: keyof LogLimits): Option {
  return positive(
    option(text, ({ log }, given: { readonly bytes?: number; readonly number?: number }) => ({
      log: { ...log, limits: { ...log.limits, [limit]: given.bytes ?? given.number } },
    })),
  );
}

/** The parser refuses 0 for this option, because the run would hang or fail. */
function positive(entry: Option): Option {
  return { ...entry, isPositive: true };
}

/** The parser refuses other numbers for this option: agents would fail, which looks like a bug of theirs. */
function between(min: number, max: number, entry: Option): Option {
  return { ...entry, range: [min, max] };
}

export const agentsOption: Option = forAll(
  option("agents: NUMBER", (_usual, { number }) => ({ agents: number })),
);

export const newcomersOption: Option = option("newcomers: NUMBER", (_usual, { number }) => ({
  joiners: number,
}));

/** A size may exceed the number of agents: `quorumOf` adjusts it. */
export const quorumsOption: Option = between(
  1,
  limits.votersMax,
  option("quorums: NUMBERS", (_usual, { numbers: [replicationQuorum = 1, electionQuorum = 1] }) => ({
    quorums: { replicationQuorum, electionQuorum },
  })),
);

/** We apply them in this order, so later ones can use or override earlier ones. */
export const options: readonly Option[] = [
  agentsOption,
  newcomersOption,
  option("mechanism: raft", () => ({ mechanism: "raft" })),
  option("mechanism: paxos", () => ({ mechanism: "paxos" })),
  // These two have worlds of their own: see `Scenario.mechanism`.
  forAll(option("mechanism: pbft", () => ({}))),
  forAll(option("mechanism: gossip", () => ({}))),
  quorumsOption,
  between(
    0,
    limits.priorityMax,
    option("priorities: NUMBERS", (_usual, { numbers }) => ({ priorities: numbers })),
  ),
  option("first versions: NUMBER", (_usual, given) => ({ earlierAgents: given.number })),
  forAll(partOption("clients: NUMBER", "clients", ({ number }) => ({ count: number }))),
  positive(partOption("calls every: TIME", "clients", ({ time }) => ({ intervalMillis: time * 1000 }))),
  partOption("calls at once: NUMBER", "clients", ({ number }) => ({ inFlightMax: number })),
  partOption("reads: PERCENT", "clients", ({ percent }) => ({ readShare: percent })),
  positive(partOption("keys: NUMBER", "clients", ({ number }) => ({ keys: number }))),
  positive(
    option("patience: TIME", ({ clients, convergeSeconds }, { time }) => ({
      clients: { ...clients, patienceMillis: time * 1000 },
      // A lost call is answered only once its client repeats it, perhaps several times.
      convergeSeconds: Math.max(convergeSeconds, 10 * time),
    })),
  ),
  forAll(
    partOption("latency: TIME", "network", ({ time }) => ({
      delayMinMicros: time * 1_000_000,
      delayMeanMicros: time * 100_000,
      repeatRate: 0,
      ordered: true,
    })),
  ),
  forAll(partOption("loss: PERCENT", "network", ({ percent }) => ({ lossRate: percent }))),
  forAll(partOption("repeats: PERCENT", "network", ({ percent }) => ({ repeatRate: percent }))),
  forAll(
    partOption("delay: TIME", "network", ({ time }) => ({
      delayMeanMicros: time * 1_000_000,
      ordered: false,
    })),
  ),
  option("clock drift: PERCENT", (_usual, { percent }) => ({ clockDriftMillionths: percent * 1_000_000 })),
  option("reads by lease: yes", ({ agents }) => ({ leases: Array.from({ length: agents }, () => true) })),
  option("sleep: yes", ({ log }) => ({ log: { ...log, hibernation: logHibernation } })),
  between(1, limits.inFlightAppendsMax, limitOption("window: NUMBER", "inFlightAppendsMax")),
  positive(
    option("append size: BYTES", ({ log }, { bytes }) => {
      const appendBytesMax = Math.min(bytes, log.limits.appendBytesMax);
      return { log: { ...log, limits: { ...log.limits, appendBytesMax } } };
    }),
  ),
  limitOption("undecided: BYTES", "uncommittedBytesMax"),
  partOption("snapshot every: BYTES", "snapshots", ({ bytes }) => ({ logBytes: bytes })),
  between(
    1,
    limits.snapshotPieceBytesMax,
    partOption("snapshot pieces: BYTES", "snapshots", ({ bytes }) => ({ pieceBytes: bytes })),
  ),
  limitOption("log kept: BYTES", "logKeptBytesMax"),
  limitOption("log held: BYTES", "logHeldBytesMax"),
];

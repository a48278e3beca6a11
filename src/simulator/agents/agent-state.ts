/** The production state of a simulated agent, with observers for the checks. */
import { present } from "../../core/assert.ts";
import { entryIndex } from "../../core/entry.ts";
import type { AnyStateMachine } from "../../core/machine.ts";
import { rulesNumberMax } from "../../core/rules.ts";
import { wireVersionMax, wireVersionMin, type WireVersion } from "../../core/wire-version.ts";
import type { AppliedState, GroupObserver } from "../../driver/hosted.ts";
import { gateParts } from "../../state/gates.ts";
import { leaseParts } from "../../state/leases.ts";
import { mapMachine } from "../../state/map.ts";
import { motionParts } from "../../state/motions.ts";
import { queueParts } from "../../state/queues.ts";
import { TableMachine } from "../../state/table.ts";
import type { DecidedEntry } from "../watches/cluster-checker.ts";
import type { Stage } from "../stage.ts";
import { Violation } from "../violation.ts";
import { watchMachine, watchState, type MachineStep, type StateObserver } from "./watched.ts";
import { areaParts } from "../../state/areas.ts";
import { statementParts } from "../../state/statements.ts";
import { simulatedVerifier } from "../byzantine/simulated-keys.ts";

/** We compare digests at multiples of this index. */
const digestEvery = 8;

/** The rules version that the group starts with. With earlier agents in the cluster, it is the first. */
export function firstRules({ options, parts }: Pick<Stage, "options" | "parts">): number {
  // A `createState` that was written for the first release has no `rules` parameter.
  return options.earlierAgents > 0 || parts.createState.length === 1 ? 1 : rulesNumberMax;
}

/** The earlier wire version that this agent speaks, if it is one of `earlierAgents`. Versions vary by agent. */
export function earlierVersion(agent: number): WireVersion {
  return (wireVersionMin + (agent % (wireVersionMax - wireVersionMin))) as WireVersion;
}

/** Events that must not happen: members with other histories or states. `who`: the agent that reports them. */
export function contradictions(who: string): Pick<GroupObserver, "contradicted" | "diverged"> {
  return {
    contradicted: (event) => {
      throw new Violation("noContradiction", `${who} reports ${JSON.stringify(event)}`);
    },
    diverged: (index) => {
      throw new Violation("equalDigests", `${who} has another state at ${index} than its leader`);
    },
  };
}

/** An empty state. `agent`: the agent's index. */
export function watchedState(stage: Stage, agent: number): AppliedState {
  const { checker, history, hash, trace, parts } = stage;
  const name = present(stage.names[agent], "every agent has a name");
  let applying: { readonly index: number; readonly entry: DecidedEntry | undefined } = {
    index: 0,
    entry: undefined,
  };
  let ran: MachineStep | undefined;
  const watched = (machine: string, inner: AnyStateMachine): AnyStateMachine =>
    watchMachine(machine, inner, (step) => {
      ran = step;
    });
  const state = parts.createState(
    {
      map: watched("map", mapMachine()),
      leases: watched("leases", new TableMachine(leaseParts)),
      gates: watched("gates", new TableMachine(gateParts)),
      queues: watched("queues", new TableMachine(queueParts)),
      motions: watched("motions", new TableMachine(motionParts)),
      areas: watched("areas", new TableMachine(areaParts)),
      statements: watched("statements", new TableMachine(statementParts, undefined, simulatedVerifier)),
    },
    firstRules(stage),
  );
  const observer: StateObserver = {
    before: (bytes, offset) => {
      const entry = checker.applying(agent, bytes, offset);
      applying = { index: entryIndex(bytes, offset), entry };
      ran = undefined;
      hash.add(entry.checksum);
      trace?.applied(name, applying.index, entry.term, entry.session, entry.sequence);
    },
    after: (answer, digest) => {
      const { index, entry } = applying;
      history.applied(agent, index, present(entry, "an entry is being applied"), answer, ran);
      if (index % digestEvery === 0 || history.hasDigest(index)) history.digest(agent, index, digest());
    },
    frozen: (digest) => history.digest(agent, applying.index, digest),
    restored: (index, digest) => {
      applying = { index, entry: undefined };
      hash.add(index);
      trace?.restored(name, index);
      checker.restored(agent, index);
      history.restored(agent, index, digest);
    },
  };
  return watchState(state, observer, stage.options.snapshots.extraSteps);
}

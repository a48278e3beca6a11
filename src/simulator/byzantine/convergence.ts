/** What a PBFT group must achieve once the faults have ended. */
import { Violation } from "../violation.ts";
import type { ByzantineGroup } from "./group.ts";

/** Limit for convergence, in simulated time. Timeouts may have doubled often, and the next primaries may be liars. */
const calmMicrosMax = 300_000_000;
const calmStepMicros = 10_000;
/** While some requests are open, members send new ones, so that progress does not depend on silence. Later they do so less often. */
const askingMicros = 100_000;
const askingMicrosLater = 5_000_000;
const soonMicros = 20_000_000;
/** Without liars, an idle group must send nothing after this time. */
const quietAfterMicros = 60_000_000;

/** All requests of correct members must be executed, and all correct members must apply all entries. */
export function converge(group: ByzantineGroup): void {
  const { events, checker, correct, prng } = group;
  const end = events.now + calmMicrosMax;
  const reads = correct.map((member) => ({ member, ticket: group.read(member) }));
  for (const member of correct) group.propose(member);
  const asked = new Set(checker.openCommands());
  const unread = (): readonly string[] =>
    reads
      .filter(({ member, ticket }) => ticket === undefined || !checker.isReadable(member, ticket))
      .map(({ member }) => `a read of ${member.id}`);
  const soon = events.now + soonMicros;
  let askAt = events.now + askingMicros;
  waitFor(group, end, () => {
    if (events.now >= askAt) {
      askAt += events.now < soon ? askingMicros : askingMicrosLater;
      group.propose(prng.pick(correct));
      // Like a client, we repeat a refused read.
      for (const read of reads)
        if (read.ticket !== undefined && checker.isRefused(read.member, read.ticket))
          read.ticket = group.read(read.member);
    }
    return [...checker.openCommands().filter((command) => asked.has(command)), ...unread()];
  });
  waitFor(group, end, () => checker.openCommands());
  const { length } = checker;
  waitFor(group, end, () =>
    correct
      .filter(({ applied }) => applied < length)
      .map(({ id, applied }) => `${id} at ${applied} of ${length}`),
  );
  // A member outside the view still executes what the others decide, but the group has lost its vote.
  const active = Math.max(...correct.map(({ core }) => (core!.role === "candidate" ? 0 : core!.view)));
  waitFor(group, end, () =>
    correct
      .filter(({ core }) => core!.view < active || (core!.view === active && core!.role === "candidate"))
      .map(({ id }) => `${id} in view ${active}`),
  );
}

/**
 * With further requests, each correct member must reach a new stable checkpoint, and prove a new snapshot if each checkpoint has one.
 * `converge` does not show that: without checkpoints or snapshots, a group goes on deciding until its window or its disk is full.
 */
export function reachCheckpoints(group: ByzantineGroup): void {
  const { events, checker, correct, options, prng } = group;
  const executed = Math.max(...correct.map(({ core }) => core!.executed));
  const snapshotMin = options.limits.snapshotLogBytes === 1 ? options.startsBehind + checker.length + 1 : 0;
  waitFor(group, events.now + calmMicrosMax, () => {
    const missing = correct.flatMap(({ id, core }) => {
      if (core!.stable <= executed) return [`a checkpoint of ${id}`];
      return (core!.offered ?? 0) < snapshotMin ? [`a snapshot of ${id}`] : [];
    });
    if (missing.length > 0 && checker.openCommands().length === 0) group.propose(prng.pick(correct));
    return [...checker.openCommands(), ...missing];
  });
}

/** Runs until nothing is missing. */
function waitFor(group: ByzantineGroup, end: number, missing: () => readonly string[]): void {
  const began = group.events.now;
  for (let open = missing(); open.length > 0; open = missing()) {
    if (group.events.now >= end) throw new Violation("convergence", `still to come: ${open.join(", ")}`);
    group.run(Math.max(calmStepMicros, (group.events.now - began) / 20));
  }
}

/** An idle group must be silent. We skip this if a member lies, is down, or is in a view change on its own, which it keeps resending. */
export function checkQuiet(group: ByzantineGroup): void {
  if (group.liars.size > 0) return;
  // A message on a slow link may take over a minute, and is then answered.
  group.run(Math.max(0, group.lastArrival - group.events.now) + quietAfterMicros);
  if (group.members.some(({ core }) => core === undefined || core.role === "candidate")) return;
  const { sent } = group;
  group.run(quietAfterMicros);
  if (group.sent > sent)
    throw new Violation("convergence", `${group.sent - sent} messages were sent although the group is idle`);
}

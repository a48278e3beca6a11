/** Random faults of a PBFT group: processes, links, disks and clocks. Each run uses some of them. */
import type { AgentId } from "../../core/ids.ts";
import { limits } from "../../core/limits.ts";
import type { Prng } from "../../core/prng.ts";
import { byzantineQuorum } from "../../core/quorum.ts";
import { wallErrorMax, type ByzantineGroup } from "./group.ts";
import type { Member, GroupMessage } from "./member.ts";

type Fault = (group: ByzantineGroup, member: Member, prng: Prng) => void;

/** Schedules the next step of a fault. `calm` cancels it, because a late change of the primary could free a stuck group. */
function later(group: ByzantineGroup, micros: number, step: () => void): void {
  group.events.after(micros, () => {
    if (!group.isCalm) step();
  });
}

function crashOrStart(group: ByzantineGroup, member: Member): void {
  if (member.core === undefined) {
    group.note(`${member.id} starts`);
    member.start();
    return;
  }
  group.note(`${member.id} crashes`);
  member.crash(survivingOf(group.prng));
}

/** Crashes at its next record of some kind. A crash at a random time rarely comes between two records of one step. */
function crashAtRecord(group: ByzantineGroup, member: Member, prng: Prng): void {
  const kind = prng.pick(["standing", "accepted", "prepared", "executed", "stable", "base", "base"]);
  member.onRecord = (record) => {
    if (record.kind !== kind) return;
    member.onRecord = undefined;
    later(group, prng.pick([0, 0, 500]), () => {
      group.note(`${member.id} restarts after a record "${kind}"`);
      member.crash(survivingOf(prng));
      member.start();
    });
  };
}

/** Share of the unsynced records that survives: after a power failure some or none, after a kill all. */
function survivingOf(prng: Prng): number {
  return prng.pick([0, 0.5, 1]);
}

/** A power failure of all members. */
function failAllPower(group: ByzantineGroup, _member: Member, prng: Prng): void {
  group.note("all crash");
  for (const member of group.members) member.crash(survivingOf(prng));
  later(group, prng.pick([1000, 100_000, 20_000_000]), () => {
    group.note("all start");
    for (const member of group.members) if (member.core === undefined) member.start();
  });
}

function suspend(group: ByzantineGroup, member: Member, prng: Prng): void {
  if (member.core === undefined || member.isSuspended) return;
  const { life } = member;
  const micros = prng.pick([10_000, 300_000, 2_000_000]);
  group.note(`${member.id} stands still for ${micros / 1000} ms`);
  member.suspend();
  later(group, micros, () => {
    if (member.life === life) member.resume();
  });
}

function otherThan(group: ByzantineGroup, { id }: Member, prng: Prng): AgentId | undefined {
  const others = group.names.filter((name) => name !== id);
  return others.length === 0 ? undefined : prng.pick(others);
}

function cut(group: ByzantineGroup, member: Member, prng: Prng): void {
  const other = otherThan(group, member, prng);
  if (other === undefined) return;
  const isCut = !group.cuts.has(`${member.id} ${other}`);
  const isOneWay = prng.chance(0.5);
  group.note(`${member.id} ${isOneWay ? "to" : "and"} ${other}: ${isCut ? "cut" : "linked"}`);
  if (isOneWay) group.setCut(member.id, other, isCut);
  else group.cut(member.id, other, isCut);
}

function isolate(group: ByzantineGroup, member: Member, prng: Prng): void {
  const isCut = prng.chance(0.5);
  group.note(`${member.id} and all others: ${isCut ? "cut" : "linked"}`);
  group.isolate(member.id, isCut);
}

/** Members notice that links are broken, as when their sockets close. Otherwise they are just silent. */
function noticeCuts(group: ByzantineGroup): void {
  for (const member of group.members)
    for (const other of group.names)
      if (group.cuts.has(`${other} ${member.id}`)) member.linkChanged(other, false);
}

/** The others decide without one member, which may then need a snapshot. */
function leaveBehind(group: ByzantineGroup, member: Member, prng: Prng): void {
  const others = group.members.filter(({ id }) => id !== member.id);
  if (others.length === 0) return;
  group.note(`${member.id} falls behind`);
  group.isolate(member.id);
  for (let left = prng.between(2, 12); left > 0; left--) {
    group.propose(prng.pick(others));
    group.run(10 * group.options.delayMicros);
  }
  if (prng.chance(0.5)) crashAtRecord(group, member, prng);
  group.isolate(member.id, false);
}

function slowLink(group: ByzantineGroup, member: Member, prng: Prng): void {
  const other = otherThan(group, member, prng);
  if (other === undefined) return;
  const factor = prng.pick([1, 10, 100]);
  group.note(`messages from ${member.id} to ${other} take ${factor} times as long`);
  group.slow.set(`${member.id} ${other}`, factor);
}

function slowDisk(group: ByzantineGroup, { id }: Member, prng: Prng): void {
  const micros = prng.pick([200, 20_000, 500_000]);
  group.note(`the disk of ${id} takes ${micros / 1000} ms`);
  group.syncMicros.set(id, micros);
}

function setClock(group: ByzantineGroup, member: Member, prng: Prng): void {
  member.setClock(prng.between(-wallErrorMax, wallErrorMax));
  group.note(`the clock of ${member.id} is ${member.wallError / 1000} ms off`);
}

/** One clock, or all of them, is set so far off that backups may refuse batches. Later it is corrected. */
function breakClocks(group: ByzantineGroup, member: Member, prng: Prng): void {
  const error = prng.pick([-1, 1]) * prng.pick([4, 7, 12, 60, 600]) * 1_000_000;
  for (const broken of prng.chance(0.5) ? [member] : group.members) {
    broken.setClock(error);
    group.note(`the clock of ${broken.id} is ${error / 1000} ms off`);
    later(group, prng.pick([20_000, 500_000, 20_000_000]), () => setClock(group, broken, prng));
  }
  if (prng.chance(0.5)) dropOneBatch(group, member);
}

/** The next batch is lost, the one after it is prepared, and then the view changes. The lost one may have set the clock (B32). */
function dropOneBatch(group: ByzantineGroup, member: Member): void {
  if (member.isSuspended) return;
  group.note("a batch is lost before a view change");
  for (const id of group.names) group.deaf.set(id, new Set(["prePrepare"]));
  for (let turn = 0; turn < 2; turn++) {
    group.propose(member);
    group.run(10 * group.options.delayMicros);
    group.deaf.clear();
  }
  resignAll(group);
}

/**
 * The primary's clock is ahead, and it alone learns that its last batches are prepared. The next view decides a command of `member`
 * without them. The view after that revives them, with their time (B32).
 */
export function reviveBatches(group: ByzantineGroup, member: Member): void {
  const primary = group.correct.find(({ core }) => core?.role === "leader");
  if (primary === undefined || primary === member) return;
  group.note(`the last batches of ${primary.id} skip a view`);
  const propose = (by: Member, micros: number): void => {
    if (!by.isSuspended) group.propose(by);
    group.run(micros);
  };
  const roundMicros = 10 * group.options.delayMicros;
  primary.setClock(2 * wallErrorMax);
  propose(primary, wallErrorMax);
  for (const id of group.names) if (id !== primary.id) group.deaf.set(id, new Set(["prepare"]));
  for (let batch = 0; batch < limits.inFlightBatchesMax; batch++) propose(primary, roundMicros);
  group.isolate(primary.id);
  propose(member, 0);
  for (let step = 0; step < 1000 && member.core?.role === "follower"; step++) group.run(1000);
  group.deaf.clear();
  group.run(300_000 + 2 * roundMicros);
  // Without another backup, the next view needs the view change of the old primary.
  group.isolate(primary.id, false);
  group.isolate(member.id);
  resignAll(group);
  later(group, 1_000_000, () => group.isolate(member.id, false));
}

function resign(group: ByzantineGroup, member: Member): void {
  group.note(`${member.id} resigns if it leads`);
  member.resign();
}

const droppedKinds: readonly (readonly GroupMessage["kind"][])[] = [
  ["commit"],
  ["commit", "decisions"],
  ["prepare"],
  ["prePrepare"],
  ["prePrepare", "batchAnswer"],
  ["newView"],
  ["viewChange"],
  ["checkpoint", "checkpointNews"],
];

/** One member no longer gets some kinds of messages. */
function dropKinds(group: ByzantineGroup, { id }: Member, prng: Prng): void {
  const kinds = group.deaf.has(id) ? [] : prng.pick(droppedKinds);
  group.note(`${id} hears ${kinds.length === 0 ? "everything" : `no ${kinds.join(" and no ")}`}`);
  if (kinds.length === 0) group.deaf.delete(id);
  else group.deaf.set(id, new Set(kinds));
}

/**
 * Only one member learns what is prepared or committed, and is then cut off. The others get new primaries, and the same may happen to
 * another member. So new views start from incomplete information.
 */
function informOnlyOne(group: ByzantineGroup, _member: Member, prng: Prng): void {
  const informed = prng.shuffled(group.names).slice(0, prng.pick([1, 2, 3]));
  let at = 0;
  for (const [turn, id] of informed.entries()) {
    later(group, at, () => {
      if (turn > 0) cutOff(group, informed[turn - 1]!);
      dropForOthers(group, id, prng);
    });
    at += prng.between(5000, 100_000);
  }
  later(group, at, () => {
    cutOff(group, informed.at(-1)!);
    group.deaf.clear();
  });
  later(group, at + prng.pick([100_000, 500_000, 5_000_000]), () => {
    group.note("all are back");
    for (const id of informed) group.isolate(id, false);
    resignAll(group);
  });
}

/** Drops some messages to all except one member, and more of them to one of the others. */
function dropForOthers(group: ByzantineGroup, id: AgentId, prng: Prng): void {
  const unheard = prng.pick([["commit", "decisions"], ["prepare"]] as const);
  group.note(`only ${id} hears each ${unheard[0]}`);
  const others = group.names.filter((name) => name !== id);
  // It may have been one of the others in the turn before.
  group.deaf.delete(id);
  for (const other of others) group.deaf.set(other, new Set(unheard));
  if (others.length > 2) group.deaf.set(prng.pick(others), new Set(["prepare", "commit", "decisions"]));
  for (const member of group.correct) if (!member.isSuspended) group.propose(member);
}

/** Cuts off this member only. The correct primaries of the others resign repeatedly. */
function cutOff(group: ByzantineGroup, id: AgentId): void {
  group.note(`${id} is gone`);
  group.cuts.clear();
  group.trace?.write("heal", undefined);
  group.isolate(id);
  for (let at = 0; at < group.names.length; at++) {
    later(group, at * resigningMicros, () => resignAll(group));
  }
}

const resigningMicros = 5000;

function resignAll(group: ByzantineGroup): void {
  for (const member of group.correct) if (!member.isSuspended) member.resign();
}

const faults: readonly Fault[] = [
  dropKinds,
  informOnlyOne,
  informOnlyOne,
  crashOrStart,
  crashAtRecord,
  leaveBehind,
  suspend,
  cut,
  isolate,
  slowLink,
  slowDisk,
  setClock,
  breakClocks,
  reviveBatches,
  resign,
  failAllPower,
];

/** Runs random requests and faults for a number of steps. */
export function storm(group: ByzantineGroup, steps: number): void {
  const { prng } = group;
  const present = faults.filter(() => prng.chance(0.4));
  const rate = prng.pick([0.02, 0.1, 0.3]);
  // From a short burst up to minutes.
  const stepMicros = prng.pick([2000, 10_000, 40_000, 40_000, 1_000_000, 10_000_000]);
  const burst = prng.chance(0.01) ? 300 : prng.pick([1, 1, 1, 5]);
  for (let step = 0; step < steps; step++) {
    const member = prng.pick(group.members);
    if (member.core !== undefined && !member.isSuspended) {
      if (prng.chance(0.2)) group.read(member);
      else group.propose(member, prng.between(1, burst));
    }
    if (present.length > 0 && prng.chance(rate)) prng.pick(present)(group, prng.pick(group.members), prng);
    if (prng.chance(0.1)) noticeCuts(group);
    group.run(prng.between(1, stepMicros));
  }
}

/**
 * Stops as many members for good as the group tolerates, liars first. The group then needs each remaining member, and
 * can't rely on a liar for a message that only the liar got.
 */
export function loseTolerated(group: ByzantineGroup): void {
  const { faulty } = byzantineQuorum(group.names.length);
  const correct = group.prng.shuffled(group.correct).map(({ id }) => id);
  const lost = [...group.liars.keys(), ...correct].slice(0, faulty);
  for (const member of group.members.filter(({ id }) => lost.includes(id))) {
    group.note(`${member.id} is lost for good`);
    member.crash();
    member.isLost = true;
  }
}

/** Ends the faults. Liars continue. */
export function calm(group: ByzantineGroup): void {
  group.note("calm");
  group.isCalm = true;
  group.loss = 0;
  group.repetition = 0;
  group.slow.clear();
  group.deaf.clear();
  group.syncMicros.clear();
  for (const member of group.members) {
    if (Math.abs(member.wallError) > wallErrorMax) member.setClock(0);
    if (member.isSuspended) member.resume();
    if (member.core === undefined) member.start();
  }
  for (const from of group.names) for (const to of group.names) group.setCut(from, to, false);
  // Sometimes change the view, so that a liar may become the primary.
  if (group.prng.chance(0.5)) resignAll(group);
}

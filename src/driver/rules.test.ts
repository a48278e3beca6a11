/**
 * Goal: a group follows newer rules as soon as all members can, and not before. Method: members whose programs know
 * different rules, with messages that the test delivers or drops.
 */
import { describe, expect, it } from "vitest";
import { encodeCommand } from "../core/entry.ts";
import type { AgentId, Micros } from "../core/ids.ts";
import { membersOf } from "../core/members.ts";
import { ByteReader } from "../core/bytes.ts";
import { noVersion, readRules, type KindOfState, type KnownRules, type Rules } from "../core/rules.ts";
import type { WireVersion } from "../core/wire-version.ts";
import type { RulesMessage } from "./rules-messages.ts";
import { GroupRules } from "./rules.ts";

const ids = ["a", "b", "c"] as AgentId[];
const [a, b, c] = ids as [AgentId, AgentId, AgentId];

interface Program {
  readonly number: number;
  /** The member's kinds of state, with the newest version of each. */
  readonly kinds: Readonly<Record<string, number>>;
  readonly used?: readonly string[];
  /** Members declared lost by an operator. */
  readonly lost?: readonly AgentId[];
  readonly mayLie?: boolean;
  readonly namesKinds?: boolean;
}

const standard = { "": 1, map: 1 };
const today: Program = { number: 2, kinds: standard };

interface Letter {
  readonly from: AgentId;
  readonly to: AgentId;
  readonly message: RulesMessage;
}

/** A group that follows the first rules, unless another number is given. */
class World {
  nowMs = 0;
  voters = ids;
  readonly members = new Map<AgentId, Member>();
  readonly versions = new Map<AgentId, WireVersion | undefined>(ids.map((id) => [id, 3]));
  readonly letters: Letter[] = [];

  constructor(programs: readonly Program[], begunWith = 1) {
    for (const [at, program] of programs.entries()) {
      const id = ids[at]!;
      this.members.set(id, new Member(this, id, program, { number: begunWith }));
    }
  }

  lead(leader: AgentId): void {
    for (const member of this.members.values()) member.rules.leaderChanged(leader);
  }

  /** Drops messages to members that are disconnected or whose program does not know them. */
  post(letter: Letter): void {
    if ([letter.from, letter.to].every((id) => this.versions.get(id) === 3)) this.letters.push(letter);
  }

  /** Delivers all messages in flight. */
  deliver(isLost: (letter: Letter) => boolean = () => false): void {
    for (let letter = this.letters.shift(); letter !== undefined; letter = this.letters.shift()) {
      if (!isLost(letter)) this.members.get(letter.to)?.rules.receive(letter.from, letter.message);
    }
  }

  pass(ms: number): void {
    this.nowMs += ms;
    for (const { rules } of this.members.values()) if (rules.deadline <= this.nowMs * 1000) rules.wake();
  }
}

class Member {
  readonly rules: GroupRules;
  /** The payloads that the leader had logged. */
  readonly changes: Rules[] = [];
  readonly failures: string[] = [];
  probes = 0;
  inForce: Rules;

  constructor(
    world: World,
    self: AgentId,
    { number, kinds, used = [], lost = [], mayLie = false, namesKinds }: Program,
    begunWith: Rules,
  ) {
    this.inForce = begunWith;
    const known: KnownRules = {
      number,
      kinds: new Map(Object.entries(kinds).map(([name, newest]) => [name, { oldest: 1, newest }])),
    };
    const versionOf = (name: string): number =>
      this.inForce.kinds === undefined ? 1 : (this.inForce.kinds.get(name) ?? noVersion);
    const all = (): KindOfState[] =>
      Object.keys(kinds).map((name) => ({
        name,
        version: versionOf(name),
        isStandard: name in standard,
        isUsed: used.includes(name),
      }));
    const inForce = (): Rules => this.inForce;
    this.rules = new GroupRules({
      self,
      rules: {
        known,
        get inForce() {
          return inForce();
        },
        get all() {
          return all();
        },
        kindOf: kindIn,
        lacksKindOf: (command) => !all().some(({ name }) => name === kindIn(command)),
        withoutEffect: () => nothing,
      },
      lost,
      mayLie,
      namesKinds,
      now: () => (world.nowMs * 1000) as Micros,
      status: () => ({ role: "leader", leader: self, members: membersOf(world.voters) }),
      versionOf: (peer) => world.versions.get(peer),
      sign: () => new Uint8Array(0),
      send: (to, message) => world.post({ from: self, to, message }),
      change: (payload) => this.changes.push(readRules(new ByteReader(payload))),
      probeLeader: () => void (this.probes += 1),
      failed: (error) => this.failures.push(error.message),
    });
  }

  /** `taken`, `nothing` if the command has no effect anywhere, or why it is refused. */
  fate(kind: string): unknown {
    const command = commandFor(kind);
    let refusal: unknown;
    const [admitted] = this.rules.admitted([command], (_, why) => (refusal = why));
    if (admitted === nothing) return "nothing";
    return admitted === command ? "taken" : refusal;
  }

  /** Applies the entry with these rules. */
  follow(rules: Rules): void {
    this.inForce = rules;
    this.rules.afterApply();
  }
}

const nothing = Uint8Array.of(0);

/** In this test a command consists of the name of its kind of state. */
function commandFor(kind: string): Uint8Array {
  return encodeCommand(
    { kind: "command", session: 1, sequence: 1, unsettled: 1 },
    new TextEncoder().encode(kind),
  );
}
function kindIn(command: Uint8Array): string {
  return new TextDecoder().decode(command.subarray(56));
}

describe("newer rules", () => {
  it("pitfall 72: D55: come into the log once every member has said that it can follow them", () => {
    const world = new World([today, today, today]);
    const leader = world.members.get(a)!;
    world.lead(a);
    world.deliver(({ to }) => to === a);
    expect(leader.changes).toEqual([]);
    world.members.get(b)!.rules.linkChanged(a, true);
    world.deliver();
    world.pass(2000);
    expect(leader.changes).toEqual([]);
    expect(leader.rules.status).toEqual({ number: 1, waitsFor: [c] });
    world.members.get(c)!.rules.linkChanged(a, true);
    world.deliver();
    expect(leader.changes).toEqual([{ number: 2, kinds: new Map(Object.entries(standard)) }]);
    // It is logged only once while the entry is not applied.
    world.members.get(c)!.rules.linkChanged(a, true);
    world.deliver();
    expect(leader.changes).toHaveLength(1);
    leader.follow(leader.changes[0]!);
    expect(leader.rules.status.waitsFor).toEqual([]);
  });

  it("D55: stop waiting for removed members, also if the leader is left alone", () => {
    const world = new World([today]);
    const { rules, changes } = world.members.get(a)!;
    world.lead(a);
    world.pass(2000);
    expect(rules.status.waitsFor).toEqual([b, c]);
    world.voters = [a];
    rules.membersChanged();
    world.pass(9999);
    expect(changes).toEqual([]);
    world.pass(1);
    expect([rules.status.waitsFor, changes.length]).toEqual([[], 1]);
  });

  it("D55: are retried soon if the core refuses them, as a new leader's core does", () => {
    const world = new World([today, today, today]);
    const { rules, changes } = world.members.get(a)!;
    world.lead(a);
    world.deliver();
    expect(changes).toHaveLength(1);
    rules.changeRefused();
    world.pass(99);
    expect(changes).toHaveLength(1);
    world.pass(1);
    expect(changes).toHaveLength(2);
  });

  it("pitfall 72: D55: wait for a member that reconnects with an earlier program: its old answer does not count", () => {
    const world = new World([today, today, today]);
    const leader = world.members.get(a)!;
    world.lead(a);
    world.deliver(({ from }) => from === c);
    leader.rules.linkChanged(b, false);
    world.versions.set(b, 2);
    leader.rules.linkChanged(b, true);
    world.members.get(c)!.rules.linkChanged(a, true);
    world.deliver();
    world.pass(2000);
    expect(leader.changes).toEqual([]);
    expect(leader.rules.status.waitsFor).toContain(b);
  });

  it("D55: do not wait for a disconnected member that all others have declared lost", () => {
    const told = { ...today, lost: [c] };
    for (const [programs, isEnough] of [
      [[told, told, today], true],
      [[told, today, today], false],
    ] as const) {
      const world = new World(programs);
      world.lead(a);
      world.deliver(({ from }) => from === c);
      world.pass(2000);
      expect(world.members.get(a)!.changes).toHaveLength(isEnough ? 1 : 0);
    }
  });

  it("D55: wait for a member that is declared lost but answers", () => {
    const told = { ...today, number: 3, lost: [c] };
    const answers = new World([told, told, today]);
    answers.lead(a);
    answers.letters.reverse();
    answers.deliver();
    expect(answers.members.get(a)!.changes).toMatchObject([{ number: 2 }]);
  });

  it("D55: are not logged on answers from an earlier leadership", () => {
    const world = new World([today, today, today]);
    const { rules, changes } = world.members.get(a)!;
    world.lead(a);
    world.deliver(({ from }) => from === c);
    rules.leaderChanged(undefined);
    world.lead(a);
    world.deliver(({ from }) => from === b);
    world.pass(2000);
    expect([changes, rules.status.waitsFor]).toEqual([[], [b]]);
  });

  it("D55: are logged again if their entry is not applied: after a while, or at once in a new term", () => {
    const world = new World([today, today, today]);
    const { changes } = world.members.get(a)!;
    const steps = [() => world.lead(a), () => world.lead(a), () => world.pass(10_000)];
    for (const [before, step] of steps.entries()) {
      step();
      world.deliver(({ message }) => before === 2 && message.kind === "rulesKnown");
      expect(changes).toHaveLength(before + 1);
    }
  });

  it("D55: are the newest that all members have in common, and are logged despite lost messages", () => {
    const world = new World([{ ...today, number: 3, kinds: { ...standard, map: 2, jobs: 1 } }, today, today]);
    const leader = world.members.get(a)!;
    world.lead(a);
    world.deliver(() => true);
    world.pass(10_000);
    world.deliver();
    expect(leader.changes).toEqual([{ number: 2, kinds: new Map(Object.entries(standard)) }]);
  });
});

describe("a command", () => {
  it("D56: for a kind of state that a member lacks is refused, with the names of these members", () => {
    const more = { ...today, kinds: { ...standard, jobs: 1 } };
    const world = new World([more, today, more], 2);
    world.lead(a);
    // The leader has not yet reported whether all have it.
    expect(world.members.get(c)!.fate("jobs")).toEqual({ kind: "notReady", agents: [] });
    expect(world.members.get(c)!.fate("map")).toBe("taken");
    world.deliver();
    for (const id of [a, c]) {
      expect(world.members.get(id)!.fate("jobs")).toEqual({ kind: "notReady", agents: [b] });
      expect(world.members.get(id)!.fate("map")).toBe("taken");
    }
    // A member without the kind refuses, too. A command for a kind that no member has is logged without effect.
    expect(world.members.get(b)!.fate("jobs")).toEqual({ kind: "notReady", agents: [b] });
    expect(world.members.get(b)!.fate("typo")).toBe("nothing");
    // The log names the kinds that all have.
    expect(world.members.get(a)!.changes).toEqual([{ number: 2, kinds: new Map(Object.entries(standard)) }]);
  });

  it("D56: for a kind that all connected members have is accepted, though others are disconnected", () => {
    const more = { ...today, kinds: { ...standard, jobs: 1 } };
    const world = new World([more, more, more], 2);
    world.versions.set(c, undefined);
    world.lead(a);
    expect(world.members.get(b)!.fate("jobs")).toEqual({ kind: "notReady", agents: [] });
    world.deliver(({ from, to }) => from === c || to === c);
    world.pass(2000);
    world.deliver();
    expect(["jobs", "map"].map((kind) => world.members.get(b)!.fate(kind))).toEqual(["taken", "taken"]);
  });

  it.each(["rulesKnown", "rulesNews"])("D56: for an unused kind is accepted although %s was lost", (lost) => {
    const more = { ...today, kinds: { ...standard, jobs: 1 } };
    const world = new World([more, more, more], 2);
    world.lead(a);
    expect(world.members.get(b)!.fate("jobs")).toEqual({ kind: "notReady", agents: [] });
    world.deliver(({ message }) => message.kind === lost);
    world.pass(10_000);
    world.deliver();
    expect(world.members.get(b)!.fate("jobs")).toBe("taken");
  });

  it("D56: makes the leader ask the members; in an unused group no messages are sent", () => {
    const world = new World([today, today, today], 2);
    world.lead(a);
    expect(world.letters).toEqual([]);
    expect(world.members.get(b)!.fate("map")).toBe("taken");
    world.deliver();
    for (const { rules } of world.members.values()) expect(rules.isOpen).toBe(true);
  });

  it("for an unused kind waits for its newest version if all know that, but not for long", () => {
    const newer = { ...today, kinds: { ...standard, jobs: 2 } };
    const world = new World([newer, newer, newer], 2);
    const member = world.members.get(b)!;
    world.lead(a);
    world.deliver();
    expect([member.fate("jobs"), member.fate("map")]).toEqual([{ kind: "notReady", agents: [] }, "taken"]);
    world.pass(2000);
    expect(member.fate("jobs")).toBe("taken");
  });

  it("waits until the log names the kinds of state, if the host asks for that", () => {
    const world = new World([{ ...today, namesKinds: true }, today, today], 2);
    const leader = world.members.get(a)!;
    world.lead(a);
    world.deliver();
    expect(leader.fate("map")).toEqual({ kind: "notReady", agents: [] });
    leader.follow(leader.changes[0]!);
    expect([leader.fate("map"), leader.changes.length]).toEqual(["taken", 1]);
  });

  it("D56: for an unused kind waits for a connected member that is slow to answer, but not for long", () => {
    const world = new World([{ ...today, kinds: { ...standard, jobs: 1 } }, today, today], 2);
    const leader = world.members.get(a)!;
    world.lead(a);
    expect(leader.fate("jobs")).toEqual({ kind: "notReady", agents: [] });
    world.pass(2000);
    expect(leader.fate("jobs")).toBe("taken");
  });

  it("D56: for a kind in use is accepted; a member that lacks the kind can't take part", () => {
    const more = { ...today, kinds: { ...standard, jobs: 1 }, used: ["jobs"] };
    const world = new World([more, more, today], 2);
    world.lead(a);
    world.deliver();
    expect(world.members.get(b)!.fate("jobs")).toBe("taken");
    expect(world.members.get(b)!.failures).toEqual([]);
    expect(world.members.get(c)!.failures).toEqual([
      "The group uses state that this agent does not have: jobs.",
    ]);
  });
});

it("names a leader of the first release as the reason for a refusal", () => {
  const world = new World([today, today, today]);
  const member = world.members.get(b)!;
  world.versions.set(a, 2);
  member.inForce = { number: 1, kinds: new Map([["", 1]]) };
  member.rules.leaderChanged(a);
  expect(member.fate("map")).toEqual({ kind: "notReady", agents: [a] });
});

describe("a standard kind that one member lacks", () => {
  const worldOf = (program: Program): World => {
    const world = new World([program, program, { number: 2, kinds: { "": 1 } }], 2);
    world.lead(a);
    world.deliver();
    return world;
  };

  it("D56: is refused", () => {
    expect(
      worldOf({ ...today, used: [""] })
        .members.get(b)!
        .fate("map"),
    ).toEqual({ kind: "notReady", agents: [c] });
  });

  it("stops that member if it is in use", () => {
    expect(worldOf({ ...today, used: ["map"] }).members.get(c)!.failures).toContainEqual(
      expect.stringContaining("map"),
    );
  });
});

it.each([
  ["a member that is not the leader", c, false, 0],
  ["a leader that may lie", a, true, 0],
  ["a leader that can be trusted", a, false, 1],
])("only a trusted leader stops a member by naming state that it lacks: %s", (_, from, mayLie, failures) => {
  const member = new World([today, { ...today, mayLie }, today], 2).members.get(b)!;
  member.rules.leaderChanged(a);
  member.rules.receive(from, { kind: "rulesNews", missing: new Map(), waitsFor: [], inUse: ["jobs"] });
  expect(member.failures).toHaveLength(failures);
});

describe("a PBFT member that has left its view alone", () => {
  const program = { number: 2, kinds: { ...standard, own: 1 }, mayLie: true };

  it.each(["it leaves before the primary asks", "it leaves later", "it has restarted"])(
    "D55: holds up no newer rules if %s",
    (when) => {
      const world = new World([program, program, program]);
      const alone = world.members.get(c)!.rules;
      if (when !== "it has restarted") alone.leaderChanged(when === "it leaves later" ? b : undefined);
      world.deliver();
      for (const id of [a, b]) world.members.get(id)!.rules.leaderChanged(a);
      world.deliver();
      if (when === "it leaves later") alone.leaderChanged(undefined);
      world.deliver();
      expect(world.members.get(a)!.changes).toMatchObject([{ number: 2 }]);
    },
  );

  it("D56: accepts the first command for a kind of state", () => {
    const world = new World([program, program, program], 2);
    const alone = world.members.get(c)!;
    world.lead(a);
    alone.rules.leaderChanged(undefined);
    expect(alone.fate("own")).toEqual({ kind: "notReady", agents: [] });
    world.deliver();
    expect(alone.fate("own")).toBe("taken");
  });
});

it("D56: a PBFT member probes a primary whose news a command waits for in vain", () => {
  const probesOf = (mayLie: boolean, isLeaderDead: boolean): number => {
    const program = { number: 2, kinds: { ...standard, own: 1 }, mayLie };
    const world = new World([program, program, program], 2);
    const backup = world.members.get(b)!;
    world.lead(a);
    expect(backup.fate("own")).toEqual({ kind: "notReady", agents: [] });
    world.deliver(() => isLeaderDead);
    for (const ms of [2000, 60_000]) world.pass(ms);
    return backup.probes;
  };
  expect([probesOf(true, true), probesOf(true, false), probesOf(false, true)]).toEqual([1, 0, 0]);
});

/**
 * Goal: after any sequence of requests, each configuration safely follows the one before, and the last one is what was
 * requested. Method: a table of changes worked out by hand; random changes compared with a simple model; and majorities
 * checked by brute force.
 */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { publicKeyBytes, type Address, type AgentId } from "./ids.ts";
import { limits } from "./limits.ts";
import {
  enterJoint,
  allMembers,
  isJoint,
  isSameMembers,
  isSound,
  keepsKeys,
  leaveJoint,
  mayFollow,
  membersOf,
  newcomersOf,
  planMembers,
  unknownMembers,
  type MemberChange,
  type Members,
  type MemberStep,
} from "./members.ts";
import { jointVoteResult } from "./quorum.ts";

const ids = (text: string): AgentId[] => text.split(" ").filter((id) => id !== "") as AgentId[];

/** Parses "a b c | learners d | next a b d"; the voters come first. */
function read(text: string): Members {
  const [voters = "", ...parts] = text.split("|");
  const part = (name: string): AgentId[] =>
    ids(parts.find((one) => one.trim().startsWith(name))?.replace(name, "") ?? "");
  const given = membersOf(ids(voters), part("learners"));
  return { ...given, outgoing: part("outgoing"), next: part("next") };
}

function show({ voters, outgoing, learners, next }: Members): string {
  const sorted = (list: readonly AgentId[]): string => list.toSorted().join(" ");
  const parts = [sorted(voters)];
  if (outgoing.length > 0) parts.push(`outgoing ${sorted(outgoing)}`);
  if (learners.length > 0) parts.push(`learners ${sorted(learners)}`);
  if (next.length > 0) parts.push(`next ${sorted(next)}`);
  return parts.join(" | ");
}

/** Parses "+d ~c -b": d becomes a voter, c a learner, b is removed. */
function change(text: string): MemberChange {
  const kinds = { "+": "voter", "~": "learner", "-": "removed" } as const;
  return {
    steps: ids(text).map((step) => ({
      kind: kinds[step[0] as keyof typeof kinds],
      id: step.slice(1) as AgentId,
    })),
  };
}

const keyOf = (fill: number): Uint8Array => new Uint8Array(publicKeyBytes).fill(fill);

function plan(members: Members, asked: MemberChange): Members {
  const result = planMembers(members, asked);
  if (result.kind === "fault") throw new Error(`a fault: ${result.fault}`);
  return result.members;
}

/** Every configuration from the plan to the end. */
function carryOut(members: Members, asked: MemberChange): Members[] {
  const planned = plan(members, asked);
  if (planned.next.length === 0) return [planned];
  const joint = enterJoint(planned);
  return [planned, joint, leaveJoint(joint)];
}

const quorums = fc.constantFrom(
  undefined,
  { replicationQuorum: 2, electionQuorum: 2 },
  { replicationQuorum: 1, electionQuorum: 3 },
  { replicationQuorum: 3, electionQuorum: 1 },
);

/** Checks by brute force that any majority of one shares a voter with any majority of the other. */
function quorumsMeet(before: Members, after: Members): boolean {
  const all = [...allMembers(before), ...allMembers(after)];
  const agents = [...new Set(all)];
  for (let mask = 0; mask < 2 ** agents.length; mask++) {
    const isIn = (id: AgentId): boolean => (mask & (1 << agents.indexOf(id))) !== 0;
    const isOut = (id: AgentId): boolean => !isIn(id);
    const elected = jointVoteResult(before, isIn, "election") === "won";
    if (elected && jointVoteResult(after, isOut, "replication") === "won") return false;
    if (elected && jointVoteResult(after, isOut, "election") === "won") return false;
    if (
      jointVoteResult(before, isIn, "replication") === "won" &&
      jointVoteResult(after, isOut, "election") === "won"
    )
      return false;
  }
  return true;
}

describe("a change with a condition", () => {
  const outcome = (from: string, asked: string, ifMembers: string): string => {
    const result = planMembers(read(from), { ...change(asked), ifMembers: ids(ifMembers) });
    return result.kind === "fault" ? result.fault : show(result.members);
  };

  test("R109: neither promotes a removed learner, nor replaces a member twice", () => {
    expect(outcome("a b c | learners d", "+d", "d")).toBe("a b c | learners d | next a b c d");
    expect(outcome("a b c", "+d", "d")).toBe("notMember");
    expect(outcome("a b d", "-c +e", "c")).toBe("notMember");
    expect(outcome("a b c | learners d | next a b d", "-c +e", "c")).toBe("notMember");
  });

  test("R109: a voter whose plain removal waits can be replaced, but not kept", () => {
    expect(outcome("a b c | next a b", "-c +d", "c")).toBe("a b c | learners d | next a b d");
    expect(outcome("a b c | next a b", "+c", "c")).toBe("notMember");
  });

  test("R109: can be repeated while it is planned, and once it is done", () => {
    for (const from of ["a b c | learners d | next a b d", "a b d"])
      expect(outcome(from, "-c +d", "c")).toBe(from);
  });

  test("does not ask an agent of the condition for its key", () => {
    expect(newcomersOf(read("a"), { ...change("+b +c"), ifMembers: ids("b") })).toEqual(["c"]);
  });
});

describe("a change of members", () => {
  const table: readonly (readonly [name: string, from: string, asked: string, ...to: string[]])[] = [
    [
      "a voter is added",
      "a b c",
      "+d",
      "a b c | learners d | next a b c d",
      "a b c d | outgoing a b c",
      "a b c d",
    ],
    [
      "a group of one grows by two",
      "a",
      "+b +c",
      "a | learners b c | next a b c",
      "a b c | outgoing a",
      "a b c",
    ],
    ["a voter is removed", "a b c", "-c", "a b c | next a b", "a b | outgoing a b c", "a b"],
    ["a group shrinks to one", "a b c", "-b -c", "a b c | next a", "a | outgoing a b c", "a"],
    [
      "a voter is replaced",
      "a b c",
      "+d -c",
      "a b c | learners d | next a b d",
      "a b d | outgoing a b c",
      "a b d",
    ],
    ["all are replaced", "a b", "+c +d -a -b", "a b | learners c d | next c d", "c d | outgoing a b", "c d"],
    ["a learner is added: no quorum changes", "a b c", "~d", "a b c | learners d"],
    ["a learner is removed", "a b | learners c d", "-c", "a b | learners d"],
    [
      "a learner is promoted",
      "a b | learners c",
      "+c",
      "a b | learners c | next a b c",
      "a b c | outgoing a b",
      "a b c",
    ],
    [
      "a voter becomes a learner: it votes until the end",
      "a b c",
      "~c",
      "a b c | learners c | next a b",
      "a b | outgoing a b c | learners c",
      "a b | learners c",
    ],
    ["an existing member is not added again", "a b | learners c", "+a ~c", "a b | learners c"],
    ["removing a non-member changes nothing", "a b", "-x", "a b"],
    ["the last step for a member counts", "a b", "+c -c ~c -c", "a b"],
    ["an empty change changes nothing", "a b", "", "a b"],
  ];
  test.each(table)("%s", (_, from, asked, ...to) => {
    expect(carryOut(read(from), change(asked)).map((members) => show(members))).toEqual(to);
  });

  test("a new plan builds on the one before, as long as no voter has changed", () => {
    const first = plan(read("a b c"), change("+d -c"));
    expect(show(plan(first, change("+e")))).toBe("a b c | learners d e | next a b d e");
    expect(show(plan(first, change("-d")))).toBe("a b c | next a b");
    expect(show(plan(first, change("~d +c")))).toBe("a b c | learners d");
    expect(show(plan(first, change("-d +c")))).toBe("a b c");
    expect(show(plan(plan(read("a b c"), change("~c")), change("-c")))).toBe("a b c | next a b");
    expect(show(plan(plan(read("a b c"), change("~c")), change("+c")))).toBe("a b c");
  });

  test("addresses are added with the change, and removed with the members", () => {
    const d = "d" as AgentId;
    const addresses = new Map([
      [d, "10.0.0.4:7400" as Address],
      ["x" as AgentId, "10.0.0.9:7400" as Address],
    ]);
    const grown = carryOut(read("a b"), { ...change("+d"), addresses }).at(-1)!;
    expect([...grown.addresses]).toEqual([[d, "10.0.0.4:7400"]]);
    const moved = plan(grown, { steps: [], addresses: new Map([[d, "10.0.0.5:7400" as Address]]) });
    expect(moved.addresses.get(d)).toBe("10.0.0.5:7400");
    expect(isSameMembers(moved, grown)).toBe(false);
    const [planned, joint, after] = carryOut(moved, change("-d"));
    expect([planned!.addresses.size, joint!.addresses.size, after!.addresses.size]).toEqual([1, 1, 0]);
  });

  test("R28: a new member's key is added with the change, never changes, and is removed with the member", () => {
    const [b, d] = ids("b d") as [AgentId, AgentId];
    const keys = (fill: number): Pick<MemberChange, "keys"> => ({
      keys: new Map(ids("b d x").map((id) => [id, keyOf(fill)])),
    });
    const steps = carryOut(read("a b"), { ...change("+d"), ...keys(1) });
    expect(steps.map((members) => [...members.keys])).toEqual(Array(3).fill([[d, keyOf(1)]]));
    const grown = steps.at(-1)!;
    const again = plan(grown, { ...change("+d"), ...keys(2) });
    expect(isSameMembers(again, grown), "members keep their keys, and a founder has none").toBe(true);
    const [planned, joint, alone] = carryOut(grown, change("-d"));
    expect([planned!.keys.size, joint!.keys.size, alone!.keys.size]).toEqual([1, 1, 0]);
    const back = plan(alone!, { ...change("~d"), ...keys(2) });
    expect(back.keys.get(d)).toEqual(keyOf(2));
    expect(back.keys.has(b)).toBe(false);
    expect(isSameMembers(back, plan(alone!, { ...change("~d"), ...keys(3) }))).toBe(false);
  });

  test("new members are those that the change adds in the end", () => {
    expect(newcomersOf(read("a b | learners c"), change("+c ~a +d -d ~e -f -b"))).toEqual(ids("e"));
  });

  test("an invalid change is rejected with its reason", () => {
    const fault = (from: Members, asked: MemberChange): unknown => {
      const result = planMembers(from, asked);
      return result.kind === "fault" ? result.fault : result.members;
    };
    const many = (count: number, kind: MemberStep["kind"]): MemberChange => ({
      steps: Array.from({ length: count }, (_, at) => ({ kind, id: `x${at}` as AgentId })),
    });
    expect(fault(read("a b | outgoing a c"), change("+d"))).toBe("joint");
    expect(fault(read("a b"), change("-a ~b"))).toBe("noVoters");
    expect(fault(read("a"), many(limits.votersMax, "voter"))).toBe("tooManyVoters");
    expect(fault(read("a"), many(limits.votersMax - 1, "voter"))).toHaveProperty("next");
    expect(fault(read("a"), many(limits.learnersMax + 1, "learner"))).toBe("tooManyLearners");
    expect(fault(read("a"), many(limits.learnersMax, "learner"))).toHaveProperty("learners");
    expect(fault(unknownMembers, change("+a"))).toBe("noVoters");
  });

  test("a joint configuration is entered only if voters change, and left once", () => {
    expect(() => enterJoint(read("a b"))).toThrow("where voters change");
    expect(() => leaveJoint(read("a b"))).toThrow("only a joint configuration");
    const joint = enterJoint(plan(read("a b"), change("+c")));
    expect(() => enterJoint({ ...joint, next: ids("a") })).toThrow("one joint configuration at a time");
  });
});

describe("every configuration", () => {
  const sized = (replicationQuorum: number, electionQuorum: number): Members =>
    membersOf(ids("a b c"), [], { replicationQuorum, electionQuorum });

  test.each([
    ["a duplicate voter", "a a b"],
    ["a learner but no voters", " | learners a"],
    ["a voter that is also a learner, without a plan", "a b | learners b"],
    ["a voter that is also a learner, and planned to stay a voter", "a b c | learners b | next a b"],
    ["an incoming voter that is also a learner", "a b | outgoing a | learners b"],
    ["planned voters that are not members", "a b | next a x"],
    ["a plan with the current voters", "a b | next b a"],
    ["a joint configuration of two equal sets", "a b | outgoing b a"],
    ["a plan during a joint configuration", "a b | outgoing a | next a"],
    ["more voters than the limit", "a b c d e f g h"],
    ["more voters planned than the limit", "a | learners b c d e f g h | next a b c d e f g h"],
  ])("is unsound with %s", (_, text) => {
    expect(isSound(read(text))).toBe(false);
  });

  test("addresses belong to members and keep their limit", () => {
    const at = (id: string, address: string): Members => ({
      ...read("a b"),
      addresses: new Map([[id as AgentId, address as Address]]),
    });
    expect(isSound(at("a", "h:1"))).toBe(true);
    expect(isSound(at("x", "h:1"))).toBe(false);
    expect(isSound(at("a", "h".repeat(limits.addressBytesMax)))).toBe(true);
    expect(isSound(at("a", "h".repeat(limits.addressBytesMax + 1)))).toBe(false);
  });

  test("keys belong to members and have the right length", () => {
    const known = (id: string, key: Uint8Array): Members => ({
      ...read("a b"),
      keys: new Map([[id as AgentId, key]]),
    });
    expect(isSound(known("a", keyOf(1)))).toBe(true);
    expect(isSound(known("x", keyOf(1)))).toBe(false);
    expect(isSound(known("a", keyOf(1).subarray(1)))).toBe(false);
  });

  test("learners and quorum sizes keep their limits", () => {
    const learners = (count: number) => Array.from({ length: count }, (_, at) => `l${at}` as AgentId);
    expect(isSound(membersOf(ids("a"), learners(limits.learnersMax)))).toBe(true);
    expect(isSound(membersOf(ids("a"), learners(limits.learnersMax + 1)))).toBe(false);
    const sizes = [1, limits.votersMax, 0, 1.5, limits.votersMax + 1];
    expect(sizes.filter((size) => isSound(sized(size, 2)))).toEqual([1, limits.votersMax]);
  });

  test("keeps the quorum sizes of the one before", () => {
    const after = [sized(2, 2), sized(1, 2), sized(2, 3), read("a b c")];
    expect(after.map((members) => mayFollow(sized(2, 2), members))).toEqual([true, false, false, false]);
  });

  test("an agent that joins knows no members", () => {
    expect(isSound(unknownMembers)).toBe(true);
    expect(allMembers(unknownMembers).size).toBe(0);
  });
});

const names = ids("a b c d e f");
const step = fc.record({
  kind: fc.constantFrom("voter" as const, "learner" as const, "removed" as const),
  id: fc.constantFrom(...names),
});
const founding = fc
  .subarray(names, { minLength: 1, maxLength: 5 })
  .chain((voters) =>
    fc
      .tuple(fc.subarray(names.filter((id) => !voters.includes(id))), quorums)
      .map(([learners, sizes]) => membersOf(voters, learners, sizes)),
  );
const move = fc.oneof(
  {
    weight: 2,
    arbitrary: fc.record({
      steps: fc.array(step, { maxLength: 5 }),
      // The request brings another key for every member each time.
      keys: fc.integer({ min: 1, max: 255 }).map((fill) => new Map(names.map((id) => [id, keyOf(fill)]))),
    }),
  },
  { weight: 3, arbitrary: fc.constant("carryOn" as const) },
);

describe("R23 R24 R28 any sequence of changes", () => {
  test("keeps every configuration valid: quorums of consecutive ones overlap, and members keep their keys", async () => {
    await fc.assert(
      fc.property(founding, fc.array(move, { maxLength: 12 }), (first, moves) => {
        let members = first;
        const founders = allMembers(first);
        for (const one of moves) {
          const after = follow(members, one);
          if (after === undefined) continue;
          expect(isSound(after)).toBe(true);
          expect(mayFollow(members, after)).toBe(true);
          expect(quorumsMeet(members, after)).toBe(true);
          expect(keepsKeys(members, after)).toBe(true);
          // Founders have no key; later members keep the one that they were added with.
          for (const id of allMembers(members)) if (!allMembers(after).has(id)) founders.delete(id);
          expect(new Set(after.keys.keys())).toEqual(
            new Set([...allMembers(after)].filter((id) => !founders.has(id))),
          );
          members = after;
        }
      }),
    );
  });

  function follow(members: Members, one: MemberChange | "carryOn"): Members | undefined {
    if (one !== "carryOn") {
      const result = planMembers(members, one);
      return result.kind === "members" ? result.members : undefined;
    }
    if (isJoint(members)) return leaveJoint(members);
    return members.next.length > 0 ? enterJoint(members) : undefined;
  }

  test("leads to the requested members, as a simple model computes them", async () => {
    await fc.assert(
      fc.property(
        founding,
        fc.array(fc.array(step, { maxLength: 4 }), { maxLength: 5 }),
        (first, changes) => {
          let members = first;
          let parts = new Map<AgentId, string>([
            ...first.voters.map((id) => [id, "voter"] as const),
            ...first.learners.map((id) => [id, "learner"] as const),
          ]);
          for (const steps of changes) {
            const asked = new Map(parts);
            for (const { kind, id } of steps) {
              if (kind === "removed") asked.delete(id);
              else asked.set(id, kind);
            }
            const result = planMembers(members, { steps });
            expect(result.kind).toBe([...asked.values()].includes("voter") ? "members" : "fault");
            if (result.kind === "fault") continue;
            ({ members } = result);
            parts = asked;
          }
          const of = (part: string): AgentId[] => names.filter((id) => parts.get(id) === part);
          const end = members.next.length > 0 ? leaveJoint(enterJoint(members)) : members;
          expect(show(end)).toBe(show(membersOf(of("voter"), of("learner"))));
        },
      ),
    );
  });

  test("changes nothing if it is repeated", async () => {
    await fc.assert(
      fc.property(founding, fc.array(step, { maxLength: 5 }), (first, steps) => {
        const result = planMembers(first, { steps });
        if (result.kind === "fault") return;
        expect(isSameMembers(plan(result.members, { steps }), result.members)).toBe(true);
        const after = carryOut(first, { steps }).at(-1)!;
        expect(isSameMembers(plan(after, { steps }), after)).toBe(true);
      }),
    );
  });

  test("allows only successors whose majorities overlap, and no unrelated configuration", async () => {
    const sound = fc
      .record({
        voters: fc.subarray(names, { minLength: 1 }),
        outgoing: fc.subarray(names),
        learners: fc.subarray(names),
        next: fc.subarray(names),
      })
      .map((lists): Members => ({ ...lists, addresses: new Map(), keys: new Map() }))
      .filter((members) => isSound(members));
    let followers = 0;
    await fc.assert(
      fc.property(sound, sound, quorums, (first, second, sizes) => {
        const [before, after] = [first, second].map((members) => ({ ...members, quorums: sizes }));
        if (before === undefined || after === undefined || !mayFollow(before, after)) return;
        followers += 1;
        expect(quorumsMeet(before, after)).toBe(true);
      }),
      { numRuns: 3000 },
    );
    expect(followers).toBeGreaterThan(20);
    expect(mayFollow(read("a b c"), read("a b c d"))).toBe(false);
    expect(mayFollow(read("a b"), read("c d | outgoing a c"))).toBe(false);
    expect(mayFollow(read("a b | outgoing b c"), read("b c"))).toBe(false);
    expect(mayFollow(read("a b | outgoing b c"), read("a b | outgoing b d"))).toBe(false);
    expect(mayFollow(unknownMembers, read("a b"))).toBe(true);
  });
});

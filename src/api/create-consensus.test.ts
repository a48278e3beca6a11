import { existsSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, test, vi } from "vitest";
import { rejectionOf } from "../../test/support/rejection-of.ts";
import { temporaryFolder } from "../../test/support/runtime.ts";
import { limits } from "../core/limits.ts";
import { QuorateError } from "../core/errors.ts";
import { MemoryNetwork } from "../net/memory-network.ts";
import { defineMachine } from "../state/index.ts";
import { createConsensus } from "./create-consensus.ts";
import { map } from "../faces/state-kinds.ts";
import { abc, closeAll, keep } from "./test-abc.ts";

afterEach(closeAll);

function errorOf(action: () => unknown): QuorateError {
  try {
    action();
  } catch (error) {
    if (error instanceof QuorateError) return error;
    throw error;
  }
  throw new Error("it did not throw, and should have");
}

describe("one name, one group", () => {
  test("the same call gives the same handle", () => {
    const network = new MemoryNetwork();
    expect(abc(network)).toBe(abc(network));
  });

  test("another member's id gives that member's handle of the same group, as peer() does", async () => {
    const network = new MemoryNetwork();
    const a = abc(network);
    const b = keep(createConsensus("raft", "b", ["c", "a"], { network }));
    expect(b).not.toBe(a);
    expect(a.peer("b")).toBe(b);
    expect(b.name).toBe(a.name);
    await a.ready();
    expect(b.status().self).toBe("b");
    expect(b.status().members.toSorted()).toEqual(["a", "b", "c"]);
  });

  test("an overlapping but different member set is GROUP_MISMATCH, never a second leader", () => {
    const network = new MemoryNetwork();
    abc(network);
    for (const peers of [["b"], ["b", "c", "d"], ["x", "c"]]) {
      const error = errorOf(() => createConsensus("raft", "a", peers, { network }));
      expect(error).toMatchObject({ code: "GROUP_MISMATCH", outcome: "notDone" });
      expect(error.message).toContain("a, b, c");
    }
    expect(errorOf(() => createConsensus("raft", "z", ["b"], { network })).code).toBe("GROUP_MISMATCH");
  });

  test("a disjoint member set is another group", () => {
    const network = new MemoryNetwork();
    const other = keep(createConsensus("raft", "x", ["y", "z"], { network }));
    expect(other.name).not.toBe(abc(network).name);
  });

  test("the same members in another network are another group", () => {
    expect(abc()).not.toBe(abc());
  });

  test("other states for a running group are GROUP_MISMATCH; without `state` it keeps its own", async () => {
    const network = new MemoryNetwork();
    const a = abc(network, { state: { config: map() } });
    const b = keep(createConsensus("raft", "b", ["a", "c"], { network }));
    expect(Object.keys(b.state)).toEqual(Object.keys(a.state));
    const error = errorOf(() =>
      createConsensus("raft", "a", ["b", "c"], { network, state: { other: map() } }),
    );
    expect(error.code).toBe("GROUP_MISMATCH");
    await a.ready();
  });

  test("peer() of an id that is not a member is a clear error", () => {
    const error = errorOf(() => abc().peer("d"));
    expect(error).toMatchObject({ code: "BAD_OPTION" });
    expect(error.hint).toContain("a, b, c");
  });
});

describe("what is refused", () => {
  test("an unknown mechanism is a typed error that lists the known ones", () => {
    const error = errorOf(() => createConsensus("zab", "a", ["b"]));
    expect(error).toMatchObject({ code: "UNKNOWN_MECHANISM", outcome: "notDone" });
    expect(error.message).toContain('"zab"');
    expect(error.hint).toMatch(/raft, paxos, pbft, gossip.*voting and attestation/);
  });

  test.each([
    ["a bad name", "a b", ["c"], "BAD_NAME"],
    ["an empty name", "", ["c"], "BAD_NAME"],
    ["a peer with a bad name", "a", ["-c"], "BAD_NAME"],
    ["a peer twice", "a", ["b", "b"], "BAD_OPTION"],
    ["itself among its peers", "a", ["b", "a"], "BAD_OPTION"],
    ["eight members", "a", ["b", "c", "d", "e", "f", "g", "h"], "BAD_OPTION"],
  ])("%s", (_, self, peers, code) => {
    const network = new MemoryNetwork();
    const error = errorOf(() => createConsensus("raft", self, peers, { network }));
    expect(error).toMatchObject({ code, outcome: "notDone" });
    expect(error.hint).not.toBe("");
  });

  test("invalid peers, networks and timings", () => {
    expect(errorOf(() => createConsensus("raft", "a", "b" as never)).code).toBe("BAD_OPTION");
    expect(errorOf(() => createConsensus("raft", "a", [], { network: {} as never })).code).toBe("BAD_OPTION");
    const network = new MemoryNetwork();
    const slow = errorOf(() => createConsensus("raft", "a", ["b"], { network, heartbeatMs: 1000 }));
    expect(slow.code).toBe("BAD_OPTION");
    // What was refused left nothing behind.
    keep(createConsensus("raft", "a", ["b"], { network }));
  });

  test("a state without a name, or of an unknown kind", () => {
    const network = new MemoryNetwork();
    const unnamed = errorOf(() => createConsensus("raft", "a", [], { network, state: { "": map() } }));
    expect(unnamed.code).toBe("BAD_OPTION");
    const odd = errorOf(() => createConsensus("raft", "a", [], { network, state: { odd: {} as never } }));
    expect(odd.code).toBe("BAD_OPTION");
    for (const state of [{ x: 3 }, { x: null }, { x: "map" }] as never[])
      expect(errorOf(() => createConsensus("raft", "a", [], { state })).code).toBe("BAD_OPTION");
  });
});

describe("elections", () => {
  test("startElection campaigns at once, and the winner's entries are appended", async () => {
    const a = abc();
    expect(await a.startElection()).toBe(true);
    expect(a.status()).toMatchObject({ role: "leader", leader: "a" });
    expect(await a.appendEntries([{ type: "update" }, 2])).toBe(true);
  });

  test("a group of one member elects it", async () => {
    const alone = keep(createConsensus("raft", "alone", [], { network: new MemoryNetwork() }));
    expect(await alone.startElection()).toBe(true);
    expect(await alone.propose("me")).toBe("me");
  });

  test("without a quorum it rejects with NO_QUORUM instead of hanging", async () => {
    const a = abc();
    const b = keep(a.peer("b"));
    const c = keep(a.peer("c"));
    await Promise.all([b.close(), c.close()]);
    const error = await rejectionOf(a.startElection({ timeoutMs: 700 }));
    // It remains a candidate, and leads once the others are back.
    expect(error).toMatchObject({ code: "NO_QUORUM", outcome: "unknown" });
  });

  test("without a quorum a proposal rejects NO_QUORUM too", async () => {
    const a = abc();
    const b = keep(a.peer("b"));
    const c = keep(a.peer("c"));
    await Promise.all([b.close(), c.close()]);
    const error = await rejectionOf(a.propose(1, { timeoutMs: 700 }));
    expect(error.code).toBe("NO_QUORUM");
    expect(error.outcome).toBe("notDone");
  });
});

describe("proposals and their ids", () => {
  test("a thousand concurrent proposals are decided once each", async () => {
    const a = abc();
    const values = Array.from({ length: 1000 }, (_, number) => number);
    expect(await Promise.all(values.map((value) => a.propose(value)))).toEqual(values);
    const seen: unknown[] = [];
    for await (const { value } of keep(a.peer("b")).entries()) {
      seen.push(value);
      if (seen.length === 1000) break;
    }
    expect(seen).toEqual(values);
  });

  test("a decision is learned by its id from any member; an unknown id is undefined", async () => {
    const a = abc();
    const decision = a.submit({ pay: 5 });
    await decision.result();
    expect(await keep(a.peer("c")).learnDecision(decision.id)).toEqual({ pay: 5 });
    expect(await a.learnDecision("never")).toBeUndefined();
  });

  test("the same request id with the same value is decided once; with another value it is REJECTED", async () => {
    const a = abc();
    await a.propose("v", { requestId: "r" });
    expect(await keep(a.peer("b")).propose("v", { requestId: "r" })).toBe("v");
    expect(await rejectionOf(a.propose("w", { requestId: "r" }))).toMatchObject({ code: "REJECTED" });
    await a.propose("end");
    const values: unknown[] = [];
    for await (const { value } of a.entries()) if (values.push(value) === 2) break;
    expect(values).toEqual(["v", "end"]);
  });
});

describe("states", () => {
  test("a map: put, get, delete, compare and set, range, size", async () => {
    const a = createConsensus("raft", "a", ["b", "c"], {
      network: new MemoryNetwork(),
      state: { config: map<{ n: number } | string>() },
    });
    keep(a);
    const { config } = a.state;
    const version = await config.put("k/1", { n: 1 });
    expect(await config.get("k/1")).toEqual({ value: { n: 1 }, version });
    expect(await config.get("none")).toBeUndefined();
    expect(await config.cas("k/1", version + 1, "lost")).toEqual({
      kind: "conflict",
      version,
      value: { n: 1 },
    });
    expect(await config.cas("k/2", 0, "new")).toMatchObject({ kind: "swapped" });
    expect(await config.cas("k/3", 7, "x")).toEqual({ kind: "conflict", version: 0 });
    const page = await config.range({ prefix: "k/", limit: 1 });
    expect(page).toEqual({ entries: [{ key: "k/1", value: { n: 1 }, version }], more: true });
    expect((await config.range({ prefix: "k/", after: "k/1" })).entries.map(({ key }) => key)).toEqual([
      "k/2",
    ]);
    expect((await config.range({ from: "k/2", to: "l" })).entries).toHaveLength(1);
    expect(await config.size()).toBe(2);
    expect(await config.delete("k/1")).toBe(true);
    expect(await config.delete("k/1")).toBe(false);
    expect(await config.size({ at: "local" })).toBe(1);
  });

  test("a read at another member sees what was acknowledged before it", async () => {
    const options = { network: new MemoryNetwork(), state: { config: map<number>() } };
    const a = keep(createConsensus("raft", "a", ["b", "c"], options));
    for (let round = 0; round < 20; round++) {
      await a.state.config.put("n", round);
      expect((await keep(a.peer(round % 2 === 0 ? "b" : "c")).state.config.get("n"))?.value).toBe(round);
    }
  });

  test("a watch gives every change in order, from now on or from an index", async () => {
    const options = { network: new MemoryNetwork(), state: { config: map<number>() } };
    const a = keep(createConsensus("raft", "a", ["b", "c"], options));
    const first = await a.state.config.put("x/1", 1);
    const fromNow = a.state.config.watch("x/");
    await a.state.config.put("y", 0);
    await a.state.config.put("x/2", 2);
    await a.state.config.delete("x/1");
    const collect = async (changes: AsyncIterable<object>, count: number): Promise<object[]> => {
      const found: object[] = [];
      for await (const change of changes) {
        found.push(change);
        if (found.length === count) break;
      }
      return found;
    };
    expect(await collect(fromNow, 2)).toMatchObject([{ key: "x/2", value: 2 }, { key: "x/1" }]);
    expect(await collect(a.state.config.watch("x/", { from: first }), 3)).toMatchObject([
      { index: first, key: "x/1", value: 1 },
      { key: "x/2", value: 2 },
      { key: "x/1" },
    ]);
  });

  test("your own machine: commands apply once, queries work, and a rejected command changes nothing", async () => {
    const account = defineMachine({
      version: 1,
      initial: () => ({ cents: 0 }),
      commands: {
        add: (state, cents: number) => {
          state.cents += cents;
          if (state.cents < 0) throw new Error("no credit");
          return state.cents;
        },
      },
      queries: { balance: (state) => state.cents },
    });
    const options = { network: new MemoryNetwork(), state: { account } };
    const a = keep(createConsensus("raft", "a", ["b", "c"], options));
    expect(await a.state.account.add(5)).toBe(5);
    expect(await rejectionOf(a.state.account.add(-9))).toMatchObject({
      code: "REJECTED",
      message: "no credit",
    });
    expect(await keep(a.peer("b")).state.account.balance()).toBe(5);
    expect(await a.state.account.balance(undefined, { at: "local" })).toBe(5);
  });

  test("if members' states diverge, one of them answers, and the others' errors say why they don't", async () => {
    let applied = 0;
    const counter = defineMachine({
      version: 1,
      initial: () => ({ count: 0 }),
      // A forbidden machine: its result depends on more than the state and the command.
      commands: { count: (state) => (state.count = applied += 1) },
      queries: { total: (state) => state.count },
    });
    const options = { network: new MemoryNetwork(), state: { counter } };
    const a = keep(createConsensus("raft", "a", ["b", "c"], options));
    const members = [a, keep(a.peer("b")), keep(a.peer("c"))];
    // Members that stop because of the difference may do so during these calls.
    const counting = Array.from({ length: limits.checkpointEntriesMax }, async () => a.state.counter.count());
    await Promise.allSettled(counting);
    const answers = async (): Promise<string[]> =>
      Promise.all(
        members.map(async ({ state }) => state.counter.total().then(String, ({ code }) => String(code))),
      );
    const silent = async (): Promise<number> =>
      (await answers()).filter((answer) => answer === "DIVERGED").length;
    await expect.poll(silent).toBe(2);
  });
});

describe("closing", () => {
  test("closing a handle stops that member; the others continue, and it can restart from its journal", async () => {
    const a = abc(new MemoryNetwork(), { state: { config: map() } });
    const b = keep(a.peer("b"));
    await a.propose("before");
    await b.close();
    expect(await a.propose("meanwhile")).toBe("meanwhile");
    const again = keep(a.peer("b"));
    expect(again).not.toBe(b);
    const values: unknown[] = [];
    for await (const { value } of again.entries()) {
      values.push(value);
      if (values.length === 2) break;
    }
    expect(values).toEqual(["before", "meanwhile"]);
  });

  test("close is idempotent; later calls reject CLOSED", async () => {
    const a = abc(new MemoryNetwork(), { state: { config: map() } });
    await a.ready();
    await Promise.all([a.close(), a.close()]);
    await a.close();
    for (const call of [
      a.propose(1),
      a.submit(1).result(),
      a.startElection(),
      a.appendEntries([1]),
      a.ready(),
      a.learnDecision("x"),
    ]) {
      expect(await rejectionOf(call)).toMatchObject({ code: "CLOSED", outcome: "notDone" });
    }
    const reading = a.entries()[Symbol.asyncIterator]();
    expect(await rejectionOf(reading.next())).toMatchObject({ code: "CLOSED" });
    expect(errorOf(() => a.peer("b")).code).toBe("CLOSED");
    expect(a.status().members).toHaveLength(3);
  });

  test("after the last open handle is closed, the member names are free", async () => {
    const network = new MemoryNetwork();
    const a = abc(network);
    const b = keep(a.peer("b"));
    await a.propose("old");
    await a.close();
    expect(errorOf(() => createConsensus("raft", "a", ["x"], { network })).code).toBe("GROUP_MISMATCH");
    await b.close();
    const other = keep(createConsensus("raft", "a", ["x"], { network }));
    await other.propose("new");
    for await (const { value } of other.entries()) {
      expect(value).toBe("new");
      break;
    }
  });

  test.each(["raft", "gossip"])(
    "%s gives an open handle right after a close that nobody awaits",
    async (kind) => {
      const network = new MemoryNetwork();
      const closing = createConsensus(kind, "a", [], { network }).close();
      const again = keep(createConsensus(kind, "a", [], { network }));
      await closing;
      await again.ready();
      expect(createConsensus(kind, "a", [], { network })).toBe(again);
    },
  );

  test("`await using` closes", async () => {
    const network = new MemoryNetwork();
    {
      await using alone = createConsensus("raft", "a", [], { network });
      await alone.propose(1);
    }
    keep(createConsensus("raft", "a", ["b"], { network }));
  });
});

describe("dataDir", () => {
  test("each member has its own journal folder, and a later group continues from there", async () => {
    const dataDir = temporaryFolder();
    const options = { dataDir, state: { config: map<string>() } };
    const first = createConsensus("raft", "a", ["b", "c"], { network: new MemoryNetwork(), ...options });
    await first.state.config.put("k", "kept");
    await first.propose("decided", { requestId: "d-1" });
    await first.close();
    expect(readdirSync(dataDir).toSorted()).toEqual(["a", "b", "c"]);
    const second = createConsensus("raft", "b", ["a", "c"], { network: new MemoryNetwork(), ...options });
    keep(second);
    expect((await second.state.config.get("k"))?.value).toBe("kept");
    expect(await second.learnDecision("d-1")).toBe("decided");
  });

  test("a group with other members warns that it starts empty", async () => {
    const dataDir = temporaryFolder();
    using warn = vi.spyOn(process, "emitWarning").mockReturnValue();
    for (const [peers, warnings] of [
      [["b"], 0],
      [["b"], 0],
      [[], 1],
    ] as const) {
      await using group = createConsensus("raft", "a", peers, { network: new MemoryNetwork(), dataDir });
      await group.propose(1);
      expect(warn).toHaveBeenCalledTimes(warnings);
    }
  });

  test("a folder in use by another group rejects DATA_LOCKED", async () => {
    const dataDir = temporaryFolder();
    const first = keep(createConsensus("raft", "a", [], { network: new MemoryNetwork(), dataDir }));
    await first.propose(1);
    const second = keep(createConsensus("raft", "a", [], { network: new MemoryNetwork(), dataDir }));
    expect(await rejectionOf(second.propose(2))).toMatchObject({ code: "DATA_LOCKED", outcome: "notDone" });
  });

  test("a group closed while it starts rejects calls with CLOSED, ends loops, and frees its folders at once", async () => {
    const dataDir = temporaryFolder();
    const network = new MemoryNetwork();
    const first = createConsensus("raft", "a", ["b"], { network, dataDir });
    const call = rejectionOf(first.propose(1));
    const stream = first.entries()[Symbol.asyncIterator]().next();
    await first.close();
    expect(await call).toMatchObject({ code: "CLOSED", outcome: "notDone" });
    expect(await stream).toMatchObject({ done: true });
    const second = keep(createConsensus("raft", "a", ["b"], { network, dataDir }));
    expect(await second.propose(2)).toBe(2);
  });

  test("a group waits for the one before it, which is still closing its files", async () => {
    const options = { network: new MemoryNetwork(), dataDir: temporaryFolder() };
    const first = createConsensus("raft", "a", [], options);
    await first.propose("kept", { requestId: "r" });
    void first.close();
    await Promise.resolve();
    const second = keep(createConsensus("raft", "a", [], options));
    expect(await second.learnDecision("r")).toBe("kept");
  });

  test("a member whose folder is gone must not restart with an empty journal", async () => {
    const dataDir = temporaryFolder();
    const first = createConsensus("raft", "a", ["b", "c"], { network: new MemoryNetwork(), dataDir });
    await first.propose(1);
    await first.close();
    rmSync(join(dataDir, "b"), { recursive: true });
    const error = errorOf(() =>
      createConsensus("raft", "a", ["b", "c"], { network: new MemoryNetwork(), dataDir }),
    );
    expect(error.code).toBe("DATA_MISSING");
    expect(error.message).toContain("b");
    expect(existsSync(join(dataDir, "b"))).toBe(false);
  });
});

describe("quorums", () => {
  const peers = ["b", "c", "d", "e"];
  const withQuorums = (mechanism: string, quorums: object): unknown =>
    createConsensus(mechanism, "a", peers, { network: new MemoryNetwork(), ...quorums });

  test("with a replication quorum of two, two of five members keep deciding while the leader is one of them", async () => {
    const group = createConsensus("paxos", "a", peers, {
      network: new MemoryNetwork(),
      replicationQuorum: 2,
      // Two can't elect a leader, so a pause of this process must not end the term.
      electionTimeoutMs: [30_000, 60_000],
    });
    expect(await group.startElection()).toBe(true);
    for (const id of ["b", "c", "d"]) await group.peer(id).close();
    expect(await group.propose("decided")).toBe("decided");
    expect(await group.peer("e").learnDecision("none")).toBeUndefined();
    await Promise.all([group.peer("e").close(), group.close()]);
  });

  test.each([
    ["that need not intersect", "paxos", { replicationQuorum: 2, electionQuorum: 3 }, "no member in common"],
    ["larger than the group", "paxos", { replicationQuorum: 6 }, "is 6, of 5 voting members"],
    ["that allow two leaders", "paxos", { electionQuorum: 2 }, "is 2, of 5 voting members"],
    ["that are no number", "paxos", { electionQuorum: "4" }, 'electionQuorum is "4"'],
    ["with Raft", "raft", { replicationQuorum: 2 }, "more than half"],
  ])("%s are refused", (_, mechanism, quorums, message) => {
    const error = errorOf(() => withQuorums(mechanism, quorums));
    expect(error).toMatchObject({ code: "BAD_OPTION", outcome: "notDone" });
    expect(error.message).toContain(message);
  });

  test("one value is decided per request id, no matter who proposes it, and every member can learn it", async () => {
    const group = createConsensus("paxos", "a", ["b", "c"], { network: new MemoryNetwork() });
    const requestId = "color";
    const results = await Promise.allSettled([
      group.propose("red", { requestId }),
      group.peer("b").propose("blue", { requestId }),
      group.peer("c").propose("green", { requestId }),
    ]);
    const decided = results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
    expect(decided).toHaveLength(1);
    for (const id of ["a", "b", "c"]) expect(await group.peer(id).learnDecision(requestId)).toBe(decided[0]);
    for (const id of ["a", "b", "c"]) await group.peer(id).close();
  });
});

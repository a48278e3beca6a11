/**
 * Goal: `changeMembers` resolves only once the change is decided, repeats lost requests, and fails with a clear error.
 */
import { describe, expect, test } from "vitest";
import { rejectionOf } from "../../test/support/rejection-of.ts";
import { QuorateError } from "../core/errors.ts";
import { checkMemberChange } from "../faces/member-changes.ts";
import { MemoryNetwork } from "../net/memory-network.ts";
import { createConsensus } from "./create-consensus.ts";
import type { OrderOutcome } from "../net/gateway.ts";
import { fakeLog } from "../faces/test-log.ts";

const thrown = (act: () => unknown): unknown => {
  try {
    act();
    return undefined;
  } catch (error) {
    return error instanceof QuorateError ? [error.code, error.message] : error;
  }
};

const faked = () => fakeLog({ kinds: {}, isMember: false });

describe("changeMembers", () => {
  test.each([
    [{}, undefined, ["BAD_OPTION", "No member is named."]],
    [["d"], undefined, ["BAD_OPTION", "The members are an array."]],
    [{ d: "boss" }, undefined, ["BAD_OPTION", 'd is to become "boss".']],
    [{ "a b": "voter" }, undefined, ["BAD_NAME", '"a b" is not a name for an agent.']],
    [{ d: "voter" }, { addresses: { d: 7 } }, ["BAD_OPTION", "The address of d is 7."]],
    [
      { d: "voter" },
      { addresses: { d: "127.0.0.1:0" } },
      ["BAD_OPTION", "The address of d 127.0.0.1:0 has port 0, where nobody can be reached."],
    ],
    [
      { d: "voter" },
      { addresses: { d: `${"a".repeat(300)}:7400` } },
      ["BAD_OPTION", "The address of d is longer than 300 bytes."],
    ],
    [{ d: "voter" }, { ifMembers: "d" }, ["BAD_OPTION", 'ifMembers is "d".']],
    [{ d: "voter" }, { ifMembers: [7] }, ["BAD_NAME", expect.stringContaining("7")]],
    [{ d: "voter" }, { adresses: {} }, ["BAD_OPTION", expect.stringContaining("adresses")]],
  ])("refuses %j with %j", (members, options, expected) => {
    expect(thrown(() => checkMemberChange(members, options as object))).toEqual(expected);
  });

  test("within one process: a voter becomes a learner and a voter again, and the leader is removed", async () => {
    await using group = createConsensus("raft", "a", ["b", "c"], { network: new MemoryNetwork() });
    await group.propose("before");
    await group.changeMembers({ c: "learner" });
    expect(group.status()).toMatchObject({ members: ["a", "b"], learners: ["c"] });
    await group.changeMembers({ c: "voter" });
    expect(group.status().learners).toEqual([]);
    const leader = group.status().leader ?? "a";
    const other = group.peer(["a", "b", "c"].find((id) => id !== leader) ?? "b");
    await other.changeMembers({ [leader]: "removed" });
    expect(other.status().members).not.toContain(leader);
    expect(await other.propose("after")).toBe("after");
    await expect(other.changeMembers({ a: "removed", b: "removed", c: "removed" })).rejects.toMatchObject({
      code: "BAD_OPTION",
      outcome: "notDone",
    });
  });

  test("with ifMembers, does not promote a learner that was removed", async () => {
    await using group = createConsensus("raft", "a", ["b", "c"], { network: new MemoryNetwork() });
    await group.changeMembers({ c: "learner" }, { ifMembers: ["c"] });
    await group.changeMembers({ c: "removed" }, { ifMembers: ["c"] });
    await expect(group.changeMembers({ c: "voter" }, { ifMembers: ["c"] })).rejects.toMatchObject({
      code: "REJECTED",
      outcome: "notDone",
    });
    expect(group.status()).toMatchObject({ members: ["a", "b"], learners: [] });
  });

  test.each(["leader", "follower"])("a %s that removes itself learns that this is decided", async (role) => {
    await using group = createConsensus("raft", "a", ["b", "c"], { network: new MemoryNetwork() });
    await group.propose("before");
    const id = ["a", "b", "c"].find((one) => (one === group.status().leader) === (role === "leader")) ?? "a";
    await group.peer(id).changeMembers({ [id]: "removed" });
    const other = group.peer(id === "a" ? "b" : "a");
    expect(await other.propose("after")).toBe("after");
    expect(other.status().members).not.toContain(id);
  });

  const planned = { term: 1, last: 5, committed: 5, members: ["a"], learners: ["d", "e"], next: ["a", "d"] };

  test("does not wait for the plan of other members", async () => {
    const { gateway, log } = faked();
    gateway.currentStatus = planned as never;
    const call = log.changeMembers({ e: "learner" });
    gateway.orders.shift()!.done({ kind: "accepted" });
    await Promise.resolve();
    gateway.orders.shift()!.done({ kind: "accepted" });
    await expect(call).resolves.toBeUndefined();
  });

  test.each([
    ["ends if a later change takes its committed plan back", 5, 2, 6, "REJECTED", 0],
    ["ends if that happens before it has seen the commit", 4, 1, 6, "REJECTED", 0],
    ["orders again if an election drops its plan", 4, 2, 6, "TIMEOUT", 1],
    ["waits for an agent that lacks its committed plan", 5, 1, 4, "TIMEOUT", 0],
  ])("%s", async (_, committed, term, later, code, orders) => {
    const { gateway, clock, log } = faked();
    gateway.currentStatus = { ...planned, committed } as never;
    const ended = rejectionOf(log.changeMembers({ d: "voter" }, { timeoutMs: 20_000 }));
    gateway.orders.shift()!.done({ kind: "accepted" });
    let ordersMax = 0;
    for (let ms = 0; ms <= 20_000; ms += 100) {
      await Promise.resolve();
      if (ms === 5000)
        gateway.currentStatus = { term, last: 6, committed: later, members: ["a"], learners: [] } as never;
      ordersMax = Math.max(ordersMax, gateway.orders.length);
      clock.advance(100);
    }
    expect([await ended, ordersMax]).toMatchObject([{ code }, orders]);
  });

  test("once the request may have reached a leader, no error says that nothing was done", async () => {
    const { gateway, clock, client, log } = faked();
    const ends = async (
      leave: (caller: AbortController) => void,
      answer?: OrderOutcome,
    ): Promise<unknown> => {
      const caller = new AbortController();
      const call = log.changeMembers({ d: "voter" }, { timeoutMs: 3000, signal: caller.signal });
      const ended = call.catch((error: unknown) => error);
      const order = gateway.orders.shift();
      if (answer !== undefined) order?.done(answer);
      leave(caller);
      return ended;
    };
    const abort = (caller: AbortController): void => caller.abort();
    const unknown = { outcome: "unknown" };
    expect(await ends(() => clock.advance(3100))).toMatchObject({ code: "TIMEOUT", ...unknown });
    expect(await ends(abort)).toMatchObject({ code: "ABORTED", ...unknown });
    expect(await ends(abort, { kind: "accepted" })).toMatchObject({ code: "ABORTED", ...unknown });
    expect(await ends(abort, { kind: "notLeader" })).toMatchObject({ code: "ABORTED", outcome: "notDone" });
    expect(await ends(() => client.close())).toMatchObject({ code: "CLOSED", ...unknown });
  });

  test("a change that a slow leader always refuses is not done, wherever the deadline falls", async () => {
    for (let timeoutMs = 1000; timeoutMs < 3000; timeoutMs += 100) {
      const { gateway, clock, log } = faked();
      const ended = rejectionOf(log.changeMembers({ d: "voter" }, { timeoutMs }));
      let lastRefusalMs = 0;
      while (clock.nowMs() <= timeoutMs) {
        const order = gateway.orders.shift();
        clock.advance(order === undefined ? 10 : 200);
        order?.done({ kind: "notLeader" });
        if (order !== undefined) lastRefusalMs = clock.nowMs();
      }
      expect(await ended).toMatchObject({ code: "NO_QUORUM", outcome: "notDone" });
      expect(timeoutMs - lastRefusalMs, "it tries until shortly before").toBeLessThanOrEqual(500);
    }
  });
});

/** Goal: `appendEntries` tells whether its values were appended, also in a retry. Method: three members in one process. */
import { afterEach, describe, expect, test } from "vitest";
import { rejectionOf } from "../../test/support/rejection-of.ts";
import { MemoryNetwork } from "../net/memory-network.ts";
import { abc, closeAll, keep, leaderOf } from "./test-abc.ts";

afterEach(closeAll);

describe("appendEntries: all or none", () => {
  test("resolves to false if this agent does not lead, and appends nothing", async () => {
    const a = abc();
    const leader = await leaderOf(a);
    const follower = keep(leader.peer(leader.status().self === "a" ? "b" : "a"));
    expect(await follower.appendEntries(["no"])).toBe(false);
    await leader.propose("end");
    const values: unknown[] = [];
    for await (const { value } of leader.entries()) {
      values.push(value);
      if (value === "end") break;
    }
    expect(values).toEqual(["end"]);
  });

  test("gives all entries of a call the same index; learnDecision finds them by its request id", async () => {
    const leader = await leaderOf(abc());
    expect(await leader.appendEntries(["x", "y"], { requestId: "both" })).toBe(true);
    expect(await leader.appendEntries(["x", "y"], { requestId: "both" })).toBe(true);
    await leader.propose("end");
    const found: [unknown, number][] = [];
    for await (const { value, index, proposer } of leader.entries()) {
      if (value === "end") break;
      found.push([value, index]);
      expect(proposer).toBe(leader.status().self);
    }
    expect(found.map(([value]) => value)).toEqual(["x", "y"]);
    expect(found[0]?.[1]).toBe(found[1]?.[1]);
    expect(await leader.learnDecision("both")).toEqual(["x", "y"]);
  });

  test("pitfall 27: an unknown outcome has a request id for a retry, and the retry appends nothing twice", async () => {
    const network = new MemoryNetwork();
    const leader = await leaderOf(abc(network));
    const [self = "", ...others] = [leader.status().self, ...leader.status().members].filter(
      (id, place, all) => all.indexOf(id) === place,
    );
    await leader.propose("first");
    for (const other of others) network.setConnected(self, other, false);
    const error = await rejectionOf(leader.appendEntries(["once"], { timeoutMs: 600 }));
    expect(error.outcome).toBe("unknown");
    expect(error.requestId).toBeDefined();
    for (const other of others) network.setConnected(self, other, true);
    await leader.ready();
    const now = await leaderOf(leader);
    const { requestId } = error;
    expect(await now.appendEntries(["once"], { requestId })).toBe(true);
    await now.propose("end");
    const values: unknown[] = [];
    for await (const { value } of now.entries()) {
      values.push(value);
      if (value === "end") break;
    }
    expect(values).toEqual(["first", "once", "end"]);
  });

  test("a retry gets the first answer, although the agent no longer leads", async () => {
    const former = await leaderOf(abc());
    const call = { requestId: "once" };
    await former.appendEntries(["x"], call);
    await former.transferLeadership();
    expect(await former.appendEntries(["x"], call)).toBe(true);
    await expect(former.appendEntries(["y"], call)).rejects.toMatchObject({ code: "REJECTED" });
    expect(await former.appendEntries(["y"], { requestId: "new" })).toBe(false);
    expect(await former.learnDecision("new")).toBeUndefined();
  });

  test("a retry on a leader that was cut off and replaced resolves to true", async () => {
    const network = new MemoryNetwork();
    const former = await leaderOf(abc(network));
    const { self, members } = former.status();
    const others = members.filter((id) => id !== self);
    await former.propose("first");
    for (const other of others) network.setConnected(self, other, false);
    const { requestId } = await rejectionOf(former.appendEntries(["once"], { timeoutMs: 600 }));
    await leaderOf(keep(former.peer(others[0]!)));
    for (const other of others) network.setConnected(self, other, true);
    await former.ready();
    expect(await former.appendEntries(["once"], { requestId })).toBe(true);
  });
});

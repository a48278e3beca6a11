/**
 * Goal: leadership can be transferred, and every failure has its own error. Method: a group within one process, and a
 * simulated group whose answers and time the test controls.
 */
import { describe, expect, test } from "vitest";
import { QuorateError } from "../core/errors.ts";
import { MemoryNetwork } from "../net/memory-network.ts";
import { createConsensus } from "./create-consensus.ts";
import type { GroupClient } from "../faces/group-client.ts";
import type { OrderOutcome } from "../net/gateway.ts";
import { settle } from "../faces/test-clock.ts";
import type { FakeGateway } from "../faces/test-gateway.ts";
import { fakeLog } from "../faces/test-log.ts";

describe("within one process", () => {
  test("transfers to the given member, or to any, through any member", async () => {
    await using a = createConsensus("raft", "a", ["b", "c"], { network: new MemoryNetwork() });
    const [b, c] = [a.peer("b"), a.peer("c")];
    await a.ready();
    for (const [from, to] of [
      [a, "b"],
      [c, "c"],
      [b, "a"],
      [b, "a"],
    ] as const) {
      expect(await from.transferLeadership(to)).toBe(to);
      expect(await from.propose(`under ${to}`)).toBe(`under ${to}`);
    }
    expect(["b", "c"]).toContain(await a.transferLeadership());
  });

  test("a member that is closed transfers its leadership first, so the group needs no election timeout", async () => {
    await using a = createConsensus("raft", "a", ["b", "c"], {
      network: new MemoryNetwork(),
      electionTimeoutMs: [10_000, 20_000],
    });
    const [b, c] = [a.peer("b"), a.peer("c")];
    expect(await a.startElection()).toBe(true);
    await a.propose("under a");
    await a.close();
    expect(await b.propose("decided", { timeoutMs: 5000 })).toBe("decided");
    await b.close();
    await c.close();
  });

  test("refuses an id that is not a member, a group of one, and an invalid name", async () => {
    await using a = createConsensus("raft", "a", ["b", "c"], { network: new MemoryNetwork() });
    await a.ready();
    await expect(a.transferLeadership("x")).rejects.toMatchObject({
      code: "NOT_READY",
      outcome: "notDone",
      message: "x is not ready to take over.",
    });
    await expect(a.transferLeadership("no name")).rejects.toMatchObject({ code: "BAD_NAME" });
    await using alone = createConsensus("raft", "alone", [], { network: new MemoryNetwork() });
    await alone.ready();
    await expect(alone.transferLeadership()).rejects.toMatchObject({ code: "NOT_READY" });
    expect(await alone.transferLeadership("alone")).toBe("alone");
  });
});

describe("whatever the group answers", () => {
  function asking(to?: string): {
    gateway: FakeGateway;
    client: GroupClient;
    /** Lets time pass until a transfer is ordered, then answers. */
    answer: (result: OrderOutcome) => Promise<void>;
    pass: (ms: number) => Promise<void>;
    ended: () => string | QuorateError | undefined;
    /** The caller has stopped waiting. */
    leave: () => void;
  } {
    const { gateway, clock, client, log } = fakeLog({ kinds: {}, isMember: false });
    let ended: string | QuorateError | undefined;
    const caller = new AbortController();
    log.transferLeadership(to, { timeoutMs: 3000, signal: caller.signal }).then(
      (leader) => (ended = leader),
      (error: unknown) => (ended = error instanceof QuorateError ? error : undefined),
    );
    const pass = async (ms: number): Promise<void> => {
      for (let passed = 0; passed < ms; passed += 10) {
        clock.advance(10);
        await settle();
      }
    };
    const answer = async (result: OrderOutcome): Promise<void> => {
      while (gateway.orders.length === 0) await pass(10);
      gateway.orders.shift()?.done(result);
    };
    return { gateway, client, answer, pass, ended: () => ended, leave: () => caller.abort() };
  }

  const code = (ended: string | QuorateError | undefined): unknown =>
    ended instanceof QuorateError ? [ended.code, ended.outcome] : ended;

  test("resolves only once another member leads", async () => {
    const { gateway, answer, pass, ended } = asking("b");
    await answer({ kind: "accepted" });
    await answer({ kind: "busy", because: "transfer" });
    expect(ended()).toBeUndefined();
    gateway.setStatus({ role: "follower", noLeader: true, term: 2 });
    await pass(100);
    expect(ended()).toBeUndefined();
    gateway.setStatus({ leader: "b" });
    await pass(500);
    expect(ended()).toBe("b");
  });

  test("if another member than the given one leads, that leader is asked to transfer", async () => {
    const { gateway, answer, pass, ended } = asking("b");
    await answer({ kind: "accepted" });
    gateway.setStatus({ role: "follower", leader: "c", term: 2 });
    await answer({ kind: "accepted" });
    gateway.setStatus({ leader: "b", term: 3 });
    await pass(1000);
    expect(ended()).toBe("b");
  });

  test("without a target, any other leader than before will do", async () => {
    const { gateway, answer, pass, ended } = asking();
    await answer({ kind: "accepted" });
    await answer({ kind: "busy", because: "transfer" });
    expect(ended()).toBeUndefined();
    gateway.setStatus({ role: "follower", leader: "c", term: 2 });
    await pass(500);
    expect(ended()).toBe("c");
  });

  test("a transfer that the leader gave up is repeated until the time-out; then the outcome is unknown", async () => {
    const { gateway, answer, pass, ended } = asking("b");
    await answer({ kind: "accepted" });
    await answer({ kind: "accepted" });
    await pass(100);
    gateway.currentStatus = undefined;
    await pass(3000);
    expect(code(ended())).toEqual(["TIMEOUT", "unknown"]);
  });

  test("NOT_READY only after some retries, since a new leader must first hear from its followers", async () => {
    const { answer, pass, ended } = asking();
    await answer({ kind: "notReady", agents: ["b" as never, "c" as never] });
    expect(ended()).toBeUndefined();
    for (let times = 0; times < 20 && ended() === undefined; times++) {
      await answer({ kind: "notReady", agents: ["b" as never, "c" as never] });
      await pass(0);
      await settle();
    }
    expect(ended()).toMatchObject({ code: "NOT_READY", message: "b, c: not ready to take over." });
  });

  test("BUSY if the leader stays busy", async () => {
    const { gateway, answer, pass, ended } = asking("b");
    await answer({ kind: "busy", because: "memberChange" });
    gateway.currentStatus = undefined;
    await pass(3000);
    expect(code(ended())).toEqual(["BUSY", "notDone"]);
  });

  test("NO_QUORUM if there is no leader", async () => {
    const { gateway, answer, pass, ended } = asking("b");
    await answer({ kind: "notLeader" });
    gateway.setStatus({ role: "follower", noLeader: true });
    await pass(3100);
    expect(code(ended())).toEqual(["NO_QUORUM", "notDone"]);
  });

  test("PROTOCOL if the leader's version is too old", async () => {
    const { answer, ended } = asking("b");
    await answer({ kind: "tooOld" });
    await settle();
    expect(code(ended())).toEqual(["PROTOCOL", "notDone"]);
  });

  test("once the request may have reached a leader, no error says that nothing was done", async () => {
    const unanswered = asking("b");
    await unanswered.pass(3100);
    expect(code(unanswered.ended())).toEqual(["TIMEOUT", "unknown"]);
    const left = asking("b");
    await left.pass(100);
    left.leave();
    await settle();
    expect(code(left.ended())).toEqual(["ABORTED", "unknown"]);
    const closed = asking("b");
    await closed.answer({ kind: "accepted" });
    closed.client.close();
    await settle();
    expect(code(closed.ended())).toEqual(["CLOSED", "unknown"]);
    const refused = asking("b");
    await refused.answer({ kind: "busy", because: "election" });
    refused.leave();
    await settle();
    expect(code(refused.ended())).toEqual(["ABORTED", "notDone"]);
  });
});

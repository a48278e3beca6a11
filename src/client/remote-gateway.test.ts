import { describe, expect, onTestFinished, test, vi } from "vitest";
import { fakeCluster } from "../../test/support/fake-agent.ts";
import type { FakeGroup } from "../../test/support/fake-group.ts";
import { failure, freePort, pause, until } from "../../test/support/runtime.ts";
import { entrySequence, entrySession } from "../core/entry.ts";
import { notDone } from "../core/errors.ts";
import { agentId } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { Connection } from "../net/connection.ts";
import type { FleetDone } from "../net/fleet-gateway.ts";
import { batchPartMin } from "../net/gateway.ts";
import { ClientPool } from "./client-pool.ts";
import { answer, question, command, client, listen, leads } from "./test-gateways.ts";

test.each([
  ["raft", 2],
  ["pbft", 0],
] as const)(
  "of many reads with %s, %i parts leave within their tick, and all arrive",
  async (mechanism, partCount) => {
    const { agents, groups } = await fakeCluster(1);
    const [group] = groups as [FakeGroup];
    leads(groups, 0);
    vi.spyOn(group, "status").mockReturnValue({ ...group.status(), mechanism });
    const query = vi.spyOn(group, "query");
    const { gateway, log } = client({ agents: [agents[0]!.address] });
    await until(() => log.includes("interrupted"), "an agent is found");
    const flush = vi.spyOn(Connection.prototype, "flush");
    onTestFinished(() => flush.mockRestore());
    const count = 2 * batchPartMin + 1;
    for (let asked = 0; asked < count; asked++) gateway.query(question, "linearizable", () => {});
    expect(flush).toHaveBeenCalledTimes(partCount);
    await until(() => query.mock.calls.length === count, "all arrive");
  },
);

/** An agent admits only a few large commands until their answers come. */
function answerEach(group: FakeGroup): void {
  const propose = group.propose.bind(group);
  group.propose = (commands, options) => {
    propose(commands, options);
    for (const one of commands)
      setImmediate(() => group.apply(entrySession(one, 0), entrySequence(one, 0), answer));
  };
}

describe("commands and their answers", () => {
  test("travel together, in order, and come back to the listener", async () => {
    const { agents, groups } = await fakeCluster(1);
    const [group] = groups as [FakeGroup];
    leads(groups, 0);
    const { gateway, log } = client({ agents: [agents[0]!.address] });
    gateway.propose([command(5, 1)]);
    await until(() => log.includes("interrupted"), "an agent is found");
    expect(gateway.agent).toBe("agent_1");
    expect(group.proposals).toEqual([]);
    gateway.propose([command(5, 1), command(5, 2)]);
    gateway.propose([command(6, 1)], { onlyAsLeader: true });
    await until(() => group.proposals.length === 2, "they arrive");
    expect(group.proposals.map(({ onlyAsLeader }) => onlyAsLeader)).toEqual([false, true]);
    const names = group.proposals.flatMap(({ commands }) =>
      commands.map((one) => `${entrySession(one, 0)}/${entrySequence(one, 0)}`),
    );
    expect(names).toEqual(["5/1", "5/2", "6/1"]);
    log.splice(0);
    group.apply(5, 1, answer);
    group.apply(5, 2, new Uint8Array(0));
    group.apply(5, 2, new Uint8Array(100));
    group.refuse(6, 1, { kind: "overloaded", inFlight: 1, inFlightMax: 1 });
    group.apply(9, 1, answer);
    await until(() => log.length === 3, "answers arrive");
    expect(log).toEqual(["answered 5/1 3", "answered 5/2 100", "refused 6/1 overloaded"]);
  });

  test("the last command leaves although the client closes at once, since it closes the session", async () => {
    const { agents, groups } = await fakeCluster(1);
    const { gateway, pool, log } = client({ agents: [agents[0]!.address] });
    await until(() => log.includes("interrupted"), "an agent is found");
    gateway.propose([command(5, 1)]);
    pool.close();
    await until(() => groups[0]!.proposals.length > 0, "it arrives");
    expect(groups[0]!.proposals).toMatchObject([{ commands: [command(5, 1)] }]);
  });

  test("progress of tracked commands arrives in order with the answers", async () => {
    const { agents, groups } = await fakeCluster(1);
    const [group] = groups as [FakeGroup];
    const { gateway, log } = client({ agents: [agents[0]!.address] });
    await until(() => log.includes("interrupted"), "an agent is found");
    gateway.propose([command(5, 1), command(5, 2)], { tracked: true });
    gateway.propose([command(6, 1)], { tracked: true, onlyAsLeader: true });
    gateway.propose([command(7, 1)]);
    await until(() => group.proposals.length === 3, "they arrive");
    expect(group.proposals.map(({ onlyAsLeader, tracked }) => [onlyAsLeader, tracked])).toEqual([
      [false, true],
      [true, true],
      [false, false],
    ]);
    log.splice(0);
    group.progress(5, 1, "proposed");
    group.progress(5, 2, "proposed");
    group.progress(5, 1, "prepare");
    group.progress(5, 1, "commit");
    group.apply(5, 1, answer);
    group.progress(6, 1, "commit");
    group.refuse(6, 1, { kind: "notLeader" });
    group.progress(5, 2, "commit");
    await until(() => log.length === 8, "all of it arrives");
    expect(log).toEqual([
      "proposed 5/1",
      "proposed 5/2",
      "prepare 5/1",
      "commit 5/1",
      "answered 5/1 3",
      "commit 6/1",
      "refused 6/1 notLeader",
      "commit 5/2",
    ]);
  });

  test("a client that never asked for progress never gets its frame, not even for a session that another one tracks", async () => {
    const { agents, groups } = await fakeCluster(1);
    const tracking = client({ agents: [agents[0]!.address] });
    const plain = client({ agents: [agents[0]!.address] });
    await until(() => tracking.log.length > 0 && plain.log.length > 0, "both are there");
    tracking.gateway.propose([command(5, 1)], { tracked: true });
    plain.gateway.propose([command(5, 1)]);
    await until(() => groups[0]!.proposals.length === 2, "they arrive");
    groups[0]!.progress(5, 1, "commit");
    groups[0]!.apply(5, 1, answer);
    await until(() => plain.log.includes("answered 5/1 3"), "the answer comes");
    await until(() => tracking.log.includes("answered 5/1 3"), "to both");
    expect(tracking.log).toContain("commit 5/1");
    expect(plain.log).not.toContain("commit 5/1");
    tracking.pool.close();
    await until(() => agents[0]!.server.clientCount === 1, "the one that tracks is gone");
    expect(groups[0]!.untracked).toEqual([]);
    plain.pool.close();
    await until(() => groups[0]!.untracked.length > 0, "with the last one that session is of no interest");
    expect(groups[0]!.untracked).toEqual([5]);
  });

  test("large batches are cut into frames that an agent accepts", async () => {
    const { agents, groups } = await fakeCluster(1);
    const { gateway, log } = client({ agents: [agents[0]!.address] });
    await until(() => log.includes("interrupted"), "an agent is found");
    const many = Array.from({ length: 12 }, (_, at) => command(5, at + 1, 500_000));
    gateway.propose(many);
    await until(() => groups[0]!.proposals.flatMap(({ commands }) => commands).length === 12, "all arrive");
    expect(groups[0]!.proposals.length).toBeGreaterThan(5);
  });

  test("commands beyond the queue limit are refused locally", async () => {
    const { agents, groups } = await fakeCluster(1);
    answerEach(groups[0]!);
    const { gateway, log } = client({ agents: [agents[0]!.address] });
    await until(() => log.includes("interrupted"), "an agent is found");
    const count = Math.ceil(limits.linkQueueBytesMax / 1_000_000) + 4;
    for (let sequence = 1; sequence <= count; sequence++) gateway.propose([command(5, sequence, 1_000_000)]);
    expect(log.filter((line) => line.startsWith("refused"))).toEqual([]);
    await until(() => log.some((line) => line.startsWith("refused")), "it is told");
    expect(log.findLast((line) => line.startsWith("refused"))).toBe(`refused 5/${count} overloaded`);
    await until(() => groups[0]!.proposals.length > 10, "the others arrive");
  });

  test("of a batch larger than the whole queue, the first commands are still sent, in order", async () => {
    const { agents, groups } = await fakeCluster(1);
    answerEach(groups[0]!);
    const { gateway, log } = client({ agents: [agents[0]!.address] });
    await until(() => log.includes("interrupted"), "an agent is found");
    const most = Math.floor(limits.linkQueueBytesMax / command(5, 1, 1_000_000).length);
    gateway.propose(Array.from({ length: most + 2 }, (_, at) => command(5, at + 1, 1_000_000)));
    const arrived = (): number[] =>
      groups[0]!.proposals.flatMap(({ commands }) => commands.map((one) => entrySequence(one, 0)));
    await until(() => arrived().length === most, "as many as there is room for arrive");
    expect(arrived()).toEqual(Array.from({ length: most }, (_, at) => at + 1));
    const refused = log.filter((line) => line.startsWith("refused"));
    expect(refused).toEqual([`refused 5/${most + 1} overloaded`, `refused 5/${most + 2} overloaded`]);
  });

  test("a session's answers follow the client to its new connection", async () => {
    const { agents, groups } = await fakeCluster(1);
    const first = client({ agents: [agents[0]!.address] });
    const second = client({ agents: [agents[0]!.address] });
    await until(() => first.log.length > 0 && second.log.length > 0, "both are there");
    first.gateway.propose([command(5, 1)]);
    await until(() => groups[0]!.proposals.length === 1, "it arrives");
    first.pool.close();
    await until(() => agents[0]!.server.clientCount === 1, "the first is gone");
    second.gateway.propose([command(5, 1)]);
    await until(() => groups[0]!.proposals.length === 2, "it arrives again");
    groups[0]!.apply(5, 1, answer);
    await until(() => second.log.includes("answered 5/1 3"), "the answer comes");
  });
});

describe("questions", () => {
  test("of every kind are answered, in any order", async () => {
    const { agents, groups } = await fakeCluster(1);
    const [group] = groups as [FakeGroup];
    leads(groups, 0);
    const { gateway } = client({ agents: [agents[0]!.address] });
    const got: unknown[] = [];
    const note = (result: unknown): void => void got.push(result);
    gateway.query(question, "linearizable", note);
    gateway.query(question, "local", note);
    gateway.changes(question, 1, note);
    gateway.entries(1, note);
    gateway.campaign(note);
    gateway.refreshStatus(note);
    await until(() => group.queries.length === 2 && got.length === 2, "they arrive");
    expect(got).toMatchObject([
      { kind: "status", status: { self: "agent_1" } },
      { kind: "over", leading: true },
    ]);
    expect(group.queries.map(({ at }) => at)).toEqual(["linearizable", "local"]);
    group.queries[1]!.done({ kind: "refused", refusal: { kind: "notLeader" } });
    group.queries[0]!.done({ kind: "reply", bytes: answer });
    await until(() => got.length === 4, "both are answered");
    expect(got.slice(2)).toEqual([
      { kind: "refused", refusal: { kind: "notLeader" } },
      { kind: "reply", bytes: answer },
    ]);
    group.apply(1, 1, answer, Uint8Array.of(42));
    await until(() => got.length === 6, "what was waited for is there");
    expect(got.slice(4)).toMatchObject([
      { kind: "changes", through: 1, changes: [{ index: 1, bytes: Uint8Array.of(42) }] },
      { kind: "entries" },
    ]);
  });

  test("can be cancelled, before and after they are sent", async () => {
    const { agents, groups } = await fakeCluster(1);
    const { gateway, log } = client({ agents: [agents[0]!.address] });
    const early = gateway.query(question, "local", () => log.push("never"));
    early();
    await until(() => log.includes("interrupted"), "an agent is found");
    const cancels = Array.from({ length: 10 }, () => gateway.changes(question, 1, () => log.push("never")));
    gateway.query(question, "local", () => {});
    await until(() => groups[0]!.queries.length === 1, "they arrive");
    for (const cancel of cancels) cancel();
    gateway.query(question, "local", () => {});
    await until(() => groups[0]!.queries.length === 2, "the cancels arrive");
    groups[0]!.apply(1, 1, answer, answer);
    await pause(30);
    expect(log).not.toContain("never");
  });

  test("a pinned client forwards an order to the leader", async () => {
    const { agents, groups } = await fakeCluster(2);
    leads(groups, 1);
    const { gateway, log } = client({ agents: [agents[0]!.address], pin: true });
    await until(() => log.includes("interrupted"), "an agent is found");
    const got: unknown[] = [];
    const order = { kind: "transfer", to: undefined } as const;
    gateway.order(order, (result) => got.push(result));
    await until(() => groups[0]!.orders.length === 1, "asked of the one at hand");
    groups[0]!.orders[0]!.done({ kind: "notLeader", leader: agents[1]!.id });
    await until(() => groups[1]!.orders.length === 1, "and then of the leader");
    groups[1]!.orders[0]!.done({ kind: "accepted" });
    await until(() => got.length === 1, "the answer comes back");
    expect(got).toEqual([{ kind: "accepted" }]);
    expect(groups[0]!.orders).toHaveLength(1);
    // Cancelling closes the connection to the leader.
    const cancel = gateway.order(order, (result) => got.push(result));
    await until(() => groups[0]!.orders.length === 2, "asked again");
    groups[0]!.orders[1]!.done({ kind: "notLeader", leader: agents[1]!.id });
    await until(() => groups[1]!.orders.length === 2, "and there");
    cancel();
    groups[1]!.orders[1]!.done({ kind: "accepted" });
    await until(() => agents[1]!.server.clientCount === 0, "it has left");
    expect(got).toHaveLength(1);
  });

  test("no order goes to a follower that the client is about to leave", async () => {
    const { agents, groups } = await fakeCluster(2);
    leads(groups, 1);
    const { gateway } = client({ agents: [agents[0]!.address] });
    await new Promise((done) => void gateway.refreshStatus(done));
    expect(gateway.agent).toBe("agent_1");
    const got: unknown[] = [];
    gateway.order({ kind: "transfer", to: undefined }, (result) => got.push(result));
    await until(() => got.length + groups[0]!.orders.length > 0, "it is refused or sent");
    expect(got).toEqual([{ kind: "notLeader", leader: "agent_2" }]);
  });

  test("are retried at the next agent if theirs is lost", async () => {
    const { agents, groups } = await fakeCluster(2);
    const { gateway, log } = client({ agents: agents.map(({ address }) => address) });
    const got: unknown[] = [];
    await until(() => log.includes("interrupted"), "an agent is found");
    gateway.query(question, "linearizable", (result) => got.push(result));
    gateway.changes(question, 1, (result) => got.push(result));
    gateway.campaign(({ kind }) => got.push(kind));
    await until(() => groups[0]!.queries.length === 1, "asked at the first");
    await agents[0]!.close();
    await until(() => groups[1]!.queries.length === 1, "asked at the second");
    // A campaign has side effects, so it is not retried elsewhere.
    expect(got).toEqual(["lost"]);
    groups[1]!.queries[0]!.done({ kind: "reply", bytes: answer });
    groups[1]!.apply(1, 1, answer, answer);
    await until(() => got.length === 3, "both are answered");
    expect(log.filter((line) => line === "interrupted")).toHaveLength(2);
  });

  test("end only once if their agent stops taking part", async () => {
    const { agents, groups } = await fakeCluster(2);
    leads(groups, 0);
    const { gateway } = client({ agents: [agents[0]!.address] });
    const got: string[] = [];
    gateway.order({ kind: "transfer", to: agentId("agent_2") }, ({ kind }) => got.push(kind));
    await until(() => groups[0]!.orders.length === 1, "it arrives");
    groups[0]!.stop();
    await until(() => gateway.agent === "agent_2", "it goes elsewhere");
    expect(got).toEqual(["lost"]);
  });

  test("that don't fit into a frame are refused", async () => {
    const { gateway } = client({ agents: [(await fakeCluster(1)).agents[0]!.address] });
    const huge = new Uint8Array(limits.clientFrameBytesMax);
    const result = await new Promise((resolve) => void gateway.query(huge, "local", resolve));
    expect(result).toMatchObject({ denied: { code: "TOO_LARGE", outcome: "notDone" } });
  });

  test("beyond the limit of a connection are refused, not kept; watches leave room for reads", async () => {
    using warn = vi.spyOn(process, "emitWarning").mockReturnValue();
    const { agents } = await fakeCluster(1);
    const { gateway, log } = client({ agents: [agents[0]!.address] });
    await until(() => log.includes("interrupted"), "an agent is found");
    for (let count = 0; count < limits.clientRequestsMax; count++)
      gateway.entries(1, () => log.push("never"));
    const got: unknown[] = [];
    gateway.entries(1, (result) => got.push(result));
    for (let count = 0; count <= limits.clientExtraRequestsMax; count++)
      gateway.query(question, "local", (result) => got.push({ count, ...result }));
    await until(() => got.length === 2, "they are refused");
    expect(got).toMatchObject([
      { kind: "lost" },
      { count: limits.clientExtraRequestsMax, kind: "refused", refusal: { kind: "overloaded" } },
    ]);
    expect(warn).toHaveBeenCalledExactlyOnceWith(
      expect.stringContaining("16384 open watches"),
      "QuorateWarning",
    );
  });
});

describe("connecting and closing", () => {
  test("connect resolves to what the agent says, and shares the link with the gateways", async () => {
    const { agents } = await fakeCluster(1);
    const { pool, report } = await ClientPool.connect({ agents: [agents[0]!.address] });
    expect(report).toMatchObject({ agent: "agent_1", groups: ["main"] });
    const log = listen(pool.gateway("main"));
    await until(() => log.includes("interrupted"), "it is used");
    expect(agents[0]!.server.clientCount).toBe(1);
    pool.close();
    await until(() => agents[0]!.server.clientCount === 0, "it is closed");
  });

  test("connect skips an address without an agent, and says why it fails", async () => {
    const { agents } = await fakeCluster(1);
    const nobody = `127.0.0.1:${await freePort()}`;
    const { pool } = await ClientPool.connect({ agents: [nobody, agents[0]!.address] });
    pool.close();
    const error = await failure(async () => ClientPool.connect({ agents: [nobody] }));
    expect(error.code).toBe("CANNOT_CONNECT");
    expect(error.hint).toContain("quorate up");
    expect((await failure(() => new ClientPool({ agents: [] }))).code).toBe("BAD_OPTION");
    expect((await failure(() => new ClientPool({ agents: ["nonsense"] }))).code).toBe("BAD_OPTION");
    expect((await failure(() => new ClientPool({ agents: ["10.0.0.1:7400"] }))).code).toBe("DENIED");
    const foreign = { agents: [agents[0]!.address], cluster: new Uint8Array(16).fill(1) };
    expect((await failure(async () => ClientPool.connect(foreign))).code).toBe("DENIED");
  });

  test("an agent can't send its client to another machine, or anywhere that is no address", () => {
    // Without a gateway, a pool dials nobody.
    const pool = new ClientPool({ agents: ["127.0.0.1:7400"] });
    const agents = ["127.0.0.1:7401", "10.0.0.1:7400", "/tmp/other.sock", "nonsense"];
    pool.learn({
      agent: "agent_1",
      groups: [],
      agents: agents.map((address, at) => ({ id: agentId(`agent_${at}`), address })),
    });
    expect(pool.targets()).toEqual(["127.0.0.1:7400", "127.0.0.1:7401"]);
    expect(pool.addressOf("agent_1")).toBeUndefined();
  });

  test("gateways that are opened after the pool has closed report its error", async () => {
    const pool = new ClientPool({ agents: [`127.0.0.1:${await freePort()}`] });
    const error = notDone("DIVERGED", "It has gone back in time.", "Recover it.");
    pool.close(error);
    const log = listen(pool.gateway("main"));
    const done = vi.fn<FleetDone>();
    pool.fleet().ask({ kind: "fleet", since: undefined }, done);
    await until(() => log.includes("closed DIVERGED"), "the listener hears why");
    expect(done).toHaveBeenCalledExactlyOnceWith({ kind: "closed" }, error);
  });

  test("closing a gateway ends its open calls as lost, and leaves other gateways alone", async () => {
    const { agents, groups } = await fakeCluster(1);
    const { pool, gateway, log } = client({ agents: [agents[0]!.address] });
    const other = pool.gateway("main");
    const otherLog = listen(other);
    await until(() => log.includes("interrupted") && otherLog.includes("interrupted"), "both are there");
    gateway.query(question, "local", ({ kind }) => log.push(`query ${kind}`));
    gateway.close();
    gateway.close();
    gateway.query(question, "local", ({ kind }) => log.push(`late ${kind}`));
    await until(() => log.includes("closed "), "the last word");
    expect(log.slice(-3).toSorted()).toEqual(["closed ", "late lost", "query lost"]);
    other.query(question, "local", ({ kind }) => otherLog.push(`query ${kind}`));
    await until(() => groups[0]!.queries.length === 2, "the other one works");
    for (const { done } of groups[0]!.queries) done({ kind: "reply", bytes: answer });
    await until(() => otherLog.includes("query reply"), "and is answered");
    expect(log).not.toContain("query reply");
    pool.close();
    await until(() => otherLog.includes("closed "), "the pool closes it");
  });
});

/**
 * Goal: `appendEntries` resolves to false only if its values will not be decided. Method: a real handle and state in simulated
 * time, through an agent that does not lead.
 */
import { describe, expect, it, vi } from "vitest";
import { GroupHub } from "../agent/group-hub.ts";
import { LocalGateway } from "../agent/local-gateway.ts";
import { entrySequence, entrySession } from "../core/entry.ts";
import { groupName } from "../core/ids.ts";
import type { Gateway } from "../net/gateway.ts";
import { systemClock } from "../platform/clock.ts";
import { LoopScheduler } from "../platform/scheduler.ts";
import { GroupClient } from "./group-client.ts";
import { LogHandle } from "./log-face.ts";
import { unknownStatus } from "./status-board.ts";
import { SmallWorld } from "./test-world.ts";

async function follower(isMember: boolean) {
  const small = new SmallWorld({});
  const { client, connection } = small.join("ann");
  const log = new LogHandle({ client, name: "small", mechanism: "raft", kinds: {}, isMember });
  await small.during(50, log.propose("opens the session"));
  vi.spyOn(connection, "status").mockReturnValue(unknownStatus("small", "raft"));
  const forward = connection.propose.bind(connection);
  const propose = vi.spyOn(connection as Gateway, "propose").mockImplementation((commands, options) => {
    if (options?.onlyAsLeader !== true) return forward(commands);
    for (const one of commands)
      connection.refused(entrySession(one, 0), entrySequence(one, 0), { kind: "notLeader" });
  });
  return { small, client, connection, log, propose };
}

const call = { requestId: "once" };

describe.each([
  ["a member", true],
  ["a client", false],
])("a retry of appendEntries by %s", (_who, isMember) => {
  it("waits for the first call's command, which the session still sends", async () => {
    const { small, log, propose } = await follower(isMember);
    propose.mockImplementationOnce(() => {});
    const first = small.during(30, log.propose("x", { ...call, timeoutMs: 10 }));
    await expect(first).rejects.toMatchObject({ outcome: "unknown" });
    expect(await small.during(800, log.appendEntries(["x"], call))).toBe(true);
  });

  it("appends nothing if the first call was not done, and a filler has its sequence", async () => {
    const { small, connection, log } = await follower(isMember);
    connection.loseLeader();
    const first = log.propose("x", { ...call, timeoutMs: 10 }).catch(() => {});
    const later = log.propose("y");
    await small.during(30, first);
    connection.mend();
    expect(await small.during(200, Promise.all([log.appendEntries(["x"], call), later]))).toEqual([
      false,
      "y",
    ]);
  });

  it("keeps the outcome unknown while the group does not answer", async () => {
    const { small, connection, log } = await follower(isMember);
    connection.cut();
    const retry = small.during(100, log.appendEntries(["x"], { ...call, timeoutMs: 50 }));
    await expect(retry).rejects.toMatchObject({ outcome: "unknown", ...call });
  });

  it("needs a quorum to resolve to false only if its id may have had an unknown outcome", async () => {
    const { small, connection, log } = await follower(isMember);
    const query = connection.query.bind(connection);
    vi.spyOn(connection, "query").mockImplementation((question, at, done) =>
      at === "local" ? query(question, at, done) : () => {},
    );
    const append = (requestId: string) =>
      small.during(100, log.appendEntries(["x"], { requestId, timeoutMs: 50 }));
    expect(await append("first")).toBe(false);
    connection.cut();
    await expect(append("second")).rejects.toMatchObject({ outcome: "unknown" });
    connection.mend();
    await expect(append("second")).rejects.toMatchObject({ outcome: "unknown" });
    expect(await append("third")).toBe(false);

    connection.cut();
    const ids = Array.from({ length: 1000 }, (_, number) => `more-${number}`);
    const appends = ids.map((requestId) => log.appendEntries(["x"], { requestId, timeoutMs: 50 }));
    await small.during(100, Promise.allSettled(appends));
    connection.mend();
    await expect(append(ids.at(-1)!)).rejects.toMatchObject({ outcome: "unknown" });
  });
});

it("resolves a first append to false at once if the member's group is not up, as during a repair", async () => {
  const scheduler = new LoopScheduler();
  const hub = new GroupHub(groupName("main"), systemClock, scheduler);
  const client = new GroupClient({ gateway: new LocalGateway(hub, scheduler), proposer: "ann" });
  await using log = new LogHandle({ client, name: "main", mechanism: "raft", kinds: {}, isMember: true });
  expect(await log.appendEntries(["x"])).toBe(false);
  expect(await log.appendEntries(["x"], { ...call, timeoutMs: 1 })).toBe(false);
});

it("keeps an outcome unknown if the member's group stops before the retry", async () => {
  const { small, client, connection, log } = await follower(true);
  const append = (on = log) => small.during(100, on.appendEntries(["x"], { ...call, timeoutMs: 50 }));
  connection.cut();
  await expect(append()).rejects.toMatchObject({ outcome: "unknown" });
  vi.spyOn(connection, "status").mockReturnValue(undefined);
  await expect(append()).rejects.toMatchObject({ outcome: "unknown" });
  // Programs may call `group()` anew for the retry.
  const { gateway, clock, siblings } = client;
  const sibling = new GroupClient({ gateway, proposer: "ann", clock, siblings });
  const other = new LogHandle({
    client: sibling,
    name: "small",
    mechanism: "raft",
    kinds: {},
    isMember: true,
  });
  await expect(append(other)).rejects.toMatchObject({ outcome: "unknown" });
});

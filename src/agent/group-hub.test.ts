import { describe, expect, test } from "vitest";
import { FakeGroup } from "../../test/support/fake-group.ts";
import { QuorateError } from "../core/errors.ts";
import { type AgentId, type GroupName, type LogIndex } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { membersOf } from "../core/members.ts";
import { systemClock } from "../platform/clock.ts";
import type { GroupStatus, QueryResult } from "../net/gateway.ts";
import { GroupHub } from "./group-hub.ts";
import { LocalGateway } from "./local-gateway.ts";
import { scheduler, turn, answer, question, command, Listener, hosted, withListener } from "./test-hub.ts";

test("commands from this process always wait for others, to share a sync", () => {
  const { group, hub, listener } = withListener();
  for (const session of [5, 5, 6, 5]) hub.propose(listener, [command(session, 1)]);
  expect(group.proposals.map(({ isWholeBatch }) => isWholeBatch)).toEqual([false, false, false, false]);
});

test("R5: an applied entry is stored as decided only once it is durable here", () => {
  const { group, hub } = withListener();
  for (const sequence of [1, 2]) group.apply(5, sequence, answer);
  const status = { ...group.status(), durable: 1 as LogIndex };
  group.status = () => status;
  expect(hub.decidedEnd()?.index).toBe(1);
});

describe("answers", () => {
  test("go only to the users that proposed in the session", () => {
    const { group, hub, listener } = withListener();
    const other = new Listener();
    hub.subscribe(other);
    hub.propose(listener, [command(5, 1), command(5, 2)]);
    hub.propose(other, [command(6, 1)], { onlyAsLeader: true });
    expect(group.proposals.map(({ commands, onlyAsLeader }) => [commands.length, onlyAsLeader])).toEqual([
      [2, false],
      [1, true],
    ]);
    group.apply(5, 1, answer);
    group.apply(6, 1, answer);
    group.apply(7, 1, answer);
    group.refuse(5, 2, { kind: "diskFull" });
    group.refuse(7, 1, { kind: "diskFull" });
    expect(listener.log).toEqual(["answered 5/1 3", "refused 5/2 diskFull"]);
    expect(other.log).toEqual(["answered 6/1 3"]);
  });

  test("go to all connections that proposed in it, since a client may have reconnected", () => {
    const { group, hub, listener } = withListener();
    const again = new Listener();
    const leave = hub.subscribe(again);
    hub.propose(listener, [command(5, 1)]);
    hub.propose(again, [command(5, 1)]);
    group.apply(5, 1, answer);
    expect(listener.log).toEqual(again.log);
    leave();
    group.apply(5, 2, answer);
    expect(listener.log).toHaveLength(2);
    expect(again.log).toHaveLength(1);
  });

  test("are not given for entries that nobody asked for", () => {
    const { group, hub, listener } = withListener();
    hub.propose(listener, [command(0, 0)]);
    group.apply(0, 1, new Uint8Array(0));
    expect(listener.log).toEqual([]);
  });

  test("that a restored snapshot may hold are requested again at once", () => {
    const { group, hub, listener } = withListener();
    hub.propose(listener, [command(5, 1)]);
    group.restore(9);
    expect(listener.log).toEqual(["interrupted"]);
  });

  test("stop if the group fails, and every user gets the error", () => {
    const { group, hub, listener } = withListener();
    const error = new QuorateError("DATA_CORRUPT", "The snapshot is damaged.", {
      outcome: "notDone",
      hint: "",
    });
    group.observer?.failed(error);
    expect(listener.log).toEqual(["closed DATA_CORRUPT"]);
    expect(hub.isClosed).toBe(true);
  });

  test("the nonce of a session request is forgotten once it is answered", () => {
    const { group, hub, listener } = withListener();
    hub.propose(listener, [command(777, 0)]);
    group.apply(777, 0, answer);
    group.apply(777, 0, answer);
    expect(listener.log).toEqual(["answered 777/0 3"]);
  });

  test("forgets a user that has left, with its sessions", () => {
    const { group, hub, listener, leave } = withListener();
    hub.propose(listener, [command(5, 1)]);
    leave();
    leave();
    group.apply(5, 1, answer);
    hub.propose(listener, [command(5, 2)]);
    expect(listener.log).toEqual([]);
    expect(group.proposals).toHaveLength(1);
  });

  test("routes are bounded: the oldest is evicted, and its next command restores it", () => {
    const { group, hub, listener } = withListener();
    for (let session = 1; session <= limits.sessionRoutesMax + 1; session++)
      hub.propose(listener, [command(session, 1)]);
    group.apply(1, 1, answer);
    expect(listener.log).toEqual([]);
    group.apply(2, 1, answer);
    expect(listener.log).toEqual(["answered 2/1 3"]);
    hub.propose(listener, [command(1, 1)]);
    group.apply(1, 1, answer);
    expect(listener.log.at(-1)).toBe("answered 1/1 3");
  });
});

describe("progress", () => {
  test("is requested with the command, and goes to the user that proposed it", () => {
    const { group, hub, listener } = withListener();
    const other = new Listener();
    hub.subscribe(other);
    hub.propose(listener, [command(5, 1)], { tracked: true });
    hub.propose(other, [command(6, 1)]);
    expect(group.proposals.map(({ tracked }) => tracked)).toEqual([true, false]);
    group.progress(5, 1, "proposed");
    group.progress(5, 1, "prepare");
    group.progress(7, 1, "commit");
    group.apply(5, 1, answer);
    expect(listener.log).toEqual(["proposed 5/1", "prepare 5/1", "answered 5/1 3"]);
    expect(other.log).toEqual([]);
  });

  test("is no longer tracked once the session's last proposer has left", () => {
    const { group, hub, listener, leave } = withListener();
    const again = new Listener();
    const leaveAgain = hub.subscribe(again);
    hub.propose(listener, [command(5, 1), command(6, 1)], { tracked: true });
    hub.propose(again, [command(5, 1)], { tracked: true });
    leave();
    expect(group.untracked).toEqual([6]);
    leaveAgain();
    expect(group.untracked).toEqual([6, 5]);
    group.progress(5, 1, "commit");
    expect([listener.log, again.log]).toEqual([[], []]);
  });

  test("is no longer tracked for a session whose route was evicted", () => {
    const { group, hub, listener } = withListener();
    for (let session = 1; session <= limits.sessionRoutesMax + 1; session++)
      hub.propose(listener, [command(session, 1)], { tracked: true });
    expect(group.untracked).toEqual([1]);
  });
});

describe("a change of leader", () => {
  test("interruptions without a leader reach users once, when it is back", () => {
    const { group, hub, listener } = withListener();
    group.lead("follower", "agent_2", 1);
    group.lead("candidate", undefined, 1);
    listener.log.length = 0;
    hub.interrupt();
    hub.interrupt();
    group.lead("follower", "agent_2", 1);
    expect(listener.log).toEqual(["status", "interrupted"]);
  });

  test("interrupts users on a new leader or term, but not on a mere change of role", () => {
    const { group, listener } = withListener();
    group.lead("follower", "agent_2", 1);
    group.lead("candidate", undefined, 1);
    group.lead("follower", "agent_2", 1);
    group.lead("follower", "agent_3", 2);
    group.lead("leader", "agent_1", 3);
    expect(listener.log).toEqual([
      "status",
      "interrupted",
      "status",
      "status",
      "status",
      "interrupted",
      "status",
      "interrupted",
    ]);
  });
});

describe("the agent that hosts the group", () => {
  test("is told of each new leader, and of the close", () => {
    const told: string[] = [];
    const group = new FakeGroup();
    const hub = new GroupHub("main" as GroupName, systemClock, scheduler, {
      closed: () => told.push("closed"),
      led: (leader, term) => told.push(`${leader} ${term}`),
    });
    group.observer = hub;
    hub.attach(group);
    group.lead("follower", "agent_2", 3);
    group.lead("candidate", undefined, 3);
    group.lead("follower", "agent_2", 3);
    hub.close();
    expect(told).toEqual(["agent_2 3", "closed"]);
  });
});

describe("closing a hub", () => {
  test("closes the group once, tells everybody, and leaves nothing waiting", async () => {
    const { group, hub, listener } = withListener();
    const got: unknown[] = [];
    hub.campaign((result) => got.push(result));
    hub.changes(question, 1, (result) => got.push(result));
    const error = new QuorateError("CLOSED", "gone", { outcome: "unknown", hint: "" });
    hub.close(error);
    hub.close();
    group.apply(1, 1, answer);
    group.lead("leader", "agent_1");
    hub.propose(listener, [command(1, 1)]);
    hub.query(question, "local", (result) => got.push(result));
    hub.campaign((result) => got.push(result));
    await turn();
    expect(group.closes).toBe(1);
    expect(listener.log).toEqual(["closed CLOSED"]);
    const refused = { kind: "refused", refusal: { kind: "closed" } };
    expect(got).toEqual([{ kind: "lost" }, refused, refused]);
    expect(hub.status()).toBeUndefined();
    expect(hub.isClosed).toBe(true);
  });
});

describe("the gateway over a hub", () => {
  function opened(): {
    group: FakeGroup;
    hub: GroupHub;
    gateway: LocalGateway;
    listener: Listener & { statuses: GroupStatus[] };
  } {
    const { group, hub } = hosted();
    const gateway = new LocalGateway(hub, scheduler);
    const listener = Object.assign(new Listener(), { statuses: [] as GroupStatus[] });
    gateway.listen({
      answered: (...all) => listener.answered(...all),
      refused: (...all) => listener.refused(...all),
      progressed: (...all) => listener.progressed(...all),
      interrupted: () => listener.interrupted(),
      statusChanged: (status) => {
        listener.statusChanged();
        listener.statuses.push(status);
      },
      closed: (error) => listener.closed(error),
    });
    return { group, hub, gateway, listener };
  }

  test("passes commands, progress, answers and refusals on", () => {
    const { group, gateway, listener } = opened();
    gateway.propose([command(5, 1)], { tracked: true });
    gateway.propose([command(5, 2)], { onlyAsLeader: true });
    group.progress(5, 1, "commit");
    group.apply(5, 1, answer);
    group.refuse(5, 2, { kind: "notLeader" });
    expect(listener.log).toEqual(["commit 5/1", "answered 5/1 3", "refused 5/2 notLeader"]);
    expect(group.proposals.map(({ onlyAsLeader }) => onlyAsLeader)).toEqual([false, true]);
    expect(group.proposals.map(({ tracked }) => tracked)).toEqual([true, false]);
  });

  test("reports membership changes, with both sets of voters during joint consensus", () => {
    const { group, gateway, listener } = opened();
    const [a, b, c] = ["a", "b", "c"] as AgentId[] as [AgentId, AgentId, AgentId];
    group.change({ ...membersOf([a], [b]), next: [a, b] });
    group.change({ ...membersOf([a, b], [c]), outgoing: [a] });
    group.change(membersOf([a, b], [c]));
    expect(
      listener.statuses.map(({ members, outgoing, learners, next }) => ({
        members,
        outgoing,
        learners,
        next,
      })),
    ).toEqual([
      { members: [a], learners: [b], next: [a, b] },
      { members: [a, b], outgoing: [a], learners: [c] },
      { members: [a, b], learners: [c] },
    ]);
    expect(gateway.status()).not.toHaveProperty("outgoing");
    expect(gateway.status()).not.toHaveProperty("next");
  });

  test("reports the group's status", async () => {
    const { group, gateway, listener } = opened();
    group.apply(1, 1, answer);
    group.lead("leader", "agent_1", 3);
    const expected = {
      mechanism: "raft",
      group: "main",
      self: "agent_1",
      role: "leader",
      term: 3,
      leader: "agent_1",
      members: ["agent_1"],
      learners: [],
      last: 1,
      committed: 1,
      applied: 1,
      loggedMs: 0,
      hibernating: false,
      electionPriority: 50,
      lagMs: 2,
      digest: "ab01",
      diskFull: false,
      peers: [],
    };
    expect(gateway.status()).toEqual(expected);
    expect(gateway.status("brief")).toEqual({ ...expected, digest: "" });
    expect(listener.statuses).toEqual([expected]);
    expect(gateway.problem()).toBeUndefined();
    const got: unknown[] = [];
    gateway.refreshStatus((result) => got.push(result));
    gateway.refreshStatus((result) => got.push(result))();
    expect(got).toEqual([]);
    await turn();
    expect(got).toEqual([{ kind: "status", status: expected }]);
  });

  test("answers a query once, and not after it is cancelled", async () => {
    const { group, gateway } = opened();
    const got: QueryResult[] = [];
    gateway.query(question, "linearizable", (result) => got.push(result));
    const cancel = gateway.query(question, "local", (result) => got.push(result));
    cancel();
    expect(group.queries.map(({ at }) => at)).toEqual(["linearizable", "local"]);
    for (const { done } of group.queries) done({ kind: "reply", bytes: answer });
    expect(got).toEqual([{ kind: "reply", bytes: answer }]);
  });

  test("on close, open calls end as lost, and the listener gets `closed`", async () => {
    const { group, hub, gateway, listener } = opened();
    const got: string[] = [];
    const note = (name: string) => (result: { kind: string }) => got.push(`${name} ${result.kind}`);
    gateway.query(question, "linearizable", note("query"));
    gateway.changes(question, 1, note("changes"));
    gateway.entries(1, note("entries"));
    gateway.campaign(note("campaign"));
    const cancelled = gateway.query(question, "local", note("cancelled"));
    gateway.close();
    gateway.close();
    cancelled();
    expect(got).toEqual([]);
    gateway.query(question, "local", note("late"));
    gateway.query(question, "local", note("late and cancelled"))();
    gateway.propose([command(1, 1)]);
    await turn();
    expect(got.toSorted()).toEqual([
      "campaign lost",
      "changes lost",
      "entries lost",
      "late lost",
      "query lost",
    ]);
    expect(listener.log).toEqual(["closed "]);
    for (const { done } of group.queries) done({ kind: "reply", bytes: answer });
    group.apply(1, 1, answer);
    await turn();
    expect(got).toHaveLength(5);
    expect(group.proposals).toEqual([]);
    expect(hub.isClosed).toBe(false);
  });

  test("ends with its group", async () => {
    const { hub, listener } = opened();
    hub.close(new QuorateError("CLOSED", "the disk broke", { outcome: "unknown", hint: "" }));
    await turn();
    expect(listener.log).toEqual(["closed CLOSED"]);
  });
});

test("a replica that may have lost its lease answers no read and opens no backup", async () => {
  const group = new FakeGroup();
  const hub = new GroupHub("main" as GroupName, systemClock, scheduler, { isCurrent: () => false });
  hub.attach(group);
  const results: unknown[] = [];
  hub.query(question, "linearizable", (result) => results.push(result));
  hub.backUp("linearizable", (result) => results.push(result));
  await turn();
  const refused = { kind: "refused", refusal: { kind: "notLeader" } };
  expect([results, group.queries]).toEqual([[refused, refused], []]);
});

test("a backup that opens after its client has left is closed, and frees its place", () => {
  const { group, hub } = hosted();
  let closedCount = 0;
  const reader = { close: () => (closedCount += 1) };
  Object.assign(group, {
    takeSnapshot: (done: (taken: object) => void) => done({ kind: "taken", snapshot: { index: 1 } }),
    readSnapshot: () => ({ kind: "found", reader }),
  });
  for (let count = 0; count <= limits.backupsMax; count++) {
    hub.backUp("local", () => expect.unreachable())();
    group.queries.pop()!.done({ kind: "reply", bytes: answer });
  }
  expect(closedCount).toBe(limits.backupsMax + 1);
});

/** Linearizable reads without log entries, at the leader and through followers. */
import { describe, expect, test } from "vitest";
import {
  enterJoint,
  leaveJoint,
  limits,
  type LogIndex,
  type Refusal,
  type Term,
  type Ticket,
} from "../../core/index.ts";
import { append, is, runOf, TestCluster, type Envelope, type TestAgent } from "./test-cluster.ts";
import { planned } from "./test-membership.ts";
import { voteRequest } from "./test-mechanism.ts";

function ticketOf(result: { kind: "ticket"; ticket: Ticket } | Refusal): Ticket {
  if (result.kind !== "ticket") throw new Error(`refused: ${result.kind}`);
  return result.ticket;
}

const readable = (agent: TestAgent): Ticket[] => agent.eventsOf("readable").map(({ ticket }) => ticket);

function deliverAll(cluster: TestCluster, fits: (sent: Envelope) => boolean): Envelope[] {
  const sent = cluster.take(fits);
  for (const one of sent) cluster.deliver(one);
  return sent;
}

/** The first agent leads, but has committed nothing: its first entry is not durable anywhere. */
function justElected(): TestCluster {
  const cluster = new TestCluster();
  for (const agent of cluster.agents) cluster.wake(agent);
  const leader = cluster.agent(1);
  cluster.step(leader, (core, out) => core.campaign(cluster.now, out));
  for (let round = 0; round < 4; round++) {
    deliverAll(cluster, () => true);
    for (const agent of cluster.agents) cluster.sync(agent, Math.min(agent.records.length, 2));
  }
  expect([leader.core.role, leader.core.commitIndex]).toEqual(["leader", 0]);
  return cluster;
}

/** Sends the next heartbeat; `first` answers it before the others. */
function beatAnsweredBy(cluster: TestCluster, ...first: string[]): void {
  cluster.pass(50);
  cluster.wake(cluster.agent(1));
  deliverAll(cluster, is("heartbeat"));
  for (const id of first) deliverAll(cluster, ({ from }) => from === id);
  deliverAll(cluster, is("heartbeatAnswer"));
}

/** The third agent answered the last beat first, so a read asks only it, but it hears nothing any more. */
function askedInVain(): TestCluster {
  const cluster = new TestCluster().start();
  beatAnsweredBy(cluster, "a3");
  cluster.isolate(cluster.agent(3));
  ticketOf(cluster.read(cluster.agent(1)));
  return cluster;
}

const askedIn = (cluster: TestCluster): string[] =>
  cluster.wire.filter(is("heartbeat")).map(({ to }) => to as string);

describe("voters that a read asks", () => {
  test("a quorum: the voters that answered the last heartbeat first", () => {
    const cluster = new TestCluster({ voters: 5, learners: 1 }).start();
    const leader = cluster.agent(1);
    for (const first of [
      ["a4", "a2"],
      ["a5", "a4"],
    ]) {
      beatAnsweredBy(cluster, "a6", ...first);
      const ticket = ticketOf(cluster.read(leader));
      expect(askedIn(cluster)).toEqual(first);
      cluster.settle();
      expect(readable(leader).at(-1)).toBe(ticket);
    }
  });

  test("all voters with the next heartbeat, in case one of the quorum does not answer", () => {
    const cluster = askedInVain();
    const leader = cluster.agent(1);
    cluster.settle();
    expect(readable(leader)).toEqual([]);
    cluster.run(60);
    expect(readable(leader)).toHaveLength(1);
    // From then on, reads do not ask it any more.
    ticketOf(cluster.read(leader));
    expect(askedIn(cluster)).toEqual(["a2"]);
  });

  test("all others at once if the link to a voter of the quorum breaks", () => {
    const cluster = askedInVain();
    const leader = cluster.agent(1);
    cluster.tellLink(leader, cluster.agent(3), false);
    expect(askedIn(cluster)).toContain("a2");
    cluster.settle();
    expect(readable(leader)).toHaveLength(1);
  });

  test("all voters after a change of the voters", () => {
    const cluster = new TestCluster({ voters: 4 }).start();
    const leader = cluster.agent(1);
    beatAnsweredBy(cluster, "a2", "a3");
    expect(cluster.change(leader, "-a4")).toEqual({ kind: "accepted" });
    ticketOf(cluster.read(leader));
    expect(askedIn(cluster)).toEqual(["a2", "a3", "a4"]);
  });
});

describe("at the leader", () => {
  test("a read is answered after one heartbeat round", () => {
    const cluster = new TestCluster().start();
    const leader = cluster.agent(1);
    const ticket = ticketOf(cluster.read(leader));
    expect(readable(leader)).toEqual([]);
    expect(cluster.wire.map(({ message }) => message.kind)).toEqual(["heartbeat", "heartbeat"]);
    deliverAll(cluster, is("heartbeat"));
    cluster.deliver(cluster.take(is("heartbeatAnswer"))[0]!);
    expect(readable(leader)).toEqual([ticket]);
  });

  test("R14: reads that arrive during a round share the next one", () => {
    const cluster = new TestCluster().start();
    const leader = cluster.agent(1);
    const first = ticketOf(cluster.read(leader));
    const second = ticketOf(cluster.read(leader));
    expect(ticketOf(cluster.read(leader))).toBe(second);
    expect(second).not.toBe(first);
    deliverAll(cluster, is("heartbeat"));
    deliverAll(cluster, is("heartbeatAnswer"));
    expect(readable(leader)).toEqual([first]);
    cluster.settle();
    expect(readable(leader)).toEqual([first, second]);
  });

  test("R14: an answer to an earlier round does not confirm later reads", () => {
    const cluster = new TestCluster().start();
    const leader = cluster.agent(1);
    cluster.pass(50);
    cluster.wake(leader);
    deliverAll(cluster, is("heartbeat"));
    const stale = cluster.take(is("heartbeatAnswer"));
    ticketOf(cluster.read(leader));
    for (const sent of stale) cluster.deliver(sent);
    expect(readable(leader)).toEqual([]);
  });

  test("R14: a late answer to an earlier round does not undo a later one", () => {
    const cluster = new TestCluster({ voters: 5 }).start();
    const leader = cluster.agent(1);
    cluster.pass(50);
    cluster.wake(leader);
    ticketOf(cluster.read(leader));
    const answer = (from: string, round: number): void =>
      cluster.tell(leader, from, { kind: "heartbeatAnswer", term: 1 as Term, round });
    answer("a2", 2);
    answer("a2", 1);
    expect(readable(leader)).toEqual([]);
    answer("a3", 2);
    expect(readable(leader)).toHaveLength(1);
  });

  test("R14: learners confirm nothing, nor does one voter of four", () => {
    const cluster = new TestCluster({ voters: 4, learners: 1 }).start();
    const leader = cluster.agent(1);
    ticketOf(cluster.read(leader));
    deliverAll(cluster, is("heartbeat"));
    deliverAll(cluster, (sent) => sent.from === "a5" || sent.from === "a2");
    expect(readable(leader)).toEqual([]);
    deliverAll(cluster, (sent) => sent.from === "a3");
    expect(readable(leader)).toHaveLength(1);
  });

  test("the next heartbeat replaces a lost round", () => {
    const cluster = new TestCluster().start();
    const leader = cluster.agent(1);
    ticketOf(cluster.read(leader));
    cluster.take(() => true);
    cluster.run(60);
    expect(readable(leader)).toHaveLength(1);
  });

  test("R14: a new leader answers only once its first entry is applied", () => {
    const cluster = justElected();
    const leader = cluster.agent(1);
    ticketOf(cluster.read(leader));
    deliverAll(cluster, is("heartbeat"));
    deliverAll(cluster, is("heartbeatAnswer"));
    expect(readable(leader)).toEqual([]);
    cluster.settle();
    expect(readable(leader)).toHaveLength(1);
  });

  test("pitfall 9: R14: no read waits for an uncommitted entry, which may be replaced by a shorter log", () => {
    const cluster = justElected();
    const [leader, follower] = [cluster.agent(1), cluster.agent(2)];
    ticketOf(cluster.read(leader));
    deliverAll(cluster, is("heartbeat"));
    ticketOf(cluster.read(follower));
    for (let beat = 0; beat < 5; beat++) {
      deliverAll(cluster, (sent) => !sent.message.kind.startsWith("append"));
      cluster.pass(50);
      cluster.wake(leader);
    }
    expect(cluster.take(is("readAnswer"))).toEqual([]);
    cluster.tell(leader, "a3", { kind: "heartbeatAnswer", term: 5 as Term, round: 1 });
    expect(leader.eventsOf("readRefused"), "the read does not wait for ever").toHaveLength(1);
  });

  test("pitfall 10: R14: a confirmed read waits until the state has the commit index of its round", () => {
    const cluster = new TestCluster().start();
    const leader = cluster.agent(1);
    cluster.propose(leader, "x");
    deliverAll(cluster, is("append"));
    for (const agent of cluster.agents) cluster.sync(agent);
    deliverAll(cluster, is("appendMatched"));
    expect([leader.core.commitIndex, leader.core.appliedIndex]).toEqual([2, 1]);
    ticketOf(cluster.read(leader));
    deliverAll(cluster, is("heartbeat"));
    deliverAll(cluster, is("heartbeatAnswer"));
    expect(readable(leader)).toEqual([]);
    cluster.apply(leader);
    expect(readable(leader)).toHaveLength(1);
  });

  test("in a group of one, the answer comes with the ticket", () => {
    const cluster = new TestCluster({ voters: 1 });
    cluster.wake(cluster.agent(1));
    cluster.settle();
    const ticket = ticketOf(cluster.read(cluster.agent(1)));
    expect(readable(cluster.agent(1))).toEqual([ticket]);
  });

  test("R14: when a leader steps down, unconfirmed reads are refused and confirmed ones stay valid", () => {
    const cluster = new TestCluster().start();
    const leader = cluster.agent(1);
    cluster.propose(leader, "x");
    deliverAll(cluster, is("append"));
    for (const agent of cluster.agents) cluster.sync(agent);
    deliverAll(cluster, is("appendMatched"));
    const confirmed = ticketOf(cluster.read(leader));
    deliverAll(cluster, is("heartbeat"));
    deliverAll(cluster, is("heartbeatAnswer"));
    const open = ticketOf(cluster.read(leader));
    const gathering = ticketOf(cluster.read(leader));
    cluster.tell(leader, "a2", { kind: "heartbeatAnswer", term: 5 as Term, round: 1 });
    expect(leader.eventsOf("readRefused").map(({ ticket }) => ticket)).toEqual([open, gathering]);
    cluster.apply(leader);
    expect(readable(leader)).toEqual([confirmed]);
  });

  test("pitfall 29: R16: the number of open reads is limited", () => {
    const cluster = new TestCluster().start();
    const leader = cluster.agent(1);
    const { readTicketsMax } = limits;
    cluster.propose(leader, "x");
    deliverAll(cluster, is("append"));
    for (const agent of cluster.agents) cluster.sync(agent);
    deliverAll(cluster, is("appendMatched"));
    for (let number = 0; number < readTicketsMax; number++) {
      ticketOf(cluster.read(leader));
      deliverAll(cluster, is("heartbeat"));
      deliverAll(cluster, is("heartbeatAnswer"));
    }
    expect(cluster.read(leader)).toEqual({
      kind: "overloaded",
      inFlight: readTicketsMax,
      inFlightMax: readTicketsMax,
    });
    cluster.apply(leader);
    expect(readable(leader)).toHaveLength(readTicketsMax);
    ticketOf(cluster.read(leader));
  });
});

describe("at a follower", () => {
  test("it asks the leader, waits for its own state, and answers", () => {
    const cluster = new TestCluster().start();
    const follower = cluster.agent(2);
    cluster.propose(cluster.agent(1), "x");
    const toFollower = cluster.take(({ to }) => to === "a2");
    cluster.settle();
    const ticket = ticketOf(cluster.read(follower));
    cluster.settle();
    expect(readable(follower), "its state lags").toEqual([]);
    cluster.wire.push(...toFollower);
    cluster.settle();
    expect(follower.core.appliedIndex).toBe(2);
    expect(readable(follower)).toEqual([ticket]);
  });

  test("one request is open at a time; later reads share the next one", () => {
    const cluster = new TestCluster({ learners: 1 }).start();
    const learner = cluster.agent(4);
    const first = ticketOf(cluster.read(learner));
    const second = ticketOf(cluster.read(learner));
    expect(ticketOf(cluster.read(learner))).toBe(second);
    expect(cluster.wire.filter(is("readRequest"))).toHaveLength(1);
    cluster.settle();
    expect(readable(learner)).toEqual([first, second]);
  });

  test("a lost request or answer is repeated after two heartbeats", () => {
    const cluster = new TestCluster().start();
    const follower = cluster.agent(2);
    const ticket = ticketOf(cluster.read(follower));
    cluster.take(is("readRequest"));
    cluster.run(60);
    expect(readable(follower)).toEqual([]);
    cluster.run(100);
    expect(readable(follower)).toEqual([ticket]);
  });

  test("R14: an answer without an open request is ignored", () => {
    const cluster = new TestCluster().start();
    const follower = cluster.agent(2);
    const ticket = ticketOf(cluster.read(follower));
    const outcome = { kind: "index", index: 0 as LogIndex } as const;
    cluster.tell(follower, "a1", { kind: "readAnswer", ticket: (ticket + 1) as Ticket, outcome });
    cluster.tell(follower, "stranger", { kind: "readAnswer", ticket, outcome });
    expect(readable(follower)).toEqual([]);
    cluster.settle();
    cluster.tell(follower, "a1", { kind: "readAnswer", ticket, outcome });
    expect(readable(follower)).toEqual([ticket]);
  });

  test("R14: tickets from before a restart are not valid", () => {
    const cluster = new TestCluster().start();
    const follower = cluster.agent(2);
    const before = ticketOf(cluster.read(follower));
    cluster.crash(follower);
    cluster.restart(follower);
    cluster.run(60);
    const after = ticketOf(cluster.read(follower));
    expect(Math.abs(after - before)).toBeGreaterThan(1000);
  });

  test("an agent that does not lead says so, and the read is refused", () => {
    const cluster = new TestCluster().start();
    const follower = cluster.agent(2);
    const ticket = ticketOf(cluster.read(follower));
    cluster.pass(400);
    cluster.wake(cluster.agent(1));
    cluster.settle();
    expect(follower.eventsOf("readRefused")).toEqual([
      { kind: "readRefused", ticket, refusal: { kind: "notLeader" } },
    ]);
  });

  test("after a change of leader, reads at the old one are refused", () => {
    const cluster = new TestCluster().start();
    const follower = cluster.agent(2);
    const asked = ticketOf(cluster.read(follower));
    const gathering = ticketOf(cluster.read(follower));
    cluster.tell(follower, "a3", { kind: "heartbeat", term: 4 as Term, commit: 0 as LogIndex, round: 1 });
    expect(follower.eventsOf("readRefused").map(({ ticket }) => ticket)).toEqual([asked, gathering]);
  });

  test("R14: a follower that is asked to campaign refuses its open reads", () => {
    const cluster = new TestCluster().start();
    const follower = cluster.agent(2);
    const open = [ticketOf(cluster.read(follower)), ticketOf(cluster.read(follower))];
    cluster.tell(follower, "a1", { kind: "campaignNow", term: 1 as Term });
    expect(follower.eventsOf("readRefused").map(({ ticket }) => ticket)).toEqual(open);
  });

  test.each<[string, (cluster: TestCluster, follower: TestAgent) => void]>([
    [
      "starts a pre-vote",
      (cluster, follower) => cluster.step(follower, (core, out) => core.campaign(cluster.now, out)),
    ],
    [
      "learns of its removal",
      (cluster, follower) => {
        const joint = enterJoint(planned(cluster.members, "-a2"));
        cluster.tell(follower, "a1", append(1, [2, 1], 2, runOf(3, [1, joint], [1, leaveJoint(joint)])));
      },
    ],
  ])("R14: a follower that %s keeps only the reads whose index is committed", (_, losesLeader) => {
    const cluster = new TestCluster().start();
    const follower = cluster.agent(2);
    cluster.tell(follower, "a1", append(1, [1, 1], 2, runOf(2, 1)));
    const [committed, uncommitted] = [2, 9].map((index) => {
      const ticket = ticketOf(cluster.read(follower));
      cluster.tell(follower, "a1", {
        kind: "readAnswer",
        ticket,
        outcome: { kind: "index", index: index as LogIndex },
      });
      return ticket;
    });
    const open = ticketOf(cluster.read(follower));
    losesLeader(cluster, follower);
    expect(follower.eventsOf("readRefused").map(({ ticket }) => ticket)).toEqual([open, uncommitted]);
    cluster.sync(follower);
    cluster.apply(follower);
    expect(readable(follower)).toEqual([committed]);
  });

  test("a request from a non-member, or to a follower, is refused with the leader's name", () => {
    const cluster = new TestCluster().start();
    const refused = { kind: "readAnswer", ticket: 4, outcome: { kind: "notLeader", leader: "a1" } };
    cluster.tell(cluster.agent(1), "stranger", { kind: "readRequest", ticket: 4 as Ticket });
    cluster.tell(cluster.agent(2), "a3", { kind: "readRequest", ticket: 4 as Ticket });
    expect(cluster.wire.map(({ to, message }) => [to, message])).toEqual([
      ["stranger", refused],
      ["a3", refused],
    ]);
  });
});

test("R14: the answer to a heartbeat of an earlier term confirms no read, if its sender leads again", () => {
  const cluster = new TestCluster().start();
  const [first, third] = [cluster.agent(1), cluster.agent(3)];
  const transfer = (from: TestAgent, to: number): void => {
    cluster.transfer(from, to);
    cluster.settle();
  };
  const late = cluster.delay(
    (sent) => sent.to === "a2" && is("heartbeat")(sent),
    () => cluster.run(60),
  );
  transfer(first, 3);
  transfer(third, 1);
  cluster.deliver(late[0]!);
  const [answer] = cluster.take(is("heartbeatAnswer"));
  cluster.cut.add("a2>a1").add("a3>a1");
  transfer(first, 3);
  cluster.propose(third, "new");
  cluster.settle();
  ticketOf(cluster.read(first));
  cluster.settle();
  cluster.heal();
  cluster.deliver(answer!);
  expect([first.core.role, third.committed.at(-1)?.text, readable(first)]).toEqual(["leader", "new", []]);
});

test("R14: a voter that never campaigns refuses a waiting read, also after it voted in vain", () => {
  const cluster = new TestCluster({ priorities: [50, 50, 0] }).start();
  const reader = cluster.agent(3);
  cluster.isolate(reader);
  cluster.propose(cluster.agent(1), "x");
  cluster.settle();
  cluster.heal();
  cluster.read(reader);
  cluster.settle();
  cluster.isolate(reader);
  cluster.run(200);
  cluster.tell(reader, "a2", voteRequest(2, [2, 1]));
  cluster.run(2000);
  expect(reader.eventsOf("readRefused")).toHaveLength(1);
});

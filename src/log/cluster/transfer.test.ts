/**
 * Leadership transfer on request (thesis, section 3.10): who can be successor, what the leader does meanwhile, when it gives
 * up, and that late, lost or repeated messages do no harm.
 */
import { describe, expect, test } from "vitest";
import { type AgentId, type Term } from "../../core/index.ts";
import { is, leads, TestCluster, texts, type ClusterOptions, type Envelope } from "./test-cluster.ts";
import { started } from "./test-membership.ts";
import { kindOf, mechanism, preVoteAnswerOf, voteRequest, type End } from "./test-mechanism.ts";

const busy = { kind: "busy", because: "transfer" } as const;

/** The agents that were asked to campaign, in order. */
function campaignRequests(cluster: TestCluster): string[] {
  return cluster.wire.filter(is("campaignNow")).map(({ to }) => to);
}

/** A transfer to agent 2 whose messages are still in flight. */
function handingOver(options: ClusterOptions = {}): TestCluster {
  const cluster = started(options);
  expect(cluster.transfer(cluster.agent(1), 2)).toEqual({ kind: "accepted" });
  return cluster;
}

describe("from one leader to the next", () => {
  test.runIf(mechanism === "paxos")("R40: not while too few voters are there to elect the successor", () => {
    const cluster = started({ voters: 5, quorums: { replicationQuorum: 2, electionQuorum: 4 } });
    for (const number of [4, 5]) cluster.crash(cluster.agent(number));
    cluster.run(400);
    expect(cluster.transfer(cluster.agent(1), 2)).toEqual({ kind: "notReady", agents: ["a4", "a5"] });
    cluster.restart(cluster.agent(4));
    cluster.run(400);
    expect(cluster.transfer(cluster.agent(1), 2)).toEqual({ kind: "accepted" });
    cluster.settle();
    expect(leads(cluster.agent(2))).toBe(true);
  });

  test.runIf(mechanism === "paxos")(
    "R40: nor if the voters that could elect the successor have just hung",
    () => {
      const cluster = started({ voters: 5, quorums: { replicationQuorum: 2, electionQuorum: 4 } });
      cluster.run(100);
      for (const number of [4, 5]) cluster.isolate(cluster.agent(number));
      cluster.pass(1);
      expect(cluster.transfer(cluster.agent(1), 2)).toEqual({ kind: "accepted" });
      cluster.run(1000);
      expect(leads(cluster.agent(1))).toBe(true);
      cluster.heal();
      cluster.run(1000);
      cluster.pass(1);
      expect(cluster.transfer(cluster.agent(1), 2)).toEqual({ kind: "accepted" });
      cluster.settle();
      expect(leads(cluster.agent(2)), "without waiting for a heartbeat").toBe(true);
    },
  );

  test("the successor leads at once, without waiting for any election timeout", () => {
    const cluster = handingOver();

    cluster.settle();

    expect(cluster.agents.map(({ core }) => [core.role, core.term, core.leader])).toEqual([
      ["follower", 2, "a2"],
      ["leader", 2, "a2"],
      ["follower", 2, "a2"],
    ]);
  });

  test("earlier proposals are committed, and later ones go to the new leader", () => {
    const cluster = started();
    cluster.propose(cluster.agent(1), "before");
    cluster.transfer(cluster.agent(1), 2);
    cluster.settle();
    expect(cluster.propose(cluster.agent(2), "after").kind).toBe("accepted");
    cluster.settle();
    for (const { committed } of cluster.agents) expect(texts(committed)).toEqual(["before", "after"]);
  });

  test("R40: a lagging successor first gets the rest of the log", () => {
    const cluster = started();
    cluster.cut.add("a1>a2");
    cluster.propose(cluster.agent(1), "x", "y");
    cluster.settle();
    cluster.transfer(cluster.agent(1), 2);
    let lengthWhenAsked = 0;
    cluster.onSent = ({ message }) => {
      if (message.kind === "campaignNow") lengthWhenAsked = cluster.agent(2).durableLength;
    };
    cluster.settle();
    expect(lengthWhenAsked).toBe(0);
    cluster.heal();
    cluster.run(200);
    expect(lengthWhenAsked).toBe(3);
    expect(leads(cluster.agent(2))).toBe(true);
  });

  test("R40: the successor is asked to campaign once the log is on its disk, not just in its memory", () => {
    const cluster = started();
    const [leader, successor] = [cluster.agent(1), cluster.agent(2)];
    successor.diskHangs = true;
    cluster.propose(leader, "x");
    cluster.settle();
    cluster.transfer(leader, 2);
    expect(campaignRequests(cluster)).toEqual([]);
    successor.diskHangs = false;
    cluster.settle();
    expect(leads(successor)).toBe(true);
  });

  test("the successor skips the pre-vote, and its vote request says that the leader chose it", () => {
    const cluster = handingOver();
    const sent: Envelope[] = [];
    cluster.onSent = (one) => sent.push(one);
    cluster.settle();
    expect(sent.filter(is(kindOf.preVoteRequestOf))).toEqual([]);
    const base = { index: 0, voters: ["a1", "a2", "a3"] };
    expect(sent.filter(is(kindOf.voteRequest)).map(({ from, message }) => [from, message])).toEqual(
      ["a1", "a3"].map(() => ["a2", { ...voteRequest(2, [1, 1], "transfer"), base }]),
    );
  });

  test("R41: other candidates do not set the transfer flag", () => {
    const cluster = new TestCluster();
    const sent: Envelope[] = [];
    cluster.onSent = (one) => sent.push(one);
    cluster.start();
    const requests = sent.filter(is(kindOf.voteRequest));
    expect(requests).toHaveLength(2);
    for (const { message } of requests) expect(message).not.toHaveProperty("transfer");
  });

  test("works in a group of two", () => {
    const cluster = handingOver({ voters: 2 });
    cluster.settle();
    expect(leads(cluster.agent(2))).toBe(true);
  });

  test("leadership can pass around the whole group and back", () => {
    const cluster = started({ voters: 5 });
    for (const next of [3, 5, 2, 4, 1]) {
      const leader = cluster.agents.find(leads)!;
      expect(cluster.transfer(leader, next)).toEqual({ kind: "accepted" });
      cluster.settle();
      expect(leads(cluster.agent(next))).toBe(true);
      expect(cluster.propose(cluster.agent(next), `by ${next}`).kind).toBe("accepted");
      cluster.settle();
    }
    expect(texts(cluster.agent(1).committed)).toEqual(["by 3", "by 5", "by 2", "by 4", "by 1"]);
  });
});

describe("possible successors", () => {
  test("an agent that does not lead names the leader", () => {
    const cluster = started();
    expect(cluster.transfer(cluster.agent(2), 3)).toEqual({ kind: "notLeader", leader: "a1" });
  });

  test("only one transfer runs at a time, even to different members", () => {
    const cluster = handingOver();
    for (const to of [1, 2, 3, undefined]) expect(cluster.transfer(cluster.agent(1), to)).toEqual(busy);
  });

  test("the leader itself: it leads already", () => {
    const cluster = started();
    expect(cluster.transfer(cluster.agent(1), 1)).toEqual({ kind: "accepted" });
    expect([cluster.wire, cluster.agent(1).core.status().successor]).toEqual([[], undefined]);
    expect(cluster.propose(cluster.agent(1), "x").kind).toBe("accepted");
  });

  test("R40: no learner, no non-member and no silent voter", () => {
    const cluster = started({ voters: 3, learners: 1 });
    const leader = cluster.agent(1);
    const refused = (to: string): unknown =>
      cluster.step(leader, (core, out) => core.transferLeadership(to as AgentId, cluster.now, out));
    for (const to of ["a4", "stranger"]) expect(refused(to)).toEqual({ kind: "notReady", agents: [to] });
    cluster.isolate(cluster.agent(3));
    cluster.run(200);
    expect(leads(leader)).toBe(true);
    expect(refused("a3")).toEqual({ kind: "notReady", agents: ["a3"] });
    cluster.heal();
    cluster.run(60);
    expect(refused("a3")).toEqual({ kind: "accepted" });
  });

  test("R40: not before a new leader has heard from its voters in its own term", () => {
    const cluster = new TestCluster();
    for (const agent of cluster.agents) cluster.wake(agent);
    const leader = cluster.agent(1);
    cluster.step(leader, (core, out) => core.campaign(cluster.now, out));
    while (!leads(leader)) {
      for (const sent of cluster.take(() => true)) cluster.deliver(sent);
      for (const agent of cluster.agents) cluster.sync(agent);
    }
    expect(cluster.transfer(leader, 2)).toEqual({ kind: "notReady", agents: ["a2"] });
    cluster.settle();
    expect(cluster.transfer(leader, 2)).toEqual({ kind: "accepted" });
  });

  test("no voter whose link is down, until it is heard again", () => {
    const cluster = started();
    const leader = cluster.agent(1);
    const link = (up: boolean): void =>
      cluster.step(leader, (core, out) => core.linkChanged(cluster.agent(2).id, up, cluster.now, out));
    link(false);
    expect(cluster.transfer(leader, 2)).toEqual({ kind: "notReady", agents: ["a2"] });
    link(true);
    cluster.settle();
    expect(cluster.transfer(leader, 2)).toEqual({ kind: "accepted" });
  });

  test("by default the voter with the most entries", () => {
    const cluster = started({ voters: 5, learners: 1 });
    for (const behind of [2, 3, 5]) cluster.cut.add(`a1>a${behind}`);
    cluster.propose(cluster.agent(1), "x");
    cluster.settle();
    expect(cluster.transfer(cluster.agent(1))).toEqual({ kind: "accepted" });
    expect(cluster.agent(1).core.status().successor).toBe("a4");
  });

  test.each([
    [[50, 0, 50], "a3"],
    [[50, 50, 0], "a2"],
  ])("R42: with priorities %j the default is %s, not the one with priority 0", (priorities, successor) => {
    const cluster = started({ priorities });
    cluster.run(60);
    cluster.transfer(cluster.agent(1));
    expect(cluster.agent(1).core.status().successor).toBe(successor);
  });

  test("R40: the default is never a voter that is unavailable", () => {
    const cluster = started();
    cluster.tellLink(cluster.agent(1), cluster.agent(2), false);
    cluster.transfer(cluster.agent(1));
    expect(cluster.agent(1).core.status().successor).toBe("a3");
  });

  test("if none is available, the refusal names the missing voters", () => {
    const cluster = started();
    for (const gone of [2, 3]) cluster.crash(cluster.agent(gone));
    cluster.run(160);
    expect(cluster.transfer(cluster.agent(1))).toEqual({ kind: "notReady", agents: ["a2", "a3"] });
    const alone = new TestCluster({ voters: 1 });
    alone.wake(alone.agent(1));
    alone.settle();
    expect(alone.transfer(alone.agent(1))).toEqual({ kind: "notReady", agents: [] });
  });

  test("none during a joint configuration", () => {
    const cluster = started();
    const [leader, leaver] = [cluster.agent(1), cluster.agent(3)];
    const change = { steps: [{ kind: "removed", id: leaver.id } as const] };
    cluster.step(leader, (core, out) => core.changeMembers(change, cluster.now, out));
    expect(leader.core.status().members.outgoing).not.toEqual([]);
    for (const to of [1, 2, undefined]) {
      expect(cluster.transfer(leader, to)).toEqual({ kind: "busy", because: "memberChange" });
    }
    cluster.settle();
    expect(cluster.transfer(leader, 2)).toEqual({ kind: "accepted" });
  });
});

describe("during a transfer", () => {
  test("R40: the leader refuses commands, its own and forwarded ones, and its followers learn why", () => {
    const cluster = handingOver();
    const [leader, follower] = [cluster.agent(1), cluster.agent(3)];
    const last = leader.core.lastIndex;
    expect(cluster.propose(leader, "x")).toEqual(busy);
    expect(cluster.propose(follower, "y").kind).toBe("accepted");
    for (const sent of cluster.take(is("forward"))) cluster.deliver(sent);
    for (const sent of cluster.take(is("forwardRefused"))) cluster.deliver(sent);
    expect(follower.eventsOf("refused")).toEqual([
      { kind: "refused", commands: [{ session: 7, sequence: 1 }], refusal: busy },
    ]);
    expect(leader.core.lastIndex).toBe(last);
  });

  test("it still leads: it sends heartbeats, and commits earlier proposals", () => {
    const cluster = started();
    const leader = cluster.agent(1);
    cluster.cut.add("a1>a2");
    cluster.propose(leader, "x");
    cluster.transfer(leader, 2);
    cluster.run(60);
    expect([leader.core.role, leader.core.commitIndex]).toEqual(["leader", 2]);
    expect(cluster.agent(3).core.leader).toBe("a1");
  });

  test("the status names the successor until the transfer ends", () => {
    const cluster = handingOver();
    expect(cluster.agent(1).core.status().successor).toBe("a2");
    cluster.settle();
    for (const { core } of cluster.agents) expect(core.status().successor).toBeUndefined();
  });
});

describe("if a transfer fails", () => {
  test("the leader abandons a failed successor after one longest election timeout, and accepts commands again", () => {
    const cluster = started();
    const leader = cluster.agent(1);
    cluster.crash(cluster.agent(2));
    cluster.propose(leader, "x");
    expect(cluster.transfer(leader, 2)).toEqual({ kind: "accepted" });
    cluster.run(299);
    expect(cluster.propose(leader, "y")).toEqual(busy);
    cluster.run(50);
    expect([leader.core.role, leader.core.term]).toEqual(["leader", 1]);
    expect(cluster.propose(leader, "z").kind).toBe("accepted");
    cluster.settle();
    expect(texts(cluster.agent(3).committed)).toEqual(["x", "z"]);
  });

  test("it abandons a successor at once if its link breaks", () => {
    const cluster = handingOver();
    const leader = cluster.agent(1);
    cluster.step(leader, (core, out) => core.linkChanged(cluster.agent(3).id, false, cluster.now, out));
    expect(leader.core.status().successor).toBe("a2");
    cluster.step(leader, (core, out) => core.linkChanged(cluster.agent(2).id, false, cluster.now, out));
    expect(leader.core.status().successor).toBeUndefined();
    expect(cluster.propose(leader, "x").kind).toBe("accepted");
  });

  test("R40: it asks no other agent to campaign before it has abandoned the first", () => {
    const cluster = started({ voters: 5 });
    const leader = cluster.agent(1);
    const sent: string[] = [];
    cluster.onSent = ({ to, message }) => {
      if (message.kind === "campaignNow") sent.push(to);
    };
    cluster.cut.add("a1>a2");
    cluster.transfer(leader, 2);
    for (let passed = 0; passed < 300; passed += 10) {
      expect(cluster.transfer(leader, 3)).toEqual(busy);
      cluster.run(10);
    }
    cluster.run(60);
    expect(new Set(sent)).toEqual(new Set(["a2"]));
    expect(cluster.transfer(leader, 3)).toEqual({ kind: "accepted" });
    cluster.settle();
    expect([sent.at(-1), leads(cluster.agent(3))]).toEqual(["a3", true]);
  });

  test("a lost request to campaign is repeated with the next heartbeat", () => {
    const cluster = handingOver();
    expect(cluster.take(is("campaignNow"))).toHaveLength(1);
    cluster.settle();
    expect(leads(cluster.agent(1))).toBe(true);
    cluster.run(60);
    expect(leads(cluster.agent(2))).toBe(true);
  });

  test("lost votes cost at most one election", () => {
    const cluster = handingOver();
    cluster.isolate(cluster.agent(2));
    for (const sent of cluster.take(is("campaignNow"))) {
      cluster.heal();
      cluster.deliver(sent);
      cluster.isolate(cluster.agent(2));
    }
    cluster.settle();
    expect([leads(cluster.agent(1)), cluster.agent(2).core.role]).toEqual([true, "candidate"]);
    cluster.heal();
    cluster.run(1500);
    const leader = cluster.leader!;
    expect(leader.core.term).toBe(3);
    for (const { core } of cluster.agents) expect(core.leader).toBe(leader.id);
  });

  test("a higher term from elsewhere ends the transfer and deposes the leader", () => {
    const cluster = handingOver();
    const leader = cluster.agent(1);
    cluster.tell(leader, "a3", { kind: "heartbeatAnswer", term: 9 as Term, round: 1 });
    expect([leader.core.role, leader.core.status().successor]).toEqual(["follower", undefined]);
    expect(cluster.transfer(leader, 2)).toEqual({ kind: "notLeader" });
  });

  test("a leader without a quorum steps down, also during a transfer", () => {
    const cluster = handingOver();
    cluster.wire = [];
    cluster.isolate(cluster.agent(1));
    cluster.run(400);
    expect([cluster.agent(1).core.role, cluster.agent(1).core.status().successor]).toEqual([
      "follower",
      undefined,
    ]);
  });

  test("a successor that restarts campaigns in the next term, though it forgot the leader", () => {
    const cluster = handingOver();
    const [campaignNow] = cluster.take(is("campaignNow"));
    cluster.crash(cluster.agent(2));
    cluster.restart(cluster.agent(2));
    expect(cluster.agent(2).core.leader).toBeUndefined();
    cluster.deliver(campaignNow!);
    cluster.settle();
    expect(leads(cluster.agent(2))).toBe(true);
  });
});

describe("a request to campaign that is late, repeated or sent to the wrong agent", () => {
  const campaignNow = (term: number) => ({ kind: "campaignNow", term: term as Term }) as const;

  test("R41: of an older term: has no effect", () => {
    const cluster = handingOver();
    const repeated = cluster.wire.filter(is("campaignNow"));
    cluster.settle();
    cluster.transfer(cluster.agent(2), 3);
    cluster.settle();
    for (const sent of repeated) cluster.deliver(sent);
    for (const { id } of cluster.agents) cluster.tell(cluster.agent(1), id, campaignNow(2));
    cluster.settle();
    expect(cluster.agents.map(({ core }) => [core.role, core.term])).toEqual([
      ["follower", 3],
      ["follower", 3],
      ["leader", 3],
    ]);
  });

  test("R41: repeated: causes one candidacy, and has no effect on the new leader", () => {
    const cluster = handingOver();
    const [sent] = cluster.take(is("campaignNow"));
    const successor = cluster.agent(2);
    for (let times = 0; times < 3; times++) cluster.deliver(sent!);
    expect([successor.core.role, successor.core.term]).toEqual(["candidate", 2]);
    cluster.settle();
    cluster.deliver(sent!);
    cluster.settle();
    expect([successor.core.role, successor.core.term]).toEqual(["leader", 2]);
  });

  test("R41: of a term that this agent has not reached: has no effect", () => {
    const cluster = started();
    cluster.tell(cluster.agent(2), "a3", campaignNow(7));
    expect([cluster.agent(2).core.role, cluster.agent(2).core.term]).toEqual(["follower", 1]);
  });

  test("R41: holds only for the very next term, whatever terms the successor heard of in a pre-vote", () => {
    const cluster = handingOver({ voters: 5 });
    const [sent] = cluster.take(is("campaignNow"));
    const successor = cluster.agent(2);
    cluster.pass(400);
    cluster.step(successor, (core, out) => core.campaign(cluster.now, out));
    // Another agent leads that term by now, and may have a lease on the votes that the request would win.
    cluster.tell(successor, "a3", preVoteAnswerOf(successor.preVote, "refused", 7));
    cluster.deliver(sent!);
    cluster.sync(successor);
    const terms = cluster
      .take(is(kindOf.voteRequest))
      .map(({ message }) => "term" in message && message.term);
    expect(terms.filter((term) => term !== 2)).toEqual([]);
  });

  test("R41: from an agent that does not lead its term, or to its leader: has no effect", () => {
    const cluster = started();
    cluster.tell(cluster.agent(2), "a3", campaignNow(1));
    cluster.tell(cluster.agent(1), "a3", campaignNow(1));
    expect(cluster.agents.map(({ core }) => core.role)).toEqual(["leader", "follower", "follower"]);
    expect(cluster.wire).toEqual([]);
  });

  test("R12: a learner does not campaign on any request", () => {
    const cluster = started({ voters: 3, learners: 1 });
    const learner = cluster.agent(4);
    cluster.tell(learner, "a1", campaignNow(1));
    expect([learner.core.role, learner.core.term, cluster.wire]).toEqual(["learner", 1, []]);
  });

  test("a pre-candidate campaigns at once", () => {
    const cluster = handingOver();
    const [sent] = cluster.take(is("campaignNow"));
    const successor = cluster.agent(2);
    cluster.wire = [];
    cluster.pass((successor.core.deadline - cluster.now.monotonic) / 1000);
    cluster.wake(successor);
    cluster.pass((successor.core.deadline - cluster.now.monotonic) / 1000);
    cluster.wake(successor);
    expect(cluster.wire.some(is(kindOf.preVoteRequestOf))).toBe(true);
    cluster.deliver(sent!);
    expect(successor.core.role).toBe("candidate");
  });
});

describe("a vote request with the transfer flag", () => {
  const newest: End = [9, 1];

  test("R41: is granted although the leader is heard; without the flag, it is ignored", () => {
    for (const because of ["preVote", "transfer"] as const) {
      const cluster = started();
      for (const agent of [cluster.agent(1), cluster.agent(3)]) {
        cluster.tell(agent, "a2", voteRequest(2, newest, because));
        const { term, votedFor } = agent.core;
        expect([term, votedFor]).toEqual(because === "transfer" ? [2, "a2"] : [1, "a1"]);
      }
    }
  });

  test("R3, R11: gets no second vote in a term, and none for an older log", () => {
    const cluster = started();
    const voter = cluster.agent(3);
    cluster.tell(voter, "a2", voteRequest(2, newest, "transfer"));
    cluster.tell(voter, "a1", voteRequest(2, newest, "transfer"));
    expect(voter.core.votedFor).toBe("a2");
    cluster.tell(voter, "a1", voteRequest(3, [0, 1], "transfer"));
    // In Multi-Paxos any log is accepted, since the candidate copies what it lacks.
    const votedFor = mechanism === "paxos" ? "a1" : undefined;
    expect([voter.core.term, voter.core.votedFor]).toEqual([3, votedFor]);
  });
});

/** Elections: pre-votes, votes, election timeouts, and when a leader steps down. */
import { describe, expect, test } from "vitest";
import { never, type LogIndex, type Term } from "../../core/index.ts";
import { is, TestCluster, texts, woken, type TestAgent } from "./test-cluster.ts";
import {
  kindOf,
  mechanism,
  preVoteAnswerOf,
  preVoteRequestOf,
  foreignMessages,
  voteAnswer,
  voteRequest,
} from "./test-mechanism.ts";
import { sentWithin } from "./test-sleep.ts";

const kinds = (cluster: TestCluster): string[] => cluster.wire.map(({ message }) => message.kind);

function campaign(cluster: TestCluster, agent: TestAgent): void {
  cluster.step(agent, (core, out) => core.campaign(cluster.now, out));
}

/** Advances time to the agent's deadline and wakes it. */
function wakeOnTime(cluster: TestCluster, agent: TestAgent): void {
  cluster.pass(Math.max(0, agent.core.deadline - cluster.now.monotonic) / 1000);
  cluster.wake(agent);
}

describe("electing a leader", () => {
  test("before the first wake, nothing is sent or written, and then only the base record", () => {
    const cluster = new TestCluster();
    const agent = cluster.agent(1);
    cluster.tell(agent, "a2", voteRequest(3));
    cluster.step(agent, (core, out) => core.campaign(cluster.now, out));
    expect(cluster.propose(agent, "x")).toEqual({ kind: "notLeader" });
    expect(cluster.read(agent)).toEqual({ kind: "notLeader" });
    expect([agent.records, cluster.wire, agent.core.term]).toEqual([[], [], 0]);
    cluster.wake(agent);
    expect(agent.records).toEqual([{ kind: "base", index: 0, term: 0, time: 0, members: cluster.members }]);
    expect(cluster.wire).toEqual([]);
  });

  test("the first agent whose timeout ends runs a pre-vote, campaigns, and leads with a no-op entry", () => {
    const cluster = woken();
    cluster.run(400);
    const leader = cluster.leader!;
    expect(leader.core.term).toBe(1);
    expect(leader.log).toEqual([{ term: 1, text: "" }]);
    for (const agent of cluster.agents) {
      expect(agent.core.leader).toBe(leader.id);
      expect(agent.core.commitIndex).toBe(1);
    }
    expect(leader.eventsOf("role").map(({ role }) => role)).toEqual(["candidate", "leader"]);
  });

  test("while heartbeats arrive, no agent starts a pre-vote", () => {
    const cluster = woken().start();
    expect(sentWithin(cluster, 2000).filter(is(kindOf.preVoteRequestOf))).toEqual([]);
    expect(cluster.agents.map(({ core }) => core.term)).toEqual([1, 1, 1]);
    expect(cluster.leader).toBe(cluster.agent(1));
  });

  test("after a leader fails, another one takes over within two election timeouts", () => {
    const cluster = woken().start();
    cluster.crash(cluster.agent(1));
    cluster.run(700);
    expect(cluster.leader?.core.term).toBeGreaterThan(1);
  });

  test("a leader that returns follows its successor", () => {
    const cluster = woken().start();
    cluster.isolate(cluster.agent(1));
    cluster.run(700);
    const second = cluster.agents.slice(1).find(({ core }) => core.role === "leader")!;
    expect(cluster.agent(1).core.role, "it has stepped down").toBe("follower");
    cluster.heal();
    cluster.run(100);
    expect(cluster.agent(1).core.leader).toBe(second.id);
    expect(cluster.agent(1).core.term).toBe(second.core.term);
  });

  test("the only voter of a group leads as soon as its vote is durable", () => {
    const cluster = new TestCluster({ voters: 1 });
    const agent = cluster.agent(1);
    cluster.wake(agent);
    expect(agent.core.role).toBe("candidate");
    cluster.sync(agent, 1);
    expect(agent.core.role).toBe("candidate");
    cluster.sync(agent, 2);
    expect(agent.core.role).toBe("leader");
    expect(agent.core.commitIndex).toBe(0);
    cluster.sync(agent);
    expect(agent.core.commitIndex).toBe(1);
  });

  test("a campaign on request has no effect on a leader or a learner", () => {
    const cluster = woken({ learners: 1 }).start();
    campaign(cluster, cluster.agent(1));
    campaign(cluster, cluster.agent(4));
    expect(cluster.wire).toEqual([]);
    expect([cluster.agent(1).core.role, cluster.agent(4).core.role]).toEqual(["leader", "learner"]);
  });

  test("R12: a learner has no election timer, but votes if asked", () => {
    const cluster = woken({ learners: 1 });
    const learner = cluster.agent(4);
    expect(learner.core.deadline).toBe(Number.POSITIVE_INFINITY);
    cluster.tell(learner, "a1", preVoteRequestOf(3));
    cluster.tell(learner, "a1", voteRequest(3));
    cluster.sync(learner);
    expect(cluster.wire.map(({ message }) => message)).toEqual([
      preVoteAnswerOf(preVoteRequestOf(3), "granted"),
      voteAnswer(3, "granted"),
    ]);
    expect(learner.core.deadline).toBe(Number.POSITIVE_INFINITY);
  });
});

describe("pre-votes", () => {
  test("R15: a pre-vote that is not won changes no term and writes nothing", () => {
    const cluster = woken();
    const agent = cluster.agent(1);
    cluster.isolate(agent);
    const before = agent.records.length;
    for (let attempt = 0; attempt < 5; attempt++) {
      wakeOnTime(cluster, agent);
      expect(kinds(cluster)).toEqual([kindOf.preVoteRequestOf, kindOf.preVoteRequestOf]);
      cluster.settle();
    }
    expect([agent.core.term, agent.core.role, agent.records.length]).toEqual([0, "follower", before]);
  });

  test("R15: a request for a pre-vote changes neither term nor vote, however high its term", () => {
    const cluster = woken();
    const agent = cluster.agent(2);
    cluster.tell(agent, "a1", preVoteRequestOf(77));
    expect([agent.core.term, agent.core.votedFor]).toEqual([0, undefined]);
    expect(cluster.take(() => true)[0]?.message).toEqual(preVoteAnswerOf(preVoteRequestOf(77), "granted"));
  });

  test("R15: a pre-candidate with an outdated term is told the current one", () => {
    const cluster = woken().start();
    cluster.isolate(cluster.agent(3));
    cluster.crash(cluster.agent(1));
    cluster.run(700);
    const term = cluster.agent(2).core.term;
    expect(term).toBe(1);
    const request = preVoteRequestOf(1, [9, 1]);
    cluster.tell(cluster.agent(2), "a3", request);
    const answer = cluster.take(({ to }) => to === "a3").at(-1)!;
    // In Multi-Paxos the request has no term, and the candidate campaigns above all terms in the answers.
    const outcome = mechanism === "paxos" ? "granted" : "refused";
    expect(answer.message).toEqual(preVoteAnswerOf(request, outcome, 1, [1, 1]));
  });

  test.runIf(mechanism === "raft")("R15: a refusal with a higher term ends the pre-vote in that term", () => {
    const cluster = woken();
    const agent = cluster.agent(1);
    campaign(cluster, agent);
    cluster.tell(agent, "a2", preVoteAnswerOf(agent.preVote, "refused", 9));
    expect([agent.core.term, agent.core.role]).toEqual([9, "follower"]);
    cluster.tell(agent, "a3", preVoteAnswerOf(agent.preVote, "granted"));
    expect(agent.core.role).toBe("follower");
  });

  test.runIf(mechanism === "paxos")("a winner campaigns above all terms that it was told", () => {
    const cluster = woken();
    const agent = cluster.agent(1);
    campaign(cluster, agent);
    cluster.tell(agent, "a2", preVoteAnswerOf(agent.preVote, "refused", 9));
    expect([agent.core.term, agent.core.role]).toEqual([0, "follower"]);
    cluster.tell(agent, "a3", preVoteAnswerOf(agent.preVote, "granted", 4));
    expect([agent.core.term, agent.core.role]).toEqual([10, "candidate"]);
  });

  test("R12: only answers to this pre-vote count, once for each member", () => {
    const cluster = woken({ voters: 5 });
    const agent = cluster.agent(1);
    campaign(cluster, agent);
    const approve = (from: string, request = agent.preVote): void =>
      cluster.tell(agent, from, preVoteAnswerOf(request, "granted"));
    approve("a2");
    approve("a2");
    approve("stranger");
    approve("a3", preVoteRequestOf(2));
    expect(agent.core.role).toBe("follower");
    approve("a3");
    expect(agent.core.role).toBe("candidate");
  });

  test("a pre-vote that a majority refuses is lost, and late approvals do not revive it", () => {
    const cluster = woken();
    const agent = cluster.agent(1);
    campaign(cluster, agent);
    cluster.tell(agent, "a2", preVoteAnswerOf(agent.preVote, "refused"));
    cluster.tell(agent, "a3", preVoteAnswerOf(agent.preVote, "refused"));
    cluster.tell(agent, "a2", preVoteAnswerOf(agent.preVote, "granted"));
    expect([agent.core.role, agent.core.term]).toEqual(["follower", 0]);
  });

  test.runIf(mechanism === "raft")(
    "R11: an older log gets no approval, compared by its last term and then by its length",
    () => {
      const cluster = woken().start();
      cluster.propose(cluster.agent(1), "x");
      cluster.settle();
      cluster.crash(cluster.agent(1));
      cluster.pass(400);
      const agent = cluster.agent(2);
      const asked = (lastIndex: number, lastTerm: number): unknown => {
        cluster.tell(agent, "a3", preVoteRequestOf(5, [lastIndex, lastTerm]));
        return cluster.take(() => true).at(-1)?.message;
      };
      expect(asked(1, 1)).toMatchObject({ granted: false, term: 1 });
      expect(asked(9, 0)).toMatchObject({ granted: false });
      expect(asked(2, 1)).toMatchObject({ granted: true, term: 5 });
      expect(asked(1, 2)).toMatchObject({ granted: true });
    },
  );
});

describe("votes", () => {
  test("R3: an agent votes for the first candidate of a term; a repeated request gets the same answer", () => {
    const cluster = woken();
    const agent = cluster.agent(3);
    for (const from of ["a1", "a2", "a1"]) cluster.tell(agent, from, voteRequest(1));
    cluster.sync(agent);
    expect(cluster.wire.map(({ to, message }) => [to, message])).toEqual([
      ["a1", voteAnswer(1, "granted")],
      ["a2", voteAnswer(1, "refused")],
      ["a1", voteAnswer(1, "granted")],
    ]);
  });

  test("R3: a vote survives a restart", () => {
    const cluster = woken();
    const agent = cluster.agent(3);
    cluster.tell(agent, "a1", voteRequest(1));
    cluster.sync(agent);
    cluster.crash(agent);
    cluster.restart(agent);
    expect([agent.core.term, agent.core.votedFor]).toEqual([1, "a1"]);
    cluster.wire = [];
    cluster.tell(agent, "a2", voteRequest(1));
    cluster.sync(agent);
    expect(cluster.wire.at(-1)?.message).toMatchObject({ granted: false });
  });

  test.runIf(mechanism === "raft")(
    "R11: a candidate with an older log learns the term but gets no vote, and the voter can still vote",
    () => {
      const cluster = woken().start();
      cluster.crash(cluster.agent(1));
      cluster.pass(400);
      const agent = cluster.agent(2);
      cluster.tell(agent, "a3", voteRequest(5));
      expect([agent.core.term, agent.core.votedFor]).toEqual([5, undefined]);
      cluster.tell(agent, "a1", voteRequest(5, [1, 1]));
      expect(agent.core.votedFor).toBe("a1");
    },
  );

  test.runIf(mechanism === "raft")(
    "R11: only a granted vote restarts the election timer, not a refused one",
    () => {
      const cluster = woken().start();
      cluster.crash(cluster.agent(1));
      cluster.pass(160);
      const agent = cluster.agent(2);
      const { deadline } = agent.core;
      cluster.tell(agent, "a3", voteRequest(5));
      expect(agent.core.deadline).toBe(deadline);
      cluster.tell(agent, "a3", voteRequest(6, [9, 5]));
      expect(agent.core.deadline).toBeGreaterThanOrEqual(cluster.now.monotonic + 150_000);
    },
  );

  test("R11: an agent that has moved to a higher term votes at once, even if it just heard the old leader", () => {
    const cluster = woken().start();
    const agent = cluster.agent(2);
    campaign(cluster, agent);
    cluster.tell(agent, "a3", voteAnswer(5, "refused"));
    cluster.tell(agent, "a3", voteRequest(6, [9, 5]));
    expect([agent.core.term, agent.core.votedFor]).toEqual([6, "a3"]);
  });

  test("R12: the first answer of a voter counts", () => {
    const cluster = woken();
    const agent = cluster.agent(1);
    campaign(cluster, agent);
    cluster.tell(agent, "a2", preVoteAnswerOf(agent.preVote, "refused"));
    cluster.tell(agent, "a2", preVoteAnswerOf(agent.preVote, "granted"));
    expect(agent.core.role).toBe("follower");
    cluster.tell(agent, "a3", preVoteAnswerOf(agent.preVote, "granted"));
    cluster.sync(agent);
    cluster.tell(agent, "a2", voteAnswer(1, "refused"));
    cluster.tell(agent, "a2", voteAnswer(1, "granted"));
    expect(agent.core.role).toBe("candidate");
  });

  test.runIf(mechanism === "paxos")(
    "without a leader, a voter accepts any log, and reports the end of its own",
    () => {
      const cluster = woken().start();
      cluster.crash(cluster.agent(1));
      cluster.pass(400);
      const agent = cluster.agent(2);
      cluster.tell(agent, "a3", preVoteRequestOf(5));
      cluster.tell(agent, "a3", voteRequest(5));
      cluster.sync(agent);
      expect(cluster.wire.map(({ message }) => message)).toEqual([
        preVoteAnswerOf(preVoteRequestOf(5), "granted", 1, [1, 1]),
        voteAnswer(5, "granted", [1, 1]),
      ]);
    },
  );

  test("P6: election messages of another mechanism are ignored", () => {
    const cluster = woken();
    const [candidate, other] = cluster.agents;
    campaign(cluster, candidate!);
    for (const message of foreignMessages) cluster.tell(candidate!, "a2", message);
    expect(candidate!.core.role).toBe("follower");
    cluster.tell(candidate!, "a2", preVoteAnswerOf(candidate!.preVote, "granted"));
    cluster.sync(candidate!);
    cluster.wire = [];
    for (const message of foreignMessages) {
      cluster.tell(candidate!, "a2", message);
      cluster.tell(other!, "a1", message);
    }
    expect([candidate!.core.role, other!.core.term, cluster.wire]).toEqual(["candidate", 0, []]);
  });

  test("R11: while a leader is heard, requests of higher terms are ignored", () => {
    const cluster = woken().start();
    for (const agent of [cluster.agent(1), cluster.agent(2)]) {
      cluster.tell(agent, "a3", voteRequest(99, [50, 50]));
      cluster.tell(agent, "stranger", voteRequest(99, [50, 50]));
      expect(agent.core.term).toBe(1);
      const request = preVoteRequestOf(99, [50, 50]);
      cluster.tell(agent, "a3", request);
      expect(cluster.take(() => true).at(-1)?.message).toEqual(
        preVoteAnswerOf(request, "refused", 1, [1, 1]),
      );
    }
  });

  test("a pre-candidate that votes for another gives up its pre-vote", () => {
    const cluster = woken();
    const agent = cluster.agent(1);
    cluster.tell(agent, "a2", voteAnswer(3, "refused"));
    campaign(cluster, agent);
    cluster.tell(agent, "a2", voteRequest(3));
    cluster.tell(agent, "a3", preVoteAnswerOf(agent.preVote, "granted", 3));
    expect(agent.core).toMatchObject({ role: "follower", term: 3, votedFor: "a2" });
  });

  test("a candidate of an old term is told the current one", () => {
    const cluster = woken().start();
    cluster.tell(cluster.agent(2), "a3", voteRequest(0));
    cluster.sync(cluster.agent(2));
    expect(cluster.wire.at(-1)?.message).toEqual(voteAnswer(1, "refused", [1, 1]));
  });

  test("a late vote request of the current leader does not make its followers forget it", () => {
    const cluster = woken().start();
    const agent = cluster.agent(2);
    expect(agent.core.votedFor).toBe("a1");
    cluster.tell(agent, "a1", voteRequest(1));
    expect(agent.core.leader).toBe("a1");
  });

  test("an agent does not vote in a term whose leader it knows", () => {
    const cluster = woken({ voters: 5 });
    const agent = cluster.agent(5);
    cluster.tell(agent, "a1", { kind: "heartbeat", term: 3 as Term, commit: 0 as LogIndex, round: 1 });
    cluster.tell(agent, "a2", voteRequest(3, [9, 2]));
    expect(agent.core.votedFor).toBeUndefined();
  });

  test("R12: refusals of a majority end a candidacy; answers of other terms are ignored", () => {
    const cluster = woken();
    const agent = cluster.agent(1);
    campaign(cluster, agent);
    cluster.tell(agent, "a2", preVoteAnswerOf(agent.preVote, "granted"));
    cluster.sync(agent);
    cluster.tell(agent, "a2", voteAnswer(0, "granted"));
    cluster.tell(agent, "stranger", voteAnswer(1, "granted"));
    expect(agent.core.role).toBe("candidate");
    cluster.tell(agent, "a2", voteAnswer(1, "refused"));
    cluster.tell(agent, "a3", voteAnswer(1, "refused"));
    expect(agent.core.role).toBe("follower");
    cluster.tell(agent, "a3", voteAnswer(1, "granted"));
    expect(agent.core.role).toBe("follower");
  });

  test("a candidate follows a leader of its own or a higher term", () => {
    for (const term of [1, 4]) {
      const cluster = woken();
      const agent = cluster.agent(1);
      campaign(cluster, agent);
      cluster.tell(agent, "a2", preVoteAnswerOf(agent.preVote, "granted"));
      expect(agent.core.role).toBe("candidate");
      cluster.tell(agent, "a3", { kind: "heartbeat", term: term as Term, commit: 0 as LogIndex, round: 1 });
      expect([agent.core.role, agent.core.leader, agent.core.term]).toEqual(["follower", "a3", term]);
    }
  });

  test("R1, R99: a member that hears two leaders in one term stops", () => {
    const heartbeat = { kind: "heartbeat", term: 1 as Term, commit: 0 as LogIndex, round: 1 } as const;
    const cluster = woken().start();
    for (const agent of [cluster.agent(1), cluster.agent(3)]) {
      cluster.wire = [];
      cluster.tell(agent, "a2", heartbeat);
      const contradiction = { kind: "leaders", other: "a1", from: "a2", term: 1 };
      expect(agent.eventsOf("contradicted")).toMatchObject([{ contradiction }]);
      expect(cluster.wire).toEqual([]);
      expect([agent.core.leader, agent.core.deadline]).toEqual([undefined, never]);
    }
  });
});

describe("stepping down", () => {
  test("a higher term in any answer of a member deposes a leader; one of a non-member does not", () => {
    const answers = [
      { kind: "appendMatched", term: 8 as Term, matched: 1 as LogIndex },
      {
        kind: "appendRejected",
        term: 8 as Term,
        prevIndex: 0 as LogIndex,
        hintIndex: 0 as LogIndex,
        hintTerm: 0 as Term,
      },
      { kind: "heartbeatAnswer", term: 8 as Term, round: 1 },
      voteAnswer(8, "refused"),
      // The term in an answer to a ballot request matters only to the candidate.
      ...(mechanism === "raft" ? [preVoteAnswerOf(preVoteRequestOf(2), "refused", 8)] : []),
    ] as const;
    for (const answer of answers) {
      const cluster = woken().start();
      const leader = cluster.agent(1);
      cluster.tell(leader, "stranger", answer);
      expect(leader.core.role).toBe("leader");
      cluster.tell(leader, "a2", answer);
      expect([leader.core.role, leader.core.term, leader.core.leader]).toEqual(["follower", 8, undefined]);
    }
  });

  test("check-quorum: a leader steps down if a majority does not answer", () => {
    const cluster = woken({ voters: 5 }).start();
    const leader = cluster.agent(1);
    cluster.crash(cluster.agent(4));
    cluster.crash(cluster.agent(5));
    cluster.run(1000);
    expect(leader.core.role).toBe("leader");
    cluster.crash(cluster.agent(3));
    cluster.run(400);
    expect([leader.core.role, leader.core.term]).toEqual(["follower", 1]);
  });

  test("answers of learners do not count for check-quorum", () => {
    const cluster = woken({ voters: 3, learners: 2 }).start();
    cluster.crash(cluster.agent(2));
    cluster.crash(cluster.agent(3));
    cluster.run(400);
    expect(cluster.agent(1).core.role).toBe("follower");
  });

  test("R15: an agent with a higher term than its leader deposes it by its answers", () => {
    const cluster = woken().start();
    const stuck = cluster.agent(3);
    cluster.isolate(stuck);
    cluster.pass(400);
    cluster.tell(stuck, "a2", voteRequest(6));
    expect(stuck.core.term).toBe(6);
    cluster.heal();
    cluster.wire = [];
    cluster.tell(stuck, "a1", { kind: "heartbeat", term: 1 as Term, commit: 0 as LogIndex, round: 9 });
    expect(cluster.wire.at(-1)?.message).toMatchObject({ kind: "heartbeatAnswer", term: 6, round: 0 });
    cluster.run(1000);
    expect(cluster.leader?.core.term).toBeGreaterThan(6);
    expect(stuck.core.leader).toBe(cluster.leader?.id);
  });

  test("an agent that was paused restarts its election timer, since it has not read the leader's messages yet", () => {
    const cluster = woken().start();
    const sleeper = cluster.agent(2);
    cluster.pass((sleeper.core.deadline - cluster.now.monotonic) / 1000 + 151);
    cluster.wake(sleeper);
    expect(kinds(cluster)).not.toContain(kindOf.preVoteRequestOf);
    expect(sleeper.core.deadline).toBeGreaterThan(cluster.now.monotonic);
    wakeOnTime(cluster, sleeper);
    expect(kinds(cluster), "it campaigns in the end").toContain(kindOf.preVoteRequestOf);
  });

  test("a leader that was paused for longer than an election takes sends no heartbeat", () => {
    const cluster = woken().start();
    const leader = cluster.agent(1);
    cluster.pass(349);
    cluster.wake(leader);
    expect(leader.core.role, "no quorum has answered in time").toBe("follower");
    expect(cluster.wire).toEqual([]);
  });

  test("it steps down even if it first reads answers from before the pause", () => {
    const cluster = woken().start();
    const leader = cluster.agent(1);
    cluster.run(60);
    cluster.pass(400);
    for (const from of ["a2", "a3"]) {
      cluster.tell(leader, from, { kind: "heartbeatAnswer", term: 1 as Term, round: 1 });
    }
    cluster.wake(leader);
    expect(leader.core.role).toBe("follower");
  });

  test("after a short pause a leader continues, on the same heartbeat grid and without extra heartbeats", () => {
    const cluster = woken().start();
    const leader = cluster.agent(1);
    const due = leader.core.deadline;
    cluster.pass((due - cluster.now.monotonic) / 1000 + 120);
    cluster.wake(leader);
    expect(kinds(cluster)).toEqual(["heartbeat", "heartbeat"]);
    expect(leader.core.deadline).toBe(due + 150_000);
    cluster.wake(leader);
    expect(kinds(cluster), "nothing is sent too early").toHaveLength(2);
  });

  test("the leader of a group of one stays leader after any pause", () => {
    const cluster = new TestCluster({ voters: 1 });
    const agent = cluster.agent(1);
    cluster.wake(agent);
    cluster.settle();
    cluster.pass(100_000);
    cluster.wake(agent);
    expect([agent.core.role, agent.core.term]).toEqual(["leader", 1]);
    expect(agent.core.deadline).toBeGreaterThan(cluster.now.monotonic);
  });

  test("R90: the only voter is elected and stays leader, even if each sync takes longer than its timeout", () => {
    const cluster = new TestCluster({ voters: 1 });
    const agent = cluster.agent(1);
    agent.diskHangs = true;
    const syncSlowly = (): void => {
      const written = agent.records.length;
      cluster.run(400);
      cluster.sync(agent, written);
    };
    cluster.wake(agent);
    syncSlowly();
    expect([agent.core.role, agent.core.term]).toEqual(["leader", 1]);
    cluster.propose(agent, "x");
    syncSlowly();
    cluster.settle();
    expect([agent.core.role, agent.core.term, texts(agent.committed)]).toEqual(["leader", 1, ["x"]]);
  });

  test("without a leader and with a hanging disk, an agent starts no pre-vote", () => {
    const cluster = woken().start();
    const agent = cluster.agent(2);
    agent.diskHangs = true;
    cluster.propose(cluster.agent(1), "x");
    cluster.settle();
    cluster.crash(cluster.agent(1));
    for (let attempt = 0; attempt < 5; attempt++) {
      wakeOnTime(cluster, agent);
      cluster.wire = [];
    }
    wakeOnTime(cluster, agent);
    expect(kinds(cluster)).toEqual([]);
    agent.diskHangs = false;
    cluster.sync(agent);
    wakeOnTime(cluster, agent);
    expect(kinds(cluster)).toContain(kindOf.preVoteRequestOf);
  });
});

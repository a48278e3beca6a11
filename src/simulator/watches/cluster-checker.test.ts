/** Each check with a short history that violates it, and a similar one that does not. */
import { beforeEach, describe, expect, it } from "vitest";
import { concatBytes } from "../../core/bytes.ts";
import { encodeCommand, stampEntry, type Run } from "../../core/entry.ts";
import {
  agentId,
  logIndex,
  microsFromMs,
  term,
  type AgentId,
  type LogIndex,
  type Term,
  type Ticket,
} from "../../core/ids.ts";
import type { Role } from "../../core/boundary.ts";
import { enterJoint, leaveJoint, membersOf, planMembers, type Members } from "../../core/members.ts";
import { encodeMembers } from "../../log/fields.ts";
import type { LogPromise, LogRecord } from "../../log/messages.ts";
import { ClusterChecker } from "./cluster-checker.ts";
import { type CoreView } from "../agents/parts.ts";
import type { SimulatedMessage } from "../tracing/message-facts.ts";
import { violates } from "../../../test/support/violates.ts";

const names = [agentId("a"), agentId("b"), agentId("c")];

function run(first: number, terms: readonly number[], payload = 0): Run {
  const entries = terms.map((inTerm, at) => {
    const bytes = encodeCommand(
      { kind: "command", session: 1, sequence: first + at, unsettled: 1 },
      Uint8Array.of(payload),
    );
    stampEntry(bytes, 0, logIndex(first + at), term(inTerm), 0);
    return bytes;
  });
  return { first: logIndex(first), last: logIndex(first + terms.length - 1), bytes: concatBytes(entries) };
}

function membersRun(first: number, members: Members, inTerm = 1): Run {
  const header = { kind: "members", session: 0, sequence: 0, unsettled: 0 } as const;
  const bytes = encodeCommand(header, encodeMembers(members));
  stampEntry(bytes, 0, logIndex(first), term(inTerm), 0);
  return { first: logIndex(first), last: logIndex(first), bytes };
}

/** A core whose status the test sets. */
class Core implements CoreView {
  role: Role = "follower";
  term: Term = term(0);
  votedFor: AgentId | undefined;
  commitIndex: LogIndex = logIndex(0);
  appliedIndex: LogIndex = logIndex(0);
  readonly terms: number[] = [0];
  broken = false;
  get lastIndex(): LogIndex {
    return logIndex(this.terms.length - 1);
  }
  termAt(index: LogIndex): Term | undefined {
    return this.terms[index] as Term | undefined;
  }
  checkInvariants(): void {
    if (this.broken) throw new Error("a broken core");
  }
}

/** Three agents, their cores, and their records. */
class TestCluster {
  readonly checker: ClusterChecker;
  readonly cores = [new Core(), new Core(), new Core()];
  readonly #numbers = [0, 0, 0];

  constructor(joiners = 0) {
    this.checker = new ClusterChecker(names, joiners);
  }

  push(agent: number, ...records: readonly LogRecord[]): this {
    for (const record of records) {
      this.#numbers[agent]! += 1;
      this.checker.recordPushed(agent, record, this.#numbers[agent]!, 7);
      if (record.kind === "entries") {
        const core = this.cores[agent]!;
        core.terms.length = record.run.first;
        core.terms.push(...this.checker.mirrors[agent]!.pushed.terms.slice(record.run.first));
      }
    }
    return this;
  }

  sync(agent: number): this {
    this.checker.reportedDurable(agent, this.#numbers[agent]!);
    return this;
  }

  /** Puts entries of these terms, from index 1 on, on the disks of these agents. */
  entries(agents: readonly number[], terms: readonly number[]): this {
    for (const agent of agents) this.push(agent, { kind: "entries", run: run(1, terms) }).sync(agent);
    return this;
  }

  /** Puts votes of these agents for `agent` on their disks. */
  votes(agent: number, inTerm: number, voters: readonly number[] = [0, 1]): this {
    for (const voter of voters)
      this.push(voter, { kind: "hardState", term: term(inTerm), votedFor: names[agent]! }).sync(voter);
    return this;
  }

  step(agent: number, change: Partial<Pick<Core, "role" | "term" | "commitIndex">>): boolean {
    Object.assign(this.cores[agent]!, change);
    return this.checker.stepped(agent, this.cores[agent]!);
  }
}

let cluster: TestCluster;
beforeEach(() => {
  cluster = new TestCluster();
});

describe("election safety", () => {
  it("allows one leader per term", () => {
    cluster.votes(0, 1).step(0, { role: "leader", term: term(1) });
    cluster.step(0, { role: "leader", term: term(1) });
    cluster.votes(1, 2).step(1, { role: "leader", term: term(2) });
    expect(cluster.checker.elections).toBe(2);
  });

  it("finds two leaders of one term, even long after the first stepped down", () => {
    cluster.votes(0, 1).step(0, { role: "leader", term: term(1) });
    cluster.step(0, { role: "follower", term: term(3) });
    violates("electionSafety", () => cluster.step(1, { role: "leader", term: term(1) }));
  });
});

describe("one vote", () => {
  const vote = (votedFor: AgentId): LogRecord => ({ kind: "hardState", term: term(4), votedFor });

  it("counts once it is on disk; one that a crash lost does not", () => {
    cluster.push(0, vote(names[1]!));
    cluster.checker.recovered(0, [], [], 1);
    cluster.checker.recordPushed(0, vote(names[2]!), 1, 7);
    cluster.checker.reportedDurable(0, 1);
    expect(cluster.checker.mirrors[0]!.durable.vote).toBe("c");
  });

  it("finds a second vote in the same term", () => {
    cluster.push(0, vote(names[1]!)).sync(0);
    violates("oneVote", () => cluster.push(0, vote(names[2]!)).sync(0));
  });

  it("must not go to a candidate with an older log than the voter's", () => {
    const granted: LogPromise = { kind: "voteAnswer", term: term(4), granted: true };
    cluster.entries([0], [1, 3]).entries([1], [1, 1, 1]).entries([2], [1, 3]);
    cluster.votes(1, 4, [0, 1]).votes(2, 4, [2]);
    violates("upToDateVote", () => cluster.checker.promiseSent(0, "b", granted));
    cluster.votes(2, 5, [0, 2]);
    cluster.checker.promiseSent(0, "c", { ...granted, term: term(5) });
  });

  it("of an agent that has begun anew must not go to a candidate whose log lacks the agent's removal", () => {
    const granted: LogPromise = { kind: "voteAnswer", term: term(4), granted: true };
    cluster.entries([1], [1, 1, 1]).entries([2], [1, 3]);
    cluster.checker.beginsAnew(0, { term: term(3), index: logIndex(2) });
    cluster.votes(1, 4, [0, 1]);
    violates("upToDateVote", () => cluster.checker.sent(0, "b", granted));
    cluster.votes(2, 5, [0, 2]);
    cluster.checker.sent(0, "c", { ...granted, term: term(5) });
  });

  it("is pledged to a leader for no longer than the voter's disk says", () => {
    const answer = (ms: number): SimulatedMessage => {
      const pledge = microsFromMs(ms);
      return { kind: "heartbeatAnswer", term: term(4), round: 1, priority: 50, pledge };
    };
    cluster.push(0, { kind: "hardState", term: term(4), pledge: microsFromMs(100) });
    violates("promiseDurability", () => cluster.checker.sent(0, "b", answer(100)));
    cluster.sync(0).checker.sent(0, "b", answer(100));
    violates("promiseDurability", () => cluster.checker.sent(0, "b", answer(101)));
  });
});

describe("a read", () => {
  it("must not wait for an entry that may never be committed", () => {
    const answer = (index: number): SimulatedMessage => {
      const outcome = { kind: "index", index: logIndex(index) } as const;
      return { kind: "readAnswer", ticket: 1 as Ticket, outcome };
    };
    cluster
      .entries([0, 1], [1])
      .votes(0, 1)
      .step(0, { role: "leader", term: term(1), commitIndex: logIndex(1) });
    cluster.checker.sent(0, "b", answer(1));
    violates("readsEnd", () => cluster.checker.sent(0, "b", answer(2)));
  });
});

describe("an acknowledgement", () => {
  it("must match the leader's log", () => {
    const matched: LogPromise = { kind: "appendMatched", term: term(4), matched: logIndex(2) };
    cluster.entries([0, 1], [1, 1]).entries([2], [1, 3]);
    cluster.votes(0, 4, [0, 1, 2]).step(0, { role: "leader", term: term(4) });
    cluster.checker.promiseSent(1, "a", matched);
    violates("knownProgress", () => cluster.checker.promiseSent(2, "a", matched));
  });
});

describe("counting replicas", () => {
  it("commits nothing of an earlier term", () => {
    cluster
      .entries([0, 1, 2], [1, 1])
      .votes(0, 4)
      .step(0, { role: "leader", term: term(4) });
    violates("ownTerm", () => cluster.step(0, { commitIndex: logIndex(2) }));
  });
});

describe("log matching", () => {
  it("allows logs to differ in entries of different terms", () => {
    cluster.entries([0], [1, 1, 2]).entries([1], [1, 1, 3]);
  });

  it("finds different entries with the same index and term", () => {
    cluster.entries([0], [1, 1]);
    violates("logMatching", () => cluster.push(1, { kind: "entries", run: run(1, [1, 1], 9) }));
  });

  it("finds the same entry after different ones", () => {
    cluster.entries([0], [1, 3]);
    violates("logMatching", () => cluster.entries([1], [2, 3]));
  });
});

describe("commits", () => {
  it("need a quorum of disks", () => {
    cluster.entries([0, 1], [1]).votes(0, 1);
    expect(cluster.step(0, { role: "leader", term: term(1), commitIndex: logIndex(1) })).toBe(true);
    expect(cluster.checker.committed).toBe(1);
  });

  it("are too early while the entry is not yet durable on a second disk", () => {
    cluster
      .votes(0, 1)
      .entries([0], [1])
      .push(1, { kind: "entries", run: run(1, [1]) });
    violates("commitDurability", () =>
      cluster.step(0, { role: "leader", term: term(1), commitIndex: logIndex(1) }),
    );
  });

  it("don't count disks that hold another entry at the index", () => {
    cluster.votes(0, 2).entries([1, 2], [1]).entries([0], [2]);
    violates("commitDurability", () =>
      cluster.step(0, { role: "leader", term: term(2), commitIndex: logIndex(1) }),
    );
  });

  it("are never undone, and their entries never replaced on a disk", () => {
    cluster
      .votes(0, 1)
      .entries([0, 1], [1, 1])
      .step(0, { role: "leader", term: term(1), commitIndex: logIndex(2) });
    violates("commitDurability", () => cluster.step(0, { commitIndex: logIndex(1) }));
    violates("commitDurability", () => cluster.push(1, { kind: "entries", run: run(2, [3]) }));
  });

  it("don't bind a member that is still in an earlier term", () => {
    cluster.entries([0, 1, 2], [1]).votes(2, 3, [1, 2]);
    for (const agent of [1, 2]) cluster.push(agent, { kind: "entries", run: run(2, [3]) }).sync(agent);
    cluster.step(2, { role: "leader", term: term(3), commitIndex: logIndex(2) });
    cluster.push(0, { kind: "hardState", term: term(2) });
    cluster.push(0, { kind: "entries", run: run(1, [2]) });
    violates("commitDurability", () => cluster.push(1, { kind: "entries", run: run(1, [2]) }));
  });

  it("agree: a follower must not commit another entry than the leader did", () => {
    cluster
      .entries([0, 1], [1])
      .entries([2], [2])
      .votes(0, 1)
      .step(0, { role: "leader", term: term(1), commitIndex: logIndex(1) });
    violates("stateMachineSafety", () => cluster.step(2, { term: term(2), commitIndex: logIndex(1) }));
  });

  it("bind leaders of later terms, and not a delayed one of an earlier term", () => {
    cluster.votes(2, 2, [1, 2]).votes(0, 3);
    cluster.entries([0, 1], [1, 3]).step(0, { role: "leader", term: term(3), commitIndex: logIndex(2) });
    cluster.step(2, { role: "leader", term: term(2) });
    cluster.votes(2, 4, [1, 2]);
    violates("leaderCompleteness", () => cluster.step(2, { term: term(4) }));
  });
});

describe("members", () => {
  const founders = membersOf(names.slice(0, 2));
  const planned = planMembers(founders, { steps: [{ kind: "voter", id: names[2]! }] });
  if (planned.kind !== "members") throw new Error("a third voter can be planned");
  const joint = enterJoint(planned.members);

  beforeEach(() => {
    cluster = new TestCluster(1);
    cluster.votes(0, 1).entries([0, 1], [1]);
    cluster.step(0, { role: "leader", term: term(1), commitIndex: logIndex(1) });
  });

  it("commit by both quorums in a joint configuration", () => {
    cluster.push(0, { kind: "entries", run: membersRun(2, joint) }).sync(0);
    cluster.entries([2], [1]).push(2, { kind: "entries", run: membersRun(2, joint) });
    cluster.sync(2);
    violates("commitDurability", () => cluster.step(0, { commitIndex: logIndex(2) }));
    cluster.push(1, { kind: "entries", run: membersRun(2, joint) }).sync(1);
    cluster.checker.stepped(0, cluster.cores[0]!);
    expect(cluster.checker.members).toEqual(joint);
  });

  it("that don't vote don't count for a commit", () => {
    cluster.push(0, { kind: "entries", run: run(2, [1]) }).sync(0);
    cluster.entries([2], [1, 1]);
    violates("commitDurability", () => cluster.step(0, { commitIndex: logIndex(2) }));
  });

  it("are in force until their log entry is replaced", () => {
    cluster.push(1, { kind: "entries", run: membersRun(2, joint) });
    const { pushed } = cluster.checker.mirrors[1]!;
    expect(pushed.configuration.members).toEqual(joint);
    cluster.push(1, { kind: "entries", run: run(2, [3]) });
    expect(pushed.configuration.members).toEqual(founders);
  });

  it("must not change while the last change is uncommitted", () => {
    cluster.push(0, { kind: "entries", run: membersRun(2, joint) });
    violates("oneChange", () => cluster.push(0, { kind: "entries", run: membersRun(3, leaveJoint(joint)) }));
  });

  it("become voters only once most of the new voters have a log", () => {
    const replaced = { ...joint, outgoing: names.slice(0, 1), voters: names };
    const alone = new TestCluster(2).votes(0, 1, [0]).entries([0], [1]);
    alone.step(0, { role: "leader", term: term(1), commitIndex: logIndex(1) });
    const enter = (): unknown => alone.push(0, { kind: "entries", run: membersRun(2, replaced) });
    violates("votersAreReady", enter);
    alone.entries([1], [1]);
    expect(enter).not.toThrow();
  });

  it("elect only with a quorum of their own votes", () => {
    cluster.votes(1, 2, [1, 2]);
    violates("electionQuorum", () => cluster.step(1, { role: "leader", term: term(2) }));
  });

  it("elect a voter, or a removed voter that does not know of its removal", () => {
    cluster.votes(2, 2, [0, 1]);
    violates("electionQuorum", () => cluster.step(2, { role: "leader", term: term(2) }));
    const without = membersOf(names.slice(0, 1));
    cluster.push(1, { kind: "entries", run: membersRun(2, without) });
    cluster.votes(1, 3, [0]).step(1, { role: "leader", term: term(3) });
    cluster.votes(1, 4, [0]);
    cluster.push(0, { kind: "entries", run: membersRun(2, without) }).sync(0);
    cluster.step(0, { commitIndex: logIndex(2) });
    violates("electionQuorum", () =>
      cluster.step(1, { role: "leader", term: term(4), commitIndex: logIndex(2) }),
    );
  });

  it("elect a learner only if it has refused a pre-vote since it last followed a leader", () => {
    const withLearner = { ...membersOf(names.slice(0, 1)), learners: [names[2]!] };
    cluster.entries([2], [1]).push(2, { kind: "entries", run: membersRun(2, withLearner) });
    const leads = (inTerm: number) => () =>
      cluster.votes(2, inTerm, [0]).step(2, { role: "leader", term: term(inTerm) });
    const answer = (granted: boolean) =>
      cluster.checker.sent(2, "a", { kind: "preVoteAnswer", term: term(1), granted });
    answer(true);
    violates("electionQuorum", leads(2));
    answer(false);
    leads(3)();
    cluster.checker.sent(2, "a", { kind: "heartbeatAnswer", term: term(4), round: 1, priority: 50 });
    violates("electionQuorum", leads(5));
  });
});

describe("promises", () => {
  const matched = (index: number) =>
    ({ kind: "appendMatched", term: term(1), matched: logIndex(index) }) as const;

  it("are sent only once their content is on disk", () => {
    cluster.push(0, { kind: "hardState", term: term(1) }).entries([0], [1]);
    cluster.checker.promiseSent(0, "b", matched(1));
    violates("promiseDurability", () => cluster.checker.promiseSent(0, "b", matched(2)));
  });

  it("must not grant a vote that went to another candidate or is not yet written", () => {
    const answer = { kind: "voteAnswer", term: term(1), granted: true } as const;
    violates("promiseDurability", () => cluster.checker.promiseSent(0, "b", answer));
    cluster.push(0, { kind: "hardState", term: term(1), votedFor: names[1]! }).sync(0);
    cluster.checker.promiseSent(0, "b", answer);
    violates("promiseDurability", () => cluster.checker.promiseSent(0, "c", answer));
    violates("promiseDurability", () =>
      cluster.checker.promiseSent(0, "c", {
        kind: "voteRequest",
        term: term(1),
        lastIndex: logIndex(0),
        lastTerm: term(0),
      }),
    );
  });

  it("of an earlier term don't count any more", () => {
    cluster.push(0, { kind: "hardState", term: term(5) }).sync(0);
    cluster.checker.promiseSent(0, "b", matched(9));
  });
});

describe("restarts", () => {
  const state: LogRecord = { kind: "hardState", term: term(2), votedFor: names[1]! };

  it("may lose records that were not yet durable", () => {
    cluster
      .push(0, state)
      .sync(0)
      .push(0, { kind: "entries", run: run(1, [2]) });
    cluster.checker.recovered(0, [state], [7], 2);
    const core = Object.assign(new Core(), { term: term(2), votedFor: names[1] });
    cluster.checker.restarted(0, core);
  });

  it("must not miss a durable record", () => {
    cluster.push(0, state, state).sync(0);
    violates("journalDurability", () => cluster.checker.recovered(0, [state], [7], 2));
  });

  it("must not find a record that was never written", () => {
    cluster.push(0, state).sync(0);
    violates("journalDurability", () => cluster.checker.recovered(0, [state], [8], 2));
  });

  it("must not forget the term, the vote or the log", () => {
    cluster.push(0, state).sync(0);
    cluster.checker.recovered(0, [state], [7], 2);
    violates("recovery", () => cluster.checker.restarted(0, Object.assign(new Core(), { term: term(2) })));
    violates("recovery", () =>
      cluster.checker.restarted(0, Object.assign(new Core(), { term: term(1), votedFor: names[1] })),
    );
    const longer = Object.assign(new Core(), { term: term(2), votedFor: names[1] });
    longer.terms.push(2);
    violates("recovery", () => cluster.checker.restarted(0, longer));
  });
});

describe("states", () => {
  beforeEach(() => {
    cluster
      .votes(0, 1)
      .entries([0, 1], [1, 1])
      .step(0, { role: "leader", term: term(1), commitIndex: logIndex(2) });
  });

  it("apply every committed entry in order", () => {
    for (const agent of [0, 1])
      for (const index of [1, 2]) cluster.checker.applying(agent, run(index, [1]).bytes, 0);
    expect(cluster.checker.decided(2)).toMatchObject({ term: 1, session: 1, sequence: 2, kind: "command" });
  });

  it("skip and repeat no entry, and apply no uncommitted one", () => {
    violates("stateMachineSafety", () => cluster.checker.applying(0, run(2, [1]).bytes, 0));
    cluster.checker.applying(0, run(1, [1]).bytes, 0);
    violates("stateMachineSafety", () => cluster.checker.applying(0, run(1, [1]).bytes, 0));
    cluster.checker.applying(0, run(2, [1]).bytes, 0);
    violates("stateMachineSafety", () => cluster.checker.applying(0, run(3, [1]).bytes, 0));
  });

  it("apply the same entry on every agent", () => {
    violates("stateMachineSafety", () => cluster.checker.applying(2, run(1, [2]).bytes, 0));
    cluster.checker.applying(0, run(1, [1]).bytes, 0);
    violates("stateMachineSafety", () => cluster.checker.applying(1, run(1, [1], 5).bytes, 0));
  });
});

describe("bases", () => {
  const members = membersOf(names);
  const base = (index: number, inTerm: number, others = members): LogRecord => ({
    kind: "base",
    index: logIndex(index),
    term: term(inTerm),
    time: 0,
    members: others,
    snapshot: { digest: new Uint8Array(16), byteLength: 9 },
    hardState: { term: term(3), votedFor: names[1]! },
  });
  const durable = (agent: number): { last: number; base: number; terms: readonly number[] } =>
    cluster.checker.mirrors[agent]!.durable;

  beforeEach(() => {
    cluster.entries([0, 1], [1, 1, 2]).votes(0, 2);
    cluster.step(0, { role: "leader", term: term(2), commitIndex: logIndex(3) });
  });

  it("cover only committed entries", () => {
    violates("stateMachineSafety", () => cluster.push(2, base(4, 2)));
    violates("stateMachineSafety", () => cluster.push(2, base(3, 1)));
    cluster.push(2, base(3, 2));
  });

  it("have the members of the last entry that they cover", () => {
    const change = { steps: [{ kind: "removed", id: names[2]! }] } as const;
    const planned = planMembers(members, change);
    if (planned.kind === "fault") throw new Error(planned.fault);
    const fourth: LogRecord = { kind: "entries", run: membersRun(4, planned.members, 2) };
    for (const agent of [0, 1]) cluster.push(agent, fourth).sync(agent);
    cluster.step(0, { commitIndex: logIndex(4) });
    violates("snapshotMembers", () => cluster.push(2, base(3, 2, planned.members)));
    violates("snapshotMembers", () => cluster.push(2, base(4, 2)));
    cluster.push(2, base(3, 2), base(4, 2, planned.members));
  });

  it("may repeat a vote but not change it", () => {
    const vote: LogRecord = { kind: "hardState", term: term(3), votedFor: names[2]! };
    cluster.push(1, vote).sync(1);
    violates("oneVote", () => cluster.push(1, base(3, 2)).sync(1));
  });

  it("keep a log that contains their last entry, and replace any other", () => {
    cluster.push(0, { kind: "entries", run: run(4, [2]) }, base(3, 2)).sync(0);
    expect([durable(0).last, durable(0).base]).toEqual([4, 3]);
    cluster.entries([2], [1, 1, 1, 1]);
    cluster.push(2, base(3, 2)).sync(2);
    expect([durable(2).last, durable(2).base]).toEqual([3, 3]);
    expect(cluster.checker.mirrors[2]!.durable).toMatchObject({ term: 3, vote: "b" });
    cluster.push(2, { kind: "entries", run: run(4, [2]) }).sync(2);
    expect(durable(2).last).toBe(4);
  });

  it("keep a log whose records start after them", () => {
    const entries: LogRecord = { kind: "entries", run: run(3, [2, 2]) };
    cluster.checker.recovered(2, [entries, base(2, 1), base(3, 2)], [], 4);
    expect([durable(2).last, durable(2).base]).toEqual([4, 3]);
  });

  it("count as the entries that they cover when an agent is elected", () => {
    cluster.push(2, base(3, 2)).sync(2);
    cluster.votes(2, 4, [1, 2]).step(2, { role: "leader", term: term(4) });
  });

  it("must cover all committed entries when an agent is elected without a log", () => {
    cluster.push(2, base(2, 1)).sync(2).votes(2, 4, [1, 2]);
    violates("leaderCompleteness", () => cluster.step(2, { role: "leader", term: term(4) }));
  });

  it("restore a state, which continues with the next entry and never goes back", () => {
    cluster.checker.restored(2, 2);
    violates("stateMachineSafety", () => cluster.checker.applying(2, run(2, [1]).bytes, 0));
    cluster.checker.applying(2, run(3, [2]).bytes, 0);
    violates("stateMachineSafety", () => cluster.checker.restored(2, 3));
    violates("stateMachineSafety", () => cluster.checker.restored(1, 4));
    expect(cluster.checker.restores).toBe(1);
  });
});

describe("cores", () => {
  it("check their own invariants after every input, and their terms never decrease", () => {
    cluster.step(0, { term: term(3) });
    violates("recovery", () => cluster.step(0, { term: term(2) }));
    cluster.cores[1]!.broken = true;
    expect(() => cluster.step(1, {})).toThrow("a broken core");
  });
});

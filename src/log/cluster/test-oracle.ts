/** Checks invariants across all agents of a group in random runs. */
import { assert, type AgentId, type LogIndex, type Ticket } from "../../core/index.ts";
import {
  configurations,
  shown,
  type Entry,
  type Envelope,
  type TestAgent,
  type TestCluster,
} from "./test-cluster.ts";

/** Whether the first `count` entries of both exist and are equal. */
function agree(left: readonly Entry[], right: readonly Entry[], count: number): boolean {
  for (let at = 0; at < count; at++) {
    if (left[at] === undefined || left[at]?.term !== right[at]?.term || left[at]?.text !== right[at]?.text)
      return false;
  }
  return true;
}

export class Oracle {
  readonly cluster: TestCluster;
  readonly leaders = new Map<number, TestAgent>();
  readonly votes = new Map<string, AgentId>();
  readonly terms = new Map<TestAgent, number>();
  /** All committed entries, from index 1 on. */
  readonly decided: Entry[] = [];
  /** The term in which each was committed. */
  readonly #decidedIn: number[] = [];
  readonly reads = new Map<string, number>();
  /** The successors that were asked to campaign, and the term of their leader. */
  readonly campaignRequests = new Set<string>();
  /** When the pledge of each voter ends. */
  readonly pledged = new Map<AgentId, number>();
  readonly votesCast = new Set<string>();
  transfersSeen = 0;
  readsAnswered = 0;
  /** Parts of newer logs that candidates got. */
  takenOver = 0;
  electionsSeen = 0;

  constructor(cluster: TestCluster) {
    this.cluster = cluster;
    cluster.onSent = (sent) => this.#sent(sent);
  }

  #sent({ from, to, message }: Envelope): void {
    const sender = this.cluster.find(from);
    if (message.kind === "campaignNow") this.#campaignRequests(from, to, message.term);
    if (message.kind === "heartbeatAnswer" && message.pledge !== undefined) {
      this.pledged.set(from, this.cluster.now.monotonic + message.pledge);
    }
    if (message.kind === "voteRequest" || message.kind === "prepare") {
      this.#voted(sender, message.term, from);
      const isSuccessor = this.campaignRequests.has(`${from} in ${message.term - 1}`);
      assert(message.transfer !== true || isSuccessor, "R41: only a chosen successor sets `transfer`");
    }
    if (message.kind === "voteAnswer" || message.kind === "promised") {
      this.#voted(sender, message.term, message.granted ? to : undefined);
    }
    if (message.kind === "suffix") this.takenOver += 1;
    // A later leader may have replaced entries acknowledged to an earlier one.
    if (message.kind === "appendMatched" && message.term === sender.core.term) {
      assert(sender.durableLength >= message.matched, "R5: what is acknowledged is on disk");
    }
  }

  #campaignRequests(from: AgentId, to: AgentId, term: number): void {
    const { core, log } = this.cluster.find(from);
    assert(core.role === "leader" && core.term === term, "R40: only a leader transfers leadership");
    assert(core.status().successor === to, "R40: one successor at a time");
    assert(this.cluster.find(to).durableLength >= log.length, "R40: the successor has the whole log");
    this.campaignRequests.add(`${to} in ${term}`);
  }

  /** The agent claims to have voted for this candidate, perhaps itself, or for no one. */
  #voted({ id, durableHardState }: TestAgent, term: number, candidate: AgentId | undefined): void {
    assert(durableHardState.term >= term, "R3: the term is durable first");
    if (candidate === undefined) return;
    if (durableHardState.term === term)
      assert(durableHardState.votedFor === candidate, "R3: the vote is durable first");
    const key = `${id} in ${term}`;
    assert((this.votes.get(key) ?? candidate) === candidate, "R3: one vote a term");
    this.votes.set(key, candidate);
  }

  check(agent: TestAgent): void {
    if (agent.down) return;
    const { core } = agent;
    assert(core.term >= (this.terms.get(agent) ?? 0), "R2: terms never fall");
    this.terms.set(agent, agent.durableHardState.term);
    if (core.role === "leader") this.#leads(agent);
    this.#decides(agent);
  }

  /** Runs after every step, so a new vote was given in this step. */
  voted({ id, down, core: { term, votedFor } }: TestAgent): void {
    const vote = `${id} for ${votedFor} in ${term}`;
    if (down || votedFor === undefined || this.votesCast.has(vote)) return;
    this.votesCast.add(vote);
    const isFree = this.cluster.now.monotonic >= (this.pledged.get(id) ?? 0);
    assert(isFree || this.campaignRequests.has(`${votedFor} in ${term - 1}`), "R43: a pledge is kept");
  }

  #leads(agent: TestAgent): void {
    const { term } = agent.core;
    const known = this.leaders.get(term);
    assert(known === undefined || known === agent, "R1, P1: one leader a term");
    if (known !== undefined) return;
    this.leaders.set(term, agent);
    this.electionsSeen += 1;
    if (this.campaignRequests.has(`${agent.id} in ${term - 1}`)) this.transfersSeen += 1;
    // Late votes may elect a leader that lacks entries committed in later terms.
    const earlier = this.#decidedIn.filter((by) => by < term).length;
    assert(agree(agent.log, this.decided, earlier), "R18: a leader has all that was decided before its term");
  }

  #decides(agent: TestAgent): void {
    const { commitIndex, term } = agent.core;
    if (commitIndex <= this.decided.length) return;
    const news = agent.log.slice(this.decided.length, commitIndex);
    this.decided.push(...news);
    this.#decidedIn.push(...news.map(() => term));
  }

  /** Expensive, so not after every step. */
  checkAll(): void {
    const { agents } = this.cluster;
    for (const agent of agents) {
      if (agent.down) continue;
      const log = agent.log;
      this.#checkMembers(agent);
      assert(agent.core.lastIndex === log.length, "R20: the core has the log that it wrote");
      const { first } = agent.core.status();
      const isOfTerm = ({ term }: Entry, at: number): boolean =>
        agent.core.termAt((at + 1) as LogIndex) === (at + 2 < first ? undefined : term);
      assert(log.every(isOfTerm), "R20: the core has the terms that it wrote");
      const { committed, core } = agent;
      assert(agree(log, this.decided, core.commitIndex), "R19: all agents commit the same entries");
      assert(
        agree(committed, this.decided, committed.length),
        "R19: applied entries equal the committed ones",
      );
      for (const other of agents) {
        const theirs = other.log;
        const shared = log.findLastIndex((entry, at) => theirs[at]?.term === entry.term);
        assert(agree(theirs, log, shared + 1), "R17: log matching");
      }
    }
  }

  #checkMembers({ log, core, founding }: TestAgent): void {
    // Founding members are in no entry, so a new member learns them only from a snapshot.
    const founders = core.status().base > 0 ? this.cluster.members : founding;
    const newest = configurations(log).at(-1) ?? shown(founders);
    assert(shown(core.status().members) === newest, "R23: the newest configuration is in force");
    const decided = configurations(this.decided);
    const all = configurations(log).slice(0, -1);
    const areDecided = all.every((members, at) => members === decided[at]);
    assert(areDecided, "R24: all configurations but the newest are committed");
  }

  asked(agent: TestAgent, ticket: Ticket): void {
    const key = `${agent.id} ${ticket}`;
    // A ticket covers several reads; the latest needs the highest index.
    this.reads.set(key, this.decided.length);
  }

  answered(agent: TestAgent): void {
    for (const event of agent.events) {
      if (event.kind !== "readable") continue;
      const needed = this.reads.get(`${agent.id} ${event.ticket}`) ?? Number.POSITIVE_INFINITY;
      assert(agent.applied >= needed, "R14: a read sees all that was decided before it");
      this.readsAnswered += 1;
    }
    agent.events = [];
  }
}

/**
 * Goal: a removed agent that still runs does not count for a new member of its name (R102). Method: random runs in which
 * members are replaced again and again, amid partitions, stalls, snapshots and restarts. As between real agents, there is one
 * link for each name, and it checks only keys that are applied. The test knows who really sent each message.
 */
import { expect, test } from "vitest";
import { assert, Prng, type AgentId, type Members } from "../../core/index.ts";
import { decodeAnchor } from "../fields.ts";
import { changeOf, leads, TestCluster, type Envelope, type TestAgent } from "./test-cluster.ts";
import { Oracle } from "./test-oracle.ts";
import { seedsTo } from "../../../test/support/seeds.ts";

/** What surrounds a core. */
interface Host {
  readonly agent: TestAgent;
  /** Every byte of its key. Founders have 0. */
  readonly key: number;
  /** The peer under each name, and what has come from it but is not handled yet. */
  readonly links: Map<AgentId, { readonly peer: Host; readonly inputs: (() => void)[] }>;
  /** The votes that it got as a candidate. */
  votes: { readonly voter: Host; readonly term: number }[];
  /** The newest members that it has applied. They survive a restart. */
  known: { readonly index: number; readonly members: Members };
  /** Its side of the partition. */
  side: number;
  isApplying: boolean;
}

const keyBytes = (key: number): Uint8Array => new Uint8Array(32).fill(key);
const votesIn = ({ voters, outgoing }: Members, id: AgentId): boolean =>
  voters.includes(id) || outgoing.includes(id);
const isMember = (members: Members, id: AgentId): boolean =>
  votesIn(members, id) || members.learners.includes(id);

/** Whether its name belongs to another agent among these members. */
function isNamesake({ agent, key }: Host, members: Members): boolean {
  return (members.keys.get(agent.id)?.[0] ?? 0) !== key && isMember(members, agent.id);
}

function canLink(one: Host, other: Host): boolean {
  if (one.side !== other.side || one.agent.id === other.agent.id) return false;
  return !isNamesake(one, other.known.members) && !isNamesake(other, one.known.members);
}

class Namesakes {
  readonly prng: Prng;
  readonly cluster: TestCluster;
  readonly oracle: Oracle;
  /** Oldest first, so that a removed agent gets a free link before its successor. */
  readonly hosts: Host[] = [];
  replacements = 0;
  #startingKey = 0;

  constructor(seed: number) {
    const prng = (this.prng = new Prng(seed));
    const limits = { appendBytesMax: prng.pick([1, 1000]), logKeptBytesMax: 1, logHeldBytesMax: 64 };
    const keyOf = (): Uint8Array => keyBytes(this.#startingKey);
    this.cluster = new TestCluster({ seed, voters: prng.pick([3, 3, 4, 5]), limits, keyOf }).start();
    this.oracle = new Oracle(this.cluster);
    // The oracle's checks of messages take a name for one agent.
    this.cluster.onSent = () => {};
    for (const agent of this.cluster.agents) this.#add(agent, 0);
  }

  #add(agent: TestAgent, side: number): void {
    const known = { index: 0, members: agent.founding };
    this.hosts.push({
      agent,
      key: this.#startingKey,
      links: new Map(),
      votes: [],
      known,
      side,
      isApplying: true,
    });
  }

  /** Gives each agent one turn. */
  step(): void {
    const { cluster, prng } = this;
    cluster.pass(15);
    for (const host of this.hosts) {
      const { agent } = host;
      if (prng.chance(0.05)) this.#disturb(host);
      if (leads(agent) && prng.chance(0.3)) this.#change(host);
      if (agent.core.deadline <= cluster.now.monotonic) cluster.wake(agent);
      for (const { inputs } of host.links.values())
        if (prng.chance(0.8)) for (const input of inputs.splice(0)) input();
      if (prng.chance(0.8)) cluster.sync(agent);
      cluster.load(agent);
      if (host.isApplying || (leads(agent) && prng.chance(0.3))) this.#apply(host);
      this.#check(host);
      this.#relink(host);
    }
  }

  #disturb(host: Host): void {
    const { cluster, prng } = this;
    const { agent } = host;
    const dice = prng.between(0, 9);
    if (dice < 3) host.side = prng.pick([0, 0, 0, 1]);
    else if (dice < 6) host.isApplying = prng.chance(0.3);
    else if (dice === 6) this.#restart(host);
    else if (leads(agent) && dice < 9) cluster.transfer(agent, prng.between(1, cluster.agents.length));
    else if (dice < 9) cluster.step(agent, (core, out) => core.campaign(cluster.now, out));
    else if (agent.applied > agent.core.status().base) cluster.snapshots.take(agent);
  }

  #restart(host: Host): void {
    const { agent } = host;
    for (const { peer } of host.links.values()) this.#setLink(host, peer, "down");
    this.cluster.crash(agent, this.prng.between(0, agent.records.length - agent.durable));
    this.#startingKey = host.key;
    this.cluster.restart(agent);
    this.#apply(host);
  }

  /** Gives a free name to a new agent. Between two replacements, removes a member or deposes the leader. */
  #change(leader: Host): void {
    const { cluster, prng } = this;
    const { members } = leader.agent.core.status();
    const free = cluster.agents.find(({ id }) => !isMember(members, id));
    if (free === undefined) {
      if (members.next.length > 0 || members.outgoing.length > 0) return;
      if (members.keys.size > 0 && prng.chance(0.3)) return this.#depose(leader);
      // One that is cut off never hears of its removal.
      const absent = members.voters.find((id) => id !== leader.agent.id && !leader.links.has(id));
      cluster.change(leader.agent, `-${absent ?? prng.pick(members.voters)}`);
      return;
    }
    const change = {
      ...changeOf(`+${free.id}`),
      keys: new Map([[free.id, keyBytes(this.replacements + 1)]]),
    };
    const result = cluster.step(leader.agent, (core, out) => core.changeMembers(change, cluster.now, out));
    if (result.kind !== "accepted") return;
    this.#startingKey = this.replacements += 1;
    this.#add(cluster.replace(cluster.agents.indexOf(free) + 1), leader.side);
  }

  /** Cuts the leader off, and brings back those that missed its changes. */
  #depose(leader: Host): void {
    for (const host of this.hosts) host.side = host === leader ? 1 : 0;
  }

  #apply(host: Host): void {
    const { agent } = host;
    this.cluster.snapshots.restore(agent);
    while (agent.commits.length > 0) this.cluster.apply(agent);
    if (agent.applied <= host.known.index || agent.applied < agent.core.status().base) return;
    host.known = { index: agent.applied, members: decodeAnchor(agent.core.anchor())!.members };
  }

  #relink(host: Host): void {
    this.#send(host);
    for (const { peer } of host.links.values()) if (!canLink(host, peer)) this.#setLink(host, peer, "down");
    for (const peer of this.hosts) {
      const isFree = !host.links.has(peer.agent.id) && !peer.links.has(host.agent.id);
      if (isFree && canLink(host, peer)) this.#setLink(host, peer, "up");
    }
  }

  #setLink(one: Host, other: Host, state: "up" | "down"): void {
    const ends = [
      [one, other],
      [other, one],
    ] as const;
    for (const [{ links }, peer] of ends) {
      if (state === "up") links.set(peer.agent.id, { peer, inputs: [] });
      else links.delete(peer.agent.id);
    }
    for (const [host, peer] of ends) {
      this.cluster.tellLink(host.agent, peer.agent, state === "up");
      this.#send(host);
    }
  }

  /** Moves what this agent has just sent into its links. */
  #send(host: Host): void {
    const { agent, links } = host;
    const { wire, snapshots } = this.cluster;
    for (const { to, index } of agent.transfers.splice(0)) {
      const peer = links.get(to)?.peer;
      peer?.links
        .get(agent.id)!
        .inputs.push(() => snapshots.arrive(peer.agent, agent.id, agent.files.get(index)!));
      snapshots.report(agent, to, index, peer === undefined ? "failed" : "stored");
    }
    for (const sent of wire.splice(0)) {
      const peer = links.get(sent.to)?.peer;
      peer?.links.get(sent.from)!.inputs.push(() => this.#receive(peer, host, sent));
    }
  }

  #receive(host: Host, sender: Host, { from, message }: Envelope): void {
    const isVote = (message.kind === "voteAnswer" || message.kind === "promised") && message.granted;
    if (isVote && host.agent.core.role === "candidate")
      host.votes.push({ voter: sender, term: message.term });
    this.cluster.tell(host.agent, from, message);
  }

  #check(host: Host): void {
    const { core } = host.agent;
    this.oracle.check(host.agent);
    if (core.role === "follower" || core.role === "learner") return;
    const { members, peers } = core.status();
    assert(!isNamesake(host, members), "R102: no agent campaigns for its namesake");
    for (const { voter, term } of host.votes) {
      const counts = term === core.term && votesIn(members, voter.agent.id);
      assert(!counts || !isNamesake(voter, members), "R102: no agent votes for its namesake");
    }
    if (core.role !== "leader") return;
    host.votes = [];
    for (const { id, matched } of peers) {
      const { agent } = this.hosts.find((one) => one.agent.id === id && !isNamesake(one, members))!;
      // A later leader may have shortened its log.
      if (!isMember(members, id) || agent.core.term > core.term) continue;
      assert(agent.log.length >= matched, "R102: no agent acknowledges for its namesake");
    }
  }
}

function play(seed: number): Namesakes {
  try {
    const run = new Namesakes(seed);
    for (let step = 0; step < 200; step++) run.step();
    run.oracle.checkAll();
    return run;
  } catch (cause) {
    throw new Error(`seed ${seed}`, { cause });
  }
}

test("R102: under random faults, no removed agent counts for a new member of its name", () => {
  const runs = seedsTo(64).map((seed) => play(seed));
  const eventful = runs.filter(({ replacements, oracle }) => replacements > 1 && oracle.electionsSeen > 1);
  expect(eventful.length, "most runs replace members and leaders").toBeGreaterThan(runs.length / 2);
});

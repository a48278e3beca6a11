/**
 * Random runs that check the invariants. Each seed puts a group through lost, repeated and reordered messages, partitions,
 * power cuts in which any part of the unsynced records survives, hanging disks and paused processes. Snapshots are taken,
 * sent, delayed, repeated and lost at any moment, and journals return more than a restart needs. After each step the test
 * checks the agents' own invariants, and those across agents. In the end the faults stop, and the group must commit again and
 * have everything that was acknowledged.
 */
import { ok } from "node:assert/strict";
import { describe, expect, test } from "vitest";
import { allMembers, isJoint, Prng } from "../../core/index.ts";
import { configurations, TestCluster, texts, type ClusterOptions, type TestAgent } from "./test-cluster.ts";
import type { SnapshotFile } from "./test-agent.ts";
import { mechanism } from "./test-mechanism.ts";
import { Oracle } from "./test-oracle.ts";
import type { Shipment } from "./test-snapshots.ts";
import { playsAllSeeds } from "../../../test/support/seeds.ts";

class Chaos {
  readonly prng: Prng;
  readonly cluster: TestCluster;
  readonly oracle: Oracle;
  readonly loss: number;
  readonly repeat: number;
  readonly crashes: number;
  proposals = 0;
  /** No requests for a while, so that groups fall asleep. */
  isQuiet = false;
  sleeps = 0;
  readonly isChanging: boolean;
  readonly isBusy: boolean;
  readonly isLeasing: boolean;
  readsByLease = 0;
  /** Faults per step, and twice the rate at which all faults end. An election takes some hundred steps. */
  readonly trouble: number;
  /** Messages delivered in each step. */
  readonly deliveries: number;
  /** Probability per step of an action on snapshots. */
  readonly snapshots: number;
  /** Snapshots being written. A crash loses them. */
  writing: { readonly agent: TestAgent; readonly file: SnapshotFile }[] = [];
  restores = 0;

  constructor(seed: number, { options, isChanging = false, isBusy = false }: Group) {
    this.prng = new Prng(seed);
    this.isChanging = isChanging;
    this.isBusy = isBusy;
    this.isLeasing = options.leases !== undefined;
    this.deliveries = isBusy ? 20 : this.prng.pick([1, 3, 5]);
    const priorities = this.prng.chance(0.5)
      ? []
      : [1, 2, 3, 4, 5, 6, 7, 8].map(() => this.prng.pick([1, 50, 99]));
    this.cluster = new TestCluster({ ...options, seed, priorities });
    this.oracle = new Oracle(this.cluster);
    this.loss = this.prng.pick([0, 0.02, 0.2]);
    this.repeat = this.prng.pick([0, 0.05, 0.2]);
    this.crashes = this.prng.pick([0, 0.001, 0.004]);
    this.trouble = this.prng.pick([0.002, 0.006, 0.02]);
    this.snapshots = isBusy ? 1 : this.prng.pick([0, 0.05, 0.2]);
    this.cluster.snapshots.flow = false;
    for (const agent of this.cluster.agents) this.cluster.wake(agent);
  }

  step(): void {
    const { prng, cluster } = this;
    const agent = prng.pick(cluster.agents);
    if (cluster.options.hibernation !== undefined) this.#watch();
    if (prng.chance(this.trouble / 2)) this.#endFaults();
    // In quiet times, skip most actions, so that messages and time continue.
    const dice = this.isQuiet && !prng.chance(0.03) ? prng.between(200, 1000) / 1000 : prng.unit();
    if (dice < this.crashes) this.#power(agent);
    else if (dice < this.crashes + this.trouble) this.#disturb(agent);
    else if (dice < 0.19 && !this.isQuiet) this.#ask(agent, dice);
    else if (dice < 0.3) this.#sync(agent);
    else if (dice < 0.4) this.#applyOrLoad(agent);
    else if (dice < 0.5) this.#tick();
    else for (let count = 0; count < this.deliveries; count++) this.#deliver();
    if (prng.chance(this.snapshots)) this.#snapshot(agent);
    if (this.isBusy) this.#work();
    if (this.isLeasing && prng.chance(0.1)) this.#readAtLeaders();
    for (const one of cluster.agents) {
      this.oracle.check(one);
      this.oracle.voted(one);
      this.restores += one.eventsOf("restore").length;
      this.oracle.answered(one);
    }
  }

  #ask(agent: TestAgent, dice: number): void {
    if (dice < 0.12) this.#propose(agent);
    else if (dice < 0.16) this.#read(agent);
    else if (dice < 0.165) this.#transfer();
    else if (this.isChanging) this.#change(this.cluster.leader ?? agent);
  }

  #work(): void {
    const { prng, cluster } = this;
    if (prng.chance(0.2)) this.#tick();
    for (const agent of cluster.agents) {
      if (agent.core.role === "leader" && prng.chance(0.2)) this.#propose(agent);
      if (prng.chance(0.5)) this.#sync(agent);
      if (prng.chance(0.5)) this.#applyOrLoad(agent);
    }
  }

  /** What the drivers do for sleeping groups, sometimes late. */
  #watch(): void {
    const { prng, cluster } = this;
    if (prng.chance(0.001)) this.#changePace();
    const agent = prng.pick(cluster.agents);
    const { hibernation } = agent.core;
    if (!agent.running || hibernation === undefined) return;
    this.sleeps += 1;
    const hears = (peer: TestAgent): boolean => peer.running && !cluster.cut.has(`${peer.id}>${agent.id}`);
    const gone = hibernation.present.map((id) => cluster.find(id)).find((peer) => !hears(peer));
    const back = cluster.agents.find((peer) => !hibernation.present.includes(peer.id) && hears(peer));
    if (gone !== undefined && prng.chance(0.1)) cluster.tellLink(agent, gone, false);
    else if (back !== undefined && prng.chance(0.1)) cluster.tellLink(agent, back, true);
  }

  #changePace(): void {
    this.isQuiet = !this.isQuiet;
    if (this.isQuiet) this.#endFaults();
  }

  #endFaults(): void {
    const { cluster } = this;
    cluster.heal();
    for (const agent of cluster.agents) {
      agent.diskHangs = false;
      agent.asleep = false;
      if (agent.down) this.#restart(agent);
    }
  }

  /** The journal may return records from an earlier `neededFrom`. */
  #restart(agent: TestAgent): void {
    const { prng, cluster } = this;
    // Leases are an option, so a restart may change it.
    if (this.isLeasing && prng.chance(0.2)) cluster.leases = cluster.agents.map(() => prng.chance(0.8));
    cluster.restart(agent, prng.chance(0.5) ? agent.needed.at(-1) : prng.pick(agent.needed));
  }

  #power(agent: TestAgent): void {
    if (agent.down) {
      this.#restart(agent);
      return;
    }
    this.writing = this.writing.filter((one) => one.agent !== agent);
    this.cluster.crash(agent, this.prng.between(0, agent.records.length - agent.durable));
  }

  #snapshot(agent: TestAgent): void {
    const { prng } = this;
    const { snapshots } = this.cluster;
    const dice = prng.unit();
    if (dice < 0.3) this.#take(agent);
    else if (dice < 0.5) snapshots.ship(agent);
    else if (dice < 0.7) snapshots.restore(agent);
    else if (dice < 0.75) snapshots.removeFiles(agent);
    else if (snapshots.underWay.length > 0) this.#land(prng.pick(snapshots.underWay));
  }

  /** Starts a snapshot, or ends the one in progress, which may fail. */
  #take(agent: TestAgent): void {
    if (!agent.running || agent.applied === 0 || agent.applied < agent.core.status().base) return;
    const { snapshots } = this.cluster;
    const begun = this.writing.find((one) => one.agent === agent);
    this.writing = this.writing.filter((one) => one !== begun);
    if (begun === undefined) this.writing.push({ agent, file: snapshots.freeze(agent) });
    else if (this.prng.chance(0.9)) snapshots.store(agent, begun.file);
  }

  /** A transfer ends or fails, or the snapshot arrives but the sender never learns of it. */
  #land(shipment: Shipment): void {
    const { snapshots } = this.cluster;
    const { from, to, file } = shipment;
    const receiver = this.cluster.find(to);
    const dice = this.prng.unit();
    if (dice < 0.2) snapshots.report(this.cluster.find(from), to, file.snapshot.index, "failed");
    else if (dice > 0.4) snapshots.land(shipment);
    else if (receiver.running) snapshots.arrive(receiver, from, file);
  }

  #disturb(agent: TestAgent): void {
    const { prng, cluster } = this;
    const dice = prng.between(0, 5);
    if (dice === 0) cluster.isolate(agent);
    else if (dice === 1) cluster.cut.add(`${agent.id}>${prng.pick(cluster.agents).id}`);
    else if (dice === 2) cluster.heal();
    else if (dice === 3) agent.asleep = !agent.asleep;
    else if (dice === 4) agent.diskHangs = !agent.diskHangs;
    else if (agent.running) {
      const peer = prng.pick(cluster.agents).id;
      cluster.step(agent, (core, out) => core.linkChanged(peer, prng.chance(0.5), cluster.now, out));
    }
  }

  #propose(agent: TestAgent): void {
    if (!agent.running) return;
    const count = this.prng.between(1, 3);
    const batch = Array.from({ length: count }, () => `c${(this.proposals += 1)}`);
    this.cluster.propose(agent, ...batch);
  }

  #read(agent: TestAgent): void {
    if (!agent.running) return;
    const result = this.cluster.step(agent, (core, out) => {
      const answer = core.read(this.cluster.now, out);
      if (answer.kind === "ticket") this.oracle.asked(agent, answer.ticket);
      // In a group of one, everything is confirmed at once.
      const isConfirmed = out.events.toArray().some(({ kind }) => kind === "readable");
      if (isConfirmed && core.status().peers.length > 0) this.readsByLease += 1;
      return answer;
    });
    ok(["ticket", "notLeader", "overloaded"].includes(result.kind), result.kind);
  }

  /** Every agent that believes it leads may have a lease. */
  #readAtLeaders(): void {
    for (const agent of this.cluster.agents) if (agent.core.role === "leader") this.#read(agent);
  }

  /** Changes up to three members at once; sometimes one of them is new. */
  #change(agent: TestAgent): void {
    const { prng, cluster } = this;
    if (!agent.running) return;
    if (cluster.agents.length < agentsMax && prng.chance(0.2)) cluster.join();
    const steps = Array.from({ length: prng.between(1, 3) }, () => {
      return `${prng.pick(["+", "+", "~", "-"])}${prng.pick(cluster.agents).id}`;
    });
    const result = cluster.change(agent, steps.join(" "));
    ok(["accepted", "busy", "notLeader", "notReady", "badChange"].includes(result.kind), result.kind);
  }

  /** Asks a leader to transfer leadership, to any member or to the best. */
  #transfer(): void {
    const { leader } = this.cluster;
    if (leader === undefined) return;
    const to = this.prng.chance(0.6) ? this.prng.between(1, this.cluster.agents.length) : undefined;
    const { kind } = this.cluster.transfer(leader, to);
    expect(["accepted", "busy", "notReady"]).toContain(kind);
  }

  #sync(agent: TestAgent): void {
    if (!agent.running || agent.diskHangs || agent.durable === agent.records.length) return;
    this.cluster.sync(agent, this.prng.between(agent.durable + 1, agent.records.length));
  }

  #applyOrLoad(agent: TestAgent): void {
    if (this.prng.chance(0.3)) this.cluster.load(agent);
    else this.cluster.apply(agent);
  }

  #tick(): void {
    const { cluster, prng } = this;
    cluster.pass(prng.chance(0.004) ? 400 : prng.between(1, 12));
    for (const agent of prng.shuffled(cluster.agents)) {
      if (agent.running && agent.core.deadline <= cluster.now.monotonic) cluster.wake(agent);
    }
  }

  #deliver(): void {
    const { cluster, prng } = this;
    if (cluster.wire.length === 0) return;
    // Mostly in order, so that pipelining works; sometimes any.
    const position = prng.chance(0.7) ? 0 : prng.between(0, cluster.wire.length - 1);
    const [sent] = cluster.wire.splice(position, 1);
    if (sent === undefined || prng.chance(this.loss)) return;
    if (prng.chance(this.repeat)) cluster.wire.push(sent);
    cluster.deliver(sent);
    if (cluster.wire.length > 400) cluster.wire.splice(prng.between(0, 300), 50);
  }

  /** The faults end, and the group must work again. */
  recover(): void {
    const { cluster } = this;
    cluster.snapshots.flow = true;
    this.#endFaults();
    const before = this.oracle.decided.length;
    cluster.run(3000);
    const leader = cluster.leader;
    expect(leader, "a healed group has a leader").toBeDefined();
    cluster.propose(leader!, "last");
    cluster.run(200);
    const { members } = leader!.core.status();
    expect(isJoint(members), "R27: a change that was begun is finished").toBe(false);
    for (const agent of cluster.agents) {
      this.oracle.check(agent);
      if (!allMembers(members).has(agent.id)) continue;
      expect(texts(agent.committed).at(-1), "every member applies what is committed now").toBe("last");
    }
    this.oracle.checkAll();
    expect(this.oracle.decided.length).toBeGreaterThan(before);
  }
}

function play(seed: number, steps: number, group: Group): Chaos {
  const chaos = new Chaos(seed, group);
  for (let step = 0; step < steps; step++) {
    chaos.step();
    if (step % 100 === 99) chaos.oracle.checkAll();
  }
  chaos.recover();
  return chaos;
}

const small = {
  appendBytesMax: 200,
  inFlightAppendsMax: 3,
  inFlightBytesMax: 500,
  uncommittedBytesMax: 4000,
  applyBytesMax: 300,
  logTailBytesMax: 600,
  logKeptBytesMax: 1,
  logHeldBytesMax: 400,
};

const hibernation = { quietBeats: 1, renewalMs: 500 };

/** Seeds for each setup of a group; more in continuous integration. The simulator plays many others, `npm run soak` without end. */
const runs = playsAllSeeds ? 8 : 3;

/** The number of agents with changing members. Not all are members at the same time. */
const agentsMax = 7;

interface Group {
  readonly name: string;
  readonly options: ClusterOptions;
  readonly isChanging?: boolean;
  /** Commits many entries while one member lags. */
  readonly isBusy?: boolean;
}

const groups: readonly Group[] = [
  { name: "three voters", options: { voters: 3 } },
  { name: "three voters with tiny windows and tails", options: { voters: 3, limits: small } },
  {
    name: "five voters",
    options: { voters: 5, limits: { ...small, logKeptBytesMax: 300, logHeldBytesMax: 900 } },
  },
  { name: "four voters and a learner", options: { voters: 4, learners: 1 } },
  { name: "one voter", options: { voters: 1, limits: small } },
  { name: "two voters", options: { voters: 2 } },
  { name: "three voters that sleep when idle", options: { voters: 3, hibernation } },
  {
    name: "four voters and a learner that sleep when idle",
    options: { voters: 4, learners: 1, hibernation },
  },
  { name: "three voters under load", options: { voters: 3, limits: small }, isBusy: true },
  {
    name: "four voters and a learner under load",
    options: { voters: 4, learners: 1, limits: small },
    isBusy: true,
  },
  {
    name: "members that come and go under load",
    options: { voters: 3, learners: 1, limits: small },
    isBusy: true,
    isChanging: true,
  },
  { name: "one voter, and others that come and go", options: { voters: 1 }, isChanging: true },
  { name: "three voters that come and go", options: { voters: 3, limits: small }, isChanging: true },
  {
    name: "members that come and go and sleep when idle",
    options: { voters: 3, learners: 2, hibernation },
    isChanging: true,
  },
  { name: "three voters that read by lease", options: { voters: 3, leases: "all" } },
  {
    name: "members that come and go, sleep when idle and read by lease",
    options: { voters: 3, learners: 1, leases: "all", hibernation },
    isChanging: true,
  },
  {
    name: "members that come and go under load and read by lease",
    options: { voters: 3, learners: 1, limits: small, leases: "all" },
    isBusy: true,
    isChanging: true,
  },
  {
    name: "thrifty members that come and go under load",
    options: {
      voters: 3,
      learners: 1,
      limits: small,
      hibernation,
      thrift: { deferralMsMax: 50, steadyAfterMs: 0 },
    },
    isBusy: true,
    isChanging: true,
  },
  // Whatever their sizes, every election quorum intersects every write quorum.
  {
    name: "five voters, two of whom decide and four elect",
    options: { voters: 5, quorums: { replicationQuorum: 2, electionQuorum: 4 } },
  },
  {
    name: "members that come and go, two of whom decide",
    options: { voters: 4, leases: "all", quorums: { replicationQuorum: 2, electionQuorum: 3 } },
    isChanging: true,
  },
];

describe("under random faults", () => {
  const seen = {
    elections: 0,
    transfers: 0,
    takenOver: 0,
    reads: 0,
    readsByLease: 0,
    decided: 0,
    sleeps: 0,
    configurations: 0,
  };
  const snapshots = { restored: 0, entriesGone: 0 };
  for (const [position, group] of groups.entries()) {
    const { name } = group;
    test(`${name}: R1 R2 R3 R5 R14 R17 R18 R19 R20 R23 R24 R31 R33 R40 R41 R43 R44 R53 R54 hold in every run, and it recovers`, () => {
      for (let run = 0; run < runs; run++) {
        const seed = position * 1000 + run;
        try {
          const { oracle, cluster, sleeps, restores, readsByLease } = play(seed, 2500, group);
          seen.configurations += configurations(oracle.decided).length;
          seen.sleeps += sleeps;
          seen.elections += oracle.electionsSeen;
          seen.transfers += oracle.transfersSeen;
          seen.takenOver += oracle.takenOver;
          seen.reads += oracle.readsAnswered;
          seen.readsByLease += readsByLease;
          seen.decided += oracle.decided.length;
          snapshots.restored += restores;
          for (const { core } of cluster.agents) snapshots.entriesGone += core.status().first - 1;
        } catch (cause) {
          throw new Error(`seed ${seed} of ${name}`, { cause });
        }
      }
    }, 240_000);
  }

  test("the runs covered elections, transfers, commits, reads, sleep and membership changes", () => {
    expect(seen.elections).toBeGreaterThan(50 * runs);
    expect(seen.takenOver > 6 * runs, "a Raft leader never lacks entries").toBe(mechanism === "paxos");
    expect(seen.transfers).toBeGreaterThan(6 * runs);
    expect(seen.decided).toBeGreaterThan(1800 * runs);
    expect(seen.reads).toBeGreaterThan(120 * runs);
    expect(seen.readsByLease).toBeGreaterThan(12 * runs);
    expect(seen.sleeps).toBeGreaterThan(25 * runs);
    expect(seen.configurations).toBeGreaterThan(25 * runs);
  });

  test("they compacted logs and replaced states by snapshots", () => {
    expect(snapshots.restored).toBeGreaterThan(6 * runs);
    expect(snapshots.entriesGone).toBeGreaterThan(1200 * runs);
  });
});

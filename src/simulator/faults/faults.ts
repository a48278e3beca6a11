/**
 * Injects the faults of a run: crashes, pauses, broken links, disk and clock faults. They come at random or from a scenario. In the
 * end at least a quorum recovers for good; the other agents keep their faults or get worse ones.
 */
import type { Prng } from "../../core/prng.ts";
import { neededOf } from "../../core/quorum.ts";
import type { StopReason, SimulatedAgent } from "../agents/agent.ts";
import { DiskFaults } from "./disk-faults.ts";
import { LinkFaults } from "./link-faults.ts";
import { happens, lastsOr } from "./recurring.ts";
import { Repairs } from "../agents/repairs.ts";
import type { Stage } from "../stage.ts";
import { TimeFaults } from "./time-faults.ts";
import { leaderOf, type FaultSchedule } from "./fault-schedule.ts";

/** How often a crash hits the leader on purpose, since that leaves more work half done. */
const leaderShare = 0.4;
/** The roles that a change gives to agents, with their frequencies. */
const memberKinds = ["voter", "voter", "voter", "learner", "removed", "removed"] as const;

/** Delay of faults after a bad moment, and how many one moment may get. */
const momentMicros = [0, 1000, 20_000] as const;
const faultsPerMoment = [1, 1, 2, 4] as const;

export class Faults {
  readonly links: LinkFaults;
  readonly disks: DiskFaults;
  readonly #stage: Stage;
  readonly #time: TimeFaults;
  readonly #repairs: Repairs;
  /** Selects the bad moments. */
  readonly #momentPrng: Prng;
  /** What may happen in a bad moment. */
  readonly #momentFaults: readonly ((agent: SimulatedAgent) => void)[];
  /** Agents that restart after a crash. */
  #recovering: readonly SimulatedAgent[];
  /** Agents with an unanswered membership change, and their number of crashes when they were asked. */
  readonly #asked = new Set<{ readonly agent: SimulatedAgent; readonly crashes: number }>();

  constructor(stage: Stage) {
    this.#stage = stage;
    this.#recovering = stage.agents;
    this.links = new LinkFaults(stage);
    this.disks = new DiskFaults(stage, this);
    this.#time = new TimeFaults(stage);
    this.#repairs = new Repairs(stage);
    this.#momentPrng = stage.prng.fork();
    this.#momentFaults = [
      (agent) => this.crashFor(agent, "kill"),
      (agent) => this.crashFor(agent, "powerFailure"),
      (agent) => this.#pauseFor(agent, "process", 0.3),
      (agent) => this.links.isolate(agent),
      (agent) => this.#time.stallLoop(agent),
      (agent) => this.disks.hangFor(agent),
      (agent) => this.disks.fail(agent),
      (agent) => this.#takeSnapshot(agent),
      () => this.#takeSnapshot(leaderOf(this.#agents)),
      (agent) => this.#campaign(agent),
      () => this.#transfer(),
      // With fixed members a quorum of the founders must remain in the end.
      ...(happens(stage.options.memberChanges) ? [() => this.#changeMembers()] : []),
    ];
  }

  get #agents(): readonly SimulatedAgent[] {
    return this.#stage.agents;
  }

  get #schedule(): FaultSchedule {
    return this.#stage.faultSchedule;
  }

  get counts(): FaultSchedule["counts"] {
    return this.#schedule.counts;
  }

  /** Whether a requested membership change has no answer yet. */
  get areMembersChanging(): boolean {
    return [...this.#asked].some(({ agent, crashes }) => agent.crashes === crashes);
  }

  /** Members that have found damage and don't vote again yet. */
  get underRepair(): readonly SimulatedAgent[] {
    return this.#repairs.underWay;
  }

  start(): void {
    const { crashes, pauses, campaigns, transfers, memberChanges, suspensions, snapshotsByHand } =
      this.#stage.options;
    const schedule = this.#schedule;
    schedule.recur("crashes", crashes, () => this.#crashOne());
    schedule.recur("pauses", pauses, () => this.#pauseOne("process", pauses.lastsSeconds));
    schedule.recur("suspensions", suspensions, () => this.#pauseOne("machine", suspensions.lastsSeconds));
    schedule.recur("campaigns", campaigns, () => this.#campaign(schedule.one("running")));
    schedule.recur("transfers", transfers, () => this.#transfer());
    schedule.recur("memberChanges", memberChanges, () => this.#changeMembers());
    schedule.recur("snapshotsByHand", snapshotsByHand, () => this.#takeSnapshot(schedule.one("running")));
    this.links.start();
    this.disks.start();
    this.#time.start();
  }

  /**
   * The state of an agent has just changed: it was elected, began to receive a snapshot, got other members. Faults at random times
   * seldom hit such moments, so we may inject some. The agent is in the middle of a turn, so they come a little later.
   */
  stateChanged(agent: SimulatedAgent): void {
    const { badMoments } = this.#stage.options;
    const prng = this.#momentPrng;
    if (badMoments === 0 || this.#schedule.isOver) return;
    const isRunning = (): boolean => agent.condition === "running";
    // Cut off an agent that rejoins while its log still shows it as a voter: it must not campaign then (R97).
    if (agent.mirror.votesBeforeRemoval(agent.name) && prng.chance(0.5))
      this.#schedule.atMoment(0, isRunning, () => this.links.isolate(agent));
    if (!prng.chance(badMoments)) return;
    for (let left = prng.pick(faultsPerMoment); left > 0; left--) {
      this.#schedule.atMoment(prng.pick(momentMicros), isRunning, () => {
        this.counts.badMoments += 1;
        this.#schedule.prng.pick(this.#momentFaults)(agent);
      });
    }
  }

  /**
   * An agent's disk failed and ended it: it restarts as after a crash, unless a scenario does that. Or the agent found damage at its
   * start: we repair it, or kill it if this run has no repairs.
   */
  ended(agent: SimulatedAgent, why: StopReason): void {
    const { diskFaults } = this.#stage.options;
    if (why === "damageFound") {
      this.#stage.trace?.write("damageFound", agent.name);
      if (diskFaults.damage.repaired) this.#repairs.begin(agent);
      else agent.crash("kill");
      return;
    }
    this.counts.diskFailures += 1;
    this.#stage.trace?.write("diskFailure", agent.name);
    // A sync that a scenario made fail may end after its last line.
    if (this.disks.areRandom || this.#schedule.isOver)
      this.#restartLater(agent, lastsOr(diskFaults.failures, 0.5));
  }

  /** Ends the faults. Returns the agents that stay healthy from then on: a quorum, or all except those with damage that is not repaired. */
  end(): readonly SimulatedAgent[] {
    const { healing, diskFaults, transfers, quorums } = this.#stage.options;
    // The target may be an agent that does not recover.
    if (happens(transfers)) this.#transfer();
    this.#schedule.isOver = true;
    const sound = this.#agents.filter((agent) => agent.damage === "none" || diskFaults.damage.repaired);
    const well =
      healing !== "quorum"
        ? sound
        : this.#schedule.prng.shuffled(sound).slice(0, neededOf(this.#agents.length, quorums));
    this.#recovering = well;
    for (const agent of this.#agents) if (!well.includes(agent)) this.#worsen(agent);
    const hub = healing === "hub" ? this.#schedule.prng.pick(well) : undefined;
    const isLinked = (from: SimulatedAgent, to: SimulatedAgent): boolean =>
      hub === undefined || from === hub || to === hub;
    for (const from of well) for (const to of well) this.links.cut(from, to, !isLinked(from, to));
    this.#stage.network.calm();
    for (const agent of well) {
      this.disks.restoreDisks(agent);
      this.resume(agent);
      if (agent.condition === "down") this.restart(agent);
    }
    return well;
  }

  /**
   * A permanent fault: the agent is down, cut off in one or both directions, or keeps its state with all links restored. It has the same
   * links to all healthy agents: otherwise it could lead some of them, and Raft has no way around that for the others. Between two
   * agents that stay broken, the fate of the later one sets the links.
   */
  #worsen(agent: SimulatedAgent): void {
    const fate = this.#schedule.prng.pick(["down", "deaf", "mute", "cutOff", "asItIs"] as const);
    this.#stage.trace?.write("worsen", agent.name, { fate });
    if (fate === "down" && agent.condition !== "down") agent.crash("powerFailure");
    for (const other of this.#agents) {
      this.links.cut(other, agent, fate === "deaf" || fate === "cutOff");
      this.links.cut(agent, other, fate === "mute" || fate === "cutOff");
    }
  }

  // ── faults by chance or by a scenario ──

  /** A process that is down can't be killed again, but its machine can still lose power. */
  crash(agent: SimulatedAgent, how: "kill" | "powerFailure"): void {
    if (how === "kill" && agent.condition === "down") return;
    this.counts.crashes += 1;
    this.#stage.trace?.write("crash", agent.name, { how });
    agent.crash(how);
    this.links.notifyOthers(agent, false);
  }

  restart(agent: SimulatedAgent): void {
    agent.start();
    this.links.notifyOthers(agent, true);
  }

  pause(agent: SimulatedAgent, what: "process" | "machine"): void {
    if (agent.condition !== "running") return;
    this.counts.pauses += 1;
    this.#stage.trace?.write("pause", agent.name, { what });
    agent.pause(what);
  }

  resume(agent: SimulatedAgent): void {
    if (agent.condition !== "paused") return;
    this.#stage.trace?.write("resume", agent.name);
    agent.resume();
  }

  /** Shortcuts for scenarios. Scripts written as functions for an earlier release use them too. */
  readonly hangDisk: DiskFaults["hang"] = (agent, micros) => this.disks.hang(agent, micros);
  readonly rot: DiskFaults["rot"] = (agent) => this.disks.rot(agent);
  readonly partition: LinkFaults["partition"] = (linked) => this.links.partition(linked);
  readonly setLost: LinkFaults["setLost"] = (from, to, isLost) => this.links.setLost(from, to, isLost);
  readonly heal: LinkFaults["heal"] = () => this.links.heal();

  // ── processes ──

  #crashOne(): void {
    const { prng } = this.#schedule;
    const leader = prng.chance(leaderShare) ? leaderOf(this.#agents) : undefined;
    const agent = leader ?? this.#schedule.one("running") ?? this.#schedule.one("paused");
    if (agent !== undefined) this.crashFor(agent, prng.chance(0.5) ? "kill" : "powerFailure");
  }

  /** Crashes an agent, which restarts later. */
  crashFor(agent: SimulatedAgent, how: "kill" | "powerFailure"): void {
    this.crash(agent, how);
    this.#restartLater(agent, lastsOr(this.#stage.options.crashes, 0.5));
  }

  #restartLater(agent: SimulatedAgent, meanSeconds: number): void {
    this.#schedule.after(meanSeconds, () => {
      if (agent.condition === "down" && this.#recovering.includes(agent)) this.restart(agent);
    });
  }

  #pauseOne(what: "process" | "machine", lastsSeconds: number): void {
    const agent = this.#schedule.one("running");
    if (agent !== undefined) this.#pauseFor(agent, what, lastsSeconds);
  }

  #pauseFor(agent: SimulatedAgent, what: "process" | "machine", lastsSeconds: number): void {
    this.pause(agent, what);
    const { crashes } = agent;
    this.#schedule.after(lastsSeconds, () => {
      if (!this.#schedule.isOver && agent.crashes === crashes) this.resume(agent);
    });
  }

  // ── requests of operators ──

  #campaign(agent: SimulatedAgent | undefined): void {
    if (agent === undefined) return;
    this.#stage.trace?.write("campaign", agent.name);
    agent.campaign();
  }

  #takeSnapshot(agent: SimulatedAgent | undefined): void {
    if (agent === undefined) return;
    this.#stage.trace?.write("takeSnapshot", agent.name);
    agent.takeSnapshot();
  }

  /** Transfers leadership to a certain agent, which may be down, or to one that the leader chooses. */
  #transfer(): void {
    const { prng } = this.#schedule;
    const leader = leaderOf(this.#agents);
    const to = prng.chance(0.5) ? prng.pick(this.#agents).name : undefined;
    if (leader === undefined) return;
    this.#stage.trace?.write("transfer", leader.name, { to });
    leader.transferLeadership(to);
  }

  /** Asks the leader, or sometimes another agent, to change the roles of a few agents. */
  #changeMembers(): void {
    const { prng } = this.#schedule;
    const leader = prng.chance(0.9) ? leaderOf(this.#agents) : undefined;
    const agent = leader ?? this.#schedule.one("running");
    if (agent === undefined) return;
    const chosen = prng.shuffled(this.#agents).slice(0, prng.between(1, 3));
    const wanted = chosen.map((each) => ({ each, kind: prng.pick(memberKinds) }));
    const steps = wanted
      .filter(({ each, kind }) => this.#isSafeChange(each, kind))
      .map(({ each, kind }) => ({ kind, id: each.name }));
    if (steps.length === 0) return;
    const asked = { agent, crashes: agent.crashes };
    this.#asked.add(asked);
    agent.changeMembers({ steps }, (isAccepted) => {
      this.#asked.delete(asked);
      if (isAccepted) this.counts.memberChanges += 1;
    });
    this.#stage.trace?.write("memberChange", agent.name, { steps });
  }

  /** While any disk is damaged, we only demote or remove damaged agents and only promote sound ones, so the damaged stay a minority. */
  #isSafeChange(agent: SimulatedAgent, kind: (typeof memberKinds)[number]): boolean {
    if (this.#agents.every(({ damage }) => damage === "none")) return true;
    return (agent.damage === "none") === (kind === "voter");
  }
}

/** Disk faults: hangs, slowness, full disks, failed operations and damage, the latter only as far as the protocol can tolerate it. */
import type { SimulatedAgent } from "../agents/agent.ts";
import type { Faults } from "./faults.ts";
import { isTolerable } from "./fault-atlas.ts";
import { happens, lastsOr } from "./recurring.ts";
import type { Stage } from "../stage.ts";

/** A failure hits one of the next n operations. */
const operationsAhead = 20;

export class DiskFaults {
  readonly #stage: Stage;
  readonly #faults: Faults;

  constructor(stage: Stage, faults: Faults) {
    this.#stage = stage;
    this.#faults = faults;
  }

  /** Whether disks fail at random, so that we restart their agents. In a scenario the script does that. */
  get areRandom(): boolean {
    const { diskFaults, badMoments } = this.#stage.options;
    const { failures, full, damage } = diskFaults;
    return badMoments > 0 || [failures, full, damage].some(happens);
  }

  start(): void {
    const { hangs, failures, slowness, full, damage } = this.#stage.options.diskFaults;
    const schedule = this.#stage.faultSchedule;
    schedule.recur("diskHangs", hangs, () => this.hangFor(schedule.anyone()));
    schedule.recur("diskFailures", failures, () => this.fail(schedule.anyone()));
    schedule.recur("slowDisks", slowness, () => this.#slowDown(schedule.anyone()));
    schedule.recur("fullDisks", full, () => this.#fill(schedule.anyone()));
    schedule.recur("damages", damage, () => this.#damage(schedule.anyone()));
  }

  hang(agent: SimulatedAgent, micros: number): void {
    this.#stage.faultSchedule.counts.diskHangs += 1;
    this.#stage.trace?.write("diskHang", agent.name, { micros });
    for (const disk of agent.disks) disk.hang(micros);
  }

  /** Hangs for a random time. */
  hangFor(agent: SimulatedAgent): void {
    const seconds = lastsOr(this.#stage.options.diskFaults.hangs, 0.1);
    this.hang(agent, Math.ceil(this.#stage.faultSchedule.prng.exponential(seconds * 1_000_000)));
  }

  /** Lets one of the next operations of one of the agent's disks fail. */
  fail(agent: SimulatedAgent): void {
    const { prng } = this.#stage.faultSchedule;
    const disk = prng.pick(agent.disks);
    const at = disk.operations + prng.between(1, operationsAhead);
    disk.failOperation(at, prng.pick(["error", "torn"] as const));
  }

  #slowDown(agent: SimulatedAgent): void {
    const times = this.#stage.faultSchedule.prng.pick([10, 30, 100]);
    this.#stage.faultSchedule.counts.slowDisks += 1;
    this.#stage.trace?.write("diskSlow", agent.name, { times });
    for (const disk of agent.disks) disk.slowDown(times);
    this.#stage.faultSchedule.after(this.#stage.options.diskFaults.slowness.lastsSeconds, () => {
      for (const disk of agent.disks) disk.slowDown(1);
    });
  }

  #fill(agent: SimulatedAgent): void {
    const room = this.#stage.faultSchedule.prng.pick([0, 1000, 70_000]);
    this.#stage.faultSchedule.counts.fullDisks += 1;
    this.#stage.trace?.write("diskFull", agent.name, { room });
    for (const disk of agent.disks) disk.setCapacity(disk.usedBytes + room);
    this.#stage.faultSchedule.after(this.#stage.options.diskFaults.full.lastsSeconds, () => {
      if (this.#stage.faultSchedule.isOver) return;
      this.#stage.trace?.write("diskRoom", agent.name);
      for (const disk of agent.disks) disk.setCapacity(Number.POSITIVE_INFINITY);
    });
  }

  /** Ends slowness and full disks. Damage stays. */
  restoreDisks(agent: SimulatedAgent): void {
    for (const disk of agent.disks) {
      disk.slowDown(1);
      disk.setCapacity(Number.POSITIVE_INFINITY);
    }
  }

  /** Damages the journal. From its next start on the agent stays out, unless `damage.repaired` is set. */
  rot(agent: SimulatedAgent): void {
    this.#stage.trace?.write("damage", agent.name, { what: "journal", damage: "rot" });
    agent.rot();
  }

  /** Damages an agent whose loss its group can tolerate. Its machine loses power soon after, so that a restart finds the damage. */
  #damage(agent: SimulatedAgent): void {
    const { agents, faultSchedule } = this.#stage;
    const { prng } = faultSchedule;
    const damaged = agents.filter(({ damage }) => damage !== "none");
    const names = damaged.map(({ name }) => name);
    if (
      damaged.includes(agent) ||
      this.#faults.underRepair.includes(agent) ||
      this.#faults.areMembersChanging
    )
      return;
    if (!isTolerable(this.#stage.checker.configurations(), names, agent.name)) return;
    const what = prng.chance(0.7) ? "journal" : "snapshot";
    const damage = agent.injectDamage(what, prng, prng.chance(0.5) ? "now" : "later");
    if (damage === undefined) return;
    this.#stage.faultSchedule.counts.damages += 1;
    this.#stage.trace?.write("damage", agent.name, { what, damage });
    this.#stage.faultSchedule.after(this.#stage.options.diskFaults.damage.lastsSeconds, () => {
      if (agent.damage === "hidden" && agent.condition !== "down")
        this.#faults.crashFor(agent, "powerFailure");
    });
  }
}

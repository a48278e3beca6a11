/**
 * How much longer groups wait for their peers while several groups keep this agent busy (D62), or it is starved of CPU (D63). Then
 * heartbeats come late, because the peers are as slow. Elections would add to the load and cause more of them, until hardly anything
 * is decided. We judge the peers by our own lateness, as Lifeguard does (Dadgar et al., 2018).
 */
import { microsFromMs, type Micros } from "../core/ids.ts";
import { limits } from "../core/limits.ts";

/** A heartbeat and its answer each wait for a turn, a peer's turns may be longer than ours, and some followers get only half the slack. */
const latenessFactor = 6;
/** Up to this many idle groups get no slack for load. With slack for their leader searches, they would fail over more slowly. */
const fewGroups = limits.searchingGroupsMax;
/** The most slack for each further group. More lateness has another cause, like a pause. */
const microsPerGroup = microsFromMs(5);
/** The same for each group with commands, except the first. Each adds its own megabytes or signatures to a turn. */
const microsPerUsedGroup = microsFromMs(200);
/** Calls time out after this by default, so a failover should not wait longer. */
const microsMax = microsFromMs(5000);
/** A turn that is later than this follows a stall. The default timeouts allow for less. */
const stallMicrosMin = microsFromMs(50);
/** How long a stall counts. An idle agent has few deadlines, so it sees only some of its stalls. */
const stallMemoryMicros = microsFromMs(10_000);

/** What the driver knows at the start of a turn. */
interface Turn {
  readonly now: Micros;
  /** The earliest deadline of all, pulses included. */
  readonly dueAt: Micros;
  /** How long ago the earliest deadline of a group passed. */
  readonly lateness: number;
  readonly groupCount: number;
  readonly awakeGroups: number;
}

export class Slack<Group> {
  /** Groups that have applied a client's command since they last hibernated. PBFT groups never hibernate. */
  readonly usedGroups: Set<Group> = new Set();
  #loadMicros = 0;
  /** The longest first. They don't overlap, so their number is limited. */
  #stalls: { readonly micros: number; readonly until: number }[] = [];
  #updatedAt = 0;
  #linkBrokeAt = 0;

  /** Returns the slack for this turn. */
  update(turn: Turn): Micros {
    const micros = Math.max(this.#forLoad(turn), this.#forStalls(turn));
    this.#updatedAt = turn.now;
    return Math.floor(Math.min(micros, microsMax)) as Micros;
  }

  /** That peer is gone, not slow, so a failover should not wait. If the stalls go on, their slack soon returns. */
  linkBroke(now: Micros): void {
    this.#stalls = [];
    this.#linkBrokeAt = now;
  }

  /** It rises at once, and falls by half a second each second. */
  #forLoad({ lateness, awakeGroups, now }: Turn): number {
    const wanted = Math.max(latenessFactor * lateness, this.#loadMicros - (now - this.#updatedAt) / 2);
    const allowed = Math.max(
      (awakeGroups - fewGroups) * microsPerGroup,
      (this.usedGroups.size - 1) * microsPerUsedGroup,
    );
    this.#loadMicros = Math.max(0, Math.min(wanted, allowed, microsMax));
    return this.#loadMicros;
  }

  /** The longest stall does not count: a single pause says nothing about the next. */
  #forStalls({ dueAt, groupCount, now }: Turn): number {
    // A core may set a deadline that has passed already. So may the leader searches that follow a broken link.
    const micros = now - Math.max(dueAt, this.#updatedAt, this.#linkBrokeAt) - stallMicrosMin;
    // With more groups, their own leader searches can make turns this late.
    if (micros > 0 && groupCount <= fewGroups) {
      const stall = { micros, until: now + stallMemoryMicros };
      this.#stalls = [...this.#stalls, stall].toSorted((a, b) => b.micros - a.micros);
    }
    if (this.#stalls.length < 2) return 0;
    this.#stalls = this.#stalls.filter(({ until }) => until > now);
    return latenessFactor * (this.#stalls[1]?.micros ?? 0);
  }
}

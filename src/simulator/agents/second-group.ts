/**
 * A second group on the same agents, with the same event loops, journals and links as the group under test. It finds interference between
 * groups. We only check its outcome: equal states, no lost durable records, and progress in the end.
 */
import { equalBytes } from "../../core/bytes.ts";
import { encodeCommand } from "../../core/entry.ts";
import { groupName, type AgentId } from "../../core/ids.ts";
import { membersOf } from "../../core/members.ts";
import type { Prng } from "../../core/prng.ts";
import type { Driver } from "../../driver/driver.ts";
import type { GroupObserver, HostedGroup } from "../../driver/hosted.ts";
import type { LogProtocol } from "../../log/messages.ts";
import { mapMachine } from "../../state/map.ts";
import type { Stage } from "../stage.ts";
import { Violation } from "../violation.ts";
import { contradictions, firstRules } from "./agent-state.ts";

const proposeMicros = 40_000;

export class SecondGroup {
  readonly #stage: Stage;
  readonly #prng: Prng;
  readonly #hosted: (HostedGroup | undefined)[] = [];
  /** Number of the last durable record of each agent. */
  readonly #durable: number[] = [];
  #proposals = 0;
  /** What the healthy agents had applied when `stalled` first looked. */
  #appliedAtEnd: number | undefined;

  constructor(stage: Stage, prng: Prng) {
    this.#stage = stage;
    this.#prng = prng;
  }

  /** Proposes a command at one agent after the other until the faults end. */
  start(): void {
    const { events, names } = this.#stage;
    events.every(proposeMicros, () => {
      if (this.#stage.faultSchedule.isOver || this.#stage.isIdle()) return;
      this.#proposeAtNext([...names.keys()]);
    });
  }

  /** Opening a session changes the state like any command. */
  #proposeAtNext(agents: readonly number[]): void {
    this.#proposals += 1;
    const header = { kind: "openSession", session: this.#proposals, sequence: 0, unsettled: 0 } as const;
    const group = this.#hosted[agents[this.#proposals % agents.length]!];
    group?.propose([encodeCommand(header, new Uint8Array(0))], { onlyAsLeader: false });
  }

  host(agent: number, driver: Driver): void {
    const { options, parts, names } = this.#stage;
    this.#hosted[agent] = driver.host<LogProtocol>({
      name: groupName("neighbour"),
      mechanism: options.mechanism,
      codec: parts.codec,
      create: (recovered) => {
        this.#checkRecovered(agent, recovered.next);
        return parts.createCore(
          options.mechanism,
          {
            self: names[agent] as AgentId,
            members: membersOf(names, [], options.quorums),
            prng: this.#prng.fork(),
            ...options.log,
          },
          recovered,
        );
      },
      state: parts.createState({ map: mapMachine() }, firstRules({ options, parts })),
      observer: this.#observer(agent),
      snapshotLogBytes: options.snapshots.logBytes,
    });
  }

  reportedDurable(agent: number, through: number): void {
    this.#durable[agent] = through;
  }

  /** An agent with a damaged journal does not get here: the journal notices, even if only this group has lost records. */
  #checkRecovered(agent: number, next: number): void {
    const durable = this.#durable[agent] ?? 0;
    if (next > durable) return;
    throw new Violation(
      "journalDurability",
      `agent ${agent + 1} has ${next - 1} records of the second group, after ${durable} were durable`,
    );
  }

  ended(agent: number): void {
    this.#hosted[agent] = undefined;
  }

  /** Why the group has not converged on these agents, as text; undefined: it has. */
  missing(agents: readonly number[]): string | undefined {
    const groups = agents.map((agent) => this.#hosted[agent]);
    if (!this.#hosted.some((group) => group?.role === "leader")) return "the second group has no leader";
    const applied = new Set(groups.map((group) => group?.applied));
    if (applied.size > 1) return "the second group has members that lag behind";
    const digests = groups.flatMap((group) => group?.digest() ?? []);
    if (digests.every((digest) => equalBytes(digest, digests[0]!))) return undefined;
    throw new Violation("equalDigests", "members of the second group are in different states");
  }

  /** Equal states may also be stuck. So each call proposes a command and reports a stall, until these agents apply a new entry. */
  stalled(agents: readonly number[]): string | undefined {
    const applied = Math.min(...agents.map((agent) => this.#hosted[agent]?.applied ?? 0));
    this.#appliedAtEnd ??= applied;
    if (applied > this.#appliedAtEnd) return undefined;
    this.#proposeAtNext(agents);
    return "the second group commits nothing";
  }

  #observer(agent: number): GroupObserver {
    const ignore = (): void => {};
    return {
      applied: ignore,
      refused: ignore,
      progressed: ignore,
      statusChanged: ignore,
      membersChanged: ignore,
      restored: ignore,
      snapshotNews: ignore,
      failed: (error) => this.#stage.fail(error),
      ...contradictions(`agent ${agent + 1} in the second group`),
    };
  }
}

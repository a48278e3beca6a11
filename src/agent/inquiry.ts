/**
 * Asks other agents while a group has no leader here, since this agent may lack knowledge. Of two agents, the one with the smaller name
 * dials. If it was away, or lost its memory of the group, it does not know agents that joined meanwhile. And an agent that shows another
 * key than before is refused, although its group may have taken it in again. Usually the leader reports both, but the leader may be the
 * agent that we can't reach.
 */
import type { AgentId, GroupName, LogIndex } from "../core/ids.ts";
import type { Members } from "../core/members.ts";
import { decodeAnchor } from "../log/fields.ts";
import { BackOff } from "../platform/back-off.ts";
import { RemoteBackup } from "../client/remote-backup.ts";
import { ClientPool } from "../client/client-pool.ts";
import type { AgentAddress } from "../files/cluster-file.ts";
import type { Asker } from "../net/who-is-there.ts";

export interface InquiryOptions extends Asker {
  /** Groups of which this agent does not know who leads. */
  readonly groups: () => readonly GroupName[];
  /** The others that it knows. */
  readonly agents: () => readonly AgentAddress[];
  /** Those whom one of them knows. */
  readonly met: (agents: readonly AgentAddress[]) => void;
  readonly decided: (group: GroupName, index: LogIndex, members: Members) => void;
}

/** An election is over by then, usually. */
const lookMs = 2000;
/** We ask for snapshots less and less often while they bring nothing new: they cost other agents work. */
const snapshotWaitMs = { min: 2000, max: 600_000 };
const snapshotMsMax = 5000;

export class Inquiry {
  readonly #options: InquiryOptions;
  readonly #end = new AbortController();
  readonly #snapshotBackOff = new BackOff(snapshotWaitMs.min, snapshotWaitMs.max);
  #timer: NodeJS.Timeout | undefined;
  #pool: ClientPool | undefined;
  #asked = 0;
  #refused: AgentId | undefined;
  #nextSnapshotsMs = 0;

  constructor(options: InquiryOptions) {
    this.#options = options;
  }

  /** Checks from now on, at intervals, whether it has to ask. */
  start(): void {
    if (this.#end.signal.aborted) return;
    this.#timer = setTimeout(() => void this.#look().finally(() => this.start()), lookMs).unref();
  }

  /** That peer showed another key than the one it is known by. */
  refused(peer: AgentId): void {
    this.#refused = peer;
  }

  /** Idempotent. */
  close(): void {
    this.#end.abort();
    clearTimeout(this.#timer);
    this.#pool?.close();
  }

  async #look(): Promise<void> {
    const groups = this.#options.groups();
    if (groups.length === 0) return;
    await this.#askWhoIsThere();
    const refused = this.#refused;
    if (refused === undefined || performance.now() < this.#nextSnapshotsMs) return;
    this.#refused = undefined;
    await this.#askWhoTakesPart(groups, refused);
    this.#nextSnapshotsMs = performance.now() + this.#snapshotBackOff.next();
  }

  /** One after the other, a single one each time: who answers first may know as little as this agent. */
  async #askWhoIsThere(): Promise<void> {
    const { self, cluster, credentials, agents, met } = this.#options;
    const known = agents();
    const asked = known[this.#asked++ % known.length];
    if (asked === undefined) return;
    this.#pool = new ClientPool({ agents: [asked.address], cluster, credentials, name: self });
    const report = await this.#pool.open().catch(() => undefined);
    this.#pool.close();
    if (report !== undefined && !this.#end.signal.aborted) met(report.agents);
  }

  /** Any snapshot of a group says who takes part, and by which key. */
  async #askWhoTakesPart(groups: readonly GroupName[], refused: AgentId): Promise<void> {
    const { self, cluster, credentials, decided } = this.#options;
    const { signal } = this.#end;
    // The refused agent knows best whether it was taken in. If it is no member, it knows nothing, and we ask the next one.
    const known = this.#options.agents();
    const isRefused = ({ id }: AgentAddress): boolean => id === refused;
    const inOrder = [...known.filter(isRefused), ...known.filter((agent) => !isRefused(agent))];
    const agents = inOrder.map(({ address }) => address);
    for (const group of groups) {
      const wanted = { name: self, cluster, credentials, agents, group, at: "local", signal } as const;
      // oxlint-disable-next-line no-await-in-loop -- a snapshot costs the agent that takes it
      const backup = await RemoteBackup.open({ ...wanted, timeoutMs: snapshotMsMax }).catch(() => undefined);
      backup?.close();
      if (signal.aborted) return;
      if (backup === undefined) continue;
      const anchor = decodeAnchor(backup.snapshot.anchor);
      if (anchor !== undefined) decided(group, backup.snapshot.index, anchor.members);
    }
  }
}

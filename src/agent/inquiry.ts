/**
 * Queries other agents while a group has no leader here, because this agent's knowledge may be stale in two ways. First, it may
 * not know agents that joined while it was away or before it lost its data; and of two agents, only the one with the smaller
 * name dials. Second, it refuses a peer with a new key, although the group may have re-added that peer. Usually the leader
 * reports both, but the leader may be the very agent that we can't reach.
 */
import type { AgentId, GroupName, LogIndex } from "../core/ids.ts";
import type { Members } from "../core/members.ts";
import { decodeAnchor } from "../log/fields.ts";
import { BackOff } from "../platform/back-off.ts";
import { RemoteBackup } from "../client/remote-backup.ts";
import { ClientPool } from "../client/client-pool.ts";
import type { AgentAddress } from "../files/cluster-file.ts";
import type { Asker } from "../net/identify-peer.ts";
import { clientNameOf } from "./client-guard.ts";

export interface InquiryOptions extends Asker {
  /** Groups whose leader this agent does not know or reach. */
  readonly groups: () => readonly GroupName[];
  /** The other agents that this one knows. */
  readonly agents: () => readonly AgentAddress[];
  /** Receives the agents that a peer knows. */
  readonly met: (agents: readonly AgentAddress[]) => void;
  readonly decided: (group: GroupName, index: LogIndex, members: Members) => void;
}

/** Interval between checks. An election is usually over within it. */
const checkIntervalMs = 2000;
/** Backoff between snapshot requests, which cost other agents work. */
const snapshotWaitMs = { min: 2000, max: 600_000 };
/** For one snapshot request. */
const timeoutMs = 5000;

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

  /** Starts the periodic checks. */
  start(): void {
    if (this.#end.signal.aborted) return;
    this.#timer = setTimeout(() => void this.#check().finally(() => this.start()), checkIntervalMs).unref();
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

  async #check(): Promise<void> {
    const groups = this.#options.groups();
    if (groups.length === 0) return;
    await this.#askWhoIsThere();
    const refused = this.#refused;
    if (refused === undefined || performance.now() < this.#nextSnapshotsMs) return;
    this.#refused = undefined;
    await this.#askWhoTakesPart(groups, refused);
    this.#nextSnapshotsMs = performance.now() + this.#snapshotBackOff.next();
  }

  /** Asks one agent per check, round-robin: the one that answers fastest may know as little as this agent. */
  async #askWhoIsThere(): Promise<void> {
    const { self, cluster, credentials, agents, met } = this.#options;
    const known = agents();
    const asked = known[this.#asked++ % known.length];
    if (asked === undefined) return;
    this.#pool = new ClientPool({ agents: [asked.address], cluster, credentials, name: clientNameOf(self) });
    const report = await this.#pool.open().catch(() => undefined);
    this.#pool.close();
    if (report !== undefined && !this.#end.signal.aborted) met(report.agents);
  }

  /** Any snapshot of a group lists its members and their keys. */
  async #askWhoTakesPart(groups: readonly GroupName[], refused: AgentId): Promise<void> {
    const { self, cluster, credentials, decided } = this.#options;
    const { signal } = this.#end;
    // The refused agent knows best whether it was re-added. If it is not a member, it has no snapshot, and we ask the next one.
    const known = this.#options.agents();
    const isRefused = ({ id }: AgentAddress): boolean => id === refused;
    const inOrder = [...known.filter(isRefused), ...known.filter((agent) => !isRefused(agent))];
    const agents = inOrder.map(({ address }) => address);
    const request = { name: clientNameOf(self), cluster, credentials, agents, signal, timeoutMs };
    for (const group of groups) {
      // oxlint-disable-next-line no-await-in-loop -- a snapshot costs the agent that takes it
      const backup = await RemoteBackup.open({ ...request, group, at: "local" }).catch(() => undefined);
      backup?.close();
      if (signal.aborted) return;
      if (backup === undefined) continue;
      const anchor = decodeAnchor(backup.snapshot.anchor);
      if (anchor !== undefined) decided(group, backup.snapshot.index, anchor.members);
    }
  }
}

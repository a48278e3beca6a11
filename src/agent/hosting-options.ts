/** What an agent gives to the groups that it hosts. */
import type { Address, AgentId, GroupName, LogIndex } from "../core/ids.ts";
import type { Members } from "../core/members.ts";
import type { Order } from "../driver/orders.ts";
import type { OrderOutcome } from "../net/gateway.ts";
import type { MessageCodec } from "../driver/transfer-messages.ts";
import type { Clock, Network, Scheduler } from "../driver/world.ts";
import type { Disk } from "../journal/disk.ts";
import type { JournalOptions } from "../journal/journal.ts";
import type { LogEnd } from "../log/messages.ts";
import type { MemberIdentity } from "./hosted-cores.ts";
import type { GroupHub } from "./group-hub.ts";
import type { OrderOptions } from "./group-orders.ts";
import type { GroupMemory } from "../files/group-memory.ts";
import type { Logger } from "../platform/logger.ts";
import type { FoundEvidence } from "./proofs/group-proofs.ts";
import type { SyncTimes } from "../files/sync-times.ts";
import type { NetworkEvents } from "../net/tcp-network.ts";

/** A network that sends bytes has to know how a group's messages are encoded; one within a process does not. */
export interface HostingNetwork extends Network {
  register?(group: GroupName, codec: MessageCodec): void;
  unregister?(group: GroupName): void;
}

/** What groups need from their agent when members change. */
export interface MemberServices extends Omit<OrderOptions, "forward"> {
  /**
   * Called when this member has lost data. Asks the others to remove it, calls `out` once that is committed, and then asks them
   * to add it again. Without `out`, only asks them to add it. False if we know no agent that could.
   */
  readonly repair?: (group: GroupName, out: ((removedAt: LogEnd) => void) | undefined) => boolean;
  /** Passes an order on to the group's leader, at another agent. */
  readonly forward?: (
    group: GroupName,
    leader: AgentId,
    order: Order,
    done: (result: OrderOutcome) => void,
  ) => void;
  /** A group has decided a change of its members. */
  readonly decided?: (group: GroupName, index: LogIndex, members: Members) => void;
  /** The addresses of a group's members, as the group has decided them. */
  readonly members?: (addresses: ReadonlyMap<AgentId, Address>) => void;
}

export interface HostingOptions extends MemberServices {
  readonly self: AgentId;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** Must hold a journal (`beginJournal`). If the journal is missing, we refuse the disk instead of creating a new one. */
  readonly disk: Disk;
  /** For snapshots only. */
  readonly snapshots: Disk;
  /** 16 bytes that name the journal, so that segments of another one are not taken for its own. */
  readonly journalId: Uint8Array;
  /** Smaller segments and blocks than `limits` has, for journals in memory or in a database. A database also tells when it is full. */
  readonly journal?: Pick<JournalOptions, "segmentBytes" | "blockBytesMax" | "isDiskFull">;
  /** For a data folder in a database: true only if it is certain that no other replica has taken over. */
  readonly isCurrent?: (() => boolean) | undefined;
  /** Other programs may take over these files. So logs name their kinds of state, and a group that fails ends the agent (E10). */
  readonly hasStandbys?: boolean;
  /** All members share this machine's disk and processors. */
  readonly isOneMachine?: boolean;
  /** The key with which this agent signs: needed for groups of `pbft`, and for certificates. */
  readonly identity?: MemberIdentity;
  /** The public key of another agent, if it is known. */
  readonly keyOf?: (agent: AgentId) => Uint8Array | undefined;
  /** Creates the network, which reports incoming messages through `events`. */
  readonly network: (events: NetworkEvents) => HostingNetwork;
  /** What the agent remembers of its groups besides journals and snapshots. Absent: nothing. */
  readonly memory?: GroupMemory;
  /** The number of the rules that its groups began with (`core/rules.ts`). Default: the first. */
  readonly firstRules?: number;
  /** Agents that an operator says are lost: newer rules need not wait for them. */
  readonly lost?: readonly AgentId[];
  /** A group is about to store rules that the first release does not know. */
  readonly rulesComing?: () => void;
  /**
   * A member of that group is proven to have lied. Returns the path of the evidence, for the log; undefined if it is only in
   * memory.
   */
  readonly lied?: (group: GroupName, found: FoundEvidence) => string | undefined;
  /** The rights of a group's clients may have changed. */
  readonly accessChanged?: (hub: GroupHub) => void;
  /** Absent for disks that can't hang or fill up. */
  readonly syncTimes?: SyncTimes;
  /** Silent by default. */
  readonly logger?: Logger;
  /** The disk failed, an invariant is broken, or `fail` was called: nothing runs any more, and the process should end. Called once. */
  readonly onFatal: (error: Error) => void;
}

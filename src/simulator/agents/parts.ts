/** The parts of a simulated agent: by default those of production. Callers of a simulation may replace them. */
import type { LogCore, ProtocolCodec, Recovered } from "../../core/boundary.ts";
import type { AnyStateMachine } from "../../core/machine.ts";
import type { AppliedState } from "../../driver/hosted.ts";
import type { DriverJournal, DriverSnapshots } from "../../driver/world.ts";
import { Journal, type JournalOptions } from "../../journal/journal.ts";
import { SnapshotStore, type SnapshotStoreOptions } from "../../journal/snapshots.ts";
import { logCodec } from "../../log/codec.ts";
import type { LogMechanism, LogOptions } from "../../log/options.ts";
import type { LogProtocol } from "../../log/messages.ts";
import { PaxosCore } from "../../paxos/paxos.ts";
import { RaftCore } from "../../raft/raft.ts";
import { ReplicatedState } from "../../state/replicated.ts";

/** What the checks read of a core after every input. */
export type CoreView = Pick<
  RaftCore,
  "role" | "term" | "votedFor" | "lastIndex" | "commitIndex" | "appliedIndex" | "termAt" | "checkInvariants"
>;

export type SimulatedCore = LogCore<LogProtocol> & CoreView & Pick<RaftCore, "countsOn" | "pledgedUntil">;

export interface Parts {
  readonly createCore: (
    mechanism: LogMechanism,
    options: LogOptions,
    recovered: Recovered<LogProtocol>,
  ) => SimulatedCore;
  readonly codec: ProtocolCodec<LogProtocol>;
  readonly openJournal: (options: JournalOptions) => DriverJournal;
  readonly openSnapshots: (options: SnapshotStoreOptions) => DriverSnapshots;
  /** `rules`: the rules version that the group starts with. */
  readonly createState: (machines: Readonly<Record<string, AnyStateMachine>>, rules?: number) => AppliedState;
}

const cores = { raft: RaftCore, paxos: PaxosCore } as const;

export const productionParts: Parts = {
  createCore: (mechanism, options, recovered) => new cores[mechanism](options, recovered),
  codec: logCodec,
  openJournal: (options) => Journal.open(options),
  openSnapshots: (options) => new SnapshotStore(options),
  createState: (machines, rules) => new ReplicatedState(machines, rules),
};

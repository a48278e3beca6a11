/// <reference types="node" preserve="true" />
/**
 * Quorate: consensus for agents. `createConsensus` makes a group within one process, `Agent` hosts members across
 * machines, `connect` uses them from anywhere; all three give the same handles.
 */
export { createConsensus, type ConsensusOptions as Options } from "./api/create-consensus.ts";
export { Agent, type AgentStarter, type RunningAgent } from "./api/agent-face.ts";
export { connect, type Host } from "./api/connect.ts";
export type { AgentInit, AgentOptions, ConnectOptions, GroupSpec } from "./api/host-options.ts";
export {
  gates,
  statements,
  type StatementsKind,
  leases,
  map,
  motions,
  queues,
  type BuiltInState,
  type Face,
  type Faces,
  type GatesKind,
  type KindsOf,
  type LeasesKind,
  type MapKind,
  type MixedMapKind,
  type MixedQueuesKind,
  type MotionsKind,
  type NoState,
  type QueuesKind,
  type StandardState,
  type StateKind,
  type StateKinds,
} from "./faces/state-kinds.ts";
export {
  counters,
  highest,
  merged,
  sets,
  shared,
  versions,
  type CountersFace,
  type CountersKind,
  type HighestFace,
  type HighestKind,
  type MergedFace,
  type MergedKind,
  type SetsFace,
  type SetsKind,
  type SharedFace,
  type SharedKind,
  type SharedValue,
  type VersionsFace,
  type VersionsKind,
} from "./faces/shared/shared-kinds.ts";
export type {
  SharedCall,
  SharedList,
  SharedRead,
  SharedSet,
  SharedWatch,
} from "./faces/shared/shared-options.ts";
export type {
  CertifiedDecision,
  EntriesOptions,
  Gossip,
  Group,
  Log,
  Mechanism,
  Mechanisms,
  PbftLog,
  SharedFaces,
  WatchStatusOptions,
} from "./faces/types.ts";
// Not by their aliases in `faces/types.ts`: the compiler could not name them in a user's declarations.
export type { GroupStatus as Status } from "./net/gateway.ts";
export type { FleetMember, FleetReport as FleetStatus } from "./net/fleet-wire.ts";
export type { Role } from "./core/boundary.ts";
export type { MachineFace } from "./faces/machine-face.ts";
export type {
  ApproveOptions,
  AskedOutcome,
  AskingOptions,
  GateFace,
  GateOptions,
  GateOutcome,
  GateRequest,
} from "./faces/gates/gate-face.ts";
export type { CertificateRule, GateRule } from "./state/gate-rules.ts";
export { NothingDone } from "./faces/gates/gate-hold.ts";
export type { BusyLease, LeaseFace, LeaseOptions } from "./faces/leases/lease-face.ts";
export type { Lease } from "./faces/leases/held-lease.ts";
export type { MixedMapFace, MixedQueueFace } from "./faces/mixed-faces.ts";
export type { ClaimOptions } from "./faces/queues/task-claim.ts";
export type { DeadLetter, EnqueueOptions, QueueFace } from "./faces/queues/queue-face.ts";
export type { GiveBackOptions, Task } from "./faces/queues/held-task.ts";
export type { WorkOptions } from "./faces/queues/queue-workers.ts";
export type { Call, ReadAt, ReadCall, WatchOptions } from "./faces/options.ts";
export type { MemberOptions, MemberRole, MemberRoles } from "./faces/member-changes.ts";
export type { Decision } from "./faces/decision.ts";
export type { DecidedEntry } from "./faces/decided-entries.ts";
export type { CasAnswer, MapChange, MapEntry, MapFace, MapPage, RangeOptions } from "./faces/map-face.ts";
export type {
  AskedMotion,
  ChoiceMotion,
  MotionFace,
  MotionState,
  NumberMotion,
} from "./faces/votes/motion-face.ts";
export {
  createPanel,
  type Panel,
  type PanelOptions,
  type PanelOutcome,
  type PanelQuestion,
  type Voter,
} from "./faces/votes/panel.ts";
export { askPerson } from "./faces/votes/ask-person.ts";
export { modelVoter, type ModelVoterOptions } from "./faces/votes/model-voter.ts";
export type { MapTransaction, TransactAnswer } from "./faces/map-transaction.ts";
export { verifyCertificate } from "./agent/proofs/certificate.ts";
export type { CertificateVerdict } from "./proofs/decisions.ts";
export { mergeCertificates, type ProofVerdict, type VerifyOptions } from "./proofs/verify.ts";
export type { Certification, StatementFace, StatementOptions } from "./faces/statement-face.ts";
export type { AttestAnswer, Explanation } from "./state/statements.ts";
export type { Policy } from "./attestation/policy.ts";
export type { About } from "./attestation/verdict.ts";
export { verifyEvidence, type EvidenceVerdict } from "./agent/proofs/evidence.ts";
export type { FoundEvidence } from "./agent/proofs/group-proofs.ts";
export { MemoryNetwork } from "./net/memory-network.ts";
export { QuorateError, errorCodes, type Code, type ErrorOutcome } from "./core/errors.ts";
export type { DecisionState } from "./core/decision.ts";
export {
  defineMachine,
  type Approvals,
  type CastAnswer,
  type GateState,
  type Json,
  type LeaseHolder,
  type LeaseNews,
  type LeaseState,
  type Machine,
  type OpenAnswer,
  type Plain,
  type QueueState,
  type TaskPlace,
} from "./state/index.ts";
export {
  worthOfVotes,
  type Ballot,
  type Outcome,
  type PastVote,
  type Rule,
  type Worth,
} from "./voting/index.ts";
export type { ApplyContext as Context } from "./core/machine.ts";
export type { AccessFace, GrantOptions, OwnRights } from "./faces/access-face.ts";
export type { HistoryOptions, LoggedCommand } from "./faces/history.ts";
export type { ClientRole, Grant } from "./state/grants.ts";
export { areas, type AreasKind } from "./faces/state-kinds.ts";
export type { AreaFace, AreaLease, AreaOptions, BusyArea } from "./faces/leases/area-face.ts";
export type { AreaHolder } from "./state/areas.ts";
export {
  plan,
  type Judgement,
  type Measured,
  type Plan,
  type Rejected,
  type Risks,
  type Stakes,
} from "./planner/index.ts";

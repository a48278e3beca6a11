/** The replicated state: sessions, named state machines, and the map. */
export {
  decodeCommandEnvelope,
  decodeQuestion,
  encodeCommandEnvelope,
  encodeQuestion,
  type CommandEnvelope,
} from "./envelope.ts";
export {
  answerHeadBytes,
  answerIndex,
  answerStatuses,
  decodeAnswer,
  encodeAnswer,
  type Answer,
  type AnswerStatus,
} from "./answers.ts";
export {
  canonicalJson,
  decodeJson,
  checkedJson,
  encodeJson,
  writeJson,
  NotPlainError,
  plainJson,
  type Json,
  type Plain,
} from "../core/json.ts";
export {
  mapAnswerCodec,
  mapCommandCodec,
  mapCommands,
  writeMapCommand,
  type ExpectedVersion,
  type MapAnswer,
  type MapCommand,
} from "./map-codec.ts";
export {
  mapQuestionCodec,
  mapQuestions,
  mapReplyCodec,
  type KeyRange,
  type MapEntryView,
  type MapQuestion,
  type MapReply,
} from "./map-questions.ts";
export {
  changedKey,
  decodeMapChange,
  encodeMapFilter,
  recordKey,
  recordValue,
  type MapChange,
} from "./map-record.ts";
export { callBytes, decodeResult, type MachineCall, noSuchCall } from "./calls.ts";
export { defineMachine, encodeCall, machineFrom, type Fn, type Machine } from "./define-machine.ts";
export {
  gateParts,
  type ApproveAnswer,
  type EnterAnswer,
  type GateHoldAnswer,
  type ResolveAnswer,
} from "./gates.ts";
export type { Approvals } from "./approvals.ts";
export { gateTopic, type GatePhase, type GateState } from "./gate-rows.ts";
export {
  certainUntil,
  leaseParts,
  leaseTopic,
  type AcquireAnswer,
  type LeaseHolder,
  type LeaseNews,
  type LeaseState,
  type ReleaseAnswer,
  type RenewAnswer,
} from "./leases.ts";
export { motionError, type Asked, type GivenBallot } from "./motion-fields.ts";
export { motionParts, motionTopic, type CastAnswer, type MotionState, type OpenAnswer } from "./motions.ts";
export {
  queueParts,
  type ClaimAnswer,
  type DeadTask,
  type EnqueueAnswer,
  type HeldAnswer,
  type Backlog,
  type QueueState,
  type TaskPlace,
  type RemoveAnswer,
  type RetryAnswer,
} from "./queues.ts";
export { queueTopic, type TaskState } from "./task-queue.ts";
export { TableMachine, type TableMachineParts } from "./table.ts";
export { checkMachine } from "./check-machine.ts";
export { mapMachine } from "./map.ts";
export { unknownMachine } from "./unknown-machine.ts";
export { inspectingSnapshot, type StateReport } from "./state-snapshot.ts";
export { ReplicatedState } from "./replicated.ts";
export {
  decodeLearned,
  decodeProposal,
  encodeLearnQuestion,
  encodeProposal,
  type Learned,
} from "./proposals.ts";

/** Simulates whole clusters from a seed: production driver, journal, core and state in a world with faults. */
export { Simulation, type RunCounts, type RunResult, type SimulationExtras } from "./simulation.ts";
export { drawOptions } from "./draw-options.ts";
export type { SimulationChoices, SimulationOptions } from "./options.ts";
export {
  type CheckOptions,
  type Model,
  type NotLinearizable,
  type OpenOperation,
  type Operation,
  type Verdict,
} from "./checking/operations.ts";
export { checkLinearizable } from "./checking/linearizable.ts";
export { checkSequential } from "./checking/sequential.ts";
export { shrinkHistory } from "./checking/shrink.ts";
export { operationText, verdictLines } from "./checking/verdict-lines.ts";
export {
  registerModel,
  type RegisterInput,
  type RegisterOutput,
  type RegisterValue,
} from "./checking/register.ts";
export { mapModel, type MapInput, type MapOutput, type MapState } from "./checking/map.ts";
export { queueModel, type QueueInput, type QueueItem, type QueueOutput } from "./checking/queue.ts";
export {
  leaseModel,
  withExpiries,
  type LeaseInput,
  type LeaseOutput,
  type LeaseState,
} from "./checking/lease.ts";
export {
  brokenGuarantees,
  numberedVersions,
  sessionGuarantees,
  type BrokenGuarantee,
  type SessionCall,
  type SessionGuarantee,
  type SessionOptions,
} from "./checking/sessions.ts";
export {
  playByzantine,
  type ByzantineChoices,
  type ByzantineCounts,
  type ByzantineResult,
} from "./byzantine/play.ts";
export { playFleet, type FleetResult, type FleetStormCounts } from "./fleet/fleet-storm.ts";
export { lieNames, type LieName } from "./byzantine/liars/lies.ts";
export { playTwins, twinSchedules, type TwinSchedule } from "./byzantine/twins.ts";
export { invariants, Violation, type Invariant } from "./violation.ts";
export { countLines, failureLines, optionLines, replayCommand } from "./tracing/report.ts";
export { parseScenario, type Scenario } from "./scenarios/parser.ts";
export { ScenarioError } from "./scenarios/words.ts";
export { shrink, type Attempt, type RunPlan } from "./shrinking.ts";
export { differences, worldOf, worldText } from "./option-differences.ts";
export { isFault as isMisfortune, traceInWords, type TraceLine } from "./tracing/trace-words.ts";
export { traceVersion, type TraceSink } from "./tracing/trace.ts";
export { productionParts, type Parts, type SimulatedCore } from "./agents/parts.ts";
export { SimulatedDisk, type DiskFault, type SimulatedDiskOptions } from "./world/disk.ts";
export { EventQueue } from "./world/event-queue.ts";
export type { Failure, ToldFailure } from "./tracing/failure-report.ts";

/** What all parts of a simulated cluster share: events, randomness, network, checks and records of the run. */
import type { AgentId, GroupName } from "../core/ids.ts";
import type { Prng } from "../core/prng.ts";
import type { SimulatedAgent, StopReason } from "./agents/agent.ts";
import type { MapInput, MapOutput } from "./checking/map.ts";
import type { ClientCalls } from "./clients/client-calls.ts";
import type { ClusterChecker } from "./watches/cluster-checker.ts";
import type { EventQueue } from "./world/event-queue.ts";
import type { FaultyNetwork } from "./world/faulty-network.ts";
import type { ClientHistory } from "./clients/history.ts";
import type { FaultSchedule } from "./faults/fault-schedule.ts";
import type { SimulationOptions } from "./options.ts";
import type { Parts } from "./agents/parts.ts";
import type { RunningHash } from "./tracing/running-hash.ts";
import type { TimeWatch } from "./watches/time-watch.ts";
import type { Trace } from "./tracing/trace.ts";

export interface Stage {
  readonly options: SimulationOptions;
  readonly parts: Parts;
  readonly names: readonly AgentId[];
  readonly agents: readonly SimulatedAgent[];
  readonly group: GroupName;
  readonly events: EventQueue;
  readonly prng: Prng;
  readonly network: FaultyNetwork;
  readonly checker: ClusterChecker;
  readonly timeWatch: TimeWatch;
  readonly history: ClientHistory;
  readonly calls: ClientCalls<MapInput, MapOutput>;
  readonly hash: RunningHash;
  /** Clients make no calls for a while, so that groups can hibernate. */
  readonly isIdle: () => boolean;
  readonly faultSchedule: FaultSchedule;
  readonly trace: Trace | undefined;
  /** The agent's role, term, leader, members, snapshot or segment has just changed: a good time to inject a fault. */
  readonly stateChanged: (agent: SimulatedAgent) => void;
  /** An agent has stopped by itself, or does not host its group any more. */
  readonly ended: (agent: SimulatedAgent, why: StopReason) => void;
  /** An agent's role, term or commit index has changed. */
  readonly stepped: () => void;
  /** Ends the run after this event. Only the first call counts. */
  readonly fail: (error: Error) => void;
}

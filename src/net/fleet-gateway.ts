/** How programs reach a fleet: one contract for an agent of this process and for one elsewhere. */
import type { QuorateError } from "../core/errors.ts";
import type { ValueKind } from "../gossip/index.ts";
import type { Cancel } from "./gateway.ts";
import type { FleetAnswer, FleetRequest } from "./fleet-wire.ts";

/** `error`: why the gateway is `closed`, unless its user closed it. */
export type FleetDone = (answer: FleetAnswer, error?: QuorateError) => void;

/** A way to a fleet: an agent of this process, or a connection to one. */
export interface FleetGateway {
  /** `done` is called at most once, later; never once it was cancelled. */
  ask(request: FleetRequest, done: FleetDone): Cancel;
  /** Registers a kind of value with its own join function. Absent if the agent is another process. */
  learn?(kind: ValueKind): void;
}

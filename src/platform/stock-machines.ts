import { randomInt } from "node:crypto";
import type { AnyStateMachine } from "../core/machine.ts";
import { gateParts, leaseParts, mapMachine, motionParts, queueParts, TableMachine } from "../state/index.ts";
import { areaParts } from "../state/areas.ts";
import { statementParts } from "../state/statements.ts";
import { nodeVerifier } from "./cryptography.ts";

/** The kinds of state that are part of Quorate. */
export type StockKind = "map" | "leases" | "gates" | "queues" | "motions" | "areas" | "statements";

type HashKey = readonly [number, number];

const makers: { readonly [Kind in StockKind]: (hashKey: HashKey) => AnyStateMachine } = {
  map: mapMachine,
  leases: (hashKey) => new TableMachine(leaseParts, hashKey),
  gates: (hashKey) => new TableMachine(gateParts, hashKey, nodeVerifier),
  queues: (hashKey) => new TableMachine(queueParts, hashKey),
  motions: (hashKey) => new TableMachine(motionParts, hashKey, nodeVerifier),
  areas: (hashKey) => new TableMachine(areaParts, hashKey),
  statements: (hashKey) => new TableMachine(statementParts, hashKey, nodeVerifier),
};

const words = 2 ** 32;

/** An empty state machine. Its hash key is random, so that clients can't provoke collisions. */
export function stockMachine(kind: StockKind): AnyStateMachine {
  return makers[kind]([randomInt(words), randomInt(words)]);
}

/** The state machines of groups created by `quorate up` and `quorate agent`: one of each kind, named after it. */
export function stockMachines(): Record<string, AnyStateMachine> {
  const kinds = Object.keys(makers) as StockKind[];
  return Object.fromEntries(kinds.map((kind) => [kind, stockMachine(kind)]));
}

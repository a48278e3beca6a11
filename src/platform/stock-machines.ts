import { randomInt } from "node:crypto";
import type { AnyStateMachine } from "../core/machine.ts";
import { gateParts, leaseParts, mapMachine, motionParts, queueParts, TableMachine } from "../state/index.ts";
import { areaParts } from "../state/areas.ts";
import { MapMachine } from "../state/map.ts";
import { statementParts } from "../state/statements.ts";
import { nodeVerifier } from "./cryptography.ts";

/** The kinds of state that are part of Quorate. */
export type StockKind = "map" | "leases" | "gates" | "queues" | "motions" | "areas" | "statements";

const tables = {
  leases: leaseParts,
  gates: gateParts,
  queues: queueParts,
  motions: motionParts,
  areas: areaParts,
  statements: statementParts,
};

export const stockKinds = ["map", ...Object.keys(tables)] as readonly StockKind[];

const words = 2 ** 32;

/** An empty state machine. Its hash key is random, so that clients can't provoke collisions. */
export function stockMachine(kind: StockKind): AnyStateMachine {
  const hashKey = [randomInt(words), randomInt(words)] as const;
  return kind === "map" ? mapMachine(hashKey) : new TableMachine(tables[kind], hashKey, nodeVerifier);
}

/** Undefined for a custom machine. */
export function stockKindOf(machine: AnyStateMachine): StockKind | undefined {
  return stockKinds.find((kind) =>
    kind === "map"
      ? machine instanceof MapMachine
      : machine instanceof TableMachine && machine.parts === tables[kind],
  );
}

/** The state machines of groups created by `quorate up` and `quorate agent`: one of each kind, named after it. */
export function stockMachines(): Record<string, AnyStateMachine> {
  return Object.fromEntries(stockKinds.map((kind) => [kind, stockMachine(kind)]));
}

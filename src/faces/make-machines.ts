/** Makes the state machines of members. Clients don't load them. */
import type { AnyStateMachine } from "../core/machine.ts";
import { machineFrom } from "../state/index.ts";
import { stockMachine } from "../platform/stock-machines.ts";
import { isSharedKind } from "./shared/shared-kinds.ts";
import { isStock, type LogKind, type StateKinds } from "./state-kinds.ts";

/** Creates the state machines of one member. Throws `BAD_OPTION` if one has no initial state. */
export function makeMachines(kinds: StateKinds): Record<string, AnyStateMachine> {
  const entries = Object.entries(kinds);
  return Object.fromEntries(
    entries.flatMap(([name, kind]) => (isSharedKind(kind) ? [] : [[name, makeMachine(kind)]])),
  );
}

function makeMachine(kind: LogKind): AnyStateMachine {
  return isStock(kind) ? stockMachine(kind.kind) : machineFrom(kind);
}

/** Which role a command or question needs, and which keys or names it touches. */
import { type AnyStateMachine, decodeText, hasAt, unreachable } from "../core/index.ts";
import { callBytes } from "./calls.ts";
import type { ClientRole } from "./grants.ts";
import type { MapCommand } from "./map-codec.ts";
import type { MapQuestion } from "./map-questions.ts";
import { recordKey } from "./map-record.ts";
import { MapMachine } from "./map.ts";
import { recordQuery } from "./sealed-records.ts";
import { TableMachine } from "./table.ts";

export interface Need {
  readonly role: ClientRole;
  /** The keys, names or prefixes that it touches. Absent: it may touch anything. */
  readonly names?: readonly string[] | undefined;
}

/** The queries that show only what their `name` names. Any other, such as `list`, may show every name. */
const queriesByName = new Set([
  "get",
  "dead",
  "claimed",
  "task",
  "blocked",
  "explain",
  "words",
  "objectionToKey",
  recordQuery,
]);

/** Throws `MalformedError`. We can't tell what a user's own machine touches. */
export function needOfCommand(machine: AnyStateMachine, bytes: Uint8Array): Need {
  if (machine instanceof MapMachine) return { role: "write", names: keysOf(machine.commands.decode(bytes)) };
  if (!(machine instanceof TableMachine)) return { role: "write" };
  const call = machine.commands.decode(bytes);
  // Readers send these two, so that the machine notices what has expired.
  if (call.name === "tick") return { role: "read", names: [] };
  return { role: call.name === "look" ? "read" : "write", names: machine.namesOf(call) };
}

/** Throws `MalformedError`. */
export function needOfQuestion(machine: AnyStateMachine, bytes: Uint8Array): Need {
  if (machine instanceof MapMachine) return { role: "read", names: rangeOf(machine.questions.decode(bytes)) };
  if (!(machine instanceof TableMachine)) return { role: "read" };
  const call = machine.questions.decode(bytes);
  return { role: "read", names: queriesByName.has(call.name) ? machine.namesOf(call) : undefined };
}

/** Throws `MalformedError`. */
export function needOfWatch(machine: AnyStateMachine, prefix: Uint8Array): Need {
  const isByName = machine instanceof MapMachine || (machine instanceof TableMachine && hasNames(machine));
  return { role: "read", names: isByName ? [decodeText(prefix)] : undefined };
}

/** False for areas: their news is by claim, and shows the areas of any client. */
function hasNames(machine: TableMachine): boolean {
  return machine.namesOf({ name: "get", argument: { name: "any" } }) !== undefined;
}

const personalCalls = ["approve", "refuse", "cast", "attest", "revoke", "addKey"].map((name) =>
  callBytes(name, undefined),
);

/** Whether the command at `from` is an approval, a ballot, a statement or the like, which counts for the name of its sender. */
export function isPersonal(machine: AnyStateMachine, bytes: Uint8Array, from: number): boolean {
  return machine instanceof TableMachine && personalCalls.some((call) => hasAt(bytes, from, call));
}

/** Throws `MalformedError`. */
export function keysOf(command: MapCommand): readonly string[] {
  switch (command.kind) {
    case "put":
    case "cas":
      return [recordKey(command.record)];
    case "delete":
      return [decodeText(command.key)];
    case "transact":
      // A failed comparison shows the key's value.
      return [...command.compares.map(({ key }) => decodeText(key)), ...command.writes.flatMap(keysOf)];
    default:
      return unreachable(command);
  }
}

function rangeOf(question: MapQuestion): readonly string[] | undefined {
  switch (question.kind) {
    case "get":
      return [decodeText(question.key)];
    case "range": {
      if (question.range.kind === "prefix") return [question.range.prefix];
      const { from, to = "" } = question.range;
      let same = 0;
      while (same < from.length && from[same] === to[same]) same += 1;
      return [from.slice(0, same)];
    }
    case "size":
      return undefined;
    default:
      return unreachable(question);
  }
}

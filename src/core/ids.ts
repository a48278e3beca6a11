/** Names and numbers as branded types, so that the compiler tells a log index from a record number. No cost at run time. */
import { shown } from "./arguments.ts";
import { assert } from "./assert.ts";
import { notDone, type QuorateError } from "./errors.ts";

type Brand<T, Name extends string> = T & { readonly __brand: Name };

/** The name of one agent, unique in its cluster: 1 to 64 of `a-z A-Z 0-9 . _ -`, starting with a letter or digit. */
export type AgentId = Brand<string, "AgentId">;
/** The name of one group, unique in its cluster. Same alphabet as an agent's name. */
export type GroupName = Brand<string, "GroupName">;
/** `host:port` of an agent whose id is not known yet, such as a gossip seed. */
export type Address = Brand<string, "Address">;
/** Microseconds. The monotonic clock counts from an arbitrary origin, the wall clock from 1970. */
export type Micros = Brand<number, "Micros">;
/** 1, 2, 3 … in ONE group's stream of journal records. Never reused, not even after a log truncation, so it is not a log index. */
export type RecordNumber = Brand<number, "RecordNumber">;
/** 1, 2, 3 … in one group's log; 0: before the first entry. */
export type LogIndex = Brand<number, "LogIndex">;
/** A term has at most one leader. 0: before the first term. */
export type Term = Brand<number, "Term">;
/** PBFT: the number of a batch of requests in one group, from 1. 0: before the first batch. */
export type Sequence = Brand<number, "Sequence">;
/** Identifies a request to the driver, to match its answer. */
export type Ticket = Brand<number, "Ticket">;

/** Length of an Ed25519 public key, by which an agent proves its identity. */
export const publicKeyBytes = 32;

const namePattern = /^[a-zA-Z0-9][a-zA-Z0-9._-]{0,63}$/;

/** Checks an agent's name from outside. Throws `BAD_NAME`. */
export function agentId(name: unknown): AgentId {
  if (!isAgentId(name)) throw badName("an agent", name);
  return name;
}

export function isAgentId(name: unknown): name is AgentId {
  return typeof name === "string" && namePattern.test(name);
}

/** The group that `up` and `agent` run, and that clients use unless they name another. */
export const groupDefault = "main";

/** The `--group` option for a shell command in a hint. Empty for the default group. */
export function groupOption(group: string): string {
  return group === groupDefault ? "" : ` --group ${group}`;
}

/** Checks a group's name from outside. Throws `BAD_NAME`. */
export function groupName(name: unknown): GroupName {
  if (!isGroupName(name)) throw badName("a group", name);
  return name;
}

export function isGroupName(name: unknown): name is GroupName {
  return isAgentId(name);
}

function badName(what: string, name: unknown): QuorateError {
  const hint = "Use 1 to 64 of a-z A-Z 0-9 . _ - and start with a letter or a digit.";
  return notDone("BAD_NAME", `${shown(name)} is not a name for ${what}.`, hint);
}

/** Brands a whole number ≥ 0 as a log index. Asserts, since a wrong one is a bug and not bad input. */
export function logIndex(value: number): LogIndex {
  assert(Number.isSafeInteger(value) && value >= 0, "a log index is a whole number from 0");
  return value as LogIndex;
}

export function term(value: number): Term {
  assert(Number.isSafeInteger(value) && value >= 0, "a term is a whole number from 0");
  return value as Term;
}

export function recordNumber(value: number): RecordNumber {
  assert(Number.isSafeInteger(value) && value >= 1, "a record number is a whole number from 1");
  return value as RecordNumber;
}

/** Converts the milliseconds of options into the microseconds of the clocks. */
export function microsFromMs(ms: number): Micros {
  return Math.round(ms * 1000) as Micros;
}

/** No deadline: later than every instant. */
export const never: Micros = Number.POSITIVE_INFINITY as Micros;

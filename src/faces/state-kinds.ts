/** The kinds of state machines that users can give under `state`, and the handle of each kind. */
import { badOption, isRecord, reading, shown } from "../core/arguments.ts";
import { QuorateError } from "../core/errors.ts";
import { setOwn } from "../core/json.ts";
import { isWellFormed, utf8Length } from "../core/text.ts";
import { checkMachine, type Json, type Machine, type Plain } from "../state/index.ts";
import type { StockKind } from "../platform/stock-machines.ts";
import { gateFace, type GateFace } from "./gates/gate-face.ts";
import type { GroupClient } from "./group-client.ts";
import { leaseFace, type LeaseFace } from "./leases/lease-face.ts";
import { machineFace, type MachineFace } from "./machine-face.ts";
import { mapFace, type MapFace } from "./map-face.ts";
import type { MixedMapFace, MixedQueueFace } from "./mixed-faces.ts";
import { motionFace, type MotionFace } from "./votes/motion-face.ts";
import { queueFace, type QueueFace } from "./queues/queue-face.ts";
import {
  counters,
  highest,
  isSharedKind,
  prefixOf,
  sets,
  shared,
  versions,
  type AnySharedKind,
} from "./shared/shared-kinds.ts";
import type { Mechanism } from "./types.ts";
import { accessMachine } from "../state/grants.ts";
import { areaFace, type AreaFace } from "./leases/area-face.ts";
import { statementFace, type StatementFace } from "./statement-face.ts";

/** A replicated map from text keys to values of type `V`. Made by {@link map}. */
export interface MapKind<V = Json> {
  readonly kind: "map";
  /** Never set: carries the type of the values for the compiler. */
  readonly value?: V;
}

/** A map with values of mixed types: each call may name a type. Assignable to every `MapKind<V>`. */
// oxlint-disable-next-line typescript/no-explicit-any -- only `any` fits every type of values
export interface MixedMapKind extends MapKind<any> {
  /** Never set: tells the compiler which handle to give. */
  readonly mixed: true;
}

/** Leases: locks, semaphores and leader election. Made by {@link leases}. */
export interface LeasesKind {
  readonly kind: "leases";
}

/** Actions that run at most once. Made by {@link gates}. */
export interface GatesKind {
  readonly kind: "gates";
}

/** Task queues with values of type `V`. Made by {@link queues}. */
export interface QueuesKind<V = Json> {
  readonly kind: "queues";
  /** Never set: carries the type of the values for the compiler. */
  readonly value?: V;
}

/** Task queues with values of mixed types: each call may name a type. Assignable to every `QueuesKind<V>`. */
// oxlint-disable-next-line typescript/no-explicit-any -- only `any` fits every type of values
export interface MixedQueuesKind extends QueuesKind<any> {
  /** Never set: tells the compiler which handle to give. */
  readonly mixed: true;
}

/** Questions that are put to a vote. Made by {@link motions}. */
export interface MotionsKind {
  readonly kind: "motions";
}

/** Who works on what. Made by {@link areas}. */
export interface AreasKind {
  readonly kind: "areas";
}

/** Signed statements of clients (attestations). Made by {@link statements}. */
export interface StatementsKind {
  readonly kind: "statements";
}

/**
 * A state machine for a group with a log: made by {@link map}, {@link leases}, {@link gates}, {@link queues}, {@link motions},
 * {@link areas}, {@link statements}, or your own by `defineMachine`.
 */
export type LogKind =
  | { readonly kind: "map" | "queues" }
  | LeasesKind
  | GatesKind
  | MotionsKind
  | AreasKind
  | StatementsKind
  | Machine;

/** Any kind of state: a state machine for a log, or values shared by gossip. */
export type StateKind = LogKind | AnySharedKind;

/** State machines by name, as given to `createConsensus` and `group`. */
export type StateKinds = Readonly<Record<string, StateKind>>;

/** Constraint for the `state` option: an object type, or interface, whose properties are all state kinds. */
export type KindsOf<S> = { readonly [Name in keyof S]: StateKind };

/** No state machines under `state`. */
export type NoState = Readonly<Record<never, never>>;

/** The type of a state machine's handle, given its kind. */
export type Face<Kind> = Kind extends MixedMapKind
  ? MixedMapFace
  : Kind extends MixedQueuesKind
    ? MixedQueueFace
    : Kind extends MapKind<infer Value>
      ? MapFace<Value>
      : Kind extends LeasesKind
        ? LeaseFace
        : Kind extends GatesKind
          ? GateFace
          : Kind extends MotionsKind
            ? MotionFace
            : Kind extends AreasKind
              ? AreaFace
              : Kind extends StatementsKind
                ? StatementFace
                : Kind extends QueuesKind<infer Value>
                  ? QueueFace<Value>
                  : Kind extends Machine<infer _State, infer Commands, infer Queries>
                    ? MachineFace<Commands, Queries>
                    : never;

/** The handles of a group's state machines, by the names given under `state`. */
export type Faces<S> = { readonly [Name in keyof S]: Face<S[Name]> };

/**
 * A replicated map with get, put, delete, compare-and-set, transactions, ranges and watches. Values are JSON: all of type `V`,
 * or of mixed types without `V`.
 */
export function map(): MixedMapKind;
export function map<V extends Plain<V>>(): MapKind<V>;
export function map(): MapKind {
  return { kind: "map" };
}

/** Leases with fencing tokens, for locks, semaphores and leader election. */
export function leases(): LeasesKind {
  return { kind: "leases" };
}

/**
 * Gates. The action behind a gate runs at most once, and its result is kept. If it may have run only in part, the gate
 * says so.
 */
export function gates(): GatesKind {
  return { kind: "gates" };
}

/**
 * Task queues. One worker at a time has a task. If that worker dies, the task returns to its place in the queue. Values are
 * JSON: all of type `V`, or of mixed types without `V`.
 */
export function queues(): MixedQueuesKind;
export function queues<V extends Plain<V>>(): QueuesKind<V>;
export function queues(): QueuesKind {
  return { kind: "queues" };
}

/** Votes with sealed ballots. Voters and rules are fixed when a motion opens, and all agents count the same ballots. */
export function motions(): MotionsKind {
  return { kind: "motions" };
}

/** Areas: paths or other names that clients hold while they work on them, with an intent that others see. */
export function areas(): AreasKind {
  return { kind: "areas" };
}

/** Signed statements about things, judged by policies. Gates and motions find them under the name `statements`. */
export function statements(): StatementsKind {
  return { kind: "statements" };
}

/** What every group of `quorate up` has at least. It must not grow: programs give their own groups this type. */
export interface StandardState {
  readonly map: MapKind;
  readonly leases: LeasesKind;
  readonly gates: GatesKind;
  readonly queues: QueuesKind;
}

/** The state machines of a group made by `quorate up` or `quorate agent`. */
export interface BuiltInState extends StandardState {
  readonly map: MixedMapKind;
  readonly queues: MixedQueuesKind;
  readonly motions: MotionsKind;
  readonly areas: AreasKind;
  readonly statements: StatementsKind;
}

export const standardState: BuiltInState = {
  map: map(),
  leases: leases(),
  gates: gates(),
  queues: queues(),
  motions: motions(),
  areas: areas(),
  statements: statements(),
};

/** Makes the handle of each built-in state machine. */
const stockFaces: { readonly [Kind in StockKind]: (client: GroupClient, machine: string) => object } = {
  map: mapFace,
  leases: leaseFace,
  gates: gateFace,
  queues: queueFace,
  motions: motionFace,
  areas: areaFace,
  statements: statementFace,
};

/**
 * Checks the `state` option. Each kind is read once, since it may have getters. Throws `BAD_OPTION` for an unknown kind
 * or an unusable name.
 */
export function checkKinds(mechanism: Mechanism, given: unknown): StateKinds {
  if (given === undefined) return {};
  // A `Map` is an object, but its entries are not properties.
  if (!isRecord(given) || given instanceof Map) {
    throw badOption(`state is ${shown(given)}, not an object of states by name.`, statesByName);
  }
  const entries = reading("The object of states", () => Object.entries(given));
  const kinds: StateKinds = Object.fromEntries(
    entries.map(([name, kind]) => [checkName(name), checkFits(mechanism, name, checkKind(name, kind))]),
  );
  if (mechanism === "gossip") checkSlashes(Object.entries(kinds as Record<string, AnySharedKind>));
  return kinds;
}

/** A slash separates a shared state's name from its keys. So "gpu/a" would mix with "gpu", and no agent would find its `join`. */
function checkSlashes(states: readonly (readonly [string, AnySharedKind])[]): void {
  for (const [name, { kind }] of states) {
    const isInside = states.some(
      ([other, its]) => other !== name && prefixOf(kind, name).startsWith(prefixOf(its.kind, other)),
    );
    if (isInside || (kind === "merged" && name.includes("/")))
      throw badOption(
        `The shared state ${shown(name)} would lose or mix values.`,
        "Give it a name without a slash.",
      );
  }
}

/** State machines need a log, shared values need gossip. Throws `BAD_OPTION` if the mechanism has the other one. */
function checkFits(mechanism: Mechanism, name: string, kind: StateKind): StateKind {
  if (isSharedKind(kind) === (mechanism === "gossip")) return kind;
  const [what, those] = isSharedKind(kind)
    ? ["shared by gossip", logKinds]
    : ["decided by a log", sharedKinds];
  throw badOption(
    `The state ${shown(name)} is of a kind that is ${what}, and the mechanism is ${mechanism}.`,
    `With ${mechanism}, use one of ${those.map((make) => make.name).join(", ")}.`,
  );
}

export function makeFaces<S>(client: GroupClient, kinds: KindsOf<S>): Faces<S> {
  const faces: Record<string, unknown> = {};
  for (const [name, kind] of Object.entries<StateKind>(kinds)) {
    if (!isSharedKind(kind)) setOwn(faces, name, makeFace(client, name, kind));
  }
  // The compiler can't see that the loop made a handle of the right type for each name.
  return Object.freeze(faces) as Faces<S>;
}

/** Whether both have the same names, each with the same kind of state. */
export function sameKinds(a: StateKinds, b: StateKinds): boolean {
  const names = Object.keys(a);
  return (
    names.length === Object.keys(b).length &&
    names.every((name) => Object.hasOwn(b, name) && describe(a[name]!) === describe(b[name]!))
  );
}

function describe(kind: StateKind): string {
  if (isStock(kind) || isSharedKind(kind)) return kind.kind;
  const names = [...Object.keys(kind.commands), ...Object.keys(kind.queries)];
  return `machine of version ${kind.version}: ${names.toSorted().join(", ")}`;
}

const logKinds: readonly (() => LogKind)[] = [map, leases, gates, queues, motions, areas, statements];
const sharedKinds: readonly (() => AnySharedKind)[] = [shared, counters, highest, sets, versions];
const statesByName = "Give each a name, like { config: map(), counter: defineMachine({ … }) }.";

function checkName(name: string): string {
  if (name !== "" && name !== accessMachine && isWellFormed(name) && utf8Length(name) <= 255) return name;
  throw badOption(
    `${shown(name)} is not a name for a state.`,
    `Use 1 to 255 bytes of text; the empty name and ${accessMachine} are the group's own.`,
  );
}

export function isStock(kind: object): kind is { readonly kind: StockKind } & StateKind {
  return "kind" in kind && typeof kind.kind === "string" && Object.hasOwn(stockFaces, kind.kind);
}

function checkKind(name: string, kind: unknown): StateKind {
  return reading(`The state ${shown(name)}`, () => {
    if (!isRecord(kind)) {
      const uncalled = [...logKinds, ...sharedKinds].find((make) => make === kind);
      throw badOption(
        `The state ${shown(name)} is ${shown(kind)}, which is not a kind of state.`,
        uncalled === undefined ? statesByName : `Call it: ${uncalled.name}().`,
      );
    }
    if (isStock(kind) || isSharedKind(kind)) return kind;
    if (!("commands" in kind || "queries" in kind || "initial" in kind)) {
      throw badOption(`The state ${shown(name)} is of no known kind.`, statesByName);
    }
    try {
      checkMachine(kind);
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      throw badOption(`The state ${shown(name)} can't be used. ${error.message}`, error.hint, error);
    }
    return kind;
  });
}

function makeFace(client: GroupClient, name: string, kind: LogKind): object {
  return isStock(kind) ? stockFaces[kind.kind](client, name) : machineFace(client, name, kind);
}

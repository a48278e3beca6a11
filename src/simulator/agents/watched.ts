/**
 * Wrappers around an agent's core, journal, state and state machines. They pass calls on and inform the checks, the trace and the
 * running hash, so that the code under test needs no hooks.
 */
import type { LogCore, Now, Outbox } from "../../core/boundary.ts";
import { concatBytes } from "../../core/bytes.ts";
import { crc32 } from "../../core/checksum.ts";
import type { AgentId, GroupName, LogIndex } from "../../core/ids.ts";
import type { AnyStateMachine, ApplyContext } from "../../core/machine.ts";
import type { AppliedState } from "../../driver/hosted.ts";
import type { DriverJournal } from "../../driver/world.ts";
import { logCodec } from "../../log/codec.ts";
import type { LogMessage, LogPromise, LogProtocol, LogRecord } from "../../log/messages.ts";
import type { SimulatedCore } from "./parts.ts";

/** The names of a core's inputs: its methods that get an outbox. */
export type CoreInput = {
  [Name in keyof LogCore<LogProtocol>]-?: Required<LogCore<LogProtocol>>[Name] extends (
    ...given: infer Given
  ) => unknown
    ? Given extends readonly [...unknown[], Outbox<LogProtocol>]
      ? Name
      : never
    : never;
}[keyof LogCore<LogProtocol>];

/** The number that stands for each input in the running hash. */
export const inputNumbers: Readonly<Record<CoreInput, number>> = {
  wake: 1,
  receive: 2,
  durable: 3,
  recalled: 4,
  linkChanged: 5,
  propose: 6,
  campaign: 7,
  read: 8,
  changeMembers: 9,
  transferLeadership: 10,
  applied: 11,
  loaded: 12,
  snapshotTaken: 13,
  snapshotArrived: 13,
  snapshotSent: 13,
  changeRules: 15,
};

type Callable = (...given: readonly unknown[]) => unknown;

const innerOf = Symbol("inner");

/** Prototypes that forward to `[innerOf]`. All wrappers of a class share one, so that the engine can optimize their calls. */
const delegates = new WeakMap<object, object>();

/** Wraps `inner` and overrides `members`. All other members run on `inner` itself, so private fields work. */
export function replacing<Inner extends object>(inner: Inner, members: Partial<Inner>): Inner {
  const prototype = Object.getPrototypeOf(inner) as object;
  const key = prototype === Object.prototype ? inner : prototype;
  const delegate = delegates.get(key) ?? delegateOf(inner);
  delegates.set(key, delegate);
  const outer = Object.create(delegate) as object;
  for (const [name, value] of [[innerOf, inner], ...Object.entries(members)] as const)
    Object.defineProperty(outer, name, { value });
  return outer as Inner;
}

function delegateOf(inner: object): object {
  type Outer = { readonly [innerOf]: object };
  // A proxy may have members that it does not list.
  const delegate = Object.getPrototypeOf(inner) === Object.prototype ? (Object.create(inner) as object) : {};
  for (let from = inner; from !== Object.prototype; from = Object.getPrototypeOf(from) as object) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(from))) {
      if (Object.hasOwn(delegate, name)) continue;
      const method = function (this: Outer, ...given: readonly unknown[]): unknown {
        return (this[innerOf] as Readonly<Record<string, Callable>>)[name]!(...given);
      };
      const get = function (this: Outer): unknown {
        return (this[innerOf] as Readonly<Record<string, unknown>>)[name];
      };
      Object.defineProperty(delegate, name, typeof value === "function" ? { value: method } : { get });
    }
  }
  return delegate;
}

/** `before` gets the name of each input, the peer that it is about, and the message if there is one. */
export function watchCore(
  core: SimulatedCore,
  before: (input: CoreInput, peer: AgentId | undefined, message: LogMessage | LogPromise | undefined) => void,
  after: (now: Now) => void,
): SimulatedCore {
  const watched = (input: CoreInput): Callable => {
    const take = core[input] as Callable;
    return (...given) => {
      const [peer, message] = given;
      before(
        input,
        typeof peer === "string" ? (peer as AgentId) : undefined,
        input === "receive" ? (message as LogMessage | LogPromise) : undefined,
      );
      const result = Reflect.apply(take, core, given);
      after(given.at(-2) as Now);
      return result;
    };
  };
  const inputs = (Object.keys(inputNumbers) as CoreInput[]).filter((input) => core[input] !== undefined);
  return replacing(core, Object.fromEntries(inputs.map((input) => [input, watched(input)])));
}

export interface RecordObserver {
  pushed(record: LogRecord, number: number, checksum: number): void;
  /** The records found by a restart, with their checksums. */
  recovered(records: readonly LogRecord[], checksums: readonly number[], next: number): void;
}

/** Observes the records of a group on their way to and from its journal. */
export function watchRecords(
  journal: DriverJournal,
  watchedGroup: GroupName,
  observer: RecordObserver,
): DriverJournal {
  return replacing(journal, {
    recover: (group) => {
      const found = journal.recover(group);
      if (found.damaged || group !== watchedGroup) return found;
      const records = [...found.records];
      observer.recovered(
        records.map((record) => logCodec.decodeRecord(record)),
        records.map((record) => crc32(record)),
        found.next,
      );
      return { ...found, records };
    },
    append: (group, encoded) => {
      const number = journal.append(group, encoded);
      if (group !== watchedGroup) return number;
      const record = concatBytes([encoded.head, ...encoded.tail]);
      observer.pushed(logCodec.decodeRecord(record), number, crc32(record));
      return number;
    },
  });
}

export interface StateObserver {
  before(bytes: Uint8Array, offset: number): void;
  after(answer: Uint8Array, digest: () => Uint8Array): void;
  /** The state has this digest when a snapshot of it begins. */
  frozen(digest: Uint8Array): void;
  restored(index: LogIndex, digest: Uint8Array): void;
}

/** Observes the state before and after each entry, and after a restore. `extraSteps`: see `SnapshotOptions`. */
export function watchState(state: AppliedState, observer: StateObserver, extraSteps = 0): AppliedState {
  return replacing(state, {
    apply: (bytes, offset) => {
      observer.before(bytes, offset);
      const answer = state.apply(bytes, offset);
      observer.after(answer, () => state.digest());
      return answer;
    },
    snapshot: () => {
      observer.frozen(state.digest());
      return state.snapshot();
    },
    *restoring(pieces, expected) {
      for (let step = 0; step < extraSteps; step++) yield;
      yield* state.restoring(pieces, expected);
      observer.restored(expected.index, state.digest());
    },
  });
}

/** A command that a state machine applied, with its answer and context. */
export interface MachineStep {
  readonly machine: string;
  readonly command: unknown;
  readonly answer: unknown;
  readonly time: number;
  /** A random number from the context. */
  readonly chance: number;
}

/** Wraps `inner` so that `applied` gets every command that takes effect. `applied` must not throw: the state would catch it. */
export function watchMachine(
  machine: string,
  inner: AnyStateMachine,
  applied: (step: MachineStep) => void,
): AnyStateMachine {
  const apply = (command: never, context: ApplyContext): unknown => {
    const answer: unknown = inner.apply(command, context);
    applied({ machine, command, answer, time: context.time, chance: context.random() });
    return answer;
  };
  return replacing(inner, { apply } as Partial<AnyStateMachine>);
}

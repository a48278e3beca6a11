/**
 * The interface of state machines, to which committed commands are applied. A state machine is synchronous and deterministic: the
 * same commands in the same order must give the same state on every agent. It must not read a clock, a random source, the locale,
 * the time zone or anything else from outside; time and randomness come from the {@link ApplyContext}.
 */

import { ByteWriter } from "./bytes.ts";
import type { Steps } from "./steps.ts";

/** What a state machine may know about the command. The same on every agent. */
export interface ApplyContext {
  readonly index: number;
  readonly proposer: string;
  /** The logged time, in milliseconds since 1970. Never falls along the log. See `StateMachine.clockWasSet` for how fast it runs. */
  readonly time: number;
  /** A number in [0, 1), seeded by the entry. The seed has 32 bits, so use `index` for unique ids. */
  random(): number;
}

/** Encodes and decodes one type of value. */
export interface Codec<T> {
  /** Appends the value to the writer. */
  write(value: T, writer: ByteWriter): void;
  /** Throws `MalformedError` on what `write` does not produce. */
  decode(bytes: Uint8Array): T;
  /** Decodes `bytes[from … to)`: an optimisation for hot paths. Without it, `decode` is given a view. */
  decodeAt?(bytes: Uint8Array, from: number, to: number): T;
}

/** One value, encoded into bytes of its own. */
export function encodeWith<T>(codec: Pick<Codec<T>, "write">, value: T): Uint8Array {
  const writer = new ByteWriter();
  codec.write(value, writer);
  return writer.finish();
}

/** A change of the state, for watchers: bytes in the machine's own format, at the index of the command that made it. */
export interface MachineChange {
  readonly index: number;
  readonly bytes: Uint8Array;
}

export type Changes =
  | {
      readonly kind: "changes";
      readonly changes: readonly MachineChange[];
      /** Continue after this index. */ readonly through: number;
    }
  | { readonly kind: "compacted"; /** The earliest index still known. */ readonly earliest: number };

/** A state that was read from a snapshot but is not in use yet. */
export interface RestoredState {
  /** The machine's digest after `install`. */
  readonly digest: Uint8Array;
  /** Replaces the whole state, synchronously. Must not fail. */
  install(): void;
}

export interface StateMachine<Command, Answer, Question, Reply> {
  /** The newest version of its rules. Raise it when `apply` changes; the log says when the new one takes effect (`core/rules.ts`). */
  readonly version: number;
  /**
   * The default version under the common rules with this `number`, used until the log names one; `noVersion`: this kind did not exist
   * yet. `versionAt(1)` is the oldest version that the machine can follow. Absent: it knows only `version`.
   */
  versionAt?(number: number): number;
  /** Switches to that version from the next command on. Required together with `versionAt`. */
  follow?(version: number): void;
  readonly commands: Codec<Command>;
  readonly answers: Codec<Answer>;
  readonly questions: Codec<Question>;
  readonly replies: Codec<Reply>;
  /** Changes the state. Throwing rejects the command deterministically: the caller gets `REJECTED`, and the state must be unchanged. */
  apply(command: Command, context: ApplyContext): Answer;
  /** Whether this answer says that the command was turned down, like a failed comparison. Only for showing the log. */
  isDeclined?(answer: Answer, command: Command): boolean;
  /**
   * Logged time may have jumped: there is a new leader, or the leader was paused or its clock was set. It is `time` now, in the milliseconds
   * of `ApplyContext`. Between two commands without such a call, logged time runs like one machine's monotonic clock. Across
   * a call we only know that it did not fall, so timeouts must not count the time since the last command. The call is part
   * of the replicated input: it may change the state deterministically, and must not fail. Don't rely on a call before the
   * machine's first command.
   */
  clockWasSet?(time: number): void;
  /** Reads the state without changing it. The reply is encoded before the next command is applied, and then dropped. */
  query(question: Question): Reply;
  /**
   * A frozen view, created synchronously and read in pieces while later commands are applied. With PBFT, equal states must
   * give equal pieces: members compact their logs only once they agree on the hash.
   */
  snapshot(): Iterable<Uint8Array>;
  /**
   * Reads a snapshot in steps of a few milliseconds while the machine stays in use. Throws `MalformedError` if it is invalid. The
   * machine may keep the pieces instead of copies, so nobody may change them.
   */
  restoring(pieces: Iterable<Uint8Array>): Steps<RestoredState>;
  /**
   * Moves the state to a later index, where the group continues. The history before it may differ, so `changes` must report it
   * as compacted. Required together with `changes`.
   */
  moveTo?(index: number): void;
  /** Equal states have equal digests, however they came about. Updated with each command. */
  digest(): Uint8Array;
  /**
   * The changes from index `from` on of keys that begin with `filter`. `decodeMapChange` decodes them. Returns at most
   * `changesMax`, plus the remaining changes at the last index, so that the next call can continue after it.
   */
  changes?(filter: Uint8Array, from: number, changesMax: number): Changes;
}

/** Any machine, for code that only passes bytes through. */
// oxlint-disable-next-line typescript/no-explicit-any -- a machine is contravariant in what it takes: only `any` admits every one
export type AnyStateMachine = StateMachine<any, any, any, any>;

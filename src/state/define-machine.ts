/**
 * Custom state machines over plain data: the user writes only the logic. Suited to states of up to about a megabyte,
 * because snapshots and digests take time in proportion to the state. For larger ones, implement `StateMachine`.
 */
import {
  type ApplyContext,
  badOption,
  ByteReader,
  ByteWriter,
  encodeText,
  limits,
  MalformedError,
  Prng,
  type RestoredState,
  type Steps,
  thrownMessage,
} from "../core/index.ts";
import { unlessMalformed } from "../core/errors.ts";
import { decode, encode, struct, uint32, uint53, type Layout } from "../log/layout.ts";
import {
  callBytes,
  callCodec,
  type CallMachine,
  functionNamed,
  type MachineCall,
  resultCodec,
} from "./calls.ts";
import { EntryContext } from "./entry-context.ts";
import { digestOf } from "./hash.ts";
import {
  canonicalJson,
  checkedJson,
  decodeJson,
  encodeJson,
  type Json,
  plainJson,
  plainState,
} from "../core/json.ts";
import { PieceReader, inPieces } from "./pieces.ts";
import { changeAtomically, readOnly } from "./undo.ts";
import { checkMachine } from "./check-machine.ts";
import { validateArgument } from "./schemas.ts";

/** A command or query. Commands may change `state` in place. Returns the answer. */
// oxlint-disable-next-line typescript/no-explicit-any -- each function has an argument type of its own: only `any` admits them all
export type Fn<S> = (state: S, argument: any, context: ApplyContext) => unknown;

/**
 * A machine over plain data. When a command changes its meaning, raise `version` and pass the previous machine as
 * `earlier`.
 */
export interface Machine<
  // oxlint-disable-next-line typescript/no-explicit-any -- stands for "a machine over whatever state"
  S = any,
  C = Record<string, Fn<S>>,
  Q = Record<string, Fn<S>>,
> {
  version: number;
  /** The initial state: plain data, the same on every agent. */
  initial(): S;
  commands: C;
  queries: Q;
  /**
   * The previous version of the machine. The group uses it until every member supports this one; then all switch at the
   * same log entry. Without it, members with different versions compute different states.
   */
  earlier?: Machine;
  /**
   * Converts a state that version `from` wrote. Without it, the state stays as `earlier` left it, and an older snapshot
   * loads only if `earlier` can read it. If it throws, the agent stops until you start it with a corrected one.
   */
  migrate?(old: unknown, from: number): S;
  /**
   * A Standard Schema for the argument, by name of command or query. Checked when a call is proposed, never when it is
   * applied.
   */
  schemas?: Record<string, unknown>;
}

/**
 * Defines a custom state machine. Its functions run on every agent and must be deterministic. So they must not use a
 * clock or random numbers (the context has both), the locale (`localeCompare`, `toLocaleString`, `Intl`), the time zone
 * (`getHours`; `getUTCHours` is fine), the environment, files, the network, or the text of Node's own errors. `runStateMachineTests` of
 * `quorate/testing` detects most violations. Copy a shared default before you store and change it (`{ ...defaults }`), or you change the default.
 *
 * Returns its argument, typed: the types of `state` and arguments are inferred from the machine alone (`NoInfer`).
 * Throws `BAD_OPTION` if a part is missing, misspelt or malformed, or if two have the same name.
 */
export function defineMachine<S, C extends Record<string, Fn<S>>, Q extends Record<string, Fn<S>>>(
  machine: Machine<S, C, Q>,
): Machine<NoInfer<S>, NoInfer<C>, NoInfer<Q>> {
  checkMachine(machine);
  return machine;
}

/**
 * Encodes a call, for the envelope of a command or question, after checking the argument against its schema. Throws
 * `BAD_VALUE` if the argument is invalid or not plain data, and `BAD_OPTION` if there is no such command or query.
 */
export function encodeCall(machine: Machine, name: string, argument: unknown): Uint8Array {
  if (!Object.hasOwn(machine.commands, name) && !Object.hasOwn(machine.queries, name)) {
    throw badOption(`The machine has no command or query "${name}".`, "Use a name that it defines.");
  }
  const valid = validateArgument(machine.schemas, name, argument);
  return callBytes(name, valid === undefined ? undefined : checkedJson(valid));
}

/**
 * Creates the `StateMachine`, in its initial state. Throws `BAD_OPTION` if the definition has no valid initial state.
 */
export function machineFrom(definition: Machine): CallMachine {
  return new PlainMachine(definition);
}

/** A snapshot's version, and the last command that took effect. */
const headLayout: Layout<{ version: number; index: number; time: number }> = struct({
  version: uint32,
  index: uint53,
  time: uint53,
});

/** Whether a snapshot with this first piece and size has the format of {@link machineFrom}. */
export function isPlainSnapshot(first: Uint8Array, byteLength: number, version?: number): boolean {
  const reader = new ByteReader(first);
  const restBytes = unlessMalformed(() => {
    const head = decode(headLayout, reader.bytes());
    // A map's snapshot begins with an index, which can look like the length of this head.
    if (version !== undefined && head.version !== version) return undefined;
    return reader.uint32() - reader.rest().length;
  });
  return restBytes === byteLength - first.length;
}

/** The bytes that hold the version in a snapshot of {@link machineFrom}: the first field of the head, after its length. */
export function plainVersion(snapshot: Uint8Array): Uint8Array {
  return snapshot.subarray(4, 8);
}

class PlainMachine implements CallMachine {
  readonly version: number;
  readonly commands = callCodec;
  readonly answers = resultCodec;
  readonly questions = callCodec;
  readonly replies = resultCodec;
  /** Newest version first. */
  readonly #definitions: readonly Machine[];
  /** The version that the group follows. */
  #definition: Machine;
  /** Boxed, because the state may be a number or a string. */
  readonly #box: { state: Json };
  /** Index and time of the last command that took effect, for the context of queries. */
  #index = 0;
  #time = 0;
  #digest: Uint8Array | undefined;

  constructor(definition: Machine) {
    const definitions = [definition];
    for (let { earlier } = definition; earlier !== undefined; { earlier } = earlier)
      definitions.push(earlier);
    this.#definitions = definitions;
    this.#definition = definition;
    this.version = definition.version;
    this.#box = { state: initialState(definition) };
  }

  /** An older group's rules number says nothing about a custom machine's version, so we use the oldest. */
  versionAt(): number {
    return this.#definitions.at(-1)!.version;
  }

  follow(version: number): void {
    const before = this.#definition;
    const after = this.#definitions.find((definition) => definition.version === version);
    if (after === undefined || after === before) return;
    const isNew = this.#index === 0;
    this.#box.state = isNew ? initialState(after) : this.#migrated(this.#box.state, before.version, after);
    this.#definition = after;
    this.#digest = undefined;
  }

  apply(call: MachineCall, context: ApplyContext): Json | undefined {
    const command = functionNamed(this.#definition.commands, call.name);
    // A rollback may reorder keys, and snapshots leave out an unused machine. So its first command works on a copy. Under the first
    // rules, snapshots hold every machine, and keys must end up in the order that the first release gave them: so no copy.
    const usesCopy = this.#index === 0 && !(context instanceof EntryContext && context.hasFirstRules);
    const box = usesCopy ? { state: plainState(this.#box.state) } : this.#box;
    // Even if the command throws: it may have reached the state through an object of its own, which no rollback sees.
    this.#digest = undefined;
    const answer = changeAtomically(box, (view) => {
      const result = plainResult(command((view as { state: Json }).state, call.argument, context));
      if (result !== undefined && encodeJson(result).length > limits.entryBytesMax) {
        throw new MalformedError("the answer is larger than an entry may be");
      }
      return result;
    });
    this.#box.state = box.state;
    this.#index = context.index;
    this.#time = context.time;
    return answer;
  }

  query(call: MachineCall): Json | undefined {
    const query = functionNamed(this.#definition.queries, call.name);
    const prng = new Prng(this.#index);
    const context = { index: this.#index, time: this.#time, proposer: "", random: () => prng.unit() };
    return readOnly(this.#box, (view) =>
      plainResult(query((view as { state: Json }).state, call.argument, context)),
    );
  }

  snapshot(): Iterable<Uint8Array> {
    const head = { version: this.#definition.version, index: this.#index, time: this.#time };
    const state = encodeText(JSON.stringify(this.#box.state));
    return inPieces(new ByteWriter().bytes(encode(headLayout, head)).bytes(state).finish());
  }

  // oxlint-disable-next-line require-yield -- JSON is parsed as a whole
  *restoring(pieces: Iterable<Uint8Array>): Steps<RestoredState> {
    const reader = new PieceReader(pieces);
    const { version, index, time } = decode(headLayout, reader.frame());
    const definition = this.#definitionFor(version);
    const old = decodeJson(reader.frame());
    const state = plainState(definition.version === version ? old : definition.migrate?.(old, version));
    reader.end();
    const digest = plainDigest(state, index, time);
    const install = (): void => {
      this.#definition = definition;
      this.#box.state = state;
      this.#index = index;
      this.#time = time;
      this.#digest = digest;
    };
    return { digest: digest.slice(), install };
  }

  digest(): Uint8Array {
    this.#digest ??= plainDigest(this.#box.state, this.#index, this.#time);
    return this.#digest.slice();
  }

  /** The definition that reads a state of that version: the same version, or the next newer one, which migrates it. */
  #definitionFor(version: number): Machine {
    const definition = this.#definitions.findLast((each) => each.version >= version);
    if (definition === undefined)
      throw new MalformedError("a newer version of the machine wrote this snapshot");
    if (definition.version > version && definition.migrate === undefined) {
      throw new MalformedError("an older version of the machine wrote this snapshot, and it can't migrate");
    }
    return definition;
  }

  /** Migrates a state through all versions up to `to`. */
  #migrated(state: Json, from: number, to: Machine): Json {
    let raised = state;
    let before = from;
    for (const definition of this.#definitions.toReversed()) {
      if (definition.version <= before || definition.version > to.version) continue;
      if (definition.migrate !== undefined) raised = plainState(definition.migrate(raised, before));
      before = definition.version;
    }
    return raised;
  }
}

/** Independent of the order of keys. */
function plainDigest(state: Json, index: number, time: number): Uint8Array {
  const text = encodeText(canonicalJson(state));
  return digestOf(new ByteWriter().uint53(index).uint53(time).raw(text).finish());
}

function initialState(definition: Machine): Json {
  try {
    return plainJson(definition.initial());
  } catch (cause) {
    throw badOption(
      `A machine's initial() gave no state: ${thrownMessage(cause)}.`,
      "Have it give plain data at once: null, booleans, finite numbers, strings, arrays and plain objects of these.",
      cause,
    );
  }
}

function plainResult(result: unknown): Json | undefined {
  // We reject a promise as not plain. If it rejects as well, that would end every member, also after each restart.
  if (result instanceof Promise) result.catch(() => {});
  return result === undefined ? undefined : plainJson(result);
}

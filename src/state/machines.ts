/**
 * The named machines of a group, and the version of each that the group follows at the current entry (`core/rules.ts`).
 * Machines are found by the bytes of their names, so that no string is created per command.
 */
import {
  type AnyStateMachine,
  assert,
  decodeText,
  encodeText,
  entryHeaderBytes,
  entryKind,
  equalBytes,
  hasAt,
  type KindOfState,
  type KnownRules,
  type Rules,
  rulesNumberMax,
  type RulesView,
  thrownMessage,
  type VersionRange,
} from "../core/index.ts";
import { noVersion } from "../core/rules.ts";
import { notDone } from "../core/errors.ts";
import { callCodec, flatCallAt } from "./calls.ts";
import { EnvelopeCursor } from "./envelope.ts";
import { accessMachine } from "./grants.ts";
import { TableMachine } from "./table.ts";
import type { Json } from "../core/json.ts";

export interface NamedMachine extends KindOfState {
  readonly nameBytes: Uint8Array;
  readonly machine: AnyStateMachine;
  /** A table that a user has neither extended nor patched. Only these get a `FlatCall`: a user's code expects plain data. */
  readonly takesFlatCalls: boolean;
  /** A snapshot of the machine's initial state, for snapshots that do not contain the machine. */
  readonly initialSnapshot: readonly Uint8Array[];
  /** The same in the version of the first rules, if the group began with those. */
  firstSnapshot?: readonly Uint8Array[];
  version: number;
  versionByRules?: number;
  isUsed: boolean;
}

/** The kinds that every agent has by default. The first two are always present. */
export const standardKinds: ReadonlySet<string> = new Set([
  "",
  accessMachine,
  "areas",
  "gates",
  "leases",
  "map",
  "motions",
  "queues",
  "statements",
]);

export class Machines implements RulesView {
  /** Sorted by name, so that all agents have the same order. */
  readonly all: readonly NamedMachine[];
  readonly known: KnownRules;
  #present: readonly NamedMachine[] = [];
  #rules: Rules;
  readonly #cursor = new EnvelopeCursor();

  /** `rules`: those that the group started with. */
  constructor(machines: Readonly<Record<string, AnyStateMachine>>, rules: Rules) {
    this.all = Object.keys(machines)
      .toSorted()
      .map((name) => {
        const nameBytes = encodeText(name);
        assert(nameBytes.length <= 255, "a machine's name takes at most 255 bytes");
        const machine = machines[name]!;
        return {
          name,
          nameBytes,
          machine,
          takesFlatCalls: isOwnTable(machine),
          initialSnapshot: [...machine.snapshot()],
          isStandard: standardKinds.has(name),
          version: noVersion,
          isUsed: false,
        };
      });
    const kinds = new Map(this.all.map(({ name, machine }) => [name, rangeOf(machine)]));
    this.known = { number: rulesNumberMax, kinds };
    this.#rules = rules;
    this.#use(rules);
    if (rules.number === 1)
      for (const named of this.#present) named.firstSnapshot = [...named.machine.snapshot()];
  }

  get inForce(): Rules {
    return this.#rules;
  }

  /** Machines in digests and snapshots: all of them under the first rules, only those in use under later ones. */
  get included(): readonly NamedMachine[] {
    return this.#rules.number === 1 ? this.#present : this.#present.filter(({ isUsed }) => isUsed);
  }

  /**
   * Applies new rules from the next command on. Kinds in use stay, even if the rules do not name them, and keep at least their
   * version.
   */
  follow(rules: Rules): void {
    const kinds = new Map(rules.kinds);
    // Snapshots of the first rules don't say which kinds are used, so all that the entry names count. Another one may have been added to
    // the program since then. It counts only if it has data: members that start from a later snapshot don't have it.
    if (this.#rules.number === 1)
      for (const named of this.#present)
        named.isUsed = kinds.has(named.name) || (named.isUsed && hasData(named));
    const used = new Map(
      this.#present.filter(({ isUsed }) => isUsed).map(({ name, version }) => [name, version]),
    );
    // Use versions from the log, not from our program: the rules are in the digest, and another member may run an older one.
    for (const name of used.keys())
      kinds.set(name, Math.max(kinds.get(name) ?? 0, this.#rules.kinds?.get(name) ?? 0));
    this.#use({ number: rules.number, kinds }, used);
  }

  /** After a restore: the rules of the snapshot, and the versions of the kinds that are used in it. */
  useRestored(rules: Rules, used: ReadonlyMap<string, number>): void {
    for (const named of this.all) named.isUsed = used.has(named.name);
    this.#use(rules, used);
  }

  #use(rules: Rules, used?: ReadonlyMap<string, number>): void {
    this.#rules = rules;
    for (const named of this.all) {
      // A program without `earlier` migrates the state without new rules. Keep that version, or the state would be migrated twice.
      const reached = Math.min(used?.get(named.name) ?? noVersion, named.machine.version);
      named.versionByRules = versionUnder(rules, named);
      named.version = Math.max(named.versionByRules, reached);
      if (named.version !== noVersion) switchVersion(named);
    }
    this.#present = this.all.filter(({ version }) => version !== noVersion);
  }

  clockWasSet(time: number): void {
    // Snapshots leave out an unused machine, so it must stay in its initial state.
    for (const { machine } of this.included) machine.clockWasSet?.(time);
  }

  /** Finds a machine that exists under the group's rules. */
  find(bytes: Uint8Array, from: number, to: number): NamedMachine | undefined {
    for (const named of this.#present) {
      if (named.nameBytes.length === to - from && hasAt(bytes, from, named.nameBytes)) return named;
    }
    return undefined;
  }

  named(name: string): NamedMachine | undefined {
    return this.all.find((named) => named.name === name);
  }

  /** Lets one built-in machine ask another. Only those in use, since members may differ in the others. */
  readonly ask = (name: string, query: string, argument: Json): Json | undefined => {
    const named = this.#present.find((each) => each.name === name && each.isUsed);
    return named?.machine.query({ name: query, argument }) as Json | undefined;
  };

  kindOf(command: Uint8Array): string | undefined {
    const cursor = this.#cursor;
    if (!this.#readEnvelope(command) || cursor.machine === cursor.machineEnd) return undefined;
    try {
      return decodeText(command, cursor.machine, cursor.machineEnd);
    } catch {
      return undefined;
    }
  }

  lacksKindOf(command: Uint8Array): boolean {
    const cursor = this.#cursor;
    return this.#readEnvelope(command) && this.find(command, cursor.machine, cursor.machineEnd) === undefined;
  }

  #readEnvelope(command: Uint8Array): boolean {
    return (
      entryKind(command, 0) === "command" && this.#cursor.read(command, entryHeaderBytes, command.length)
    );
  }

  withoutEffect(command: Uint8Array): Uint8Array {
    const copy = command.slice();
    this.#cursor.read(copy, entryHeaderBytes, copy.length);
    // This byte occurs in no UTF-8 text, so no machine has this name.
    copy[this.#cursor.machine] = 0xff;
    return copy;
  }
}

function hasData({ machine, initialSnapshot, firstSnapshot = initialSnapshot }: NamedMachine): boolean {
  let count = 0;
  for (const piece of machine.snapshot()) {
    const initial = firstSnapshot[count++];
    if (initial === undefined || !equalBytes(piece, initial)) return true;
  }
  return count < firstSnapshot.length;
}

/** Throws `DATA_VERSION` if a migration fails. Later entries need its result, so the agent can't continue. */
function switchVersion({ name, machine, version }: NamedMachine): void {
  try {
    // Only with `versionAt`: an older machine of a user may have an unrelated method named `follow`.
    if (machine.versionAt !== undefined) machine.follow?.(version);
  } catch (cause) {
    throw notDone(
      "DATA_VERSION",
      `The state ${JSON.stringify(name)} could not be migrated to version ${version}: ${thrownMessage(cause)}.`,
      "Correct its `migrate`, keep its `version`, and start the agent again. The data folder is whole.",
      cause,
    );
  }
}

export function rangeOf(machine: AnyStateMachine): VersionRange {
  const first = machine.versionAt?.(1) ?? machine.version;
  return { oldest: first === noVersion ? 1 : first, newest: machine.version };
}

/**
 * If the machine does not support the group's version, it uses its oldest one, and digests will show the difference.
 */
function versionUnder({ number, kinds }: Rules, { name, machine }: NamedMachine): number {
  const version = kinds === undefined ? (machine.versionAt?.(number) ?? machine.version) : kinds.get(name);
  return version === undefined || version === noVersion
    ? noVersion
    : Math.max(version, rangeOf(machine).oldest);
}

/** Decodes the command `bytes[from … to)` for its machine. */
export function commandAt(named: NamedMachine, bytes: Uint8Array, from: number, to: number): unknown {
  if (named.takesFlatCalls) return flatCallAt(bytes, from, to);
  const { commands } = named.machine;
  return commands.decodeAt === undefined
    ? commands.decode(bytes.subarray(from, to))
    : commands.decodeAt(bytes, from, to);
}

function isOwnTable(machine: AnyStateMachine): boolean {
  const isPatched =
    machine.commands !== callCodec || Object.hasOwn(machine, "apply") || Object.hasOwn(machine, "isDeclined");
  return Object.getPrototypeOf(machine) === TableMachine.prototype && !isPatched;
}

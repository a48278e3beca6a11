/** A log that a test controls: each call appends an entry and applies it. */
import {
  type AnyStateMachine,
  concatBytes,
  encodeCommand,
  encodeText,
  type EntryKind,
  entryLength,
  logIndex,
  runToEnd,
  stampEntry,
  term,
} from "../../src/core/index.ts";
import { rulesNumberMax } from "../../src/core/rules.ts";
import { type Answer, decodeAnswer, encodeCommandEnvelope, ReplicatedState } from "../../src/state/index.ts";

export interface CommandOptions {
  readonly proposer?: string;
  readonly machine?: string;
  readonly requestId?: string;
  /** Default 1: only this command's answer is still needed. */
  readonly unsettled?: number;
}

export interface StateOptions {
  /** The rules version that the group starts with. Default: the newest. */
  readonly rules?: number;
  readonly needs?: "used";
}

/** Restores a machine from a snapshot in one step. */
export function restore(machine: AnyStateMachine, pieces: Iterable<Uint8Array>): void {
  runToEnd(machine.restoring(pieces)).install();
}

export class StateLog {
  readonly entries: Uint8Array[] = [];
  readonly state: ReplicatedState;
  /** Is added to the time of all further entries. */
  timeMs = 0;

  constructor(machines: Readonly<Record<string, AnyStateMachine>> = {}, { rules, needs }: StateOptions = {}) {
    this.state = new ReplicatedState(machines, rules ?? rulesNumberMax, needs);
  }

  /** Appends and applies an entry. Returns the bytes of its answer. */
  append(kind: EntryKind, session: number, sequence: number, payload: Uint8Array, unsettled = 1): Uint8Array {
    const entry = encodeCommand({ kind, session, sequence, unsettled }, payload);
    const index = this.state.applied + 1;
    stampEntry(
      entry,
      0,
      logIndex(index),
      term(1),
      1_700_000_000_000_000 + index * 1_500 + this.timeMs * 1000,
    );
    this.entries.push(entry);
    return this.state.apply(entry, 0);
  }

  /** Opens a session and returns its number. */
  open(nonce: number): number {
    const answer = this.append("openSession", nonce, 0, new Uint8Array(0));
    return decodeAnswer(answer).index;
  }

  close(session: number): Answer {
    return decodeAnswer(this.append("closeSession", session, 0, new Uint8Array(0)));
  }

  /** Like `command`, but returns the bytes of the answer. */
  commandBytes(
    session: number,
    sequence: number,
    command: Uint8Array,
    options: CommandOptions = {},
  ): Uint8Array {
    const { proposer = "ann", machine = "map", requestId = "", unsettled = 1 } = options;
    const payload = encodeCommandEnvelope({ proposer, machine, requestId, command });
    return this.append("command", session, sequence, payload, unsettled);
  }

  command(session: number, sequence: number, command: Uint8Array, options: CommandOptions = {}): Answer {
    return decodeAnswer(this.commandBytes(session, sequence, command, options));
  }
}

/** Applies several encoded entries to a state. */
export function applyAll(state: ReplicatedState, bytes: Uint8Array): void {
  for (let offset = 0; offset < bytes.byteLength; offset += entryLength(bytes, offset))
    state.apply(bytes, offset);
}

export function hex(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** Joins pieces and splits them again into pieces of the given size. */
export function recut(pieces: Iterable<Uint8Array>, pieceBytes: number): Uint8Array[] {
  const whole = concatBytes([...pieces]);
  const cut: Uint8Array[] = [];
  for (let at = 0; at < whole.byteLength; at += pieceBytes) cut.push(whole.subarray(at, at + pieceBytes));
  return cut;
}

/** A text as the bytes of a map value. */
export function value(text: string): Uint8Array {
  return encodeText(JSON.stringify(text));
}

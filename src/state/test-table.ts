/** A table machine for tests, with a controllable clock. */
import { hex } from "../../test/support/state-log.ts";
import { encodeWith, runToEnd } from "../core/index.ts";
import { callBytes, decodeResult, flatCallAt } from "./calls.ts";
import type { Json } from "../core/json.ts";
import { decodeMapChange, encodeMapFilter } from "./map-record.ts";
import { Table, TableMachine, type TableMachineParts } from "./table.ts";
import type { VerifierOf } from "../core/cryptography.ts";

/** Time of the first command: 2026-01-01. */
export const startMs = 1_767_225_600_000;

/** Calls `run` while every table seems to have this many rows. To write them would take too long. */
export function withRowCount<T>(count: number, run: () => T): T {
  const size = Object.getOwnPropertyDescriptor(Table.prototype, "size")!;
  Object.defineProperty(Table.prototype, "size", { get: () => count });
  try {
    return run();
  } finally {
    Object.defineProperty(Table.prototype, "size", size);
  }
}

export class TestTable {
  index = 0;
  /** Who sends the commands: see `ClientId`. */
  client = "";
  timeMs: number = startMs;
  #machine: TableMachine;
  readonly #parts: TableMachineParts;
  readonly #verifierOf: VerifierOf | undefined;
  #version: number;

  /** `version`: the version that the group follows. */
  constructor(parts: TableMachineParts, version: number = parts.version, verifierOf?: VerifierOf) {
    this.#verifierOf = verifierOf;
    this.#parts = parts;
    this.#version = version;
    this.#machine = new TableMachine(parts, undefined, verifierOf);
    this.#machine.follow(version);
  }

  /** Switches to another version. */
  follow(version: number): void {
    this.#version = version;
    this.#machine.follow(version);
  }

  /** Applies a command at the current time. Throws what the machine throws. */
  call<Answer>(proposer: string, name: string, argument: Json): Answer {
    this.index += 1;
    const context = {
      index: this.index,
      proposer,
      client: this.client,
      time: this.timeMs,
      random: () => 0.5,
    };
    const bytes = callBytes(name, argument);
    const command = flatCallAt(bytes, 0, bytes.length);
    const answer = this.#machine.apply(command, context);
    return decodeResult(encodeWith(this.#machine.answers, answer)) as Answer;
  }

  ask<Reply>(name: string, argument: Json): Reply {
    return this.#machine.query({ name, argument }) as Reply;
  }

  /** Simulates a new leader, after an unknown time. */
  setClock(timeMs: number): void {
    this.timeMs = timeMs;
    this.#machine.clockWasSet(timeMs);
  }

  /** The news for watchers of `topic` from this index on. */
  news(topic: string, from = 0): Json[] {
    const changes = this.#machine.changes(encodeMapFilter(topic), from, 1000);
    if (changes.kind === "compacted") return ["compacted"];
    return changes.changes.map(({ bytes }) => {
      return JSON.parse(new TextDecoder().decode(decodeMapChange(bytes).value)) as Json;
    });
  }

  /** Size of its snapshot. */
  get byteLength(): number {
    return Array.from(this.#machine.snapshot(), (piece) => piece.length).reduce((a, b) => a + b, 0);
  }

  digest(): string {
    return hex(this.#machine.digest());
  }

  /** Replaces the machine with a new one, restored from its snapshot. */
  restore(): void {
    const machine = new TableMachine(this.#parts, [1, 2], this.#verifierOf);
    machine.follow(this.#version);
    runToEnd(machine.restoring(this.#machine.snapshot())).install();
    this.#machine = machine;
  }
}

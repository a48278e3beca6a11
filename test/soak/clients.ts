/** Clients that read and write a few keys as fast as possible, and record every call. */
import { setTimeout as sleep } from "node:timers/promises";
import { unreachable } from "../../src/core/assert.ts";
import type { Prng } from "../../src/core/prng.ts";
import {
  connect,
  map,
  QuorateError,
  type ConnectOptions,
  type Host,
  type Log,
  type MapFace,
} from "../../src/index.ts";
import type { MapInput, MapOutput, Operation } from "../../src/simulator/index.ts";

export type MapOperation = Operation<MapInput, MapOutput>;

export const groupSpec = { mechanism: "raft", state: { map: map<string>() } } as const;
type Group = Log<typeof groupSpec.state>;

/** We replace keys after this time, so that calls of unknown outcome affect only a short history. */
const keyMs = 2500;
const keysAtOnce = 3;
/** How much longer than its timeout a call may take on a busy machine. */
const lateMsMax = 10_000;

/** Errors that clients may get while there are faults. */
const expectedErrors: ReadonlySet<string> = new Set([
  "TIMEOUT",
  "NO_QUORUM",
  "OVERLOADED",
  "SESSION_EXPIRED",
  "DISK_FULL",
  "CANNOT_CONNECT",
]);

/** A client was told that a key has had this value since this index. */
export interface ReportedValue {
  readonly client: number;
  readonly key: string;
  readonly value: string;
  readonly version: number;
}

/** The calls and answers of all clients. */
export class Record {
  readonly operations: MapOperation[] = [];
  readonly told: ReportedValue[] = [];
  /** The outcome of each proposed plain value. */
  readonly proposals = new Map<number, "decided" | "unknown" | "notDone">();
  readonly #startedMs = performance.now();
  acknowledged = 0;
  unknown = 0;
  notDone = 0;
  /** The longest time between two answers. */
  longestGapMs = 0;
  #lastMs = Infinity;
  #lastValue = 0;

  get nowMs(): number {
    return performance.now() - this.#startedMs;
  }

  /** Each write has a unique value, so that a read identifies its write. */
  newValue(): number {
    this.#lastValue += 1;
    return this.#lastValue;
  }

  newKey(prng: Prng): string {
    return `${Math.floor(this.nowMs / keyMs)}.${prng.between(1, keysAtOnce)}`;
  }

  noteAnswer(): void {
    this.acknowledged += 1;
    const { nowMs } = this;
    this.longestGapMs = Math.max(this.longestGapMs, nowMs - this.#lastMs);
    this.#lastMs = nowMs;
  }
}

/** Retries, since agents take a moment to start. Returns undefined once `isGivenUp` is true. */
export async function connectWithRetries(
  options: ConnectOptions,
  isGivenUp: () => boolean,
): Promise<Host | undefined> {
  while (!isGivenUp()) {
    try {
      // On a busy machine, all TLS handshakes together take seconds. With a short timeout, each would start over forever.
      return await connect({ ...options, timeoutMs: 10_000 });
    } catch (error) {
      if (!(error instanceof QuorateError && error.code === "CANNOT_CONNECT")) throw error;
      await sleep(50);
    }
  }
  return undefined;
}

export interface ClientOptions {
  readonly number: number;
  /** Addresses of agents. */
  readonly agents: readonly string[];
  readonly keys: string | undefined;
  /** Whether it only uses these addresses. */
  readonly pin: boolean;
  readonly record: Record;
  readonly prng: Prng;
  /** Called for errors that no client should ever get. */
  readonly failed: (what: string) => void;
}

export class RecordingClient {
  readonly #o: ClientOptions;
  /** By key: the latest known version. */
  readonly #versions = new Map<string, number>();
  #stopped = false;
  #answerCount = 0;
  readonly #done: Promise<void>;

  constructor(options: ClientOptions) {
    this.#o = options;
    this.#done = this.#run();
  }

  /** Resolves after its next answer. Reports a failure if none comes in time. `when` ends that report. */
  async expectAnswer(withinMs: number, when: string, signal?: AbortSignal): Promise<void> {
    const { record, number, failed } = this.#o;
    const [before, endMs] = [this.#answerCount, record.nowMs + withinMs];
    while (this.#answerCount === before && signal?.aborted !== true) {
      if (record.nowMs > endMs) return failed(`client ${number} has no answer ${withinMs} ms ${when}`);
      await sleep(20);
    }
  }

  /** Resolves after its last call. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#done;
  }

  async #run(): Promise<void> {
    const { prng, record, agents, keys, pin, number } = this.#o;
    const options = { agents, keys, pin, name: `client ${number}` };
    const host = await connectWithRetries(options, () => this.#stopped);
    if (host === undefined) return;
    const group = host.group("main", groupSpec);
    while (!this.#stopped) {
      if (prng.chance(0.1)) await this.#propose(group);
      else await this.#use(group.state.map, this.#draw(record.newKey(prng)));
      await sleep(prng.between(0, 8));
    }
    await host.close();
  }

  #draw(key: string): MapInput {
    const { prng, record } = this.#o;
    const dice = prng.unit();
    if (dice < 0.4) return { kind: "get", key };
    if (dice < 0.65) return { kind: "put", key, value: String(record.newValue()) };
    if (dice < 0.72) return { kind: "delete", key };
    const expectedVersion = this.#versions.get(key) ?? 0;
    return { kind: "cas", key, expectedVersion, value: String(record.newValue()) };
  }

  async #use(face: MapFace<string>, input: MapInput): Promise<void> {
    const { record, number: client } = this.#o;
    const called = record.nowMs;
    const answer = await this.#ask((call) => perform(face, input, call), input.kind !== "get");
    if (typeof answer !== "string") {
      const { output, value, version } = answer;
      this.#versions.set(input.key, version);
      if (value !== undefined) record.told.push({ client, key: input.key, value, version });
      record.operations.push({ client, input, called, returned: record.nowMs, output });
    } else if (answer === "unknown" && input.kind !== "get") {
      record.operations.push({ client, input, called, returned: Number.POSITIVE_INFINITY });
    }
  }

  async #propose(group: Group): Promise<void> {
    const { record } = this.#o;
    const value = record.newValue();
    record.proposals.set(value, "unknown");
    const answer = await this.#ask((call) => group.propose(value, call), true);
    if (typeof answer === "number" && answer !== value)
      this.#o.failed(`${value} was proposed, and ${answer} decided`);
    record.proposals.set(value, typeof answer === "number" ? "decided" : answer);
  }

  /** Makes a call. If its outcome is unknown, it may repeat it with the same request id, as the documentation recommends. */
  async #ask<T>(
    attempt: (call: { timeoutMs: number; requestId?: string }) => Promise<T>,
    isWrite: boolean,
  ): Promise<T | "unknown" | "notDone"> {
    const { prng, record } = this.#o;
    let requestId: string | undefined;
    for (;;) {
      const timeoutMs = prng.pick([200, 500, 1000, 3000]);
      const called = record.nowMs;
      try {
        const answer = await attempt({ timeoutMs, ...(requestId !== undefined && { requestId }) });
        record.noteAnswer();
        this.#answerCount += 1;
        return answer;
      } catch (error) {
        if (!(error instanceof QuorateError) || !expectedErrors.has(error.code)) this.#unexpected(error);
        // If an attempt may have been sent, the outcome stays unknown, whatever happens to later ones.
        const outcome = requestId === undefined && error instanceof QuorateError ? error.outcome : "unknown";
        requestId = error instanceof QuorateError ? (error.requestId ?? requestId) : undefined;
        if (outcome === "unknown" && requestId !== undefined && isWrite && !this.#stopped && prng.chance(0.7))
          continue;
        record[outcome] += 1;
        return outcome;
      } finally {
        const lateMs = record.nowMs - called - timeoutMs;
        if (lateMs > lateMsMax)
          this.#o.failed(`a call with ${timeoutMs} ms took ${Math.round(lateMs)} ms longer`);
      }
    }
  }

  #unexpected(error: unknown): void {
    this.#o.failed(`a client met ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`);
  }
}

interface Answer {
  readonly output: MapOutput;
  /** The key's current version and value as far as the answer tells; version 0: it is absent. */
  readonly version: number;
  readonly value?: string | undefined;
}

async function perform(
  face: MapFace<string>,
  input: MapInput,
  call: { timeoutMs: number; requestId?: string },
): Promise<Answer> {
  const { key } = input;
  switch (input.kind) {
    case "get": {
      const found = await face.get(key, call);
      if (found === undefined) return { output: { kind: "absent" }, version: 0 };
      return { output: { kind: "found", ...found }, ...found };
    }
    case "delete":
      return { output: { kind: (await face.delete(key, call)) ? "deleted" : "absent" }, version: 0 };
    case "put": {
      const version = await face.put(key, input.value, call);
      return { output: { kind: "written", version }, version, value: input.value };
    }
    case "cas": {
      const answer = await face.cas(key, input.expectedVersion, input.value, call);
      const { version } = answer;
      if (answer.kind === "swapped")
        return { output: { kind: "written", version }, version, value: input.value };
      return { output: { kind: "conflict", version }, version, value: answer.value };
    }
    case "append":
      throw new Error("our map has no append");
    default:
      return unreachable(input);
  }
}

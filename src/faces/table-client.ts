/** Commands, queries and watches of the state machines that keep rows in a table: all built-in kinds except the map. */
import { type ByteWriter, emptyBytes } from "../core/bytes.ts";
import { QuorateError } from "../core/errors.ts";
import type { MachineChange } from "../core/machine.ts";
import {
  callBytes,
  decodeJson,
  decodeMapChange,
  decodeResult,
  encodeMapFilter,
  encodeQuestion,
  type Json,
} from "../state/index.ts";
import { callCodec, type MachineCall } from "../state/calls.ts";
import type { Cancel } from "../net/gateway.ts";
import { asNotDone, asUnknownOutcome } from "./call.ts";
import type { GroupClient } from "./group-client.ts";
import { askingForChanges, watchMachine } from "./machine-changes.ts";
import {
  checkName,
  countdown,
  type CheckedCall,
  type CheckedRead,
  type CheckedWait,
  type WatchOptions,
} from "./options.ts";
import type { Command } from "./session/pending-command.ts";
import type { Attempt } from "./session/attempts.ts";

/** A command's answer, and the log index at which it was applied. */
export interface IndexedAnswer<T> {
  readonly answer: T;
  readonly index: number;
}

export interface CommandAnswer<T> extends IndexedAnswer<T> {
  /** The command waited at least this long in the client. A grant counts from then, unless its request id was used before. */
  readonly waitedMs: number;
}

export interface TableNews<News> {
  readonly topic: string;
  readonly index: number;
  readonly news: News;
}

export type Details = Readonly<Record<string, Json>>;

type Page<T> = Readonly<Record<string, string | readonly T[]>>;

/** Describes the rows of a table. */
export interface RowFormat<Row> {
  readonly of: "area" | "gate" | "grant" | "lease" | "motion" | "queue" | "statement";
  /** Whether the row may be out of date only because time has passed: a holder has expired, a motion has closed. Default: never. */
  mayBeStale?(row: Row): boolean;
}

/** Healthy clocks differ by less. */
const clocksDifferMsMax = 1000;

/**
 * Whether the group may regard a claim as expired. Both times are the group's, and we can only compare them with our own clock. If
 * `heardAtMs` lies in our future, that clock is behind, so we must not trust it.
 */
export function mayHaveExpired(heardAtMs: number, untilMs: number): boolean {
  const nowMs = Date.now();
  return untilMs <= nowMs || heardAtMs > nowMs + clocksDifferMsMax;
}

export class TableClient<Row extends object = object> {
  readonly client: GroupClient;
  readonly rows: RowFormat<Row>;
  readonly machine: string;
  readonly #command: Command<CommandAnswer<unknown>, MachineCall>;

  constructor(client: GroupClient, machine: string, rows: RowFormat<Row>) {
    this.client = client;
    this.rows = rows;
    this.machine = machine;
    const decode = (bytes: Uint8Array, index: number, waitedMs: number): CommandAnswer<unknown> => {
      return { answer: decodeResult(bytes), index, waitedMs };
    };
    this.#command = { machine, write: writeCall, decode };
  }

  /** Throws `BAD_OPTION`. */
  named(name: unknown): string {
    return checkName(this.rows.of, name);
  }

  /** Runs a command about the row of this name. `T` is the type of the machine's answer. */
  async change<T>(command: string, name: string, details: Details, call: CheckedCall): Promise<T> {
    const argument = { name: this.named(name), ...details };
    return (await this.command<T>(command, argument, call)).answer;
  }

  command<T>(name: string, argument: Json, call: CheckedCall): Promise<CommandAnswer<T>> {
    const answered = this.client.session.run(this.#command, { name, argument }, call);
    return answered as Promise<CommandAnswer<T>>;
  }

  /**
   * Like `command`, for an idempotent command, such as one that names the caller's claim. It is also retried after its session
   * has expired.
   */
  commandWithClaim<T>(name: string, argument: Json, call: CheckedCall): Promise<CommandAnswer<T>> {
    const { clock } = this.client;
    const askedAtMs = clock.nowMs();
    return this.command<T>(name, argument, call).catch((error: unknown) => {
      const isLost = error instanceof QuorateError && error.code === "SESSION_EXPIRED";
      const timeoutMs = call.timeoutMs - (clock.nowMs() - askedAtMs);
      if (!isLost || timeoutMs <= 0) throw error;
      return this.commandWithClaim<T>(name, argument, { ...call, timeoutMs }).catch((later: unknown) => {
        throw asUnknownOutcome(later, "An earlier attempt may have taken effect: look before you repeat it.");
      });
    });
  }

  /**
   * A command that only makes the machine notice the time, as part of a read. Like any read, it fails with `notDone`. It does not
   * overtake, because a caller may wait for the effect of writes that it has not awaited.
   */
  async commandToRead<T>(
    name: string,
    argument: Json,
    { timeoutMs, signal }: CheckedWait,
  ): Promise<IndexedAnswer<T>> {
    try {
      return await this.commandWithClaim<T>(name, argument, { timeoutMs, signal, requestId: "" });
    } catch (error) {
      throw asNotDone(error);
    }
  }

  /** The row of this name; undefined if the machine has none. */
  async get(name: string, read: CheckedRead): Promise<Row | undefined> {
    const argument = { name: this.named(name) };
    const rowsOf = (row: Row | null): readonly Row[] => (row === null ? [] : [row]);
    return (await this.#view("get", argument, read, rowsOf)) ?? undefined;
  }

  /** All rows, sorted by name: reads one page after another. */
  async list(read: CheckedRead, query = "list"): Promise<readonly Row[]> {
    const all: Row[] = [];
    for await (const rows of this.pages(read, query)) all.push(...rows);
    return all;
  }

  /** Yields the rows page by page. Work on all rows at once would block the process, which may be the group's leader. */
  async *pages(read: CheckedRead, query = "list", details: Details = {}): AsyncIterable<readonly Row[]> {
    const rowsOf = (page: Page<Row>): readonly Row[] => page[`${this.rows.of}s`] as readonly Row[];
    for (let after: string | undefined; ;) {
      const page = await this.#view(
        query,
        { ...details, ...(after !== undefined && { after }) },
        read,
        rowsOf,
      );
      yield rowsOf(page);
      after = page["next"] as string | undefined;
      if (after === undefined) return;
    }
  }

  /**
   * Runs a query, and makes sure that the result is up to date. A state machine notices that time has passed only when it
   * applies a command. So if something should have ended by now, we send a `tick` and query again.
   */
  async #view<T>(
    query: string,
    argument: Json,
    read: CheckedRead,
    rowsOf: (seen: T) => readonly Row[],
  ): Promise<T> {
    const left = countdown(this.client.clock, read);
    const seen = await this.ask<T>(query, argument, read);
    if (read.at === "local" || !rowsOf(seen).some((row) => this.rows.mayBeStale?.(row))) return seen;
    await this.commandToRead("tick", {}, left());
    return this.ask(query, argument, left());
  }

  /** Streams the news of all topics that begin with `topic`. `select` gets those that arrive together, and may drop some. */
  news<News>(
    topic: string,
    options: WatchOptions,
    select: <Item extends News>(page: Item[]) => Item[] = (page) => page,
  ): AsyncIterable<News & { readonly index: number }> {
    const read = (change: MachineChange): News & { readonly index: number } => {
      return { ...decodeNews<News>(change).news, index: change.index };
    };
    const watch = {
      machine: this.machine,
      prefix: topic,
      read: (changes: readonly MachineChange[]) => select(changes.map(read)),
    };
    return watchMachine(this.client, watch, options);
  }

  /**
   * Waits for news of `topic` after log index `after`, until the history is gone or the time is over. Resolves to whether
   * news came. Rejects only with `ABORTED`, `CLOSED` and `DENIED`.
   */
  async waitForNews(topic: string, after: number, wait: CheckedWait): Promise<boolean> {
    try {
      await this.client.questions.attempt(
        this.#looking(topic, after, (_, attempt) => attempt.succeed()),
        wait,
      );
      return true;
    } catch (error) {
      if (!(error instanceof QuorateError) || endsTheWait(error)) throw error;
      return false;
    }
  }

  /** Passes on the news of all topics that begin with `topic`, after log index `after`, until it is cancelled or has failed. */
  follow<News>(
    topic: string,
    after: number,
    heard: (all: readonly TableNews<News>[]) => void,
    failed: (error: QuorateError) => void,
  ): Cancel {
    let running: Attempt<void> | undefined;
    let isCancelled = false;
    const look = this.#looking(topic, after, (changes, attempt) => {
      heard(changes.map((change) => decodeNews<News>(change)));
      // In a later turn: most callers cancel once they have their news.
      this.client.clock.idle(() => attempt.start());
    });
    const forEver = { timeoutMs: Number.POSITIVE_INFINITY, signal: undefined };
    this.client.questions
      .attempt<void>((attempt) => look((running = attempt)), forEver)
      .catch((error: unknown) => isCancelled || failed(error as QuorateError));
    return () => {
      isCancelled = true;
      running?.succeed();
    };
  }

  #looking(
    topic: string,
    after: number,
    found: (changes: readonly MachineChange[], attempt: Attempt<void>) => void,
  ): (attempt: Attempt<void>) => Cancel {
    const filter = encodeQuestion(this.machine, encodeMapFilter(topic));
    return askingForChanges(this.client, filter, { index: after + 1 }, (changes, attempt) =>
      changes.length > 0 ? found(changes, attempt) : attempt.start(),
    );
  }

  /** Runs a query, without a `tick`. */
  ask<T>(name: string, argument: Json, read: CheckedRead): Promise<T> {
    const question = {
      machine: this.machine,
      bytes: callBytes(name, argument),
      decode: (reply: Uint8Array) => decodeResult(reply) as T,
    };
    return this.client.questions.ask(question, read);
  }
}

/** Whether this error is passed on to a caller that waits for news. After any other error, the caller asks again. */
export function endsTheWait({ code }: QuorateError): boolean {
  return code === "ABORTED" || code === "CLOSED" || code === "DENIED";
}

function decodeNews<News>({ index, bytes }: MachineChange): TableNews<News> {
  const { key, value = emptyBytes } = decodeMapChange(bytes);
  return { topic: key, index, news: decodeJson(value) as News };
}

function writeCall(writer: ByteWriter, call: MachineCall): void {
  callCodec.write(call, writer);
}

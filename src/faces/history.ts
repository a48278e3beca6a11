/** Who changed what, and when: the commands in a group's log, without their values. */
import { isRecord } from "../core/arguments.ts";
import { entryIndex, entryKind, entryLength, entryPayload, entrySession, entryTime } from "../core/entry.ts";
import { unlessMalformed } from "../core/errors.ts";
import { type ClientId, clientIn, proofOf } from "../state/access.ts";
import { callCodec } from "../state/calls.ts";
import { accessMachine } from "../state/grants.ts";
import { answerIndex, decodeCommandEnvelope } from "../state/index.ts";
import { mapCommandCodec } from "../state/map-codec.ts";
import { keysOf } from "../state/needs.ts";
import { readRun, type Run } from "./decided-entries.ts";
import type { GroupClient } from "./group-client.ts";
import { checker, checkFlag, checkIndex, checkSignal, type CheckedWait, type Checks } from "./options.ts";
import type { Attempt } from "./session/attempts.ts";
import { abortedError, unlessEnded } from "./call.ts";
import { abortable, PositionCheck, type OrLeft } from "./stream.ts";
import { anyQuestion, type Cancel } from "../net/gateway.ts";
import { TableClient } from "./table-client.ts";

/** One command of the log. */
export interface LoggedCommand {
  readonly index: number;
  /** Logged time, in milliseconds since 1970. */
  readonly timeMs: number;
  /** The name that the client gave. */
  readonly proposer: string;
  /** How the client authenticated. `unknown`: it connected through an earlier release, or the log no longer has its session. */
  readonly via: "agent" | "local" | "certificate" | "token" | "unknown";
  /** The name in its certificate, or that of its token. */
  readonly proven?: string;
  /** The state's name, such as `map`; empty for decided values. */
  readonly state: string;
  readonly command: string;
  /** The keys, or the name of the lease, gate, queue, motion or grant. A busy client acquires or releases several leases in one command. */
  readonly names: readonly string[];
  /** The role that a grant sets. `none` is a revocation. */
  readonly role?: string;
  /** False if it was denied, rejected, a duplicate, or turned down like a failed comparison. After a restart, an agent may remember only the denials. A command for several leases never counts as turned down. */
  readonly applied: boolean;
}

export interface HistoryPage {
  readonly commands: readonly LoggedCommand[];
  readonly next: number;
}

/** Options of `history`. */
export interface HistoryOptions {
  /** Log index to start from. Default: the oldest that the log still has. */
  readonly from?: number | undefined;
  /** Keeps yielding new commands. Default: ends once it has yielded all that were acknowledged before the loop began. */
  readonly follow?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

const checkHistory = checker("history", "{ from: 1, follow: true }", {
  from: checkIndex,
  follow: checkFlag,
  signal: checkSignal,
} satisfies Checks<HistoryOptions>);

/** Throws `BAD_OPTION`. */
export function history(
  client: GroupClient,
  options: HistoryOptions | undefined,
): AsyncIterable<LoggedCommand> {
  const { from, follow, signal } = checkHistory(options);
  const now = (attempt: Attempt<number>): Cancel =>
    client.gateway.query(anyQuestion, "linearizable", (result) =>
      result.kind === "reply" ? attempt.succeed(answerIndex(result.bytes)) : attempt.again(undefined),
    );
  async function* commands(orLeft: OrLeft): AsyncGenerator<LoggedCommand, void, undefined> {
    const wait = { timeoutMs: Number.POSITIVE_INFINITY, signal: orLeft(signal) };
    client.questions.requireOpen();
    const reader = new History(client);
    const last = follow ? Number.POSITIVE_INFINITY : await unlessEnded(client.questions.attempt(now, wait));
    for (let next = from; last !== undefined && (next ?? 1) <= last;) {
      // oxlint-disable-next-line no-await-in-loop -- one page after the other
      const page = await unlessEnded(reader.read(next, wait));
      if (page === undefined) return;
      yield* page.commands;
      next = page.next;
    }
  }
  return { [Symbol.asyncIterator]: () => abortable(commands) };
}

/** Size of the cache that maps sessions to their clients. */
const sessionsMax = 65_536;

export class History {
  readonly #client: GroupClient;
  readonly #position: PositionCheck;
  readonly #sessions = new Map<number, ClientId>();

  constructor(client: GroupClient) {
    this.#client = client;
    this.#position = new PositionCheck(client);
  }

  /** Waits until there is an entry at `from`. Without it, reads the oldest entries that the log still has. */
  async read(from: number | undefined, wait: CheckedWait): Promise<HistoryPage> {
    const { found, next } = await readRun(
      this.#client,
      from,
      wait,
      (run) => this.#decode(run),
      this.#position,
    );
    const commands: LoggedCommand[] = [];
    for (const { index, timeMs, session, what, applied } of found) {
      // oxlint-disable-next-line no-await-in-loop -- once for each session
      const client =
        session < index ? (this.#sessions.get(session) ?? (await this.#lookUp(session, wait))) : "";
      commands.push({ index, timeMs, ...what, ...authenticationOf(client), applied });
    }
    return { commands, next };
  }

  #decode({ bytes, withoutEffect }: Run): { readonly found: readonly CommandEntry[]; readonly next: number } {
    const skipped = new Set(withoutEffect);
    const found: CommandEntry[] = [];
    let index = 0;
    for (let offset = 0; offset < bytes.length; offset += entryLength(bytes, offset)) {
      index = entryIndex(bytes, offset);
      const kind = entryKind(bytes, offset);
      if (kind === "openSession") this.#remember(index, clientIn(entryPayload(bytes, offset)));
      const what = kind === "command" ? commandIn(entryPayload(bytes, offset)) : undefined;
      if (what === undefined) continue;
      const timeMs = Math.floor(entryTime(bytes, offset) / 1000);
      found.push({ index, timeMs, session: entrySession(bytes, offset), what, applied: !skipped.has(index) });
    }
    return { found, next: index + 1 };
  }

  /** Finds a session's client: in the state if the session is open, else in the log, if that still has its opening. */
  async #lookUp(session: number, wait: CheckedWait): Promise<ClientId> {
    const table = new TableClient(this.#client, accessMachine, { of: "grant" });
    const read = { ...wait, at: "local" } as const;
    const client =
      (await table.ask<ClientId | null>("client", { session }, read).catch(() => null)) ??
      (await readRun(this.#client, session, wait, openerOf).catch(() => ""));
    // After a close or an abort both reads fail, which says nothing about the client.
    this.#client.questions.requireOpen();
    if (wait.signal?.aborted === true) throw abortedError("notDone");
    this.#remember(session, client);
    return client;
  }

  #remember(session: number, client: ClientId): void {
    if (this.#sessions.size >= sessionsMax) this.#sessions.clear();
    this.#sessions.set(session, client);
  }
}

function openerOf({ bytes }: Run): ClientId {
  return entryKind(bytes, 0) === "openSession" ? clientIn(entryPayload(bytes, 0)) : "";
}

function authenticationOf(client: ClientId): Pick<LoggedCommand, "via" | "proven"> {
  const proof = proofOf(client);
  if (proof === undefined) return { via: client === "agent" || client === "local" ? client : "unknown" };
  return { via: proof.tokenHash === undefined ? "certificate" : "token", proven: proof.name };
}

type What = Pick<LoggedCommand, "proposer" | "state" | "command" | "names" | "role">;
type CommandEntry = Pick<LoggedCommand, "index" | "timeMs" | "applied"> & {
  readonly session: number;
  readonly what: What;
};

/** The log does not record a state's kind, so we try the map's format, then that of calls. Undefined if neither fits. */
function commandIn(payload: Uint8Array): What | undefined {
  return unlessMalformed(() => {
    const { proposer, machine: state, command: bytes } = decodeCommandEnvelope(payload);
    if (state === "")
      return bytes.length === 0 ? undefined : { proposer, state, command: "propose", names: [] };
    // A map has four commands, numbered from 0. Commands of other kinds begin with the length of their name.
    const ofMap = unlessMalformed(() => mapCommandCodec.decode(bytes));
    // A one-letter command of another machine can be read as the deletion of a key that begins with a NUL.
    const isCall = state !== "map" && bytes[0] === 1 && bytes[1] === 0;
    if (ofMap !== undefined && !(isCall && unlessMalformed(() => callCodec.decode(bytes))))
      return { proposer, state, command: ofMap.kind, names: [...new Set(keysOf(ofMap))] };
    const { name: command, argument } = callCodec.decode(bytes);
    const fields = (isRecord(argument) ? argument : {}) as Readonly<Record<string, unknown>>;
    const { role } = fields;
    const granted = state === accessMachine && typeof role === "string" && { role };
    return { proposer, state, command, names: namesIn(fields), ...granted };
  });
}

function namesIn({ name, names, claims }: Readonly<Record<string, unknown>>): readonly string[] {
  if (typeof name === "string") return [name];
  const isForLeases = Array.isArray(names) && Array.isArray(claims);
  return isForLeases ? names.filter((each) => typeof each === "string") : [];
}

/** Reads an agent's snapshot of a group piece by piece, with several pieces in flight. */
import { setTimeout as pause } from "node:timers/promises";
import type { Refusal } from "../core/boundary.ts";
import { notDone, type QuorateError } from "../core/errors.ts";
import { groupName, type GroupName } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { pieceCount, type FiledSnapshot } from "../journal/snapshot-format.ts";
import type { SnapshotPiece } from "../journal/snapshot-reader.ts";
import type { ClientLink, LinkFailure } from "./client-link.ts";
import { ClientPool, silentAgent } from "./client-pool.ts";
import { unreachableAgent } from "../net/dial.ts";
import type { BackupAnswer, ReadAt } from "../net/requests.ts";
import { endsWithin } from "../platform/ends-within.ts";
import { controllerUnder } from "../platform/signals.ts";
import { answerTimer, type Timer } from "../platform/timer.ts";
import { abortedError } from "../files/backup/progress.ts";
import type { Credentials } from "../net/tls/credentials.ts";
import { deniedError } from "../net/gateway.ts";

export interface RemoteBackupOptions {
  /** Tried in turn. The round is repeated while they lack a quorum, are overloaded, or replace a lost snapshot. */
  readonly agents: readonly string[];
  /** The agents' cluster. Default: any. */
  readonly cluster?: Uint8Array | undefined;
  /** As for `ClientPool`. */
  readonly listedBy?: Uint8Array | undefined;
  readonly credentials?: Credentials | undefined;
  readonly token?: Uint8Array | undefined;
  /** The client's name. An agent passes `clientNameOf(id)`, not its bare id. */
  readonly name?: string;
  readonly group: string;
  readonly at: ReadAt;
  /** Time limit until some agent has taken the snapshot, for all agents and retries together. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** Pieces in flight: enough to keep a disk and a connection busy. */
const window = 8;
const retryMs = 100;
const retriedCodes = new Set(["NO_QUORUM", "OVERLOADED", "DATA_CORRUPT"]);
/** How the reason begins if an agent can't open its snapshot, and takes a new one. It is on the wire: don't change it. */
export const lostFileStart = "its file is ";
/** Timeout for one piece, from the arrival of the one before: on a slow link, a piece waits behind the others. */
const pieceMsMax = 30_000;
const reportMsMax = 2000;

export class RemoteBackup {
  readonly snapshot: FiledSnapshot;
  readonly #agent: string;
  readonly #pool: ClientPool;
  readonly #link: ClientLink;
  #askedAtMs = performance.now();
  /** We have asked for nothing for so long that the agent may have closed the file. */
  #wasIdle = false;

  private constructor(agent: string, pool: ClientPool, link: ClientLink, snapshot: FiledSnapshot) {
    this.#agent = agent;
    this.#pool = pool;
    this.#link = link;
    this.snapshot = snapshot;
  }

  /**
   * Asks the agents in turn for a snapshot. Rejects with `CANNOT_CONNECT`, `NO_QUORUM`, `GROUP_MISMATCH`, `PROTOCOL`,
   * `DENIED`, `OVERLOADED`, `DISK_FULL`, `DATA_CORRUPT`, `TIMEOUT` or `ABORTED`, or with `DATA_MISSING` if nothing is decided yet.
   */
  static async open(options: RemoteBackupOptions): Promise<RemoteBackup> {
    const ends = endsWithin(options.signal, options.timeoutMs);
    let why: QuorateError | undefined;
    while (!ends.aborted) {
      const line = [...options.agents];
      for (const [at, agent] of line.entries()) {
        const isSecondTry = at >= options.agents.length;
        if (ends.aborted || (isSecondTry && why?.code !== "CANNOT_CONNECT")) break;
        // An agent that hangs must leave time for the others. If none of them is there, it gets the rest: it may only be far away.
        const mayBeLate = !isSecondTry && at < line.length - 1;
        const limit = mayBeLate ? { ms: options.timeoutMs / 4, passed: () => line.push(agent) } : undefined;
        try {
          // oxlint-disable-next-line no-await-in-loop -- one is enough
          return await RemoteBackup.#openAt(agent, options, ends, limit);
        } catch (error) {
          const { code } = error as QuorateError;
          // Prefer an agent's own error to a failure to connect to another.
          if (!ends.aborted && (why === undefined || code !== "CANNOT_CONNECT")) why = error as QuorateError;
        }
      }
      if (why === undefined || !retriedCodes.has(why.code)) break;
      // oxlint-disable-next-line no-await-in-loop -- meanwhile somebody may be elected
      await pause(retryMs, undefined, { signal: ends }).catch(() => {});
    }
    if (options.signal.aborted) throw abortedError();
    // The time ran out at a later agent, which may only need longer.
    if (ends.aborted && why?.code === "CANNOT_CONNECT") why = undefined;
    throw why ?? tooLate(options.timeoutMs);
  }

  /** Aborting `ends` closes the connection. */
  static async #openAt(
    agent: string,
    { group, at, cluster, listedBy, credentials, token, name: self = "quorate-backup" }: RemoteBackupOptions,
    ends: AbortSignal,
    limit: ConnectLimit | undefined,
  ): Promise<RemoteBackup> {
    const name = groupName(group);
    const pool = new ClientPool({
      agents: [agent],
      pin: true,
      name: self,
      credentials,
      token,
      cluster,
      listedBy,
    });
    const stop = (): void => pool.close();
    ends.addEventListener("abort", stop);
    try {
      const link = await linkTo(pool, agent, limit);
      const answer = await askedOf(link, agent, name, at);
      if (answer.kind !== "opened") throw notOpened(agent, name, answer);
      return new RemoteBackup(agent, pool, link, { ...answer.snapshot, group: name });
    } catch (error) {
      pool.close();
      throw error;
    } finally {
      ends.removeEventListener("abort", stop);
    }
  }

  /**
   * All pieces, in order. Rejects with `CANNOT_CONNECT` if the agent is gone, `TIMEOUT` if it or we hang, `DATA_CORRUPT` if its
   * file is damaged, and `ABORTED`.
   */
  async *pieces(signal: AbortSignal): AsyncGenerator<SnapshotPiece, void, undefined> {
    const count = pieceCount(this.snapshot);
    const underWay: Promise<SnapshotPiece>[] = [];
    for (let number = 0; number < count; number++) {
      while (underWay.length < window && number + underWay.length < count) {
        const piece = this.#piece(number + underWay.length);
        // If the reader stops, nobody awaits the later pieces: ignore their failures.
        piece.catch(() => {});
        underWay.push(piece);
      }
      // oxlint-disable-next-line no-await-in-loop -- in order; the next ones are on their way
      yield await this.#inTime(underWay.shift()!, number, signal);
    }
  }

  /** For the agent's metric of the last backup. Never rejects, and waits only briefly: the backup is good without it. */
  async reportStored(signal: AbortSignal): Promise<void> {
    const count = pieceCount(this.snapshot);
    await this.#inTime(this.#piece(count), count, endsWithin(signal, reportMsMax)).catch(() => {});
  }

  /** Idempotent. */
  close(): void {
    this.#pool.close();
  }

  async #inTime(piece: Promise<SnapshotPiece>, number: number, signal: AbortSignal): Promise<SnapshotPiece> {
    if (signal.aborted) throw abortedError();
    const over = controllerUnder(signal);
    const { promise: late, reject } = Promise.withResolvers<never>();
    const timer = answerTimer(pieceMsMax, () => reject(stuck(this.#agent, number)));
    over.signal.addEventListener("abort", () => {
      timer.clear();
      reject(abortedError());
    });
    return Promise.race([piece, late]).finally(() => over.abort());
  }

  async #piece(number: number): Promise<SnapshotPiece> {
    const { group } = this.snapshot;
    this.#wasIdle ||= performance.now() - this.#askedAtMs > 0.9 * limits.backupIdleMsMax;
    this.#askedAtMs = performance.now();
    return new Promise((resolve, reject) => {
      this.#link.ask("backupPiece", group, number, (piece, failure) => {
        if (piece === undefined) reject(notAnswered(this.#agent, group, failure));
        else if (piece === null)
          reject(this.#wasIdle ? closedIdle(this.#agent) : unreadable(this.#agent, `piece ${number}`));
        else resolve(piece);
      });
    });
  }
}

interface ConnectLimit {
  readonly ms: number;
  readonly passed: () => void;
}

async function linkTo(pool: ClientPool, agent: string, limit: ConnectLimit | undefined): Promise<ClientLink> {
  let timer: Timer | undefined;
  return new Promise<ClientLink>((resolve, reject) => {
    if (limit !== undefined)
      timer = answerTimer(limit.ms, () => {
        limit.passed();
        reject(silentAgent(agent, limit.ms));
      });
    pool.watch(agent, { opened: resolve, lost: reject });
  }).finally(() => timer?.clear());
}

async function askedOf(link: ClientLink, agent: string, group: GroupName, at: ReadAt): Promise<BackupAnswer> {
  return new Promise((resolve, reject) => {
    link.ask("backup", group, at, (answer, failure) => {
      if (answer === undefined) reject(notAnswered(agent, group, failure));
      else resolve(answer);
    });
  });
}

// ── errors ──

function tooLate(timeoutMs: number): QuorateError {
  return notDone(
    "TIMEOUT",
    `No agent has taken a snapshot within ${timeoutMs} ms.`,
    "A large state takes longer: raise --timeout.",
  );
}

function notAnswered(agent: string, group: GroupName, failure: LinkFailure | undefined): QuorateError {
  if (typeof failure === "object") return deniedError(failure.denied);
  switch (failure) {
    case undefined:
    case "unreadable":
      return unreachableAgent(agent, "the connection broke");
    case "notInVersion":
      return notDone(
        "PROTOCOL",
        `The agent at ${agent} is too old to be asked for a backup.`,
        "Upgrade it, or name another one with --agent.",
      );
    case "overloaded":
      return notDone("OVERLOADED", `The agent at ${agent} has too much to do.`, "Try again a little later.");
    case "unknownGroup":
    case "closed":
      return notDone(
        "GROUP_MISMATCH",
        `The agent at ${agent} does not host a group ${group}.`,
        "Check the group's name. `quorate doctor` lists the groups, also those that an error has ended.",
      );
  }
}

function notOpened(
  agent: string,
  group: GroupName,
  answer: Exclude<BackupAnswer, { kind: "opened" }>,
): QuorateError {
  switch (answer.kind) {
    case "nothing":
      return notDone(
        "DATA_MISSING",
        `The agent at ${agent} knows of no decision in the group ${group}, so there is nothing to back up.`,
        "Try again when the group has a leader. If its quorum is lost for good, see `quorate recover`.",
      );
    case "failed":
      if (answer.why.startsWith(lostFileStart)) return unreadable(agent, "the file");
      return notDone(
        "DISK_FULL",
        `The agent could not write the snapshot down: ${answer.why}.`,
        "If its disk is full, free some space there, or ask another agent with --agent.",
      );
    case "refused":
      return ofRefusal(agent, group, answer.refusal);
  }
}

function ofRefusal(agent: string, group: GroupName, { kind }: Refusal): QuorateError {
  if (kind === "overloaded")
    return notDone("OVERLOADED", "Too many backups are being read there.", "Try again a little later.");
  if (kind === "closed") {
    const hint = "Ask another agent with --agent, and look at that one: quorate doctor.";
    return notDone("NO_QUORUM", `The agent at ${agent} does not answer for the group ${group}.`, hint);
  }
  return notDone(
    "NO_QUORUM",
    `Nobody leads the group ${group}, so nobody knows whether an agent has all that was acknowledged.`,
    "Start more of its members; or take what one agent has, with --local.",
  );
}

function stuck(agent: string, number: number): QuorateError {
  return notDone(
    "TIMEOUT",
    `The agent at ${agent} has not sent piece ${number} within ${pieceMsMax / 1000} s.`,
    "Ask another agent with --agent, and look at that one: quorate doctor.",
  );
}

function closedIdle(agent: string): QuorateError {
  const message = `The agent at ${agent} has closed the snapshot, which was not read for a minute.`;
  return notDone("TIMEOUT", message, "This command was suspended, or its output stalled. Try again.");
}

function unreadable(agent: string, part: string): QuorateError {
  return notDone(
    "DATA_CORRUPT",
    `The agent at ${agent} can't read ${part} of its snapshot any more.`,
    "Ask another agent with --agent, and look at that one's disk: quorate doctor.",
  );
}

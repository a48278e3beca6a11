/**
 * A claim on a lease, a gate or areas. The client asks for it, waits, holds it and gives it up under one id, so the group can
 * apply each of these commands twice without harm.
 *
 * With `timeoutMs`, the client stops asking after that time. Without it, it waits for other clients as long as needed, but each
 * request to the group still has a timeout.
 */
import { shown } from "../core/arguments.ts";
import { notDone } from "../core/errors.ts";
import { asNotDone, closedError, hasUnknownOutcome, silenceMsMax, unansweredError } from "./call.ts";
import { checkTtlMs } from "./keep-alive.ts";
import { backOffAfterLateGrant } from "./late-grants.ts";
import {
  checkSignal,
  checkTimeoutMs,
  endingCall,
  optional,
  ordinaryCall,
  undoingCall,
  type CheckedCall,
} from "./options.ts";
import type { CommandAnswer, IndexedAnswer, Details, TableClient } from "./table-client.ts";

interface ClaimChecks {
  readonly ttlMs: (ttlMs: unknown) => number;
  readonly signal: (signal: unknown) => AbortSignal | undefined;
  /** Undefined: as long as needed. */
  readonly timeoutMs: (timeoutMs: unknown, name: string) => number | undefined;
}

/** The checks of the options that leases and gates share. */
export const claimChecks: ClaimChecks = {
  ttlMs: checkTtlMs,
  signal: checkSignal,
  timeoutMs: optional(checkTimeoutMs),
};

type ClaimOptions = { readonly [Name in keyof ClaimChecks]: ReturnType<ClaimChecks[Name]> };

type GiveUp = "release" | "withdraw";

const ignore = (): void => {};

export class Claim {
  readonly name: string;
  readonly id: string;
  readonly ttlMs: number;
  readonly signal: AbortSignal | undefined;
  readonly table: TableClient;
  /** Infinity without a `timeoutMs`. */
  readonly #deadlineMs: number;
  #isAnswered = false;
  #lateGrants = 0;
  /** Its repeated requests keep a place in line, so they overtake. Those for a gate must not: one may follow a `withdraw` that still waits. */
  hasLine = false;

  /** Throws `BAD_OPTION`. */
  constructor(table: TableClient, name: string, options: ClaimOptions) {
    const { clock } = table.client;
    const { ttlMs, timeoutMs, signal } = options;
    this.name = table.named(name);
    this.id = table.client.newRequestId();
    this.ttlMs = ttlMs;
    this.signal = signal;
    this.table = table;
    this.#deadlineMs = timeoutMs === undefined ? Number.POSITIVE_INFINITY : clock.nowMs() + timeoutMs;
  }

  /** Time left in total: Infinity without a `timeoutMs`, 0 when it is over. */
  get leftMs(): number {
    return Math.max(0, this.#deadlineMs - this.table.client.clock.nowMs());
  }

  /** Sends a request for the claim. `askedAtMs` is when it was sent. Rejects with `TIMEOUT` after the deadline. */
  async ask<T>(
    command: string,
    details: Details,
  ): Promise<IndexedAnswer<T> & { readonly askedAtMs: number }> {
    if (this.table.client.isClosing) return this.table.client.refuse();
    const calledAtMs = this.table.client.clock.passedMs();
    const isPoll = this.#isAnswered;
    const hasDeadline = Number.isFinite(this.#deadlineMs);
    // A call that is meant to wait outlasts a short outage.
    const answerTimeoutMs = isPoll || this.hasLine ? silenceMsMax : ordinaryCall.timeoutMs;
    const timeoutMs = hasDeadline ? this.leftMs : answerTimeoutMs;
    if (timeoutMs <= 0) throw unansweredError("TIMEOUT", "notDone");
    const call = {
      timeoutMs,
      signal: this.signal,
      requestId: "",
      isPoll,
      overtakes: isPoll && this.hasLine,
      hasDefaultTimeout: !hasDeadline && timeoutMs === ordinaryCall.timeoutMs,
    };
    const { answer, index, waitedMs } = await this.send<T>(command, details, call);
    this.#isAnswered = true;
    return { answer, index, askedAtMs: calledAtMs + waitedMs };
  }

  /** Await this before you ask again after a grant that came too late. */
  backOff(): Promise<void> {
    this.#lateGrants += 1;
    return backOffAfterLateGrant(this.table.client, this.#lateGrants, this.leftMs, this.signal);
  }

  /** The wait ends with the answer at this index. Polls don't update `lastSeen`, so we do: the caller's next watch begins there. */
  noteFinalAnswer(index: number): void {
    const { lastSeen, clock } = this.table.client;
    lastSeen.wrote(index, clock.nowMs());
  }

  /**
   * Wraps the requests of one wait. A cluster that has replaced ours may lack what we wait for, or have something older under its name.
   * So its answer must continue our cluster's last one, or the request rejects with `COMPACTED`. If `continues` can't tell yet, it
   * returns undefined, and judges the next answer, too.
   */
  acrossClusters<Sent extends IndexedAnswer<unknown>>(
    ask: () => Promise<Sent>,
    continues: (last: Sent["answer"], next: Sent["answer"]) => boolean | undefined,
  ): () => Promise<Sent> {
    let last: { readonly answer: Sent["answer"]; readonly clusterChanges: number } | undefined;
    return async () => {
      const sent = await ask();
      const { clusterChanges } = this.table.client;
      const isSame =
        last === undefined || last.clusterChanges === clusterChanges || continues(last.answer, sent.answer);
      if (isSame === false)
        throw notDone(
          "COMPACTED",
          `Another cluster has replaced the one in which this call waited for ${shown(this.name)}.`,
          "It may lack rules, runs or votes. Check that before you repeat the call. Approvers may have to approve again.",
        );
      if (isSame) last = { answer: sent.answer, clusterChanges };
      return sent;
    };
  }

  /** Sends a command about this claim. */
  send<T>(command: string, details: Details, call: CheckedCall = ordinaryCall): Promise<CommandAnswer<T>> {
    return this.table.commandWithClaim<T>(command, { name: this.name, claim: this.id, ...details }, call);
  }

  /** Gives up the claim, held or waiting. If the command is lost, the claim expires by itself. */
  giveUp(command: GiveUp, call: CheckedCall = undoingCall): Promise<void> {
    return this.send(command, {}, call).then(ignore, ignore);
  }

  /**
   * Runs `ask`, and gives up the claim if it fails or the client closes: it may have been granted without the
   * caller knowing.
   */
  async giveUpUnlessAnswered<T>(command: GiveUp, ask: () => Promise<T>): Promise<T> {
    const { client } = this.table;
    const cancelTask = client.beforeClosing(() => this.giveUp(command));
    try {
      const reply = await ask();
      if (client.isClosing) throw closedError();
      return reply;
    } catch (error) {
      // Resend without end only if the claim may have been granted. Otherwise these commands would pile up during an outage.
      const call = hasUnknownOutcome(error) ? undoingCall : endingCall;
      if (client.closedBecause === undefined) await client.waitBriefly(this.giveUp(command, call));
      throw asNotDone(error);
    } finally {
      cancelTask();
    }
  }
}

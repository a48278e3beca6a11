/** Runs the action behind a gate, and reports the result to the group: a receipt, a doubt, or that nothing was done. */
import { shown, thrownMessage } from "../../core/arguments.ts";
import { QuorateError } from "../../core/errors.ts";
import { checkedJson, type GateHoldAnswer, type Json, type Plain } from "../../state/index.ts";
import { asUnknownOutcome } from "../call.ts";
import type { Claim } from "../claim.ts";
import type { Lease } from "../leases/held-lease.ts";
import { endingCall, undoingCall, type CheckedCall } from "../options.ts";
import { KeepAlive } from "../keep-alive.ts";
import type { Details } from "../table-client.ts";

/** Throw this from an action behind a gate if certainly nothing was done. The next caller may then run the action. */
export class NothingDone extends Error {
  override readonly name = "NothingDone";
}

/** The `NothingDone` errors whose `withdraw` the group did not confirm: it may be lost, or a client had resolved the run. */
export const unconfirmed: WeakSet<Error> = new WeakSet();

interface Ran<R> {
  readonly kind: "ran";
  readonly receipt: R;
  readonly by: string;
}

/** A long timeout for storing the receipt, because the action has run. */
const finishingCall: CheckedCall = Object.freeze({ ...endingCall, timeoutMs: 60_000 });
/** Keeps the reason short enough for the limit on names. */
const becauseCharactersMax = 80;

/** A gate that has let this process run its action. */
export class GateHold {
  readonly #claim: Claim;
  readonly #keepAlive: KeepAlive;
  readonly lease: Lease;

  /** `askedAtMs`: when the successful `enter` was sent. */
  constructor(claim: Claim, token: number, askedAtMs: number) {
    const { name, ttlMs } = claim;
    this.#claim = claim;
    const keepAlive = new KeepAlive({
      client: claim.table.client,
      what: () => `The gate ${shown(name)}`,
      ttlMs,
      askedAtMs,
      renew: (call) => this.#report("renew", { ttlMs }, call),
    });
    this.#keepAlive = keepAlive;
    // `release` does nothing: if the action released the lease while it runs, the next caller could run it too.
    const release = (): Promise<void> => Promise.resolve();
    this.lease = {
      name,
      token,
      place: 0,
      get signal() {
        return keepAlive.signal;
      },
      get remainingMs() {
        return keepAlive.remainingMs;
      },
      release,
      [Symbol.asyncDispose]: release,
    };
  }

  /** Another client may have the gate. */
  get isOver(): boolean {
    return this.#keepAlive.isOver;
  }

  async run<A extends Plain<A>, R extends Plain<R> | void>(
    args: A,
    action: (args: A, lease: Lease) => Promise<R> | R,
  ): Promise<Ran<R>> {
    // A client that closes waits a moment for the action and its report. Without them, the gate would go into doubt.
    using _ = this.#claim.table.client.delayClosing();
    let receipt: R;
    try {
      receipt = await action(args, this.lease);
    } catch (error) {
      this.#keepAlive.end("is given up: its action failed");
      if (error instanceof NothingDone) {
        // It does not overtake: the next run must not begin before this one's writes.
        const isWithdrawn = await this.#report("withdraw", {}, undoingCall).catch(() => false);
        if (!isWithdrawn) unconfirmed.add(error);
        throw error;
      }
      await this.#reportDoubt(error);
      throw asUnknownOutcome(
        error,
        "The action had begun. Find out what it has done, then call gates.resolve.",
      );
    }
    await this.#finish(receipt ?? null);
    return { kind: "ran", receipt, by: this.#claim.table.client.proposer };
  }

  async #reportDoubt(error: unknown): Promise<void> {
    const because = storedReason(thrownMessage(error));
    // If this does not arrive, the gate goes into doubt when the claim expires.
    await this.#report("doubt", { because }, endingCall).catch(() => {});
  }

  /** Stores the receipt. The action has run, so every failure to store it must be reported. */
  async #finish(receipt: Json): Promise<void> {
    const gate = `the gate ${shown(this.#claim.name)}`;
    let isKept: boolean;
    try {
      const kept = checkedJson(receipt);
      isKept = await this.#report("finish", { receipt: kept }, finishingCall);
    } catch (cause) {
      this.#keepAlive.end("is given up: its receipt could not be kept");
      const code = cause instanceof QuorateError ? cause.code : "TIMEOUT";
      // A receipt that is invalid or too large will never fit. Put the gate in doubt now, so that others need not wait
      // for it to expire.
      const isUnfit = code === "BAD_VALUE" || code === "TOO_LARGE";
      if (isUnfit) await this.#reportDoubt(new Error("it has run, and its receipt can't be kept"));
      throw new QuorateError(
        isUnfit || code === "DENIED" || code === "CLOSED" ? code : "TIMEOUT",
        `The action of ${gate} has run, but its receipt could not be kept. ${thrownMessage(cause)}.`,
        {
          outcome: "unknown",
          hint: `${isUnfit ? "Have it return little, and plain data, like { id: charge.id }. " : ""}The gate stays in doubt until you call gates.resolve.`,
          cause,
        },
      );
    }
    this.#keepAlive.end(isKept ? "is done" : "belongs to another client");
    if (isKept) return;
    throw new QuorateError(
      "LEASE_LOST",
      `The action of ${gate} has run, but the gate no longer belongs to this run: a client has settled that it did not run, or the cluster was replaced.`,
      { outcome: "unknown", hint: "It may have run twice: check what was done." },
    );
  }

  /** Sends a command about this run. Resolves to false if the gate no longer belongs to it. */
  async #report(
    command: "doubt" | "finish" | "renew" | "withdraw",
    details: Details,
    call: CheckedCall,
  ): Promise<boolean> {
    const { answer } = await this.#claim.send<GateHoldAnswer>(command, details, call);
    return answer.kind === "done";
  }
}

/** Why a gate is in doubt, in a form that the group accepts. */
export function storedReason(text: string): string {
  return text.slice(0, becauseCharactersMax).replaceAll(/[\p{Surrogate}\0]/gu, "?") || "it failed";
}

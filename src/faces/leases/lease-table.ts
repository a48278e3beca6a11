/**
 * The commands of a handle's leases. If many callers acquire or release different leases in one tick, they share one command (S52),
 * because an entry in the log costs client and agents about as much as the work on a lease.
 */
import { QuorateError } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";
import type { Json } from "../../state/index.ts";
import { fullAnswer, type ShortAnswer } from "../../state/several-leases.ts";
import { rejection } from "../call.ts";
import { type CheckedCall, countdown } from "../options.ts";
import { type IndexedAnswer, TableClient } from "../table-client.ts";

/** The argument of `acquire` or `release`. */
type Argument = {
  readonly name: string;
  readonly claim: string;
  readonly ttlMs?: number;
  readonly places?: number;
  readonly waitMs?: number;
};

interface Request {
  readonly command: string;
  readonly argument: Argument;
  readonly call: CheckedCall;
  readonly resolve: (result: IndexedAnswer<unknown> | Promise<IndexedAnswer<unknown>>) => void;
}

/** Fewer callers each get their own entry, which is easier to read in the log. */
const sharersMin = 8;
/** A shared command has the timeout of its first call. The others' may differ by this much. */
const timeoutsDifferMsMax = 1;

export class LeaseTable<Row extends object> extends TableClient<Row> {
  /** By lease name, in the order of the calls. They are alike, and no other command came between them. */
  #gathered: Map<string, Request> | undefined;
  #first: Request | undefined;
  #sharing: "untried" | "on" | "off" = "untried";

  override command<T>(command: string, given: Json, call: CheckedCall): Promise<IndexedAnswer<T>> {
    const argument = given as Argument;
    // The first call of a tick goes alone, so that a single caller pays nothing for this.
    if (!this.client.session.tick.isOpen || this.#sharing === "off" || !mayShare(command, argument, call))
      return super.command(command, given, call);
    const answered = new Promise<IndexedAnswer<unknown>>((resolve) =>
      this.#gather({ command, argument, call, resolve }),
    );
    return answered as Promise<IndexedAnswer<T>>;
  }

  #gather(request: Request): void {
    const { name } = request.argument;
    if (this.#gathered === undefined || this.#gathered.has(name) || !areAlike(this.#first!, request)) {
      this.client.session.tick.defer(() => this.#send());
      this.#gathered = new Map();
      this.#first = request;
    }
    if (this.#gathered.set(name, request).size === limits.leasesPerCommandMax) this.#send();
  }

  #send(): void {
    const requests = [...(this.#gathered?.values() ?? [])];
    this.#gathered = this.#first = undefined;
    if (requests.length < sharersMin || !this.#groupCanShare()) return this.#sendEach(requests);
    const { command, argument, call } = requests[0]!;
    const { name: _name, claim: _claim, ...terms } = argument;
    const names = requests.map((request) => request.argument.name);
    const claims = requests.map((request) => request.argument.claim);
    const shared = { ...call, callCount: requests.length };
    const left = countdown(this.client.clock, call);
    super.command<readonly ShortAnswer[]>(command, { names, claims, ...terms }, shared).then(
      ({ answer, index }) =>
        requests.forEach(({ resolve }, at) => resolve({ answer: fullAnswer(answer[at]!), index })),
      (error: unknown) => this.#failed(requests, error, left()),
    );
  }

  /** A role may allow only some of the names. Then each caller asks again, behind our later commands. So we risk that only once. */
  #failed(requests: readonly Request[], error: unknown, call: CheckedCall): void {
    if (error instanceof QuorateError && (error.code === "DENIED" || error.code === "REJECTED")) {
      this.#sharing = "off";
      this.#sendEach(requests.map((request) => ({ ...request, call })));
    } else for (const { resolve } of requests) resolve(rejection(error));
  }

  #sendEach(requests: readonly Request[]): void {
    for (const { command, argument, call, resolve } of requests)
      resolve(super.command(command, argument, call));
  }

  /** We remember a yes, because the status of a local agent is expensive. */
  #groupCanShare(): boolean {
    if (this.#sharing === "untried" && (this.client.gateway.status()?.rules?.number ?? 1) > 1)
      this.#sharing = "on";
    return this.#sharing === "on";
  }
}

/** Not `tryAcquire`, because the log could not show which of the leases were busy. No `signal`, because it would abort all. */
function mayShare(command: string, { waitMs }: Argument, { signal, isPoll }: CheckedCall): boolean {
  return (
    signal === undefined &&
    isPoll !== true &&
    (command === "release" || (command === "acquire" && waitMs !== 0))
  );
}

function areAlike(one: Request, other: Request): boolean {
  return (
    one.command === other.command &&
    one.argument.ttlMs === other.argument.ttlMs &&
    one.argument.places === other.argument.places &&
    one.argument.waitMs === other.argument.waitMs &&
    one.call.outlivesTimeout === other.call.outlivesTimeout &&
    Math.abs(one.call.timeoutMs - other.call.timeoutMs) <= timeoutsDifferMsMax
  );
}

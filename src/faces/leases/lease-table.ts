/**
 * The commands of a handle's leases. If many callers acquire or release different leases in one tick, they share one command (S52),
 * because an entry in the log costs client and agents about as much as the work on a lease.
 */
import { QuorateError } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";
import type { Json } from "../../state/index.ts";
import { fullAnswer, type ShortAnswer } from "../../state/several-leases.ts";
import { closedError } from "../call.ts";
import type { CheckedCall, GatheredCalls } from "../options.ts";
import { type CommandAnswer, TableClient } from "../table-client.ts";

/** The argument of `acquire` or `release`. */
type Argument = {
  readonly name: string;
  readonly claim: string;
  readonly ttlMs?: number;
  readonly places?: number;
  readonly waitMs?: number;
};

interface Request extends GatheredCalls {
  readonly command: string;
  readonly argument: Argument;
  readonly call: CheckedCall;
  /** By the clock's `nowMs`. 0 with the default timeout, which counts from the end of the tick anyway. */
  readonly deadlineMs: number;
}

/** We share only in ticks with so many calls. Fewer gain little (20 callers 7 %), and an entry for each is easier to read in the log. */
const callsMin = 16;
/** A shared command has the latest deadline of its calls. They may differ from the first one's by this much. */
const deadlinesDifferMsMax = 5;

export class LeaseTable<Row extends object> extends TableClient<Row> {
  /** By lease name, in the order of the calls. They are alike, and no other command came between them. */
  #gathered: Map<string, Request> | undefined;
  #first: Request | undefined;
  #sharing: "untried" | "on" | "off" = "untried";

  override command<T>(command: string, given: Json, call: CheckedCall): Promise<CommandAnswer<T>> {
    const argument = given as Argument;
    const { session, clock } = this.client;
    const isBusy = session.tick.isOpen && session.tick.hasCalls(callsMin);
    if (!isBusy || this.#sharing === "off" || !mayShare(command, argument, call))
      return super.command(command, given, call);
    const deadlineMs = call.hasDefaultTimeout === true ? 0 : clock.nowMs() + call.timeoutMs;
    const answered = new Promise<unknown>((resolve, reject) =>
      this.#gather({ command, argument, call, deadlineMs, count: 1, resolve, reject }),
    );
    return answered as Promise<CommandAnswer<T>>;
  }

  #gather(request: Request): void {
    const { name } = request.argument;
    const { tick } = this.client.session;
    if (this.#gathered === undefined || this.#gathered.has(name) || !areAlike(this.#first!, request)) {
      tick.defer(() => this.#sendGathered());
      this.#gathered = new Map();
      this.#first = request;
    }
    const { size } = this.#gathered.set(name, request);
    // Don't hold up a part: the agent would be idle until we have prepared all calls.
    if (size >= Math.min(limits.leasesPerCommandMax, tick.missingForPart)) this.#sendGathered();
  }

  #sendGathered(): void {
    const requests = [...(this.#gathered?.values() ?? [])];
    this.#gathered = this.#first = undefined;
    if (requests.length < 2 || !this.#groupCanShare()) return this.#sendEach(requests);
    const latest = requests.reduce((one, other) => (other.deadlineMs > one.deadlineMs ? other : one));
    const { name: _name, claim: _claim, ...terms } = latest.argument;
    const names = requests.map(({ argument }) => argument.name);
    const claims = requests.map(({ argument }) => argument.claim);
    this.#send(
      latest,
      { names, claims, ...terms },
      {
        count: requests.length,
        resolve: (result) => {
          const { answer, index, waitedMs } = result as CommandAnswer<readonly ShortAnswer[] | undefined>;
          // Don't throw into the session if a faulty agent sends no list.
          requests.forEach(({ resolve }, at) =>
            resolve({ answer: fullAnswer(answer?.[at] ?? { kind: "malformed" }), index, waitedMs }),
          );
        },
        reject: (error) => this.#failed(requests, error),
      },
    );
  }

  /**
   * A role may allow only some of the names, and a cluster that has replaced ours may follow the first rules. Then each caller asks
   * again, behind our later commands. That changes the order of the calls, so we share no more.
   */
  #failed(requests: readonly Request[], error: unknown): void {
    if (error instanceof QuorateError && (error.code === "DENIED" || error.code === "REJECTED")) {
      this.#sharing = "off";
      this.client.clock.soon(() => {
        // A closing client has sent its releases already, so nothing would end a later grant.
        if (!this.client.isClosing || requests[0]!.command === "release") this.#sendEach(requests);
        else for (const { reject } of requests) reject(closedError());
      });
    } else for (const { reject } of requests) reject(error);
  }

  #sendEach(requests: readonly Request[]): void {
    for (const request of requests) this.#send(request, request.argument, request);
  }

  #send({ command, call, deadlineMs }: Request, argument: Json, gathered: GatheredCalls): void {
    const timeoutMs = deadlineMs === 0 ? call.timeoutMs : Math.max(1, deadlineMs - this.client.clock.nowMs());
    // This promise rejects only if the session does not take the command.
    super.command(command, argument, { ...call, timeoutMs, gathered }).catch(gathered.reject);
  }

  /** We remember a yes, because the status of a local agent is expensive. */
  #groupCanShare(): boolean {
    if (this.#sharing === "untried" && (this.client.gateway.status("brief")?.rules?.number ?? 1) > 1)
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
    Math.abs(one.deadlineMs - other.deadlineMs) <= deadlinesDifferMsMax
  );
}

/** A client's gateway to the fleet. Uses any agent that answers, and fails over to another. */
import type { QuorateError } from "../core/errors.ts";
import type { WireVersion } from "../core/wire-version.ts";
import { ReconnectDelays } from "../net/reconnect-delays.ts";
import type { ClientLink, LinkFailure } from "./client-link.ts";
import type { ClientPool, LinkWatcher, WantedCluster } from "./client-pool.ts";
import type { Cancel } from "../net/gateway.ts";
import { isTooLong, type FleetAnswer, type FleetRequest } from "../net/fleet-wire.ts";
import type { FleetDone, FleetGateway } from "../net/fleet-gateway.ts";
import { deniedStart } from "../state/access.ts";

interface FleetCall {
  readonly request: FleetRequest;
  readonly done: FleetDone;
  /** Cancels the request at the agent. Undefined while it is not in flight. */
  cancel: Cancel | undefined;
}

/** An agent of an earlier version would accept such a value, and keep it forever. */
const endingValuesAddedIn: WireVersion = 3;

export class RemoteFleet implements FleetGateway {
  readonly #pool: ClientPool;
  readonly #waiting = new Set<FleetCall>();
  #link: ClientLink | undefined;
  /** Releases the current agent, or stops the search for one. Undefined if there is neither. */
  #leave: Cancel | undefined;
  /** Where we have looked for an agent that gossips, since the last answer. */
  readonly #tried = new Set<string>();
  readonly #backOff: ReconnectDelays;
  #closed: { readonly error: QuorateError | undefined } | undefined;

  constructor(pool: ClientPool) {
    this.#pool = pool;
    this.#backOff = new ReconnectDelays(pool.retryMsMax);
  }

  ask(request: FleetRequest, done: FleetDone): Cancel {
    const closed = this.#closed;
    if (closed !== undefined || isTooLong(request)) {
      const immediate = setImmediate(() => done({ kind: closed ? "closed" : "full" }, closed?.error));
      return () => clearImmediate(immediate);
    }
    const asked: FleetCall = { request, done, cancel: undefined };
    this.#waiting.add(asked);
    if (this.#link !== undefined) this.#send(this.#link, asked);
    else if (this.#leave === undefined) this.#seek();
    return () => {
      this.#waiting.delete(asked);
      asked.cancel?.();
    };
  }

  /** Requests fail with `error`, now and later. */
  close(error?: QuorateError): void {
    this.#closed ??= { error };
    this.#end({ kind: "closed" });
  }

  #end(answer: FleetAnswer): void {
    this.#releaseAgent();
    this.#answerAll(answer);
  }

  #answerAll(answer: FleetAnswer): void {
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const { done } of waiting) done(answer, this.#closed?.error);
  }

  #send(link: ClientLink, asked: FleetCall): void {
    if (link.version < endingValuesAddedIn && setsEndingValue(asked.request)) {
      const refusing = setImmediate(() => this.#waiting.delete(asked) && asked.done({ kind: "tooOld" }));
      asked.cancel = () => clearImmediate(refusing);
      return;
    }
    asked.cancel = link.ask("fleet", "", asked.request, (told, failure) => {
      asked.cancel = undefined;
      const answer = told ?? answerFor(failure);
      // An agent that closes says so first. Answer once its link is gone, so that no retry goes there.
      if (answer.kind === "lost" || answer.kind === "closed") return;
      if (answer.kind === "noFleet" && this.#moveOn()) return;
      this.#tried.clear();
      if (this.#waiting.delete(asked)) asked.done(answer);
    });
  }

  /** Leaves an agent that does not gossip, and so has done none of the requests. False if no other is left to try. */
  #moveOn(): boolean {
    const next = this.#pool.targets().find((target) => !this.#tried.has(target));
    if (next === undefined || this.#pool.pin) return false;
    for (const asked of this.#waiting) asked.cancel?.();
    this.#releaseAgent();
    this.#use(next, { mayChange: false });
    return true;
  }

  /** Like `AgentSearch`, we accept another cluster only after a search in our own has failed. */
  #seek(wanted: WantedCluster = { mayChange: false }): void {
    let isOver = false;
    this.#leave = () => void (isOver = true);
    this.#pool.find(wanted).then(
      ({ target }) => isOver || this.#use(target),
      ({ code, message: why }: QuorateError) =>
        isOver ||
        (why.startsWith(deniedStart)
          ? this.#end({ kind: "denied", why })
          : this.#seekLater({ mayChange: wanted.mayChange || code !== "OVERLOADED" })),
    );
  }

  #seekLater(wanted?: WantedCluster): void {
    const timer = setTimeout(() => this.#seek(wanted), this.#backOff.next());
    this.#leave = () => clearTimeout(timer);
  }

  #use(target: string, wanted?: WantedCluster): void {
    this.#tried.add(target);
    const watcher: LinkWatcher = {
      opened: (link) => {
        this.#link = link;
        this.#backOff.reset();
        for (const asked of this.#waiting) this.#send(link, asked);
      },
      lost: () => {
        const wereSent = this.#link !== undefined;
        this.#releaseAgent();
        if (this.#waiting.size > 0) this.#seekLater();
        if (wereSent) this.#answerAll({ kind: "lost" });
      },
    };
    this.#leave = this.#pool.watch(target, watcher, wanted);
  }

  #releaseAgent(): void {
    this.#leave?.();
    this.#leave = undefined;
    this.#link = undefined;
  }
}

function setsEndingValue(request: FleetRequest): boolean {
  if (request.kind !== "change" || request.change.kind !== "set") return false;
  return request.change.ttlMs !== undefined || request.change.endsWithAgent === true;
}

/** Undefined: the connection broke. */
function answerFor(failure: LinkFailure | undefined): FleetAnswer {
  if (failure === undefined) return { kind: "lost" };
  if (typeof failure !== "string") return { kind: "denied", why: failure.denied };
  return { kind: failure === "overloaded" ? "busy" : "noFleet" };
}

import type { Refusal } from "../../core/boundary.ts";
import type { ProgressState } from "../../core/decision.ts";
import type { Cancel } from "../../net/gateway.ts";
import type { GroupHub } from "../group-hub.ts";
import type { Subscriber } from "../subscribers.ts";
import type { ClientConnection } from "./client-connection.ts";
import type { LargeCommands } from "./large-commands.ts";
import type { ClientId } from "../../state/access.ts";

/** One group as this client uses it. */
export class GroupUse implements Subscriber {
  readonly hub: GroupHub;
  readonly client: ClientId;
  readonly #unsubscribe: Cancel;
  readonly #large: LargeCommands;
  readonly #resume = (): void => this.#connection.drained();
  readonly #connection: ClientConnection;
  watchesStatus = false;
  /** The client has asked to track a command. Other clients may not know the `progress` frame. */
  tracks = false;

  constructor(connection: ClientConnection, hub: GroupHub, large: LargeCommands) {
    this.#connection = connection;
    this.client = connection.client;
    this.hub = hub;
    this.#large = large;
    this.#unsubscribe = hub.subscribe(this);
  }

  leave(): void {
    this.#unsubscribe();
    this.#large.forget(this.#resume);
  }

  /** False: the command must wait for its turn. */
  admits(command: Uint8Array): boolean {
    return this.#large.admits(command, this.#resume);
  }

  answered(session: number, sequence: number, answer: Uint8Array): void {
    this.#large.settled(session, sequence);
    this.#connection.answer(this.hub.name, session, sequence, answer);
  }

  refused(session: number, sequence: number, refusal: Refusal): void {
    this.#large.settled(session, sequence);
    this.#connection.refuse(this.hub.name, session, sequence, refusal);
  }

  progressed(session: number, sequence: number, state: ProgressState): void {
    if (this.tracks) this.#connection.progress(this.hub.name, session, sequence, state);
  }

  /** Sends nothing: the client learns of it from a status change, or from missing answers. */
  interrupted(): void {
    this.#large.forget(this.#resume);
    this.#connection.interrupted();
  }

  statusChanged(): void {
    if (this.watchesStatus) this.#connection.tellStatus(0, this.hub);
  }

  closed(): void {
    this.#large.forget(this.#resume);
    this.#connection.groupClosed(this.hub);
  }
}

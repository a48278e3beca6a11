import type { Refusal } from "../../core/boundary.ts";
import type { ProgressState } from "../../core/decision.ts";
import type { Cancel } from "../../net/gateway.ts";
import type { GroupHub } from "../group-hub.ts";
import type { Subscriber } from "../subscribers.ts";
import type { ClientConnection } from "./client-connection.ts";
import type { ClientId } from "../../state/access.ts";

/** One group as this client uses it. */
export class GroupUse implements Subscriber {
  readonly hub: GroupHub;
  readonly client: ClientId;
  readonly leave: Cancel;
  readonly #connection: ClientConnection;
  watchesStatus = false;
  /** The client has asked to track a command. Other clients may not know the `progress` frame. */
  tracks = false;

  constructor(connection: ClientConnection, hub: GroupHub) {
    this.#connection = connection;
    this.client = connection.client;
    this.hub = hub;
    this.leave = hub.subscribe(this);
  }

  answered(session: number, sequence: number, answer: Uint8Array): void {
    this.#connection.answer(this.hub.name, session, sequence, answer);
  }

  refused(session: number, sequence: number, refusal: Refusal): void {
    this.#connection.refuse(this.hub.name, session, sequence, refusal);
  }

  progressed(session: number, sequence: number, state: ProgressState): void {
    if (this.tracks) this.#connection.progress(this.hub.name, session, sequence, state);
  }

  /** Sends nothing: the client learns of it from the status change. */
  interrupted(): void {
    this.#connection.interrupted();
  }

  statusChanged(): void {
    if (this.watchesStatus) this.#connection.tellStatus(0, this.hub);
  }

  closed(): void {
    this.#connection.groupClosed(this.hub);
  }
}

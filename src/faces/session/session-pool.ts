/**
 * The sessions of a host's handles of one group. Only a few handles open a session at a time, and the others take over those
 * that have become idle meanwhile. Otherwise a burst with a handle for each write would overflow the group's session table.
 */
import type { Refusal } from "../../core/boundary.ts";
import type { FaceClock } from "../../platform/face-clock.ts";

/** Each round trip adds this many sessions, so a burst of 100,000 handles ends with about 3,600. */
export const openingMax = 64;

export class SessionPool<Client> {
  /** Why the last session was not opened. */
  refusal: Refusal | undefined;
  /** When a session was last opened. */
  openedMs = 0;
  /** Clients whose sessions have had all their answers, the latest last. The set has the same ones. */
  readonly #idle: Client[] = [];
  readonly #offered = new Set<Client>();
  readonly #opening = new Set<() => void>();
  readonly #waiting = new Set<() => void>();

  /** Idempotent. */
  offer(client: Client): void {
    if (this.#offered.has(client)) return;
    this.#offered.add(client);
    this.#idle.push(client);
  }

  /** Removes and returns the client that was offered last. */
  take(): Client | undefined {
    const client = this.#idle.pop();
    if (client !== undefined) this.#offered.delete(client);
    return client;
  }

  /** For a client that closes. `take` may never reach it, because others keep coming on top. Idempotent. */
  withdraw(client: Client): void {
    if (this.#offered.delete(client)) this.#idle.splice(this.#idle.lastIndexOf(client), 1);
  }

  /** `retry` identifies the client. False: it must wait until `retry` is called. */
  mayOpen(retry: () => void): boolean {
    const hasRoom = this.#opening.size < openingMax;
    (hasRoom ? this.#opening : this.#waiting).add(retry);
    return hasRoom;
  }

  /** The client has its session, or no longer needs one. Idempotent. */
  leave(retry: () => void, clock: FaceClock): void {
    this.#waiting.delete(retry);
    if (this.#opening.delete(retry) && this.#waiting.size > 0) clock.soon(() => this.#wake());
  }

  #wake(): void {
    for (const retry of this.#waiting) {
      if (this.#opening.size >= openingMax && this.#idle.length === 0) return;
      this.#waiting.delete(retry);
      retry();
    }
  }
}

/**
 * The users of one gateway. A program may have thousands of handles, so an answer goes only to those that have sent a
 * command in its session.
 */
export class SessionRoutes<User> {
  /** Each with its sessions. */
  readonly #all = new Map<User, Set<number>>();
  /** Usually one user per session. A handle that retries another handle's request uses that handle's session. */
  readonly #bySession = new Map<number, readonly User[]>();

  get size(): number {
    return this.#all.size;
  }

  [Symbol.iterator](): Iterator<User> {
    return this.#all.keys();
  }

  add(user: User): void {
    this.#all.set(user, new Set());
  }

  delete(user: User): void {
    for (const session of this.#all.get(user) ?? []) this.forget(user, session);
    this.#all.delete(user);
  }

  forget(user: User, session: number): void {
    this.#all.get(user)?.delete(session);
    const others = this.of(session).filter((each) => each !== user);
    if (others.length > 0) this.#bySession.set(session, others);
    else this.#bySession.delete(session);
  }

  sends(user: User, session: number): void {
    const users = this.of(session);
    if (users.includes(user)) return;
    this.#all.get(user)!.add(session);
    this.#bySession.set(session, [...users, user]);
  }

  of(session: number): readonly User[] {
    return this.#bySession.get(session) ?? [];
  }
}

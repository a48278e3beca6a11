/**
 * A key from a client may be `constructor` or `toString`. Then `(state.users[key] ??= {})[field] = 1` writes to a function of
 * JavaScript itself, which no snapshot has and the whole process uses. We can't hide those functions, because commands call them.
 * So we note their properties, and put them back. We don't reject such a command, because stored logs have acknowledged ones.
 */
export class InheritedFunctions {
  readonly #before = new Map<object, ReadonlyMap<string | symbol, PropertyDescriptor>>();

  /** Call this before a command gets the function. */
  watch(shared: object): void {
    if (this.#before.has(shared)) return;
    const keys = Reflect.ownKeys(shared);
    this.#before.set(
      shared,
      new Map(keys.map((key) => [key, Reflect.getOwnPropertyDescriptor(shared, key)!])),
    );
    if (shared === Object) this.watch(Object.prototype);
  }

  restore(): void {
    for (const [shared, before] of this.#before) {
      for (const key of new Set([...Reflect.ownKeys(shared), ...before.keys()])) {
        const [old, now] = [before.get(key), Reflect.getOwnPropertyDescriptor(shared, key)];
        if (old !== undefined && now !== undefined && old.value === now.value) continue;
        if (old === undefined) Reflect.deleteProperty(shared, key);
        else Reflect.defineProperty(shared, key, old);
      }
    }
  }
}

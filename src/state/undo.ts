/**
 * Runs a function over plain data atomically. The function changes the data in place through proxies, which log the old
 * values. If it throws, we restore these. If not, everything it stored is copied into plain data, so that no two places
 * share an object: a restored state could not share it either.
 */
import { assert, limits } from "../core/index.ts";
import { NotPlainError, plainJson, setOwn } from "../core/json.ts";
import { InheritedFunctions } from "./inherited.ts";

interface UndoEntry {
  readonly target: object;
  readonly key: string;
  readonly existed: boolean;
  readonly before: unknown;
}

type Container = Record<string, unknown>;

/** The refusal of a query that writes. */
export const queryWritesMessage = "A query can't change the state.";

/**
 * Calls `run` with a writable view of `data`. Rethrows its errors, and throws `NotPlainError` if it stored anything but
 * plain data.
 */
export function changeAtomically<T>(data: object, run: (view: object) => T): T {
  const change = new UndoRecorder("write");
  try {
    const result = run(change.view(data, 0));
    change.commit();
    return result;
  } catch (thrown) {
    change.rollBack();
    throw thrown;
  } finally {
    change.end();
  }
}

export function readOnly<T>(data: object, run: (view: object) => T): T {
  const change = new UndoRecorder("read");
  try {
    return run(change.view(data, 0));
  } finally {
    change.end();
  }
}

class UndoRecorder implements ProxyHandler<object> {
  readonly #mode: "read" | "write";
  readonly #undoLog: UndoEntry[] = [];
  /** Array elements, and keys whose object was replaced, that are in the undo log already. We log those only once. */
  #loggedKeys: Map<object, Set<string>> | undefined;
  /** By array: from this index on, it has no holes. */
  #wholeFrom: Map<object, number> | undefined;
  /** Weak, because a loop may replace a large array many times. */
  readonly #viewed = new WeakMap<object, { readonly view: object; readonly depth: number }>();
  readonly #dataOf = new WeakMap<object, object>();
  #inherited: InheritedFunctions | undefined;
  #ended = false;

  constructor(mode: "read" | "write") {
    this.#mode = mode;
  }

  /** The view of this object, always the same one, so that `a === a` holds. */
  view(data: object, depth: number): object {
    const known = this.#viewed.get(data);
    if (known !== undefined) return known.view;
    const view = new Proxy(data, this);
    this.#viewed.set(data, { view, depth });
    this.#dataOf.set(view, data);
    return view;
  }

  /** Copies everything that was stored into plain data. Throws {@link NotPlainError} if that is impossible. */
  commit(): void {
    this.#inherited?.restore();
    const settled = new Map<object, Set<string>>();
    for (const { target, key, before } of this.#undoLog) {
      if (Array.isArray(target)) this.#checkHoles(target as unknown[], key, before);
      const keys = settled.get(target) ?? new Set();
      settled.set(target, keys);
      if (keys.has(key) || !Object.hasOwn(target, key) || (Array.isArray(target) && key === "length"))
        continue;
      keys.add(key);
      const value = (target as Container)[key];
      if (value === undefined && !Array.isArray(target)) {
        delete (target as Container)[key];
        continue;
      }
      const depth = this.#viewed.get(target)?.depth;
      assert(depth !== undefined, "what was written was viewed");
      if (depth >= limits.jsonDepthMax)
        throw new NotPlainError(`The state is nested more than ${limits.jsonDepthMax} deep.`);
      setOwn(target, key, plainJson(value, limits.jsonDepthMax - depth - 1));
    }
  }

  rollBack(): void {
    this.#inherited?.restore();
    for (const { target, key, existed, before } of this.#undoLog.toReversed()) {
      // A write to a frozen object has failed, and so would its reversal. That must not end the rollback.
      if (!existed) Reflect.deleteProperty(target, key);
      else if (Object.hasOwn(target, key)) Reflect.set(target, key, before);
      else if (Object.isExtensible(target)) setOwn(target, key, before);
    }
  }

  /** Disables views that the function kept: later changes would not be replicated. */
  end(): void {
    this.#ended = true;
    if (this.#mode === "read") this.#inherited?.restore();
  }

  get(target: object, key: PropertyKey): unknown {
    const value = (target as Record<PropertyKey, unknown>)[key];
    if (typeof value === "function") (this.#inherited ??= new InheritedFunctions()).watch(value);
    if (typeof value !== "object" || value === null || this.#dataOf.has(value)) return value;
    // A key from a client may be `__proto__`: writes through it would change every object of the process.
    if (!Object.hasOwn(target, key)) return key === "__proto__" ? undefined : value;
    return this.view(value, (this.#viewed.get(target)?.depth ?? 0) + 1);
  }

  getOwnPropertyDescriptor(target: object, key: PropertyKey): PropertyDescriptor | undefined {
    const descriptor = Object.getOwnPropertyDescriptor(target, key);
    return descriptor === undefined ? undefined : { ...descriptor, value: this.get(target, key) };
  }

  set(target: object, key: PropertyKey, value: unknown): boolean {
    const name = this.#checkWrite(target, key);
    if (Array.isArray(target) && name === "length") this.#logShortening(target as unknown[], value);
    if (!this.#replacesAgain(target, name)) this.#logUndo(target, name);
    setOwn(target, name, this.#unwrapped(value));
    return true;
  }

  deleteProperty(target: object, key: PropertyKey): boolean {
    const name = this.#checkWrite(target, key);
    this.#logUndo(target, name);
    return Reflect.deleteProperty(target, name);
  }

  defineProperty(): boolean {
    throw new NotPlainError("Properties of the state are assigned, not defined.");
  }

  setPrototypeOf(): boolean {
    throw new NotPlainError("The state is plain data: it has no prototype to set.");
  }

  preventExtensions(): boolean {
    throw new NotPlainError("The state can't be frozen.");
  }

  #checkWrite(target: object, key: PropertyKey): string {
    if (this.#ended) throw new NotPlainError("The state is changed only while its command runs.");
    if (this.#mode === "read") throw new NotPlainError(queryWritesMessage);
    if (typeof key === "symbol") throw new NotPlainError("A key of the state is a string.");
    const name = String(key);
    if (Array.isArray(target) && name !== "length" && !isArrayIndex(name)) {
      throw new NotPlainError("An array of the state has elements only.");
    }
    return name;
  }

  #logUndo(target: object, key: string): void {
    const existed = Object.hasOwn(target, key);
    const before = existed ? (target as Container)[key] : undefined;
    // Adding an element extends the array, which deleting the element would not reverse.
    if (Array.isArray(target) && !existed && key !== "length") {
      this.#undoLog.push({ target, key: "length", existed: true, before: target.length });
    }
    if (!Array.isArray(target) || key === "length" || this.#isFirstWrite(target, key))
      this.#undoLog.push({ target, key, existed, before });
  }

  /** Each `shift` writes all elements again. If we logged every write, a loop of them would take quadratic memory. */
  #isFirstWrite(target: object, key: string): boolean {
    const logged = (this.#loggedKeys ??= new Map<object, Set<string>>());
    const keys = logged.get(target) ?? new Set<string>();
    if (keys.has(key)) return false;
    logged.set(target, keys.add(key));
    return true;
  }

  /**
   * A loop of `s.list = s.list.slice(1)` would take quadratic memory if we logged every old value. We still log each new or deleted
   * key, because that decides the order of the keys.
   */
  #replacesAgain(target: object, key: string): boolean {
    if (Array.isArray(target) || !Object.hasOwn(target, key)) return false;
    return typeof (target as Container)[key] === "object" && !this.#isFirstWrite(target, key);
  }

  /** Rejects arrays with holes, which JSON would fill. Checks only where a hole may be new. */
  #checkHoles(target: unknown[], key: string, before: unknown): void {
    const to = this.#wholeFrom?.get(target) ?? target.length;
    const from = Math.min(Number(key === "length" ? before : key), to);
    if (key === "length") (this.#wholeFrom ??= new Map()).set(target, from);
    for (let at = from; at < (key === "length" ? to : Math.min(from + 1, to)); at++) {
      if (!Object.hasOwn(target, at)) throw new NotPlainError("An array of the state has a hole.");
    }
  }

  /** A shorter length drops elements without calling `deleteProperty`. */
  #logShortening(target: unknown[], length: unknown): void {
    const end = Math.max(0, Number(length));
    for (let at = target.length - 1; at >= end; at--) this.#logUndo(target, String(at));
  }

  /** The data behind a view. We store that, because it is faster to copy, and commands in old logs rely on what `indexOf` then returns. */
  #unwrapped(value: unknown): unknown {
    return typeof value === "object" && value !== null ? (this.#dataOf.get(value) ?? value) : value;
  }
}

function isArrayIndex(key: string): boolean {
  const index = Number(key);
  return Number.isInteger(index) && index >= 0 && index < 0xffff_ffff && String(index) === key;
}

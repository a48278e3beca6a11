/** What the doctor finds, and what to do about each. */

/** `warning`: works, but may soon fail or not survive another failure. `problem`: does not work or is not safe. */
type Level = "fine" | "warning" | "problem";

export interface Finding {
  /** The heading under which it is listed. */
  readonly of: string;
  readonly level: Level;
  readonly what: string;
  /** Absent if the level is `fine`. */
  readonly toDo?: string;
}

/** Findings under one heading. */
export class Findings {
  readonly list: Finding[] = [];
  readonly #of: string;

  constructor(of: string) {
    this.#of = of;
  }

  fine(what: string): void {
    this.list.push({ of: this.#of, level: "fine", what });
  }

  warning(what: string, toDo: string): void {
    this.list.push({ of: this.#of, level: "warning", what, toDo });
  }

  problem(what: string, toDo: string): void {
    this.list.push({ of: this.#of, level: "problem", what, toDo });
  }
}

/** Groups a list by key, in the order in which the keys first appear. */
export function grouped<T, K>(list: readonly T[], keyOf: (item: T) => K): Map<K, T[]> {
  const groups = new Map<K, T[]>();
  for (const item of list) {
    const key = keyOf(item);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [item]);
    else group.push(item);
  }
  return groups;
}

/** Lists them by name. */
export function names(things: readonly { readonly id: string }[]): string {
  return things.map(({ id }) => id).join(", ");
}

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

/** Lists them by name. */
export function names(things: readonly { readonly id: string }[]): string {
  return things.map(({ id }) => id).join(", ");
}

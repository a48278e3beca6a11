/** Normalises the names of areas, and tells whether two overlap. */
import { MalformedError } from "../core/index.ts";

/** The area that contains all paths. */
const everything = ".";

/** Normalises an area: forward slashes, no `.` or `..`, and no slash at either end. Throws `MalformedError`. */
export function plainArea(area: string): string {
  const parts: string[] = [];
  for (const part of area.trim().split(/[/\\]/)) {
    if (part.includes("*"))
      throw new MalformedError(`${area} is a pattern: name the folder, which holds all that is in it`);
    if (part !== ".." && part !== "." && part !== "") parts.push(part);
    else if (part === ".." && parts.pop() === undefined)
      throw new MalformedError(`${area} leads out of the project`);
  }
  return parts.length === 0 ? everything : parts.join("/");
}

/** Whether one contains the other, as `src` does `src/auth`, and `db:` does `db:migrations`. Both must be normalised. */
export function overlap(one: string, other: string): boolean {
  return holds(one, other) || holds(other, one);
}

/** Whether any of the first overlaps any of the others. */
export function anyOverlap(some: readonly string[], others: readonly string[]): boolean {
  return some.some((one) => others.some((other) => overlap(one, other)));
}

function holds(outer: string, inner: string): boolean {
  if (outer === everything) return isPath(inner);
  if (!inner.startsWith(outer)) return false;
  return inner.length === outer.length || inner[outer.length] === "/" || outer.endsWith(":");
}

/** Other names have a colon before their first slash: `db:migrations`. */
export function isPath(area: string): boolean {
  return !/^[^/]*:/.test(area);
}

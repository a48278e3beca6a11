/** What an area is called, and when two of them overlap. */
import { MalformedError } from "../core/index.ts";

/** The area that holds all paths. */
const everything = ".";

/** One spelling for each area: forward slashes, and no `.`, `..` or slash at its ends. Throws `MalformedError`. */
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

/** Whether one holds the other: `src` holds `src/auth`, and `db:` holds `db:migrations`. Both are plain. */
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

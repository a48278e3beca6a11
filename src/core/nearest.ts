/** Suggests the right name for a misspelt one. */

/** The known name that is closest; undefined if none is close enough. `errorsMax`: how many typing errors it may differ by. */
export function nearest(name: string, names: Iterable<string>, errorsMax: number = 2): string | undefined {
  const wrong = simplified(name);
  let best: string | undefined;
  let bestDistance = Math.min(errorsMax + 1, wrong.length / 2);
  for (const candidate of names) {
    const right = simplified(candidate);
    const [short, long] = right.length < wrong.length ? [right, wrong] : [wrong, right];
    const isPart = short.length > 3 ? long.includes(short) : short.length === 3 && long.startsWith(short);
    const distance = isPart ? 0.5 : editDistance(wrong, right);
    if (distance < bestDistance) [best, bestDistance] = [candidate, distance];
  }
  return best;
}

function simplified(name: string): string {
  return name
    .slice(0, 40)
    .toLowerCase()
    .replace(/[^a-z0-9]/g, "");
}

/** Insertions, deletions, replacements and swaps of neighbouring letters (Damerau's distance). */
function editDistance(a: string, b: string): number {
  let before: number[] = [];
  let row = Array.from({ length: b.length + 1 }, (_, count) => count);
  for (let i = 1; i <= a.length; i++) {
    const next = [i];
    for (let j = 1; j <= b.length; j++) {
      const replaced = row[j - 1]! + (a[i - 1] === b[j - 1] ? 0 : 1);
      const isSwap = a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
      const swapped = isSwap ? before[j - 2]! + 1 : replaced;
      next.push(Math.min(replaced, swapped, row[j]! + 1, next[j - 1]! + 1));
    }
    [before, row] = [row, next];
  }
  return row[b.length]!;
}

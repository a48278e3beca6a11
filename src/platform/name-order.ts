/** Sorts agent_2 before agent_10, whatever their case. `localeCompare` does too, but its first call costs each command 9 ms. */
export function compareNames(one: string, other: string): number {
  const [a, b] = [sortKey(one), sortKey(other)];
  return Number(a > b) - Number(a < b);
}

/** The underscore becomes a space, so that it sorts first, as in a locale. */
function sortKey(name: string): string {
  return name
    .toLowerCase()
    .replaceAll("_", " ")
    .replaceAll(/\d+/g, (digits) => digits.padStart(20, "0"));
}

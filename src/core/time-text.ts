/** Times as people write them: `500ms`, `10 s`, `1.5h`. */
const unitsMs = { ms: 1, s: 1000, sec: 1000, m: 60_000, min: 60_000, h: 3_600_000, d: 86_400_000 } as const;

export const dayMs: number = unitsMs.d;

/** In milliseconds; NaN for any other text. A bare number could mean seconds or milliseconds. */
export function timeFrom(text: string): number {
  const [, number, unit] = /^(\d+(?:\.\d+)?) ?(ms|s|sec|m|min|h|d)$/.exec(text) ?? [];
  return Number(number) * unitsMs[unit as keyof typeof unitsMs];
}

/** How often a fault happens and how long it lasts. */

/** Both times are means. `everySeconds` Infinity: never. */
export interface Recurring {
  readonly everySeconds: number;
  readonly lastsSeconds: number;
}

export const never: Recurring = { everySeconds: Number.POSITIVE_INFINITY, lastsSeconds: 0 };

export function happens({ everySeconds }: Recurring): boolean {
  return everySeconds !== Number.POSITIVE_INFINITY;
}

/** The fault's mean duration, or `seconds` if that is 0, as for a fault that only something else triggers. */
export function lastsOr({ lastsSeconds }: Recurring, seconds: number): number {
  return lastsSeconds || seconds;
}

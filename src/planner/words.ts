/** Formats the numbers of a plan. The model is accurate to two digits at best. */

export function figure(value: number): string {
  return String(Number(value.toPrecision(2)));
}

/** Rounded up, so that a limit of this size is met. */
export function atLeast(value: number): string {
  const step = 10 ** (Math.floor(Math.log10(value || 1)) - 1);
  return figure(Math.ceil(value / step) * step);
}

export function percent(chance: number): string {
  return chance < 1e-8 && chance > 0 ? "less than 0.000001 %" : `${figure(100 * chance)} %`;
}

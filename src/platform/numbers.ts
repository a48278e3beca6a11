/** Formats numbers for people: `1,000`, `0.84 s`, `3.1 ms`. */

/** Separates thousands with commas. */
export function count(value: number): string {
  return value.toString().replaceAll(/\B(?=(\d{3})+$)/g, ",");
}

/** `1 call`, `2 calls`. */
export function counted(value: number, noun: string, plural: string = `${noun}s`): string {
  return `${count(value)} ${value === 1 ? noun : plural}`;
}

/** A duration with two or three significant digits. */
export function duration(ms: number): string {
  // Each limit is the least value that the line below it would round up to the next unit or digit.
  if (ms >= 59_950) return longDuration(Math.round(ms / 1000));
  if (ms >= 9995) return `${(ms / 1000).toFixed(1)} s`;
  if (ms >= 999.5) return `${(ms / 1000).toFixed(2)} s`;
  if (ms >= 9.95) return `${Math.round(ms)} ms`;
  if (ms === 0) return "0 ms";
  return ms >= 0.995 ? `${ms.toFixed(1)} ms` : `${ms.toFixed(2)} ms`;
}

/** In two units, like `3 d 4 h`. Hours are used from 2 h on, days from 2 d on. */
function longDuration(seconds: number): string {
  const [minutes, hours] = [Math.floor(seconds / 60), Math.floor(seconds / 3600)];
  if (hours >= 48) return `${Math.floor(hours / 24)} d ${hours % 24} h`;
  return hours >= 2 ? `${hours} h ${minutes % 60} min` : `${minutes} min ${seconds % 60} s`;
}

/** The age of something, like `3 days`. */
export function age(ms: number): string {
  const units = [
    ["day", 86_400_000],
    ["hour", 3_600_000],
    ["minute", 60_000],
  ] as const;
  const [noun, unit] = units.find(([, least]) => ms >= 2 * least) ?? ["second", 1000];
  return counted(Math.max(0, Math.floor(ms / unit)), noun);
}

/** A size in units of 1,024 bytes. */
export function byteSize(bytes: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  let unit = 0;
  let value = bytes;
  // From here on it would be shown as 1024.0.
  while (value >= 1023.95 && unit < units.length - 1) {
    value /= 1024;
    unit += 1;
  }
  return `${unit === 0 || Number.isInteger(value) ? value.toString() : value.toFixed(1)} ${units[unit]!}`;
}

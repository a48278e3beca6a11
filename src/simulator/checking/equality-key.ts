/** Finds equal inputs and outputs. */

/** Returns equal keys for equal plain data with the same order of properties. Anything else is only equal to itself. */
export function equalityKey(value: unknown): unknown {
  return textOf(value) ?? value;
}

/** Undefined: the value has something other than plain data. */
function textOf(value: unknown): string | undefined {
  if (typeof value === "string") return JSON.stringify(value);
  if (typeof value === "function" || typeof value === "symbol") return undefined;
  if (typeof value !== "object" || value === null) return `${typeof value} ${String(value)}`;
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== Object.prototype && prototype !== Array.prototype) return undefined;
  const texts = Object.entries(value).map(([name, item]) => {
    const text = textOf(item);
    return text === undefined ? undefined : `${JSON.stringify(name)}:${text}`;
  });
  if (texts.includes(undefined)) return undefined;
  return Array.isArray(value) ? `[${value.length};${texts.join()}]` : `{${texts.join()}}`;
}

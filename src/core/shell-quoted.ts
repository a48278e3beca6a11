/** Quotes what people may paste into a shell. */

/** A path or a name as one word of a command line. Prefers double quotes, which work on Windows too; single ones are the fallback. */
export function shellQuoted(text: string): string {
  if (/^[\w./@:+-]+$/.test(text)) return text;
  if (/^(?:[^"$`!\\]|\\[\w.])+$/.test(text)) return `"${text}"`;
  return `'${text.replaceAll("'", `'\\''`)}'`;
}

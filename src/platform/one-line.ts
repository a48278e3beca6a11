/** Replaces line breaks and control characters in text that others wrote. */
export function oneLine(written: string): string {
  return written.replaceAll(/[\p{Cc}\u2028\u2029]+/gu, " ");
}

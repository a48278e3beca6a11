/** Refuses an old Node with one sentence. Loaded before everything else, so it must not use what old versions lack. */

/** Undefined from Node 26 on. We ask for a feature of its engine, because Bun and Deno report versions of their own choice. */
export function unsupportedNodeMessage(): string | undefined {
  if ("getOrInsert" in Map.prototype) return undefined;
  return `Quorate needs Node 26 or newer. This is Node ${process.versions.node}.`;
}

/** Throws an error without a stack, so that users of the package see just the message. */
export function requireNode(): void {
  const complaint = unsupportedNodeMessage();
  if (complaint === undefined) return;
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  const error = new Error(complaint);
  Error.stackTraceLimit = stackTraceLimit;
  throw error;
}

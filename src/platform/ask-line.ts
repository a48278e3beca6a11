import { createInterface } from "node:readline/promises";

/** Asks at the terminal. Resolves to undefined if nobody answers: after Ctrl-C, Ctrl-D, or when the signal aborts. */
export async function askLine(prompt: string, signal: AbortSignal): Promise<string | undefined> {
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  // readline intercepts Ctrl-C and Ctrl-D, and leaves the question unanswered.
  const closing = new AbortController();
  terminal.once("SIGINT", () => closing.abort()).once("close", () => closing.abort());
  // After Ctrl-Z and fg, readline pauses its input.
  terminal.on("SIGCONT", () => terminal.resume());
  const over = AbortSignal.any([signal, closing.signal]);
  try {
    return await terminal.question(prompt, { signal: over });
  } catch (error) {
    if (over.aborted) return undefined;
    throw error;
  } finally {
    terminal.close();
  }
}

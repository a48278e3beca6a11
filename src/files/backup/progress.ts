/** Progress reports for reading a backup, and a way to abort it. */
import { notDone, type QuorateError } from "../../core/errors.ts";

/** What the backup is read for: to download it, to check its format, to restore its state, or to fill a data folder. */
export type Purpose = "fetching" | "reading" | "checking" | "writing";

export interface ProgressListener {
  readonly signal: AbortSignal;
  /** `bytes` of `total` have been read. */
  readonly onProgress: (purpose: Purpose, bytes: number, total: number) => void;
}

export const noListener: ProgressListener = { signal: new AbortController().signal, onProgress: () => {} };

/** Passes the pieces on and reports progress. Throws `ABORTED` once the signal aborts. */
export function* withProgress(
  pieces: Iterable<Uint8Array>,
  total: number,
  purpose: Purpose,
  { signal, onProgress }: ProgressListener,
): Generator<Uint8Array, void, undefined> {
  let bytes = 0;
  for (const piece of pieces) {
    if (signal.aborted) throw abortedError();
    yield piece;
    bytes += piece.length;
    onProgress(purpose, bytes, total);
  }
}

export function abortedError(): QuorateError {
  return notDone("ABORTED", "The backup or restore was aborted.", "It left no files.");
}

/** Reads a group's decided values from its log. */
import { entryIndex, entryKind, entryLength, entryPayload } from "../core/entry.ts";
import { decodeCommandEnvelope, decodeProposal, type Json } from "../state/index.ts";
import { unlessMalformed } from "../core/errors.ts";
import type { EntriesResult } from "../net/gateway.ts";
import type { GroupClient } from "./group-client.ts";
import type { CheckedWait } from "./options.ts";
import { compactedError, give, PositionCheck, type Pull } from "./stream.ts";

/** A decided value. All values of one `appendEntries` call have the same index. */
export interface DecidedEntry<V = Json> {
  readonly index: number;
  readonly value: V;
  /** The agent or client that proposed it. */
  readonly proposer: string;
}

/** `from`: a log index, or "first" for the oldest entry that the log still has. */
export function decidedEntries(
  client: GroupClient,
  from: number | "first",
  onProgress?: (next: number) => void,
): Pull<DecidedEntry> {
  let next = from === "first" ? undefined : from;
  const valuesOf = (run: Run): readonly DecidedEntry[] => {
    const page = pageOf(run);
    next = page.next;
    return page.entries;
  };
  const pull = pullRuns(client, () => next, valuesOf);
  return Object.assign(pull, { handled: () => onProgress?.(next!) });
}

/** `next`: where to read, or undefined for the oldest entry. */
function pullRuns<T>(
  client: GroupClient,
  next: () => number | undefined,
  decode: (run: Run) => readonly T[],
  position: PositionCheck = new PositionCheck(client),
): Pull<T> {
  let oldest = 1;
  return (attempt) => {
    const from = next();
    if (position.fails(attempt, from)) return () => {};
    return client.gateway.entries(from ?? oldest, (result) => {
      if (result.kind === "lost") attempt.lost(result);
      else if (result.kind === "entries") {
        position.answered();
        give(attempt, () => decode(result));
      } else if (from === undefined) {
        // If the log drops this entry too in the meantime, we get here again.
        oldest = result.earliest;
        attempt.start();
      } else attempt.fail(compactedError(from, result.earliest));
    });
  };
}

/** The values from one read of the log, and the index to continue from. Empty if the entries held no values. */
export interface EntriesPage {
  readonly entries: readonly DecidedEntry[];
  readonly next: number;
}

/**
 * Waits until there is an entry at `from`. Without it, reads the oldest entries that the log still has. We call `decode` as the
 * entries arrive, so that within an agent it counts towards the time slice of the group's watchers.
 */
export async function readRun<T>(
  client: GroupClient,
  from: number | undefined,
  wait: CheckedWait,
  decode: (run: Run) => T,
  position?: PositionCheck,
): Promise<T> {
  const asOneItem = (run: Run): T[] => [decode(run)];
  const pull = pullRuns(client, () => from, asOneItem, position);
  const [decoded] = await client.questions.attempt(pull, wait);
  return decoded!;
}

export type Run = Extract<EntriesResult, { readonly kind: "entries" }>;

/** Like `readRun`, for the decided values in it. */
export function readEntries(
  client: GroupClient,
  from: number | undefined,
  wait: CheckedWait,
): Promise<EntriesPage> {
  return readRun(client, from, wait, pageOf);
}

function pageOf({ bytes, withoutEffect }: Run): EntriesPage {
  const skipped = new Set(withoutEffect);
  const entries: DecidedEntry[] = [];
  let index = 0;
  for (let offset = 0; offset < bytes.length; offset += entryLength(bytes, offset)) {
    index = entryIndex(bytes, offset);
    if (entryKind(bytes, offset) !== "command" || skipped.has(index)) continue;
    for (const decided of valuesIn(entryPayload(bytes, offset))) entries.push({ index, ...decided });
  }
  return { entries, next: index + 1 };
}

/** None if the payload is malformed: every member rejected such a command. */
function valuesIn(payload: Uint8Array): readonly Omit<DecidedEntry, "index">[] {
  const read = (): Omit<DecidedEntry, "index">[] => {
    const { machine, proposer, command } = decodeCommandEnvelope(payload);
    return machine === "" ? decodeProposal(command).map((value) => ({ value, proposer })) : [];
  };
  return unlessMalformed(read) ?? [];
}

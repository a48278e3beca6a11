/** Reads a group's decided values from its log. */
import { unreachable } from "../core/assert.ts";
import { entryIndex, entryKind, entryLength, entryPayload } from "../core/entry.ts";
import { decodeCommandEnvelope, decodeProposal, type Json } from "../state/index.ts";
import { MalformedError } from "../core/errors.ts";
import type { Cancel, EntriesResult } from "../net/gateway.ts";
import type { Attempt } from "./attempts.ts";
import type { GroupClient } from "./group-client.ts";
import type { CheckedWait } from "./options.ts";
import { compactedError, give, type Pull } from "./stream.ts";

/** A decided value. All values of one `appendEntries` call have the same index. */
export interface DecidedEntry<V = Json> {
  readonly index: number;
  readonly value: V;
  /** The agent or client that proposed it. */
  readonly proposer: string;
}

/** `from`: a log index, or "first" for the oldest entry that the log still has. */
export function decidedEntries(client: GroupClient, from: number | "first"): Pull<DecidedEntry> {
  let next = from === "first" ? 1 : from;
  let hasBegun = from !== "first";
  return (attempt) =>
    client.gateway.entries(next, (result) => {
      switch (result.kind) {
        case "lost":
          attempt.lost(result);
          return;
        case "compacted":
          if (hasBegun) {
            attempt.fail(compactedError(next, result.earliest));
            return;
          }
          // Start at the oldest entry. If the log drops that one too in the meantime, we get here again.
          next = result.earliest;
          attempt.start();
          return;
        case "entries":
          give(attempt, () => {
            const items: DecidedEntry[] = [];
            next = addValues(result.bytes, new Set(result.withoutEffect), items) + 1;
            hasBegun = true;
            return items;
          });
          return;
        default:
          unreachable(result);
      }
    });
}

/** The values from one read of the log, and the index to continue from. Empty if the entries held no values. */
export interface EntriesPage {
  readonly entries: readonly DecidedEntry[];
  readonly next: number;
}

/** Waits until there is an entry at `from`. Without it, reads the oldest entries that the log still has. */
export function readRun(client: GroupClient, from: number | undefined, wait: CheckedWait): Promise<Run> {
  let first = from ?? 1;
  const read = (attempt: Attempt<Run>): Cancel =>
    client.gateway.entries(first, (result) => {
      if (result.kind === "lost") attempt.lost(result);
      else if (result.kind === "entries") attempt.succeed(result);
      else if (from === undefined) {
        first = result.earliest;
        attempt.start();
      } else attempt.fail(compactedError(first, result.earliest));
    });
  return client.questions.attempt(read, wait);
}

type Run = Extract<EntriesResult, { readonly kind: "entries" }>;

/** Like `readRun`, for the decided values in it. */
export async function readEntries(
  client: GroupClient,
  from: number | undefined,
  wait: CheckedWait,
): Promise<EntriesPage> {
  const { bytes, withoutEffect } = await readRun(client, from, wait);
  const entries: DecidedEntry[] = [];
  return { entries, next: addValues(bytes, new Set(withoutEffect), entries) + 1 };
}

/** Returns the last index. */
function addValues(bytes: Uint8Array, withoutEffect: ReadonlySet<number>, items: DecidedEntry[]): number {
  let index = 0;
  for (let offset = 0; offset < bytes.length; offset += entryLength(bytes, offset)) {
    index = entryIndex(bytes, offset);
    if (entryKind(bytes, offset) !== "command" || withoutEffect.has(index)) continue;
    for (const decided of valuesIn(entryPayload(bytes, offset))) items.push({ index, ...decided });
  }
  return index;
}

/** None if the payload is malformed: every member rejected such a command. */
function valuesIn(payload: Uint8Array): readonly Omit<DecidedEntry, "index">[] {
  try {
    const { machine, proposer, command } = decodeCommandEnvelope(payload);
    return machine === "" ? decodeProposal(command).map((value) => ({ value, proposer })) : [];
  } catch (error) {
    if (error instanceof MalformedError) return [];
    throw error;
  }
}

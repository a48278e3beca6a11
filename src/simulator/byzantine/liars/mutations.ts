/**
 * Small changes to real messages: one field is off by one, or has an earlier value. Such lies get further than random messages, which the
 * first check rejects (Winter, Buse, de Graaf, von Gleissenthall and Ozkan, "Randomized Testing of Byzantine Fault Tolerant Algorithms", 2023).
 */
import { AssertionError } from "../../../core/assert.ts";
import type { Prng } from "../../../core/prng.ts";
import type { Batch } from "../../../pbft/messages.ts";
import type { GroupMessage } from "../member.ts";
import type { LiarTools } from "./liar-tools.ts";

/** Extreme numbers for `wildly`. */
const extremes = [0, 1, 2 ** 32, Number.MAX_SAFE_INTEGER] as const;

/** Changes one field of `message` and signs it again. */
export function mutated(
  message: GroupMessage,
  tools: LiarTools,
  how: "byOne" | "wildly" = "byOne",
): GroupMessage {
  const fields = Object.entries(message).filter(([name]) => name !== "kind" && name !== "signature");
  const [name, value] = tools.prng.pick(fields) as [string, unknown];
  const changed = { ...message, [name]: otherValue(value, tools, how) } as GroupMessage;
  try {
    return tools.signed(changed);
  } catch (error) {
    // The changed message can't be encoded, so it can't be signed or sent either.
    if (error instanceof AssertionError) return changed;
    throw error;
  }
}

function otherValue(value: unknown, tools: LiarTools, how: "byOne" | "wildly"): unknown {
  const { prng } = tools;
  if (typeof value === "boolean") return !value;
  // The kind of a nested message.
  if (typeof value === "string") return value;
  if (typeof value === "number") return otherNumber(value, prng, how);
  if (value instanceof Uint8Array) return otherBytes(value, tools);
  if (Array.isArray(value)) return otherList(value, tools, how);
  if (isBatch(value)) return otherBatch(value, tools);
  const fields = Object.entries(value as object);
  const [name, inner] = prng.pick(fields) as [string, unknown];
  return { ...(value as object), [name]: otherValue(inner, tools, how) };
}

function otherNumber(value: number, prng: Prng, how: "byOne" | "wildly"): number {
  return how === "wildly" ? prng.pick(extremes) : Math.max(0, value + prng.pick([-1, 1]));
}

/** An earlier digest if there is one, else a flipped bit. */
function otherBytes(value: Uint8Array, { collusion, prng }: LiarTools): Uint8Array {
  const digests = collusion.heard.flatMap((heard) => ("digest" in heard ? [heard.digest] : []));
  const earlier = digests.filter(({ length }) => length === value.length);
  if (earlier.length > 0 && prng.chance(0.7)) return prng.pick(earlier);
  const changed = value.slice();
  if (changed.length > 0) changed[prng.between(0, changed.length - 1)]! ^= 1;
  return changed;
}

/** Removes, repeats or changes one item. */
function otherList(items: readonly unknown[], tools: LiarTools, how: "byOne" | "wildly"): unknown[] {
  if (items.length === 0) return [];
  const at = tools.prng.between(0, items.length - 1);
  const without = items.filter((_, position) => position !== at);
  const kind = tools.prng.pick(["less", "twice", "changed"] as const);
  if (kind === "less") return without;
  return items.toSpliced(
    at,
    1,
    ...(kind === "twice" ? [items[at], items[at]] : [otherValue(items[at], tools, how)]),
  );
}

function isBatch(value: unknown): value is Batch {
  return typeof value === "object" && value !== null && "requests" in value;
}

/** Changes a batch. Requests are signed by their proposers, so we can only add, remove and reorder them, or invent one under another name. */
export function otherBatch(batch: Batch, tools: LiarTools): Batch {
  const { collusion, prng, place } = tools;
  const { requests } = batch;
  const old = collusion.of("request").map(({ request }) => request);
  const changes: Batch[] = [
    { ...batch, time: Math.max(0, batch.time + prng.pick([-1, 1])) },
    { ...batch, setsClock: !batch.setsClock },
    { ...batch, requests: requests.toReversed() },
    { ...batch, requests: requests.slice(1) },
    { ...batch, requests: [...requests, ...requests] },
  ];
  if (old.length > 0) changes.push({ ...batch, requests: [prng.pick(old), ...requests] });
  const victim = old.findLast(({ proposer }) => proposer !== place);
  if (victim !== undefined) {
    // The victim may be another liar, with the highest number that can be encoded.
    const number = Math.min(victim.number + 100, Number.MAX_SAFE_INTEGER);
    const madeUp = { ...tools.invented(), proposer: victim.proposer, number };
    changes.push({ ...batch, requests: [madeUp] }, { ...batch, requests: [...requests, madeUp] });
  }
  return prng.pick(changes);
}

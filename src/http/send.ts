/** Writes an answer that is no stream of events. */
import type { ServerResponse } from "node:http";
import { pipeline } from "node:stream/promises";
import { setImmediate as nextTurn } from "node:timers/promises";

import { limits } from "../core/limits.ts";

/** A longer list is encoded in parts of this many rows. */
const rowsAtOnce = 200;
/** A longer text is written in slices. Over TLS, Node sees no progress within one write, and would disconnect a slow reader. */
const charactersAtOnce = 2 ** 20;
export const sliceBytes = 65_536;

export function send(response: ServerResponse, status: number, type: string, value: unknown): void {
  // Node sends a string body in the same write as the headers.
  const body = typeof value === "string" ? value : `${JSON.stringify(value)}\n`;
  const length = String(Buffer.byteLength(body));
  response.writeHead(status, ["content-type", type, "content-length", length, "cache-control", "no-store"]);
  if (body.length > charactersAtOnce) return void sendAll(response, slicesOf(Buffer.from(body)));
  // Node holds a `write` back until the next tick, so the answers of a batch leave together. `end(body)` would send each at once, and
  // more slowly, as two chunks.
  response.write(body);
  process.nextTick(end, response);
}

function end(response: ServerResponse): void {
  response.end();
  // Disconnect a client that stops reading.
  if (response.writableLength > 0) response.setTimeout(limits.clientUnreadMsMax);
}

/** The key of a list in a route's result that has more rows than one query returns, and so may have any length. */
export function longListIn(result: unknown): string | undefined {
  if (typeof result !== "object" || result === null) return undefined;
  const isLong = (value: unknown): boolean =>
    Array.isArray(value) && value.length > limits.tableRowsPerReplyMax;
  return Object.entries(result).find(([, value]) => isLong(value))?.[0];
}

/** Encoded at once, a long list blocks the agent until the others elect a new leader, and may not fit into a string. */
export async function sendInParts(response: ServerResponse, result: object, key: string): Promise<void> {
  const rows = Reflect.get(result, key) as readonly unknown[];
  const rest = JSON.stringify({ ...result, [key]: undefined }).slice(1, -1);
  async function* parts(): AsyncIterable<string | Buffer> {
    yield `{${rest}${rest === "" ? "" : ","}${JSON.stringify(key)}:[`;
    for (let at = 0; at < rows.length; at += rowsAtOnce) {
      const text = JSON.stringify(rows.slice(at, at + rowsAtOnce)).slice(1, -1);
      yield* slicesOf(Buffer.from(at === 0 ? text : `,${text}`));
      // oxlint-disable-next-line no-await-in-loop -- lets the agent work in between
      await nextTurn();
    }
    yield "]}\n";
  }
  response.writeHead(200, ["content-type", "application/json", "cache-control", "no-store"]);
  await sendAll(response, parts());
}

async function sendAll(
  response: ServerResponse,
  parts: Iterable<Buffer> | AsyncIterable<string | Buffer>,
): Promise<void> {
  // Disconnect a client that stops reading.
  response.setTimeout(limits.clientUnreadMsMax);
  // It fails only if the client has gone.
  await pipeline(parts, response).catch(() => {});
}

export function* slicesOf(bytes: Buffer): Iterable<Buffer> {
  for (let at = 0; at < bytes.length; at += sliceBytes) yield bytes.subarray(at, at + sliceBytes);
}

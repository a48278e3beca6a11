/** Reads the body of a request as JSON. */
import { isUtf8 } from "node:buffer";
import type { IncomingMessage } from "node:http";
import { setImmediate as afterPoll } from "node:timers/promises";

import { notDone, type QuorateError } from "../core/errors.ts";
import { parseJson } from "../core/json-text.ts";
import { limits } from "../core/limits.ts";
import { HttpError } from "./problem.ts";

/** A body of this size is always read, so that stalled uploads don't block ordinary writes. */
const smallBytesMax = 65_536;
/** Total size of the request bodies that are still arriving in this process. */
let unfinishedBytes = 0;

export function readBody(request: IncomingMessage, mayBeAbsent: boolean): Buffer | Promise<Buffer> {
  if (mayBeAbsent && isAbsent(request)) return Buffer.alloc(0);
  // A page of another origin can send a form or plain text without a CORS preflight, but not JSON.
  if (!/^application\/json\s*(?:;|$)/i.test(request.headers["content-type"] ?? "")) {
    const hint = "Send Content-Type: application/json. With curl, --json does that.";
    throw new HttpError("BAD_TYPE", "The content type is not JSON.", hint);
  }
  // Without a length, `read` returns only the first piece.
  if (request.complete && request.readableLength <= limits.batchBytesMax)
    return (request.read(request.readableLength) as Buffer | null) ?? Buffer.alloc(0);
  return readPieces(request);
}

function isAbsent({ headers }: IncomingMessage): boolean {
  const { "content-type": type, "content-length": length = "0", "transfer-encoding": coding } = headers;
  return type === undefined && length === "0" && coding === undefined;
}

async function readPieces(request: IncomingMessage): Promise<Buffer> {
  const pieces: Buffer[] = [];
  let length = 0;
  try {
    await new Promise((resolve, reject) => {
      const take = (piece: Buffer): void => {
        length += piece.length;
        unfinishedBytes += piece.length;
        const error = sizeError(length);
        if (error === undefined) return void pieces.push(piece);
        // Destroying the request would close the connection before the client gets the error.
        request.off("data", take);
        reject(error);
      };
      request.on("data", take).on("error", reject).on("end", resolve);
    });
    // Leave the event loop's poll phase. The caller's `nextPoll` then waits for a new one, which shows whether the client has gone.
    await afterPoll();
    return pieces.length === 1 ? pieces[0]! : Buffer.concat(pieces);
  } finally {
    unfinishedBytes -= length;
    pieces.length = 0;
  }
}

function sizeError(length: number): QuorateError | undefined {
  if (length > limits.batchBytesMax) {
    const hint = "Store large data elsewhere, and its name here.";
    return notDone("TOO_LARGE", `The body has more than ${limits.batchBytesMax} bytes.`, hint);
  }
  if (length <= smallBytesMax || unfinishedBytes <= limits.httpBodiesBytesMax) return undefined;
  return notDone(
    "OVERLOADED",
    "Too many large bodies are arriving at once.",
    "Try again, with fewer at a time.",
  );
}

/** For a write that takes no body. We must not ignore one: a client that sends its `ttl` there would rely on it. */
export function checkNoBody(bytes: Buffer): void {
  if (bytes.length === 0 || ["{}", "null"].includes(bytes.toString().replaceAll(/\s/g, ""))) return;
  throw new HttpError(
    "BAD_REQUEST",
    "This request takes no body.",
    "Give its options in the query, like ?ttl=5m.",
  );
}

export function parseBody(bytes: Buffer): unknown {
  if (!isUtf8(bytes)) throw new HttpError("BAD_REQUEST", "The body is not UTF-8.", "Encode it as UTF-8.");
  try {
    // Files that were saved on Windows may begin with a byte order mark.
    return parseJson(bytes.toString().replace(/^\uFEFF/, ""));
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw new HttpError(
      "BAD_REQUEST",
      `The body is not JSON: ${error.message}.`,
      bytes.length === 0 ? "Send a body, at least {}." : 'A text needs quotes: "v42".',
    );
  }
}

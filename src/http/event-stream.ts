/** Server-sent events, for as long as the client reads them. */
import { once } from "node:events";
import type { ServerResponse } from "node:http";

import { Timer } from "../platform/timer.ts";
import { problemOf } from "./problem.ts";
import type { Event } from "./route.ts";
import { sliceBytes, slicesOf } from "./send.ts";

/** Heartbeats keep proxies from closing an idle connection, and reveal a client that is gone. */
const beatMs = 15_000;
/** A client is disconnected if its socket takes no slice for this long. It can resume after its last event. */
const unreadMsMax = 30_000;
const progressMs = 500;

/** Sends ids without data while a stream is quiet. Otherwise it would resume at an index whose history is gone. */
export class ProgressSender {
  /** The index in the last id that the client was sent. */
  #sent = -1;
  readonly #mark: string;
  readonly #response: ServerResponse;
  #from = 0;
  #isScheduled = false;

  constructor(response: ServerResponse, mark: string) {
    this.#response = response;
    this.#mark = mark;
  }

  /** Notes that the client is sent this index, and returns its id. */
  sending(index: number): string {
    this.#sent = index;
    return `${index}-${this.#mark}`;
  }

  readonly reached = (from: number): void => {
    this.#from = from;
    if (from <= this.#sent || this.#isScheduled) return;
    this.#isScheduled = true;
    setTimeout(() => this.#send(), progressMs).unref();
  };

  #send(): void {
    this.#isScheduled = false;
    if (this.#from <= this.#sent || this.#response.writableEnded || this.#response.writableNeedDrain) return;
    this.#response.write(`id: ${this.sending(this.#from)}\n\n`);
  }
}

/** `signal` aborts when the client has gone. `check` runs first and at each heartbeat, and throws if no more events can come. */
export async function sendEvents(
  response: ServerResponse,
  events: AsyncIterable<Event>,
  signal: AbortSignal,
  progress: ProgressSender,
  check: () => void,
): Promise<void> {
  check();
  response.writeHead(200, {
    "content-type": "text/event-stream",
    "cache-control": "no-store",
    // Otherwise nginx holds events back, and we would renew a lock whose client never hears of it.
    "x-accel-buffering": "no",
  });
  // The client takes a response to HEAD for complete, and its next request would wait behind the stream for ever.
  if (response.req.method === "HEAD") return void response.end();
  response.flushHeaders();
  const fail = (error: unknown): void => {
    clearInterval(beat);
    if (response.writableNeedDrain) response.destroy();
    else if (!response.writableEnded)
      response.end(`event: problem\ndata: ${JSON.stringify(problemOf(error))}\n\n`);
  };
  const beat = setInterval(() => {
    try {
      check();
      if (!response.writableNeedDrain) response.write(":\n\n");
    } catch (error) {
      fail(error);
    }
  }, beatMs);
  try {
    for await (const { event, id, data } of events) {
      if (response.writableEnded) return;
      const idText = typeof id === "number" ? progress.sending(id) : id;
      const writing = writeEvent(response, line("event", event) + line("id", idText), data, signal);
      if (writing !== undefined) await writing;
    }
    response.end();
  } catch (error) {
    fail(error);
  } finally {
    clearInterval(beat);
  }
}

/** Returns a promise if the client must read first. The text is made here, because the caller would keep it until the next event. */
function writeEvent(
  response: ServerResponse,
  head: string,
  data: unknown,
  signal: AbortSignal,
): Promise<void> | undefined {
  const text = `${head}${line("data", JSON.stringify(data))}\n`;
  if (text.length > sliceBytes) return writeInSlices(response, Buffer.from(text), signal);
  return response.write(text) ? undefined : drained(response, signal);
}

/** With one time limit for a whole large event, a slow client would be cut off in it again and again. */
async function writeInSlices(response: ServerResponse, bytes: Buffer, signal: AbortSignal): Promise<void> {
  for (const slice of slicesOf(bytes))
    // oxlint-disable-next-line no-await-in-loop -- in order
    if (!response.write(slice)) await drained(response, signal);
}

async function drained(response: ServerResponse, signal: AbortSignal): Promise<void> {
  const timer = new Timer(unreadMsMax, () => response.destroy());
  await once(response, "drain", { signal }).finally(() => timer.clear());
}

function line(field: string, value: string | undefined): string {
  return value === undefined ? "" : `${field}: ${value}\n`;
}

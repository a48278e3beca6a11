/** Goal: a stream lasts as long as its client reads. Method: a response that takes a write only when the test says so, on a fake clock. */
import type { ServerResponse } from "node:http";
import { Readable, Writable } from "node:stream";
import { expect, test, vi } from "vitest";

import { holdTimers, turns } from "../net/test-timers.ts";
import { ProgressSender, sendEvents } from "./event-stream.ts";

/** Characters of four bytes lie across the slices' ends. */
const data = "😀".repeat(100_000);

function slowStream() {
  holdTimers();
  const pieces: Buffer[] = [];
  const waiting: (() => void)[] = [];
  const socket = new Writable({
    write(piece: Buffer, _, done) {
      pieces.push(piece);
      waiting.push(done);
    },
  });
  const http = { req: { method: "GET" }, writeHead: () => {}, flushHeaders: () => {} };
  const response = Object.assign(socket, http) as unknown as ServerResponse;
  const gone = new AbortController();
  socket.once("close", () => gone.abort());
  const progress = new ProgressSender(response, "mark");
  const sent = sendEvents(response, Readable.from([{ data }]), gone.signal, progress, () => {});
  return { socket, pieces, waiting, sent };
}

test("a slow client gets a large event whole, without heartbeats in it", async () => {
  const { socket, pieces, waiting, sent } = slowStream();
  while (!socket.writableEnded) {
    await turns(() => waiting.length > 0);
    // A link of 4 KB/s.
    vi.advanceTimersByTime(pieces.at(-1)!.length / 4);
    expect(socket.destroyed).toBe(false);
    waiting.shift()!();
    await new Promise(setImmediate);
  }
  await sent;
  expect(Buffer.concat(pieces).toString()).toBe(`data: "${data}"\n\n`);
  expect(vi.getTimerCount()).toBe(0);
});

test("a client that takes nothing for 30 s is disconnected", async () => {
  const { socket, waiting, sent } = slowStream();
  await turns(() => waiting.length > 0);
  vi.advanceTimersByTime(29_999);
  expect(socket.destroyed).toBe(false);
  vi.advanceTimersByTime(1);
  await sent;
  expect(socket.destroyed).toBe(true);
});

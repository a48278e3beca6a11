/** Refuses a connection without Node's HTTP server, which may not be loaded. */
import type { Duplex } from "node:stream";
import type { Problem } from "./problem.ts";

const phrases: Readonly<Record<number, string>> = {
  400: "Bad Request",
  408: "Request Timeout",
  429: "Too Many Requests",
  503: "Service Unavailable",
};

/** Answers without waiting for the request, and closes the connection. */
export function turnAway(socket: Duplex, problem: Problem): void {
  const { status, retryAfterMs } = problem;
  const body = `${JSON.stringify(problem)}\n`;
  const head = [
    `HTTP/1.1 ${status} ${phrases[status] ?? ""}`,
    ...(retryAfterMs === undefined ? [] : [`retry-after: ${Math.ceil(retryAfterMs / 1000)}`]),
    "connection: close",
    "content-type: application/problem+json",
    `content-length: ${Buffer.byteLength(body)}`,
  ];
  if (socket.writable) socket.end(`${head.join("\r\n")}\r\n\r\n${body}`, () => socket.destroy());
  else socket.destroy();
}

/** Requests as bytes: what no HTTP client would send. */
import { connect } from "node:net";

export interface RawAnswer {
  readonly status: number;
  readonly body: string;
}

/** Resolves to undefined if the connection ends without an answer. `leavesAfterMs`: the client hangs up then. */
export function rawRequest(
  port: number,
  bytes: string | Uint8Array,
  leavesAfterMs = 20_000,
): Promise<RawAnswer | undefined> {
  return new Promise((resolve) => {
    const pieces: Buffer[] = [];
    const socket = connect(port, "127.0.0.1", () => socket.write(bytes));
    const timer = setTimeout(() => socket.destroy(), leavesAfterMs);
    socket.on("data", (piece: Buffer) => pieces.push(piece));
    // Only the bytes received before an error matter.
    socket.on("error", () => {});
    socket.on("close", () => {
      clearTimeout(timer);
      const [head = "", ...body] = Buffer.concat(pieces)
        .toString()
        .replace("HTTP/1.1 100 Continue\r\n\r\n", "")
        .split("\r\n\r\n");
      const status = Number(/^HTTP\/1\.1 (\d{3})/.exec(head)?.[1]);
      resolve(head === "" ? undefined : { status, body: body.join("\r\n\r\n") });
    });
  });
}

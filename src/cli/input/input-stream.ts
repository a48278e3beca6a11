/** Reads files that may be pipes, like `<(generate)` and `/dev/stdin`. */
import { constants, createReadStream, openSync, statSync } from "node:fs";
import { Socket } from "node:net";
import type { Readable } from "node:stream";

import { limits } from "../../core/limits.ts";
import { tooLong } from "./text-lines.ts";

/** Node reads a file in a thread, and can't exit while that waits for a silent pipe. So we poll pipes, where that is reliable. */
export function fileStream(path: string): Readable {
  const about = process.platform === "linux" ? statSync(path) : undefined;
  // Node gives its children sockets as pipes.
  if (about === undefined || !(about.isFIFO() || about.isSocket())) return createReadStream(path);
  // Don't open a pipe again that we have inherited: if its writer has gone before, we would never hear of its end.
  const [, inherited] = /^\/dev\/fd\/(\d+)$/.exec(path === "/dev/stdin" ? "/dev/fd/0" : path) ?? [];
  if (inherited === "0") return process.stdin;
  const fd =
    inherited === undefined ? openSync(path, constants.O_RDONLY | constants.O_NONBLOCK) : Number(inherited);
  return new Socket({ fd, writable: false });
}

/** `-` is stdin. Rejects with `TOO_LARGE` and file errors. */
export async function wholeFile(path: string): Promise<Uint8Array> {
  return path === "-" ? wholeStream(process.stdin, "stdin") : wholeStream(fileStream(path), path);
}

export async function wholeStream(stream: AsyncIterable<Uint8Array>, name: string): Promise<Uint8Array> {
  const pieces: Uint8Array[] = [];
  let size = 0;
  for await (const piece of stream) {
    size += piece.length;
    if (size > limits.decisionFileBytesMax) throw tooLong(name);
    pieces.push(piece);
  }
  return Buffer.concat(pieces, size);
}

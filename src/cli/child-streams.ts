/**
 * Standard streams for a program that we run, and our own output while it runs.
 *
 * Node's "pipes" are sockets, which Linux can't open by name: `tee /dev/stdout` and `cat /dev/stdin` would fail. So we use a
 * real pipe and a file. Undefined means that this is not needed or not possible.
 */
import { execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { constants, existsSync, openSync, rmSync, write, writeFileSync } from "node:fs";
import { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Writable } from "node:stream";

import { dieOfSignal } from "./interrupts.ts";

export type Output = typeof process.stdout | typeof process.stderr;

/** The descriptor of a file with this text. Not a named pipe, because opening that again would wait for a writer. */
export function inputFile(text: string): number | undefined {
  return withTemporaryPath((path) => {
    writeFileSync(path, text, { mode: 0o600, flag: "wx" });
    return openSync(path, "r");
  });
}

export function outputPipe(): { readonly reader: Socket; readonly writer: number } | undefined {
  return withTemporaryPath((path) => {
    execFileSync("mkfifo", ["-m", "600", path], { stdio: "ignore" });
    const fd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
    return { writer: openSync(path, constants.O_WRONLY), reader: new Socket({ fd, writable: false }) };
  });
}

/**
 * Writes to `output` from another thread, and drops what it can't write. A terminal blocks its writer, and so does a pipe that a
 * program has inherited. A slow reader must not hold up our renewals.
 */
export function relayTo(output: Output): Writable {
  return new Writable({
    write(chunk: Buffer, _, done) {
      // Node waits for a full pipe that does not block, and reports errors.
      const writeRest = (size: number): void => void output.write(chunk.subarray(size), () => done());
      // Only Node converts text for the console of Windows.
      if (process.platform === "win32") return writeRest(0);
      process.on("exit", dieOfSignal);
      write(output.fd, chunk, (error, size) => {
        process.off("exit", dieOfSignal);
        if (error !== null) writeRest(0);
        else if (size < chunk.length) writeRest(size);
        else done();
      });
    },
  });
}

/**
 * Node makes a pipe non-blocking for all who share it. The command of another `quorate` would then fail with EAGAIN whenever the
 * pipe is full, for as long as we wait. Starting a program undoes that, too.
 */
export function makeOutputBlocking(): void {
  for (const stream of [process.stdout, process.stderr])
    (Reflect.get(stream, "_handle") as { setBlocking?(is: true): void } | undefined)?.setBlocking?.(true);
}

function withTemporaryPath<T>(open: (path: string) => T): T | undefined {
  if (process.platform !== "linux") return undefined;
  const path = join(tmpdir(), `quorate-${randomUUID()}`);
  try {
    return open(path);
  } catch {
    return undefined;
  } finally {
    if (existsSync(path)) rmSync(path);
  }
}

/**
 * Notes when this process reads or writes a socket, writes a file, and begins or ends a sync. All processes of a machine share
 * the clock. An agent loads it with `--import`, and leaves its marks in the file that the query of that address names.
 */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { Socket } from "node:net";

/** A flat list of pairs: a name, then its time in microseconds. @type {(string | number)[]} */
export const marks = [];

/** @param {string} name */
export function mark(name) {
  marks.push(name, Number(process.hrtime.bigint()) / 1000);
}

/** @type {(() => void)[]} */
const restorers = [];

/** Ends the marks, so that they don't burden what this process measures next. */
export function stopMarking() {
  for (const restore of restorers.splice(0)) restore();
}

/** @param {object} owner @param {string} method @param {(args: unknown[]) => void} note */
function before(owner, method, note) {
  const original = /** @type {(...args: unknown[]) => unknown} */ (Reflect.get(owner, method));
  /** @this {unknown} @param {unknown[]} args */
  function noted(...args) {
    note(args);
    return original.apply(this, args);
  }
  Reflect.set(owner, method, noted);
  restorers.push(() => Reflect.set(owner, method, original));
}

const file = new URL(import.meta.url).searchParams.get("file");
const side = file === null ? "client" : "agent";
const [reads, writes] = [`${side} reads`, `${side} writes`];
before(Socket.prototype, "push", () => mark(reads));
before(Socket.prototype, "write", () => mark(writes));
if (file !== null) {
  before(fs, "writeSync", () => mark("block"));
  before(fs, "fdatasync", (args) => {
    mark("sync");
    const done = /** @type {(error: unknown) => void} */ (args[1]);
    args[1] = (/** @type {unknown} */ error) => {
      mark("synced");
      done(error);
    };
  });
  syncBuiltinESMExports();
  process.on("exit", () => fs.writeFileSync(file, JSON.stringify(marks)));
}

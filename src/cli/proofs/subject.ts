/** Parses the subject of a statement. */
import { createHash } from "node:crypto";
import { basename } from "node:path";
import { finished } from "node:stream/promises";

import type { Subject } from "../../attestation/dsse.ts";
import { fileStream } from "../input/input-stream.ts";
import { unlessInterrupted } from "../interrupts.ts";

/** A file, or a hash: bare, after `sha256:`, or as a line of `sha256sum`. */
export async function subjectOf(given: string, interrupts: AbortSignal): Promise<Subject> {
  const [, sha256, name] = /^\s*(?:sha256[:=-])?([0-9a-f]{64})(?:\s+\*?(.*?))?\s*$/i.exec(given) ?? [];
  if (sha256 !== undefined) return { name: name || "_", sha256: sha256.toLowerCase() };
  const hash = createHash("sha256");
  const reading = fileStream(given).on("data", (piece: Uint8Array) => hash.update(piece));
  await unlessInterrupted(interrupts, finished(reading));
  return { name: basename(given), sha256: hash.digest("hex") };
}

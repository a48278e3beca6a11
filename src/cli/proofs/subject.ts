/** Parses the subject of a statement. */
import { createHash } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { basename } from "node:path";
import { finished } from "node:stream/promises";

import type { Subject } from "../../attestation/dsse.ts";
import { usageFailure } from "../failure.ts";
import { fileStream } from "../input/input-stream.ts";
import { shownText } from "../input/values.ts";
import { unlessInterrupted } from "../interrupts.ts";

/** A file, or a hash: bare, after `sha256:`, or as a line of `sha256sum`. */
export async function subjectOf(given: string, interrupts: AbortSignal): Promise<Subject> {
  const [, digits, name] = /^\s*(?:sha256[:=-])?([0-9a-f]{64})(?:\s+\*?(.*?))?\s*$/i.exec(given) ?? [];
  if (digits === undefined) return { name: basename(given), sha256: await hashOf(given, interrupts) };
  const sha256 = digits.toLowerCase();
  // Stores of images and models name files by their hashes. A damaged file must not pass for its name.
  if (existsSync(given) && statSync(given).isFile() && (await hashOf(given, interrupts)) !== sha256)
    throw usageFailure(
      `${shownText(given)} is a hash, and also a file here that has another hash.`,
      "For the file, put ./ before its name. For the hash, run this in another folder.",
    );
  return { name: name || "_", sha256 };
}

async function hashOf(file: string, interrupts: AbortSignal): Promise<string> {
  const hash = createHash("sha256");
  const reading = fileStream(file).on("data", (piece: Uint8Array) => hash.update(piece));
  await unlessInterrupted(interrupts, finished(reading));
  return hash.digest("hex");
}

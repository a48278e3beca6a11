/** Stores proofs that members of a group lied, one file for each. They outlive the agent's process. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { decodeText } from "../core/text.ts";
import { makeFolderDurably, writeFileDurably } from "./durable-file.ts";

interface Proof {
  readonly accused: string;
  readonly bytes: Uint8Array;
}

const folderName = "evidence";
const suffix = ".json";

/** Returns the file's path. An existing proof against that member is kept. */
export function keepEvidence(dataFolder: string, group: string, { accused, bytes }: Proof): string {
  const folder = join(dataFolder, folderName);
  const usual = join(folder, `${group}-${accused}${suffix}`);
  // Names may contain hyphens, but no plus: the usual file may be about a member of another group.
  const isTaken = existsSync(usual) && !readFileSync(usual, "utf8").includes(`"accused": "${accused}"`);
  const path = isTaken ? join(folder, `${group}+${accused}${suffix}`) : usual;
  if (existsSync(path)) return path;
  makeFolderDurably(folder, 0o755);
  writeFileDurably(path, decodeText(bytes), 0o644);
  return path;
}

/** The proofs in an agent's data folder. */
export function evidenceFilesIn(dataFolder: string): readonly string[] {
  const folder = join(dataFolder, folderName);
  if (!existsSync(folder)) return [];
  return readdirSync(folder)
    .filter((name) => name.endsWith(suffix))
    .toSorted()
    .map((name) => join(folder, name));
}

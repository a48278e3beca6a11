/** Finds the members' public keys, with which certificates and evidence are verified offline. */
import { existsSync, readFileSync } from "node:fs";
import type { Command } from "commander";

import { MalformedError } from "../../core/errors.ts";
import { decodeSigners } from "../../proofs/roster.ts";
import { findDataFolder } from "../../client/find-socket.ts";
import { clusterFileIn, dataFoldersIn } from "../cluster/cluster-folder.ts";
import { type CommandFailure, refusal, usageFailure } from "../failure.ts";

export interface MembersOptions {
  readonly members?: string;
}

export function withMembers(command: Command): Command {
  return command
    .option(
      "--members <cluster.json>",
      "file with the members and their keys, from a trusted source (default: that of QUORATE_DATA, or the nearest .quorate)",
    )
    .option("--offline", "accepted for clarity: this never asks any agent");
}

/** Windows PowerShell writes UTF-16 with `>`. */
export function readAsUtf8(path: string): Buffer {
  const bytes = readFileSync(path);
  return bytes[0] === 0xff && bytes[1] === 0xfe ? Buffer.from(bytes.toString("utf16le")) : bytes;
}

/** The named file, or that of the nearest agent. Throws if there is none, or if it has no keys. */
export function membersFor(named: string | undefined): Uint8Array {
  const folder = named === undefined ? findDataFolder() : undefined;
  const path = named ?? membersFileNear(folder);
  if (path === undefined) {
    const hint = "Name their cluster.json with --members. Get it from a source that you trust.";
    throw folder !== undefined && dataFoldersIn(folder).length > 0
      ? refusal("ENOENT", "The members are unknown: no agent here has a cluster.json.", hint)
      : usageFailure("The members are unknown: there is no agent's data here.", hint);
  }
  const bytes = readAsUtf8(path);
  try {
    decodeSigners(bytes);
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
    throw refusal(
      "NO_KEYS",
      `${path} does not have the members' keys: ${error.message}.`,
      "Name the cluster.json of a pbft cluster: only its members sign their decisions. For other certificates, use `quorate attest keys`.",
    );
  }
  return bytes;
}

/** The first `cluster.json` in a folder of `up`, or in a single agent's folder. A folder of `Agent.init` has none. */
export function membersFileNear(folder: string | undefined): string | undefined {
  return folder === undefined ? undefined : dataFoldersIn(folder).map(clusterFileIn).find(existsSync);
}

/** For a certificate or evidence that does not hold. */
export function invalidProof(what: string, why: string, toDo: string): CommandFailure {
  return refusal("PROVES_NOTHING", `${what} proves nothing: ${why}.`, toDo);
}

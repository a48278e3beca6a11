/** A folder of keys: one file per agent and client, and one for the authority that signed them. */
import { X509Certificate } from "node:crypto";
import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { isIPv6, SocketAddress } from "node:net";
import { dirname, join } from "node:path";

import { isPresent } from "../../files/access.ts";
import {
  createFileIfAbsent,
  draftOf,
  finalNameOf,
  isAbandoned,
  makeFolderDurably,
  refuseExisting,
  removeDraft,
  renameDurably,
  renameNew,
  replaceFileDurably,
  syncFolder,
  writeFileDurably,
  writeSynced,
} from "../../files/durable-file.ts";
import { Authority } from "../../net/tls/authority.ts";
import {
  authoritiesIn,
  Credentials,
  credentialsFileName,
  howToReplaceAuthority,
  type Party,
} from "../../net/tls/credentials.ts";
import { type CommandFailure, refusal, usageFailure, withHint } from "../failure.ts";
import { compareNames } from "../../platform/name-order.ts";
import { dayMs } from "../../core/time-text.ts";

export interface KeyFile extends Party {
  readonly file: string;
  /** The last day on which it is valid. */
  readonly until: string;
}

export interface KeyRequest {
  readonly names: readonly string[];
  readonly isAgent: boolean;
  /** Validity; undefined: as long as the authority's. */
  readonly days?: number | undefined;
  /** A file with certificates of further authorities to trust, for moving from one authority to another. */
  readonly alsoTrusted?: string | undefined;
  /** Host names and IP addresses at which clients reach the agent of this name. */
  readonly hostsOf?: ((name: string) => readonly string[]) | undefined;
  /** Replaces existing keys. */
  readonly replace?: boolean | undefined;
}

export interface NewKeys {
  readonly files: readonly KeyFile[];
  /** The file of the authority, if it was created, too. */
  readonly newAuthority: string | undefined;
  /** The replaced files that trusted an authority which they no longer do. */
  readonly narrowedFiles: readonly string[];
  /** No key lasts longer than the authority. */
  readonly authorityDaysLeft: number;
}

const authorityName = "authority";

/**
 * Rejects with `DATA_EXISTS` if such a key exists, `DATA_MISSING` if the authority is missing, and `BAD_OPTION` if it has expired. Then
 * nothing is changed.
 */
export async function makeKeys(
  folder: string,
  { names, isAgent, days, alsoTrusted, hostsOf, replace }: KeyRequest,
): Promise<NewKeys> {
  for (const name of names) {
    // Some disks ignore the case of file names.
    if (name.toLowerCase() === authorityName) {
      throw usageFailure(`${name} is reserved for the authority that signs keys.`, "Choose another name.");
    }
    if (replace !== true) refuseExisting(pathOf(folder, name));
    else requireSameParty(pathOf(folder, name), { name, isAgent });
  }
  const others = alsoTrusted === undefined ? [] : authoritiesIn(alsoTrusted);
  if (others.length === 0 && alsoTrusted !== undefined) {
    throw refusal(
      "BAD_OPTION",
      `${alsoTrusted} has no certificate of an authority.`,
      "Name a file with one, like authority.pem.",
    );
  }
  const isNew = await createMissingAuthority(folder);
  const authority = await Authority.read(readFileSync(pathOf(folder, authorityName), "utf8"));
  const authorityDaysLeft = (authority.endsAtMs - Date.now()) / dayMs;
  if (authorityDaysLeft < 0) {
    throw refusal(
      "BAD_OPTION",
      `The authority in ${pathOf(folder, authorityName)} has expired, and so have all keys that it signs.`,
      howToReplaceAuthority,
    );
  }
  const trusted = [...new Set([authority.certificate, ...others])];
  const publicFile = publicFileIn(folder);
  const keyFiles = names.map((name) => pathOf(folder, name));
  const narrowedFiles = [...keyFiles, publicFile].filter((path) => trustsBeyond(path, trusted));
  const endsAtMs = days === undefined ? authority.endsAtMs : Date.now() + days * dayMs;
  // While one authority replaces another, the keys in use lie beside the other one.
  const folders = alsoTrusted === undefined ? [folder] : [folder, dirname(alsoTrusted)];
  try {
    for (const name of names) {
      const given = hostsOf?.(name) ?? [];
      const hosts = given.length > 0 ? given : folders.flatMap((one) => hostsIn(pathOf(one, name)));
      // oxlint-disable-next-line no-await-in-loop -- one file after the other
      const pem = await authority.issue({ name, isAgent }, endsAtMs, trusted.slice(1), hosts);
      writeSynced(draftOf(pathOf(folder, name)), pem, 0o600);
    }
    const files = describeDrafts(folder, names);
    // Public: curl and clients with a token verify the agents with it.
    replaceFileDurably(publicFile, trusted.join(""), 0o644);
    // The keys get their names last: after a full disk, one finished key would make us refuse the same command.
    if (replace === true) for (const path of new Set(keyFiles)) renameDurably(draftOf(path), path);
    else nameAllOrNone(folder, new Set(keyFiles));
    removeAbandonedDrafts(folder);
    const newAuthority = isNew ? pathOf(folder, authorityName) : undefined;
    return { files, newAuthority, narrowedFiles, authorityDaysLeft };
  } finally {
    for (const path of keyFiles) removeDraft(draftOf(path));
  }
}

/** Gives the drafts their names. Throws `DATA_EXISTS` if another command has taken one meanwhile. */
function nameAllOrNone(folder: string, paths: ReadonlySet<string>): void {
  const named: string[] = [];
  try {
    // In one order for all commands, so that one of two wins.
    for (const path of [...paths].toSorted()) {
      renameNew(draftOf(path), path);
      named.push(path);
    }
  } catch (error) {
    for (const path of named) rmSync(path);
    throw error;
  }
  syncFolder(folder);
}

/** The drafts of a killed command hold valid keys. */
function removeAbandonedDrafts(folder: string): void {
  const drafts = readdirSync(folder).filter((name) => finalNameOf(name)?.endsWith(".pem") === true);
  for (const draft of drafts.map((name) => join(folder, name))) if (isAbandoned(draft)) removeDraft(draft);
}

/** Throws if drafts share a file: on a disk that ignores case, that for `alice` replaces that for `Alice`, who would get alice's rights. */
function describeDrafts(folder: string, names: readonly string[]): readonly KeyFile[] {
  return names.map((name) => {
    const file = pathOf(folder, name);
    const draft = describe(draftOf(file));
    if (draft.name === name) return { ...draft, file };
    throw sharedFile(name, draft.name);
  });
}

function sharedFile(name: string, other: string): CommandFailure {
  return usageFailure(
    `${name} and ${other} would share one file, because this disk ignores case.`,
    "Choose names that differ in more than case.",
  );
}

function publicFileIn(folder: string): string {
  return join(folder, `${authorityName}.crt`);
}

/**
 * Creates keys for the agents that have none in the folder. They trust the authorities that the folder trusts. Undefined if all have
 * keys: then the authority may be elsewhere.
 */
export async function makeMissingKeys(
  folder: string,
  agents: readonly string[],
  hostsOf?: KeyRequest["hostsOf"],
): Promise<NewKeys | undefined> {
  const names = agents.filter((name) => !existsSync(pathOf(folder, name)));
  if (names.length === 0) return undefined;
  return makeKeys(folder, {
    hostsOf,
    alsoTrusted: trustsBeyond(publicFileIn(folder), []) ? publicFileIn(folder) : undefined,
    names,
    isAgent: true,
  });
}

/** Copies an agent's keys into its data folder, where it looks for them. Throws `BAD_OPTION` if they have expired. */
export function copyKeys({ path, party, daysLeft }: Credentials, dataFolder: string): void {
  if (daysLeft < 0) {
    throw refusal(
      "BAD_OPTION",
      `The certificate in ${path} has expired.`,
      `Make another one: quorate keys ${party.name} --force`,
    );
  }
  writeFileDurably(join(dataFolder, credentialsFileName), readFileSync(path, "utf8"), 0o600);
}

/** All keys except the authority's. Throws `DATA_MISSING` if there are none. */
export function keysIn(folder: string): readonly KeyFile[] {
  const names = namesIn(folder);
  if (names.length > 0) return names.map((name) => describe(pathOf(folder, name)));
  throw refusal(
    "DATA_MISSING",
    `There are no TLS keys in ${folder}.`,
    "Create some: quorate keys a b c. For the keys of the map: quorate list",
  );
}

/** Creates the authority of a folder without keys. False if it has one, also if another command was faster. */
async function createMissingAuthority(folder: string): Promise<boolean> {
  const path = pathOf(folder, authorityName);
  // In this order, because another command creates the authority first and its keys afterwards.
  const hasKeys = namesIn(folder).length > 0;
  if (existsSync(path)) return false;
  if (hasKeys) {
    throw refusal(
      "DATA_MISSING",
      `There are keys in ${folder}, but no ${authorityName}.pem, which signed them.`,
      "Put it there, or name another folder: keys of different authorities don't trust each other.",
    );
  }
  const authority = await Authority.make();
  makeFolderDurably(folder, 0o700);
  // Keys must not be committed to a repository. We leave a folder with other files alone.
  if (readdirSync(folder).every((name) => finalNameOf(name) === ".gitignore"))
    replaceFileDurably(join(folder, ".gitignore"), "*\n", 0o644);
  return createFileIfAbsent(path, authority.pem, 0o600);
}

/** Keeps a forgotten `--client` from turning a client's keys into an agent's, and `alice` from replacing `Alice`. */
function requireSameParty(path: string, { name, isAgent }: Party): void {
  if (!existsSync(path)) return;
  let party: Credentials["party"];
  try {
    ({ party } = new Credentials(path));
  } catch (error) {
    throw withHint(error, () => "To replace these keys, delete the file and repeat the command.");
  }
  if (party.name !== name && party.name.toLowerCase() === name.toLowerCase())
    throw sharedFile(name, party.name);
  if (party.isAgent === isAgent) return;
  throw usageFailure(
    `${path} has the keys of ${party.isAgent ? "an agent" : "a client"}.`,
    party.isAgent ? "Leave out --client." : "Add --client.",
  );
}

function trustsBeyond(path: string, trusted: readonly string[]): boolean {
  try {
    return authoritiesIn(path).some((certificate) => !trusted.includes(certificate));
  } catch {
    // A missing or damaged file trusts nobody.
    return false;
  }
}

/** The host names and addresses of existing keys. HTTPS clients may use any of them. */
function hostsIn(path: string): readonly string[] {
  let names: string | undefined;
  try {
    names = new X509Certificate(readFileSync(path)).subjectAltName;
  } catch {
    // A missing or damaged file names no host.
  }
  return Array.from((names ?? "").matchAll(/(?:DNS|IP Address):([\w.:*-]+)/g), ([, host = ""]) =>
    // In its short form, like those that every agent gets.
    isIPv6(host) ? new SocketAddress({ address: host, family: "ipv6" }).address : host,
  );
}

function describe(file: string): KeyFile {
  const { party, lastDay } = new Credentials(file);
  return { file, ...party, until: lastDay };
}

function namesIn(folder: string): string[] {
  if (!isPresent(folder)) return [];
  return readdirSync(folder)
    .filter((file) => file.endsWith(".pem"))
    .map((file) => file.slice(0, -".pem".length))
    .filter((name) => name !== authorityName)
    .toSorted(compareNames);
}

function pathOf(folder: string, name: string): string {
  return join(folder, `${name}.pem`);
}

/**
 * An agent's data folder: its identity, private key, journal and snapshots. Only an explicit `init` or `up` creates one. An agent
 * whose disk was wiped must not return under its old name with an empty journal, because its promises would be forgotten.
 */
import { createPrivateKey, generateKeyPairSync, randomBytes, type KeyObject } from "node:crypto";
import { mkdirSync, readFileSync, readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { notDone, type QuorateError } from "../core/errors.ts";
import { agentId, type AgentId } from "../core/ids.ts";
import { beginJournal, hasSegment, journalMissing } from "../journal/begin.ts";
import { allowed, isPresent, unusable } from "./access.ts";
import { checksum } from "../platform/checksum.ts";
import {
  checkFormat,
  corrupt,
  publicKeyFrom,
  publicKeyText,
  readJsonFile,
  writeJsonFile,
} from "./cluster-file.ts";
import { clusterIdFrom, clusterIdText, firstRulesOf, newClusterId } from "./cluster-id.ts";
import { rawPublicKey, type Signer, signerOf } from "../platform/cryptography.ts";
import { rejectCopyInUse } from "./copied-folder.ts";
import { makeFolderDurably, writeFileDurably } from "./durable-file.ts";
import { FolderLock, type OnLockChecked } from "./folder-lock.ts";
import { NewFolder } from "./new-folder.ts";
import { NodeDisk } from "./node-disk.ts";

/** `withRules`: the folder uses rules that the first release does not know, so that one must not open it. */
const formats = { first: 1, withRules: 2 } as const;
const files = {
  identity: "identity.json",
  key: "key.pem",
  journal: "journal",
  snapshots: "snapshots",
} as const;

/** An agent's identity. */
export interface Identity {
  readonly format: number;
  readonly agent: AgentId;
  readonly cluster: Uint8Array;
  readonly journal: Uint8Array;
  /** Ed25519, 32 bytes. */
  readonly publicKey: Uint8Array;
}

/** Creates the folder with a new key. Throws `DATA_EXISTS` if `path` is in use. */
export function createDataFolder(path: string, options: { agent: string; cluster?: Uint8Array }): Identity {
  const agent = agentId(options.agent);
  const folder = new NewFolder(path);
  try {
    folder.begin(0o700);
    const cluster = options.cluster ?? newClusterId();
    const identity: Identity = {
      format: firstRulesOf(cluster) > 1 ? formats.withRules : formats.first,
      agent,
      cluster,
      journal: new Uint8Array(randomBytes(16)),
      publicKey: writeNewKey(folder.draft),
    };
    beginJournalIn(join(folder.draft, files.journal), identity);
    mkdirSync(join(folder.draft, files.snapshots), { mode: 0o700 });
    writeIdentity(folder.draft, identity);
    folder.finish();
    return identity;
  } catch (error) {
    throw folder.abandon(error);
  }
}

/** Returns the public key. */
function writeNewKey(path: string): Uint8Array {
  const { privateKey, publicKey } = generateKeyPairSync("ed25519");
  writeFileDurably(
    join(path, files.key),
    privateKey.export({ type: "pkcs8", format: "pem" }).toString(),
    0o600,
  );
  return rawPublicKey(publicKey);
}

/** Gives a folder a new key. Only for the sole member of its groups: peers would reject the new key. */
export function renewKey(path: string): void {
  writeIdentity(path, { ...readIdentity(path), publicKey: writeNewKey(path) });
}

/** Creates the journal together with the folder. An agent never starts without the journal that it had. */
function beginJournalIn(path: string, identity: Identity): void {
  mkdirSync(path, { mode: 0o700 });
  using disk = new NodeDisk(path);
  beginJournal(disk, identity.journal, checksum);
}

function writeIdentity(path: string, identity: Identity): void {
  const value = {
    format: identity.format,
    agent: identity.agent,
    cluster: clusterIdText(identity.cluster),
    journal: Buffer.from(identity.journal).toString("hex"),
    publicKey: publicKeyText(identity.publicKey),
  };
  writeJsonFile(join(path, files.identity), value);
}

/** Reads the folder's identity without a lock. Throws `DATA_MISSING`, `DATA_VERSION`, `DATA_CORRUPT`. */
export function readIdentity(path: string): Identity {
  const file = join(path, files.identity);
  const value = readJsonFile(file, "agent's identity");
  const format = value["format"] === formats.first ? formats.first : formats.withRules;
  checkFormat(file, value["format"], format);
  try {
    return {
      format,
      agent: agentId(String(value["agent"])),
      cluster: clusterIdFrom(String(value["cluster"])),
      // Same format as a cluster id: 16 bytes in hexadecimal.
      journal: clusterIdFrom(String(value["journal"])),
      publicKey: publicKeyFrom(String(value["publicKey"])),
    };
  } catch (cause) {
    throw corrupt(file, cause);
  }
}

/** Assigns the folder's agent to another cluster. The caller must hold the folder's lock. */
export function moveToCluster(path: string, cluster: Uint8Array): void {
  writeIdentity(path, { ...readIdentity(path), cluster });
}

/** Prevents earlier programs from opening the folder. The caller must hold the folder's lock. */
export function rejectOlderPrograms(path: string): void {
  const identity = readIdentity(path);
  if (identity.format === formats.withRules) return;
  writeIdentity(path, { ...identity, format: formats.withRules });
}

export interface DataFolderExpectation {
  readonly agent?: string | undefined;
  readonly cluster?: Uint8Array | undefined;
  /** Its member reaches no other process, so a copy may run beside its original. */
  readonly isInProcess?: true;
}

export function journalFolderOf(path: string): string {
  return join(path, files.journal);
}

/** The snapshot folder within a data folder. It may not exist. */
export function snapshotFolderOf(path: string): string {
  return join(path, files.snapshots);
}

/** Throws `DATA_MISSING` if the folder has no journal. */
export function requireJournal(path: string): void {
  const journal = journalFolderOf(path);
  if (!isPresent(journal) || !hasSegment(allowed(journal, () => readdirSync(journal))))
    throw journalMissing(journal);
}

/** A data folder that this process has locked. */
export class DataFolder {
  readonly path: string;
  readonly identity: Identity;
  /** The folder of the journal. */
  readonly disk: NodeDisk;
  /** The folder of the snapshots. */
  readonly snapshots: NodeDisk;
  readonly #signer: Signer;
  readonly #lock: FolderLock;

  private constructor(path: string, identity: Identity, signer: Signer, lock: FolderLock) {
    this.path = path;
    this.identity = identity;
    const mayWrite = (): void => lock.requireHeld();
    const snapshots = snapshotFolderOf(path);
    // Data folders of the first version have none. If it was deleted, the groups will notice that their snapshots are missing.
    makeFolderDurably(snapshots, 0o700);
    this.snapshots = new NodeDisk(snapshots, "readAndWrite", mayWrite);
    // Last, so that unusable snapshots leave nothing open. `open` has checked the journal.
    this.disk = new NodeDisk(join(path, files.journal), "readAndWrite", mayWrite);
    this.#signer = signer;
    this.#lock = lock;
  }

  /**
   * Locks the folder for this process. Rejects with `DATA_MISSING` (also if the journal is gone), `DATA_LOCKED`,
   * `DATA_VERSION`, `DATA_CORRUPT`, and with `DATA_FOREIGN` if the folder belongs to another agent or cluster than expected.
   */
  static async open(path: string, expected: DataFolderExpectation = {}): Promise<DataFolder> {
    checkOwner(path, readIdentity(path), expected);
    requireJournal(path);
    if (expected.isInProcess !== true) await rejectCopyInUse(path);
    const lock = await FolderLock.acquire(path).catch((error: unknown) => {
      throw unusable(path, error);
    });
    try {
      // Read it again: the lock's last owner may have been a recovery, which has left the cluster.
      const identity = readIdentity(path);
      checkOwner(path, identity, expected);
      return new DataFolder(resolve(path), identity, readKey(path, identity), lock);
    } catch (error) {
      lock.release();
      throw unusable(path, error);
    }
  }

  get publicKey(): Uint8Array {
    return this.identity.publicKey;
  }

  /** An Ed25519 signature of 64 bytes. */
  sign(bytes: Uint8Array): Uint8Array {
    return this.#signer.sign(bytes);
  }

  /** Why this process has lost the folder: it was deleted or taken over. Undefined if it still holds it. */
  loss(): QuorateError | undefined {
    return this.#lock.loss();
  }

  /** Calls `onChecked` once a second, with the reason once the folder is lost. */
  watch(onChecked: OnLockChecked): void {
    this.#lock.watch(onChecked);
  }

  /** Closes all files and releases the lock. Idempotent. */
  close(): void {
    this.disk.close();
    this.snapshots.close();
    this.#lock.release();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

function checkOwner(path: string, identity: Identity, expected: DataFolderExpectation): void {
  if (expected.agent !== undefined && expected.agent !== identity.agent) {
    throw foreign(path, `to agent ${identity.agent}, not to ${expected.agent}`);
  }
  if (expected.cluster !== undefined && clusterIdText(expected.cluster) !== clusterIdText(identity.cluster)) {
    throw foreign(
      path,
      `to cluster ${clusterIdText(identity.cluster)}, not to ${clusterIdText(expected.cluster)}`,
    );
  }
}

/** Throws `DATA_CORRUPT` if the private key is gone or damaged, `DENIED` if it can't be read, `DATA_FOREIGN` if it is another's. */
export function readKey(path: string, identity: Identity): Signer {
  const file = join(path, files.key);
  let key: KeyObject;
  try {
    key = createPrivateKey(readFileSync(file));
  } catch (cause) {
    const { syscall, code } = cause as NodeJS.ErrnoException;
    throw syscall === undefined || code === "ENOENT" ? corrupt(file, cause) : unusable(file, cause);
  }
  const signer = signerOf(key);
  if (Buffer.compare(signer.publicKey, identity.publicKey) !== 0) {
    throw foreign(path, "to one key while its private key file holds another");
  }
  return signer;
}

function foreign(path: string, belongs: string): QuorateError {
  return notDone(
    "DATA_FOREIGN",
    `The data folder ${path} belongs ${belongs}.`,
    "Name the folder that was made for this agent, or make a new one with `quorate init`.",
  );
}

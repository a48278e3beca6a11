/**
 * Creates a folder from a draft, so that nobody uses it before it is complete. A missing folder is its renamed draft. An empty one is
 * filled in place: it may be a mount point, a shell's working directory, or in a parent that this user may not change.
 */
import { randomBytes } from "node:crypto";
import {
  accessSync,
  chmodSync,
  constants,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  renameSync,
  rmdirSync,
  rmSync,
  statSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";
import { badOption } from "../core/arguments.ts";
import { notDone, type QuorateError } from "../core/errors.ts";
import { shellQuoted } from "../core/shell-quoted.ts";
import { allowed, isLinkToFolder, isPresent, unusable } from "./access.ts";
import { makeFolderDurably, syncFolder } from "./durable-file.ts";

/** A draft's name while its creator checks that the folder is still empty. A rename to it fails while another draft has it. */
const claimName = ".new-claim";
/** The name of the draft that has won, while its entries move up. While it has entries, the folder is half made. */
const chosenName = ".new-chosen";

/** Whether an entry holds nobody's data: a draft, perhaps of a killed command, what a new file system has, or what the Finder leaves. */
export function isIgnored(name: string): boolean {
  return /\.new-[0-9a-f]{8}$/.test(name) || [claimName, chosenName, "lost+found", ".DS_Store"].includes(name);
}

/** Whether there is nothing at `path`, or an empty folder. */
export function isVacant(path: string): boolean {
  // Check the resolved path, which we write to: "" and "missing/.." look absent, but resolve to existing folders.
  const place = resolve(path);
  return !isPresent(place) || (statSync(place).isDirectory() && namesIn(place).length === 0);
}

/** Throws `DATA_EXISTS` or `BAD_OPTION` unless a folder can be created at `path`. */
export function requireVacant(path: string): void {
  refuseHalfMade(path);
  if (isVacant(path)) return;
  // An unset variable in a script would stand for the current folder.
  throw path === "" ? badOption("The folder's name is empty.", "Name it with --data.") : alreadyThere(path);
}

/** Throws `DATA_EXISTS` if entries of a draft have yet to move up. */
export function refuseHalfMade(path: string): void {
  const chosen = join(path, chosenName);
  if (existsSync(chosen) && namesIn(chosen).length > 0) throw halfMade(path, [...namesIn(path), chosenName]);
}

function halfMade(path: string, leftovers: readonly string[]): QuorateError {
  return notDone(
    "DATA_EXISTS",
    `${path} is half made: another command is creating it, or was interrupted.`,
    `Try again. If this stays, and you have not used the folder since, remove from it: ${leftovers.map(shellQuoted).join(" ")}`,
  );
}

/** Call `begin`, fill `draft` durably, then call `finish`. If any of that fails, throw what `abandon` returns. */
export class NewFolder {
  readonly draft: string;
  readonly #path: string;

  /** Throws `DATA_EXISTS`, `DENIED`. */
  constructor(path: string) {
    requireVacant(path);
    const place = resolve(path);
    const name = `.new-${randomBytes(4).toString("hex")}`;
    this.draft = isPresent(place) && !shouldReplace(place) ? join(place, name) : place + name;
    this.#path = path;
  }

  /** Creates the empty draft. An existing folder gets `mode`, too. */
  begin(mode?: number): void {
    const place = resolve(this.#path);
    // Don't create the target: it may be on a disk that is not mounted.
    if (lstatSync(place, { throwIfNoEntry: false })?.isSymbolicLink() === true && !isPresent(place))
      throw notDone(
        "DENIED",
        `${this.#path} is a link to ${readlinkSync(place)}, which does not exist.`,
        "Mount its disk, create that folder, or remove the link.",
      );
    makeFolderDurably(dirname(this.draft));
    mkdirSync(this.draft, { mode });
    if (mode === undefined || dirname(this.draft) !== place) return;
    // If the owner is refused, the cause is the file system.
    if (statSync(place).uid === process.geteuid?.()) chmodSync(place, mode);
    else allowed(place, () => chmodSync(place, mode));
  }

  /** Succeeds for only one of several concurrent creators. */
  finish(): void {
    const place = resolve(this.#path);
    if (dirname(this.draft) === place) this.#moveUp(place);
    else renameSync(this.draft, place);
    syncFolder(dirname(this.draft));
  }

  /** Removes the draft, and returns the error for users. */
  abandon(error: unknown): unknown {
    if (existsSync(this.draft)) rmSync(this.draft, { recursive: true, force: true });
    const { code = "", syscall } = error as NodeJS.ErrnoException;
    // Windows reports a rename onto a folder as a missing permission.
    const isRefused = code === "EPERM" && syscall === "rename" && !isVacant(this.#path);
    const isTaken = isRefused || ["ENOTEMPTY", "EEXIST"].includes(code);
    if (!isTaken || !existsSync(this.#path)) return unusable(this.#path, error);
    return isVacant(this.#path) ? halfMade(this.#path, [claimName]) : alreadyThere(this.#path);
  }

  #moveUp(place: string): void {
    const [claim, chosen] = [join(place, claimName), join(place, chosenName)];
    renameSync(this.draft, claim);
    try {
      requireVacant(this.#path);
      renameSync(claim, chosen);
    } catch (error) {
      renameSync(claim, this.draft);
      throw error;
    }
    // An agent starts only with its identity, so that moves last, once all else is durable.
    const rank = (name: string): number => (name === "identity.json" ? 1 : 0);
    for (const name of readdirSync(chosen).toSorted((a, b) => rank(a) - rank(b))) {
      syncFolder(place);
      renameSync(join(chosen, name), join(place, name));
    }
    rmdirSync(chosen);
  }
}

/**
 * Whether we replace this empty folder instead of filling it. We can't make another user's folder private, so we replace it if its parent
 * lets us. A link or mount point must stay.
 */
function shouldReplace(folder: string): boolean {
  const user = process.geteuid?.() ?? 0;
  const [own, parent] = [statSync(folder), statSync(dirname(folder))];
  if (user === 0 || own.uid === user || isLinkToFolder(folder) || own.dev !== parent.dev) return false;
  // In a sticky folder like /tmp, only owners may replace an entry.
  if ((parent.mode & 0o1000) !== 0 && parent.uid !== user) return false;
  try {
    accessSync(dirname(folder), constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

export function alreadyThere(path: string): QuorateError {
  return notDone(
    "DATA_EXISTS",
    `${path} already exists.`,
    "Start the agent in it, or name a new or empty folder. Nothing was changed.",
  );
}

function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder).filter((name) => !isIgnored(name));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw unusable(folder, error);
  }
}

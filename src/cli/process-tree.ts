/** Sends signals to a program and to the processes that it has started. */
import { type ChildProcess, spawnSync } from "node:child_process";
import { setImmediate, setTimeout as sleep } from "node:timers/promises";
import { repeatsIgnoredMs } from "./interrupts.ts";

/** How long we wait for processes that were told to end, and outlive the program. */
const endingMsMax = 10_000;
const checkIntervalMs = 100;
/** After this long, the system may have given the id of a process group to another program. */
const groupKnownMsMax = 60_000;

/** What `kill` takes: the id of a process in our own process group, or the negative id of another group. */
type Target = number;
/**
 * `own`: in the program's process group. `step`: in another group of its session, like the command of `timeout`.
 * `apart`: in another session, like a daemon, or the command of a nested `quorate`.
 */
type Place = "own" | "step" | "apart";

export class ProcessTree {
  /** The program, once it has started. */
  root: ChildProcess | undefined;
  readonly #isGroup: boolean;
  /** Whether orphans in our process group come from the program. False if a script left processes there and then ran `exec quorate`. */
  readonly #ownsOrphans: boolean;
  /** What we found for the last signal. If that ended their parents, we can't find them by ancestry any more. */
  #found = new Map<Target, Place>();
  #foundAtMs = 0;
  /** The signal that has asked the program to end. */
  #ending: NodeJS.Signals | undefined;

  /** Create it before the program starts. `isGroup`: the program has a process group of its own. */
  constructor(isGroup: boolean) {
    this.#isGroup = isGroup;
    const isLeftOver = ({ isOrphan, parent, target }: Process): boolean =>
      isOrphan || (parent === process.pid && target > 0);
    this.#ownsOrphans = !isGroup && !processes().some(isLeftOver);
  }

  /**
   * SIGKILL, SIGSTOP and SIGCONT go to all descendants. Other signals go only to the program's own group, so that it can end its
   * workers in order.
   */
  signal(how: NodeJS.Signals): void {
    if (how === "SIGTERM" || how === "SIGHUP") this.#ending = how;
    if (how === "SIGINT") this.#ending ??= how;
    const isForced = how === "SIGKILL" || how === "SIGSTOP";
    // The search takes time, and the next holder may be about to begin.
    if (isForced && this.#isGroup && this.root?.pid !== undefined) signalTo(-this.root.pid, "SIGSTOP");
    if (how !== "SIGCONT") this.#search();
    for (const [target, place] of this.#found) {
      // Those in our own process group get Ctrl-C from the terminal.
      if (how === "SIGINT" && target > 0) continue;
      if (process.platform === "win32" && (how === "SIGTERM" || how === "SIGKILL")) killTree(target);
      if (place === "own" || isForced || how === "SIGCONT") signalTo(target, how);
    }
  }

  /** For Ctrl-Z. Those in our own process group get it from the terminal, and may have to restore that first. */
  stopOtherGroups(): void {
    this.#search();
    for (const target of this.#found.keys()) if (target < 0) signalTo(target, "SIGSTOP");
  }

  /**
   * For a program that has ended. A shell dies of a signal at once, while the process that does its work may clean up, or not know of it.
   * We send no second signal, because many programs would then skip their clean-up.
   */
  async terminated(remark?: (text: string) => void): Promise<void> {
    // A signal to our whole group, like Ctrl-C, reaches both of us. But we may hear of the program's end first.
    await setImmediate();
    if (this.#ending === undefined && !this.#isGroup && this.root?.signalCode === "SIGINT")
      this.signal("SIGINT");
    if (this.#ending === undefined) return;
    const endMs = performance.now() + endingMsMax;
    const waits = "waits for processes that the command has started; a second Ctrl-C or signal kills them";
    const telling = setTimeout(() => remark?.(waits), repeatsIgnoredMs);
    // A shell's background jobs ignore SIGINT, so after that one the steps must not wait for them.
    if (this.#ending !== "SIGINT") await this.#untilGone(["own"], endMs);
    const isRecent = this.#isRecent;
    for (const [target, place] of this.#found)
      if (place === "step" && isRecent) signalTo(target, this.#ending);
    const left = await this.#untilGone(isRecent ? ["own", "step"] : ["own"], endMs);
    clearTimeout(telling);
    if (left.length > 0)
      remark?.(`stops waiting; these processes of the command still run: ${left.join(", ")}`);
  }

  /** Resolves to the ids of the processes that are left at `endMs`. */
  async #untilGone(places: readonly Place[], endMs: number): Promise<readonly number[]> {
    for (;;) {
      const left = processes().filter(({ target }) => places.includes(this.#found.get(target) ?? "apart"));
      if (left.length === 0 || performance.now() >= endMs) return left.map(({ pid }) => pid);
      await sleep(checkIntervalMs);
    }
  }

  get #isRecent(): boolean {
    return performance.now() - this.#foundAtMs < groupKnownMsMax;
  }

  /** Follows ancestry, because a group is not enough: `timeout`, for one, makes a new group for its command. */
  #search(): void {
    const { pid, exitCode, signalCode } = this.root ?? {};
    if (pid === undefined) return;
    const all = processes();
    const targets = new Map(all.map((each) => [each.pid, each.target]));
    const living = new Set(targets.values());
    const found = new Map(
      [...this.#found].filter(([target]) => living.has(target) && (target > 0 || this.#isRecent)),
    );
    // Others in its group may still run after it has ended.
    if (this.#isGroup) found.set(-pid, "own");
    else if (exitCode === null && signalCode === null) found.set(targets.get(pid) ?? pid, "own");
    // Ctrl-C at a terminal ends a shell before we can look for its children.
    if (this.#ownsOrphans) for (const { target, isOrphan } of all) if (isOrphan) found.set(target, "own");
    // The loop also visits what it adds.
    for (const [above, place] of found) {
      for (const { parent, target, leadsSession } of all) {
        if (targets.get(parent) !== above || found.has(target)) continue;
        if (leadsSession || place === "apart") found.set(target, "apart");
        else found.set(target, target > 0 ? "own" : "step");
      }
    }
    this.#found = found;
    this.#foundAtMs = performance.now();
  }
}

interface Process {
  readonly pid: number;
  readonly parent: number;
  readonly target: Target;
  readonly leadsSession: boolean;
  /** It has lost its parent, and is in a process group that we lead. The other commands of a pipeline are children of our shell. */
  readonly isOrphan: boolean;
}

/** All except zombies. Empty without `ps`, as on Windows. */
function processes(): readonly Process[] {
  if (process.platform === "win32") return [];
  // The state shows the leader of a session as "s", except with BusyBox. macOS has no "sid".
  const names = ["pid", "ppid", "pgid", "stat", ...(process.platform === "linux" ? ["sid"] : [])];
  const columns = names.flatMap((name) => ["-o", `${name}=`]);
  // Detached, or Ctrl-Z would stop it, and we would wait for ever.
  const options = { encoding: "utf8", detached: true } as const;
  const { stdout, error } = spawnSync("ps", ["-A", ...columns], options);
  if (error !== undefined) return [];
  const rows = [...stdout.matchAll(/(\d+) +(\d+) +(\d+) +([^Z ]\S*) *(\d*)/g)];
  const [, , ownParent, ownGroup] = rows.find(([, pid]) => Number(pid) === process.pid) ?? [];
  // We would take our own group for another, and signal the shell that started us.
  if (ownGroup === undefined) return [];
  const led = new Set(rows.filter((row) => Number(row[3]) === process.pid).map(([, pid]) => pid));
  return rows.map(([, pid, parent, group, state = "", session]) => ({
    pid: Number(pid),
    parent: Number(parent),
    // To `kill`, 0 and -1 mean much more than a group.
    target: group === ownGroup || Number(group) <= 1 ? Number(pid) : -Number(group),
    leadsSession: state.includes("s") || session === pid,
    isOrphan: led.has(pid) && !led.has(parent) && parent !== ownParent,
  }));
}

/** On Windows, both signals kill at once, and only one process. So `cmd` would end, and the program that does its work would go on. */
function killTree(pid: number): void {
  const program = `${process.env["SystemRoot"]}/System32/taskkill.exe`;
  spawnSync(program, ["/pid", String(pid), "/t", "/f"], { windowsHide: true });
}

function signalTo(target: Target, how: NodeJS.Signals): void {
  try {
    process.kill(target, how);
  } catch {
    // It has already ended.
  }
}

/** Sends signals to a program and to the processes that it has started. */
import { type ChildProcess, spawnSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";

/** How long we wait for processes that were told to end, and outlive the program. */
const endingMsMax = 10_000;
const checkIntervalMs = 100;
/** After this long, the id of a process group that we have seen may be that of a stranger's. */
const groupKnownMsMax = 60_000;

/** What `kill` takes: the id of a process in our own process group, or the negative id of another group. */
type Target = number;

export class ProcessTree {
  /** The program, once it has started. */
  root: ChildProcess | undefined;
  /** The program has a process group of its own. */
  readonly isGroup: boolean;
  /**
   * What we found for the last signal. If that ended their parents, we can't find them by ancestry any more.
   * `apart`: in a session of its own, like a daemon, or the command of a nested `quorate`, which passes on what it can.
   */
  #found = new Map<Target, "near" | "apart">();
  #foundAtMs = 0;
  #wasTerminated = false;

  constructor(isGroup: boolean) {
    this.isGroup = isGroup;
  }

  signal(how: NodeJS.Signals): void {
    this.#wasTerminated ||= how === "SIGTERM" || how === "SIGHUP";
    const isForced = how === "SIGKILL" || how === "SIGSTOP";
    // The search takes time, and the next holder may be about to begin.
    if (isForced && this.isGroup && this.root?.pid !== undefined) signalTo(-this.root.pid, "SIGSTOP");
    if (how !== "SIGCONT") this.#search();
    for (const [target, place] of this.#found)
      if (place === "near" || isForced || how === "SIGCONT") signalTo(target, how);
  }

  /** For Ctrl-Z. Those in our own process group get it from the terminal, and may have to restore that first. */
  stopOtherGroups(): void {
    this.#search();
    for (const target of this.#found.keys()) if (target < 0) signalTo(target, "SIGSTOP");
  }

  /** Waits for those that got SIGTERM or SIGHUP. A shell dies of it at once, while the process that does its work may still clean up. */
  async terminated(): Promise<void> {
    const endMs = performance.now() + endingMsMax;
    const isOurs = ({ target }: Process): boolean => this.#found.get(target) === "near";
    while (this.#wasTerminated && performance.now() < endMs && processes().some(isOurs))
      await sleep(checkIntervalMs);
  }

  /** Follows ancestry, because a group is not enough: `timeout`, for one, makes a new group for its command. */
  #search(): void {
    const { pid, exitCode, signalCode } = this.root ?? {};
    if (pid === undefined) return;
    const all = processes();
    const targets = new Map(all.map((each) => [each.pid, each.target]));
    const living = new Set(targets.values());
    const isRecent = performance.now() - this.#foundAtMs < groupKnownMsMax;
    const found = new Map(
      [...this.#found].filter(([target]) => living.has(target) && (target > 0 || isRecent)),
    );
    // Others in its group may still run after it has ended.
    if (this.isGroup) found.set(-pid, "near");
    else if (exitCode === null && signalCode === null) found.set(targets.get(pid) ?? pid, "near");
    // The loop also visits what it adds.
    for (const [above, place] of found) {
      for (const { parent, target, leadsSession } of all)
        if (targets.get(parent) === above && !found.has(target))
          found.set(target, leadsSession ? "apart" : place);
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
}

/** All except zombies. Empty without `ps`, as on Windows. */
function processes(): readonly Process[] {
  if (process.platform === "win32") return [];
  const columns = ["pid", "ppid", "pgid", "stat"].flatMap((name) => ["-o", `${name}=`]);
  // Detached, or Ctrl-Z would stop it, and we would wait for ever.
  const options = { encoding: "utf8", detached: true } as const;
  const { stdout, error } = spawnSync("ps", ["-A", ...columns], options);
  if (error !== undefined) return [];
  const rows = [...stdout.matchAll(/(\d+) +(\d+) +(\d+) +([^Z ]\S*)/g)];
  const ownGroup = rows.find(([, pid]) => Number(pid) === process.pid)?.[3];
  return rows.map(([, pid, parent, group, state = ""]) => ({
    pid: Number(pid),
    parent: Number(parent),
    // To `kill`, 0 and -1 mean much more than a group.
    target: group === ownGroup || Number(group) <= 1 ? Number(pid) : -Number(group),
    leadsSession: state.includes("s"),
  }));
}

function signalTo(target: Target, how: NodeJS.Signals): void {
  try {
    process.kill(target, how);
  } catch {
    // It has already ended.
  }
}

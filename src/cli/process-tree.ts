/** Sends signals to a program and to the processes that it has started. */
import { type ChildProcess, spawnSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";

/** How long we wait for processes that were told to end, and outlive the program. */
const endingMsMax = 10_000;
const checkIntervalMs = 100;

export class ProcessTree {
  /** The program, once it has started. */
  root: ChildProcess | undefined;
  readonly #isGroup: boolean;
  /** Those that got the last signal. If it ended their parent, we can't find them by ancestry any more. */
  #signalled: readonly number[] = [];
  #wasTerminated = false;

  /** `isGroup`: the program has a process group of its own. */
  constructor(isGroup: boolean) {
    this.#isGroup = isGroup;
  }

  signal(how: NodeJS.Signals): void {
    const { pid, exitCode, signalCode } = this.root ?? {};
    if (pid === undefined) return;
    this.#wasTerminated ||= how === "SIGTERM" || how === "SIGHUP";
    // Others in its group may still run after it has ended.
    if (this.#isGroup) return signalTo(-pid, how);
    const own = exitCode === null && signalCode === null ? [pid] : [];
    this.#signalled = descendantsOf(own, this.#signalled);
    for (const each of [...own, ...this.#signalled]) signalTo(each, how);
  }

  /** Waits for those that got SIGTERM or SIGHUP. A shell dies of it at once, while the process that does its work may still clean up. */
  async terminated(): Promise<void> {
    const endMs = performance.now() + endingMsMax;
    const isOurs = ({ pid, group }: Process): boolean =>
      this.#isGroup ? group === this.root?.pid : this.#signalled.includes(pid);
    while (this.#wasTerminated && performance.now() < endMs && processes().some(isOurs))
      await sleep(checkIntervalMs);
  }
}

type Process = Readonly<Record<"pid" | "parent" | "group", number>>;

/** All except zombies. Empty without `ps`, as on Windows. */
function processes(): readonly Process[] {
  if (process.platform === "win32") return [];
  const columns = ["pid", "ppid", "pgid", "stat"].flatMap((name) => ["-o", `${name}=`]);
  const { stdout, error } = spawnSync("ps", ["-A", ...columns], { encoding: "utf8" });
  if (error !== undefined) return [];
  return Array.from(stdout.matchAll(/(\d+) +(\d+) +(\d+) +[^Z ]/g), ([, pid, parent, group]) => ({
    pid: Number(pid),
    parent: Number(parent),
    group: Number(group),
  }));
}

/** The descendants in our own process group, with the `known` ones that are still in it. */
function descendantsOf(roots: readonly number[], known: readonly number[]): readonly number[] {
  const all = processes();
  const ownGroup = all.find(({ pid }) => pid === process.pid)?.group;
  const ours = all.filter(({ group }) => group === ownGroup);
  const found = new Set([...roots, ...known.filter((each) => ours.some(({ pid }) => pid === each))]);
  // The loop also visits what it adds.
  for (const each of found) for (const { pid, parent } of ours) if (parent === each) found.add(pid);
  return [...found].filter((pid) => !roots.includes(pid));
}

function signalTo(pid: number, how: NodeJS.Signals): void {
  try {
    process.kill(pid, how);
  } catch {
    // It has already ended.
  }
}

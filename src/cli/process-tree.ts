/** Sends signals to a program and to the processes that it has started. */
import { type ChildProcess, spawnSync } from "node:child_process";

export class ProcessTree {
  /** The program, once it has started. */
  root: ChildProcess | undefined;
  readonly #isGroup: boolean;
  /** Those that got the last signal. If it ended their parent, we can't find them by ancestry any more. */
  #signalled: readonly number[] = [];

  /** `isGroup`: the program has a process group of its own. */
  constructor(isGroup: boolean) {
    this.#isGroup = isGroup;
  }

  signal(how: NodeJS.Signals): void {
    const { pid, exitCode, signalCode } = this.root ?? {};
    if (pid === undefined) return;
    // Others in its group may still run after it has ended.
    if (this.#isGroup) return signalTo(-pid, how);
    const own = exitCode === null && signalCode === null ? [pid] : [];
    this.#signalled = descendantsOf(own, this.#signalled);
    for (const each of [...own, ...this.#signalled]) signalTo(each, how);
  }
}

/** The descendants in our own process group, with the `known` ones that are still in it. Empty without `ps`, as on Windows. */
function descendantsOf(roots: readonly number[], known: readonly number[]): readonly number[] {
  if (process.platform === "win32") return [];
  const { stdout, error } = spawnSync("ps", ["-A", "-o", "pid=", "-o", "ppid=", "-o", "pgid="], {
    encoding: "utf8",
  });
  if (error !== undefined) return [];
  const all = Array.from(stdout.matchAll(/(\d+) +(\d+) +(\d+)/g), ([, pid, parent, group]) => ({
    pid: Number(pid),
    parent: Number(parent),
    group,
  }));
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

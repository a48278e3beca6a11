/** Describes the result of a run, as text or JSON. */
import { execFileSync } from "node:child_process";
import { accessSync, appendFileSync, constants, existsSync } from "node:fs";
import { dirname, join, sep } from "node:path";

import { failureLines } from "../../simulator/index.ts";
import type { CommandContext } from "../context.ts";
import { packageRoot } from "../package-root.ts";
import type { Paint } from "../terminal/colours.ts";

/** What all simulations have in common. Processes send it to each other, so it is plain data. */
export interface SeedResult {
  readonly seed: number;
  readonly hash: string;
  readonly counts: { readonly simulatedSeconds: number; readonly steps: number };
  readonly failure?: Parameters<typeof failureLines>[1] | undefined;
}

/** `replay`: the command that repeats the run. */
export function verdict(result: SeedResult, paint: Paint, replay: string): readonly string[] {
  const { failure } = result;
  if (failure === undefined) return [`${paint("green", "✔")} nothing is wrong`];
  return [
    `${paint("red", "✖")} ${failure.invariant} is violated`,
    ...failureLines(result, failure, { commit: commitName(), replay }).map((line) => `  ${line}`),
  ];
}

export function warn(context: CommandContext, warnings: readonly string[] = []): void {
  if (!context.json) for (const warning of warnings) context.printers.err.line(warning);
}

/** The JSON form. */
export function summaryOf({ failure, ...result }: SeedResult, replay: string): object {
  // Leave out the injected faults (`misfortunes`): only `--shrink` needs them.
  const about = { ...result, misfortunes: undefined, ok: failure === undefined };
  if (failure === undefined) return about;
  const { invariant, detail, story = [], agents } = failure;
  return { ...about, invariant, detail, story, agents, commit: commitName() ?? null, replay };
}

/** Throws now instead of after a long search. It creates no file, because scripts may take one for a finding. */
export function requireWritable(file: string): void {
  if (existsSync(file)) appendFileSync(file, "");
  else accessSync(`${dirname(file)}${sep}`, constants.W_OK);
}

let code: { readonly commit: string | undefined } | undefined;

/** The commit of the running code, if this is a checkout. Cached, because a search may report many failures. */
function commitName(): string | undefined {
  code ??= { commit: askForCommit() };
  return code.commit;
}

/** Also says whether the working copy has changes, because the commit alone would not reproduce the run. */
function askForCommit(): string | undefined {
  // Otherwise git would find the repository of a project that has installed this package.
  if (!existsSync(join(packageRoot, ".git"))) return undefined;
  try {
    const commit = askGit("rev-parse", "--short=12", "HEAD");
    return askGit("status", "--porcelain", "--untracked-files=no") === ""
      ? commit
      : `${commit}, with changes`;
  } catch {
    return undefined;
  }
}

function askGit(...args: readonly string[]): string {
  return execFileSync("git", args, { cwd: packageRoot, stdio: ["ignore", "pipe", "ignore"] })
    .toString()
    .trim();
}

/** Gives all tests, and the processes that they start, the same environment. It keeps them away from the user's own agents and repositories. */
import { accessSync, constants, realpathSync, statSync } from "node:fs";
import { devNull, tmpdir } from "node:os";
import { nearestWith, withParents } from "../../src/client/project.ts";

/** The environment before the tests began: for programs that download something, or that read this repository. */
export const environmentOfUser: NodeJS.ProcessEnv = { ...process.env };

const unwanted = [
  // `QUORATE_DATA` names the user's agents. The exceptions steer the tests themselves.
  /^QUORATE_(?!SEEDS$|MECHANISM$|TRACES$|VECTORS$)/,
  // In a git hook, `GIT_DIR` names the user's repository.
  /^(GIT_|PG|CLAUDE_)/,
  /^(LANG$|LANGUAGE$|LC_)/,
  /^(FORCE_COLOR|NO_COLOR|NODE_DISABLE_COMPILE_CACHE)$/,
  // Our agents trust no root certificates, so no process needs to read them.
  /^NODE_EXTRA_CA_CERTS$/,
];
for (const name of Object.keys(process.env))
  if (unwanted.some((pattern) => pattern.test(name))) delete process.env[name];

const temporary = temporaryParent();
Object.assign(process.env, {
  TMPDIR: temporary,
  TEMP: temporary,
  TERM: "xterm",
  LANG: process.platform === "linux" ? "C.UTF-8" : "en_US.UTF-8",
  GIT_CONFIG_NOSYSTEM: "1",
  GIT_CONFIG_GLOBAL: devNull,
  // Git reads the user's list of ignored files even without a configuration.
  GIT_CONFIG_COUNT: "1",
  GIT_CONFIG_KEY_0: "core.excludesFile",
  GIT_CONFIG_VALUE_0: devNull,
});
process.umask(0o022);

/** Where tests make their folders. Commands look for agents in all folders above their own, so there must be none. */
function temporaryParent(): string {
  const safe = [tmpdir(), "/tmp", "/var/tmp"]
    .filter(isWritable)
    .map((folder) => realpathSync(folder))
    .filter((folder) => nearestWith(folder, ".quorate") === undefined);
  const chosen = safe.find(isPlain) ?? safe[0];
  if (chosen === undefined) throw new Error("Set TMPDIR to a folder with no .quorate in it or above it.");
  return chosen;
}

function isWritable(folder: string): boolean {
  try {
    accessSync(folder, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

/** Short enough for sockets, one word for a shell, part of no project, and open to the user that runs Postgres for root. */
function isPlain(folder: string): boolean {
  return (
    /^[\w/.-]{1,30}$/.test(folder) &&
    [".git", "package.json"].every((name) => nearestWith(folder, name) === undefined) &&
    withParents(folder).every((above) => (statSync(above).mode & 0o001) !== 0)
  );
}

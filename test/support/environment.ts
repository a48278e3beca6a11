/** Gives all tests, and the processes that they start, the same environment. It keeps them away from the user's own agents and repositories. */
import { accessSync, constants, existsSync, readFileSync, realpathSync, statfsSync, statSync } from "node:fs";
import { devNull, tmpdir } from "node:os";
import { nearestWith, withParents } from "../../src/client/project.ts";

// It is for the test workers only (`vitest.config.ts`). The programs that they start run as they do for users.
delete process.env["GLIBC_TUNABLES"];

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
  const safe = [...inMemory(), tmpdir(), "/tmp", "/var/tmp"]
    .filter(isWritable)
    .map((folder) => realpathSync(folder))
    .filter((folder) => nearestWith(folder, ".quorate") === undefined);
  const chosen = safe.find(isPlain) ?? safe[0];
  if (chosen === undefined) throw new Error("Set TMPDIR to a folder with no .quorate in it or above it.");
  return chosen;
}

/**
 * `npm test` starts hundreds of agents, and each writes and syncs a segment of 16 MiB. So it prefers memory to a disk, unless `TMPDIR`
 * names a folder, as it does in CI. Some tests write programs, which must be allowed to run there.
 */
function inMemory(): string[] {
  const { npm_lifecycle_event: script, TMPDIR: named } = process.env;
  if (!existsSync("/proc/mounts") || script !== "test" || named !== undefined) return [];
  const mount = readFileSync("/proc/mounts", "utf8")
    .match(/ \/dev\/shm .*/g)
    ?.at(-1);
  if (mount === undefined || mount.includes("noexec")) return [];
  const { bavail, bsize } = statfsSync("/dev/shm");
  return bavail * bsize >= 2e9 ? ["/dev/shm"] : [];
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

/**
 * Decides which modules of the build share a file. Left alone, Rolldown tells all entry points and commands apart, and an agent loads 90
 * files at a millisecond each. A *use* is a set of entry points that a program loads together. We put modules into one chunk if the
 * same uses load them. Every use that loads a module also loads its imports, so chunks form no cycle.
 */
import { basename, dirname } from "node:path";
import { fileURLToPath } from "node:url";

/** @typedef {import("rolldown").ChunkingContext} Context */
/** @typedef {Map<string, number>} UsesOf For each module and package, one bit for each use that loads it. */

/**
 * These uses must load no module that they don't need. The same holds for all pure entry points together, which keeps Node out of the code for browsers. `cli/main`
 * checks Node's version before it loads code that an old Node can't run.
 */
const exactUses = [["raft/index"], ["browser/index"], ["cli/main"]];
/** What programs commonly load at their start. */
const commonUses = [
  ["index"],
  ["runtime/index", "tools/index"],
  ["cli/command"],
  ["cli/map"],
  ["cli/lock", "cli/status"],
  ["cli/agents/agent"],
  ["cli/agents/up"],
  ["cli/gates/gates"],
];
/** A program that others bundle as CommonJS can't load commander, so the HTTP API must share no file with the commands. */
const httpUse = ["http/server"];
/** Below this many characters of code, a file of its own costs more than loading the code where it is not needed. */
const smallSize = 16_000;

/** @param {readonly string[]} entryPoints @returns {import("rolldown").CodeSplittingNameFunction} */
export function chunkByUses(entryPoints) {
  const pure = entryPoints.filter((name) => !/^(index|cli|runtime|tools)\b/.test(name));
  /** @type {Map<string, string> | undefined} */
  let names;
  return (id, context) => (names ??= chunkNames([pure, ...exactUses], context)).get(id);
}

/** Rolldown places the modules that get no name. @param {readonly string[][]} exact @param {Context} context */
function chunkNames(exact, context) {
  const loaded = [...exact, ...commonUses, httpUse].map((names) => loadedBy(names.map(fileOf), context));
  // Set apart what clients need, or else `quorate members` would load the whole agent for one of its modules.
  const commands = context.getModuleInfo(fileOf("cli/all-commands"))?.dynamicallyImportedIds ?? [];
  const clients = commands.filter((command) => !loadedBy([command], context).has(fileOf("driver/driver")));
  const sets = [...loaded, loadedBy(clients, context)];
  /** @type {UsesOf} */
  const usesOf = new Map();
  for (const id of loaded.flatMap((modules) => [...modules]))
    usesOf.set(
      id,
      sets.reduce((uses, set, at) => (set.has(id) ? uses | (1 << at) : uses), 0),
    );
  joinSmallChunks(usesOf, (1 << exact.length) - 1, context);
  // `main.ts` runs a command when it is loaded, so it stays in its own file.
  usesOf.delete(fileOf("cli/main"));
  const http = 1 << (loaded.length - 1);
  return new Map(
    Array.from(usesOf, ([id, uses]) => {
      // Other commands need only a few modules of the HTTP API. Folders form no cycle either.
      const isOnlyHttp = uses % (2 * http) === http;
      return [id, isOnlyHttp ? `${uses}-${basename(dirname(id))}` : `${uses}`];
    }),
  );
}

/**
 * Merges each small chunk into the chunk that has all its uses and the fewest others. Those others must already load its imports, so that they gain no more code.
 * @param {UsesOf} usesOf @param {number} exact The bits of the uses that must gain no code. @param {Context} context
 */
function joinSmallChunks(usesOf, exact, context) {
  const sizeOf = (/** @type {string} */ id) => context.getModuleInfo(id)?.code?.length ?? 0;
  // Packages have no size.
  const own = [...usesOf.keys()].filter((id) => sizeOf(id) > 0);
  const bitCount = (/** @type {number} */ uses) => uses.toString(2).replaceAll("0", "").length;
  const all = [...new Set(own.map((id) => usesOf.get(id) ?? 0))];
  const chunks = new Set(all.toSorted((a, b) => bitCount(a) - bitCount(b) || a - b));
  // Imports first.
  for (const small of [...chunks].toReversed()) {
    const modules = own.filter((id) => usesOf.get(id) === small);
    if (modules.reduce((size, id) => size + sizeOf(id), 0) >= smallSize) continue;
    const allowed = modules
      .flatMap((id) => context.getModuleInfo(id)?.importedIds ?? [])
      .filter((id) => !modules.includes(id))
      .reduce((uses, id) => uses & (usesOf.get(id) ?? 0), small | ~exact);
    const other = [...chunks].find(
      (uses) => uses !== small && includes(uses, small) && includes(allowed, uses),
    );
    if (other === undefined) continue;
    for (const id of modules) usesOf.set(id, other);
    chunks.delete(small);
  }
}

/** @param {number} uses @param {number} others */
function includes(uses, others) {
  return (uses & others) === others;
}

/** These modules, and all that they import statically. @param {readonly string[]} files @param {Context} context */
function loadedBy(files, context) {
  const found = new Set(files);
  for (const each of found)
    for (const next of context.getModuleInfo(each)?.importedIds ?? []) found.add(next);
  return found;
}

/** @param {string} name */
function fileOf(name) {
  return fileURLToPath(new URL(`../src/${name}.ts`, import.meta.url));
}

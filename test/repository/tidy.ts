/** Rules for every file of the repository, as functions of a file's path and text. `tidy.test.ts` runs them. */

export interface SourceFile {
  readonly path: string;
  readonly text: string;
}

const linesMax = 600;

// Spelled in halves, so that this file keeps its own rules.
const leftover = new RegExp(`\\b(${["TO" + "DO", "FIX" + "ME", "X" + "XX"].join("|")})\\b`);
const looseType = new RegExp(`@ts-${"ignore"}|@ts-${"nocheck"}|\\bas ${"any"}\\b(?! [a-z])`);
const muffledTest = new RegExp(
  `\\b(test|it|describe|suite)(\\.\\w+)*\\.(${["only", "skip", "to" + "do"].join("|")})\\b`,
);
const machinePath = new RegExp(`(?<![\\w.:~-])/(${["wo" + "rk", "ro" + "ot"].join("|")})/`);
const collectedTimeout = /AbortSignal\.any\(.*AbortSignal\.timeout\(/;
const exportAll = /^export (type )?\*/;
const topLevelAwait = /^(export )?((const|let|var) .*= )?(await\b|for await\b)/;

/** Each rule answers whether a line is wrong; `only` says which files it looks at. */
const lineRules: readonly { readonly name: string; readonly only: RegExp; readonly wrong: RegExp }[] = [
  { name: "unfinished work belongs in an issue", only: /./, wrong: leftover },
  { name: "types may not be switched off", only: /\.m?ts$/, wrong: looseType },
  { name: "no test is left out, except by skipIf", only: /\.test\.ts$/, wrong: muffledTest },
  { name: "a path of one machine", only: /./, wrong: machinePath },
  { name: "tab or trailing blank", only: /\.(m?ts|mjs|md)$/, wrong: /\t|[ \t]$/ },
  { name: "an index exports by name", only: /^src\/.*index\.ts$/, wrong: exportAll },
  { name: "a signal with a timeout: use endsWithin", only: /^src\//, wrong: collectedTimeout },
  { name: "no await at top level in src", only: /^src\/.*(?<!\.test)\.ts$/, wrong: topLevelAwait },
];

function titles(text: string): number {
  const withoutCode = text.replaceAll(/^(```|~~~)[^]*?^\1/gm, "");
  return [...withoutCode.matchAll(/^# /gm)].length;
}

/** Hosts from which a clone of this repository would fetch packages. */
function packageHosts(text: string): string[] {
  const urls = text.matchAll(/(?:"resolved":\s*"|registry\s*=\s*)(?:git\+)?\w+:\/\/([^/"\s]+)/g);
  return [...urls].map((match) => match[1] ?? "");
}

/** What is wrong with one file, as `path:line: rule`. */
export function complaints({ path, text }: SourceFile): string[] {
  const found: string[] = [];
  const lines = text.split("\n");
  if (path.endsWith("package-lock.json") || path.endsWith(".npmrc")) {
    const strange = packageHosts(text).filter((host) => host !== "registry.npmjs.org");
    return strange.map((host) => `${path}: packages come from ${host}`);
  }
  for (const [position, line] of lines.entries()) {
    for (const { name, only, wrong } of lineRules) {
      if (only.test(path) && wrong.test(line)) found.push(`${path}:${position + 1}: ${name}`);
    }
  }
  const count = text.endsWith("\n") ? lines.length - 1 : lines.length;
  if (path.startsWith("src/") && count > linesMax)
    found.push(`${path}: ${count} lines, more than ${linesMax}`);
  if (path.endsWith(".md") && titles(text) !== 1) found.push(`${path}: ${titles(text)} titles, not one`);
  return found;
}

const numbered = /^\s*(?:[-*] |\d+\. |\|\s*)\*\*([A-Z]+\d+)\*\*/gm;
const testFile = /(?:\bsrc\/[\w/-]+\/)?[\w-]+\.test\.ts\b/g;
const cited = /\b[Ii]nvariants? ([A-Z]+\d+(?:(?:, | and |, and )[A-Z]+\d+)*)/g;
const invariantName = /\b[A-Z]+\d+\b/g;
const assertion = /\bassert\w*\([^;]*/g;

/** The whole text of a test; of other code, the assertions. */
function checksIn({ path, text }: SourceFile): string {
  return path.startsWith("test/") || path.endsWith(".test.ts")
    ? text
    : (text.match(assertion) ?? []).join(";");
}

/** Finds invariants that no test or assertion names, and names in the code that no specification has. */
export function unkeptInvariants(files: readonly SourceFile[]): string[] {
  const found: string[] = [];
  const specified = new Map<string, string>();
  for (const { path, text } of files.filter((file) => /^src\/.*SPEC\.md$/.test(file.path))) {
    for (const [, name = ""] of text.matchAll(numbered)) {
      const other = specified.get(name);
      if (other !== undefined) found.push(`${path}: ${name} is already an invariant of ${other}`);
      specified.set(name, path);
    }
  }

  const code = files.filter(
    ({ path }) => /^(src|test)\/.*\.ts$/.test(path) && !path.startsWith("test/repository/"),
  );
  const kept = new Set(code.flatMap((file) => checksIn(file).match(invariantName) ?? []));
  for (const [name, spec] of specified)
    if (!kept.has(name)) found.push(`${spec}: no test and no assertion names ${name}`);
  for (const { path, text } of code) {
    for (const [, names = ""] of text.matchAll(cited)) {
      const unknown = names.split(/, and |, | and /).filter((name) => !specified.has(name));
      for (const name of unknown) found.push(`${path}: invariant ${name} is in no SPEC.md`);
    }
  }
  return found;
}

/** Tests that cross folders: those of the log run with Raft and with Multi-Paxos. */
const acrossFolders = /^(test|src\/log\/cluster)\//;

/** Tests that a folder's specification names, and that are neither in the folder nor among the tests across folders. A path from `src` must be exact. */
export function lostTests(files: readonly SourceFile[]): string[] {
  const paths = new Set(files.map(({ path }) => path));
  const across = new Set(
    files.flatMap(({ path }) => (acrossFolders.test(path) ? path.split("/").slice(-1) : [])),
  );
  return files
    .filter(({ path }) => /^src\/.*SPEC\.md$/.test(path))
    .flatMap(({ path, text }) => {
      const folder = path.slice(0, path.lastIndexOf("/"));
      const names = new Set(text.match(testFile));
      return [...names]
        .filter((name) => !paths.has(name.includes("/") ? name : `${folder}/${name}`) && !across.has(name))
        .map((name) => `${path}: there is no ${name}`);
    });
}

/** These rooms work so closely together that a file name must be unique among all of them. */
const runtimeRooms = /^(platform|files|net|client|agent|faces|api)$/;

/** Source files with the name of another file in their room. Other rooms may mirror each other, like `raft` and `paxos`. */
export function repeatedNames(files: readonly SourceFile[]): string[] {
  const first = new Map<string, string>();
  return files.flatMap(({ path }) => {
    const [, room = "", name = "index"] = /^src\/(\w+)\/(?:.*\/)?([\w-]+)\.ts$/.exec(path) ?? [];
    const key = `${room.replace(runtimeRooms, "runtime")} ${name}`;
    if (first.has(key) && name !== "index") return [`${path}: ${first.get(key)} has the same name`];
    first.set(key, path);
    return [];
  });
}

/** Runs the code blocks in the documentation: finds, compiles and executes them. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";

import { root, type Workplace } from "./harness.ts";

export interface Block {
  readonly language: string;
  /** Runs as it is. Other blocks are only compiled, because they would not end or need more than a test has. */
  readonly runnable: boolean;
  readonly code: string;
}

/** The page's blocks in order. `page`: its path in the repository. */
export function blocksIn(page: string): readonly Block[] {
  return blocksOf(readFileSync(join(root, page), "utf8"));
}

export function blocksOf(text: string): readonly Block[] {
  return Array.from(text.matchAll(/^```(\w+)( runnable)?\n([^]*?)^```$/gm), (match) => ({
    language: match[1] ?? "",
    runnable: match[2] !== undefined,
    code: match[3] ?? "",
  }));
}

/** The expected output, from the comments after `console.log` calls. */
function expectedOutput(code: string): string {
  return Array.from(code.matchAll(/^ *console\.log\(.*\); \/\/ (.*)$/gm), (match) => match[1] ?? "").join(
    "\n",
  );
}

/** Splits a shell line into words, as far as the pages need it. */
function wordsOf(line: string): string[] {
  return Array.from(
    line.matchAll(/'([^']*)'|"([^"]*)"|(\S+)/g),
    (match) => match[1] ?? match[2] ?? match[3] ?? "",
  );
}

/** Makes `import "quorate"` find this package from the folder. */
export function installIn(folder: string): void {
  mkdirSync(join(folder, "node_modules"), { recursive: true });
  symlinkSync(root, join(folder, "node_modules/quorate"));
  // A separate file, so that the block compiles under the same conditions as a reader's.
  symlinkSync(join(root, "node_modules/@types"), join(folder, "node_modules/@types"));
  writeFileSync(join(folder, "package.json"), '{ "type": "module" }\n');
}

/** Compiles each program as its own file, `block-0.ts` and so on. Returns the compiler's errors. */
export function compileAll(folder: string, programs: readonly string[]): string {
  const options =
    "--module nodenext --target es2022 --lib es2023,esnext.disposable --strict --skipLibCheck --types node";
  const files = programs.map((_, at) => `block-${at}.ts`);
  for (const [at, file] of files.entries()) writeFileSync(join(folder, file), programs[at] ?? "");
  const compiler = join(root, "node_modules/typescript/bin/tsc");
  const { stdout } = spawnSync(process.execPath, [compiler, ...options.split(" "), ...files], {
    cwd: folder,
    maxBuffer: Number.POSITIVE_INFINITY,
    encoding: "utf8",
  });
  return stdout;
}

/** Saves the block unchanged. */
function asWritten(folder: string, code: string): string {
  const file = join(folder, "block.mjs");
  writeFileSync(file, code);
  return file;
}

/** The real `npx` takes longer to start than most commands take, so only this page uses it. */
const pageWithRealNpx = "docs/guides/page.md";
const quickNpx = 'npx() { "node_modules/.bin/$1" "${@:2}"; }\n';

/** Goes through a page in one folder, as a reader would: runs runnable blocks and compares their output, and compiles the others. */
export async function followPage(place: Workplace, page: string): Promise<void> {
  const { folder } = place;
  installIn(folder);
  const blocks = blocksIn(page);
  const programs = blocks.filter(({ language }) => language === "ts").map(({ code }) => code);
  if (programs.length > 0) expect(compileAll(folder, programs)).toBe("");
  for (const { language, runnable, code } of blocks) {
    if (!runnable) {
      if (language === "js") expectParses(asWritten(folder, code));
    } else if (language === "ts") {
      expectPrints(join(folder, `block-${programs.indexOf(code)}.js`), expectedOutput(code));
    } else if (language === "js") {
      expectPrints(asWritten(folder, code), expectedOutput(code));
    } else if (language === "python") {
      expectRuns(folder, "python3", code);
    } else if (/curl |\$\(| \| /.test(code)) {
      expectRuns(folder, "bash", page === pageWithRealNpx ? code : quickNpx + code);
    } else {
      for (const line of code.trim().split("\n")) await expectWorks(place, line);
    }
  }
}

function expectParses(file: string): void {
  expect(spawnSync(process.execPath, ["--check", file], { encoding: "utf8" }).stderr).toBe("");
}

function expectPrints(file: string, output: string): void {
  const { status, stdout, stderr } = spawnSync(process.execPath, [file], {
    encoding: "utf8",
    timeout: 20_000,
  });
  expect({ status, stdout: stdout.trimEnd(), stderr }).toEqual({ status: 0, stdout: output, stderr: "" });
}

/** The comments at the ends of lines say what they print. */
function expectRuns(folder: string, program: string, code: string): void {
  const bin = join(folder, "node_modules/.bin");
  if (!existsSync(bin)) {
    mkdirSync(bin);
    symlinkSync(join(root, "dist/cli/quorate.cjs"), join(bin, "quorate"));
  }
  const { status, stdout, stderr } = spawnSync(program, [program === "bash" ? "-ec" : "-c", code], {
    cwd: folder,
    env: { ...process.env, PYTHONPATH: join(root, "examples"), PYTHONDONTWRITEBYTECODE: "1" },
    encoding: "utf8",
    timeout: 30_000,
  });
  expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
  const printed = Array.from(code.matchAll(/ # → (.*)$/gm), ([, output = ""]) => output);
  expect(stdout.split("\n").filter((line) => line !== "")).toEqual(printed);
}

async function expectWorks(place: Workplace, line: string): Promise<void> {
  const [npx, quorate, ...args] = wordsOf(line);
  expect([npx, quorate]).toEqual(["npx", "quorate"]);
  expect({ line, ...(await place.run(args)) }).toMatchObject({ line, code: 0 });
}

/** Links of the page to a file or a heading that is not there. Paths count from the page's own folder. */
export function brokenLinks(page: string): readonly string[] {
  const text = readFileSync(join(root, page), "utf8").replaceAll(/^```[^]*?^```$/gm, "");
  const links = Array.from(text.matchAll(/\]\(([^)]+)\)/g), (match) => match[1] ?? "");
  return links.filter((link) => !link.startsWith("https://") && !leadsSomewhere(page, link));
}

function leadsSomewhere(page: string, link: string): boolean {
  const [path = "", anchor] = link.split("#");
  const file = path === "" ? join(root, page) : join(root, page, "..", path);
  if (!existsSync(file)) return false;
  return anchor === undefined || anchorsIn(readFileSync(file, "utf8")).includes(anchor);
}

/** The headings of a page, as GitHub names them in addresses. */
function anchorsIn(text: string): readonly string[] {
  return Array.from(text.replaceAll(/^```[^]*?^```$/gm, "").matchAll(/^#+ (.+)$/gm), ([, heading = ""]) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N} _-]/gu, "")
      .replaceAll(" ", "-"),
  );
}

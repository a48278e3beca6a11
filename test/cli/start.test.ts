/** `quorate` loads the build's ES modules as scripts, to cache their code. We compare that with Node's own loader, and use a parser for what it assumes. */
import { execFileSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { parseSync, Visitor } from "rolldown/utils";
import { describe, expect, test } from "vitest";
import { agentNodeFlags } from "../../src/cli/cluster/agent-process.ts";
import { asScript } from "../../src/cli/start/as-script.ts";
import { CodeCache } from "../../src/cli/start/code-cache.ts";
import { loaderWith } from "../../src/cli/start/loader.ts";
import { compiled } from "../support/compiled.ts";
import { temporaryFolder } from "../support/runtime.ts";
import { ensureBuilt, root, Workplace } from "./harness.ts";

ensureBuilt();
// We stay out of `.test-build`, which other tests make and remove.
const files = readdirSync(join(root, "dist"))
  .flatMap((name) =>
    name.includes(".")
      ? [name]
      : readdirSync(join(root, "dist", name), { recursive: true, encoding: "utf8" }).map((inner) =>
          join(name, inner),
        ),
  )
  .filter((name) => name.endsWith(".js") && !/^page|main\.js/.test(name))
  .map((name) => join(root, "dist", name));

/** The strings and patterns in the code, except for paths of modules. */
function textsIn(code: string): string[] {
  const texts: string[] = [];
  new Visitor({
    Literal: ({ raw }) => void texts.push(raw ?? ""),
    TemplateElement: ({ value }) => void texts.push(value.raw),
  }).visit(parseSync("file.js", code).program);
  return texts.filter((text) => !/^("\..*\.js"|"use strict"|node:url)$/.test(text));
}

/** The text of a file of the build, and of all that it imports at once. */
function codeLoadedBy(first: string): string {
  const found = new Set([first]);
  let code = "";
  for (const file of found) {
    const text = readFileSync(file, "utf8");
    for (const [, path = ""] of text.matchAll(/(?:from|import)"(\..+?)"/g)) found.add(join(file, "..", path));
    code += text;
  }
  return code;
}

/** A copy of the package that no other test starts. */
function installed(): { program: string; cache: string } {
  const folder = temporaryFolder();
  const filter = (path: string): boolean => !/(cache|\.test-build)$/.test(path);
  for (const name of ["dist", "package.json"])
    cpSync(join(root, name), join(folder, name), { recursive: true, filter });
  symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
  return { program: join(folder, "dist/cli/quorate.cjs"), cache: join(folder, "dist/cli/cache") };
}

describe("the loader and its cache", { timeout: 100_000 }, () => {
  test("each module exports as a script what it exports for Node", () => {
    const require = createRequire(import.meta.url);
    const load = loaderWith(new CodeCache(join(root, "no/such/folder"), "all"), require);
    const kindsIn = (exports: object): object =>
      Object.fromEntries(Object.entries(exports).map(([name, value]) => [name, typeof value]));
    expect(files.length).toBeGreaterThan(50);
    for (const file of files)
      expect([file, kindsIn(load(file))]).toEqual([file, kindsIn(require(file) as object)]);
  });

  test("no string changes, and no import is left", () => {
    for (const file of files) {
      const module = readFileSync(file, "utf8");
      expect([file, textsIn(asScript(module))]).toEqual([file, textsIn(module)]);
      expect([file, parseSync(file, asScript(module)).module.dynamicImports]).toEqual([file, []]);
    }
  });

  test("commands and agents write it once, and then accept it", async () => {
    const { program, cache } = installed();
    await using place = new Workplace(program);
    const round = async (): Promise<Record<string, number>> => {
      const { up } = await place.up("--agents", "1");
      await place.json(["put", "k", "v"]);
      await up.end();
      // `up` loads more for a folder that exists.
      const names = readdirSync(cache).filter((name) => !name.startsWith("up-"));
      return Object.fromEntries(names.map((name) => [name, statSync(join(cache, name)).mtimeMs]));
    };
    const first = await round();
    expect(Object.keys(first).map((name) => name.split("-")[0])).toEqual(["agent", "put"]);
    expect(await round()).toEqual(first);
  });

  test("a command on a Unix socket loads none of Node's modules that it has no use for", async () => {
    await using place = new Workplace();
    await place.serve();
    const noting = join(temporaryFolder(), "noting.cjs");
    writeFileSync(noting, `process.on("exit", () => console.error(process.moduleLoadList.join("\\n")))`);
    const { code, stderr } = await place.runProcess(["put", "k", "v"], "", { NODE_OPTIONS: `-r ${noting}` });
    const names = ["net", "tls", "dns", "fs/promises", "child_process", "zlib"];
    const loaded = names.filter((name) => stderr.includes(`Module ${name}\n`));
    expect([code, loaded]).toEqual([0, ["net"]]);
  });

  test("only commands that run agents load an agent's code, and none loads the simulator before it plays", () => {
    const table = files.find((file) => readFileSync(file, "utf8").includes("Run agents:")) ?? "";
    const commands = [...readFileSync(table, "utf8").matchAll(/(\w+):async\(\)=>\(await import\(`(.+?)`/g)];
    const loading = (className: string): unknown[] =>
      commands
        .filter(([, , path = ""]) => codeLoadedBy(join(table, "..", path)).includes(`${className}=class`))
        .map(([, name]) => name);
    expect(loading("Driver")).toEqual(["tour", "agent", "service"]);
    expect(loading("SimulatedAgent")).toEqual([]);
    expect(codeLoadedBy(join(root, "dist/simulator/index.js"))).toContain("SimulatedAgent=class");
  });

  test("agents keep their small heap, and yet Node's own compiled code fits", () => {
    const flagsModule = compiled(new URL("../../src/cli/start/engine-flags.ts", import.meta.url));
    const script = `import { cachedDataVersionTag, getHeapStatistics } from "node:v8";
      import { setAgentFlags } from "${pathToFileURL(flagsModule).href}";
      process.execPath = "node"; // as without /proc
      setAgentFlags();
      console.log(cachedDataVersionTag(), getHeapStatistics().heap_size_limit);`;
    const [plain = [], limited = []] = [[], agentNodeFlags].map((flags) =>
      String(execFileSync(process.execPath, [...flags, "--input-type=module", "-e", script]))
        .split(" ")
        .map(Number),
    );
    expect(limited[0]).toBe(plain[0]);
    expect(limited[1]).toBeLessThan(plain[1]!);
  });

  test.each(["--allocation-site-pretenuring", "--heap_growing_percent=30"])(
    "%s wins over an agent's own flag",
    (flag) => {
      const flagsModule = compiled(new URL("../../src/cli/start/engine-flags.ts", import.meta.url));
      const script = `import { cachedDataVersionTag } from "node:v8";
      import { setAgentFlags } from "${pathToFileURL(flagsModule).href}";
      setAgentFlags();
      console.log(cachedDataVersionTag());`;
      // The tag is a hash of all flags.
      const [plain, chosen] = [[], [flag]].map((flags) =>
        String(execFileSync(process.execPath, [...flags, "--input-type=module", "-e", script])),
      );
      expect(chosen).not.toBe(plain);
    },
  );

  test("an agent whose package was replaced tells HTTP clients so", async () => {
    const { program } = installed();
    await using place = new Workplace(program);
    await place.up("--agents", "1");
    const health = `${(await place.run(["status", "--url"])).stdout.trim()}/healthz`;
    const chunks = join(program, "../../chunks");
    renameSync(chunks, `${chunks}.old`);
    const refused = await fetch(health);
    expect([refused.status, await refused.text()]).toEqual([
      503,
      expect.stringContaining("Restart the agent"),
    ]);
    renameSync(`${chunks}.old`, chunks);
    expect((await fetch(health)).status).toBe(200);
  });

  test.each(["--preserve-symlinks-main", "--no-require-module"])("packages load with %s", (flag) => {
    const cwd = temporaryFolder();
    symlinkSync(join(root, "dist/cli/quorate.cjs"), join(cwd, "link.cjs"));
    expect(
      execFileSync(process.execPath, [flag, "link.cjs", "keys", "ann"], { cwd, encoding: "utf8" }),
    ).toContain("ann.pem");
  });

  test("NODE_DISABLE_COMPILE_CACHE and Plug'n'Play leave loading to Node, as does main.js", () => {
    const { program, cache } = installed();
    const help = (file: string, env = {}): string =>
      execFileSync(process.execPath, [file, "get", "--help"], { env, encoding: "utf8" });
    const without = [
      help(program, { NODE_DISABLE_COMPILE_CACHE: "1" }),
      help(program, { NODE_OPTIONS: "--import=data:text/javascript,process.versions.pnp=3" }),
      help(join(program, "../main.js")),
    ];
    expect(existsSync(cache)).toBe(false);
    expect([help(program), help(program), help(program)]).toEqual(without);
    expect(readdirSync(cache)).toEqual([expect.stringMatching(/^help-/)]);
  });
});

test("each entry point exports only what its source exports", async () => {
  for (const file of files.filter((each) => each.endsWith("index.js"))) {
    const source = join(root, "src", file.slice(join(root, "dist").length).replace(/js$/, "ts"));
    const { staticExports } = parseSync(file, readFileSync(file, "utf8")).module;
    const names = staticExports.flatMap(({ entries }) => entries.map(({ exportName }) => exportName.name));
    expect(new Set(names)).toEqual(new Set(Object.keys((await import(source)) as object)));
  }
});

/** Packs the type declarations of a commit, for `types.test.ts`. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { packFolder } from "./packed-folder.ts";
import { releasedFile, releasedPackage } from "./released-program.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const options =
  "--declaration --emitDeclarationOnly --noCheck --removeComments --module preserve --rootDir src --outDir types";

/** The modules that a release exports: `.`, `./core` and so on. */
export function subpathsOf(release: string): readonly string[] {
  const manifest = readFileSync(join(releasedPackage(release), "package.json"), "utf8");
  return Object.keys((JSON.parse(manifest) as { exports: object }).exports).filter(
    (path) => !path.endsWith(".json"),
  );
}

export function packTypes(commit: string): void {
  const cwd = mkdtempSync(join(tmpdir(), "quorate-release-"));
  try {
    execFileSync("git", ["archive", "--output", join(cwd, "src.tar"), commit, "src"], { cwd: root });
    execFileSync("tar", ["-xf", "src.tar"], { cwd });
    const entries = subpathsOf(commit).map((path) => join("src", path, "index.ts"));
    const compiler = join(root, "node_modules/typescript/bin/tsc");
    execFileSync(process.execPath, [compiler, ...options.split(" "), ...entries], { cwd, stdio: "inherit" });
    packFolder(join(cwd, "types"), releasedFile(commit, "types.br"));
  } finally {
    rmSync(cwd, { recursive: true });
  }
}

/**
 * Goal: exported types, classes and objects keep their members, and constructors their options. Method: the compiler compares
 * each export of a release with today's.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { compileAll, installIn } from "../cli/pages.ts";
import { temporaryFolder } from "../support/runtime.ts";
import { subpathsOf } from "./pack-types.ts";
import { unpackFolder } from "./packed-folder.ts";
import { releasedFile, releases } from "./released-program.ts";

const comparison = `
type Keys<T> = T extends object ? keyof T & string : never;
type Options<T> = T extends new (...args: infer Args) => unknown ? Keys<Args[number]> : never;
type Members<T> = Keys<T> | Options<T>;
type Missing<Name extends string, Then, Now> = \`\${Name}.\${Exclude<Members<Then>, Members<Now>>}\`;
declare function none<T extends never>(): void;
`;

/** An index does not say whether a name is a type, or how many arguments it takes, so we try each form. */
const forms = ["$", "$<any>", "$<any, any>", "$<any, any, any>", "$<any, any, any, any>"];
/** The errors of the forms that don't fit: the number of type arguments, or a value as a type. Such a form is `any`. */
const wrongForm = /error TS(2314|2315|2707|2749):|\.\$\{any\}/;

function programFor(subpath: string, index: string, surface: string): string {
  const module = join("quorate", subpath);
  const formsOf = (name: string): readonly string[] =>
    surface.includes(`"${module}": ${name} (`) ? ["typeof $", ...forms] : forms;
  const names = [...index.matchAll(/^export (?:type )?\{(.*)\}/gm)].flatMap(
    ([, list = ""]) => list.match(/\w+(?= *(,|$))/g) ?? [],
  );
  expect(names).not.toEqual([]);
  const lines = names.flatMap((name) => [
    `import type { ${name} as then_${name} } from "./${join("released", subpath, "index.js")}";`,
    `import type { ${name} as now_${name} } from "${module}";`,
    ...formsOf(name).map(
      (form) =>
        `none<Missing<"${name}", ${form.replace("$", `then_${name}`)}, ${form.replace("$", `now_${name}`)}>>();`,
    ),
  ]);
  return comparison + lines.join("\n");
}

test.each(releases)("the exports of %s keep their members", { timeout: 120_000 }, (release) => {
  const folder = temporaryFolder();
  installIn(folder);
  unpackFolder(releasedFile(release, "types.br"), join(folder, "released"));
  const surface = readFileSync(releasedFile(release, "surface.txt"), "utf8");
  const programs = subpathsOf(release).map((subpath) =>
    programFor(subpath, readFileSync(join(folder, "released", subpath, "index.d.ts"), "utf8"), surface),
  );
  // One planted loss shows that the comparison works.
  const planted = `${comparison} none<Missing<"Planted", { kept: 1; lost: 1 }, { kept: 1 }>>();`;
  const errors = compileAll(folder, [...programs, planted])
    .trim()
    .split("\n");
  expect(errors.filter((line) => !wrongForm.test(line))).toEqual([
    // It only carries a type for the compiler, and was never set. Each single kind still has it.
    expect.stringContaining(`'"StateKind.value"'`),
    expect.stringContaining(`'"Planted.lost"'`),
  ]);
});

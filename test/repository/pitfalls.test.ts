/** Goal: docs/pitfalls.md stays true. Method: its table is compared with the invariants of the specifications, and with the tests that name a pitfall. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { scenarios } from "../support/scenarios.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));
const text = (path: string): string => readFileSync(join(root, path), "utf8");

/** Rows with four cells, the first of which is a number. */
const pitfalls = [...text("docs/pitfalls.md").matchAll(/^\| (\d+) \| (.+) \| (.+) \| (.+) \|$/gm)].map(
  (match) => match.slice(1),
);

/** The numbers of the pitfalls that a test's title names: "pitfall 3: ...", "pitfalls 1, 2 and 3: ...". */
function numbersIn(titles: string): number[] {
  return [...titles.matchAll(/\bpitfalls? (\d[\d, and]*)/g)].flatMap(([, list = ""]) =>
    [...list.matchAll(/\d+/g)].map(([number]) => Number(number)),
  );
}

const files = ["src", "test"].flatMap((folder) =>
  readdirSync(join(root, folder), { recursive: true, encoding: "utf8" }).map(
    (file) => `${folder}/${file.replaceAll("\\", "/")}`,
  ),
);
const tested = new Set([
  ...files
    .filter((path) => path.endsWith(".test.ts") && !path.startsWith("test/repository/"))
    .flatMap((path) => numbersIn(text(path))),
  ...scenarios.flatMap(({ title }) => numbersIn(title)),
]);

describe("docs/pitfalls.md", () => {
  it("numbers its pitfalls from 1 to 77, in order", () => {
    const there = pitfalls.map(([number]) => Number(number));
    expect(there).toEqual(Array.from({ length: 77 }, (_, position) => position + 1));
  });

  it("names only invariants that a specification has", () => {
    const specified = files
      .filter((path) => path.endsWith("/SPEC.md"))
      .flatMap((path) => [...text(path).matchAll(/\*\*([A-Z]+\d+)\*\*/g)])
      .map(([, name]) => name);
    for (const [number, , , invariants = ""] of pitfalls) {
      for (const name of invariants.split(", ")) expect(specified, `pitfall ${number}`).toContain(name);
    }
  });

  it("has a test for each of its pitfalls", () => {
    for (const [number] of pitfalls) expect(tested, `tests of pitfall ${number}`).toContain(Number(number));
  });
});

/** Goal: LIMITS.md and docs/errors.md are true and complete. Method: compare the pages with the program. */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { errorCodes, limits } from "../../src/core/index.ts";
import { limitsPage } from "../../tools/limits.mjs";

const read = (path: string): string =>
  readFileSync(fileURLToPath(new URL(`../../${path}`, import.meta.url)), "utf8");

describe("LIMITS.md", () => {
  const page = read("LIMITS.md");
  const source = read("src/core/limits.ts");

  it("is what `npm run limits` writes from the source", () => {
    expect(page).toBe(limitsPage());
  });

  it("has each limit whose comment says whom a change matters to", () => {
    const rows = [...page.matchAll(/^\| `(\w+)` \| ([\d,]+)/gm)].map(([, name = "", value = ""]) => [
      name,
      Number(value.replaceAll(",", "")),
    ]);
    expect(rows).toHaveLength(source.match(/^ {2}\/\*\* [a-z]/gm)?.length ?? 0);
    expect(limits).toMatchObject(Object.fromEntries(rows));
  });

  it("names only error codes that exist", () => {
    for (const [, code = ""] of page.matchAll(/`([A-Z]+(?:_[A-Z]+)+)`/g))
      expect(Object.keys(errorCodes)).toContain(code);
  });
});

describe("docs/errors.md", () => {
  const page = read("docs/errors.md");
  const paragraphs = new Map(
    page
      .split(/^### /m)
      .slice(1)
      .map((section) => {
        const [code = "", ...rest] = section.split("\n");
        return [code, rest.join("\n").split(/^## /m)[0]?.trim() ?? ""] as const;
      }),
  );

  it("has a paragraph for every code, and for nothing else", () => {
    expect([...paragraphs.keys()].toSorted()).toEqual(Object.keys(errorCodes).toSorted());
    expect(page.match(/^### /gm)).toHaveLength(paragraphs.size);
  });

  it("says of each what it means, its outcome, and what to do", () => {
    for (const [code, paragraph] of paragraphs) {
      const found =
        /^(?<means>.+?)\s+Outcome: (?<outcome>notDone|unknown)(?<rest>.*?)\.\s+(?<todo>[A-Z].*)$/s.exec(
          paragraph,
        );
      expect({ code, complete: (found?.groups?.["todo"] ?? "").length > 15 }).toEqual({
        code,
        complete: true,
      });
    }
  });
});

/**
 * Goal: the README and the guides are right. Method: runs their `runnable` code blocks in order, compiles the others, and looks up the npm
 * commands in package.json, because those run these very tests.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";

import { hostedMechanisms } from "../../src/driver/group-options.ts";
import { Workplace, root } from "./harness.ts";
import { blocksIn, brokenLinks, followPage } from "./pages.ts";

const readme = readFileSync(join(root, "README.md"), "utf8");

describe("the README", { timeout: 60_000 }, () => {
  test("its first screen: what it is, one command, one lock, and when to use something else", () => {
    const [title, , sentence] = readme.split("\n");
    expect(title).toBe("# Quorate");
    expect(sentence).toMatch(/^\*\*Quorate makes .+\*\*$/);
    const blocks = blocksIn("README.md");
    expect(blocks.map(({ language }) => language)).toEqual(["sh", "sh", "js"]);
    expect(blocks[0]?.code).toBe("npm ci && npm start\n");
    expect(blocks[1]?.code).toBe("npx quorate up --detach\n");
    expect(blocks[2]?.code.split("\n").filter((line) => line !== "").length).toBeLessThanOrEqual(7);
    expect(readme.split("\n## ")[0]).toContain("**Use something else** if");
    const [, image = ""] = /^!\[.+\]\((.+)\)$/m.exec(readme) ?? [];
    expect(existsSync(join(root, image))).toBe(true);
  });

  test("the npm commands that it names exist", () => {
    const { scripts } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as { scripts: object };
    for (const [, name = ""] of readme.matchAll(/npm (?:run |(?=start\b|test\b))([\w:-]*\w)/g))
      expect(scripts).toHaveProperty(name);
  });

  test("has a row for every mechanism that is built in, and for no other", () => {
    const rows = [...readme.matchAll(/^\| `(\w+)` \|.*\|.*\|$/gm)].map(([, name]) => name);
    expect(rows).toEqual([...hostedMechanisms, "gossip"]);
  });
});

const guides = readdirSync(join(root, "docs/guides")).map((name) => `docs/guides/${name}`);

describe("pages that are followed from top to bottom", { timeout: 60_000 }, () => {
  test.each(["README.md", "docs/which-mechanism.md", ...guides])("%s does what it says", async (page) => {
    await using place = new Workplace();
    await followPage(place, page);
  });
});

const written = [
  "README.md",
  "ARCHITECTURE.md",
  "CHANGELOG.md",
  "CONTRIBUTING.md",
  "LIMITS.md",
  "bench/README.md",
];
const pages = readdirSync(join(root, "docs"), { recursive: true, encoding: "utf8" })
  .filter((name) => name.endsWith(".md"))
  .map((name) => `docs/${name.replaceAll("\\", "/")}`);

test.each([...written, ...pages])("every link of %s leads to a page and a heading", (page) => {
  expect(brokenLinks(page)).toEqual([]);
});

/** Goal: docs/simulation.md documents the whole scenario language. Method: its tables are compared with the parser's. */
import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { commands, end, repeat } from "../../src/simulator/scenarios/commands.ts";
import { conditions } from "../../src/simulator/scenarios/conditions.ts";
import { options } from "../../src/simulator/scenarios/scenario-options.ts";

const page = readFileSync(new URL("../../docs/simulation.md", import.meta.url), "utf8");

/** The forms in the table under a title. */
function formsUnder(title: string): readonly (string | undefined)[] {
  const [, section = ""] = page.split(`\n### ${title}\n`);
  const [own = ""] = section.split(/\n##+ /);
  return [...own.matchAll(/^\| `(.*?)` \| \S/gm)].map(([, form]) => form);
}

describe("docs/simulation.md", () => {
  it.each([
    ["Commands", [...commands, repeat, end]],
    ["Conditions", conditions],
    ["Options", options],
  ])("explains the whole language: %s", (title, entries) => {
    expect(formsUnder(title)).toEqual(entries.map(({ form }) => form.text));
  });
});

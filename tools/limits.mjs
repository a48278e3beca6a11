/** Writes the tables of LIMITS.md from the comments in `src/core/limits.ts`: `npm run limits`. A test compares both. */
import { readFileSync, writeFileSync } from "node:fs";

const source = new URL("../src/core/limits.ts", import.meta.url);
const page = new URL("../LIMITS.md", import.meta.url);
const tables = /(?<=<!-- tables: npm run limits -->\n)[\s\S]*(?=<!-- end of tables -->)/;

/** The comment above a limit, if it says whom a change matters to; the limit; its size in larger units. */
const entry =
  /^ {2}(?:\/\*\* (agent|wire|disk|state|wire, disk): (.+) \*\/\n {2})?(\w+): ([\d_]+),(?: \/\/ (\d+ [KM]iB))?$/gm;

/** @param {number} bytes */
function largerUnit(bytes) {
  if (bytes % 1024 !== 0) return undefined;
  const kibibytes = bytes / 1024;
  return kibibytes % 1024 === 0 ? `${kibibytes / 1024} MiB` : `${kibibytes} KiB`;
}

/** @param {string} section */
function table(section) {
  const rows = [...section.matchAll(entry)].flatMap(([, scope, text, name = "", digits = "", unit]) => {
    const value = Number(digits.replaceAll("_", ""));
    const expected = name.includes("Bytes") ? largerUnit(value) : undefined;
    if (unit !== expected) throw new Error(`The comment behind ${name} has to be: ${expected ?? "none"}`);
    if (scope === undefined) return [];
    const size = unit === undefined ? "" : ` (${unit})`;
    return [`| \`${name}\` | ${value.toLocaleString("en")}${size} | ${text} | ${scope} |`];
  });
  return ["| name | value | what happens there | changes for |", "|---|---|---|---|", ...rows].join("\n");
}

/** LIMITS.md with its tables as they have to be. */
export function limitsPage() {
  const [, ...sections] = readFileSync(source, "utf8").split("  // ── ");
  const texts = sections.map((section) => {
    const title = section.slice(0, section.indexOf(" ──"));
    return `\n## ${title.charAt(0).toUpperCase()}${title.slice(1)}\n\n${table(section)}\n`;
  });
  return readFileSync(page, "utf8").replace(tables, () => `${texts.join("")}\n`);
}

if (import.meta.main) writeFileSync(page, limitsPage());

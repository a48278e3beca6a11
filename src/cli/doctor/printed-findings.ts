/** Prints the doctor's findings below their headings. */
import type { Paint, Style } from "../terminal/colours.ts";
import { counted } from "../../platform/numbers.ts";
import type { Finding } from "../../client/diagnosis/findings.ts";

const signs: Readonly<Record<Finding["level"], readonly [sign: string, style: Style]>> = {
  fine: ["✔", "green"],
  warning: ["!", "yellow"],
  problem: ["✖", "red"],
};

export function countsOf(findings: readonly Finding[]): {
  readonly problems: number;
  readonly warnings: number;
} {
  const of = (level: Finding["level"]): number =>
    findings.filter((finding) => finding.level === level).length;
  return { problems: of("problem"), warnings: of("warning") };
}

export function pageLines(findings: readonly Finding[], paint: Paint): string[] {
  const lines: string[] = [];
  for (const [part, those] of Map.groupBy(findings, ({ of }) => of)) {
    lines.push(paint("bold", part));
    for (const { level, what, toDo } of those) {
      const [sign, style] = signs[level];
      lines.push(`  ${paint(style, sign)} ${what}`);
      if (toDo !== undefined) lines.push(`      ${toDo}`);
    }
  }
  const { problems, warnings } = countsOf(findings);
  const isWell = problems + warnings === 0;
  const verdict = `${counted(problems, "problem")}, ${counted(warnings, "warning")}.`;
  return [...lines, isWell ? paint("green", "All is well.") : verdict];
}

import { createHash } from "node:crypto";

/** Shuffles the choices for each voter, deterministically, to counter position bias, which is strongest in language models. */
export function orderedFor(voter: string, question: string, choices: readonly string[]): readonly string[] {
  const rank = (choice: string): string =>
    createHash("sha256")
      .update(JSON.stringify([question, voter, choice]))
      .digest("hex");
  const ranked = choices.map((choice) => [rank(choice), choice] as const);
  return ranked.toSorted(([a], [b]) => (a < b ? -1 : 1)).map(([, choice]) => choice);
}

/** A person at the terminal as a voter. */
import { askLine } from "../../platform/ask-line.ts";
import type { Voter } from "./panel.ts";

export interface TerminalQuestion {
  readonly question: string;
  readonly choices: readonly string[];
  /** The valid range, for a question without choices. */
  readonly range?: string | undefined;
  readonly signal: AbortSignal;
}

/** A voter for a panel: shows the question and its choices on stderr, and reads lines from stdin until one is a valid choice. */
export const askPerson: Voter = async ({ question, choices, signal }) => {
  if (!process.stdin.isTTY) throw new Error("nobody can be asked, because stdin is not a terminal");
  const answer = earlier.then(async () => askForChoice({ question, choices, signal }));
  earlier = answer.catch(() => {});
  return answer;
};

/** Ends when all earlier questions are answered. Two open at once would both read the same line. */
let earlier: Promise<unknown> = Promise.resolve();

async function askForChoice(asked: TerminalQuestion): Promise<string> {
  for (;;) {
    const words = asked.signal.aborted ? undefined : await askInTerminal(asked);
    if (words === undefined) throw new Error("nobody answered");
    const [choice = ""] = words;
    if (words.length === 1 && asked.choices.includes(choice)) return choice;
  }
}

/** The words of the answer, with the numbers of rows replaced by their choices. Undefined if nobody answers. */
export async function askInTerminal(asked: TerminalQuestion): Promise<readonly string[] | undefined> {
  const { question, choices, range = "", signal } = asked;
  const rows = numberedRows(choices);
  const lines = [question, ...choices.map((choice, at) => `  ${rows.size > 0 ? at + 1 : "-"}  ${choice}`)];
  // Control characters in a question could change what the terminal shows.
  process.stderr.write(lines.map((line) => `${line.replaceAll(/\p{Cc}/gu, " ")}\n`).join(""));
  const answer = await askLine(`Your vote${range}: `, signal);
  return answer === undefined ? undefined : wordsOf(answer, choices);
}

/** The choices by the numbers of their rows. Empty if a choice is such a number itself, because an answer could mean either. */
function numberedRows(choices: readonly string[]): ReadonlyMap<string, string> {
  const rows = new Map(choices.map((choice, at) => [String(at + 1), choice]));
  return choices.some((choice) => rows.has(choice)) ? new Map() : rows;
}

export function wordsOf(answer: string, choices: readonly string[]): readonly string[] {
  const whole = answer.trim();
  if (choices.includes(whole)) return [whole];
  const rows = numberedRows(choices);
  // A ranking has `=` between ties.
  const named = (word: string): string => word.replaceAll(/[^=]+/g, (part) => rows.get(part) ?? part);
  return (whole.match(/\S+/g) ?? []).map((word) => (choices.includes(word) ? word : named(word)));
}

import type { Ballot } from "../../voting/index.ts";
import type { MotionState } from "./motion-face.ts";

/** Parses a voter's words: a number, a choice, several, or a ranking with `=` between ties. Undefined if they are not the one number asked for. */
export function typedBallot({ choices, rule }: MotionState, words: readonly string[]): Ballot | undefined {
  const [only = ""] = words;
  if (choices === undefined) {
    const isNumber = words.length === 1 && only.trim() !== "" && Number.isFinite(Number(only));
    return isNumber ? { number: Number(only) } : undefined;
  }
  if (rule === "approval") return { choices: words };
  if (rule !== "schulze" && words.length === 1) return { choice: only };
  return { ranking: words.map((place) => (choices.includes(place) ? place : place.split("="))) };
}

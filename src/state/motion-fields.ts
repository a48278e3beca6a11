/** Reads and validates the motion or ballot in a command. Every agent must reject the same commands. */
import { isWellFormed, limits, MalformedError, utf8Length } from "../core/index.ts";
import type { Json } from "../core/json.ts";
import {
  electorateError,
  namedRules,
  questionError,
  type Ballot,
  type Electorate,
  type Question,
  type Rule,
} from "../voting/index.ts";
import { Fields } from "./fields.ts";

/** What is wrong with the argument of `open`; undefined if it is valid. */
export function motionError(argument: Json): string | undefined {
  try {
    readMotion(new Fields(argument));
    return undefined;
  } catch (error) {
    if (error instanceof MalformedError) return error.message;
    throw error;
  }
}

/** Reads the motion and its duration from the command `open`. Throws `MalformedError`. */
export function readMotion(fields: Fields): { readonly asked: Asked; readonly lastsMs: number } {
  return { asked: readAsked(fields), lastsMs: fields.integer("closesInMs", 1, limits.motionMsMax) };
}

function readAsked(fields: Fields): Asked {
  const voters = list(fields, "voters", limits.motionVotersMax).map((voter) => {
    const [name, weight] = Array.isArray(voter) ? (voter as readonly Json[]) : [];
    return [fields.checkedName("voters", name), numberIn(weight)] as const;
  });
  if (new Map(voters).size < voters.length) throw new MalformedError("a voter is named twice");
  const asked: Asked = {
    question: readText(fields, "question"),
    about: readQuestion(fields),
    voters,
    quorum: fields.integer("quorum", 1, Number.MAX_SAFE_INTEGER),
    vetoes: names(fields, "vetoes", limits.motionVotersMax),
    sealed: fields.value("sealed") === true,
    ...(fields.value("signed") === true && { signed: true as const }),
  };
  const error = questionError(asked.about) ?? electorateError(electorateOf(asked));
  if (error !== undefined) throw new MalformedError(error);
  return asked;
}

export function electorateOf({ voters, quorum, vetoes }: Asked): Electorate {
  return { weights: new Map(voters), quorum, vetoes: new Set(vetoes) };
}

function readQuestion(fields: Fields): Question {
  const number = fields.value("number");
  if (number === undefined)
    return { choices: names(fields, "choices", limits.motionChoicesMax), rule: readRule(fields) };
  const scale = new Fields(number);
  const [min, max, step] = ["min", "max", "step"].map((field) => numberIn(scale.value(field)));
  const unit = scale.value("unit") === undefined ? {} : { unit: scale.name("unit") };
  const outliers =
    fields.value("outliers") === undefined ? {} : { outliers: numberIn(fields.value("outliers")) };
  return { number: { min: min!, max: max!, step: step!, ...unit }, ...outliers };
}

function readRule(fields: Fields): Rule {
  const rule = fields.value("rule");
  const named = namedRules.find((known) => known === rule);
  if (named !== undefined) return named;
  if (typeof rule !== "object")
    throw new MalformedError(`rule is none of ${namedRules.join(", ")}, or atLeast`);
  const [part, whole] = list(new Fields(rule), "atLeast", 2).map(numberIn);
  return { atLeast: [part ?? 0, whole ?? 0] };
}

/** A question, or the reason for a ballot. */
function readText(fields: Fields, field: string): string {
  const text = fields.value(field);
  if (typeof text !== "string" || text === "" || !isWellFormed(text))
    throw new MalformedError(`${field} is not a text`);
  if (text.length > limits.motionTextBytesMax || utf8Length(text) > limits.motionTextBytesMax)
    throw new MalformedError(`${field} is longer than ${limits.motionTextBytesMax} bytes`);
  return text;
}

/** Reads a ballot and its reason, from a command or from what the voter signed. */
export function readGivenBallot(fields: Fields, voter: string): GivenBallot {
  const reason = fields.value("reason") !== undefined && { reason: readText(fields, "reason") };
  return { voter, ballot: readBallot(fields.value("ballot")), ...reason };
}

function readBallot(given: Json | undefined): Ballot {
  const fields = new Fields(given);
  if (fields.value("abstain") === true) return { abstain: true };
  if (typeof fields.value("number") === "number") return { number: fields.value("number") as number };
  if (fields.value("choice") !== undefined) return { choice: fields.name("choice") };
  if (fields.value("choices") !== undefined)
    return { choices: names(fields, "choices", limits.motionChoicesMax) };
  const ranking = list(fields, "ranking", limits.motionChoicesMax).map((place) =>
    Array.isArray(place)
      ? (place as readonly Json[]).map((name) => fields.checkedName("ranking", name))
      : fields.checkedName("ranking", place),
  );
  return { ranking };
}

/** NaN fails the later checks. `Number` of an object could throw, with a text that depends on the version of Node. */
function numberIn(given: Json | undefined): number {
  return typeof given === "object" && given !== null ? NaN : Number(given);
}

function names(fields: Fields, field: string, countMax: number): readonly string[] {
  return list(fields, field, countMax).map((name) => fields.checkedName(field, name));
}

function list(fields: Fields, field: string, countMax: number): readonly Json[] {
  const given = fields.value(field);
  if (Array.isArray(given) && given.length <= countMax) return given as readonly Json[];
  throw new MalformedError(`${field} is not a list of up to ${countMax}`);
}

/** A motion's question, voters and rules, as given to `open`. */
export type Asked = {
  readonly question: string;
  readonly about: Question;
  readonly voters: readonly (readonly [name: string, weight: number])[];
  readonly quorum: number;
  readonly vetoes: readonly string[];
  /** Nobody is shown a ballot before the motion closes. */
  readonly sealed: boolean;
  /** Voters sign their ballots. */
  readonly signed?: true;
};

/** A voter's last ballot before the close. */
export type GivenBallot = { readonly voter: string; readonly ballot: Ballot; readonly reason?: string };

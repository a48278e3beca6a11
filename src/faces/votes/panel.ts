/**
 * Panels: several voters answer a question independently, and a rule makes one outcome of it. A voter is any function: a
 * language model, a check that runs, a person. Voters are asked only as far as their answers can still change the outcome.
 */
import { badOption, isList, isRecord, readEntries, shown, thrownMessage } from "../../core/arguments.ts";
import { checkedJson } from "../../state/index.ts";
import {
  ballotError,
  electorateError,
  isDecided,
  outcomeOf,
  questionError,
  usualQuorum,
  type Ballot,
  type Choice,
  type Electorate,
  type Outcome,
  type Rule,
} from "../../voting/index.ts";
import { abortedError } from "../call.ts";
import { orderedFor } from "./choice-order.ts";
import { asGiven, checker, checkFunction, checkSignal, checkTimeoutMs, type Checks } from "../options.ts";
import { totalOf } from "../../voting/ballots.ts";
import { listenToAbort, stopListeningToAbort } from "../../platform/signals.ts";
import { answerTimer } from "../../platform/timer.ts";

/** What a voter is asked. `signal` aborts when its time is over, or when the call is aborted. */
export interface PanelQuestion {
  readonly question: string;
  /** Shuffled for each voter, to counter position bias. */
  readonly choices: readonly string[];
  readonly signal: AbortSignal;
}

/** Answers with a ballot, or with the text of one of the choices. Anything else, late or thrown, is an abstention. */
export type Voter = (asked: PanelQuestion) => Promise<Ballot | string> | Ballot | string;

export interface PanelOptions {
  readonly choices: readonly string[];
  readonly voters: Readonly<Record<string, Voter>>;
  /** Whole numbers, for voters that are right more often. Default: 1 for each. */
  readonly weights?: Readonly<Record<string, number>> | undefined;
  /** Default: more than half of what was cast. */
  readonly rule?: Rule | undefined;
  /** How much weight must choose, or say that it abstains. Voters that fail don't count. Default: more than half. */
  readonly quorum?: number | undefined;
  /** Time for each voter to answer, in milliseconds. Default 60,000. A stall of this process, as in `execSync`, uses at most 500 ms. */
  readonly voterTimeoutMs?: number | undefined;
  /** Asked if the panel comes to no outcome, for example `askPerson`. Its choice then counts alone. There is no time-out. */
  readonly otherwise?: Voter | undefined;
}

export type PanelOutcome = Outcome & {
  /** Who was asked. The others could not have changed the outcome. */
  readonly asked: readonly string[];
  /** How many calls that saved. */
  readonly saved: number;
  /** Why voters abstained. */
  readonly reasons: Readonly<Record<string, string>>;
  /** The fallback voter (`otherwise`) decided. */
  readonly isOtherwise: boolean;
};

export interface Panel {
  ask(question: string, call?: { readonly signal?: AbortSignal | undefined }): Promise<PanelOutcome>;
}

const voterTimeoutMsDefault = 60_000;
const like = '{ choices: ["merge", "reject"], voters: { tests, ann } }';

const checkPanel = checker("a panel", like, {
  choices: (choices) => {
    if (!isList(choices)) return [];
    if (choices.every((choice) => typeof choice === "string")) return [...choices];
    throw badOption("A choice of the panel is not a text.", `A panel is like ${like}.`);
  },
  voters: (voters) => new Map(readEntries("The voters", voters, '{ ann: async () => "merge" }')),
  weights: (weights = {}) => new Map(readEntries("The weights", weights, "{ ann: 2 }")),
  rule: (rule = "majority") => checkedJson(rule) as Rule,
  quorum: asGiven,
  voterTimeoutMs: (ms, name) => checkTimeoutMs(ms ?? voterTimeoutMsDefault, name),
  otherwise: asGiven,
} satisfies Checks<PanelOptions>);

const checkAsk = checker("a question", "{ signal }", { signal: checkSignal });

/** Throws `BAD_OPTION`, and `BAD_VALUE` for a rule that is not plain data. */
export function createPanel(options: PanelOptions): Panel {
  const {
    choices,
    rule,
    voters,
    weights: given,
    voterTimeoutMs,
    otherwise,
    ...checked
  } = checkPanel(options);
  const stranger = [...given.keys()].find((name) => !voters.has(name));
  if (stranger !== undefined)
    throw badOption(`There is a weight for ${shown(stranger)}, which is not a voter.`, "Check its spelling.");
  const question: Choice = { choices, rule };
  const weights = new Map([...voters.keys()].map((name) => [name, (given.get(name) ?? 1) as number]));
  const quorum = (checked.quorum ?? usualQuorum(weights)) as number;
  const electorate: Electorate = { weights, quorum, vetoes: new Set() };
  const error = questionError(question) ?? electorateError(electorate);
  if (error !== undefined) throw badOption(`The panel can't vote: ${error}.`, `Give options like ${like}.`);
  const all = otherwise === undefined ? voters : [...voters, ["otherwise", otherwise] as const];
  for (const [name, voter] of all) checkFunction(voter, `The voter ${name}`);
  const parts = { question, electorate, voters: voters as Map<string, Voter>, voterTimeoutMs };
  return {
    ask: async (text, call) => {
      if (typeof text !== "string")
        throw badOption(`The question is ${shown(text)}.`, 'Give a text, like "Merge change 17?".');
      const poll = new Poll({ ...parts, text, ...checkAsk(call) });
      await poll.run();
      if (poll.outcome.kind === "undecided" && otherwise !== undefined)
        await poll.askOtherwise(otherwise as Voter);
      return poll.outcome;
    },
  };
}

interface PollParts {
  readonly text: string;
  readonly question: Choice;
  readonly electorate: Electorate;
  readonly voters: ReadonlyMap<string, Voter>;
  readonly voterTimeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

/** One question to a panel. */
class Poll {
  readonly #parts: PollParts;
  readonly #ballots = new Map<string, Ballot>();
  readonly #reasons = new Map<string, string>();
  /** The ballot of the fallback voter. */
  #last: Ballot | undefined;
  #electorate: Electorate;

  constructor(parts: PollParts) {
    this.#parts = parts;
    this.#electorate = parts.electorate;
  }

  get outcome(): PanelOutcome {
    const { question, voters } = this.#parts;
    const alone: Electorate = { weights: new Map([["", 1]]), quorum: 1, vetoes: new Set() };
    const outcome = outcomeOf(question, this.#electorate, this.#ballots);
    const last =
      this.#last === undefined ? undefined : outcomeOf(question, alone, new Map([["", this.#last]]));
    const { tally, cast, abstained, missing } = outcome;
    return {
      ...(last?.kind === "chosen" ? { ...last, tally, cast, abstained, missing } : outcome),
      asked: [...this.#ballots.keys()],
      saved: voters.size - this.#ballots.size,
      reasons: Object.fromEntries(this.#reasons),
      isOtherwise: last?.kind === "chosen",
    };
  }

  /** Asks as few voters at a time as can decide the vote if they agree. */
  async run(): Promise<void> {
    const { question, electorate, voters, voterTimeoutMs } = this.#parts;
    const total = totalOf(electorate.weights);
    while (this.#electorate.quorum <= total && !isDecided(question, this.#electorate, this.#ballots)) {
      const waiting = [...voters].filter(([name]) => !this.#ballots.has(name));
      const next = waiting.slice(0, this.#fewest(waiting.map(([name]) => name)));
      const ballots = await Promise.all(
        next.map(async ([name, voter]) => this.#ask(name, voter, voterTimeoutMs)),
      );
      for (const [at, [name]] of next.entries()) this.#ballots.set(name, ballots[at]!);
      // A failure counts as an abstention, so it raises the quorum by its own weight.
      const failed = [...this.#reasons.keys()];
      const quorum = failed.reduce((sum, name) => sum + electorate.weights.get(name)!, electorate.quorum);
      this.#electorate = { ...electorate, quorum };
    }
  }

  async askOtherwise(voter: Voter): Promise<void> {
    this.#last = await this.#ask("otherwise", voter);
  }

  #fewest(waiting: readonly string[]): number {
    const [{ question }, electorate] = [this.#parts, this.#electorate];
    const { tally } = outcomeOf(question, electorate, this.#ballots);
    const choice = question.choices.reduce((best, one) => (tally[one]! > tally[best]! ? one : best));
    const decides = (count: number): boolean => {
      const agreeing = waiting.slice(0, count).map((name): [string, Ballot] => [name, { choice }]);
      return isDecided(question, electorate, new Map([...this.#ballots, ...agreeing]));
    };
    return waiting.findIndex((_, at) => decides(at + 1)) + 1;
  }

  /** The voter's ballot. An abstention has a reason, unless the voter said that it abstains. */
  async #ask(name: string, voter: Voter, timeoutMs?: number): Promise<Ballot> {
    const { text, question, signal } = this.#parts;
    const ending = new AbortController();
    const timer = timeoutMs === undefined ? undefined : answerTimer(timeoutMs, () => ending.abort());
    const over = ending.signal;
    const { promise: late, reject } = Promise.withResolvers<never>();
    over.addEventListener("abort", () => reject(new Error("no answer in time")));
    const listener = { aborted: (): void => ending.abort(signal?.reason) };
    listenToAbort(signal, listener);
    try {
      signal?.throwIfAborted();
      const asked = { question: text, choices: orderedFor(name, text, question.choices), signal: over };
      const ballot = ballotFrom(
        await Promise.race([Promise.resolve(asked).then(voter), late]),
        question.choices,
      );
      const error = ballotError(ballot, question);
      if (error === undefined) return ballot;
      this.#reasons.set(name, error);
    } catch (error) {
      if (signal?.aborted === true) throw abortedError("notDone");
      this.#reasons.set(name, thrownMessage(error));
    } finally {
      timer?.clear();
      stopListeningToAbort(signal, listener);
    }
    return { abstain: true };
  }
}

/** What may stand around a choice: quotes, brackets, emphasis, a full stop. Other symbols matter, as in -1 or C++. */
const before = /^(?:#+\s|[\s"'`*_\p{Ps}\p{Pi}\p{Pf}])+/u;
/** An answer may begin with a bullet or a quote mark. Before a number they are a sign or a comparison. */
const bullets = /^(?:[-#>]+\s+)+(?!\P{L}*\d)/u;
const closing = /[\s"'`*_\p{Pe}\p{Pi}\p{Pf}\p{Terminal_Punctuation}]/u.source;
/** Tries each run of them only from its start. Otherwise a long run within an answer takes quadratic time. */
const after = new RegExp(`(?<!${closing})${closing}+$`, "u");

const bare = (text: string): string => text.replace(before, "").replace(after, "").toLowerCase();

/** Checks the form, which `ballotError` relies on. An empty approval says that no choice is right; an empty ranking says nothing. */
function isBallot(fields: Readonly<Record<string, unknown>>): fields is Ballot {
  if ("abstain" in fields) return fields["abstain"] === true;
  const { choices = [], ranking = [] } = fields;
  if (!isList(choices) || !isList(ranking)) return false;
  const ranked = ranking.flat();
  if ([...choices, ...ranked].includes(undefined)) return false;
  return "choice" in fields || "choices" in fields || ranked.length > 0;
}

/** The whole answer must be a choice, in any case. To search in it would count "I would not merge" as "merge". */
function ballotFrom(answer: unknown, choices: readonly string[]): Ballot {
  if (isRecord(answer)) {
    // The count looks only at which fields exist, so `abstain: false` must go.
    const ballot = Object.fromEntries(
      Object.entries(answer).filter(([, value]) => (value ?? false) !== false),
    );
    if (isBallot(ballot)) return ballot;
    throw new Error('the answer is not a ballot like { choice: "merge" }');
  }
  const said = String(answer);
  if (choices.includes(said)) return { choice: said };
  const words = [bare(said), bare(bare(said).replace(bullets, ""))].filter((word) => word !== "");
  const [choice, another] = choices.filter((one) => words.includes(bare(one)));
  if (choice !== undefined && another === undefined) return { choice };
  throw new Error(`the answer is ${shown(answer)}, which is none of the choices`);
}

/**
 * Parses a line of a scenario. Each command, condition and option has a *form* such as `pause AGENTS for TIME`. It consists of fixed
 * words (`has/have`: either) and capitalized placeholders. The type of the parsed values follows from the text: here `{ agents, time }`.
 */
import { assert } from "../../core/assert.ts";
import { nearest } from "../../core/nearest.ts";
import type { SimulatedAgent } from "../agents/agent.ts";
import type { AgentRoles } from "./agent-roles.ts";
import type { ScenarioRun, Wait } from "./run.ts";
import { isSign, ScenarioError, wordsOf, type SourcePosition, type Word } from "./words.ts";

/** The values of placeholders, by kind, when the line runs. */
export interface PlaceholderValues {
  readonly agent: SimulatedAgent;
  readonly agents: readonly SimulatedAgent[];
  readonly sides: readonly (readonly SimulatedAgent[])[];
  readonly links: readonly Direction[];
  /** In seconds. */
  readonly time: number;
  readonly number: number;
  readonly numbers: readonly number[];
  /** 0 to 1. */
  readonly percent: number;
  readonly bytes: number;
  readonly key: string;
  /** Undefined: `nothing`. */
  readonly value: string | undefined;
  readonly conditions: Expectation;
}

/** One direction between two agents. */
export type Direction = readonly [from: SimulatedAgent, to: SimulatedAgent];

/** Conditions that a scenario expects. */
export interface Expectation {
  readonly text: string;
  /** They all hold when the check begins, so only `for` can make them fail. */
  readonly holdsAtFirst?: boolean;
  /** Returns a function that checks the conditions from now on. */
  begin(run: ScenarioRun, how: Wait["how"]): () => boolean;
}

type PlaceholderKind = keyof PlaceholderValues;

type GivenByPiece<Piece extends string> =
  Piece extends Uppercase<Piece>
    ? Lowercase<Piece> extends PlaceholderKind
      ? { readonly [Name in Lowercase<Piece>]: PlaceholderValues[Name] }
      : unknown
    : unknown;

/** The values that a form with this text yields. */
export type FormArguments<Text extends string> = Text extends `${infer First} ${infer Rest}`
  ? GivenByPiece<First> & FormArguments<Rest>
  : GivenByPiece<Text>;

/** A value that is only known when the line runs, such as the current leader. */
export type Resolve<Value> = (roles: AgentRoles) => Value;

/** Each function parses one kind of placeholder. Undefined: the text does not match, and the reader knows what was expected. */
export type KindReaders = {
  readonly [Name in PlaceholderKind]: (reader: Reader) => Resolve<PlaceholderValues[Name]> | undefined;
};

export interface Form {
  /** What the form describes, for example `a command`. */
  readonly of: string;
  readonly text: string;
  /** For each piece its alternative words, or the kind of its placeholder. */
  readonly pieces: readonly (readonly string[] | PlaceholderKind)[];
}

/** An entry in the table of commands, conditions or options. `act` gets the values of the form's placeholders. */
export interface FormEntry<Act> {
  readonly form: Form;
  readonly act: Act;
  /** It works with PBFT and gossip, too: it uses nothing but a `StoryRun`. */
  readonly isForAll?: true;
}

/** The entry that matches some words, with their values. */
export interface Chosen<Of> {
  readonly entry: Of;
  readonly given: Resolve<object>;
}

export function forAll<Of extends FormEntry<unknown>>(entry: Of): Of {
  return { ...entry, isForAll: true };
}

export function formOf(of: string, text: string): Form {
  const pieces = wordsOf(text, { file: of, line: 0 }).map((word) =>
    /^[A-Z]+$/.test(word.text) ? (word.text.toLowerCase() as PlaceholderKind) : word.text.split("/"),
  );
  return { of, text, pieces };
}

interface Miss {
  /** Number of the word. */
  readonly at: number;
  readonly expected: string;
  /** Words that would have matched. */
  readonly literals: readonly string[];
  readonly form: Form;
  /** Whether this is the first word of the form. */
  readonly opens: boolean;
}

/** Reads the words of a line, and remembers the furthest mismatches for error messages. */
export class Reader {
  /** Number of agents in the scenario. */
  readonly agents: number;
  /** Whether all forms chosen so far work with every mechanism. */
  isForAll = true;
  readonly #text: string;
  readonly #words: readonly Word[];
  readonly #kinds: KindReaders;
  #at = 0;
  #form: Form | undefined;
  /** Index of the form's first word. */
  #start = 0;
  /** Whether something specific to the form has matched, not just any word. */
  #isSure = false;
  /** The furthest mismatches of all forms. */
  #misses: Miss[] = [];

  constructor(
    { text, words }: { readonly text: string; readonly words: readonly Word[] },
    agents: number,
    kinds: KindReaders,
  ) {
    this.#text = text;
    this.#words = words;
    this.agents = agents;
    this.#kinds = kinds;
  }

  get at(): number {
    return this.#at;
  }

  get isAtEnd(): boolean {
    return this.#at === this.#words.length;
  }

  /** The text from that word up to the current one. */
  textFrom(start: number): string {
    const [first, last] = [this.#words[start], this.#words[this.#at - 1]];
    return first === undefined || last === undefined ? "" : this.#text.slice(first.column - 1, last.end);
  }

  /** Consumes the next word if it is one of these. */
  accept(...literals: readonly string[]): boolean {
    const word = this.#words[this.#at];
    if (word === undefined || word.quoted || !literals.includes(word.text)) return false;
    this.#at += 1;
    this.#isSure = true;
    return true;
  }

  /** Consumes the next word if `read` accepts it. */
  take<Value>(read: (text: string) => Value | undefined): Value | undefined {
    const word = this.#words[this.#at];
    if (word === undefined || isSign(word)) return undefined;
    const value = read(word.text);
    if (value === undefined) return undefined;
    this.#at += 1;
    this.#isSure = true;
    return value;
  }

  /** Consumes the next word, whatever it is. */
  takeAny(): string | undefined {
    const wasSure = this.#isSure;
    const text = this.take((any) => any);
    this.#isSure = wasSure;
    return text;
  }

  /** Records what was expected at the current word. */
  miss(expected: string, literals: readonly string[] = []): undefined {
    const form = this.#form;
    const opens = this.#at === this.#start;
    if (form === undefined || !(this.#isSure || opens)) return undefined;
    const furthest = this.#misses[0]?.at ?? 0;
    if (this.#at > furthest) this.#misses = [];
    if (this.#at >= furthest)
      this.#misses.push({ at: this.#at, expected: opens ? form.of : expected, literals, form, opens });
    return undefined;
  }

  /** Parses a form. `last`: the line must end after it. Undefined: it does not match, and the reader goes back. */
  read(form: Form, end: "last" | "more may follow"): Resolve<object> | undefined {
    const outer = { at: this.#at, form: this.#form, start: this.#start, isSure: this.#isSure };
    this.#form = form;
    this.#start = this.#at;
    this.#isSure = false;
    let given = this.#given(form);
    if (given !== undefined && end === "last" && !this.isAtEnd) given = this.miss("the end of the line");
    if (given === undefined) this.#at = outer.at;
    this.#form = outer.form;
    this.#start = outer.start;
    this.#isSure = outer.isSure || given !== undefined;
    return given;
  }

  /** Parses the first of these forms that matches. */
  choose<Of extends FormEntry<unknown>>(
    entries: readonly Of[],
    end: "last" | "more may follow",
  ): Chosen<Of> | undefined {
    for (const entry of entries) {
      const given = this.read(entry.form, end);
      if (given === undefined) continue;
      this.isForAll &&= entry.isForAll === true;
      return { entry, given };
    }
    return undefined;
  }

  #given({ pieces }: Form): Resolve<object> | undefined {
    const given: (readonly [string, Resolve<unknown>])[] = [];
    for (const piece of pieces) {
      if (typeof piece === "string") {
        const value = this.#kinds[piece](this);
        if (value === undefined) return undefined;
        given.push([piece, value]);
      } else if (!this.accept(...piece)) {
        return this.miss(`"${piece.join(`" or "`)}"`, piece);
      }
    }
    return (roles) => Object.fromEntries(given.map(([name, value]) => [name, value(roles)]));
  }

  /** Throws an error with the expected words and a suggestion. */
  fail(place: SourcePosition): never {
    const [first] = this.#misses;
    assert(first !== undefined, "a line without a match has a mismatch");
    const word = this.#words[first.at];
    const column = word?.column ?? (this.#words.at(-1)?.end ?? 0) + 1;
    const expected = [...new Set(this.#misses.map((miss) => miss.expected))].join(", or ");
    const found = word === undefined ? "the line ends here" : `this is "${word.text}"`;
    throw new ScenarioError(place, column, `expected ${expected}, but ${found}${this.#suggestion(word)}`);
  }

  #suggestion(word: Word | undefined): string {
    if (word === undefined) return "";
    const forms = new Map<string, string>();
    for (const { literals, form } of this.#misses)
      for (const literal of literals) if (!forms.has(literal)) forms.set(literal, form.text);
    const meant = nearest(word.text, forms.keys());
    if (meant !== undefined) return `. Did you mean "${forms.get(meant)}"?`;
    return this.#misses.every(({ opens }) => opens)
      ? ". docs/simulation.md in the repository lists what there is"
      : "";
  }
}

/** Parses a scenario: title, options and commands. */
import type { SimulationOptions } from "../options.ts";
import { Violation } from "../violation.ts";
import { AgentRoles } from "./agent-roles.ts";
import { commands, end, repeat, type Command } from "./commands.ts";
import { readConditions } from "./conditions.ts";
import { Reader, type Chosen, type Expectation, type KindReaders } from "./forms.ts";
import { kinds } from "./kinds.ts";
import { agentsOption, newcomersOption, options, quorumsOption, type Option } from "./scenario-options.ts";
import type { ScenarioRun, Script, Wait } from "./run.ts";
import { ScenarioError, wordsOf, type SourcePosition, type Word } from "./words.ts";

const mechanisms = ["raft", "paxos", "pbft", "gossip"] as const;
export type StoryMechanism = (typeof mechanisms)[number];

export interface Scenario {
  /** Its name on the command line. */
  readonly name: string;
  /** One sentence that says what happens. */
  readonly title: string;
  /** Changes the default options, which have three agents, a healthy network and busy clients. */
  readonly world: (usual: SimulationOptions) => SimulationOptions;
  readonly script: Script;
  /** The mechanism that it names, if any. */
  readonly mechanism?: StoryMechanism | undefined;
  /** Its first line that needs Raft or Multi-Paxos. */
  readonly needsLog?: SourcePosition | undefined;
  readonly linesBeforeCommands?: number;
  /** Names the lines that mislead, like expectations that can't fail. */
  readonly warnings?: readonly string[];
}

interface Line {
  readonly place: SourcePosition;
  readonly text: string;
  readonly words: readonly Word[];
  /** Whether it works with every mechanism. Set by parsing. */
  isForAll?: boolean;
  /** Set by parsing. */
  warning?: string | undefined;
}

interface Setting {
  readonly place: SourcePosition;
  readonly option: Option;
  readonly given: object;
}

const allKinds: KindReaders = { ...kinds, conditions: readConditions };
/** Resolves values that don't depend on agents while we parse. */
const noAgents = new AgentRoles([], () => undefined);
const agentsUsual = 3;
const agentsMax = 7;
/** `\s` also matches a byte order mark. */
const title = /^\s*title:\s*(\S.*?)\s*$/;

/** Throws a {@link ScenarioError} for the first error. `file` is for its message only. */
export function parseScenario(
  text: string,
  { name, file }: { readonly name: string; readonly file: string },
): Scenario {
  const written = text.split(/\r?\n/);
  const first = written.findIndex((line) => !/^\s*(#|$)/.test(line));
  const [, sentence] = title.exec(written[first] ?? "") ?? [];
  if (sentence === undefined) {
    const place = { file, line: Math.max(first, 0) + 1 };
    throw new ScenarioError(place, 1, `a scenario begins with "title:" and a sentence`);
  }
  const lines = written
    .map((line, at): Line => {
      const place = { file, line: at + 1 };
      return { place, text: line, words: at <= first ? [] : wordsOf(line, place) };
    })
    .filter(({ words }) => words.length > 0);
  const bodyAt = lines.findIndex((line) => !isOption(line));
  const head = lines.slice(0, bodyAt === -1 ? lines.length : bodyAt).map(readOption);
  const agents = countOf(head, agentsOption, [1, agentsMax]) ?? agentsUsual;
  countOf(head, newcomersOption, [0, agents - 1]);
  const named = head.findLast(({ option }) => option.form.text.startsWith("mechanism"));
  const mechanism = mechanisms.find((each) => named?.option.form.text.endsWith(each));
  const quorums = lines[head.findIndex(({ option }) => option === quorumsOption)];
  if (quorums !== undefined && mechanism !== "paxos")
    quorums.warning = `${file}:${quorums.place.line}: real Raft groups refuse these quorums. Add "mechanism: paxos".`;
  return {
    name,
    title: sentence,
    world: worldOf(head),
    script: readBody(lines.slice(head.length), agents),
    mechanism,
    needsLog: lines.find(({ isForAll }) => isForAll === false)?.place,
    linesBeforeCommands: head.at(-1)?.place.line ?? first + 1,
    warnings: lines.flatMap(({ warning }) => warning ?? []),
  };
}

// ── options ──

function isOption({ words }: Line): boolean {
  return words.some(({ text, quoted }) => text === ":" && !quoted);
}

function readOption(line: Line): Setting {
  const { place } = line;
  const reader = new Reader(line, 0, allKinds);
  const { entry, given } = reader.choose(options, "last") ?? reader.fail(place);
  line.isForAll = reader.isForAll;
  const values = given(noAgents);
  const numbers = Object.values(values as Record<string, number | number[]>).flat();
  const [min, max] = entry.range ?? [0, Number.POSITIVE_INFINITY];
  if (numbers.some((number) => number < min || number > max))
    throw new ScenarioError(place, 1, `"${entry.form.text}" takes ${min} to ${max}`);
  if (entry.isPositive === true && numbers.includes(0))
    throw new ScenarioError(place, 1, `"${entry.form.text}" takes more than 0`);
  return { place, option: entry, given: values };
}

function countOf(
  head: readonly Setting[],
  option: Option,
  [min, max]: readonly [number, number],
): number | undefined {
  const chosen = head.findLast((each) => each.option === option);
  if (chosen === undefined) return undefined;
  const { number } = chosen.given as { readonly number: number };
  if (number >= min && number <= max) return number;
  throw new ScenarioError(chosen.place, 1, `"${option.form.text}" takes ${min} to ${max} here`);
}

function worldOf(head: readonly Setting[]): Scenario["world"] {
  const inOrder = head.toSorted((a, b) => options.indexOf(a.option) - options.indexOf(b.option));
  return (usual) => {
    let world = usual;
    for (const { option, given } of inOrder) world = { ...world, ...option.act(world, given as never) };
    return world;
  };
}

// ── commands ──

function readBody(lines: readonly Line[], agents: number): Script {
  const blocks: { readonly opened: Line | undefined; readonly times: number; readonly steps: Script[] }[] = [
    { opened: undefined, times: 1, steps: [] },
  ];
  for (const line of lines) {
    const reader = new Reader(line, agents, allKinds);
    const times = reader.read(repeat.form, "last");
    const inner = blocks.at(-1);
    const outer = blocks.at(-2);
    if (times !== undefined) {
      const { number } = times(noAgents) as { readonly number: number };
      blocks.push({ opened: line, times: number, steps: [] });
    } else if (reader.read(end.form, "last") !== undefined) {
      if (inner === undefined || outer === undefined)
        throw new ScenarioError(line.place, 1, `there is no "${repeat.form.text}" that this could end`);
      blocks.pop();
      outer.steps.push(repeated(inner.steps, inner.times));
    } else inner?.steps.push(readCommand(line, reader));
  }
  const [whole, open] = blocks;
  if (open?.opened !== undefined)
    throw new ScenarioError(open.opened.place, 1, `this has no "${end.form.text}"`);
  return repeated(whole?.steps ?? [], 1);
}

function repeated(steps: readonly Script[], times: number): Script {
  return function* (run) {
    for (let time = 0; time < times; time++) for (const step of steps) yield* step(run);
  };
}

function readCommand(line: Line, reader: Reader): Script {
  if (isOption(line)) throw new ScenarioError(line.place, 1, "options must come before the first command");
  const chosen = reader.choose(commands, "last") ?? reader.fail(line.place);
  line.isForAll = reader.isForAll;
  line.warning = warningFor(line.place, chosen);
  return (run) => playLine(run, line, chosen);
}

/** `expect no election within 5s` reads well, but is true at once. It is no error, because scripts may rely on such runs. */
function warningFor({ file, line }: SourcePosition, { entry, given }: Chosen<Command>): string | undefined {
  if (!entry.form.text.startsWith("expect")) return undefined;
  const { conditions, time } = given(noAgents) as { readonly conditions: Expectation; readonly time: number };
  const { text, holdsAtFirst } = conditions;
  if (entry.form.text.endsWith("for TIME")) {
    if (time >= 1 || !text.includes("clients are served")) return undefined;
    return `${file}:${line}: "clients are served" counts full seconds, so it checks nothing. Give 1s or more.`;
  }
  if (holdsAtFirst !== true) return undefined;
  return `${file}:${line}: this is true at once, so it checks nothing. Write "expect ${text} for TIME".`;
}

/** Runs a line. Adds its place to the messages of failed expectations. */
function* playLine(
  run: ScenarioRun,
  { place: { file, line }, text }: Line,
  { entry, given }: Chosen<Command>,
): Generator<Wait, void, undefined> {
  const where = ` (${file}:${line})`;
  run.trace?.write("line", undefined, { text: text.trim() });
  run.roles.begin();
  try {
    const now = given(run.roles);
    run.roles.noteAffected();
    for (const wait of entry.act(run, now as never) ?? []) yield { ...wait, what: `${wait.what}${where}` };
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    throw new Violation(error.invariant, `${error.message}${where}`, { cause: error });
  }
}

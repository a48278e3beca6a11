/** Converts traces to readable text: `  1.204310 s  agent-2  leads in term 3`. */

export interface TraceLine {
  readonly time: number;
  readonly name: string;
  readonly agent?: string;
  readonly [fact: string]: unknown;
}

type Facts = Readonly<Record<string, unknown>>;

const nameWidth = 8;

/** Events of agents. All other events are faults. */
const sentences: Readonly<Record<string, (line: TraceLine) => string>> = {
  begin: ({ seed, members }) => `seed ${text(seed)}, with ${text(members)}`,
  start: (line) => (line["vote"] === undefined ? "starts" : `starts: ${state(line)}`),
  becomeFollower: ({ term }) => `follows in term ${text(term)}`,
  becomeCandidate: ({ term }) => `stands for election in term ${text(term)}`,
  becomeLeader: ({ term }) => `leads in term ${text(term)}`,
  becomeLearner: ({ term }) => `learns in term ${text(term)}`,
  vote: ({ vote, term }) => `votes for ${text(vote)} in term ${text(term)}`,
  replicate: ({ last }) => `appends to its own log, up to ${text(last)}`,
  append: ({ last }) => `appends up to ${text(last)}`,
  truncate: ({ last }) => `cuts its log back to ${text(last)}`,
  commit: ({ commit }) => `commits up to ${text(commit)}`,
  apply: ({ index, session, sequence }) =>
    `applies ${text(index)}: command ${text(sequence)} of session ${text(session)}`,
  restore: ({ index }) => `restores a snapshot at ${text(index)}`,
  send: ({ message }) => `→ ${text((message as Facts)["to"])}: ${messageText(message as Facts)}`,
  receive: ({ message }) => `← ${text((message as Facts)["from"])}: ${messageText(message as Facts)}`,
  line: ({ text: words }) => `story: ${text(words)}`,
  say: ({ text: words }) => text(words),
  ask: ({ key, value }) => `is asked by its client: ${text(key)} ${text(value)}`,
  told: ({ key, value }) => `has answered its client: ${text(key)} ${text(value)}`,
  value: ({ key, value = "nothing" }) => `has ${text(key)} = ${text(value)}`,
  believe: ({ of, is }) => `takes ${text(of)} for ${text(is)}`,
  end: ({ violated }) => (violated === undefined ? "the end" : `the end: ${text(violated)} is violated`),
};

export function traceInWords(line: TraceLine): string {
  const { time, agent = "" } = line;
  return `${(time / 1_000_000).toFixed(6).padStart(12)} s  ${agent.padEnd(nameWidth)} ${traceSentence(line)}`;
}

/** Without its time and agent. */
export function traceSentence(line: TraceLine): string {
  return sentences[line.name]?.(line) ?? faultText(line);
}

/** Whether the line is a fault or another intervention from outside. */
export function isFault({ name }: TraceLine): boolean {
  return sentences[name] === undefined;
}

/** `*** diskHang`, `*** crash, how: kill`. */
function faultText({ time: _time, name, agent: _agent, ...facts }: TraceLine): string {
  return ["*** " + name, ...factsOf(facts)].join(", ");
}

function messageText({ from: _from, to: _to, kind, ...facts }: Facts): string {
  return [text(kind), ...factsOf(facts)].join(", ");
}

function state({ term, vote, last, commit }: TraceLine): string {
  const voted = vote === null ? "no vote" : `its vote for ${text(vote)}`;
  return `term ${text(term)}, ${voted}, a log up to ${text(last)}, committed up to ${text(commit)}`;
}

function factsOf(facts: Facts): readonly string[] {
  return Object.entries(facts).map(([name, value]) => `${name}: ${text(value)}`);
}

function text(value: unknown): string {
  if (Array.isArray(value)) return value.length === 0 ? "none" : value.map(text).join(" ");
  if (typeof value !== "object" || value === null) return String(value);
  return Object.values(value).map(text).join("/");
}

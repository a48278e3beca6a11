/** Parsers of the placeholders in a scenario: agents, links, times, numbers. */
import type { SimulatedAgent } from "../agents/agent.ts";
import type { KindReaders, Resolve, Direction, Reader } from "./forms.ts";

const secondsOf: Readonly<Record<string, number>> = { ms: 0.001, s: 1, min: 60, h: 3600 };
const bytesOf: Readonly<Record<string, number>> = { B: 1, KB: 1000, MB: 1_000_000 };

type Group = Resolve<readonly SimulatedAgent[]>;

function readAgent(reader: Reader): Resolve<SimulatedAgent> | undefined {
  const number = reader.take((text) => {
    const [, digits] = /^a(\d)$/.exec(text) ?? [];
    return Number(digits) >= 1 && Number(digits) <= reader.agents ? Number(digits) : undefined;
  });
  if (number !== undefined) return (roles) => roles.numbered(number);
  if (reader.accept("leader")) return (roles) => roles.leader();
  if (reader.accept("follower")) return (roles) => roles.follower();
  if (!reader.accept("old")) return undefined;
  return reader.accept("leader") ? (roles) => roles.oldLeader() : reader.miss(`"leader"`, ["leader"]);
}

function agentNames({ agents }: Reader): string {
  return `a1 to a${agents}, leader, old leader, follower`;
}

function readOne(reader: Reader): Resolve<SimulatedAgent> | undefined {
  return readAgent(reader) ?? reader.miss(`an agent (${agentNames(reader)})`);
}

/** One agent, several in braces, or all with some role. */
function readAgents(reader: Reader): Group | undefined {
  if (reader.accept("all")) return (roles) => roles.all;
  if (reader.accept("followers")) return (roles) => roles.followers();
  if (reader.accept("others")) return (roles) => roles.others();
  if (!reader.accept("{")) {
    const agent = readAgent(reader);
    if (agent !== undefined) return (roles) => [agent(roles)];
    return reader.miss(`agents (${agentNames(reader)}, followers, others, all, or some as in {a1,a2})`);
  }
  const agents = readRow(reader, readOne, ",");
  if (agents === undefined) return undefined;
  if (!reader.accept("}")) return reader.miss(`"," or "}"`);
  return (roles) => agents.map((agent) => agent(roles));
}

/** One or more items with a separator between them. */
function readRow<Item>(
  reader: Reader,
  read: (reader: Reader) => Item | undefined,
  between: string,
): readonly Item[] | undefined {
  const items: Item[] = [];
  do {
    const item = read(reader);
    if (item === undefined) return undefined;
    items.push(item);
  } while (reader.accept(between));
  return items;
}

/** `a1 -> a2`, or a chain of any length. Each item is linked with the next, one way or both. */
function readLinks(reader: Reader): Resolve<readonly Direction[]> | undefined {
  const first = readAgents(reader);
  if (first === undefined) return undefined;
  const steps: { readonly to: Group; readonly both: boolean }[] = [];
  while (steps.length === 0 || !reader.isAtEnd) {
    const both = reader.accept("<->");
    if (!both && !reader.accept("->")) return reader.miss(`"->" or "<->"`);
    const to = readAgents(reader);
    if (to === undefined) return undefined;
    steps.push({ to, both });
  }
  return (roles) => {
    const links: Direction[] = [];
    let from = first(roles);
    for (const { to, both } of steps) {
      const next = to(roles);
      for (const one of from) {
        for (const other of next) links.push([one, other], ...(both ? [[other, one] as const] : []));
      }
      from = next;
    }
    return links.filter(([one, other]) => one !== other);
  };
}

function measure(text: string, units: Readonly<Record<string, number>>): number | undefined {
  const [, amount, unit = ""] = /^(\d+(?:\.\d+)?)([a-zA-Z]+)$/.exec(text) ?? [];
  return Object.hasOwn(units, unit) ? Number(amount) * units[unit]! : undefined;
}

function wholeNumber(text: string): number | undefined {
  return /^\d{1,9}$/.test(text) ? Number(text) : undefined;
}

/** A placeholder for one word whose value does not depend on the agents. */
function plain<Value>(
  what: string,
  read: (text: string) => Value | undefined,
): (reader: Reader) => Resolve<Value> | undefined {
  return (reader) => {
    const value = reader.take(read);
    return value === undefined ? reader.miss(what) : () => value;
  };
}

export const kinds: Omit<KindReaders, "conditions"> = {
  agent: readOne,
  agents: readAgents,
  links: readLinks,
  sides: (reader) => {
    const sides = readRow(reader, readAgents, "|");
    return sides === undefined ? undefined : (roles) => sides.map((side) => side(roles));
  },
  time: plain("a time such as 200ms, 5s or 2min", (text) => measure(text, secondsOf)),
  bytes: plain("a size such as 500B or 20KB", (text) => {
    const bytes = measure(text, bytesOf);
    return bytes === undefined ? undefined : Math.round(bytes);
  }),
  number: plain("a whole number", wholeNumber),
  numbers: (reader) => {
    const numbers = readRow(reader, plain("a whole number", wholeNumber), ",");
    return numbers === undefined ? undefined : (roles) => numbers.map((number) => number(roles));
  },
  percent: plain("a share such as 10%", (text) => {
    const [, digits] = /^(\d+(?:\.\d+)?)%$/.exec(text) ?? [];
    return Number(digits) <= 100 ? Number(digits) / 100 : undefined;
  }),
  key: (reader) => {
    const key = reader.takeAny();
    return key === undefined ? reader.miss("a key") : () => key;
  },
  value: (reader) => {
    const value = reader.takeAny();
    if (value === undefined) return reader.miss(`a value, or "nothing"`);
    return () => (value === "nothing" ? undefined : value);
  },
};

/** Error messages for scenarios say what is wrong, where, and what may have been meant. We parse scenarios with one error each. */
import { describe, expect, it } from "vitest";
import { drawOptions } from "../draw-options.ts";
import type { SimulationOptions } from "../options.ts";
import { parseScenario, type Scenario } from "./parser.ts";
import { wordsOf } from "./words.ts";

function parse(...lines: readonly string[]): Scenario {
  return parseScenario(lines.join("\n"), { name: "example", file: "example.txt" });
}

/** The error for a scenario with only this line after its title. */
function errorFor(line: string): string {
  try {
    parse("title: A scenario", line);
  } catch (error) {
    return String(error);
  }
  return "nothing";
}

function worldOf(...lines: readonly string[]): SimulationOptions {
  return drawOptions(1, { scenario: parse("title: A scenario", ...lines) });
}

describe("an error in a scenario", () => {
  it.each([
    ["crahs a1", '1: expected a command, but this is "crahs". Did you mean "crash AGENTS"?'],
    [
      "dance",
      '1: expected a command, but this is "dance". docs/simulation.md in the repository lists what there is',
    ],
    [
      "crash a4",
      '7: expected agents (a1 to a3, leader, old leader, follower, followers, others, all, or some as in {a1,a2}), but this is "a4"',
    ],
    [
      "pause a1 fro 5s",
      '10: expected the end of the line, or "for", but this is "fro". Did you mean "pause AGENTS for TIME"?',
    ],
    ["pause a1 for 5", '14: expected a time such as 200ms, 5s or 2min, but this is "5"'],
    ["wait 5toString", '6: expected a time such as 200ms, 5s or 2min, but this is "5toString"'],
    ["  wait", "7: expected a time such as 200ms, 5s or 2min, but the line ends here"],
    ["cut a1", '7: expected "->" or "<->", but the line ends here'],
    [`put color ${"x".repeat(33_000)}`, "1: a line may have up to 32 kB"],
    ["put color", '10: expected a value, or "nothing", but the line ends here'],
    ["partition {a1,a2 | a3", '18: expected "," or "}", but this is "|"'],
    ["expect leadr a1", '8: expected a condition, but this is "leadr". Did you mean "leader AGENT"?'],
    ["expect color = ", '15: expected a value, or "nothing", but the line ends here'],
    [
      "expect a leader and no lead within 5s",
      '24: expected "leader", or "election", or "client", or "snapshot", or "growth", but this is "lead". Did you mean "no leader"?',
    ],
    ['put color "light blue', "11: these quotes have no end"],
    ["end", '1: there is no "repeat NUMBER times" that this could end'],
    ["repeat 5 times", '1: this has no "end"'],
    ["client: 5", '1: expected an option, but this is "client". Did you mean "clients: NUMBER"?'],
    ["loss: 5", '7: expected a share such as 10%, but this is "5"'],
    ["calls every: 0s", '1: "calls every: TIME" takes more than 0'],
    ["keys: 0", '1: "keys: NUMBER" takes more than 0'],
    ["agents: 9", '1: "agents: NUMBER" takes 1 to 7 here'],
    ["quorums: 9,9", '1: "quorums: NUMBERS" takes 1 to 7'],
    ["quorums: 2,0", '1: "quorums: NUMBERS" takes 1 to 7'],
    ["priorities: 1, 101", '1: "priorities: NUMBERS" takes 0 to 100'],
    ["window: 65", '1: "window: NUMBER" takes 1 to 64'],
    ["snapshot pieces: 1MB", '1: "snapshot pieces: BYTES" takes 1 to 262144'],
    ["append size: 0B", '1: "append size: BYTES" takes more than 0'],
    ["log kept: 0B", '1: "log kept: BYTES" takes more than 0'],
    ["newcomers: 3", '1: "newcomers: NUMBER" takes 0 to 2 here'],
  ])("is explained: %s", (line, error) => {
    expect(errorFor(line)).toBe(`ScenarioError: example.txt:2:${error}`);
  });

  it("is explained if the title is missing or an option comes too late", () => {
    expect(() => parse("", "# A comment", "crash a1")).toThrow(
      'example.txt:3:1: a scenario begins with "title:" and a sentence',
    );
    expect(() => parse("title: A scenario", "crash a1", "agents: 5")).toThrow(
      "example.txt:3:1: options must come before the first command",
    );
  });
});

describe("a scenario", () => {
  it("has a title, and changes only the options that it names", () => {
    expect(parse("# Which", "title:  A scenario ").title).toBe("A scenario");
    expect(worldOf("")).toMatchObject({ agents: 3, clients: { count: 4, readShare: 0.3 } });
    expect(worldOf("clients: 0", "reads by lease: yes", "agents: 5 # and so on", "loss: 2.5%")).toMatchObject(
      {
        agents: 5,
        clients: { count: 0, readShare: 0.3 },
        leases: [true, true, true, true, true],
        network: { lossRate: 0.025 },
      },
    );
  });

  it("keeps its repeats and its delay beside a latency", () => {
    expect(worldOf("repeats: 30%", "delay: 5ms", "latency: 20ms").network).toMatchObject({
      repeatRate: 0.3,
      delayMeanMicros: 5000,
      delayMinMicros: 20_000,
    });
  });

  it("warns where clients are to be served for less than a full second", () => {
    const lines = ["expect clients are served for 900ms", "expect clients are served for 1s"];
    expect(parse("title: A scenario", ...lines).warnings).toEqual([expect.stringMatching(/:2: .* nothing/)]);
  });

  it("warns of quorums that only Multi-Paxos has", () => {
    expect(parse("title: A", "quorums: 1, 3").warnings).toEqual([expect.stringMatching(/:2: .* paxos/)]);
    expect(parse("title: A", "quorums: 1, 3", "mechanism: paxos").warnings).toEqual([]);
  });

  it("has whole sizes", () => {
    expect(worldOf("log kept: 1.005KB").log.limits.logKeptBytesMax).toBe(1005);
  });

  it("may begin with a byte order mark", () => {
    expect(parse("\uFEFFtitle: A scenario").title).toBe("A scenario");
  });

  it("may have any text in quotes, comments after its lines, and Windows line endings", () => {
    expect(() => parse("title: A scenario\r", 'put "a # b" "=" # a comment\r', "\r")).not.toThrow();
    const words = wordsOf('put "a # b" "=" # a comment', { file: "story", line: 1 });
    expect(words.map(({ text }) => text)).toEqual(["put", "a # b", "="]);
  });
});

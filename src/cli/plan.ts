/** `quorate plan`: recommends a mechanism for a decision. */
import { type Command, InvalidArgumentError, Option } from "commander";

import { timeFrom } from "../core/time-text.ts";
import { type Judgement, type Measured, type Plan, plan, type Stakes } from "../planner/index.ts";
import { usualMeasured } from "../planner/stakes.ts";
import { figure, percent } from "../planner/words.ts";
import { askLine } from "../platform/ask-line.ts";
import { counted, duration } from "../platform/numbers.ts";
import type { CommandContext } from "./context.ts";
import { exitCodes, interruption, usageFailure } from "./failure.ts";
import { measureAgents } from "./measure.ts";
import { type ConnectionOptions, newCommand, wholeNumber, withConnection } from "./options.ts";
import { canAsk } from "./terminal/confirm.ts";

interface PlanOptions
  extends ConnectionOptions, Partial<Judgement>, Pick<Stakes, "faults" | "failures" | "agents" | "proof"> {
  readonly disagreement?: number;
  readonly delay?: number;
  readonly deadline?: number;
  readonly stale?: number;
  readonly roundTrip?: number;
  readonly sync?: number;
  readonly measure?: true;
}

const judgementFlags = {
  wrong: "--wrong",
  missed: "--missed",
  voters: "--voters",
  errorRate: "--error-rate",
} as const;

export function planCommand(context: CommandContext): Command {
  const command = newCommand("plan", "choose a mechanism by what disagreement and delay cost", [
    "quorate plan                                  # asks five questions",
    "quorate plan --disagreement 50 --delay 0.1 --measure",
    "quorate plan --wrong 10 --missed 1 --voters 5 --error-rate 20% --together 0.1",
  ])
    .option(
      "--disagreement <cost>",
      "the cost if two agents act on different values, in any unit; or never",
      costOrNever,
    )
    .option("--delay <cost>", "the cost of each second of waiting, in the same unit", cost)
    .addOption(
      new Option("--faults <kind>", "what members may do (default: crash)").choices(["crash", "lies"]),
    )
    .option("--failures <number>", "how many may do so at once (default: 1)", wholeNumber(0, 1000))
    .option("--deadline <time>", "99 % of the decisions have to be made by then", time)
    .option("--stale <time>", "an agent may see a value that is this old", time)
    .option("--agents <number>", "how many agents need the value (default: 3)", wholeNumber(1, 10_000))
    .option("--proof", "others have to be able to verify later who said yes")
    .option("--wrong <cost>", "for a vote: the cost of a yes to a bad proposal", cost)
    .option("--missed <cost>", "for a vote: the cost of a no to a good one", cost)
    .option("--voters <number>", "for a vote: how many there are", wholeNumber(1))
    .option("--error-rate <share>", "for a vote: how often each errs, like 0.2 or 20%", share)
    .option(
      "--together <share>",
      "for a vote: how far they err together; see `quorate vote worth` (default: 0)",
      share,
    )
    .option("--round-trip <time>", "between agents (default: 1ms)", time)
    .option("--sync <time>", "of their disks (default: 2ms)", time)
    .option("--measure", "take both from the running agents");
  return context.act(withConnection(command), async (options: PlanOptions) => {
    const given =
      (options.disagreement ?? options.delay ?? options.wrong ?? options.voters) === undefined
        ? await ask(options, context)
        : options;
    const stakes = stakesOf(given);
    const found = options.measure ? await measureAgents(options, context) : usualMeasured;
    const measured = {
      ...found,
      ...(options.roundTrip !== undefined && { roundTripMs: options.roundTrip, roundTripMsP99: undefined }),
      ...(options.sync !== undefined && { syncMs: options.sync, syncMsP99: undefined }),
    };
    const planned = plan(stakes, measured);
    context.result({ ...planned, measured }, planLines(planned, measured, context));
    return planned.kind === "impossible" ? exitCodes.failed : exitCodes.ok;
  });
}

function stakesOf(options: PlanOptions): Stakes {
  const { faults, failures, agents, proof, wrong, missed, voters, errorRate, together } = options;
  const isVote = (wrong ?? missed ?? voters ?? errorRate ?? together) !== undefined;
  const needed = isVote ? judgementFlags : { disagreement: "--disagreement", delay: "--delay" };
  const missing = Object.entries(needed).filter(([name]) => options[name as keyof PlanOptions] === undefined);
  if (missing.length > 0)
    throw usageFailure(
      `The plan needs ${missing.map(([, flag]) => flag).join(" and ")}, too.`,
      "See quorate plan --help.",
    );
  return {
    disagreement: options.disagreement ?? Infinity,
    delayPerSecond: options.delay ?? 0,
    deadlineMs: options.deadline,
    staleMs: options.stale,
    faults,
    failures,
    agents,
    proof,
    judgement: isVote
      ? ({ wrong, missed, voters, errorRate, together: together ?? 0 } as Judgement)
      : undefined,
  };
}

/** Asks the five questions. Flags that were given override the answers. */
async function ask(options: PlanOptions, context: CommandContext): Promise<PlanOptions> {
  if (!canAsk(context))
    throw usageFailure(
      "There is no terminal to ask at.",
      "Give --disagreement and --delay, or see quorate plan --help.",
    );
  const answer = async <T>(question: string, read: (text: string) => T): Promise<T> => {
    const text = await askLine(`${question} `, context.interrupts);
    if (text === undefined) throw interruption("There is no plan.", "Ask again, or give flags.");
    try {
      return read(text.trim());
    } catch (error) {
      if (!(error instanceof InvalidArgumentError)) throw error;
      context.printers.err.line(`  ${error.message}`);
      return answer(question, read);
    }
  };
  const disagreement = await answer(
    "1. What does it cost if two agents act on different values? (a number, or never)",
    costOrNever,
  );
  const delay = await answer("2. What does each second of waiting cost, in the same unit?", cost);
  const faults = (await answer("3. May a member lie, and not only crash? [y/N]", yes)) ? "lies" : "crash";
  const deadline = await answer("4. How long may a decision take? (like 50ms; Enter: no limit)", (text) =>
    text === "" ? Infinity : time(text),
  );
  const isVote = await answer("5. Is it a matter of opinion, on which voters may err? [y/N]", yes);
  const judgement = isVote && {
    wrong: await answer("   What does a wrong yes cost?", cost),
    missed: await answer("   And a missed yes?", cost),
    voters: await answer("   How many voters are there?", wholeNumber(1)),
    errorRate: await answer("   How often does each err? (like 20%)", share),
    together: await answer("   How far do they err together? (0 to 1; language models: about 0.4)", share),
  };
  return { disagreement, delay, faults, deadline, ...judgement, ...options };
}

function planLines(planned: Plan, { roundTripMs, syncMs }: Measured, context: CommandContext): string[] {
  const { paint } = context.printers.out;
  const part = (title: string, lines: readonly string[]): string[] =>
    lines.length === 0 ? [] : ["", paint("bold", title), ...lines.map((line) => `  ${line}`)];
  const rejected = planned.rejected.map(
    (each) =>
      `${each.mechanism.padEnd(12)}${each.why}${each.cost === undefined ? "" : ` (cost ${figure(each.cost)})`}`,
  );
  const [answer = "", ...costs] = answerLines(planned);
  return [
    paint("bold", answer),
    ...costs,
    ...(planned.kind === "impossible"
      ? part("What would do", planned.changes)
      : [...part("Why", planned.because), ...part("What would change it", planned.changes)]),
    ...part("Rejected", rejected),
    "",
    paint(
      "dim",
      `For round trips of ${duration(roundTripMs)} and syncs of ${duration(syncMs)}. Failures are taken as independent.`,
    ),
  ];
}

function answerLines(planned: Plan): string[] {
  if (planned.kind !== "plan")
    return [
      planned.kind === "askAPerson"
        ? "Ask a person: quorate gates rule --help"
        : "No mechanism can do all that.",
    ];
  const { mechanism, members, threshold, p50Ms, p99Ms, messages, risks } = planned;
  const size = threshold === undefined ? counted(members, "member") : `${threshold} of ${members}`;
  return [
    `Use ${mechanism}, ${size}.`,
    `  time  ${p99Ms === 0 ? "none" : `${duration(p50Ms)}, and 99 % within ${duration(p99Ms)}`}; ${counted(messages, "message")}`,
    `  risk  disagreement ${percent(risks.disagreement)}; no quorum ${percent(risks.noQuorum)} of the time, if each member is down 1 %`,
    `  cost  ${figure(planned.cost)} a decision`,
  ];
}

/** A comma could separate thousands or decimals, so we refuse it. */
function cost(text: string): number {
  if (/^(\d+\.?\d*|\.\d+)(e[-+]?\d+)?$/i.test(text)) return Number(text);
  throw new InvalidArgumentError("Give a number like 50, 0.1 or 1e-5, without commas or a unit.");
}

function costOrNever(text: string): number {
  return /^(never|inf(inity)?)$/i.test(text) ? Infinity : cost(text);
}

function share(text: string): number {
  const [, digits, sign] = /^(\d+\.?\d*|\.\d+) ?(%?)$/.exec(text) ?? [];
  const value = Number(digits) / (sign === "%" ? 100 : 1);
  if (value <= 1) return value;
  throw new InvalidArgumentError("Give a share from 0 to 1, or from 0% to 100%.");
}

/** Fractions of a millisecond count here. */
function time(text: string): number {
  const ms = text === "0" ? 0 : timeFrom(text);
  if (ms >= 0) return ms;
  throw new InvalidArgumentError("Write a time with its unit, like 0.5ms, 50ms or 2s.");
}

function yes(text: string): boolean {
  if (/^(y|yes|n|no|)$/i.test(text)) return /^y/i.test(text);
  throw new InvalidArgumentError("Answer y or n.");
}

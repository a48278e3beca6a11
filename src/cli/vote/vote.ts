import type { Command } from "commander";

import { QuorateError } from "../../core/errors.ts";
import { shellQuoted } from "../../core/shell-quoted.ts";
import {
  type ChoiceMotion,
  forgetLater,
  type MotionState,
  type NumberMotion,
} from "../../faces/votes/motion-face.ts";
import { typedBallot } from "../../faces/votes/typed-ballot.ts";
import type { CastAnswer } from "../../state/index.ts";
import { type Ballot, type Outcome, placesOf, type Rule } from "../../voting/index.ts";
import { type OpenLog, useGroup, useGroupAsPerson } from "../connection.ts";
import type { CommandContext } from "../context.ts";
import { type CommandFailure, exitCodes, refusal, usageFailure, type ExitCode } from "../failure.ts";
import {
  type ConnectionOptions,
  newCommand,
  repeatedOption,
  single,
  timeOption,
  timeUpTo,
  wholeNumber,
  withCommands,
  type NamedOptions,
} from "../options.ts";
import { duration } from "../../platform/numbers.ts";
import { tableLines } from "../terminal/table.ts";
import { shownText } from "../input/values.ts";
import { askForBallot } from "./ask-for-ballot.ts";
import { worthCommand } from "./worth.ts";
import { type OutOptions, saveCertificate, withOut } from "../proofs/save-certificate.ts";

export function voteCommand(context: CommandContext): Command {
  const command = newCommand("vote", "put questions to a vote, and cast ballots", [
    'quorate vote open merge:17 "Merge 17?" --choices merge,reject --voters ann,bob,cyd',
    "quorate vote cast merge:17 --as ann          # asks you",
    "quorate vote result merge:17 --wait 10min",
  ]);
  return withCommands(command, [
    listCommand(context),
    openCommand(context),
    castCommand(context),
    resultCommand(context),
    closeCommand(context),
    recordCommand(context),
    forgetCommand(context),
    worthCommand(context),
  ]);
}

function listCommand(context: CommandContext): Command {
  const command = newCommand("list", "list all votes (the default)", [
    "quorate vote list --mine --as ann",
  ]).option("--mine", "only open ones that wait for your ballot");
  return useGroupAsPerson(
    context,
    command,
    async ({ log, call }, { mine }: NamedOptions & { mine?: true }) => {
      const motions = await log.state.motions.list({ ...call, mine });
      const rows = motions.map((motion) => [
        shownText(motion.name),
        shownText(motion.question),
        stateOf(motion),
        motion.missing.map(shownText).join(", "),
      ]);
      const lines = tableLines(["vote", "question", "outcome", "missing"], rows, context.printers.out.paint);
      context.result(
        { votes: motions },
        motions.length === 0
          ? [mine === true ? "No vote waits for your ballot." : "There are no votes."]
          : lines,
      );
    },
  );
}

function stateOf({ outcome, closesAtMs }: MotionState): string {
  if (outcome !== undefined) return briefly(outcome);
  return `open for ${duration(Math.max(0, closesAtMs - Date.now()))}`;
}

interface OpenOptions extends ConnectionOptions {
  readonly choices?: readonly string[];
  readonly number?: string;
  readonly voters: readonly string[];
  readonly rule?: string;
  readonly quorum?: number;
  readonly veto: readonly string[];
  readonly closes: number;
  readonly unsealed?: true;
  readonly signed?: true;
}

function openCommand(context: CommandContext): Command {
  const command = newCommand("open", "open a vote; safe to repeat", [
    'quorate vote open merge:17 "Merge 17?" --voters ann,bob,cyd',
    'quorate vote open name "Which name?" --choices a,b,c --rule schulze --voters ann=2,bob,cyd',
    'quorate vote open replicas "How many replicas?" --number 1..100 --voters ann,bob,cyd',
  ])
    .argument("<name>", "names the vote")
    .argument("<question>", "what voters are asked")
    .option("--choices <list>", "what they choose from, with commas between (default: yes,no)", listed)
    .option("--number <min..max>", "ask for a whole number instead")
    .requiredOption("--voters <list>", "who votes, with commas between; ann=2 has two votes", listed)
    .option(
      "--rule <rule>",
      "majority, unanimity, plurality, approval, schulze (rankings), or a share like 2/3 (default: majority)",
    )
    .option(
      "--quorum <number>",
      "how many votes have to be cast, abstentions included (default: more than half)",
      wholeNumber(1),
    )
    .addOption(repeatedOption("--veto <voter>", "no choice wins against this voter; may be repeated"))
    .addOption(
      timeOption(
        "--closes <time>",
        "when it closes, if it is not decided before: up to 30d",
        "10min",
      ).argParser(timeUpTo("30d")),
    )
    .option("--signed", "voters sign their ballots, so that `vote record` can prove the outcome")
    .option("--unsealed", "show ballots before the close; voters then tend to follow others");
  return useGroup(
    context,
    command,
    async ({ log, call }, name: string, question: string, options: OpenOptions) => {
      const { kind } = await log.state.motions.open(name, motionFrom(question, options), call);
      if (kind === "argumentsDiffer")
        throw refusal(
          "ARGUMENTS_DIFFER",
          `There is another vote ${shownText(name)}.`,
          "Choose another name.",
        );
      if (options.number !== undefined && options.veto.length > 0)
        context.note("--veto has no effect on a number: the outcome is the median.");
      context.result({ vote: name, kind }, [
        `${shownText(name)} is ${kind}. ${kind === "open" ? "To vote: quorate vote cast" : "See: quorate vote result"} ${shellQuoted(name)}`,
      ]);
    },
  );
}

function motionFrom(question: string, options: OpenOptions): ChoiceMotion | NumberMotion {
  const { choices, number, rule, quorum, veto: vetoes, closes: closesInMs, unsealed } = options;
  if (choices !== undefined && number !== undefined)
    throw usageFailure("A vote asks for a choice or for a number.", "Give --choices or --number.");
  if (rule !== undefined && number !== undefined)
    throw usageFailure("A vote on a number has no rule: its outcome is the median.", "Leave out --rule.");
  const named = options.voters;
  const weights = Object.fromEntries(
    named.map((voter) => {
      const [, name = voter, weight = "1"] = /^(.+?)\s*=\s*(-?\d*\.?\d+)$/.exec(voter) ?? [];
      if (!/^\d+$/.test(weight))
        throw usageFailure(
          `In --voters, ${voter} has a weight that is no whole number from 1.`,
          `ann=2 has two votes. If all of it is a name, write ${voter}=1.`,
        );
      return [name, Number(weight)];
    }),
  );
  if (Object.keys(weights).length < named.length)
    throw usageFailure("--voters names a voter twice.", "Name each once; ann=2 has two votes.");
  const asked = {
    question,
    // JavaScript moves integer keys like 17 to the front, and the same voters in another order are another motion.
    voters: named.every((name) => Object.hasOwn(weights, name)) ? named : weights,
    quorum,
    vetoes,
    closesInMs,
    sealed: unsealed !== true,
    signed: options.signed,
  };
  if (number === undefined) return { ...asked, choices: choices ?? ["yes", "no"], rule: ruleFrom(rule) };
  const [, min, max] = /^(-?\d+)\.\.(-?\d+)$/.exec(number) ?? [];
  if (max === undefined) throw usageFailure(`${number} is not a range.`, "Write it like 1..100.");
  return { ...asked, number: { min: Number(min), max: Number(max), step: 1 } };
}

function ruleFrom(text: string | undefined): Rule | undefined {
  const [, part, whole] = /^(\d+)\/(\d+)$/.exec(text ?? "") ?? [];
  return whole === undefined ? (text as Rule | undefined) : { atLeast: [Number(part), Number(whole)] };
}

/** A repeated option adds to the list. */
function listed(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, ...text.split(",").map((part) => part.trim())].filter((part) => part !== "");
}

interface CastOptions extends NamedOptions {
  readonly reason?: string;
  readonly abstain?: true;
}

function castCommand(context: CommandContext): Command {
  const command = newCommand("cast", "vote; a later ballot replaces yours until the close", [
    "quorate vote cast merge:17 merge --as ann",
    "quorate vote cast name b a=c --as ann     # a ranking: b first, then a and c",
    "quorate vote cast replicas 3 --as ann",
  ])
    .argument("<name>", "the vote")
    .argument("[choice...]", "your choice; several for an approval or a ranking; without any you are asked")
    .option("--reason <text>", "why; others see it after the close")
    .option("--abstain", "count for the quorum only");
  return useGroupAsPerson(
    context,
    command,
    async (group, name: string, given: string[], options: CastOptions) => {
      if (options.abstain === true && given.length > 0)
        throw usageFailure("An abstention has no choice.", "Give a choice or --abstain.");
      const motion = await existing(group, name);
      const ballot =
        options.abstain === true
          ? { abstain: true as const }
          : typedBallot(motion, given.length > 0 ? given : await askForBallot(motion, context));
      if (ballot === undefined)
        throw usageFailure(
          "This vote asks for one number.",
          "Write it in digits, without spaces, like 1500.",
        );
      if (placesOf(ballot).flat().includes(""))
        throw usageFailure("A choice is empty.", "Name a choice, or give --abstain.");
      // A prompt can stay open for hours. If the vote was replaced meanwhile, the ballot would count for the new question.
      if (given.length === 0) await readAgain(group, motion, "Vote again.");
      const { motions } = group.log.state;
      const answer = await motions.cast(name, ballot, { ...group.call, reason: options.reason });
      if (answer.kind === "counted") {
        context.result({ vote: name, ballot, by: options.as }, [
          `${options.as} has voted on ${shownText(name)}.`,
        ]);
        return;
      }
      throw notCounted(answer, motion, options.as);
    },
  );
}

function notCounted(
  answer: Exclude<CastAnswer, { readonly kind: "counted" }>,
  { name, missing }: MotionState,
  voter: string,
): CommandFailure {
  const vote = shownText(name);
  switch (answer.kind) {
    case "noVoter":
      return refusal(
        "NO_VOTER",
        `${voter} has no vote on ${vote}.`,
        `Say who you are with --as. Missing: ${missing.map(shownText).join(", ")}.`,
      );
    case "closed":
      return refusal("CLOSED_VOTE", `${vote} is closed.`, `See: quorate vote result ${shellQuoted(name)}`);
    case "badBallot":
      return refusal("BAD_BALLOT", `The ballot does not count: ${shownText(answer.because)}.`, "Vote again.");
    case "noMotion":
      return refusal("NO_SUCH_VOTE", `There is no vote ${vote}.`, "See: quorate vote");
  }
}

interface ResultOptions {
  readonly wait: number;
  readonly expect?: string;
}

function resultCommand(context: CommandContext): Command {
  const command = newCommand("result", "show the outcome; exit code 1 if nothing was chosen", [
    "quorate vote result merge:17 --wait 10min",
    "quorate vote result merge:17 --expect merge && git merge feature",
  ])
    .argument("<name>", "the vote")
    .option("--expect <choice>", "exit code 1 also if another choice has won", single)
    .addOption(timeOption("--wait <time>", "how long to wait for the close", "1ms", "not at all"));
  return useGroup(
    context,
    command,
    async (group, name: string, { wait, expect }: ResultOptions): Promise<ExitCode> => {
      const seen = await existing(group, name);
      if (expect !== undefined && seen.choices?.includes(expect) !== true)
        throw usageFailure(
          `${shownText(name)} has no choice ${shownText(expect)}.`,
          "Give one of its choices, as it is written there.",
        );
      if (seen.outcome === undefined && wait > 1) await waitForClose(group, name, wait, context.interrupts);
      const motion = seen.outcome === undefined ? await readAgain(group, seen, forgetLater) : seen;
      const { outcome } = motion;
      if (outcome === undefined)
        throw stillOpen(motion, wait > 1 ? "Give a longer --wait." : "Wait for it with --wait.");
      context.result({ vote: motion }, resultLines(motion, outcome, context));
      const isOther = expect !== undefined && outcome.kind === "chosen" && outcome.choice !== expect;
      return outcome.kind === "undecided" || isOther ? exitCodes.failed : exitCodes.ok;
    },
  );
}

/** Also returns after the time. The next read tells whether the vote is still open, or the group does not answer. */
async function waitForClose(
  { log }: OpenLog,
  name: string,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<void> {
  await log.state.motions.outcome(name, { timeoutMs, signal }).catch((error: unknown) => {
    const code = error instanceof QuorateError && error.code;
    if (code === "TIMEOUT") return;
    throw code === "BAD_OPTION"
      ? refusal("NO_SUCH_VOTE", `${shownText(name)} was forgotten meanwhile.`, forgetLater)
      : error;
  });
}

function stillOpen({ name, missing }: MotionState, hint: string): CommandFailure {
  const message = `${shownText(name)} is open. Missing: ${missing.map(shownText).join(", ")}.`;
  return refusal("OPEN_VOTE", message, hint);
}

function resultLines(
  { ballots = [] }: MotionState,
  outcome: Outcome,
  context: CommandContext,
): readonly string[] {
  const rows = ballots.map(({ voter, ballot, reason }) => [
    shownText(voter),
    ballotText(ballot),
    reason === undefined ? "" : shownText(reason),
  ]);
  return [briefly(outcome), ...tableLines(["voter", "ballot", "reason"], rows, context.printers.out.paint)];
}

function ballotText(ballot: Ballot): string {
  if ("abstain" in ballot) return "abstains";
  if ("number" in ballot) return String(ballot.number);
  if ("choice" in ballot) return shownText(ballot.choice);
  if ("choices" in ballot) return ballot.choices.map(shownText).join(", ");
  return ballot.ranking
    .map((place) => (typeof place === "string" ? place : place.join(" = ")))
    .map(shownText)
    .join(" > ");
}

function briefly(outcome: Outcome): string {
  if (outcome.kind === "chosen") return shownText(outcome.choice);
  if (outcome.kind === "measured") return `${outcome.value}, from ${outcome.low} to ${outcome.high}`;
  const why = {
    quorum: "too few have voted",
    threshold: "no choice has enough votes",
    tie: "a tie",
    veto: "a veto",
  }[outcome.why];
  return `undecided: ${why}`;
}

function closeCommand(context: CommandContext): Command {
  const command = newCommand("close", "close a vote before its time").argument("<name>", "the vote");
  return useGroup(context, command, async (group, name: string) => {
    await existing(group, name);
    const closed = await group.log.state.motions.close(name, group.call);
    context.result({ vote: name, closed }, [`${shownText(name)} is closed.`]);
  });
}

function forgetCommand(context: CommandContext): Command {
  const command = newCommand("forget", "delete a closed vote").argument("<name>", "the vote");
  return useGroup(context, command, async (group, name: string) => {
    await existing(group, name);
    if (!(await group.log.state.motions.forget(name, group.call)))
      throw refusal(
        "OPEN_VOTE",
        `${shownText(name)} is open.`,
        `First: quorate vote close ${shellQuoted(name)}`,
      );
    context.result({ vote: name, forgotten: true }, [`${shownText(name)} is forgotten.`]);
  });
}

async function existing({ log, call }: OpenLog, name: string): Promise<MotionState> {
  const motion = await log.state.motions.get(name, call);
  if (motion !== undefined) return motion;
  throw refusal("NO_SUCH_VOTE", `There is no vote ${shownText(name)}.`, "See: quorate vote");
}

/** Refuses a vote that has replaced the one that we saw. */
async function readAgain(
  group: OpenLog,
  { name, openedAt }: MotionState,
  hint: string,
): Promise<MotionState> {
  const motion = await existing(group, name);
  if (motion.openedAt === openedAt) return motion;
  throw refusal("ARGUMENTS_DIFFER", `${shownText(name)} is another vote by now.`, hint);
}

function recordCommand(context: CommandContext): Command {
  const command = newCommand("record", "get a certificate of a closed vote with signed ballots", [
    "quorate vote record merge:17 --out merge.cert",
  ]).argument("<name>", "the vote");
  return useGroup(context, withOut(command), async (group, name: string, options: OutOptions) => {
    const motion = await existing(group, name);
    if (motion.outcome === undefined) throw stillOpen(motion, "Only a closed vote has a record.");
    await saveCertificate(group, options, context, async ({ state }, call) =>
      state.motions.record(name, call),
    );
  });
}

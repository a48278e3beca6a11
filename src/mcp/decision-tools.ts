/** Tools for actions that must not run twice, and for votes. */
import * as v from "valibot";

import { badOption } from "../core/arguments.ts";
import { QuorateError } from "../core/errors.ts";
import { type AskedOutcome, type GateOutcome, isAtRun, isDoubtGone } from "../faces/gates/gate-face.ts";
import { NothingDone, unconfirmed } from "../faces/gates/gate-hold.ts";
import type { Lease } from "../faces/leases/held-lease.ts";
import type { MotionState } from "../faces/votes/motion-face.ts";
import { typedBallot } from "../faces/votes/typed-ballot.ts";
import type { GateState, Json } from "../state/index.ts";
import { type OpenGate, type ToolSession, ttlMs } from "./session.ts";
import { omittable, text, tool, type Tool, type ToolContext } from "./tool.ts";
import { oneLine } from "../platform/one-line.ts";

/** Resolves to the gate once the model may act, or to the reason why it may not. The action lasts until `end`. */
function begin(
  session: ToolSession,
  name: string,
  args: Json,
  { waitMs, cancelled }: ToolContext,
): Promise<OpenGate | GateOutcome<Json> | AskedOutcome> {
  return new Promise((resolve, reject) => {
    const act = (_args: Json, { token }: Lease): Promise<Json> =>
      new Promise((finish, fail) => {
        resolve({
          token,
          end: async (outcome) => {
            if (outcome instanceof Error) fail(outcome);
            else finish(outcome.receipt);
            await (outcome instanceof Error ? ran.catch(() => {}) : ran);
          },
        });
      });
    const ran = session.state.gates.once(name, args, act, {
      ttlMs,
      timeoutMs: waitMs,
      signal: cancelled,
      whenAsked: "return",
    });
    ran.catch(() => (session.failedGate = name));
    ran.then(resolve, reject);
  });
}

const settled = "was settled before this call, or its cluster was replaced";

/** What the model hears if its run `token` could not be resolved. */
function notInDoubt(name: string, token: number, gate: GateState | undefined): string {
  if (isAtRun(gate, token))
    return `${name} is not recorded yet. Call once_finish again in ${ttlMs / 1000} seconds.`;
  const now =
    gate === undefined || gate.kind === "open"
      ? "It counts as not done."
      : gate.kind === "ran"
        ? `It counts as done by ${oneLine(gate.by)}. Receipt: ${JSON.stringify(gate.receipt)}`
        : `${oneLine(gate.by)} has begun it again.`;
  return `${name} ${settled}. Tell the user unless this is what you reported: ${now}`;
}

export const gateTools: readonly Tool[] = [
  tool({
    name: "once_begin",
    does: "Call it before an action that must never happen twice: a payment, a release, a mail. Act only if it says RUN, then call once_finish.",
    input: {
      name: text("The same for the same action, like refund:1017"),
      // The schema of a `record` has `propertyNames`. If a host passes that on to Gemini, all its requests fail.
      // OpenAI's Python SDK takes `additionalProperties: {}` for false, and would call this schema strict.
      args: v.optional(
        v.pipe(
          v.objectWithRest({}, v.any()),
          v.metadata({ description: "What exactly is done, like an amount", additionalProperties: true }),
        ),
      ),
    },
    run: async ({ name, args = {} }, context) => {
      const { session } = context;
      // Subagents and some hosts' chats share this session. One that reported `nothingDone` would let the action run twice.
      if (session.gates.has(name))
        return `Your session has begun ${name} already. Don't do it twice. Call once_finish only if it was you, and not another of its agents.`;
      if (session.beginning.has(name))
        return `DON'T RUN: another call of yours waits for ${name}. Go by its answer.`;
      session.beginning.add(name);
      const begun = await begin(session, name, args, context).finally(() => session.beginning.delete(name));
      if ("end" in begun) {
        session.gates.set(name, begun);
        context.runs.set(name, begun.token);
        return `RUN: do ${name} now, once. Then call once_finish with what came of it.`;
      }
      if (begun.kind === "asked" && begun.statements !== undefined)
        return `DON'T RUN YET: a rule wants statements (quorate attest affirm), and ${oneLine(begun.statements)}. Nobody was asked. Tell the user; call once_begin again later.`;
      if (begun.kind === "asked")
        return `DON'T RUN YET: ${oneLine(begun.missing.join(", "))} were asked to approve these args. Tell the user; call once_begin again later.`;
      if (begun.kind === "refused")
        return `DON'T RUN: ${oneLine(`${begun.by} has refused it: ${begun.reason}`)}`;
      if (begun.kind === "argumentsDiffer")
        return `DON'T RUN: ${name} was also asked for with other args, and that may have taken effect. Tell the user.`;
      if (begun.kind !== "inDoubt")
        return `DON'T RUN: ${oneLine(begun.by)} has done it. Receipt: ${JSON.stringify(begun.receipt)}`;
      return `DON'T RUN: ${oneLine(begun.by)} began it, and may or may not have finished. Ask the user to check, and to settle it with: quorate gates resolve`;
    },
  }),
  tool({
    name: "once_finish",
    does: "Records what came of an action after once_begin.",
    input: {
      name: text("As given to once_begin"),
      outcome: v.pipe(
        v.picklist(["done", "nothingDone", "unsure"]),
        v.description("nothingDone only if that is certain"),
      ),
      receipt: v.optional(text("What others should know, like an id", 10_000)),
    },
    run: async ({ name, outcome, receipt }, { session, runs, cancelled }) => {
      const token = runs.get(name);
      if (token === undefined)
        throw badOption(
          `You have not begun ${name}, or have finished it already. If you did it and it was not recorded, tell the user.`,
          `Begun: ${[...runs.keys()].join(", ") || "nothing"}.`,
        );
      const gate = session.gates.get(name);
      session.gates.delete(name);
      const failure =
        outcome === "nothingDone" ? new NothingDone() : new Error(receipt ?? "the model is unsure");
      if (gate !== undefined) await gate.end(outcome === "done" ? { receipt: receipt ?? null } : failure);
      else if (outcome !== "unsure") {
        // The session has ended, or an earlier call has failed. The model still knows what came of its own run.
        const { gates } = session.state;
        if (!(await gates.resolve(name, token, outcome === "done" ? { ran: receipt ?? null } : "notRun")))
          return notInDoubt(name, token, await gates.get(name));
      }
      // The model never sees the answer to a cancelled call, and may repeat it.
      if (!cancelled.aborted) runs.delete(name);
      if (outcome === "unsure")
        return (await isDoubtGone(session.state.gates, name, token))
          ? `${name} ${settled}, so it may run again. Don't run it. Ask the user to check.`
          : `${name} is in doubt, and nobody runs it again. Ask the user to check.`;
      if (unconfirmed.has(failure))
        return `Quorate has not confirmed that, so ${name} may be in doubt, or settled by hand. Tell the user that nothing was done.`;
      return outcome === "done" ? `${name} is recorded as done.` : `${name} may be tried again.`;
    },
  }),
];

function askedFor({ choices, rule, number }: MotionState): string {
  if (choices === undefined) return `a number from ${number?.min} to ${number?.max}`;
  const how = { approval: "a list of all that you accept: ", schulze: "a list, the best first: " };
  return (rule === "approval" || rule === "schulze" ? how[rule] : "") + choices.join(" | ");
}

/** Notes the vote. Returns a warning if the model has seen another under this name. */
function ifReplaced(
  { votes }: ToolContext["session"],
  { name, openedAt, question }: MotionState,
): string | undefined {
  const seen = votes.get(name) ?? openedAt;
  votes.set(name, openedAt);
  return seen === openedAt
    ? undefined
    : oneLine(`The vote that you know as ${name} is gone. A new one asks: ${question}`);
}

export const voteTools: readonly Tool[] = [
  tool({
    name: "vote_open",
    does: "Puts a question to other agents or people. Ballots are sealed until it closes, in ten minutes at most.",
    input: {
      name: text("Like merge:17"),
      question: v.string(),
      choices: v.array(v.string()),
      voters: v.pipe(v.array(v.string()), v.description("Their names, like claude-2")),
    },
    run: async ({ name, ...motion }, { session }) => {
      const { kind } = await session.state.motions.open(name, motion);
      if (kind === "argumentsDiffer") return `${name} is another question: choose another name.`;
      const opened = await session.state.motions.get(name);
      // Another vote may have taken the name already. None has `openedAt` -1.
      session.votes.set(name, opened?.question === motion.question ? opened.openedAt : -1);
      return `${name} is ${kind}. Call vote_result.`;
    },
  }),
  tool({
    name: "vote_cast",
    does: "Votes. Without arguments, lists the questions that wait for you.",
    input: {
      name: omittable(v.string()),
      choice: omittable(v.string(), v.array(v.string())),
      reason: v.optional(v.string()),
    },
    run: async ({ name, choice, reason }, { session }) => {
      const { motions } = session.state;
      if (name === undefined && choice !== undefined) return "Not counted: give the name of the vote.";
      if (name === undefined || choice === undefined) {
        const open = await motions.list({ mine: true });
        for (const motion of open) session.votes.set(motion.name, motion.openedAt);
        const lines = open.map((motion) =>
          oneLine(`${motion.name}: ${motion.question} (${askedFor(motion)})`),
        );
        return lines.join("\n") || `No question waits for ${session.name}.`;
      }
      const motion = await motions.get(name);
      if (motion === undefined) return `Not counted: there is no vote ${oneLine(name)}.`;
      const replaced = ifReplaced(session, motion);
      if (replaced !== undefined) return `Not counted. ${replaced}`;
      const ballot = typedBallot(motion, [choice].flat());
      if (ballot === undefined) return "Not counted: give one number, in digits.";
      // Ballots go by name. Another session under this name could replace the ballot, and this one could vote again under a new name.
      if (motion.outcome === undefined) await session.keepName(motion.closesAtMs);
      const answer = await motions.cast(name, ballot, { reason });
      return answer.kind === "counted" ? "Your ballot is counted." : `Not counted: ${JSON.stringify(answer)}`;
    },
  }),
  tool({
    name: "vote_result",
    does: "Waits for the outcome of a vote.",
    input: { name: v.string() },
    changesNothing: true,
    run: async ({ name }, { session, waitMs }) => {
      const motion = await session.state.motions.get(name);
      const replaced = motion && ifReplaced(session, motion);
      if (replaced !== undefined) return `No outcome. ${replaced}`;
      try {
        return JSON.stringify(await session.state.motions.outcome(name, { timeoutMs: waitMs }));
      } catch (error) {
        if (error instanceof QuorateError && error.code === "TIMEOUT")
          return "It is still open. Call vote_result again.";
        throw error;
      }
    },
  }),
];

/** Motions: questions that people and programs decide by vote. */
import * as v from "valibot";

import type { QuorateError } from "../core/errors.ts";
import { Claim } from "../faces/claim.ts";
import { askInTurns } from "../faces/shared-wait.ts";
import {
  atOneMotion,
  type ChoiceMotion,
  forgetLater,
  msUntilClosed,
  type NumberMotion,
} from "../faces/votes/motion-face.ts";
import { motionTopic, type MotionState } from "../state/index.ts";
import { checkedCall } from "./claims.ts";
import { callOf, eventsOf, fromNow, readWithNews } from "./news.ts";
import { HttpError } from "./problem.ts";
import { flag, optional, reading, timeOrNone, waiting, withDefault } from "./query.ts";
import { route, type Route } from "./route.ts";
import { index, next } from "./shapes.ts";

const names = v.array(v.string());
const scale = v.strictObject({
  min: v.number(),
  max: v.number(),
  step: v.number(),
  unit: v.optional(v.string()),
});
const rule = v.pipe(
  v.union(
    [v.string(), v.strictObject({ atLeast: v.array(v.number()) })],
    "Give a name, or { atLeast: [2, 3] }",
  ),
  v.description("majority, unanimity, plurality, approval, schulze, or a share like { atLeast: [2, 3] }."),
);

const asked = v.strictObject({
  question: v.string(),
  choices: v.optional(names),
  rule: v.optional(rule),
  number: v.optional(v.pipe(scale, v.description("Instead of choices: asks for a number."))),
  outliers: v.optional(v.number()),
  voters: v.pipe(
    v.union([names, v.record(v.string(), v.number())], "Give a list of names, or names with their weights"),
    v.description("The names of clients (?as=), or names with their weights."),
  ),
  quorum: v.optional(v.number()),
  sealed: v.optional(v.boolean()),
  signed: v.optional(
    v.pipe(
      v.boolean(),
      v.description("Keeps a signed record of the vote. The agent signs on behalf of HTTP voters."),
    ),
  ),
  closesInMs: v.optional(v.number()),
  vetoes: v.optional(names),
});

const count = {
  tally: v.record(v.string(), v.number()),
  cast: v.number(),
  abstained: v.number(),
  missing: names,
};
const outcome = v.variant("kind", [
  v.object({ kind: v.literal("chosen"), choice: v.string(), ranking: v.array(names), ...count }),
  v.object({
    kind: v.literal("measured"),
    value: v.number(),
    low: v.number(),
    high: v.number(),
    leftOut: names,
    ...count,
  }),
  v.object({
    kind: v.literal("undecided"),
    why: v.picklist(["quorum", "threshold", "tie", "veto"]),
    ...count,
  }),
]);

const ballot = v.pipe(
  v.union(
    [
      v.strictObject({ choice: v.string() }),
      v.strictObject({ choices: names }),
      v.strictObject({ ranking: v.array(v.union([v.string(), names])) }),
      v.strictObject({ number: v.number() }),
      v.strictObject({ abstain: v.literal(true) }),
    ],
    "Give an object with one of choice, choices, ranking, number and abstain",
  ),
  v.description(
    'Like { "choice": "merge" }, { "choices": ["a", "b"] }, { "ranking": ["a", ["b", "c"]] }, { "number": 5 } or { "abstain": true }.',
  ),
);

const motion = {
  name: v.string(),
  openedAt: v.pipe(v.number(), v.description("Tells this motion from a later one of the same name.")),
  question: v.string(),
  choices: v.optional(names),
  rule: v.optional(rule),
  number: v.optional(scale),
  closesAtMs: v.number(),
  sha256: v.optional(v.string()),
  missing: v.pipe(names, v.description("Voters that have not voted yet.")),
  outcome: v.optional(outcome),
  ballots: v.optional(v.array(v.object({ voter: v.string(), ballot, reason: v.optional(v.string()) }))),
};

const seen = v.pipe(
  v.string(),
  v.description(
    "The question that you read. You get 409 if the motion was replaced by one with another before this request arrived.",
  ),
);

function noMotion(name: string, found?: object): HttpError {
  return new HttpError("NOT_FOUND", `There is no motion ${name}.`, "PUT opens one.", found);
}

export const motionRoutes: readonly Route[] = [
  route({
    method: "GET",
    path: "/v1/motions",
    does: "Lists all motions, or streams them as they open, get ballots and close.",
    query: {
      ...reading,
      ...waiting,
      mine: withDefault(
        flag,
        "false",
        "Only open motions that wait for this client's ballot. Streams ignore it.",
      ),
    },
    answer: v.object({ motions: v.array(v.object(motion)), next }),
    run: async (request) => {
      const { motions } = request.group().log.state;
      return readWithNews(
        request,
        (from) => request.group().motions.news("", from),
        async (call) => ({ motions: await motions.list({ ...call, mine: request.query.mine }) }),
      );
    },
    event: v.object({ index, ...motion }),
    stream: (request) => fromNow(request, (from) => eventsOf(request.group().log.state.motions.watch(from))),
  }),
  route({
    method: "GET",
    path: "/v1/motions/{name}/outcome",
    does: "Returns the outcome of a motion, or `null` while it is open.",
    query: { wait: optional(timeOrNone, "How long to wait for the motion to close. Default: no wait") },
    answer: v.object({ name: v.string(), outcome: v.nullable(outcome) }),
    run: async (request) => {
      const table = request.group().motions;
      const name = table.named(request.path.name);
      const look = atOneMotion(
        async () =>
          table.commandToRead<MotionState | null>("look", { name, ballots: false }, checkedCall(request)),
        () => new HttpError("NOT_FOUND", `The motion ${name} was deleted during this wait.`, forgetLater),
      );
      const { wait = 0 } = request.query;
      const claim = new Claim(table, name, { ttlMs: 0, timeoutMs: wait, signal: request.signal });
      const asking =
        wait === 0 ? look() : askInTurns(claim, motionTopic(name, "closed"), look, msUntilClosed);
      const { answer: found } = await asking.catch(async (error: QuorateError) => {
        // After the wait, we answer with what a last look shows.
        if (wait === 0 || claim.leftMs > 0 || error.code !== "TIMEOUT") throw error;
        return look();
      });
      if (found === null) throw noMotion(name);
      return { name, outcome: found.outcome ?? null };
    },
  }),
  route({
    method: "GET",
    path: "/v1/motions/{name}",
    does: "Returns the state of a motion.",
    query: { ...reading, ...waiting },
    answer: v.object({ ...motion, next }),
    found: { 404: v.object({ next }) },
    run: async (request) => {
      const { name } = request.path;
      const { log, motions } = request.group();
      const found = await readWithNews(
        request,
        (from) => motions.news(motionTopic(motions.named(name)), from),
        async (call) => ({ motion: await log.state.motions.get(name, call) }),
      );
      if (found.motion === undefined) throw noMotion(name, { next: found.next });
      return { ...found.motion, next: found.next };
    },
  }),
  route({
    method: "PUT",
    path: "/v1/motions/{name}",
    does: "Opens a motion. Repeating the same request is idempotent.",
    body: asked,
    answer: v.object({ name: v.string(), kind: v.picklist(["open", "closed"]) }),
    run: async (request) => {
      const { name } = request.path;
      const { motions } = request.group().log.state;
      const { kind } = await motions.open(name, request.body as ChoiceMotion | NumberMotion, callOf(request));
      if (kind !== "argumentsDiffer") return { name, kind };
      throw new HttpError("CONFLICT", `The motion ${name} asks something else.`, "Take another name.");
    },
  }),
  route({
    method: "POST",
    path: "/v1/motions/{name}/cast",
    does: "Casts a ballot under this client's name. Its last ballot before the close counts. On a signed motion, a repeat is cast again in spite of its Idempotency-Key.",
    body: v.strictObject({ ballot, reason: v.optional(v.string()), question: v.optional(seen) }),
    answer: v.object({ name: v.string(), counted: v.literal(true) }),
    run: async (request) => {
      const { name } = request.path;
      const { motions } = request.group().log.state;
      const { ballot: given, reason, question } = request.body;
      // The command names only the motion, so one that is replaced between this read and the command goes unnoticed.
      const now = question !== undefined && (await motions.get(name, { timeoutMs: request.timeoutMs }));
      if (now && now.question !== question)
        throw new HttpError("CONFLICT", `The motion ${name} has changed since you read it.`, "GET it again.");
      const answer = await motions.cast(name, given, { ...callOf(request), reason });
      switch (answer.kind) {
        case "counted":
          return { name, counted: true };
        case "noMotion":
          throw noMotion(name);
        case "badBallot":
          throw new HttpError(
            "BAD_REQUEST",
            `The ballot does not fit: ${answer.because}.`,
            "GET the motion.",
          );
        case "closed":
          throw new HttpError("CONFLICT", `The motion ${name} is closed.`, "GET its /outcome.");
        case "noVoter":
        default:
          throw new HttpError("CONFLICT", `This client may not vote on ${name}.`, "Say who votes with ?as=.");
      }
    },
  }),
  route({
    method: "POST",
    path: "/v1/motions/{name}/close",
    does: "Closes a motion early. The ballots cast so far count.",
    answer: v.object({ name: v.string(), closed: v.boolean() }),
    run: async (request) => {
      const { name } = request.path;
      return { name, closed: await request.group().log.state.motions.close(name, callOf(request)) };
    },
  }),
  route({
    method: "DELETE",
    path: "/v1/motions/{name}",
    does: "Deletes a closed motion, so that its name can be reused.",
    answer: v.object({ name: v.string(), forgotten: v.boolean() }),
    run: async (request) => {
      const { name } = request.path;
      return { name, forgotten: await request.group().log.state.motions.forget(name, callOf(request)) };
    },
  }),
];

/** The handle of motions: questions that people and programs decide by vote. */
import { badOption, isList, isRecord, reading, shown } from "../../core/arguments.ts";
import {
  checkedJson,
  type CastAnswer,
  type GivenBallot,
  motionError,
  type MotionState as StoredMotion,
  motionTopic,
  type OpenAnswer,
} from "../../state/index.ts";
import { usualQuorum, type Ballot, type Outcome, type Rule, type Scale } from "../../voting/index.ts";
import { asNotDone, silenceMsMax, unlessEnded } from "../call.ts";
import { orderedFor } from "./choice-order.ts";
import { Claim, claimChecks } from "../claim.ts";
import type { GroupClient } from "../group-client.ts";
import { clockTickMs } from "../keep-alive.ts";
import {
  asGiven,
  writeChecker,
  type Call,
  callChecks,
  checkCall,
  checker,
  checkFlag,
  optional,
  checkFrom,
  checkRead,
  type CheckedRead,
  type Checks,
  type WatchOptions,
  type ReadCall,
  readChecks,
} from "../options.ts";
import { abortable, leftOn, type OrLeft } from "../stream.ts";
import { askInTurns } from "../shared-wait.ts";
import { mayHaveExpired, TableClient, type Details, type IndexedAnswer } from "../table-client.ts";
import type { SignAnswer } from "../../state/motions.ts";
import { ballotContent } from "../../state/signed-ballots.ts";
import { fetchFile, sendNumbered } from "../signed-calls.ts";

/** The options that all motions share. */
export interface AskedMotion {
  readonly question: string;
  /** Names of clients, or names with integer weights. Fixed when the motion opens. */
  readonly voters: readonly string[] | Readonly<Record<string, number>>;
  /** The total weight that must vote, abstentions included. Default: more than half. */
  readonly quorum?: number | undefined;
  /** Hides all ballots until the motion closes. Default true, because voters tend to follow the votes that they see. */
  readonly sealed?: boolean | undefined;
  /** Voters sign their ballots, so that `record` can prove the outcome. Default false. */
  readonly signed?: boolean | undefined;
  /** Default 10 minutes. */
  readonly closesInMs?: number | undefined;
  /** Voters with a veto: no choice wins against their ballot. No effect on a vote on a number. */
  readonly vetoes?: readonly string[] | undefined;
}

/** A question with choices. `rule`: by default, more than half of what was cast. */
export interface ChoiceMotion extends AskedMotion {
  readonly choices: readonly string[];
  readonly rule?: Rule | undefined;
}

/** A question for a number. */
export interface NumberMotion extends AskedMotion {
  readonly number: Scale;
  /** How much weight to trim at each end, as outliers or lies. Default: as much as possible, which gives the median. */
  readonly outliers?: number | undefined;
}

export interface MotionState {
  readonly name: string;
  /** The log index of its `open`. It tells this motion from a later one of the same name. */
  readonly openedAt: number;
  readonly question: string;
  /** Shuffled for each client, to counter position bias. */
  readonly choices?: readonly string[] | undefined;
  readonly rule?: Rule | undefined;
  readonly number?: Scale | undefined;
  /** The deadline, while the motion is open. */
  readonly closesAtMs: number;
  /** The motion's hash, which signed ballots refer to. */
  readonly sha256?: string | undefined;
  /** Voters that have not answered. */
  readonly missing: readonly string[];
  /** Absent while the motion is open. */
  readonly outcome?: Outcome | undefined;
  /** Absent while a sealed motion is open, and if the motion exceeds 3 MiB. */
  readonly ballots?: readonly GivenBallot[] | undefined;
}

/** Motions by name, made by `motions()`. */
export interface MotionFace {
  /** Opens a vote. A repeat changes nothing, and answers `argumentsDiffer` if anything but `closesInMs` differs. */
  open(name: string, motion: ChoiceMotion | NumberMotion, call?: Call): Promise<OpenAnswer>;
  /** Votes under this client's name. The last ballot before the close counts. A signed ballot ignores `requestId`: a repeat is a new ballot. */
  cast(
    name: string,
    ballot: Ballot,
    call?: Call & { readonly reason?: string | undefined },
  ): Promise<CastAnswer>;
  /** Waits until the motion closes: at its deadline, or once no missing ballot can change the outcome. Rejects if it is forgotten first. */
  outcome(name: string, call?: Call): Promise<Outcome>;
  /** Closes a motion early. Resolves to false if it is closed already, or does not exist. */
  close(name: string, call?: Call): Promise<boolean>;
  /** Deletes a closed motion, so that its name is free. Resolves to false if it is open, or does not exist. */
  forget(name: string, call?: Call): Promise<boolean>;
  /** A certificate of a closed motion with signed ballots, for `verifyCertificate`. */
  record(name: string, call?: ReadCall): Promise<Uint8Array>;
  get(name: string, call?: ReadCall): Promise<MotionState | undefined>;
  /** All motions, sorted by name. `mine`: open ones that wait for this client's ballot. */
  list(call?: ReadCall & { readonly mine?: boolean | undefined }): Promise<readonly MotionState[]>;
  /** Streams motions as they open, get ballots and close. Quick changes may come as one. A close at the deadline is not reported: use `outcome`. */
  watch(options?: WatchOptions): AsyncIterable<MotionState & { readonly index: number }>;
}

const closesInMsDefault = 600_000;

const like = '{ question: "Merge?", choices: ["merge", "reject"], voters: ["ann", "bob"] }';

/** The state machine checks the values: see {@link motionError}. */
const checkMotion = checker("a motion", like, {
  question: asGiven,
  choices: asGiven,
  rule: asGiven,
  number: asGiven,
  outliers: asGiven,
  voters: asGiven,
  quorum: asGiven,
  vetoes: (vetoes = []) => vetoes,
  sealed: (sealed = true) => checkFlag(sealed, "sealed"),
  signed: optional(checkFlag),
  closesInMs: (closesInMs = closesInMsDefault) => closesInMs,
} satisfies Checks<ChoiceMotion & NumberMotion>);

const closeMarginMs = 20;

const checkCast = writeChecker("a ballot", '{ reason: "the tests fail" }', {
  ...callChecks,
  reason: asGiven,
});
const checkWait = checker("outcome", "{ timeoutMs: 60_000 }", {
  ...callChecks,
  timeoutMs: claimChecks.timeoutMs,
});
const checkList = checker("a list of motions", "{ mine: true }", { ...readChecks, mine: checkFlag });

export function motionFace(client: GroupClient, machine: string): MotionFace {
  const table = new TableClient(client, machine, { of: "motion", mayBeStale });
  const { proposer } = client;
  const get: MotionFace["get"] = async (name, call) => {
    const stored = await table.get(name, checkRead(call));
    return stored && seenBy(proposer, stored);
  };
  return {
    open: async (name, motion, call) => table.change("open", name, motionArgument(motion), checkCall(call)),
    cast: async (name, ballot, options) => {
      const { reason, ...call } = checkCast(options);
      const details = {
        ballot: checkedJson(ballot),
        // The state refuses an empty reason, and the ballot with it.
        ...(reason !== undefined && reason !== "" && { reason: checkedJson(reason) }),
      };
      const answer = await table.change<CastAnswer | Extract<SignAnswer, { kind: "sign" }>>(
        "cast",
        name,
        details,
        call,
      );
      if (answer.kind !== "sign") return answer;
      const given = { ...details, voter: proposer } as GivenBallot;
      return sendNumbered<CastAnswer>(
        client,
        (number) => ballotContent({ name, sha256: answer.sha256 }, given, number),
        async (signed) => table.change("cast", name, { signed }, { ...call, requestId: "" }),
      );
    },
    record: async (name, call) => {
      // This read makes the machine notice a deadline that has passed.
      await get(name, call);
      const found = await fetchFile<string>(table, { name }, checkRead(call));
      if ("bytes" in found) return found.bytes;
      throw badOption(
        `The motion ${shown(name)} ${found.none}.`,
        "Only a closed motion with signed ballots has a record.",
      );
    },
    outcome: async (name, call) => awaitOutcome(table, name, call),
    close: async (name, call) => table.change("close", name, {}, checkCall(call)),
    forget: async (name, call) => table.change("forget", name, {}, checkCall(call)),
    get,
    list: async (call) => {
      const { mine, ...read } = checkList(call);
      if (!mine) return listed(table, read, "all");
      return (await listed(table, read, "open")).filter(({ missing }) => missing.includes(proposer));
    },
    watch: (options) => {
      const from = checkFrom("watch", options);
      const news = table.news<{ readonly name: string }>("", from, lastOfEach);
      async function* motions(orLeft: OrLeft): ReturnType<MotionFace["watch"]> {
        const signal = orLeft(from.signal);
        for await (const { name, index } of leftOn(signal, news)) {
          // A long timeout, so that the watch survives an election.
          const motion = await unlessEnded(get(name, { signal, timeoutMs: silenceMsMax }));
          if (motion !== undefined) yield { ...motion, index };
        }
      }
      return { [Symbol.asyncIterator]: () => abortable(motions) };
    },
  };
}

/** Each item costs a read of the whole motion, and all would show the same state. */
function lastOfEach<News extends { readonly name: string }>(page: News[]): News[] {
  const last = new Map(page.map((news) => [news.name, news]));
  return page.filter((news) => last.get(news.name) === news);
}

/** The open motions, sorted by name. */
export async function openMotions(
  client: GroupClient,
  machine: string,
  read: CheckedRead,
): Promise<readonly MotionState[]> {
  return listed(new TableClient(client, machine, { of: "motion", mayBeStale }), read, "open");
}

/** A full page of motions takes an agent 30 ms. A few callers at once would then delay its heartbeats until the others elect a new leader. */
const pageRows = 250;

async function listed(
  table: TableClient<StoredMotion>,
  read: CheckedRead,
  which: "all" | "open",
): Promise<readonly MotionState[]> {
  const motions: MotionState[] = [];
  for await (const page of table.pages(read, "list", { open: which === "open", rows: pageRows }))
    motions.push(...page.map((motion) => seenBy(table.client.proposer, motion)));
  return motions;
}

async function awaitOutcome(
  table: TableClient<StoredMotion>,
  name: string,
  call: Call | undefined,
): Promise<Outcome> {
  const { requestId: _, ...options } = checkWait(call);
  const claim = new Claim(table, name, { ...options, ttlMs: clockTickMs });
  const look = atOneMotion(
    claim.acrossClusters(
      async () => claim.ask<StoredMotion | null>("look", { ballots: false }),
      (last, next) => next === null || (next.outcome === undefined && next.question === last?.question),
    ),
    () => badOption(`The motion ${shown(name)} was forgotten while this call waited.`, forgetLater),
  );
  const { answer, index } = await askInTurns(claim, motionTopic(name, "closed"), look, msUntilClosed).catch(
    (error: unknown) => {
      throw asNotDone(error);
    },
  );
  if (answer?.outcome === undefined) throw badOption(`There is no motion ${shown(name)}.`, "Open it first.");
  claim.noteFinalAnswer(index);
  return answer.outcome;
}

export const forgetLater = "Forget a motion only after all callers have its outcome.";

type Look = () => Promise<IndexedAnswer<StoredMotion | null>>;

/** Wraps the looks of one wait, so that it can't end with the outcome of a later motion under the same name. */
export function atOneMotion(look: Look, whenGone: () => Error): Look {
  let openedAt: number | undefined;
  return async () => {
    const sent = await look();
    openedAt ??= sent.answer?.openedAt;
    if (sent.answer?.openedAt !== openedAt) throw whenGone();
    return sent;
  };
}

/** When to look again at the latest. Undefined if there is no open motion. */
export function msUntilClosed(motion: StoredMotion | null): number | undefined {
  if (motion === null || motion.outcome !== undefined) return undefined;
  return motion.closesAtMs - motion.seenAtMs + closeMarginMs;
}

function seenBy(
  proposer: string,
  { name, openedAt, question, about, closesAtMs, missing, outcome, ballots, sha256 }: StoredMotion,
): MotionState {
  const asked =
    "number" in about
      ? { number: about.number }
      : { choices: orderedFor(proposer, name, about.choices), rule: about.rule };
  return {
    name,
    openedAt,
    question,
    ...asked,
    closesAtMs,
    missing,
    ...(outcome !== undefined && { outcome }),
    ...(ballots !== undefined && { ballots }),
    ...(sha256 !== undefined && { sha256 }),
  };
}

function mayBeStale({ outcome, seenAtMs, closesAtMs }: StoredMotion): boolean {
  return outcome === undefined && mayHaveExpired(seenAtMs, closesAtMs);
}

/** The motion in the form that the state machine takes. Throws `BAD_OPTION`. */
function motionArgument(motion: unknown): Details {
  const given = checkMotion(motion);
  const voters = reading("The voters", () => {
    if (isList(given.voters)) return given.voters.map((name) => [name, 1]);
    return isRecord(given.voters) ? Object.entries(given.voters) : given.voters;
  });
  if (given.number !== undefined && (given.choices ?? given.rule) !== undefined)
    throw badOption("A vote on a number takes no `choices` and no `rule`.", `A motion is like ${like}.`);
  const rule = given.number === undefined ? (given.rule ?? "majority") : undefined;
  const weights = new Map((isList(voters) ? voters : []) as readonly [string, number][]);
  const quorum = given.quorum ?? usualQuorum(weights);
  const argument = checkedJson({ ...given, rule, voters, quorum }) as Details;
  const error = motionError(argument);
  if (error === undefined) return argument;
  throw badOption(`The motion can't be opened: ${error}.`, `A motion is like ${like}.`);
}

/**
 * Motions: questions put to a vote. Voters, weights and rules are fixed when a motion opens. Ballots are commands of the log,
 * so all agents count the same ones. A motion closes at its deadline, on request, or once no missing ballot can change its
 * outcome.
 */
import { limits, MalformedError } from "../core/index.ts";
import { canonicalJson, encodeJson, type Json } from "../core/json.ts";
import { ballotError, isDecided, outcomeOf, type Ballot, type Outcome } from "../voting/index.ts";
import type { Fields } from "./fields.ts";
import { type Asked, electorateOf, type GivenBallot, readGivenBallot, readMotion } from "./motion-fields.ts";
import type { Table, TableClock, TableContext, TableMachineParts } from "./table.ts";
import { recordQuery, type RecordReply } from "./sealed-records.ts";
import {
  ballotKey,
  ballotOf,
  motionHash,
  motionText,
  readSignedBallot,
  signedBallots,
} from "./signed-ballots.ts";
import type { AsOf } from "./statements.ts";

export type MotionState = Asked & {
  readonly name: string;
  /** The log index of its `open`. It tells this motion from a later one of the same name. */
  readonly openedAt: number;
  /** In logged time, in milliseconds since 1970. */
  readonly closesAtMs: number;
  /** The logged time of this answer. It tells a reader whether its own clock is behind. */
  readonly seenAtMs: number;
  readonly missing: readonly string[];
  /** The motion's hash, which signed ballots refer to. */
  readonly sha256?: string;
  /** Absent while the motion is open. */
  readonly outcome?: Outcome;
  /** Absent while a sealed motion is open, and if the motion exceeds `replyBytesMax`. */
  readonly ballots?: readonly GivenBallot[];
};

export type OpenAnswer = { readonly kind: "open" | "closed" | "argumentsDiffer" };
export type CastAnswer =
  | { readonly kind: "counted" }
  | { readonly kind: "closed" | "noVoter" | "noMotion" }
  | { readonly kind: "badBallot"; readonly because: string };

/** For motions with signed ballots. `sign`: resend the ballot, signed for this hash. `stale`: sign with a number above this. */
export type SignAnswer =
  | { readonly kind: "sign"; readonly sha256: string }
  | { readonly kind: "stale"; readonly number: number };

interface MotionRow {
  readonly asked: Asked;
  readonly openedAt?: number;
  /** In the machine's own time (`TableClock.now`). */
  readonly until: number;
  readonly isClosed: boolean;
  readonly ballots: readonly GivenBallot[];
  /** These two are set only if ballots are signed. */
  readonly opened?: AsOf;
  readonly sha256?: string;
}

export const motionParts: TableMachineParts = {
  version: 1,
  // Groups under the first rules get this machine when they upgrade.
  since: [2],
  commands: { open, cast, close, forget, look },
  declines: {
    open: ["argumentsDiffer"],
    close: [false],
    forget: [false],
    cast: ["noMotion", "noVoter", "closed", "sign", "badBallot", "stale"],
  },
  queries: {
    fill: (table) => table.size / limits.motionsMax,
    get: look,
    list,
    [recordQuery]: record,
  },
};

/** Counting a Schulze vote takes the cube of its choices in steps. A page ends after this many, so that it can't block the agent. */
const pageStepsMax = 2_000_000;

/** With `open`, it leaves out closed motions. So a page may be empty although more follow. */
function list(table: Table, fields: Fields, clock: TableClock): Json {
  const { rows, next } = table.page<MotionRow>(motionKey(""), fields);
  const motions: MotionState[] = [];
  let steps = 0;
  for (const { key, value } of rows) {
    if (steps >= pageStepsMax) return { motions, next: motions.at(-1)!.name };
    const { about } = value.asked;
    const row = withTime(value, clock);
    if (row.isClosed && fields.value("open") === true) continue;
    if (row.isClosed && "rule" in about && about.rule === "schulze")
      steps += about.choices.length ** 2 * (about.choices.length + value.ballots.length);
    motions.push(stateOf(key, row, clock, "whole"));
  }
  return { motions, ...next };
}

export const motionsAreFull: string = `there are ${limits.motionsMax} motions already: forget some`;

/** Idempotent: a repeat neither opens a second motion nor changes the first. */
function open(table: Table, fields: Fields, context: TableContext): Json {
  const name = fields.name("name");
  const { asked, lastsMs } = readMotion(fields);
  const row = find(table, name, context);
  if (row !== undefined) {
    if (canonicalJson(row.asked) !== canonicalJson(asked))
      return { kind: "argumentsDiffer" } satisfies OpenAnswer;
    return { kind: row.isClosed ? "closed" : "open" } satisfies OpenAnswer;
  }
  if (table.size >= limits.motionsMax) throw new MalformedError(motionsAreFull);
  const opened = { index: context.index, timeMs: context.time };
  const named = asked.signed && { opened, sha256: motionHash(table, motionText(name, asked, opened)) };
  store(table, name, {
    asked,
    openedAt: context.index,
    until: context.now + lastsMs,
    isClosed: false,
    ballots: [],
    ...named,
  });
  return { kind: "open" } satisfies OpenAnswer;
}

/** Counts the ballot of the client that sent the command. It replaces an earlier one. */
function cast(table: Table, fields: Fields, context: TableContext): Json {
  const name = fields.name("name");
  const row = find(table, name, context);
  const voter = context.proposer;
  if (row === undefined) return { kind: "noMotion" } satisfies CastAnswer;
  if (!row.asked.voters.some(([known]) => known === voter)) return { kind: "noVoter" } satisfies CastAnswer;
  if (row.isClosed) return { kind: "closed" } satisfies CastAnswer;
  const { sha256 } = row;
  if (sha256 !== undefined && fields.value("signed") === undefined)
    return { kind: "sign", sha256 } satisfies SignAnswer;
  const { sent, last } =
    sha256 === undefined ? {} : readSignedBallot(table, fields, context, { name, sha256 });
  const given = sent === undefined ? readGivenBallot(fields, voter) : ballotOf(sent);
  const because = ballotError(given.ballot, row.asked.about);
  if (because !== undefined) return { kind: "badBallot", because } satisfies CastAnswer;
  if (sent && last && sent.number < last.number)
    return { kind: "stale", number: last.number } satisfies SignAnswer;
  if (last) table.set(ballotKey(name, voter), last);
  const ballots = [...row.ballots.filter((other) => other.voter !== voter), last ? ballotOf(last) : given];
  const isClosed = isDecided(row.asked.about, electorateOf(row.asked), ballotsOf(ballots));
  store(table, name, { ...row, ballots, isClosed });
  return { kind: "counted" } satisfies CastAnswer;
}

/** `none`: why the motion has no record, as the end of a sentence about it. */
function record(table: Table, fields: Fields, clock: TableClock): RecordReply<string> {
  const name = fields.name("name");
  const row = find(table, name, clock);
  if (row?.isClosed !== true) return { none: row === undefined ? "does not exist" : "is still open" };
  const { asked, opened, sha256 } = row;
  if (opened === undefined || sha256 === undefined) return { none: "was not opened for signed ballots" };
  const predicate = {
    motion: motionText(name, asked, opened),
    ballots: signedBallots(table, name),
    outcome: outcomeFor(asked, row.ballots),
  };
  return { record: { subject: { name, sha256 }, type: "motion", predicate } };
}

export function outcomeFor(asked: Asked, ballots: readonly GivenBallot[]): Outcome {
  return outcomeOf(asked.about, electorateOf(asked), ballotsOf(ballots));
}

/** Closes a motion early. The ballots cast so far count. */
function close(table: Table, fields: Fields, context: TableContext): Json {
  const name = fields.name("name");
  const row = find(table, name, context);
  if (row === undefined || row.isClosed) return false;
  store(table, name, { ...row, isClosed: true });
  return true;
}

/**
 * Returns the state. As a command it advances the time, and its index tells a waiting client where to watch from. That client asks for
 * no `ballots`, because all voters may wait.
 */
function look(table: Table, fields: Fields, clock: TableClock): Json {
  const name = fields.name("name");
  const row = find(table, name, clock);
  return row === undefined
    ? null
    : stateOf(name, row, clock, fields.value("ballots") === false ? "brief" : "whole");
}

/** Deletes a closed motion. Its name may then be used for another one. */
function forget(table: Table, fields: Fields, context: TableContext): Json {
  const name = fields.name("name");
  if (find(table, name, context)?.isClosed !== true) return false;
  table.delete(motionKey(name));
  for (const { by } of signedBallots(table, name)) table.delete(ballotKey(name, by));
  table.notify(motionTopic(name, "closed"), { name });
  return true;
}

function find(table: Table, name: string, clock: TableClock): MotionRow | undefined {
  const row = table.get<MotionRow>(motionKey(name));
  return row === undefined ? undefined : withTime(row, clock);
}

function withTime(row: MotionRow, { now }: TableClock): MotionRow {
  return row.isClosed || row.until > now ? row : { ...row, isClosed: true };
}

function store(table: Table, name: string, row: MotionRow): void {
  table.set(motionKey(name), row);
  table.notify(motionTopic(name, row.isClosed ? "closed" : "open"), { name });
}

function stateOf(
  name: string,
  row: MotionRow,
  { now, time }: TableClock,
  form: "brief" | "whole",
): MotionState {
  const { asked, openedAt = 0, until, isClosed, ballots } = row;
  const given = ballotsOf(ballots);
  const state = {
    ...asked,
    name,
    openedAt,
    closesAtMs: time + until - now,
    seenAtMs: time,
    missing: asked.voters.map(([voter]) => voter).filter((voter) => !given.has(voter)),
    ...(isClosed && { outcome: outcomeFor(asked, ballots) }),
    ...(row.sha256 !== undefined && { sha256: row.sha256 }),
  };
  if (form === "brief" || (asked.sealed && !isClosed)) return state;
  const whole = { ...state, ballots };
  // Measured as a page of `list`, which one large motion must not break.
  return encodeJson({ motions: [whole], next: name }).length <= limits.replyBytesMax ? whole : state;
}

function ballotsOf(given: readonly GivenBallot[]): Map<string, Ballot> {
  return new Map(given.map(({ voter, ballot }) => [voter, ballot]));
}

/** The topic with a motion's news: all of it, or only that of one kind. */
export function motionTopic(name: string, news: "closed" | "open" | "" = ""): string {
  return `${name}\0${news}`;
}

function motionKey(name: string): string {
  return `motion ${name}`;
}

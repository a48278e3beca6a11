/** Options of calls on values that agents share by gossip. */
import { badOption, shown } from "../../core/arguments.ts";
import type { SeenBy } from "../../gossip/index.ts";
import {
  checker,
  checkFlag,
  checkSignal,
  checkTimeoutMs,
  checkWhole,
  optional,
  type Call,
  type CheckedWait,
  type Checks,
} from "../options.ts";

type WaitOptions = Pick<Call, "signal" | "timeoutMs">;

/** Options of a call that changes a shared value. */
export interface SharedCall extends WaitOptions {
  /**
   * How many agents must have the change before the call resolves: only the agent that was called (`self`, the
   * default), a `majority`, or `all` that are alive. On time-out the call rejects, but the change still spreads.
   */
  readonly seenBy?: SeenBy | "self" | undefined;
}

/** Options of a call that sets a shared value. By default, the value stays until a later call. */
export interface SharedSet extends SharedCall {
  /** Time to live in milliseconds, counted from the call. Each reader checks it against its own clock. */
  readonly ttlMs?: number | undefined;
  /** Makes the value ephemeral: it expires when the agent that was called leaves, is declared dead, or restarts. */
  readonly endsWithAgent?: boolean | undefined;
}

/** Options of a read of a shared value. */
export interface SharedRead extends WaitOptions {
  /** Wait until the agent has this change: a version that `set`, `add` or another change resolved to, on any agent. */
  readonly after?: string | undefined;
}

/** Options of a watch on shared values. */
export interface SharedWatch {
  /** Only keys with this prefix. */
  readonly prefix?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Options of a list of shared values. */
export interface SharedList extends SharedWatch {
  /** Default 5 seconds. */
  readonly timeoutMs?: number | undefined;
}

const wait = { signal: checkSignal, timeoutMs: checkTimeoutMs };

type Check<T> = (options: unknown) => T;

const change = { ...wait, seenBy: checkSeenBy } satisfies Checks<SharedCall>;

type CheckedChange = CheckedWait & { readonly seenBy: SeenBy | "self" };

export const checkSharedCall: Check<CheckedChange> = checker("a change", '{ seenBy: "majority" }', change);

export const checkSharedSet: Check<CheckedChange & Pick<SharedSet, "ttlMs" | "endsWithAgent">> = checker(
  "setting a value",
  '{ seenBy: "majority", ttlMs: 30_000 }',
  {
    ...change,
    ttlMs: optional((ttlMs) => checkWhole("ttlMs", ttlMs, 1, Number.MAX_SAFE_INTEGER)),
    endsWithAgent: optional(checkFlag),
  } satisfies Checks<SharedSet>,
);

export const checkSharedRead: Check<CheckedWait & { readonly after: string | undefined }> = checker(
  "a read",
  "{ after: version }",
  { ...wait, after: checkVersion } satisfies Checks<SharedRead>,
);

export const checkSharedWatch: Check<{ readonly prefix: string; readonly signal: AbortSignal | undefined }> =
  checker("a watch", '{ prefix: "gpu" }', {
    prefix: checkPrefix,
    signal: checkSignal,
  } satisfies Checks<SharedWatch>);

export const checkSharedList: Check<CheckedWait & { readonly prefix: string }> = checker(
  "a list of values",
  '{ prefix: "gpu" }',
  { ...wait, prefix: checkPrefix } satisfies Checks<SharedList>,
);

function checkSeenBy(seenBy: unknown = "self"): SeenBy | "self" {
  if (seenBy === "self" || seenBy === "majority" || seenBy === "all") return seenBy;
  throw badOption(`seenBy is ${shown(seenBy)}.`, 'Give "self", which is the default, "majority" or "all".');
}

function checkVersion(after: unknown): string | undefined {
  if (after === undefined || typeof after === "string") return after;
  throw badOption(`after is ${shown(after)}.`, "Give the version that a change has resolved to.");
}

function checkPrefix(prefix: unknown = ""): string {
  if (typeof prefix === "string") return prefix;
  throw badOption(`prefix is ${shown(prefix)}.`, "Give the beginning of keys as text.");
}

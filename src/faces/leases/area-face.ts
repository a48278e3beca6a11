/** The handle of areas: who works on what. */
import { badOption, isList, reading, shown } from "../../core/arguments.ts";
import { unreachable } from "../../core/assert.ts";
import { MalformedError, notDone, type QuorateError } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";
import { overlap, plainArea } from "../../state/area-names.ts";
import { type AreaAnswer, type AreaBlock, type AreaHolder, areaTopic } from "../../state/areas.ts";
import type { ReleaseAnswer } from "../../state/index.ts";
import { Claim, claimChecks } from "../claim.ts";
import type { GroupClient } from "../group-client.ts";
import { HeldLease, type Lease } from "./held-lease.ts";
import { clockTickMs } from "../keep-alive.ts";
import {
  ordinaryCall,
  checkCall,
  checker,
  checkFlag,
  checkFrom,
  checkName,
  checkRead,
  checkToken,
} from "../options.ts";
import type { Call, Checks, ReadCall, WatchOptions } from "../options.ts";
import { TableClient } from "../table-client.ts";

/** Options of `acquire` and `tryAcquire`. */
export interface AreaOptions extends Omit<Call, "requestId"> {
  /** What you are about to do, shown to the clients that you block: "rename login". At most 300 characters. */
  readonly intent?: string | undefined;
  /** A shared lock: other clients may hold the areas at the same time, if they also ask with `shared`. Default false. */
  readonly shared?: boolean | undefined;
  /** Time to live in milliseconds, counted from the last renewal. Renewal is automatic. After a wait in line, the first period may be longer. Default 10,000. */
  readonly ttlMs?: number | undefined;
}

/** Areas that this process holds. Its `name` is the first of them. */
export interface AreaLease extends Lease {
  readonly areas: readonly string[];
}

/** Other clients hold overlapping areas, or have asked for them earlier. */
export interface BusyArea extends AreaBlock {
  readonly kind: "busy";
}

/**
 * Areas, made by `areas()`: paths or any other names, like `src/auth/` or `db:migrations`. Two areas overlap if one contains
 * the other. Clients are told apart by their names, and the areas of one client never conflict.
 */
export interface AreaFace {
  /**
   * Waits until it holds all of these areas. It queues behind earlier overlapping requests, except those that wait for this
   * client. Rejects with `DEADLOCK` if clients would wait for each other in a cycle, and with `TIMEOUT` after `timeoutMs`.
   */
  acquire(areas: string | readonly string[], options?: AreaOptions): Promise<AreaLease>;
  /** Takes all of these areas if they are free, or none. */
  tryAcquire(
    areas: string | readonly string[],
    options?: AreaOptions,
  ): Promise<{ readonly kind: "held"; readonly lease: AreaLease } | BusyArea>;
  /** The clients that hold areas or wait for them (token 0), oldest first. With `area`, only those that overlap it. */
  list(area?: string, call?: ReadCall): Promise<readonly AreaHolder[]>;
  /** Takes the areas from a holder that is known to be gone. Resolves to false if nobody holds any with this token. */
  evict(token: number, call?: Call): Promise<boolean>;
  /**
   * Yields an item whenever a client gets or loses areas. With `area`, only those that overlap it. An expiry shows only once any
   * client acquires, renews or releases areas; `list` sees it at once.
   */
  watch(
    area?: string,
    options?: WatchOptions,
  ): AsyncIterable<AreaHolder & { readonly index: number; readonly ended?: true }>;
}

/** The group drops a waiting request that is not repeated within this time. */
const placeInLineMs = 3 * clockTickMs;

const checkAreaOptions = checker("areas", '{ intent: "rename login" }', {
  ...claimChecks,
  intent: (intent = "") => {
    if (typeof intent === "string" && intent.length <= limits.intentCharactersMax) return intent;
    throw badOption(
      `intent is ${shown(intent)}.`,
      `Give a text of at most ${limits.intentCharactersMax} characters.`,
    );
  },
  shared: checkFlag,
} satisfies Checks<AreaOptions>);

type Reply = { readonly kind: "held"; readonly lease: AreaLease } | BusyArea;

const tables = new WeakMap<AreaFace, TableClient<AreaHolder>>();

/** Takes an area without renewing or releasing it: it expires after `ttlMs`. A repeat with the same claim renews it. */
export async function reserveArea(
  face: AreaFace,
  area: string,
  wanted: { readonly intent: string; readonly ttlMs: number; readonly claim: string },
): Promise<AreaAnswer> {
  const argument = { areas: [area], waitMs: 0, ...wanted };
  return (await tables.get(face)!.commandWithClaim<AreaAnswer>("acquire", argument, ordinaryCall)).answer;
}

export function areaFace(client: GroupClient, machine: string): AreaFace {
  const table = new TableClient<AreaHolder>(client, machine, { of: "area" });
  const face: AreaFace = {
    acquire: async (areas, options) => {
      const reply = await take(table, areas, options, placeInLineMs);
      if (reply.kind === "held") return reply.lease;
      throw notDone(
        "TIMEOUT",
        describeBlock(reply),
        "Wait longer with timeoutMs, or work on something else.",
      );
    },
    tryAcquire: async (areas, options) => take(table, areas, options, 0),
    list: async (area, call) => {
      const isMeant = overlapping(area);
      const read = checkRead(call);
      const all = await table.list(read);
      if (all.length === 0 || read.at === "local") return all.filter(isMeant);
      // The reported times are relative to the last command, so send one now.
      await table.commandToRead("tick", {}, read);
      return (await table.list(read)).filter(isMeant);
    },
    evict: async (token, call) => {
      const argument = { token: checkToken(token) };
      const { answer } = await table.command<ReleaseAnswer>("evict", argument, checkCall(call));
      return answer.kind === "released";
    },
    watch: (area, options) => {
      const isMeant = overlapping(area);
      return table.news<AreaHolder>("", checkFrom("watch", options), (page) => page.filter(isMeant));
    },
  };
  tables.set(face, table);
  return face;
}

/** Asks until the areas are held. Resolves to `busy` if `waitMs` is 0 or the call times out in line. */
async function take(
  table: TableClient,
  given: string | readonly string[],
  options: AreaOptions | undefined,
  waitMs: number,
): Promise<Reply> {
  const areas = checkAreas(given);
  const { intent, shared, ...checked } = checkAreaOptions(options);
  const claim = new Claim(table, areas[0]!, checked);
  claim.hasLine = waitMs > 0;
  const wanted = { areas, intent, shared, ttlMs: claim.ttlMs, waitMs };
  let busy: BusyArea | undefined;
  const ask = async (): Promise<Reply> => {
    for (;;) {
      const { answer, index, askedAtMs } = await claim.ask<AreaAnswer>("acquire", wanted);
      switch (answer.kind) {
        case "held": {
          claim.noteFinalAnswer(index);
          const lease = new HeldLease(claim, 1, { token: answer.token, place: 0, index, askedAtMs });
          // If the answer took so long that the areas may be free again, ask again.
          if (!lease.isOver) return { kind: "held", lease: Object.assign(lease, { areas }) };
          await claim.backOff();
          break;
        }
        case "busy":
        case "waiting": {
          busy = { ...answer, kind: "busy" };
          if (waitMs === 0) return busy;
          const ends = answer.inTheWay.map(({ remainingMs }) => remainingMs + 1);
          const timeoutMs = Math.min(clockTickMs, claim.leftMs, ...ends);
          await table.waitForNews(areaTopic(claim.id), index, { timeoutMs, signal: claim.signal });
          break;
        }
        case "deadlock":
          throw deadlockError(answer.circle);
        case "crowded":
          throw crowdedError();
        default:
          return unreachable(answer);
      }
    }
  };
  return claim.giveUpUnlessAnswered("release", ask).catch((error: unknown) => {
    if (busy === undefined || claim.leftMs > 0) throw error;
    return busy;
  });
}

/** Who is in the way, as a sentence. */
export function describeBlock({ inTheWay, ahead }: AreaBlock): string {
  const holders = inTheWay.map(
    ({ holder, areas, intent }) =>
      `${holder} has ${areas.join(", ")}${intent === undefined ? "" : ` (${intent})`}.`,
  );
  const line = ahead === 0 ? [] : [`${ahead} earlier ${ahead === 1 ? "request goes" : "requests go"} first.`];
  return [...holders, ...line].join(" ");
}

export function crowdedError(): QuorateError {
  return notDone(
    "OVERLOADED",
    `At most ${limits.areasMax} areas can be taken, and ${limits.areaWaitersMax} waited for.`,
    "Ask for folders instead of files, or try again later.",
  );
}

export function deadlockError([first, ...others]: readonly string[]): QuorateError {
  return notDone(
    "DEADLOCK",
    `${first} would wait for ${others.join(", who waits for ")}.`,
    "Release your areas, then ask for all that you need at once.",
  );
}

/** Throws `BAD_OPTION`. */
export function checkAreas(given: unknown): readonly string[] {
  const list = isList(given) ? reading("The list of areas", () => [...given]) : [given];
  if (list.length > 0 && list.length <= limits.areasPerRequestMax) return [...new Set(list.map(checkArea))];
  throw badOption(
    `There are ${list.length} areas.`,
    `Give 1 to ${limits.areasPerRequestMax}; a folder holds all that is in it.`,
  );
}

function checkArea(area: unknown): string {
  try {
    return plainArea(checkName("area", area));
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
    throw badOption(
      `The area ${error.message}.`,
      "Give a path within the project, like src/auth, or a name, like db:migrations.",
    );
  }
}

function overlapping(area: string | undefined): (holder: AreaHolder) => boolean {
  const meant = area === undefined ? undefined : checkArea(area);
  return ({ areas }) => meant === undefined || areas.some((each) => overlap(each, meant));
}

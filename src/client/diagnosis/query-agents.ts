/** Asks every agent for its own status and that of its groups, each over its own connection. */
import { withoutStop } from "../../core/arguments.ts";
import { type ClientOptions, ClientPool } from "../client-pool.ts";
import { QuorateError } from "../../core/errors.ts";
import { clusterIdFrom } from "../../files/cluster-id.ts";
import { lockHolder } from "../../files/folder-lock.ts";
import type { StatusReport } from "../../net/client-wire.ts";
import type { GroupStatus } from "../../net/gateway.ts";
import { isLoopback, parseAddress } from "../../platform/address.ts";
import { answerTimer } from "../../platform/timer.ts";
import { remotePlace, type AgentPlace, type Reach, reachThrough } from "./agent-place.ts";
import { nobody } from "../../net/tls/credentials.ts";
import { tokenOfEnvironment } from "../../net/token.ts";

/** Time limit for one agent's status, so that a hanging agent does not delay the answers of the others. */
export const answerMsMax = 1500;
/** An agent may host thousands of groups; we query this many at a time. Each batch waits for two turns of a busy agent. */
const groupsAtOnce = 256;
const groupsByDefault = 32;

/** Asks for the status of every group. With thousands of groups, that takes seconds. */
export const allGroups: unique symbol = Symbol("all groups");
type GroupSelector = string | typeof allGroups;

/** One agent's answer, or why there is none. */
export interface AgentView {
  readonly id: string;
  readonly address: string;
  /** Its data folder is here, so we see for ourselves whether it runs. */
  readonly isLocal: boolean;
  /** What is wrong with its data folder; empty if nothing is known. */
  readonly note: string;
  /** Undefined if it does not answer; `why` gives the reason. */
  readonly report: StatusReport | undefined;
  readonly why: string;
  /** The error of an agent that runs but refused this client: for its keys, or because it has too many. */
  readonly denied?: QuorateError;
  /** It does not answer, but a process uses its data folder. */
  readonly isHeld?: boolean;
  /** By group name. A group whose status did not arrive in time is missing. */
  readonly groups: ReadonlyMap<string, GroupStatus>;
  /** A lower bound on how far its wall clock is ahead of this machine's; negative if behind, 0 if unknown. */
  readonly aheadMs: number;
}

interface QueryOptions {
  /** The one group whose status we ask for, or `allGroups`. Default: the first `groupsByDefault` groups. */
  readonly group?: GroupSelector;
  /** Agents to ask if none of the first answers, or knows the members. */
  readonly others?: readonly AgentPlace[];
}

/**
 * Asks the given agents and the members of their groups, wherever these run. This also finds agents that have moved since the cluster file
 * was written.
 */
export async function queryAgents(
  places: readonly AgentPlace[],
  timeoutMs: number,
  { group, others = [] }: QueryOptions = {},
): Promise<readonly AgentView[]> {
  const near = await queryTransitively(places, timeoutMs, group);
  // A damaged member tells no status until it is repaired.
  const tellsNone = ({ report, groups }: AgentView): boolean =>
    groups.size === 0 && report!.groups.some((name) => typeof group !== "string" || name === group);
  const isAnswered = near.some(
    (view) => view.report !== undefined && !waitsToJoin(view.groups) && !tellsNone(view),
  );
  const far = isAnswered ? [] : await queryTransitively(others, timeoutMs, group);
  // `far` may repeat agents of `near`. Keep one that answers at another address: it may be a second agent of that name.
  const isRepeated = (view: AgentView): boolean =>
    near.some(
      (first) =>
        first.id === view.id && (view.report === undefined || ownAddress(first) === ownAddress(view)),
    );
  const views = [...near, ...far.filter((view) => !isRepeated(view))];
  // An agent that lags may have named members that were replaced since.
  const newest = [...new Set(views.flatMap(({ groups }) => [...groups.keys()]))].flatMap(
    (name) => newestOf(views, name) ?? [],
  );
  const members = membersIn(newest);
  const isGiven = (id: string): boolean => places.some((place) => (place.id ?? place.address) === id);
  const listed = views.filter(
    ({ id, report }) => report !== undefined || isGiven(id) || members.size === 0 || members.has(id),
  );
  // A silent agent that was given by address has that as its id. The others may have named it.
  return listed.filter((view) => !listed.some((other) => other !== view && other.address === view.id));
}

/** Asks each agent, then the members that they know of at the addresses that they know, until no new ones appear. */
async function queryTransitively(
  places: readonly AgentPlace[],
  timeoutMs: number,
  group: GroupSelector | undefined,
): Promise<readonly AgentView[]> {
  const found = new Map<string, AgentView>();
  const tried = new Set<string>();
  /** `by` names the agent at this address. If it expects another key there, we have only found a namesake. */
  const isSettled = (id: string, address: string, by: AgentView): boolean => {
    const before = found.get(id);
    if (before?.report === undefined) return before?.isLocal === true;
    return ownAddress(before) === address || accepts(by, before) !== false;
  };
  let next = places;
  while (next.length > 0) {
    for (const { id, address } of next) tried.add(`${id} ${address}`);
    // oxlint-disable-next-line no-await-in-loop -- the first answers name the next agents
    const asked = await Promise.all(next.map(async (place) => queryAgent(place, timeoutMs, group)));
    for (const view of asked) {
      const before = found.get(view.id);
      if (before?.report === undefined) found.set(view.id, view);
      // A member that has moved is silent at its old address. An answer from both places means two agents of that name.
      else if (view.report !== undefined)
        found.set(ownAddress(view) === ownAddress(before) ? view.id : `${view.id} ${ownAddress(view)}`, view);
    }
    const further = new Map<string, AgentPlace>();
    for (const by of asked) {
      const { report, groups } = by;
      const members = membersIn([...groups.values()]);
      // It does not know the members of a group that it waits to join, so any agent may be one.
      const mayBeAny = group === allGroups && [...groups.values()].some((one) => one.members.length === 0);
      const listedBy = report?.cluster === undefined ? undefined : clusterIdFrom(report.cluster);
      for (const { id, address } of report?.agents ?? []) {
        if (!(mayBeAny || members.has(id)) || isSettled(id, address, by) || tried.has(`${id} ${address}`))
          continue;
        further.set(`${id} ${address}`, { ...remotePlace(id, address, places[0]?.credentials), listedBy });
      }
    }
    next = [...further.values()];
  }
  return [...found.values()];
}

function waitsToJoin(groups: AgentView["groups"]): boolean {
  return groups.size > 0 && membersIn([...groups.values()]).size === 0;
}

/** Current and future voters and learners of these groups. */
function membersIn(statuses: readonly GroupStatus[]): ReadonlySet<string> {
  return new Set(
    statuses.flatMap(({ members, outgoing = [], next = [], learners }) =>
      [members, outgoing, next, learners].flat(),
    ),
  );
}

/** The status with the highest commit index. */
export function newestOf(views: readonly AgentView[], group: string): GroupStatus | undefined {
  return views
    .flatMap(({ groups }) => groups.get(group) ?? [])
    .toSorted((a, b) => b.committed - a.committed)[0];
}

/** Opens its own connection for the question. `group`: as in {@link QueryOptions}. */
export async function queryAgent(
  place: AgentPlace,
  timeoutMs: number,
  group?: GroupSelector,
): Promise<AgentView> {
  const { address, dataFolder, note } = place;
  const about = { address, isLocal: dataFolder !== undefined, note };
  const nothing = { ...about, id: place.id ?? address, report: undefined, groups: new Map(), aheadMs: 0 };
  if (!place.isLikely) return { ...nothing, why: "" };
  try {
    const askedAtMs = Date.now();
    const { pool, report } = await connectForStatus({
      ...reachThrough([place]),
      connectTimeoutMs: timeoutMs,
    });
    const aheadMs = clockAheadMs(report.wallMs, askedAtMs, Date.now());
    const names =
      typeof group === "string"
        ? [group]
        : report.groups.slice(0, group === allGroups ? Infinity : groupsByDefault);
    const statuses: (GroupStatus | undefined)[] = [];
    while (statuses.length < names.length) {
      const some = names.slice(statuses.length, statuses.length + groupsAtOnce);
      // oxlint-disable-next-line no-await-in-loop -- one batch at a time
      const found = await Promise.all(some.map(async (name) => queryGroupStatus(pool, timeoutMs, name)));
      if (found.every((status) => status === undefined)) break;
      statuses.push(...found);
    }
    pool.close();
    const groups = new Map(statuses.flatMap((status) => (status ? [[status.group, status]] : [])));
    const own = report.agents.find(({ id }) => id === report.agent)?.address ?? "";
    return { ...about, address: address || own, id: report.agent, report, why: "", groups, aheadMs };
  } catch (error) {
    // The process may be stopped or busy: its folder lock tells that it exists.
    const holder = dataFolder === undefined ? undefined : await lockHolder(dataFolder).catch(() => undefined);
    return {
      ...nothing,
      why: error instanceof Error ? error.message : String(error),
      isHeld: holder !== undefined,
      ...(error instanceof QuorateError &&
        ["DENIED", "OVERLOADED"].includes(error.code) && { denied: error }),
    };
  }
}

/** A status needs no role, so we send a token only if we need one to connect: another cluster's token must not break `up`. */
async function connectForStatus(
  reach: Reach & Pick<ClientOptions, "connectTimeoutMs">,
): ReturnType<typeof ClientPool.connect> {
  const options = { ...reach, pin: true, name: "quorate-status" };
  if (reach.credentials?.party === nobody) return connect({ ...options, token: tokenOfEnvironment() });
  return connect(options).catch(async (error: unknown) => {
    // A certificate without a role does not get in.
    const token = error instanceof QuorateError && error.code === "DENIED" ? tokenOfEnvironment() : undefined;
    if (token === undefined) throw error;
    return connect({ ...options, token });
  });
}

/** Tries once more if the agent hangs up: a healthy one does that if this process stands still before its hello. */
async function connect(options: ClientOptions): ReturnType<typeof ClientPool.connect> {
  return ClientPool.connect(options).catch(async (error: QuorateError) => {
    if (error.code !== "CANNOT_CONNECT" || !/ closed|EPIPE|ECONNRESET/.test(error.message)) throw error;
    return ClientPool.connect(options);
  });
}

/** The agent read its clock between the two instants, so only a value outside of them proves a difference. */
function clockAheadMs(wallMs: number | undefined, fromMs: number, toMs: number): number {
  if (wallMs === undefined) return 0;
  if (wallMs > toMs) return wallMs - toMs;
  return wallMs < fromMs ? wallMs - fromMs : 0;
}

/** What the first agent that answers says of itself and of a group. Rejects if none answers. */
export async function queryFirst(
  reach: Reach,
  group: string,
  timeoutMs: number,
): Promise<{ readonly report: StatusReport; readonly status: GroupStatus | undefined }> {
  const { pool, report } = await connectForStatus(reach);
  const status = await queryGroupStatus(pool, timeoutMs, group).finally(() => pool.close());
  return { report, status };
}

/** Undefined if it does not arrive in time. */
async function queryGroupStatus(
  pool: ClientPool,
  timeoutMs: number,
  group: string,
): Promise<GroupStatus | undefined> {
  return new Promise((resolve) => {
    const cancel = pool.gateway(group).refreshStatus((result) => {
      timer.clear();
      resolve(result.kind === "status" ? result.status : undefined);
    });
    const timer = answerTimer(timeoutMs, () => {
      cancel();
      resolve(undefined);
    });
  });
}

/** On another machine: from here we can't tell whether it runs. */
export function isRemote({ isLocal, address }: AgentView): boolean {
  return !isLocal && !isLoopback(parseAddress(address).host);
}

/** Whether it may run and decide, even if it gives us no status. */
export function mayRunUnseen(view: AgentView): boolean {
  return isRemote(view) || view.denied !== undefined;
}

/** It answers, refuses us, or holds its data folder. Or it is late: on this machine, a stopped agent refuses at once. */
export function isRunning(view: AgentView): boolean {
  const { report, denied, isHeld, why } = view;
  const isLate = !isRemote(view) && / (within|silent for) \d+ ms/.test(why);
  return (report ?? denied) !== undefined || isHeld === true || isLate;
}

/** The agents to which this one reports a working link. */
export function linkedAgents({ links = [] }: StatusReport): readonly string[] {
  return links.filter(({ up }) => up).map(({ id }) => id);
}

/**
 * If we can't reach `id`: the agents that can. It may be running and deciding with them, so we never call it lost. Links of local
 * agents count only if it has refused us. Otherwise our own attempt is more recent.
 */
export function agentsReaching(id: string, views: readonly AgentView[]): readonly string[] {
  const isSeen = views.some((view) => view.id === id && (view.isLocal || view.report !== undefined));
  if (isSeen) return [];
  const refusesUs = views.some((view) => view.id === id && view.denied !== undefined);
  return views
    .filter(({ isLocal, report }) => (refusesUs || !isLocal) && report && linkedAgents(report).includes(id))
    .map((view) => view.id);
}

/** Whether the member expects this agent's key. Undefined if it knows no key for that name, or one of the two runs a program that reports none. */
export function accepts(member: AgentView, { id, report }: AgentView): boolean | undefined {
  const expected = member.report?.links?.find((link) => link.id === id)?.key;
  return expected === undefined || report?.key === undefined ? undefined : expected === report.key;
}

/** Where the agent says that it listens. It may have moved since its cluster file was written. */
export function ownAddress({ id, address, report }: AgentView): string {
  return report?.agents.find((agent) => agent.id === id)?.address ?? address;
}

export interface KnownLeader {
  readonly id: string;
  readonly term: number;
  /** Agents that say so, if the leader itself is not reachable from here. */
  readonly by: readonly string[];
}

/** The leader of the newest term, as it says itself or as agents with a link to it say. */
export function findLeader(views: readonly AgentView[], group: string): KnownLeader | undefined {
  const leaders = views.flatMap(({ id, groups }): KnownLeader[] => {
    const { role, term = 0, leader } = groups.get(group) ?? {};
    if (role === "leader") return [{ id, term, by: [] }];
    const by = leader === undefined ? [] : agentsReaching(leader, views);
    // A leader that just stopped is still named for a moment, but has no link.
    return leader !== undefined && by.includes(id) ? [{ id: leader, term, by }] : [];
  });
  return leaders.toSorted((a, b) => b.term - a.term || a.by.length - b.by.length)[0];
}

/** If our own timeout ended the wait, a healthy agent may just be busy or far away. `why`: as in {@link AgentView}. */
export function unlessFarAway(why: string, toDo: string): string {
  if (!/ within \d+ ms/.test(why)) return toDo;
  return `The agent may just be busy, or the network slow: first try a longer --timeout, like 10s. ${toDo}`;
}

/** `why`: the error message, which names the address that was tried. */
export function notReachedText(why: string, by: readonly string[]): string {
  const others = by.length === 0 ? "" : `; ${by.join(", ")} ${by.length === 1 ? "reaches" : "reach"} it`;
  return `not reached from here: ${withoutStop(why)}${others}`;
}

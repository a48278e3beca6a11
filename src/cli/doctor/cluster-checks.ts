/** Compares the agents of a cluster: who answers, versions, links, clocks and disks. */
import { groupList } from "../other-groups.ts";
import { rulesAddedIn } from "../../driver/rules-messages.ts";
import { takesPart } from "../../net/gateway.ts";
import { warningDays } from "../../net/tls/credentials.ts";
import { withoutStop } from "../../core/arguments.ts";
import {
  type AgentView,
  isRemote,
  agentsReaching,
  newestOf,
  notReachedText,
  ownAddress,
  unlessFarAway,
} from "../../client/diagnosis/query-agents.ts";
import { closedBeforeTls } from "../../net/dial.ts";
import { namesakesIn, refusersOf } from "../../client/diagnosis/namesakes.ts";
import { ofAnotherCluster } from "../../files/cluster-id.ts";
import { count, counted, duration } from "../../platform/numbers.ts";
import { findSyncTimes } from "./disk.ts";
import { type Finding, Findings, names } from "../../client/diagnosis/findings.ts";
import { whyNoStatus } from "../../client/diagnosis/quorum-findings.ts";
import { limits } from "../../core/limits.ts";
import { dayMs } from "../../core/time-text.ts";

/** Log entries carry the leader's clock: with a larger difference, logged time jumps when the leader changes. */
const aheadMsMax = 500;
/** Generous: we read an agent's wall clock first and then its statuses, which takes seconds with thousands of groups. */
const loggedAheadMsMax = 60_000;

/** `start`: the advice on how to start the agents of this machine. */
export function clusterFindings(
  views: readonly AgentView[],
  start: string = "Start them: quorate up",
): readonly Finding[] {
  const found = new Findings("agents");
  const running = views.filter(({ report }) => report !== undefined);
  if (running.length === 0) {
    explainSilence(found, views, start);
    return found.list;
  }
  findMissing(found, views, running);
  findOtherClusters(found, running);
  const namesakes = namesakeIds(running);
  findCopies(
    found,
    running.filter(({ id }) => !namesakes.has(id)),
  );
  compareVersions(found, running);
  const refused = findRefusedKeys(found, running, namesakes);
  findBrokenLinks(found, running, new Set([...namesakes, ...refused]));
  findFailedGroups(found, running);
  findSilentGroups(found, running);
  compareClocks(found, running);
  comparePbftClocks(found, running);
  compareLoggedTimes(found, running);
  findEndingKeys(found, running);
  for (const { id, report } of running) {
    if (report?.diskHangsMs === undefined) continue;
    // Sync times don't include a sync that has not ended.
    found.problem(
      `the disk of ${id} hangs: a sync has been under way for ${duration(report.diskHangsMs)}`,
      "Until it ends, that agent acknowledges nothing. Other voters go on if they are a quorum, and it catches up by itself. Find out what blocks the disk.",
    );
  }
  for (const { id, report } of running) {
    if (report?.syncs === undefined) continue;
    const toDo =
      "A busy agent notices its end late: if doctor finds the disk itself fast, check the agent's CPU load. Otherwise use a faster disk.";
    findSyncTimes(found, report.syncs, `the newest ${report.syncs.count} of its journal`, toDo, `${id}: `);
  }
  return found.list;
}

/** Agents given by address are expected to run; a folder may be examined while its agent is stopped. */
function explainSilence(found: Findings, views: readonly AgentView[], start: string): void {
  if (views.length === 0 || views.some(({ isLocal }) => isLocal)) {
    const what = "none of them answers, so their groups were not checked";
    if (views.some(({ isHeld }) => isHeld === true))
      found.problem(what, "They run, but are busy or hang: try a longer --timeout, and see their logs.");
    else found.warning(what, start);
    return;
  }
  for (const { id, address, why, denied } of views) {
    const who = id === address ? address : `${id} at ${address}`;
    found.problem(
      `${who} does not answer${why === "" ? "" : `: ${withoutStop(why)}`}`,
      denied?.hint ??
        unlessFarAway(
          why,
          "Check the address and the network to it, and whether the agent runs there: see its log.",
        ),
    );
  }
}

/** Suspects the network first: an agent that we can't reach may still run and decide with others. */
function findMissing(found: Findings, views: readonly AgentView[], running: readonly AgentView[]): void {
  const away = views.filter(({ report, isLocal }) => report === undefined && !isLocal);
  const remote = away.filter(isRemote);
  const isReached = ({ id }: AgentView): boolean => agentsReaching(id, views).length > 0;
  const isAnyRefused = away.some(({ denied }) => denied !== undefined);
  const isCutOff =
    remote.length > 0 && running.every(({ isLocal }) => isLocal) && !remote.some(isReached) && !isAnyRefused;
  if (isCutOff) {
    const reasons = withoutStop(remote.map(({ why }) => why).join(" "));
    found.problem(
      `no other machine is reached from here: ${names(remote)}. ${reasons}`,
      unlessFarAway(
        reasons,
        "Check this machine's network first: address, cable, firewall. The others may run and decide without it; once it reaches them, it catches up.",
      ),
    );
  }
  found.fine(`${running.length} of ${counted(views.length, "agent")} answer`);
  for (const view of away) {
    const isFar = remote.includes(view);
    if (isCutOff && isFar) continue;
    const what = `${view.id} is ${notReachedText(view.why, agentsReaching(view.id, views))}`;
    const advice = (toDo: string): string => unlessFarAway(view.why, toDo);
    if (view.denied !== undefined) found[isFar ? "warning" : "problem"](what, view.denied.hint);
    else if (isReached(view))
      found.warning(what, advice("It runs: check the network between this machine and that one."));
    else if (view.why.includes(ofAnotherCluster))
      found.problem(
        what,
        "Check the address. If it is right, that agent was created without this cluster's id (init --cluster), or one of them was restored or recovered.",
      );
    else if (view.why.includes(closedBeforeTls))
      found[isFar ? "warning" : "problem"](
        what,
        "It probably runs without keys: check the keys.pem in its folder, and start it again.",
      );
    else if (isFar)
      found.warning(
        what,
        advice("Check the network to its machine, and whether the agent runs there: see its log."),
      );
    else
      found.problem(
        what,
        advice("It is stopped or hangs. To see which, name its data folder: quorate doctor --data <folder>."),
      );
  }
}

/** Agents of different clusters that are configured to find each other. */
function findOtherClusters(found: Findings, running: readonly AgentView[]): void {
  const known = running.filter(({ report }) => report?.cluster !== undefined);
  const byCluster = Map.groupBy(known, ({ report }) => report?.cluster);
  if (byCluster.size < 2) return;
  const parts = [...byCluster].map(([cluster, those]) => `${names(those)} to ${cluster}`);
  found.problem(
    `they belong to several clusters: ${parts.join("; ")}`,
    "Check the addresses in cluster.json, and stop the agents that don't belong here: the two clusters never agree on anything.",
  );
}

/** Agents that run twice. */
function findCopies(found: Findings, running: readonly AgentView[]): void {
  for (const those of Map.groupBy(running, ({ id, report }) => `${id} ${report?.cluster}`).values()) {
    if (those.length < 2) continue;
    found.problem(
      `${those[0]?.id} runs more than once: at ${those.map(ownAddress).join(", ")}`,
      "A copy of a data folder is no new agent, and can undo the original's promises. Stop the copy, and create an agent with quorate init.",
    );
  }
}

/** Agents with a member's name and another data folder. We skip them, because the findings of their groups report them. */
function namesakeIds(running: readonly AgentView[]): ReadonlySet<string> {
  const groups = new Set(running.flatMap((view) => [...view.groups.keys()]));
  return new Set([...groups].flatMap((group) => [...namesakesIn(running, group).keys()]).map(({ id }) => id));
}

function compareVersions(found: Findings, running: readonly AgentView[]): void {
  const byVersion = Map.groupBy(running, ({ report }) => report?.version ?? "an earlier version");
  const byWire = Map.groupBy(running, ({ report }) => report?.wireVersionMax ?? 1);
  const upgrade = "Finish the upgrade, one agent at a time: docs/operations.md";
  if (byVersion.size > 1) {
    const parts = [...byVersion].map(([version, those]) => `${names(those)} ${version}`);
    found.warning(`they run different versions: ${parts.join("; ")}`, upgrade);
  }
  const newest = Math.max(...byWire.keys());
  for (const [version, those] of byWire) {
    if (version === newest) continue;
    const what = `${names(those)} ${those.length === 1 ? "speaks" : "speak"} only version ${version} of the wire protocol`;
    const ahead = version < rulesAddedIn ? groupsWithLoggedRules(running, those) : [];
    if (ahead.length === 0) found.warning(`${what}, so later features can't be used yet`, upgrade);
    else found.problem(`${what}, too old to follow the group ${ahead.join(", ")} any further`, upgrade);
  }
  if (byVersion.size > 1 || byWire.size > 1) return;
  found.fine(`all run ${[...byVersion.keys()].join()}, and speak version ${newest} of the wire protocol`);
}

/** The groups of `those` that have taken newer rules, which an earlier program can't store. */
function groupsWithLoggedRules(
  running: readonly AgentView[],
  those: readonly AgentView[],
): readonly string[] {
  const statuses = running.flatMap(({ groups }) => [...groups.values()]);
  const ahead = statuses.filter(
    (status) =>
      status.rules?.kinds !== undefined && those.some(({ id }) => takesPart({ ...status, self: id })),
  );
  return [...new Set(ahead.map(({ group }) => group))];
}

/** Members that are refused for their keys, although they are not known to be namesakes. Returns their ids. */
function findRefusedKeys(
  found: Findings,
  running: readonly AgentView[],
  namesakes: ReadonlySet<string>,
): ReadonlySet<string> {
  const refused = new Set<string>();
  for (const view of running) {
    const { id } = view;
    if (namesakes.has(id) || refused.has(id)) continue;
    const refusers = refusersOf(view, running).filter((other) => shareGroup([view, other], running));
    if (refusers.length === 0) continue;
    refused.add(id);
    found.problem(
      `${id} has another key than before, so it is refused by ${names(refusers)}`,
      `If its data folder was made anew, stop it: it has forgotten its promises. Treat it as an agent whose disk is lost: docs/operations.md. If it has replaced another ${id}, this ends once they reach a member that knows that.`,
    );
  }
  return refused;
}

/** Links that are down although both ends answer. `skipped`: agents whose missing links are explained already. */
function findBrokenLinks(found: Findings, running: readonly AgentView[], skipped: ReadonlySet<string>): void {
  const here = new Set(running.map(({ id }) => id).filter((id) => !skipped.has(id)));
  const broken = running.flatMap(({ id, report }) =>
    (report?.links ?? [])
      .filter((link) => !link.up && here.has(id) && here.has(link.id) && id < link.id)
      .map((link) => `${id} and ${link.id}`),
  );
  if (here.size > 1 && broken.length + skipped.size === 0) found.fine("they reach each other");
  for (const pair of broken) {
    found.problem(
      `no link between ${pair}`,
      "Both run, and their logs say why: check the network, their keys, and their addresses in cluster.json. Right after a start this is normal for a moment.",
    );
  }
}

/** A removed agent learns of no further changes, so it may expect old keys. */
function shareGroup(pair: readonly [AgentView, AgentView], running: readonly AgentView[]): boolean {
  return [...pair[0].groups.keys()].some((group) =>
    pair.every(({ id }) => takesPart({ ...newestOf(running, group)!, self: id })),
  );
}

/** If a group has ended on all its members, nothing else shows that it exists. */
function findFailedGroups(found: Findings, running: readonly AgentView[]): void {
  for (const [groups, those] of Map.groupBy(running, ({ report }) => groupList(report?.failedGroups ?? []))) {
    if (groups === "") continue;
    found.problem(
      `an error has ended ${groups} on ${names(those)}`,
      "The agent's log says why, as do the errors that its program got. Mend that, then open the group again.",
    );
  }
}

/** Groups without any status get no findings of their own. */
function findSilentGroups(found: Findings, running: readonly AgentView[]): void {
  const hosted = new Set(running.flatMap(({ report }) => report?.groups ?? []));
  const silent = [...hosted].filter((group) => !running.some(({ groups }) => groups.has(group)));
  if (silent.length > 0) found.problem(`no agent tells the status of ${someOf(silent)}`, whyNoStatus);
}

/** An agent may host thousands of groups. */
function someOf([first = "", ...others]: readonly string[]): string {
  return others.length === 0 ? `the group ${first}` : `the group ${first} and ${count(others.length)} more`;
}

/** The keys of an agent whose folder is here are checked with that folder. */
function findEndingKeys(found: Findings, running: readonly AgentView[]): void {
  for (const { id, isLocal, report: { keysEndAtMs = Infinity, wallMs = 0 } = {} } of running) {
    const leftMs = keysEndAtMs - wallMs;
    if (isLocal || !(leftMs < warningDays * dayMs)) continue;
    found[leftMs > 0 ? "warning" : "problem"](
      `the TLS keys of ${id} ${leftMs > 0 ? `end in ${duration(leftMs)}` : "have ended"}`,
      "Run quorate doctor on its machine: it says how to renew them. Without valid keys, the agent gets no new links.",
    );
  }
}

function compareClocks(found: Findings, running: readonly AgentView[]): void {
  const common = commonAheadMs(running);
  const clocks = running.map(({ id, aheadMs }) => ({ whose: id, byMs: aheadMs - (common ?? 0) }));
  // If an agent's clock agrees with this machine's, that agent is reported instead.
  if (common !== undefined && !running.some(({ aheadMs }) => isNear(aheadMs, 0)))
    clocks.push({ whose: "this machine", byMs: -common });
  const wrong = clocks.filter(({ byMs }) => !isNear(byMs, 0));
  if (wrong.length === 0) found.fine("their wall clocks agree with this machine's");
  const [ahead, behind] =
    common === undefined ? ["ahead of this machine's", "behind this machine's"] : ["ahead", "behind"];
  for (const { whose, byMs } of wrong) {
    found.warning(
      `the wall clock of ${whose} is ${duration(Math.abs(byMs))} ${byMs > 0 ? ahead : behind}`,
      "Synchronise the clocks (chrony, systemd-timesyncd). Decisions are safe, but logged times are wrong.",
    );
  }
}

/** PBFT members refuse batches that are dated too far from their own clock (B22). */
function comparePbftClocks(found: Findings, running: readonly AgentView[]): void {
  const [first, ...others] = running
    .filter(({ groups }) => [...groups.values()].some(({ mechanism }) => mechanism === "pbft"))
    .toSorted((a, b) => b.aheadMs - a.aheadMs);
  const last = others.at(-1);
  if (first === undefined || last === undefined) return;
  const byMs = first.aheadMs - last.aheadMs;
  if (byMs <= limits.clockDifferenceMsMax) return;
  found.problem(
    `the wall clocks of ${first.id} and ${last.id} differ by ${duration(byMs)}, too much for PBFT`,
    `Synchronise them. A member whose clock is more than ${duration(limits.clockDifferenceMsMax)} off counts as failed, so the group may be unable to decide.`,
  );
}

/** Logged time never goes back, so it stays ahead after a leader's clock was corrected. */
function compareLoggedTimes(found: Findings, running: readonly AgentView[]): void {
  const nowMs = Math.max(...running.map(({ report }) => report?.wallMs ?? Infinity));
  const ahead = running
    .flatMap(({ groups }) => [...groups.values()])
    .map(({ group, loggedMs = 0 }) => ({ group, byMs: loggedMs - nowMs }))
    .filter(({ byMs }) => byMs > loggedAheadMsMax)
    .toSorted((a, b) => b.byMs - a.byMs);
  if (ahead[0] === undefined) return;
  const groups = someOf([...new Set(ahead.map(({ group }) => group))]);
  found.warning(
    `the logged time of ${groups} is ${duration(ahead[0].byMs)} ahead of the agents' clocks`,
    "If their clocks are right, a leader's was once ahead. Logged time never goes back. Decisions are safe, but statements expire early, and with PBFT no lease or vote expires. See docs/operations.md#wrong-clocks.",
  );
}

/** How far the clocks of a majority of agents are ahead of this machine's: we take those as right. Undefined without such a majority. */
function commonAheadMs(running: readonly AgentView[]): number | undefined {
  if (running.length < 3) return undefined;
  const isCommon = (ms: number): boolean =>
    running.filter(({ aheadMs }) => isNear(aheadMs, ms)).length > running.length / 2;
  return running.find(({ aheadMs }) => isCommon(aheadMs))?.aheadMs;
}

function isNear(oneMs: number, otherMs: number): boolean {
  return Math.abs(oneMs - otherMs) <= aheadMsMax;
}

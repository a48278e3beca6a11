import { setTimeout } from "node:timers/promises";
import { type Command, Option } from "commander";

import { groupDefault, groupName } from "../core/ids.ts";
import { rowsOf, agentsTable, mechanismLines, snapshotLines } from "./cluster/agents-table.ts";
import type { CommandContext } from "./context.ts";
import { type ExitCode, exitCodes, refusal } from "./failure.ts";
import { type ConnectionOptions, hasTimeout, newCommand, withConnection } from "./options.ts";
import { atActiveReplica } from "./agents/in-database.ts";
import type { QuorateError } from "../core/errors.ts";
import type { AgentPlace } from "../client/diagnosis/agent-place.ts";
import { agentPlaces, startCommand } from "./places.ts";
import {
  type AgentView,
  answerMsMax,
  findLeader,
  newestOf,
  queryAgents,
} from "../client/diagnosis/query-agents.ts";
import { disagreementsIn } from "../client/diagnosis/group-findings.ts";
import type { Paint } from "./terminal/colours.ts";
import { addressOf, servesPage, urlOf } from "./page-url.ts";

interface StatusOptions extends ConnectionOptions {
  readonly group: string;
  readonly watch?: boolean;
  readonly url?: boolean;
}

const refreshMs = 500;

export function statusCommand(context: CommandContext): Command {
  const command = newCommand("status", "show each agent's role, term, log and lag", [
    "quorate status",
    "quorate status --watch",
    "quorate status --json | jq .leader",
    'curl "$(quorate status --url)/v1/map"',
  ])
    .option("--group <name>", "the group", groupDefault)
    .option("--watch", "keep showing it until Ctrl-C; without a terminal, print each change")
    .addOption(
      new Option("--url", "print only where an agent answers HTTP, and serves its page").conflicts("watch"),
    );
  return context.act(withConnection(command), async (options: StatusOptions) => {
    const group = groupName(options.group);
    const places = agentPlaces(options);
    const timeoutMs = hasTimeout(command) ? options.timeout : answerMsMax;
    const look = async (at: readonly AgentPlace[]): Promise<readonly AgentView[]> =>
      queryAgents(at, timeoutMs, { group });
    if (options.watch === true) return watch(look, options, context);
    const views = await look(places);
    const answering = views.find(servesPage) ?? views.find(({ groups }) => groups.size > 0);
    if (options.url === true && answering !== undefined) {
      const url = urlOf(addressOf(answering), places);
      context.result({ url }, [url]);
      return exitCodes.ok;
    }
    if (options.url !== true) show(group, views, context);
    if (answering !== undefined) return exitCodes.ok;
    const [refused] = views.flatMap(({ denied }) => denied ?? []);
    if (refused !== undefined) throw refused;
    if (views.some(({ report }) => report?.groups.includes(group) === false)) {
      const what = `No agent that answers has the group ${group}.`;
      throw refusal("CANNOT_CONNECT", what, "`quorate doctor` shows the other groups.");
    }
    if (views.some(({ report, isHeld }) => report !== undefined || isHeld === true)) {
      const what = `Agents run, but none tells the status of the group ${group}.`;
      throw refusal("CANNOT_CONNECT", what, "See their logs, and: quorate doctor");
    }
    const areHere = places.every(({ dataFolder }) => dataFolder !== undefined);
    throw refusal(
      "CANNOT_CONNECT",
      "No agent answers.",
      areHere ? `Start them: ${startCommand(places)}` : "Check the network to them, and whether they run.",
    );
  });
}

function show(group: string, views: readonly AgentView[], context: CommandContext): void {
  const { paint } = context.printers.out;
  const rows = rowsOf(views, group);
  const agents = rows.map(({ id, address, status, state, cause }, at) => {
    if (status === undefined) return { id, address, state, cause };
    const { syncs, diskHangsMs } = views[at]?.report ?? {};
    return { id, address, state, status: { ...status, syncs, diskHangsMs } };
  });
  const term = Math.max(0, ...rows.map(({ status }) => status?.term ?? 0));
  const leader = findLeader(views, group)?.id ?? null;
  context.result({ group, leader, term, agents }, [
    ...agentsTable(rows, paint),
    ...alarmLines(group, views, paint),
    ...mechanismLines(rows, paint),
    ...snapshotLines(rows, paint),
  ]);
}

function alarmLines(group: string, views: readonly AgentView[], paint: Paint): string[] {
  // An agent that has joined knows no members, and so no leader, until it is added.
  const hasMembers = (newestOf(views, group)?.members.length ?? 0) > 0;
  const lacksLeader = hasMembers && findLeader(views, group) === undefined;
  const alarms = [...disagreementsIn(group, views), ...(lacksLeader ? ["no leader is known here"] : [])];
  return alarms.map((what) => paint("red", `${what}. See: quorate doctor`));
}

async function watch(
  look: (at: readonly AgentPlace[]) => Promise<readonly AgentView[]>,
  options: StatusOptions,
  context: CommandContext,
): Promise<ExitCode> {
  const { out } = context.printers;
  const region = context.liveRegion("out");
  let [last, places] = ["", agentPlaces(options)];
  let cluster: string | undefined;
  try {
    while (!context.interrupts.aborted) {
      // oxlint-disable-next-line no-await-in-loop -- one look after the other
      const views = await look(places);
      const rows = rowsOf(views, options.group);
      // Ignore what changes all the time: lag, idleness, peers, and the durations in notes.
      const steady = { lagMs: 0, hibernating: false, holdsLease: false, peers: [] };
      const text = JSON.stringify(
        rows.map(({ status, ...row }) => ({ ...row, ...status, ...steady, note: row.note !== "" })),
      );
      if (region.isLive) {
        const hint = out.paint("dim", "Ctrl-C ends this view; the agents keep running.");
        region.draw([...agentsTable(rows, out.paint), ...alarmLines(options.group, views, out.paint), hint]);
      } else if (text !== last) show(options.group, views, context);
      last = text;
      const answered = views.find(({ report }) => report !== undefined)?.report?.cluster;
      cluster ??= answered;
      // A folder's members may have changed. A replica's port may have passed to another cluster.
      if (options.database === undefined || answered === undefined || answered !== cluster) {
        // oxlint-disable-next-line no-await-in-loop -- before the next look
        const found = await placesNow(options, context);
        if (found !== undefined) [places, cluster] = [found, undefined];
      }
      // Rejects when interrupted; the loop checks for that itself.
      // oxlint-disable-next-line no-await-in-loop -- and a pause between them
      await setTimeout(refreshMs, undefined, { signal: context.interrupts }).catch(() => {});
    }
  } finally {
    region.finish();
  }
  return exitCodes.ok;
}

/** Undefined if none are found now. Rejects with `DIVERGED`. */
async function placesNow(options: StatusOptions, context: CommandContext): Promise<AgentPlace[] | undefined> {
  try {
    return agentPlaces(await atActiveReplica(options, context.interrupts));
  } catch (error) {
    if ((error as QuorateError).code === "DIVERGED") throw error;
    return undefined;
  }
}

/** Queries the health of a group's members, as `quorate doctor` does. */
import type { AgentRuntime } from "../agent/agent.ts";
import { remotePlace } from "../client/diagnosis/agent-place.ts";
import type { Finding } from "../client/diagnosis/findings.ts";
import { memberFindings } from "../client/diagnosis/group-findings.ts";
import {
  type AgentView,
  answerMsMax,
  findLeader,
  newestOf,
  queryAgents,
} from "../client/diagnosis/query-agents.ts";
import { isAboutQuorum } from "../client/diagnosis/quorum-findings.ts";
import { compareNames } from "../platform/name-order.ts";
import { duration } from "../platform/numbers.ts";

export interface MemberRow {
  readonly id: string;
  readonly address: string;
  /** `unreachable` if it does not answer; `silent` if it does, but tells no status of this group. */
  readonly role: string;
  /** How many decided entries it has yet to apply. */
  readonly behind?: number;
  readonly disk: string;
}

export interface HealthReport {
  readonly leader?: string;
  readonly members: readonly MemberRow[];
  /** Problems first, then warnings. */
  readonly findings: readonly Finding[];
}

export async function healthOf(agent: AgentRuntime, group: string): Promise<HealthReport> {
  const own = { ...remotePlace(agent.id, agent.address, agent.credentials), target: agent.socketPath };
  const views = await queryAgents([own], answerMsMax, { group });
  const committed = newestOf(views, group)?.committed ?? 0;
  const leader = findLeader(views, group)?.id;
  const findings = memberFindings(group, views);
  return {
    ...(leader !== undefined && { leader }),
    members: views
      .map((view) => memberRow(view, group, committed))
      .toSorted((a, b) => compareNames(a.id, b.id)),
    findings: [
      // A lost quorum comes first, because it causes the other problems.
      ...findings
        .filter(({ level }) => level === "problem")
        .toSorted((a, b) => Number(isAboutQuorum(b)) - Number(isAboutQuorum(a))),
      ...findings.filter(({ level }) => level === "warning"),
    ],
  };
}

function memberRow({ id, address, report, groups }: AgentView, group: string, committed: number): MemberRow {
  const status = groups.get(group);
  if (report === undefined) return { id, address, role: "unreachable", disk: "" };
  if (status === undefined) return { id, address, role: "silent", disk: "" };
  const { diskHangsMs, syncs } = report;
  const speed = syncs === undefined ? "" : `syncs in ${duration(syncs.medianMs)}`;
  const disk =
    status.diskFull === true
      ? "full"
      : diskHangsMs === undefined
        ? speed
        : `hangs for ${duration(diskHangsMs)}`;
  return { id, address, role: status.role, behind: committed - status.applied, disk };
}

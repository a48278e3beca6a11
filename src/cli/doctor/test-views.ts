/** Builds the status reports of agents, for tests of the doctor. */
import type { StatusReport } from "../../net/client-wire.ts";
import type { GroupStatus } from "../../net/gateway.ts";
import type { AgentView } from "../../client/diagnosis/query-agents.ts";
import type { Finding } from "../../client/diagnosis/findings.ts";

const voters = ["a", "b", "c"];

function statusOf(id: string, given: Partial<GroupStatus> = {}): GroupStatus {
  return {
    mechanism: "raft",
    group: "main",
    self: id,
    role: id === "a" ? "leader" : "follower",
    term: 3,
    leader: "a",
    members: voters,
    learners: [],
    last: 10,
    committed: 10,
    applied: 10,
    lagMs: id === "a" ? 0 : 20,
    digest: "d1",
    diskFull: false,
    peers: [],
    ...given,
  };
}

export function running(
  id: string,
  given: { status?: Partial<GroupStatus>; report?: Partial<StatusReport>; aheadMs?: number } = {},
): AgentView {
  const links = voters.filter((other) => other !== id).map((other) => ({ id: other, up: true, version: 2 }));
  return {
    id,
    address: `127.0.0.1:740${voters.indexOf(id)}`,
    isLocal: true,
    note: "",
    report: {
      agent: id,
      groups: ["main"],
      agents: [],
      wireVersionMax: 2,
      links,
      cluster: "c1",
      version: "1.0.0",
      ...given.report,
    },
    why: "",
    groups: new Map([["main", statusOf(id, given.status)]]),
    aheadMs: given.aheadMs ?? 0,
  };
}

export function silent(id: string, isLocal = true): AgentView {
  const nothing = { report: undefined, why: "No agent answers there.", groups: new Map() };
  return { ...running(id), address: "127.0.0.1:7409", isLocal, ...nothing };
}

/** An agent that hears no leader. */
export function leaderless(id: string, status: Partial<GroupStatus> = {}): AgentView {
  const { leader: _leader, ...rest } = statusOf(id, { role: "follower", ...status });
  return { ...running(id), groups: new Map([["main", rest]]) };
}

/** An agent on another machine. */
export function elsewhere(id: string, given?: Parameters<typeof running>[1]): AgentView {
  return { ...running(id, given), isLocal: false, address: addressBeyond(id) };
}

/** An agent on another machine that can't be reached. */
export function unreached(id: string): AgentView {
  const address = addressBeyond(id);
  return {
    ...silent(id, false),
    address,
    why: `No agent answers at ${address}: nothing came back (ETIMEDOUT).`,
  };
}

function addressBeyond(id: string): string {
  return `10.0.0.${voters.indexOf(id) + 1}:7400`;
}

/** The findings that are not fine, one line each. */
export function issuesIn(findings: readonly Finding[]): string[] {
  return findings.flatMap(({ level, what }) => (level === "fine" ? [] : [`${level}: ${what}`]));
}

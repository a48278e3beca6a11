/**
 * A scenario may take from a group what it needs to go on. We ask only after the group has failed to converge, and name a cause
 * only if correct agents could fail in the same way. Any other failure stays a violation of `convergence`.
 */
import type { AgentId } from "../../core/ids.ts";
import { allMembers } from "../../core/members.ts";
import { neededOf, quorumOf } from "../../core/quorum.ts";
import { wireVersionMax } from "../../core/wire-version.ts";
import { has } from "../../log/additions.ts";
import { firstRules } from "../agents/agent-state.ts";
import type { SimulatedAgent } from "../agents/agent.ts";
import { isBehind, type LastEntry } from "../agents/mirror.ts";
import type { SimulatedClient } from "../clients/client.ts";
import type { Stage } from "../stage.ts";

type Agents = readonly SimulatedAgent[];

/** Why the group can't converge, if the scenario is the cause. `healthy`: the agents without damage. */
export function deadEnd(
  stage: Stage,
  healthy: Agents,
  clients: readonly SimulatedClient[],
): string | undefined {
  const { agents, options, checker } = stage;
  const damaged = agents.filter((agent) => !healthy.includes(agent));
  const damage = `the damaged journal of ${namesOf(damaged)}`;
  if (damaged.length > 0 && !canDecide(healthy)) return `${damage} leaves too few voters for a quorum`;
  const { voters, next, quorums } = checker.members;
  const lost = among(damaged, next);
  const isShort = next.length - lost.length < neededOf(next.length, quorums);
  if (lost.length > 0 && (isShort || lost.some(({ name }) => !voters.includes(name))))
    return `a change of members waits for ${namesOf(lost)}, with a damaged journal`;

  const members = among(agents, [...allMembers(checker.members)]);
  const isLed = healthy.some((agent) => agent.leads());
  if (!isLed && !healthy.some((agent) => campaignsByItself(agent, options.priorities)))
    return "all voters that are left have priority 0, so none campaigns";

  const first = healthy.filter(({ version }) => !has(version, "prepare"));
  const upgraded = healthy.filter((agent) => !first.includes(agent));
  if (options.mechanism === "paxos" && !isLed && first.length > 0 && !canDecide(upgraded))
    return `Multi-Paxos has no quorum without ${namesOf(first)}, whose wire version lacks it: restart to upgrade`;
  const early = members.filter((agent) => agent.version < wireVersionMax || damaged.includes(agent));
  if (early.length > 0 && hasFirstRules(stage) && clients.some((client) => client.waitsForMachine))
    return `votes and statements wait for newer rules, and those for an upgrade of ${namesOf(early)}`;

  const roundTripMs = Math.round(
    (2 * (options.network.delayMinMicros + options.network.delayMeanMicros)) / 1000,
  );
  const [timeoutMs] = options.log.electionTimeoutMs;
  if (members.length > 1 && roundTripMs > timeoutMs)
    return `a round trip takes ${roundTripMs} ms, but elections may time out after ${timeoutMs} ms`;
  return undefined;
}

/** Whether these agents alone can elect one of theirs and commit, by the members in that one's log. */
function canDecide(agents: Agents): boolean {
  return agents.some((candidate) => {
    const { voters, outgoing, quorums } = candidate.mirror.pushed.configuration.members;
    const backers = agents.filter((agent) => !isBehind(logEnd(candidate), logEnd(agent)));
    const hasQuorum = (set: readonly AgentId[]): boolean =>
      among(backers, set).length >= quorumOf(set.length, quorums, "election") &&
      among(agents, set).length >= quorumOf(set.length, quorums, "replication");
    return hasQuorum(voters) && (outgoing.length === 0 || hasQuorum(outgoing));
  });
}

/** R12, R42. With priority 0, an agent campaigns only if it is the sole voter, or was before the current change. */
function campaignsByItself(agent: SimulatedAgent, priorities: readonly number[]): boolean {
  const { configuration, previousConfiguration } = agent.mirror.pushed;
  const { voters, outgoing } = configuration.members;
  if (priorities[agent.index] === 0) return (outgoing.length > 0 ? outgoing : voters).join() === agent.name;
  const isOpen = configuration.index > (agent.core?.commitIndex ?? 0);
  const leaving = isOpen ? (previousConfiguration?.members.outgoing ?? []) : [];
  return [...voters, ...outgoing, ...leaving].includes(agent.name);
}

function hasFirstRules(stage: Stage): boolean {
  const { checker } = stage;
  const kinds = Array.from({ length: checker.committed }, (_, at) => checker.decided(at + 1)?.kind);
  return firstRules(stage) === 1 && !kinds.includes("rules");
}

function logEnd({ mirror }: SimulatedAgent): LastEntry {
  return mirror.pushed.endBefore(Number.POSITIVE_INFINITY);
}

function among(agents: Agents, names: readonly AgentId[]): Agents {
  return agents.filter(({ name }) => names.includes(name));
}

function namesOf(agents: Agents): string {
  return agents.map(({ name }) => name).join(", ");
}

/**
 * Compares what agents, leaders above all, believe about members and peers with the records of all agents. A wrong belief rarely
 * does harm at once, so we check it directly.
 */
import type { LogStatus, PeerStatus } from "../../core/boundary.ts";
import type { AgentId } from "../../core/ids.ts";
import { allMembers, isSameMembers } from "../../core/members.ts";
import type { CoreView } from "../agents/parts.ts";
import { unknownTerm, type Mirror } from "../agents/mirror.ts";
import { Violation } from "../violation.ts";

interface CoreWithStatus extends CoreView {
  status(): Pick<LogStatus, "members"> & { readonly peers: readonly PeerStatus[] };
}

/** We check followers once in this many entries. */
const followerCheckEvery = 8;

/** Call this after an input that changed an agent's role, term or commit index, and after a message of an earlier term. */
export function checkKnowledge(
  self: number,
  core: CoreWithStatus,
  names: readonly AgentId[],
  mirrors: readonly Mirror[],
): void {
  const follows = core.role === "follower" || core.role === "learner";
  if (follows && core.lastIndex % followerCheckEvery !== 0) return;
  const name = names[self] as AgentId;
  const { pushed } = mirrors[self] as Mirror;
  const { members, peers } = core.status();
  // The mirror does not have the entries of this input yet.
  const isAsRecorded =
    pushed.last === core.lastIndex && pushed.terms[pushed.last] === core.termAt(core.lastIndex);
  if (isAsRecorded && !isSameMembers(members, pushed.configuration.members)) {
    throw new Violation(
      "membersInForce",
      `${name} uses other members than those of entry ${pushed.configuration.index}, the newest in its log`,
    );
  }
  const memberIds = allMembers(members);
  for (const { id, matched } of peers) {
    // A removed member may have begun anew with an empty disk.
    if (!memberIds.has(id)) continue;
    const { durable } = mirrors[names.indexOf(id)] as Mirror;
    // In a later term the peer may have replaced entries that it acknowledged in this one.
    if (durable.term !== core.term) continue;
    const [its, own] = [durable.terms[matched], core.termAt(matched)];
    if (its === own || its === unknownTerm || own === undefined) continue;
    throw new Violation(
      "knownProgress",
      `${name} believes that ${id} has entry ${matched} of term ${own}, but its disk has ${its === undefined ? "none" : `one of term ${its}`}`,
    );
  }
}

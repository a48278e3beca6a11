/**
 * A group's founders are not in its log: each agent has them from its own options, and its own snapshots repeat them. So they may differ,
 * for example if a program names a new member among them. Such an agent would count its quorums among the wrong voters (R103).
 */
import type { AgentId } from "../core/index.ts";
import { areSameNames } from "../core/members.ts";
import type { BaseVoters, Candidacy } from "./messages.ts";
import type { LogState } from "./state.ts";

/** For a candidate's requests. Empty if an entry has set its members, since entries are the same in all logs. */
export function candidacyOf({ base, configurations }: LogState): Candidacy {
  if (configurations.previous !== undefined) return {};
  return { base: { index: base.index, voters: base.members.voters } };
}

/** Whether the candidate's voters differ from those committed here. Then one of us has the wrong founders. */
export function hasOtherVoters(state: LogState, candidate: AgentId, base: BaseVoters | undefined): boolean {
  if (base === undefined || base.index > state.commitIndex) return false;
  const isCompacted = base.index < state.base.index;
  const { voters, keys } = state.configurations.at(isCompacted ? state.base.index : base.index);
  // A new member knows no voters at first. Members with keys come from an entry, and a candidate that lacks that entry can't win.
  if (voters.length === 0 || keys.size > 0 || areSameNames(voters, base.voters)) return false;
  // We may have compacted a removal that the candidate lacks. With Multi-Paxos, it may be the only voter that can lead (P5).
  if (isCompacted) return !(voters.includes(candidate) && voters.every((id) => base.voters.includes(id)));
  state.out.events.push({ kind: "otherFounders", candidate, theirs: base.voters, own: voters });
  return true;
}

/** If true, we accept any first configuration from the leader (R24). Members with keys come from an entry, not from options (R28). */
export function mayHaveWrongFounders({ role, configurations }: LogState): boolean {
  return (
    role.kind !== "leader" && configurations.previous === undefined && configurations.newest.keys.size === 0
  );
}

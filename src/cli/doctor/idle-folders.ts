/** Compares the keys in a data folder with those of the leaders, if its agent is stopped or damaged and can't report them itself. */
import { Findings, type Finding } from "../../client/diagnosis/findings.ts";
import type { AgentView } from "../../client/diagnosis/query-agents.ts";
import type { AgentId } from "../../core/ids.ts";
import { publicKeyFrom, publicKeyText } from "../../files/cluster-file.ts";
import { clusterIdText } from "../../files/cluster-id.ts";
import { readIdentity } from "../../files/data-folder.ts";
import { refusedPeers } from "../../files/peer-keys.ts";
import { keyKnownAs } from "../../net/client-wire.ts";
import { takesPart } from "../../net/gateway.ts";
import { type FolderPlace, reportDataProblem } from "./folder.ts";

export function idleFolderFindings(
  { id, dataFolder }: FolderPlace,
  views: readonly AgentView[],
): readonly Finding[] {
  const found = new Findings("agents");
  try {
    const { cluster, publicKey } = readIdentity(dataFolder);
    const ownKey = publicKeyText(publicKey);
    // Earlier programs report no key.
    const isOwn = ({ report }: AgentView): boolean =>
      report?.agent === id && (report.key ?? ownKey) === ownKey;
    if (views.some((view) => isOwn(view) && view.groups.size > 0)) return [];
    const leaders = views.filter(
      ({ report, groups }) =>
        report?.cluster === clusterIdText(cluster) &&
        [...groups.values()].some(({ role }) => role === "leader"),
    );
    const stranger = leaders.find((leader) => leader.id !== id && isNewFounder(leader, dataFolder));
    const refuser = leaders.find((leader) => (memberKeyAt(leader, id) ?? ownKey) !== ownKey);
    if (stranger !== undefined)
      found.problem(
        `${dataFolder} knows another ${stranger.id} than the one that leads, so the group may have been founded a second time`,
        "Keep this folder: it may be the last copy of the earlier history. See docs/operations.md, on two histories.",
      );
    else if (refuser !== undefined)
      found.problem(
        `the leader ${refuser.id} knows another ${id} than that of ${dataFolder}`,
        `This folder was replaced or made anew, so don't run it. If the other ${id} is lost for good, see docs/operations.md, on a lost disk.`,
      );
  } catch (error) {
    reportDataProblem(found, error);
  }
  return found.list;
}

/** An added member may have replaced the one that the folder knows. A founder can't have. */
function isNewFounder({ id, report }: AgentView, dataFolder: string): boolean {
  if (report?.key === undefined || report.added?.includes(id) === true) return false;
  return refusedPeers(dataFolder, new Map([[id as AgentId, publicKeyFrom(report.key)]])).length > 0;
}

/** The key by which this agent knows the member `id`. Undefined if none of its groups has that member. */
function memberKeyAt({ report, groups }: AgentView, id: string): string | undefined {
  if (![...groups.values()].some((status) => takesPart({ ...status, self: id }))) return undefined;
  return report && keyKnownAs(report, id);
}

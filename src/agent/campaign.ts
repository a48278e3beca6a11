/** A campaign that a user asked for. */
import type { HostedGroup } from "../driver/hosted.ts";
import type { Clock } from "../driver/world.ts";
import type { CampaignResult } from "../net/gateway.ts";
import { inMs } from "../platform/clock.ts";

/** A campaign that does not change this agent's role, because it still hears a leader, ends after this long. */
export const campaignCheckMs = 1000;

/** Returns a check to run at each change of status. Once the campaign is over, it calls `done` and returns true. */
export function startCampaign(
  hosted: HostedGroup,
  clock: Clock,
  done: (result: CampaignResult) => void,
): () => boolean {
  const before = hosted.status().term;
  const waitsUntil = inMs(clock, campaignCheckMs);
  let hasCampaigned = false;
  if (hosted.role !== "leader") hosted.campaign();
  return () => {
    const { role, leader, term } = hosted.status();
    // A candidate follows no leader.
    const isFollowing = role !== "candidate" && leader !== undefined;
    hasCampaigned ||= !isFollowing;
    const isOver = hasCampaigned || term > before || clock.monotonic() >= waitsUntil;
    if (role !== "leader" && !(isFollowing && isOver)) return false;
    done({ kind: "over", leading: role === "leader" });
    return true;
  };
}

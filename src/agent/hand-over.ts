/** An agent that is about to end hands over its leadership, so that the group need not wait for an election timeout. */
import { limits } from "../core/limits.ts";
import type { Clock, Scheduler } from "../driver/world.ts";
import { inMs } from "../platform/clock.ts";
import type { GroupHub } from "./group-hub.ts";
import { clientIds } from "../state/access.ts";

/** How often we poll for an abandoned transfer: no event reports that. */
const checkIntervalMs = 10;

/**
 * Hands one group over, if this agent leads it. Calls `done` once, asynchronously: when another agent leads, when none can take
 * over, or on timeout.
 */
export function handOver(hub: GroupHub, clock: Clock, scheduler: Scheduler, done: () => void): void {
  hub.advanceWatchers();
  if (hub.status("brief")?.role !== "leader") {
    scheduler.soon(done);
    return;
  }
  let isOver = false;
  let stopChecking = (): void => {};
  const end = (): void => {
    if (isOver) return;
    isOver = true;
    leave();
    stopChecking();
    stopWaiting();
    done();
  };
  const look = (): void => {
    if (isHandedOver(hub)) end();
    else stopChecking = scheduler.at(inMs(clock, checkIntervalMs), look);
  };
  const leave = hub.subscribe({
    client: clientIds.agent,
    answered: () => {},
    refused: () => {},
    progressed: () => {},
    interrupted: () => {},
    statusChanged: () => {
      if (isHandedOver(hub)) end();
    },
    closed: end,
  });
  const stopWaiting = scheduler.at(inMs(clock, limits.handOverMsMax), end);
  hub.order({ kind: "transfer", to: undefined }, (result) => {
    const isUnderWay =
      result.kind === "accepted" || (result.kind === "busy" && result.because === "transfer");
    if (!isUnderWay) end();
    else if (!isOver) look();
  });
}

/** Another agent leads, or this one has abandoned the transfer and still leads. */
function isHandedOver(hub: GroupHub): boolean {
  const status = hub.status("brief");
  if (status === undefined) return true;
  if (status.role === "leader") return status.successor === undefined;
  return status.leader !== undefined;
}

/** Hands commands of a session to the gateway, in as few calls as their options allow. */
import { assert } from "../../core/assert.ts";
import { writeCommandHeader } from "../../core/entry.ts";
import type { Gateway, ProposeOptions } from "../../net/gateway.ts";
import type { PendingCommand } from "./pending-command.ts";
import type { SessionWindow } from "./session-window.ts";

export const toAnyMember: ProposeOptions = { onlyAsLeader: false, tracked: false };
const toLeaderOnly: ProposeOptions = { onlyAsLeader: true, tracked: false };
export const tracked: ProposeOptions = { onlyAsLeader: false, tracked: true };
const trackedToLeaderOnly: ProposeOptions = { onlyAsLeader: true, tracked: true };

/** How to propose a command. Commands for which this returns the same object may share a batch. */
function proposeOptionsFor(pending: PendingCommand): ProposeOptions {
  if (pending.isTracked) return pending.isForLeaderOnly ? trackedToLeaderOnly : tracked;
  return pending.isForLeaderOnly ? toLeaderOnly : toAnyMember;
}

/** `batch`: at least one command of `window`, in the order of their sequences. */
export function proposeBatch(
  gateway: Gateway,
  session: number,
  window: SessionWindow<PendingCommand>,
  batch: readonly PendingCommand[],
): void {
  let entries: Uint8Array[] = [];
  let batchOptions = toAnyMember;
  for (const pending of batch) {
    if (pending.outstanding) pending.mayBeAppended = true;
    const options = proposeOptionsFor(pending);
    if (entries.length > 0 && options !== batchOptions) {
      gateway.propose(entries, batchOptions);
      entries = [];
    }
    batchOptions = options;
    const { sequence, entry } = pending;
    if (pending.needsHeader) {
      assert(pending.session === session && sequence > 0, "a command is sent under the open session");
      const unsettled = window.unsettledAt(sequence);
      writeCommandHeader(entry, { kind: "command", session, sequence, unsettled });
      pending.needsHeader = false;
    }
    entries.push(entry);
    pending.outstanding = true;
  }
  gateway.propose(entries, batchOptions);
}

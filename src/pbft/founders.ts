/** Checks at a restart that this member has the members and keys with which its journal was written (B28). */
import { notDone } from "../core/errors.ts";
import type { GroupName } from "../core/index.ts";
import { isProven } from "./agreement.ts";
import { isStableProof } from "./checkpoints.ts";
import type { PbftRecord } from "./messages.ts";
import type { PbftState } from "./state.ts";

/**
 * Passes the records on, and throws `DATA_FOREIGN` at the first proof if that is invalid. No record names the members, but every
 * signature covers them (B9), so one proof is enough.
 */
export function* checkingFounders(
  state: PbftState,
  group: GroupName,
  records: Iterable<PbftRecord>,
): Iterable<PbftRecord> {
  let isValid: boolean | undefined;
  for (const record of records) {
    isValid ??= checkProofIn(state, record);
    if (isValid === false)
      throw notDone(
        "DATA_FOREIGN",
        `The pbft group ${group} was founded with other members or keys than this agent has for it now.`,
        "Compare its cluster.json with that of another member: only addresses may change. For other members, create another group.",
      );
    yield record;
  }
}

/** Undefined if the record has no signatures of a quorum. */
function checkProofIn(state: PbftState, record: PbftRecord): boolean | undefined {
  if (record.kind === "executed") return isProven(state, record.decision);
  if (record.kind === "stable" && record.proof.sequence > 0) return isStableProof(state, record.proof);
  return undefined;
}

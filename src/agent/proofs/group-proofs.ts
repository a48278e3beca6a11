/** The proofs that one agent has of a group whose members sign: certificates of decisions, and evidence of lies. */
import type { AgentId, LogIndex } from "../../core/ids.ts";
import type { PbftRecord } from "../../pbft/messages.ts";
import { certificateOf } from "./certificate.ts";
import { encodeEvidenceFile } from "./evidence.ts";
import type { Roster } from "../../proofs/roster.ts";

/** Evidence that a member lied, with everything needed to check it. */
export interface FoundEvidence {
  readonly accused: string;
  /** For `verifyEvidence`, or to store as a file. */
  readonly bytes: Uint8Array;
}

export class GroupProofs {
  readonly roster: Roster;
  readonly #evidence: FoundEvidence[] = [];

  constructor(roster: Roster) {
    this.roster = roster;
  }

  /** Found since this agent started, one for each member that lied. */
  get evidence(): readonly FoundEvidence[] {
    return this.#evidence;
  }

  lied(accused: AgentId, evidence: Uint8Array): FoundEvidence {
    const found = { accused, bytes: encodeEvidenceFile(this.roster, evidence) };
    this.#evidence.push(found);
    return found;
  }

  /** `record` is the journal record with the entry. Undefined if no client proposed the entry. */
  certificateOf(record: object, index: LogIndex): Uint8Array | undefined {
    const executed = record as PbftRecord;
    return executed.kind === "executed" ? certificateOf(this.roster, executed, index) : undefined;
  }
}

/** Evidence that a member lied, for anyone who knows the members' keys: how to make, check and describe it. */
import { unreachable } from "../../core/assert.ts";
import { MalformedError } from "../../core/errors.ts";
import {
  decodeEvidence,
  isProof,
  type Evidence,
  type UniqueStatementKind,
  type SignedStatement,
} from "../../pbft/evidence.ts";
import { decodeProofFile, encodeProofFile, verified } from "../../proofs/proof-file.ts";
import { verificationContext, type Roster, type Signers } from "../../proofs/roster.ts";
import { nodeVerifier } from "../../platform/cryptography.ts";

/** What the evidence says. */
export interface EvidenceSummary {
  readonly accused: string;
  readonly group: string;
  /** Completes a sentence about the member: "was the primary of view 1, and …". */
  readonly did: string;
  /** The contradicting statements that it signed, one per line. */
  readonly said: readonly string[];
}

export type EvidenceVerdict =
  | ({
      /** The member signed both statements. No correct member does that. */
      readonly kind: "valid";
    } & EvidenceSummary)
  | {
      /** It proves nothing against the member. */
      readonly kind: "invalid";
      readonly why: string;
    };

/** The file to keep. `evidence` is encoded by the core. */
export function encodeEvidenceFile(roster: Roster, evidence: Uint8Array): Uint8Array {
  const { accused, did } = describe(roster, decodeEvidence(evidence));
  return encodeProofFile({ kind: "evidence", roster, proof: evidence }, { accused, did });
}

/** What a file claims, unchecked. Throws {@link MalformedError}. */
export function readEvidence(bytes: Uint8Array): EvidenceSummary & { readonly signers: Signers } {
  const { roster, proof } = decodeProofFile(bytes, "evidence");
  return { ...describe(roster, decodeEvidence(proof)), signers: roster };
}

/**
 * Checks that a file proves a lie of a member. `members` must come from someone you trust: the bytes of a
 * `cluster.json`, or the result of `roster()`.
 */
export function verifyEvidence(
  bytes: Uint8Array,
  { members }: { readonly members: Uint8Array },
): EvidenceVerdict {
  return verified("evidence", bytes, members, (roster, proof) => {
    const evidence = decodeEvidence(proof);
    const accusation = describe(roster, evidence);
    if (isProof(verificationContext(nodeVerifier, roster), evidence)) return { kind: "valid", ...accusation };
    return { kind: "invalid", why: `${accusation.accused} did not sign both statements, or may sign both` };
  });
}

// ── descriptions ──

function describe({ members, group }: Roster, evidence: Evidence): EvidenceSummary {
  const nameOf = (place: number): string => {
    const member = members[place];
    if (member === undefined) throw new MalformedError("the accused is not a member of this group");
    return member.id;
  };
  const accused = nameOf(evidence.place);
  const { kind, view } = evidence;
  switch (kind) {
    case "twoWords": {
      const { said, statements } = evidence;
      const [what, ...lines] = linesOf[said](view, statements);
      return { accused, group, did: what ?? "", said: lines };
    }
    case "forgotten": {
      const { commit, change } = evidence;
      const did = `committed to a batch as number ${commit.sequence} in view ${view}, and left for view ${change.view} as if it had not`;
      const said = [
        `"I commit to ${nameOfBatch(commit)} as number ${commit.sequence}, in view ${view}"`,
        `"I leave for view ${change.view}, and after number ${change.stable.sequence} I have prepared ${preparedIn(change.prepared)}"`,
      ];
      return { accused, group, did, said };
    }
    default:
      return unreachable(kind);
  }
}

type Lines = (view: number, words: readonly [SignedStatement, SignedStatement]) => readonly string[];

/** What the member did, then each of its statements. */
const linesOf: Readonly<Record<UniqueStatementKind, Lines>> = {
  request: (_, [one, other]) => [
    `asked for two different things as its request ${one.sequence}`,
    ...[one, other].map((word) => `"My request ${word.sequence} is ${nameOfBatch(word)}"`),
  ],
  prePrepare: (view, [one, other]) => [
    `was the primary of view ${view}, and gave number ${one.sequence} to two different batches`,
    ...[one, other].map((word) => `"Number ${word.sequence} in view ${view} is ${nameOfBatch(word)}"`),
  ],
  prepare: (view, [one, other]) => [
    `accepted two different batches as number ${one.sequence} in view ${view}`,
    ...[one, other].map(
      (word) =>
        `"As number ${word.sequence} in view ${view} I accepted ${nameOfBatch(word)}, and nothing else"`,
    ),
  ],
  commit: (view, [one, other]) => [
    `committed to two different batches as number ${one.sequence} in view ${view}`,
    ...[one, other].map(
      (word) => `"I commit to ${nameOfBatch(word)} as number ${word.sequence}, in view ${view}"`,
    ),
  ],
  viewChange: (view, words) => [
    `left for view ${view} twice, with two accounts of what it had prepared`,
    ...words.map((word) => `"I leave for view ${view}, and this is all that I have: ${nameOfBatch(word)}"`),
  ],
  newView: (view, words) => [
    `began view ${view} twice, with two accounts of what came before`,
    ...words.map((word) => `"View ${view} begins with ${nameOfBatch(word)}"`),
  ],
};

/** The first digits of its digest. */
function nameOfBatch({ digest }: SignedStatement): string {
  return `${Buffer.from(digest).toString("hex").slice(0, 12)}…`;
}

function preparedIn(prepared: readonly { readonly sequence: number }[]): string {
  return prepared.length === 0 ? "nothing" : prepared.map(({ sequence }) => sequence).join(", ");
}

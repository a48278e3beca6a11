/**
 * Proof that a member is faulty: two signed statements that no correct member makes together. Anyone with the group's
 * public keys can verify it. Lost messages, crashes and slowness never lead to such a pair (B2, B3, B13), so correct
 * members are never accused.
 */
import { equalBytes, type Cryptography, type Sequence, type Term } from "../core/index.ts";
import { decode, encode } from "../log/layout.ts";
import { encodeViewChange, evidenceLayout } from "./fields.ts";
import type { ReplicaIndex, ViewChange } from "./messages.ts";
import type { PbftMember } from "./options.ts";
import { statement, type uniqueStatementKinds } from "./statements.ts";

export type UniqueStatementKind = (typeof uniqueStatementKinds)[number];

/** A signed statement without its kind and view. */
export interface SignedStatement {
  readonly sequence: Sequence;
  readonly digest: Uint8Array;
  readonly signature: Uint8Array;
}

/** The member signed two different statements of one kind for the same view and number. */
export interface ConflictingStatements {
  readonly kind: "twoWords";
  readonly place: ReplicaIndex;
  readonly said: UniqueStatementKind;
  /** For a request: the proposer's place. */
  readonly view: Term;
  readonly statements: readonly [SignedStatement, SignedStatement];
}

/** The member committed to a batch, but its view change omits it, so the new view may have decided another. */
export interface OmittedCommit {
  readonly kind: "forgotten";
  readonly place: ReplicaIndex;
  readonly view: Term;
  readonly commit: SignedStatement;
  readonly change: ViewChange;
}

export type Evidence = ConflictingStatements | OmittedCommit;

// ── verification ──

/** What verification needs: the group's digest, as in every signed statement, and the members by place. */
export interface VerificationContext {
  readonly group: Uint8Array;
  readonly members: readonly PbftMember[];
  readonly cryptography: Pick<Cryptography, "hash" | "verify">;
}

/** Whether the evidence is valid. */
export function isProof(context: VerificationContext, evidence: Evidence): boolean {
  const signer = context.members[evidence.place];
  if (signer === undefined) return false;
  const isSigned = (
    said: UniqueStatementKind,
    view: Term,
    { sequence, digest, signature }: SignedStatement,
  ): boolean =>
    context.cryptography.verify(signer.id, statement(context.group, said, view, sequence, digest), signature);
  if (evidence.kind === "twoWords") {
    const { said, view, statements } = evidence;
    const [one, other] = statements;
    return areConflicting(said, one, other) && statements.every((signed) => isSigned(said, view, signed));
  }
  const { view, commit, change } = evidence;
  return (
    omitsCommit(view, commit.sequence, change) &&
    isSigned("commit", view, commit) &&
    isSigned("viewChange", change.view, statementOfChange(context, change))
  );
}

/** A member signs one view change and one new-view per view, so those conflict even if their numbers differ. */
function areConflicting(said: UniqueStatementKind, one: SignedStatement, other: SignedStatement): boolean {
  const isOfView = said === "viewChange" || said === "newView";
  const isSameNumber = one.sequence === other.sequence;
  return isOfView
    ? !isSameNumber || !equalBytes(one.digest, other.digest)
    : isSameNumber && !equalBytes(one.digest, other.digest);
}

function omitsCommit(view: Term, sequence: Sequence, { view: left, stable, prepared }: ViewChange): boolean {
  const isShown = prepared.some((proof) => proof.sequence === sequence && proof.view >= view);
  return left > view && stable.sequence < sequence && !isShown;
}

function statementOfChange(
  { cryptography }: Pick<VerificationContext, "cryptography">,
  change: ViewChange,
): SignedStatement {
  const digest = cryptography.hash([encodeViewChange(change)]);
  return { sequence: change.stable.sequence, digest, signature: change.signature };
}

// ── encoding ──

export function encodeEvidence(evidence: Evidence): Uint8Array {
  return encode(evidenceLayout, evidence);
}

/** Throws {@link MalformedError}. */
export function decodeEvidence(encoded: Uint8Array): Evidence {
  return decode(evidenceLayout, encoded);
}

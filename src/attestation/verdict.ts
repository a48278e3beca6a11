/** What signed statements say, and whether they meet a policy. Groups and verifiers both judge by this. */
import { fromBase64 } from "../core/byte-text.ts";
import type { VerifierOf } from "../core/cryptography.ts";
import { limits, MalformedError } from "../core/index.ts";
import {
  type StatementContent,
  contentOf,
  descriptorOf,
  listIn,
  sha256Of,
  type SignedEnvelope,
  type Subject,
  subjectIn,
  textIn,
  wholeIn,
} from "./dsse.ts";
import type { LastWord } from "./numbered.ts";
import { fewestFor, namesIn, type Policy, policyText, remainder } from "./policy.ts";

/** A claim about a subject that can be affirmed or denied, like `says: "is free of malware"`. */
export type About = { readonly subject: Subject; readonly says: string };

export type Statement = About & {
  readonly verdict: "affirm" | "deny";
  readonly reason?: string;
  readonly evidence: readonly Subject[];
  /** In milliseconds since 1970. From then on it does not count. */
  readonly expiresAtMs?: number;
};

export function statementContent(
  { subject, evidence, ...rest }: Statement,
  by: string,
  number: number,
): StatementContent {
  return {
    subject,
    type: "statement",
    predicate: { ...rest, by, number, evidence: evidence.map(descriptorOf) },
  };
}

/** Throws `MalformedError`. */
export function readStatement({ subject, type, predicate }: StatementContent): Statement {
  const { says, verdict, reason, evidence = [], expiresAtMs } = predicate;
  if (type !== "statement") throw new MalformedError("it is no statement");
  if (verdict !== "affirm" && verdict !== "deny")
    throw new MalformedError("verdict is neither affirm nor deny");
  return {
    subject,
    says: textIn("says", says),
    verdict,
    ...(reason !== undefined && { reason: textIn("reason", reason) }),
    evidence: listIn("evidence", evidence, limits.evidenceMax).map(subjectIn),
    ...(expiresAtMs !== undefined && { expiresAtMs: wholeIn("expiresAtMs", expiresAtMs) }),
  };
}

/** The SHA-256 of its payload. */
export function idOf(verifierOf: VerifierOf, { envelope }: SignedEnvelope): string {
  return sha256Of(verifierOf, fromBase64("its payload", envelope.payload));
}

/** `revoked`: why. `unprovenAt`: the entry that stored it, if no token or certificate proved the name. */
export type StoredWord = LastWord & { readonly revoked?: string; readonly unprovenAt?: number };

/** Where one name stands. Only `affirms` counts. `contradicts`: it has signed two different statements with one number. */
export type Stand = {
  readonly by: string;
  readonly stands: "affirms" | "denies" | "expired" | "revoked" | "contradicts" | "silent";
  readonly id?: string;
  readonly reason?: string;
  readonly evidence?: readonly Subject[];
  readonly expiresAtMs?: number;
};

export type Verdict = {
  /** Who could still help to meet the policy, and how many of them it takes at least. Empty and 0 if it is met. */
  readonly from: readonly string[];
  readonly needed: number;
  /** The reason, in words. */
  readonly because: string;
  /** One for each name in the policy. */
  readonly stands: readonly Stand[];
};

export function judge(
  verifierOf: VerifierOf,
  policy: Policy,
  words: readonly StoredWord[],
  timeMs: number,
): Verdict {
  const stands = namesIn(policy).map((by): Stand => {
    const word = words.find((each) => each.by === by);
    return word === undefined ? { by, stands: "silent" } : standOf(verifierOf, word, timeMs);
  });
  const affirmers = stands.filter((each) => each.stands === "affirms").map(({ by }) => by);
  const rest = remainder(policy, new Set(affirmers));
  if (rest === undefined)
    return { from: [], needed: 0, because: `affirmed by ${affirmers.join(", ")}`, stands };
  return { from: namesIn(rest), needed: fewestFor(rest), because: `still needs ${policyText(rest)}`, stands };
}

export function standOf(verifierOf: VerifierOf, { by, signed, revoked }: StoredWord, timeMs: number): Stand {
  const [first] = signed;
  if (first === undefined || signed.length > 1) return { by, stands: "contradicts" };
  const { subject: _subject, says: _says, verdict, ...more } = readStatement(contentOf(first.envelope));
  const known = { by, id: idOf(verifierOf, first), ...more };
  if (revoked !== undefined) return { ...known, stands: "revoked", reason: revoked };
  if ((more.expiresAtMs ?? Number.POSITIVE_INFINITY) <= timeMs) return { ...known, stands: "expired" };
  return { ...known, stands: verdict === "affirm" ? "affirms" : "denies" };
}

/** The hash that the arguments of an action name: their field `sha256`, or the one hash in a list. Throws `MalformedError`. */
export function subjectOfArguments(args: unknown): string {
  const candidates: readonly unknown[] = Array.isArray(args)
    ? args
    : [(Object(args) as { sha256?: unknown }).sha256];
  const hashes = candidates.flatMap(
    (each) =>
      (typeof each === "string" && /^(?:sha256:)?([0-9a-f]{64})$/i.exec(each)?.[1]?.toLowerCase()) || [],
  );
  if (new Set(hashes).size === 1) return hashes[0]!;
  throw new MalformedError(
    "a rule wants a certificate, so the arguments need a field sha256, or a command one such hash",
  );
}

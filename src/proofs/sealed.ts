/** Reads a record that agents signed, checks the clients' signatures in it, and says what it proves. All throw `MalformedError`. */
import {
  type StatementContent,
  type JsonObject,
  listIn,
  objectIn,
  sha256Of,
  strictJson,
  type Subject,
  textIn,
  wholeIn,
} from "../attestation/dsse.ts";
import { readWords } from "../attestation/numbered.ts";
import { type Policy, policyText, readPolicy } from "../attestation/policy.ts";
import { judge, readStatement, type Stand, subjectOfArguments } from "../attestation/verdict.ts";
import type { VerifierOf } from "../core/cryptography.ts";
import { encodeText, limits, MalformedError } from "../core/index.ts";
import { canonicalJson, type Json } from "../core/json.ts";
import type { Approval } from "../state/approvals.ts";
import { Fields } from "../state/fields.ts";
import { type GivenBallot, readMotion } from "../state/motion-fields.ts";
import { outcomeFor } from "../state/motions.ts";
import { ballotOf } from "../state/signed-ballots.ts";
import type { AsOf } from "../state/statements.ts";
import { ballotError, type Outcome } from "../voting/index.ts";
import { type TrustedKeys, unknownSigners } from "./keys.ts";

interface SealedInput {
  readonly verifierOf: VerifierOf;
  readonly keys: TrustedKeys;
  readonly content: StatementContent;
  /** The verifier's own policy, which must be met too. */
  readonly policy?: Policy | string | undefined;
}

export interface ProofSummary {
  readonly proven: readonly string[];
  readonly notProven: readonly string[];
}

export interface StatementsProof {
  readonly of: "statements";
  /** Its name was chosen by the client that asked for the certificate. */
  readonly subject: Subject;
  readonly says: string;
  readonly policy: Policy;
  readonly asOf: AsOf;
  /** One for each name in the policy, including those that deny. */
  readonly stands: readonly Stand[];
  /** When so many statements have expired that the policy is no longer met. Absent: never. */
  readonly untilMs?: number;
}

export interface ReceiptProof {
  readonly of: "receipt";
  readonly gate: string;
  readonly args: Json;
  readonly approvals: readonly Approval[];
  /** If a rule wanted statements instead of approvals. */
  readonly certified?: StatementsProof;
  readonly ranBy: string;
  readonly finishedAtMs: number;
  readonly result: Json;
}

export interface MotionProof {
  readonly of: "motion";
  readonly motion: string;
  readonly question: string;
  readonly ballots: readonly GivenBallot[];
  readonly outcome: Outcome;
  /** Voters that signed two different ballots with one number. */
  readonly contradicting: readonly string[];
}

export function statementsIn({
  verifierOf,
  keys,
  content: { subject, predicate },
  policy: own,
}: SealedInput): StatementsProof & ProofSummary {
  const says = textIn("says", predicate["says"]);
  const policy = readPolicy(predicate["policy"]);
  const { index, timeMs } = objectIn("asOf", predicate["asOf"]);
  const asOf = { index: wholeIn("index", index), timeMs: wholeIn("timeMs", timeMs) };
  const entries = listIn("statements", predicate["statements"], limits.policyNamesMax);
  const isMeant = (content: StatementContent): boolean =>
    content.subject.sha256 === subject.sha256 && readStatement(content).says === says;
  const unproven: string[] = [];
  const words = readWords(verifierOf, entries, isMeant).map((word, at) => {
    const { revoked, unprovenAt } = objectIn("an entry", entries[at]);
    if (unprovenAt !== undefined) unproven.push(word.by);
    return Object.assign(word, revoked !== undefined && { revoked: textIn("revoked", revoked) });
  });
  const policies = own === undefined ? [policy] : [policy, readPolicy(own)];
  const verdictsAt = (ms: number) => policies.map((each) => judge(verifierOf, each, words, ms));
  const verdicts = verdictsAt(asOf.timeMs);
  const unmet = verdicts.find(({ needed }) => needed > 0);
  if (unmet !== undefined) throw new MalformedError(`the policy ${unmet.because}`);
  const { stands, because } = verdicts[0]!;
  // The verifier's policy may count names that the certificate's policy lacks.
  const ends = verdicts
    .flatMap((verdict) => verdict.stands)
    .flatMap(({ expiresAtMs = 0 }) => (expiresAtMs > asOf.timeMs ? expiresAtMs : []));
  const untilMs = ends
    .toSorted((a, b) => a - b)
    .find((ms) => verdictsAt(ms).some(({ needed }) => needed > 0));
  return {
    of: "statements",
    subject,
    says,
    policy,
    asOf,
    stands,
    ...(untilMs !== undefined && { untilMs }),
    proven: [
      `that ${JSON.stringify(says)} was ${because} for ${subject.sha256}, which met ${policyText(policy)} as of entry ${asOf.index}`,
    ],
    notProven: [
      "that what they affirmed is true",
      "that none was revoked or has expired since",
      ...takenAtTheirWord(unproven.filter((name) => !keys.clients.has(name))),
      ...vouched(unknownSigners(words, keys)),
    ],
  };
}

export function receiptIn(given: SealedInput): ReceiptProof & ProofSummary {
  const { subject, predicate } = given.content;
  const args = hashedJson(given, "arguments");
  const {
    approvers = [],
    approvals = [],
    needed,
    certified,
    result = null,
    runner,
    resolver = runner,
  } = predicate;
  const all = listIn("approvals", approvals, limits.approversMax).map((each) => {
    const { by, atMs, isProven } = objectIn("an approval", each);
    return { by: textIn("by", by), atMs: wholeIn("atMs", atMs), isProven: isProven === true };
  });
  const statements =
    certified === undefined
      ? undefined
      : statementsIn({
          ...given,
          content: {
            type: "statements",
            subject: { name: "", sha256: subjectOfArguments(args) },
            predicate: objectIn("certified", certified),
          },
        });
  const names = listIn("approvers", approvers, limits.approversMax);
  if (all.some(({ by }) => !names.includes(by)))
    throw new MalformedError("it has an approval of somebody who was not asked");
  if (
    statements === undefined &&
    new Set(all.map(({ by }) => by)).size < Math.max(1, wholeIn("needed", needed))
  )
    throw new MalformedError("it has fewer approvals than were needed");
  const [ran, reported] = [runner, resolver].map((person) => {
    const { name, isProven } = objectIn("a person", person);
    return { by: textIn("name", name), isProven: isProven === true };
  });
  const [ranBy, reporter] = [ran!.by, reported!.by];
  const unproven = [
    ...new Set([...all, ran!, reported!].filter(({ isProven }) => !isProven).map(({ by }) => by)),
  ];
  return {
    of: "receipt",
    gate: subject.name,
    args,
    approvals: all,
    ...(statements && { certified: statements }),
    ranBy,
    finishedAtMs: wholeIn("finishedAtMs", predicate["finishedAtMs"]),
    result,
    proven: [
      ...(statements?.proven ?? [
        `that ${all.map(({ by }) => by).join(", ")} approved exactly these arguments`,
      ]),
      `that ${ranBy} was let through the gate, and ${reporter} reported this result`,
    ],
    notProven: [
      "what the action really did",
      ...takenAtTheirWord(unproven),
      ...(statements?.notProven ?? []),
    ],
  };
}

export function motionIn(given: SealedInput): MotionProof & ProofSummary {
  const { verifierOf, keys, content } = given;
  const { subject, predicate } = content;
  const text = objectIn("the motion", hashedJson(given, "motion"));
  const { asked } = readMotion(new Fields({ ...text, ...objectIn("about", text["about"]), closesInMs: 1 }));
  const isMeant = (ballot: StatementContent): boolean =>
    ballot.type === "ballot" && ballot.subject.sha256 === subject.sha256;
  const words = readWords(verifierOf, listIn("ballots", predicate["ballots"], asked.voters.length), isMeant);
  const ballots = words.map(ballotOf);
  for (const { voter, ballot } of ballots) {
    if (!asked.voters.some(([name]) => name === voter) || ballotError(ballot, asked.about) !== undefined)
      throw new MalformedError(`the ballot of ${voter} does not fit the motion`);
  }
  const outcome = outcomeFor(asked, ballots);
  if (canonicalJson(outcome) !== canonicalJson(predicate["outcome"] ?? null))
    throw new MalformedError("its ballots come to another outcome");
  return {
    of: "motion",
    motion: textIn("name", text["name"]),
    question: asked.question,
    ballots,
    outcome,
    contradicting: words.filter(({ signed }) => signed.length > 1).map(({ by }) => by),
    proven: [`that these ${ballots.length} ballots were signed for this motion, and come to this outcome`],
    notProven: ["that no ballot was left out, and no later one", ...vouched(unknownSigners(words, keys))],
  };
}

/** Parses a field that holds JSON text, after checking it against the subject's hash. */
function hashedJson({ verifierOf, content }: SealedInput, field: keyof JsonObject & string): Json {
  const bytes = encodeText(textIn(field, content.predicate[field]));
  if (sha256Of(verifierOf, bytes) !== content.subject.sha256)
    throw new MalformedError(`${field} has another hash than its subject`);
  return strictJson(bytes);
}

function vouched(names: readonly string[]): readonly string[] {
  return names.length === 0
    ? []
    : [`that the keys of ${names.join(", ")} are theirs: only the agents say so`];
}

function takenAtTheirWord(names: readonly string[]): readonly string[] {
  return names.length === 0 ? [] : [`the identity of ${names.join(", ")}: no token or certificate proved it`];
}

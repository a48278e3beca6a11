/**
 * Processes affirm, deny and revoke, and ask for verdicts. Each may resend its earlier statements, or end at any step. The first
 * is a liar: it signs two statements with one number, signs in another's name, and sends statements that are cut off.
 */
import type { JsonObject, SignedEnvelope } from "../../attestation/dsse.ts";
import { idOf, type Stand } from "../../attestation/verdict.ts";
import type { AttestAnswer, Explanation } from "../../state/statements.ts";
import type { SimulatedAgent } from "../agents/agent.ts";
import { simulatedVerifier } from "../byzantine/simulated-keys.ts";
import { Violation } from "../violation.ts";
import { about, statement, verdictOf } from "./certificates.ts";
import type { HolderProcess, Coroutine } from "./holder-process.ts";

interface SentStatement {
  readonly signed: SignedEnvelope;
  readonly number: number;
  readonly verdict: "affirm" | "deny";
  /** The entries at which the group stored and revoked it, once its signer has heard of them. */
  storedAt?: number;
  revokedAt?: number;
  /** Its signer has asked to revoke it. */
  mayBeRevoked?: true;
}

/** The policy needs this many affirmations. */
const atLeast = 2;

export class Statements {
  /** Number of verdicts that were checked. */
  verdicts = 0;
  /** Number of certificates that were verified. */
  certificates = 0;
  readonly names: readonly string[];
  readonly #agents: readonly SimulatedAgent[];
  readonly #sent = new Map<string, Map<string, SentStatement>>();
  readonly #byIndex = new Map<number, string>();
  #number = 0;

  constructor(names: readonly string[], agents: readonly SimulatedAgent[]) {
    this.#agents = agents;
    this.names = names;
  }

  /** By id, oldest first. */
  of(name: string): Map<string, SentStatement> {
    const sent = this.#sent.get(name) ?? new Map<string, SentStatement>();
    this.#sent.set(name, sent);
    return sent;
  }

  sign(by: string, verdict: SentStatement["verdict"], number: number = ++this.#number): SentStatement {
    const signed = statement(by, verdict, number);
    const id = idOf(simulatedVerifier, signed);
    const sent = this.of(by).get(id) ?? { signed, number, verdict };
    this.of(by).set(id, sent);
    return sent;
  }

  /** Compares what each agent would certify now with all other verdicts. */
  certify(question: JsonObject): void {
    for (const agent of this.#agents) {
      const verdict = verdictOf(agent, question, this.certificates === 0 ? this.#forgeries() : []);
      if (verdict === undefined) continue;
      if (verdict.isCertified) this.certificates += 1;
      this.heard(verdict);
    }
  }

  /** Each forgery would meet the policy if the verifier skipped one check. */
  #forgeries(): (readonly SignedEnvelope[])[][] {
    const [liar = "", victim = "", third = liar] = this.names;
    const own = [statement(liar, "affirm", 1)];
    return [
      [own, own],
      [own, [statement(victim, "affirm", 1, liar)]],
      [own, [statement(victim, "affirm", 1, victim, { name: "another", sha256: "1".repeat(64) })]],
      [own, [statement(victim, "affirm", 1)], [statement(third, "affirm", 2), statement(third, "affirm", 1)]],
    ];
  }

  heard({ asOf: { index }, stands, needed }: Pick<Explanation, "asOf" | "stands" | "needed">): void {
    const text = JSON.stringify([stands, needed]);
    const earlier = this.#byIndex.get(index) ?? text;
    if (earlier !== text)
      throw new Violation("oneVerdict", `as of entry ${index}: ${earlier}, and also ${text}`);
    this.#byIndex.set(index, text);
    this.verdicts += 1;
    for (const stand of stands) {
      const wrong = this.#wrongIn(stand, index);
      if (wrong !== undefined)
        throw new Violation("oneVerdict", `as of entry ${index}, ${stand.by} ${stand.stands}, but ${wrong}`);
    }
    const count = stands.filter((stand) => stand.stands === "affirms").length;
    if (needed !== Math.max(0, atLeast - count))
      throw new Violation(
        "oneVerdict",
        `as of entry ${index}, ${count} of ${atLeast} affirm, but ${needed} more are needed`,
      );
  }

  #wrongIn({ by, stands, id = "" }: Stand, index: number): string | undefined {
    if (stands === "contradicts") return by === this.names[0] ? undefined : "it is honest";
    const stored = [...this.of(by).values()].filter(
      ({ storedAt = Number.POSITIVE_INFINITY }) => storedAt <= index,
    );
    const shown = this.of(by).get(id);
    if (stands === "silent") return stored.length === 0 ? undefined : "it has signed";
    if (shown === undefined) return "it never signed that";
    if (stored.some((other) => other !== shown && other.number >= shown.number))
      return "it has signed a later one, or another one";
    if (stands === "revoked") return shown.mayBeRevoked ? undefined : "it never revoked that";
    if ((shown.revokedAt ?? Number.POSITIVE_INFINITY) <= index) return "it has revoked that";
    return (stands === "affirms") === (shown.verdict === "affirm") ? undefined : "it said the opposite";
  }
}

export function* attest(process: HolderProcess, statements: Statements): Coroutine {
  const { name } = process;
  const [liar, victim = ""] = statements.names;
  process.doing = "attests";
  const earlier = [...statements.of(name).values()].slice(-3);
  const own = statements.sign(name, process.chance(0.7) ? "affirm" : "deny");
  yield* send(process, own);
  if (name === liar) {
    if (process.chance(0.5))
      yield* send(process, statements.sign(name, own.verdict === "deny" ? "affirm" : "deny", own.number));
    const { key, envelope } = own.signed;
    const forged = statement(victim, "deny", 2 ** 40, `${name} as ${victim}`);
    const cut = { key, envelope: { ...envelope, payload: envelope.payload.slice(0, -8) } };
    const signed = process.chance(0.5) ? forged : cut;
    const isAccepted = yield* process.send("statements", "attest", { name: about.says, signed }, Boolean);
    if (isAccepted)
      throw new Violation("oneVerdict", `the group takes a statement of ${name} that is forged or cut off`);
  }
  if (process.chance(0.3)) {
    const id = idOf(simulatedVerifier, own.signed);
    own.mayBeRevoked = true;
    const [isRevoked, index] = yield* process.ask<boolean>("statements", "revoke", {
      id,
      reason: "a mistake",
    });
    if (isRevoked) own.revokedAt = index;
  }
  for (const again of [...earlier, own]) if (process.chance(0.3)) yield* send(process, again);
  const policy = { atLeast, of: statements.names };
  const question = { name: about.says, sha256: about.subject.sha256, policy };
  const [explanation] = yield* process.ask<Explanation>("statements", "look", question);
  statements.heard(explanation);
  statements.certify({ ...question, subject: about.subject.name });
}

function* send(process: HolderProcess, sent: SentStatement): Coroutine {
  const [{ kind }, index] = yield* process.ask<AttestAnswer>("statements", "attest", {
    name: about.says,
    signed: sent.signed,
  });
  if (kind !== "stale") sent.storedAt ??= index;
}

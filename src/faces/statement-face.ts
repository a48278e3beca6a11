/** The handle of statements: clients sign findings about a subject, and a certificate proves that enough of them did. */
import {
  contentOf,
  hashIn,
  readEnvelope,
  sign,
  type SignedEnvelope,
  type Subject,
} from "../attestation/dsse.ts";
import { type Policy, readPolicy } from "../attestation/policy.ts";
import { type About, readStatement, type Statement, statementContent } from "../attestation/verdict.ts";
import { badOption, isList, isRecord, shown } from "../core/arguments.ts";
import { MalformedError, notDone, QuorateError } from "../core/errors.ts";
import { checkedJson, type Json } from "../core/json.ts";
import { decodeText } from "../core/text.ts";
import { nodeVerifier } from "../platform/cryptography.ts";
import type { AttestAnswer, Explanation } from "../state/statements.ts";
import { hasUnknownOutcome } from "./call.ts";
import type { GroupClient } from "./group-client.ts";
import {
  writeChecker,
  type Call,
  callChecks,
  checkCall,
  checkName,
  checkRead,
  type Checks,
  checkWhole,
  optional,
  type ReadCall,
} from "./options.ts";
import { fetchFile, sendNumbered } from "./signed-calls.ts";
import { type Details, TableClient } from "./table-client.ts";

/** Options of `affirm` and `deny`. There is no `requestId`: a later statement replaces an earlier one. */
export interface StatementOptions extends Omit<Call, "requestId"> {
  /** Reports, logs and the like. Only their names and hashes are kept. */
  readonly evidence?: readonly Subject[] | undefined;
  /** Default: never. */
  readonly expiresInMs?: number | undefined;
}

/** The result of `certify`. */
export type Certification =
  | { readonly kind: "certified"; readonly certificate: Uint8Array }
  | ({ readonly kind: "missing" } & Explanation);

/**
 * Signed statements about subjects that are identified by hash, made by `statements()`. A policy is an object, or text like `2
 * of ann, bob, cyd`.
 */
export interface StatementFace {
  /** Signs an affirmation with this client's key. It replaces this name's earlier statement on the same subject and `says`. */
  affirm(about: About, options?: StatementOptions): Promise<{ readonly id: string }>;
  deny(about: About, reason: string, options?: StatementOptions): Promise<{ readonly id: string }>;
  /** Stores a statement that another program has signed in this client's name: see `docs/certificates.md`. */
  add(signed: SignedEnvelope, call?: Call): Promise<AttestAnswer>;
  /** Permanently revokes a statement of this client. Resolves to false if it is not this name's current one. */
  revoke(id: string, reason: string, call?: Call): Promise<boolean>;
  /** The status of each name in the policy, and what is missing to meet it. */
  explain(about: About, policy: Policy | string, call?: ReadCall): Promise<Explanation>;
  /** A certificate as of one index of the log, signed by the agent that answers. With PBFT, merge those of several agents. */
  certify(about: About, policy: Policy | string, call?: ReadCall): Promise<Certification>;
  /**
   * Registers this client's key (`connect({ signingKey })`) for its name, replacing an earlier one. From then on, only this key
   * can sign for the name.
   */
  addKey(call?: Call): Promise<void>;
  /** The public keys of the agents and the registered ones of clients, for `verifyCertificate`. */
  keys(call?: ReadCall): Promise<Uint8Array>;
}

const { requestId: _, ...waitChecks } = callChecks;
const checkOptions = writeChecker("a statement", "{ expiresInMs: 86_400_000 }", {
  ...waitChecks,
  evidence: (evidence = []) => {
    if (isList(evidence)) return evidence.map(checkSubject);
    throw badOption(`evidence is ${shown(evidence)}.`, "Give a list of { name, sha256 }.");
  },
  expiresInMs: optional((ms) => checkWhole("expiresInMs", ms, 1, 2 ** 47)),
} satisfies Checks<StatementOptions>);

export function statementFace(client: GroupClient, machine: string): StatementFace {
  const table = new TableClient(client, machine, { of: "statement" });
  /** Statements expire by logged time, so we first send a command that advances it. */
  const question = async (about: About, policy: unknown, call: ReadCall | undefined) => {
    const { subject, says } = checkAbout(about);
    const read = checkRead(call);
    const details: Details = {
      name: says,
      subject: subject.name,
      sha256: subject.sha256,
      policy: checkPolicy(policy),
    };
    if (read.at !== "local") await table.commandToRead("look", {}, read);
    return [details, read] as const;
  };
  return {
    affirm: async (about, options) => attest(table, about, { verdict: "affirm" }, options),
    deny: async (about, reason, options) =>
      attest(table, about, { verdict: "deny", reason: checkReason(reason) }, options),
    add: async (signed, call) => {
      if (!isRecord(signed))
        throw badOption(`The statement is ${shown(signed)}.`, "Give a signed statement.");
      const { says } = asOption("The statement", () =>
        readStatement(contentOf(readEnvelope(checkedJson(signed.envelope)))),
      );
      return table.change("attest", says, { signed: checkedJson(signed) }, checkCall(call));
    },
    revoke: async (id, reason, call) => {
      const argument = { id: asOption("The id", () => hashIn(id)), reason: checkReason(reason) };
      return (await table.command<boolean>("revoke", argument, checkCall(call))).answer;
    },
    explain: async (about, policy, call) => table.ask("explain", ...(await question(about, policy, call))),
    certify: async (about, policy, call) => {
      const found = await fetchFile<Explanation>(table, ...(await question(about, policy, call)));
      return "none" in found
        ? { kind: "missing", ...found.none }
        : { kind: "certified", certificate: found.bytes };
    },
    addKey: async (call) => {
      if (!client.hasOwnKey)
        throw badOption(
          "This client has no stored key.",
          "Give connect a signingKey; `quorate attest key` makes one.",
        );
      const { signer, proposer: by } = client;
      const subject = { name: by, sha256: nodeVerifier(new Map()).hash([signer.publicKey]).toHex() };
      await table.command(
        "addKey",
        { signed: sign({ subject, type: "key", predicate: { by, number: 0 } }, signer) },
        checkCall(call),
      );
    },
    keys: async (call) => {
      const { bytes } = (await fetchFile(table, {}, checkRead(call))) as { readonly bytes: Uint8Array };
      const { agents } = JSON.parse(decodeText(bytes)) as {
        agents: { id: string; publicKey: string | null }[];
      };
      const unknown = agents.filter(({ publicKey }) => publicKey === null).map(({ id }) => id);
      if (unknown.length === 0) return bytes;
      throw notDone(
        "NOT_READY",
        `The agent has never met ${unknown.join(", ")}, so it has no key of it.`,
        "Start all members once.",
      );
    },
  };
}

async function attest(
  table: TableClient,
  about: About,
  said: Pick<Statement, "verdict" | "reason">,
  options?: StatementOptions,
): Promise<{ readonly id: string }> {
  const { client } = table;
  const { evidence, expiresInMs, ...wait } = checkOptions(options);
  const expiry = expiresInMs !== undefined && { expiresAtMs: Date.now() + expiresInMs };
  const statement = { ...checkAbout(about), ...said, evidence, ...expiry };
  const { id } = await sendNumbered<{ readonly kind: string; readonly id: string }>(
    client,
    (number) => statementContent(statement, client.proposer, number),
    async (signed) =>
      (
        await table.commandWithClaim<AttestAnswer>(
          "attest",
          { name: statement.says, signed },
          { ...wait, requestId: "" },
        )
      ).answer,
  ).catch((error: unknown) => {
    if (!hasUnknownOutcome(error)) throw error;
    // A statement takes no request id.
    const hint = "It may have been stored. Call it again: a later statement replaces an earlier one.";
    throw new QuorateError(error.code, error.message, { outcome: "unknown", hint, cause: error });
  });
  return { id };
}

/** Throws `BAD_OPTION`. */
export function checkPolicy(policy: unknown): Policy {
  return asOption("The policy", () => readPolicy(checkedJson(policy)));
}

function checkAbout(about: unknown): About {
  const { subject, says } = Object(about) as Partial<About>;
  return { subject: checkSubject(subject), says: checkName("statement", says) };
}

function checkSubject(subject: unknown): Subject {
  const { name, sha256 } = Object(subject) as { readonly name?: Json; readonly sha256?: Json };
  return { name: checkName("subject", name), sha256: asOption("The subject", () => hashIn(sha256)) };
}

export function checkReason(reason: unknown): string {
  if (typeof reason === "string") return reason;
  throw badOption(`The reason is ${shown(reason)}.`, "Give a text.");
}

function asOption<T>(what: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof MalformedError)
      throw badOption(`${what} can't be used: ${error.message}.`, "See docs/guides/proof.md.");
    throw error;
  }
}

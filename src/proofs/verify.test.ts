/**
 * Goal: the verifier follows `docs/certificates.md`, also if an agent lies. Method: we hold all keys, and sign records that
 * differ from a correct one in one place.
 */
import { describe, expect, it } from "vitest";
import { newSigner, nodeVerifier } from "../../test/support/signers.ts";
import { type JsonObject, sha256Of, sign } from "../attestation/dsse.ts";
import { toBase64Url } from "../core/byte-text.ts";
import { encodeCommand, encodeText, limits, MalformedError, term } from "../core/index.ts";
import type { Json } from "../core/json.ts";
import { certify, encodeCertificate } from "../pbft/certificate.ts";
import { cluster, group, MessageFactory } from "../pbft/test-messages.ts";
import { encodeCommandEnvelope } from "../state/envelope.ts";
import { outcomeFor } from "../state/motions.ts";
import { encodeProposal } from "../state/proposals.ts";
import { encodeProofFile } from "./proof-file.ts";
import { encodeSigners } from "./roster.ts";
import { mergeCertificates, verifierWith, type VerifyOptions } from "./verify.ts";

const signers = { agent: newSigner(), ann: newSigner(), bob: newSigner() };
type Client = "ann" | "bob";

const bytesOf = (value: unknown): Uint8Array => encodeText(JSON.stringify(value));
const hashOf = (text: string): string => sha256Of(nodeVerifier, encodeText(text));
const keyOf = (name: keyof typeof signers): string => toBase64Url(signers[name].publicKey);
const invalid = (why: string) => ({ kind: "invalid", why: expect.stringContaining(why) as string });

const agent = { id: "a", publicKey: keyOf("agent") };
const trusted = { cluster: "0".repeat(32), mechanism: "raft", agents: [agent] };
const keysWith = (changes: object) => ({ keys: bytesOf({ ...trusted, ...changes }) });
const verify = (bytes: Uint8Array, options: Partial<VerifyOptions> = {}) =>
  verifierWith(nodeVerifier)(bytes, { ...keysWith({}), ...options });

function sealed(type: string, sha256: string, fields: JsonObject): Uint8Array {
  const predicate = { cluster: trusted.cluster, group: "main", ...fields };
  return bytesOf(sign({ subject: { name: "it", sha256 }, type, predicate }, signers.agent).envelope);
}

function signed(type: string, sha256: string, by: Client, fields: JsonObject): Json {
  const predicate = { by, number: 1, ...fields };
  return sign({ subject: { name: "it", sha256 }, type, predicate }, signers[by]);
}

const word = (...all: Json[]) => ({ signed: all });
const thing = hashOf("thing");
const affirms = (by: Client, changes: JsonObject = {}, type = "statement"): Json =>
  signed(type, thing, by, { says: "safe", verdict: "affirm", ...changes });
const [ann, bob] = [affirms("ann"), affirms("bob")];
const asOf = { index: 9, timeMs: 100 };
const certified = { says: "safe", policy: { atLeast: 1, of: ["ann"] }, asOf, statements: [word(ann)] };
const statements = (changes: JsonObject = {}) => sealed("statements", thing, { ...certified, ...changes });

describe("a certificate of statements", () => {
  it.each<[string, Json, string]>([
    ["is revoked", { ...word(ann), revoked: "" }, "still needs 1 of ann"],
    ["expires at that time", word(affirms("ann", { expiresAtMs: 100 })), "still needs 1 of ann"],
    ["has a text as its expiry", word(affirms("ann", { expiresAtMs: "never" })), "not a whole number"],
    ["has a negative number", word(affirms("ann", { number: -1 })), "not a whole number"],
    ["has half a number", word(affirms("ann", { number: 0.5 })), "not a whole number"],
    ["has a number as its name", word(affirms("ann", { by: 1 })), "by is not a text"],
    ["has an unknown verdict", word(affirms("ann", { verdict: "maybe" })), "neither affirm nor deny"],
    ["was signed as a ballot", word(affirms("ann", {}, "ballot")), "no statement"],
    ["has nothing signed", word(), "about something else"],
    ["has a text for a list", { signed: "no" }, "not a list"],
    ["is a list", [], "not an object"],
    ["is null", null, "not an object"],
    ["is a text", "ann", "not an object"],
    ["is contradicted by another name", word(bob, ann), "accuses bob"],
  ])("S47, S48: is invalid if its word %s", (_, only, why) => {
    expect(verify(statements({ statements: [only] }))).toEqual(invalid(why));
  });

  it("S47: is invalid if one key signs for two names", () => {
    const both = [word(ann), word(affirms("ann", { by: "bob" }))];
    expect(verify(statements({ statements: both }))).toEqual(invalid("one key for two names"));
    const clients = { bob: [keyOf("ann")] };
    expect(verify(statements(), keysWith({ clients }))).toEqual(invalid("of ann is not signed"));
  });

  it("says whom the verifier still has to trust", () => {
    const always = ["that what they affirmed is true", "that none was revoked or has expired since"];
    const honest = "that a told the truth about the log";
    const vouched = "that the keys of ann are theirs: only the agents say so";
    const unproven = statements({ statements: [{ ...word(ann), unprovenAt: 3 }] });
    expect(verify(statements())).toHaveProperty("notProven", [...always, vouched, honest]);
    expect(verify(unproven)).toHaveProperty("notProven.2", expect.stringContaining("identity of ann"));
    const known = keysWith({ clients: { ann: [keyOf("ann")] } });
    expect(verify(unproven, known)).toHaveProperty("notProven", [...always, honest]);
  });

  it("is not blamed for the keys of another cluster, or for keys that can't be read", () => {
    const others = { cluster: "1".repeat(32), agents: [{ id: "a", publicKey: keyOf("bob") }] };
    expect(verify(statements(), keysWith(others))).toEqual(invalid("another cluster than the keys"));
    expect(verify(statements(), { keys: encodeText("{") })).toEqual(invalid("the file of keys can't be"));
  });

  it("has no end if its statements have none", () => {
    expect(verify(statements())).not.toHaveProperty("untilMs");
  });

  it("ends with the verifier's own policy, also for a name that its policy leaves out", () => {
    const both = statements({ statements: [word(ann), word(affirms("bob", { expiresAtMs: 200 }))] });
    expect(verify(both)).not.toHaveProperty("untilMs");
    expect(verify(both, { policy: "bob" })).toMatchObject({ kind: "valid", untilMs: 200 });
  });

  it("is compared with what the verifier expects", () => {
    expect(verify(statements(), { sha256: thing.toUpperCase(), says: "safe" }).kind).toBe("valid");
    expect(verify(statements(), { sha256: hashOf("other") })).toEqual(invalid("another thing"));
    expect(verify(statements(), { says: "fast" })).toEqual(invalid("say something else"));
  });
});

describe("a receipt", () => {
  const args = JSON.stringify({ sha256: thing });
  const approval = (by: string) => ({ by, atMs: 1, isProven: true });
  const run = { arguments: args, runner: { name: "cyd", isProven: true }, finishedAtMs: 2 };
  const approved = { approvers: ["ann", "bob"], needed: 1, approvals: [approval("ann")] };
  const receipt = (fields: JsonObject) => sealed("receipt", hashOf(args), { ...run, ...fields });

  it.each<[string, JsonObject]>([
    ["one approval of two", { needed: 2 }],
    ["one approval twice", { needed: 2, approvals: [approval("ann"), approval("ann")] }],
    ["no approval, even if it says that none was needed", { needed: 0, approvals: [] }],
  ])("is invalid with %s", (_, changes) => {
    expect(verify(receipt({ ...approved, ...changes }))).toEqual(invalid("fewer approvals"));
  });

  it("meets a policy only by statements, never by approvals", () => {
    expect(verify(receipt(approved), { sha256: hashOf(args) }).kind).toBe("valid");
    expect(verify(receipt(approved), { policy: "ann" })).toEqual(invalid("certifies no statements"));
    const verdict = verify(receipt({ certified }), { policy: "ann", sha256: thing });
    expect(verdict).toMatchObject({ kind: "valid", certified: { says: "safe" } });
  });

  it("S50: with statements is valid for a command that names their hash, and no other", () => {
    const of = (...command: string[]) => {
      const text = JSON.stringify(command);
      return verify(sealed("receipt", hashOf(text), { ...run, arguments: text, certified }));
    };
    expect(of("deploy", `sha256:${thing.toUpperCase()}`, thing).kind).toBe("valid");
    expect(of("deploy", thing, hashOf("other"))).toEqual(invalid("one such hash"));
    expect(of("deploy")).toEqual(invalid("one such hash"));
  });
});

describe("the record of a motion", () => {
  const about = { choices: ["yes", "no"], rule: "majority" } as const;
  const voters = [["ann", 1] as const];
  const asked = { question: "?", about, voters, quorum: 1, vetoes: [], sealed: false };
  const motion = JSON.stringify({ name: "m", ...asked });
  const votes = (choice: string, type = "ballot") =>
    signed(type, hashOf(motion), "ann", { ballot: { choice } });
  const record = (all: Json[], ballot: { choice: string } | { abstain: true }) => {
    const outcome = outcomeFor(asked, [{ voter: "ann", ballot }]);
    return verify(sealed("motion", hashOf(motion), { motion, ballots: [word(...all)], outcome }));
  };

  it("S48: names the voters that contradict themselves, and no others", () => {
    expect(record([votes("yes")], { choice: "yes" })).toHaveProperty("contradicting", []);
    expect(record([votes("yes"), votes("no")], { abstain: true })).toHaveProperty("contradicting", ["ann"]);
  });

  it("S47: is invalid with a ballot that was signed as something else, or names no choice of the motion", () => {
    expect(record([votes("yes", "statement")], { choice: "yes" })).toEqual(invalid("something else"));
    expect(record([votes("maybe")], { choice: "maybe" })).toEqual(invalid("does not fit"));
  });
});

describe("any certificate", () => {
  const certificate = statements();
  const agents = (count: number) =>
    Array.from({ length: count }, (_, at) => ({ ...agent, id: `agent${at}` }));

  it("needs one key of Raft or Paxos, and otherwise those of a third of the agents", () => {
    const by = (mechanism?: string) =>
      verify(certificate, keysWith({ mechanism, agents: agents(limits.votersMax) }));
    expect([by("raft").kind, by("paxos").kind]).toEqual(["valid", "valid"]);
    expect(by()).toEqual(invalid("signatures of 3 of these agents, and has 1"));
  });

  it.each<[object, string]>([
    [{ agents: [] }, "names no members"],
    [{ agents: "a" }, "names no members"],
    [{ agents: agents(limits.votersMax + 1) }, `more than ${limits.votersMax} members`],
    [{ agents: [agent, agent] }, "a member twice"],
    [{ agents: [null] }, "has no name"],
    [{ agents: [{ id: "a" }] }, "no key of a"],
    [{ agents: [{ id: "a", publicKey: "AAAA" }] }, "the key of a is invalid"],
    [{ cluster: "00" }, "32 hexadecimal digits"],
    [{ cluster: [trusted.cluster] }, "32 hexadecimal digits"],
  ])("is invalid with a damaged file of keys (%#)", (changes, why) => {
    expect(verify(certificate, keysWith(changes))).toEqual(invalid(why));
  });

  it("is invalid if it is too large, or of an unknown type", () => {
    expect(verify(new Uint8Array(limits.certificateBytesMax + 1))).toEqual(invalid("more than"));
    expect(verify(sealed("statement", thing, certified))).toEqual(invalid("of the type statement"));
  });

  it("can't be merged from nothing", () => {
    expect(() => mergeCertificates([])).toThrow(MalformedError);
  });
});

describe("the certificate of a decision", () => {
  const factory = new MessageFactory(4);
  const cryptography = factory.secrets.of(factory.names[0]!);
  const roster = { cluster, group, members: factory.secrets.members };
  const verifyDecision = (bytes: Uint8Array, options: Partial<VerifyOptions> = {}) =>
    verifierWith(() => cryptography)(bytes, { keys: encodeSigners(roster), ...options });

  function decided(machine: string, kind: "command" | "openSession" = "command", places = [0, 1, 3]) {
    const command = machine === "" ? encodeProposal([1, 2]) : Uint8Array.of(0, 0, 0);
    const payload = encodeCommandEnvelope({ proposer: "ann", machine, requestId: "r", command });
    const commands = encodeCommand({ kind, session: 1, sequence: 1, unsettled: 1 }, payload);
    const requests = [{ ...factory.request(0, ""), commands }];
    const decision = factory.decision(1, { view: term(1), time: 1, setsClock: false, requests }, places);
    const proof = encodeCertificate(certify(cryptography, decision, 0, 0));
    return encodeProofFile({ kind: "certificate", roster, proof }, {});
  }

  it.each<[string, Uint8Array, object]>([
    ["several values", decided(""), { value: [1, 2], requestId: "r" }],
    ["a machine's command", decided("map"), { machine: "map", value: { machine: "map", command: "AAAA" } }],
    ["no value for a session, whatever its bytes", decided("", "openSession"), { value: null }],
  ])("shows %s", (_, bytes, shown) => {
    expect(verifyDecision(bytes)).toMatchObject({ kind: "valid", of: "decision", ...shown });
  });

  it("is invalid without a quorum or a proof, and for another cluster", () => {
    expect(verifyDecision(decided("", "command", [0, 1]))).toEqual(invalid("signatures of 3"));
    expect(verifyDecision(bytesOf({ kind: "certificate", format: 1 }))).toEqual(invalid("has no proof"));
    const keys = encodeSigners({ ...roster, cluster: cluster.with(0, 1) });
    expect(verifyDecision(decided(""), { keys })).toEqual(invalid("it is of cluster 0000"));
    expect(verifyDecision(decided(""), { keys: bytesOf(null) })).toEqual(invalid("no JSON object"));
  });

  it.each([{ sha256: thing }, { says: "safe" }, { policy: "ann" }])("does not meet %o", (expected) => {
    expect(verifyDecision(decided(""), expected)).toEqual(invalid("certifies a decision"));
  });
});

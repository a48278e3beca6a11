/**
 * Goal: a certificate says what clients signed and a group recorded, and no changed one verifies. Method: real groups in this process and
 * real signatures. To play an agent that lies, we sign changed records with a key that the verifier trusts.
 */
import { describe, expect, onTestFinished, test } from "vitest";

import {
  type StatementContent,
  contentOf,
  type JsonObject,
  readEnvelope,
  sign,
  type SignedEnvelope,
} from "../attestation/dsse.ts";
import { wordOf } from "../attestation/numbered.ts";
import { statementContent } from "../attestation/verdict.ts";
import { verifyCertificate as verifyInBrowser } from "../browser/index.ts";
import { toBase64Url } from "../core/byte-text.ts";
import { decodeJson, encodeJson, type Json } from "../core/json.ts";
import { gates, motions, statements } from "../faces/state-kinds.ts";
import { NothingDone } from "../faces/gates/gate-hold.ts";
import { verifyCertificate } from "../agent/proofs/certificate.ts";
import { MemoryNetwork } from "../net/memory-network.ts";
import { newSigner, type Signer } from "../platform/cryptography.ts";
import { mergeCertificates } from "../proofs/verify.ts";
import { ballotContent } from "../state/signed-ballots.ts";
import { createConsensus } from "./create-consensus.ts";

const about = { subject: { name: "app.tgz", sha256: "ab".repeat(32) }, says: "clean" };
const policy = "2 of ann, bob, cyd";

async function group(mechanism: "raft" | "pbft" = "raft") {
  const state = { statements: statements(), gates: gates(), motions: motions() };
  const first = createConsensus(mechanism, "ann", ["bob", "cyd", "bot"], {
    network: new MemoryNetwork(),
    state,
  });
  const handles = [first, first.peer("bob"), first.peer("cyd"), first.peer("bot")] as const;
  onTestFinished(async () => {
    await Promise.all(handles.map(async (handle) => handle.close()));
  });
  const [{ state: ann }, { state: bob }, { state: cyd }, { state: bot }] = handles;
  const certificate = async (of = bot, at?: "local"): Promise<Uint8Array> =>
    ((await of.statements.certify(about, policy, { at })) as { certificate: Uint8Array }).certificate;
  return { log: first, ann, bob, cyd, bot, certificate, keys: await ann.statements.keys() };
}

function signed(by: string, number: number, signer: Signer, more: object = {}): SignedEnvelope {
  return sign(statementContent({ ...about, verdict: "affirm", evidence: [], ...more }, by, number), signer);
}

/** What the verifier says of a record that a trusted agent has changed. */
function forged(
  bytes: Uint8Array,
  keys: Uint8Array,
  change: (content: StatementContent) => Partial<StatementContent>,
  clients: Json = {},
): string {
  const liar = newSigner();
  const content = contentOf(readEnvelope(decodeJson(bytes)));
  const trusted = {
    ...(decodeJson(keys) as JsonObject),
    agents: [{ id: "liar", publicKey: toBase64Url(liar.publicKey) }],
    clients,
  };
  const verdict = verifyCertificate(encodeJson(sign({ ...content, ...change(content) }, liar).envelope), {
    keys: encodeJson(trusted),
  });
  return verdict.kind === "valid" ? "valid" : verdict.why;
}

const setting =
  (fields: JsonObject) =>
  ({ predicate }: StatementContent) => ({ predicate: { ...predicate, ...fields } });

describe("statements", () => {
  test("S49: are certified once they meet a policy, denials included, and verify in Node and in browsers", async () => {
    const { ann, bob, cyd, bot, certificate, keys } = await group();
    await ann.statements.affirm(about, { evidence: [about.subject], expiresInMs: 3_600_000 });
    await cyd.statements.deny(about, "a trojan");
    await bot.statements.affirm(about);
    await bob.statements.affirm({ ...about, says: "cleaner" });
    const missing = {
      kind: "missing",
      from: ["bob", "cyd"],
      needed: 1,
      because: "still needs 1 of bob, cyd",
    };
    expect(await bot.statements.certify(about, policy)).toMatchObject(missing);
    await bob.statements.affirm({ ...about, subject: { name: "renamed", sha256: "AB".repeat(32) } });
    const bytes = await certificate();
    const verdict = verifyCertificate(bytes, { keys, policy, says: "clean", sha256: about.subject.sha256 });
    const stands = [
      { stands: "affirms", evidence: [about.subject] },
      { stands: "affirms" },
      { stands: "denies", reason: "a trojan" },
    ];
    expect(verdict).toMatchObject({
      kind: "valid",
      of: "statements",
      signers: ["bot"],
      stands,
      untilMs: expect.any(Number) as number,
    });
    expect(verifyInBrowser(bytes, { keys, policy })).toEqual(verdict);
    for (const other of [
      { policy: "ann, cyd" },
      { says: "safe" },
      { subject: about.subject },
      { sha256: "cd".repeat(32) },
      { keys: (await group()).keys },
    ])
      expect(verifyCertificate(bytes, { keys, ...other }).kind).toBe("invalid");
    // A program that expects a decision must not take this for one.
    expect(verifyCertificate(bytes, { members: keys }).kind).toBe("invalid");
    for (const length of [0, 50, bytes.length - 4])
      expect(verifyCertificate(bytes.slice(0, length), { keys }).kind).toBe("invalid");
  });

  test("S48: stay revoked, whatever is sent again; a certificate from before holds as of its entry", async () => {
    const { ann, bob, certificate, keys } = await group();
    const key = newSigner();
    const [first, second] = [signed("ann", 1, key), signed("ann", 2, key)];
    await ann.statements.add(first);
    const { id } = (await ann.statements.add(second)) as { id: string };
    await bob.statements.affirm(about);
    const before = await certificate();
    expect([await bob.statements.revoke(id, "not mine"), await ann.statements.revoke(id, "wrong")]).toEqual([
      false,
      true,
    ]);
    expect([await ann.statements.add(second), await ann.statements.add(first)]).toMatchObject([
      { kind: "revoked" },
      { kind: "stale" },
    ]);
    expect(await ann.statements.explain(about, "ann")).toMatchObject({
      needed: 1,
      stands: [{ stands: "revoked", reason: "wrong" }],
    });
    expect(verifyCertificate(before, { keys })).toHaveProperty(
      "notProven.1",
      "that none was revoked or has expired since",
    );
  });

  test("S48: count as neither if two have one number, until a later one", async () => {
    const { ann } = await group();
    const key = newSigner();
    for (const verdict of ["affirm", "affirm"])
      expect(await ann.statements.add(signed("ann", 2 ** 52, key, { verdict }))).toMatchObject({
        kind: "stored",
      });
    await ann.statements.add(signed("ann", 2 ** 52, key, { verdict: "deny" }));
    expect(await ann.statements.explain(about, "ann")).toMatchObject({ stands: [{ stands: "contradicts" }] });
    // This client's clock is behind that number.
    await ann.statements.affirm(about);
    expect(await ann.statements.explain(about, "ann")).toMatchObject({ needed: 0 });
  });

  test("S49: expire by logged time", async () => {
    const { ann } = await group();
    await ann.statements.add(signed("ann", 1, newSigner(), { expiresAtMs: Date.now() - 60_000 }));
    expect(await ann.statements.explain(about, "ann")).toMatchObject({
      needed: 1,
      stands: [{ stands: "expired" }],
    });
  });

  test("pitfall 76: S47: count once for each key, and once for each name with two keys", async () => {
    const { ann, bob } = await group();
    const key = newSigner();
    await ann.statements.add(signed("ann", 1, key));
    await ann.statements.add(signed("ann", 2, newSigner()));
    await expect(bob.statements.add(signed("bob", 1, key))).rejects.toThrow("belongs to another name");
    await expect(bob.statements.add(signed("cyd", 1, newSigner()))).rejects.toThrow("another name than bob");
    await expect(
      bob.statements.add(signed("bob", 1, newSigner(), { reason: "x".repeat(20_000) })),
    ).rejects.toThrow("characters");
    expect(await ann.statements.explain(about, policy)).toMatchObject({ needed: 1 });
  });

  test("S47: can't be made up, doubled or turned by an agent that lies", async () => {
    const { ann, bob, certificate, keys } = await group();
    const [hers, his] = [newSigner(), newSigner()];
    const [a, b] = [signed("ann", 1, hers), signed("bob", 1, his)];
    await Promise.all([ann.statements.add(a), bob.statements.add(b)]);
    const bytes = await certificate();
    const known = { ann: [a.key], bob: [b.key] };
    const having = (...words: SignedEnvelope[][]) =>
      setting({ statements: words.map((each) => ({ signed: each })) });
    expect(forged(bytes, keys, having([a], [b]), known)).toBe("valid");
    const lies = [
      [having([a]), "still needs"],
      [having([a], [a]), "a name twice"],
      [having([a], [signed("bob", 1, hers)]), "one key for two names"],
      [having([a], [signed("bob", 1, newSigner())]), "not signed with a key of that name"],
      [having([a], [{ ...b, key: a.key }]), "has not signed"],
      [having([a], [signed("bob", 1, his, { says: "dirty" })]), "about something else"],
      [having([a], [signed("bob", 1, his, { verdict: "deny" })]), "still needs"],
      [having([a], [b, signed("bob", 2, his)]), "don't contradict"],
      [having([a], [b, b]), "don't contradict"],
      [() => ({ subject: { name: "app.tgz", sha256: "cd".repeat(32) } }), "about something else"],
      [setting({ cluster: "1".repeat(32) }), "another cluster"],
    ] as const;
    for (const [change, why] of lies) expect(forged(bytes, keys, change, known)).toContain(why);
  });

  test("of a PBFT group need the signatures of two of four agents", async () => {
    const { ann, bob, cyd, certificate, keys } = await group("pbft");
    await Promise.all([ann, bob].map(async (each) => each.statements.affirm(about)));
    const one = await certificate(ann);
    await cyd.statements.keys();
    const why = "it needs the signatures of 2 of these agents, and has 1";
    expect(verifyCertificate(mergeCertificates([one, one]), { keys })).toEqual({ kind: "invalid", why });
    const both = mergeCertificates([one, await certificate(cyd, "local")]);
    expect(verifyCertificate(both, { keys })).toMatchObject({ kind: "valid", signers: ["ann", "cyd"] });
  });

  test('are the state of createConsensus("attestation")', async () => {
    await using a = createConsensus("attestation", "a", ["b", "c"], { network: new MemoryNetwork() });
    await a.state.statements.affirm(about);
    expect(await a.state.statements.certify(about, { atLeast: 1, of: ["a"] })).toMatchObject({
      kind: "certified",
    });
    await expect(a.state.statements.certify(about, "2 of a")).rejects.toMatchObject({ code: "BAD_OPTION" });
  });
});

describe("a gate", () => {
  test("gives a receipt of who approved which arguments, and runs on those although the caller changes its object", async () => {
    const { ann, bot, keys } = await group();
    const args = { cents: 4200, to: "zoë" };
    const ran = bot.gates.once("refund:1", args, ({ cents }) => ({ paid: cents }), {
      approvers: ["ann", "bob"],
      needed: 1,
    });
    args.cents = 999_999;
    for await (const { name } of ann.gates.watch())
      if (await ann.gates.approve(name, { to: "zoë", cents: 4200 })) break;
    await ran;
    const bytes = await ann.gates.receipt("refund:1");
    const verdict = verifyCertificate(bytes, { keys });
    const approvals = [{ by: "ann", isProven: false }];
    expect(verdict).toMatchObject({
      of: "receipt",
      args: { cents: 4200 },
      approvals,
      ranBy: "bot",
      result: { paid: 4200 },
    });
    expect(verdict).toHaveProperty("notProven.1", expect.stringContaining("the identity of ann, bot"));
    expect(forged(bytes, keys, setting({ arguments: '{"cents":1}' }))).toContain("another hash");
    expect(forged(bytes, keys, setting({ approvals: [] }))).toContain("fewer approvals");
    expect(forged(bytes, keys, setting({ approvers: ["bob"] }))).toContain("was not asked");
    await bot.gates.once("plain", null, () => {});
    await expect(ann.gates.receipt("plain")).rejects.toThrow("ran without approvals");
    await expect(ann.gates.receipt("none")).rejects.toThrow("has not run");
  });

  test.each(["before", "after"])(
    "S44: keeps a refusal through a certified run of arguments that were corrected %s the rule",
    async (when) => {
      const { ann, bot } = await group();
      const release = async (to: string) =>
        bot.gates.once(
          "release",
          { sha256: about.subject.sha256, to },
          () => {
            if (to === "testers") throw new NothingDone();
          },
          { whenAsked: "return" },
        );
      await ann.gates.setRule({ gates: "release", approvers: ["ann", "bob"], needed: 2 });
      await release("all");
      await ann.gates.refuse("release", "too early");
      if (when === "before") await release("testers");
      await ann.gates.setRule({ gates: "release", says: "clean", policy: "ann" });
      await ann.statements.affirm(about);
      await expect(release("testers")).rejects.toThrow(NothingDone);
      expect(await release("all")).toMatchObject({ kind: "refused" });
      await ann.gates.setRule({ gates: "release", approvers: ["ann", "bob"], needed: 1 });
      expect(await release("testers"), "the first rule counts no more").toMatchObject({ needed: 1 });
    },
  );

  test("S50: that wants a certificate runs only while others affirm the hash in its arguments", async () => {
    const { log, ann, bob, cyd, bot, keys } = await group();
    // Anybody could have said this in her name.
    await ann.statements.affirm(about);
    await bot.gates.once("release:no", { sha256: about.subject.sha256 }, () => {}, {
      approvers: ["bob"],
      whenAsked: "return",
    });
    await bob.gates.refuse("release:no", "never");
    await ann.gates.setRule({ gates: "release:*", says: "clean", policy: "2 of ann, bob, cyd, bot" });
    const args = { sha256: about.subject.sha256 };
    const release = async (run: () => string) =>
      bot.gates.once("release:1", args, run, { whenAsked: "return" });
    const early = (): never => {
      throw new NothingDone();
    };
    await expect(bot.gates.once("release:1", { version: 1 }, early)).rejects.toThrow("sha256");
    expect(await release(early)).toMatchObject({ kind: "asked", needed: 2, statements: /^still needs 2 of/ });
    // The log must not show it as entered.
    const entered: boolean[] = [];
    for await (const { names, applied } of log.history()) if (names[0] === "release:1") entered.push(applied);
    expect(new Set(entered)).toEqual(new Set([false]));
    await Promise.all([bot, ann].map(async (each) => each.statements.affirm(about)));
    expect(await release(early)).toMatchObject({ kind: "asked", needed: 1 });
    const { id } = await bob.statements.affirm(about);
    await expect(release(early)).rejects.toThrow(NothingDone);
    await bob.statements.revoke(id, "too early");
    expect(await release(early)).toMatchObject({ kind: "asked" });
    const waiting = bot.gates.once("release:1", args, () => "out");
    await cyd.statements.affirm(about);
    expect(await waiting).toMatchObject({ kind: "ran" });
    await expect(bot.gates.once("release:no", args, early)).rejects.toThrow("never");
    await expect(bot.gates.once("release:2", args, early, { approvers: ["bob"] })).rejects.toThrow(
      "can't have approvers",
    );
    const verdict = verifyCertificate(await ann.gates.receipt("release:1"), {
      keys,
      ...args,
      says: "clean",
      policy: "ann, cyd",
    });
    expect(verdict).toMatchObject({ of: "receipt", result: "out", certified: { says: "clean" } });
  });

  test("shows a denial in its receipt, also that of its caller", async () => {
    const { ann, bot, keys } = await group();
    await ann.gates.setRule({ gates: "release:*", says: "clean", policy: "1 of ann, bot" });
    await ann.statements.affirm(about);
    await bot.statements.deny(about, "a trojan");
    const args = { sha256: about.subject.sha256 };
    await bot.gates.once("release:1", args, () => "out");
    expect(verifyCertificate(await ann.gates.receipt("release:1"), { keys, ...args })).toMatchObject({
      certified: { stands: [{ stands: "affirms" }, { by: "bot", stands: "denies", reason: "a trojan" }] },
    });
  });
});

describe("a motion with signed ballots", () => {
  const motion = { question: "Merge?", choices: ["yes", "no"], voters: ["ann", "bob", "cyd"], signed: true };

  test("has a record, which an agent that lies can shorten but not change", async () => {
    const { ann, bob, keys } = await group();
    await ann.motions.open("merge", motion);
    await ann.motions.cast("merge", { choice: "no" });
    await expect(ann.motions.record("merge")).rejects.toThrow("is still open");
    await ann.motions.cast("merge", { choice: "yes" }, { reason: "fixed" });
    await bob.motions.cast("merge", { choice: "yes" });
    const bytes = await bob.motions.record("merge");
    const ballots = [{ voter: "ann", ballot: { choice: "yes" }, reason: "fixed" }, { voter: "bob" }];
    expect(verifyCertificate(bytes, { keys })).toMatchObject({
      of: "motion",
      ballots,
      outcome: { choice: "yes" },
    });
    expect(verifyCertificate(bytes, { keys })).toHaveProperty(
      "notProven.0",
      "that no ballot was left out, and no later one",
    );
    expect(forged(bytes, keys, setting({ outcome: { kind: "chosen", choice: "no" } }))).toContain(
      "another outcome",
    );
    const stranger = ({ subject, predicate }: StatementContent) => {
      const own = wordOf(
        sign(ballotContent(subject, { voter: "eve", ballot: { choice: "no" } }, 1), newSigner()),
      );
      return { predicate: { ...predicate, ballots: [own] } };
    };
    expect(forged(bytes, keys, stranger)).toContain("does not fit");

    // The same question again is another motion.
    await ann.motions.forget("merge");
    await ann.motions.open("merge", motion);
    await ann.motions.close("merge");
    const earlier = contentOf(readEnvelope(decodeJson(bytes))).predicate["ballots"]!;
    expect(forged(await ann.motions.record("merge"), keys, setting({ ballots: earlier }))).toContain(
      "about something else",
    );
  });
});

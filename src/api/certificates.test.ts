/**
 * Goal: a certificate and the members' keys suffice to prove what was decided. Method: groups in this process, and
 * certificates with every part changed.
 */
import { isDeepStrictEqual } from "node:util";
import { afterEach, describe, expect, test } from "vitest";
import { verifyCertificate } from "../agent/proofs/certificate.ts";
import { type CertificateVerdict } from "../proofs/decisions.ts";
import type { QuorateError } from "../core/errors.ts";
import { MemoryNetwork } from "../net/memory-network.ts";
import { createConsensus } from "./create-consensus.ts";
import type { PbftLog } from "../faces/types.ts";

const groups: PbftLog[] = [];

function found(ids: readonly string[]): PbftLog {
  const [self = "", ...peers] = ids;
  const group = createConsensus("pbft", self, peers, { network: new MemoryNetwork() });
  groups.push(group);
  return group;
}

afterEach(async () => {
  for (const group of groups.splice(0)) await group.close();
});

function changed(certificate: Uint8Array, change: (value: Record<string, unknown>) => void): Uint8Array {
  const value = JSON.parse(Buffer.from(certificate).toString()) as Record<string, unknown>;
  change(value);
  return Buffer.from(JSON.stringify(value));
}

describe("the certificate of a decision", () => {
  test("proves what was decided and who signed it, given the members' keys", async () => {
    const group = found(["a", "b", "c", "d"]);
    const decision = group.submit({ pay: "bob", cents: 5 });
    const certificate = await decision.certificate();
    const members = group.roster();
    const verdict = verifyCertificate(certificate, { members });
    expect(verdict).toMatchObject({
      kind: "valid",
      value: { pay: "bob", cents: 5 },
      requestId: decision.id,
      proves: "noConflict",
      group: group.name,
    });
    expect(verdict.kind === "valid" && verdict.signers.length).toBeGreaterThanOrEqual(3);
    const expecting = { members, says: "approved" };
    expect(verifyCertificate(certificate, expecting).kind).toBe("invalid");
    expect(verifyCertificate(certificate, { members, group: "other" } as never)).toMatchObject({
      kind: "invalid",
    });
    expect(verifyCertificate(await group.certificateOf(decision.id), { members })).toMatchObject({
      value: { pay: "bob", cents: 5 },
    });
  });

  test("is separate for each command of a batch", async () => {
    const group = found(["a", "b", "c", "d"]);
    const decisions = Array.from({ length: 40 }, (_, at) => group.submit(at));
    const members = group.roster();
    const certificates = await Promise.all(decisions.map(async (decision) => decision.certificate()));
    const values = certificates.map((certificate) => {
      const verdict = verifyCertificate(certificate, { members });
      return verdict.kind === "valid" ? verdict.value : verdict.why;
    });
    expect(values).toEqual(decisions.map((_, at) => at));
  });

  test("of a repeated call is that of the first", async () => {
    const group = found(["a", "b", "c", "d"]);
    const first = await group.submit("yes", { requestId: "one" }).certificate();
    expect(await group.submit("yes", { requestId: "one" }).certificate()).toEqual(first);
    expect(await group.certificateOf("one")).toEqual(first);
  });

  test("is no longer waited for after an abort, but the proposal goes on", async () => {
    const decision = found(["a", "b", "c", "d"]).submit("yes");
    const leaving = new AbortController();
    const certificate = decision.certificate({ signal: leaving.signal });
    leaving.abort();
    await expect(certificate).rejects.toMatchObject({ code: "ABORTED", outcome: "unknown" });
    expect(decision.state).not.toBe("decided");
    expect(await decision.result()).toBe("yes");
  });

  test("is invalid if any part is changed, and the verdict says why", async () => {
    const [group, others] = [found(["a", "b", "c", "d"]), found(["a", "b", "c", "d"])];
    const certificate = await group.submit("yes").certificate();
    const members = group.roster();
    const why = (bytes: Uint8Array, by = members): string => {
      const verdict = verifyCertificate(bytes, { members: by });
      return verdict.kind === "invalid" ? verdict.why : "";
    };
    expect(why(certificate, others.roster())).toContain("another key for a");
    expect(why(Buffer.from("{"))).toContain("not JSON");
    expect(why(changed(certificate, (value) => (value["group"] = "other")))).toContain("signatures of 3");
    expect(why(changed(certificate, (value) => (value["format"] = 2)))).toContain("format 2");
    expect(why(changed(certificate, (value) => (value["kind"] = "evidence")))).toContain("certificate");
    const alone = changed(
      certificate,
      (value) => (value["members"] = (value["members"] as unknown[]).slice(0, 1)),
    );
    expect(why(alone)).toContain("a group of a");
  });

  test("with any bit of the proof changed, it proves the same or nothing", async () => {
    const group = found(["a", "b", "c", "d"]);
    const certificate = await group.submit("yes").certificate();
    const members = group.roster();
    const truth = verifyCertificate(certificate, { members });
    const { proof: text } = JSON.parse(Buffer.from(certificate).toString()) as { proof: string };
    const proof = Buffer.from(text, "base64url");
    const said: CertificateVerdict[] = [];
    let refused = 0;
    for (let at = 0; at < proof.length; at += 5) {
      const bent = Buffer.from(proof);
      bent[at]! ^= 1;
      const bytes = changed(certificate, (value) => (value["proof"] = bent.toString("base64url")));
      const verdict = verifyCertificate(bytes, { members });
      // The verifier computes the digest of the command's request itself, so a change there has no effect.
      if (verdict.kind === "valid") said.push(verdict);
      else refused += 1;
    }
    expect(refused).toBeGreaterThan(proof.length / 10);
    expect(said.filter((verdict) => !isDeepStrictEqual(verdict, truth))).toEqual([]);
  });

  test("does not exist for undecided entries, or for entries that are no proposals", async () => {
    const group = found(["a", "b", "c", "d"]);
    await group.propose(1);
    const failure = async (of: string | number): Promise<QuorateError> =>
      group.certificateOf(of, { timeoutMs: 300 }).then(
        () => {
          throw new Error("there is one");
        },
        (error: unknown) => error as QuorateError,
      );
    expect(await failure("nothing")).toMatchObject({ code: "BAD_OPTION" });
    expect(await failure(1)).toMatchObject({
      code: "BAD_OPTION",
      message: expect.stringContaining("own") as string,
    });
    const late = await failure(1000);
    expect(late).toMatchObject({ code: "TIMEOUT", outcome: "notDone" });
    expect(late.message).toContain("1000");
  });
});

test("correct members cause no evidence", async () => {
  const group = found(["a", "b", "c", "d"]);
  await group.propose(1);
  expect(group.evidence()).toEqual([]);
});

/** Goal: evidence convinces everyone who knows the keys, and only liars are accused. Method: members that lie. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, describe, expect, test } from "vitest";
import type { AgentId, GroupName, Sequence, Term } from "../../core/ids.ts";
import { encodeEvidence, type UniqueStatementKind, type SignedStatement } from "../../pbft/evidence.ts";
import { statement } from "../../pbft/statements.ts";
import { newSigner, nodeVerifier } from "../../platform/cryptography.ts";
import { encodeEvidenceFile, readEvidence, verifyEvidence } from "./evidence.ts";
import { evidenceFilesIn, keepEvidence } from "../../files/evidence-folder.ts";
import { encodeProofFile } from "../../proofs/proof-file.ts";
import { GroupProofs } from "./group-proofs.ts";
import { verificationContext, encodeSigners, rosterOf } from "../../proofs/roster.ts";

const cluster = new Uint8Array(16).fill(7);
const signers = new Map(["a", "b", "c", "d"].map((id) => [id, newSigner()] as const));
const keys = new Map([...signers].map(([id, { publicKey }]) => [id, publicKey]));
const roster = rosterOf(cluster, "main" as GroupName, keys);
const members = encodeSigners(roster);
const view = 3 as Term;

function word(
  by: string,
  said: UniqueStatementKind,
  fill: number,
  sequence = 41 as Sequence,
): SignedStatement {
  const digest = new Uint8Array(32).fill(fill);
  const bytes = statement(verificationContext(nodeVerifier, roster).group, said, view, sequence, digest);
  return { sequence, digest, signature: signers.get(by)!.sign(bytes) };
}

function twice(
  said: UniqueStatementKind,
  statements: readonly [SignedStatement, SignedStatement],
): Uint8Array {
  return encodeEvidence({ kind: "twoWords", place: 1, said, view, statements });
}

const folders: string[] = [];
afterEach(() => {
  for (const folder of folders.splice(0)) rmSync(folder, { recursive: true });
});

describe("evidence", () => {
  test("against a primary that gave one number to two batches names the member and both statements", () => {
    const words = [word("b", "prePrepare", 1), word("b", "prePrepare", 2)] as const;
    const bytes = encodeEvidenceFile(roster, twice("prePrepare", words));
    expect(verifyEvidence(bytes, { members })).toEqual({
      kind: "valid",
      accused: "b",
      group: "main",
      did: "was the primary of view 3, and gave number 41 to two different batches",
      said: ['"Number 41 in view 3 is 010101010101…"', '"Number 41 in view 3 is 020202020202…"'],
    });
  });

  test.each<UniqueStatementKind>(["request", "prepare", "commit", "viewChange", "newView"])(
    "of a second %s is valid, and describes it",
    (said) => {
      const bytes = encodeEvidenceFile(roster, twice(said, [word("b", said, 1), word("b", said, 2)]));
      expect(verifyEvidence(bytes, { members })).toMatchObject({ kind: "valid", accused: "b" });
      expect(readEvidence(bytes).said).toHaveLength(2);
    },
  );

  test("is invalid for a repeated statement, and for statements that another member signed", () => {
    const same = [word("b", "commit", 1), word("b", "commit", 1)] as const;
    const foreign = [word("b", "commit", 1), word("c", "commit", 2)] as const;
    for (const words of [same, foreign]) {
      const bytes = encodeEvidenceFile(roster, twice("commit", words));
      expect(verifyEvidence(bytes, { members })).toMatchObject({ kind: "invalid" });
    }
  });

  test("may begin with a byte order mark, and so may the file of keys", () => {
    const marked = (bytes: Uint8Array) => Uint8Array.from([0xef, 0xbb, 0xbf, ...bytes]);
    const bytes = encodeEvidenceFile(
      roster,
      twice("commit", [word("b", "commit", 1), word("b", "commit", 2)]),
    );
    expect(verifyEvidence(marked(bytes), { members: marked(members) })).toMatchObject({ kind: "valid" });
  });

  test("is checked with the given keys, and not with those in the file", () => {
    const strangers = rosterOf(
      cluster,
      "main" as GroupName,
      new Map([...keys.keys()].map((id) => [id, newSigner().publicKey])),
    );
    const bytes = encodeEvidenceFile(
      strangers,
      twice("commit", [word("b", "commit", 1), word("b", "commit", 2)]),
    );
    expect(verifyEvidence(bytes, { members })).toEqual({
      kind: "invalid",
      why: "it has another key for a than the members given",
    });
  });

  test("is stored once for each member that lied, and the first one is kept", () => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-evidence-"));
    folders.push(folder);
    const proofs = new GroupProofs(roster);
    const words = [word("b", "commit", 1), word("b", "commit", 2)] as const;
    const first = proofs.lied("b" as AgentId, twice("commit", words));
    const path = keepEvidence(folder, "main", first);
    expect(keepEvidence(folder, "main", { ...first, bytes: new Uint8Array(3) })).toBe(path);
    expect(evidenceFilesIn(folder)).toEqual([path]);
    expect(verifyEvidence(readFileSync(path), { members })).toMatchObject({ kind: "valid" });
    expect(proofs.evidence).toEqual([first]);
  });

  test("is stored for both members if the names of group and member join to the same text", () => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-evidence-"));
    folders.push(folder);
    const keep = (group: string, accused: string): string => {
      const bytes = encodeProofFile({ kind: "evidence", roster, proof: new Uint8Array(1) }, { accused });
      return keepEvidence(folder, group, { accused, bytes });
    };
    const paths = [keep("a-b", "c"), keep("a", "b-c")];
    expect([keep("a-b", "c"), keep("a", "b-c")]).toEqual(paths);
    expect(paths).toEqual(["a-b-c.json", "a+b-c.json"].map((name) => join(folder, "evidence", name)));
    expect(evidenceFilesIn(folder)).toHaveLength(2);
  });
});

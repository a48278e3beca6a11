/**
 * Goal: implementations in other languages sign and verify the same bytes. Method: `test/vectors/pbft-statements.txt`
 * has a group and one signed statement of each kind, made with public test keys. `UPDATE_VECTORS=1 npx vitest run
 * src/net/pbft-statements.test.ts` rewrites it, which invalidates all earlier signatures.
 */
import { createHash, createPrivateKey, createPublicKey, sign, verify } from "node:crypto";
import { writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import * as fc from "fast-check";
import { afterAll, describe, expect, test } from "vitest";
import { concatBytes, type AgentId, type GroupName } from "../core/index.ts";
import { groupDigest, statement, statementKinds, type StatementKind } from "../pbft/statements.ts";
import { hex, preface, readVectors } from "./test-vector.ts";

const file = fileURLToPath(new URL("../../test/vectors/pbft-statements.txt", import.meta.url));
const updates = process.env["UPDATE_VECTORS"] === "1";

const hash = (parts: readonly Uint8Array[]): Uint8Array =>
  new Uint8Array(createHash("sha256").update(concatBytes(parts)).digest());

/** DER prefix of an Ed25519 key; 32 bytes follow. */
const pkcs8 = Buffer.from("302e020100300506032b657004220420", "hex");
const keys = [1, 2, 3, 4].map((place) => {
  const secret = new Uint8Array(32).fill(place);
  const key = createPrivateKey({ key: Buffer.concat([pkcs8, secret]), format: "der", type: "pkcs8" });
  const publicKey = new Uint8Array(
    createPublicKey(key).export({ type: "spki", format: "der" }).subarray(-32),
  );
  return { id: `agent_${place}` as AgentId, secret, key, publicKey };
});

const cluster = Uint8Array.from({ length: 16 }, (_, at) => at * 17);
const group = groupDigest({ hash }, cluster, "main" as GroupName, keys);
const digest = hash([new Uint8Array()]);
const kinds = Object.keys(statementKinds) as StatementKind[];
const made = kinds.map((kind) => {
  const signed = statement(group, kind, 3, 41, digest);
  return { kind, signed, signature: new Uint8Array(sign(undefined, signed, keys[0]!.key)) };
});

if (updates) {
  const what = [
    "What members of a pbft group sign: 96 bytes, as `src/pbft/statements.ts` has them, and the signature of agent_1.",
    "All are of view 3 and number 41, with the SHA-256 of nothing.",
  ].join("\n");
  const members = keys.map(
    ({ id, secret, publicKey }) => `# ${id}\n${hex(secret)}  secret key\n${hex(publicKey)}  public key`,
  );
  const named = `# group main of these four, in cluster ${hex(cluster)}\n${hex(group)}  its digest`;
  const statements = made.map(
    ({ kind, signed, signature }) => `# ${kind}\n${hex(signed)}  signed\n${hex(signature)}  signature`,
  );
  writeFileSync(file, `${preface(what)}\n${[...members, named, ...statements].join("\n\n")}\n`);
}

const golden = readVectors(file);

describe("what is signed", () => {
  test("identifies the group by its cluster, its name, and its members with their keys", () => {
    for (const { id, secret, publicKey } of keys)
      expect(golden.get(id)).toEqual([secret, publicKey].map(hex));
    expect(golden.get(`group main of these four, in cluster ${hex(cluster)}`)).toEqual([hex(group)]);
    const others = [
      groupDigest({ hash }, cluster.toReversed(), "main" as GroupName, keys),
      groupDigest({ hash }, cluster, "other" as GroupName, keys),
      groupDigest({ hash }, cluster, "main" as GroupName, keys.slice(1)),
      groupDigest({ hash }, cluster, "main" as GroupName, [
        { ...keys[0]!, publicKey: keys[1]!.publicKey },
        ...keys.slice(1),
      ]),
    ];
    expect(new Set([group, ...others].map(hex)).size).toBe(5);
  });

  test.each(made)("$kind", ({ kind, signed, signature }) => {
    expect(golden.get(kind)).toEqual([signed, signature].map(hex));
    expect(verify(undefined, signed, createPublicKey(keys[0]!.key), signature)).toBe(true);
  });

  test("B9: differs if kind, group, view, number or digest differ", async () => {
    const number = fc.oneof(fc.integer({ min: 0, max: 3 }), fc.maxSafeNat());
    const bytes = fc.uint8Array({ minLength: 32, maxLength: 32 });
    const parts = fc.tuple(bytes, fc.constantFrom(...kinds), number, number, bytes);
    await fc.assert(
      fc.property(parts, parts, fc.nat({ max: 31 }), (one, other, mixed) => {
        // Some fields may be equal by chance.
        const second = one.map((part, at) => ((mixed >> at) & 1 ? part : other[at])) as typeof one;
        const isSame = one.every((part, at) => String(part) === String(second[at]));
        expect(hex(statement(...one)) === hex(statement(...second))).toBe(isSame);
      }),
    );
  });
});

afterAll(() => {
  expect(
    updates,
    "the vectors were written anew: look at the difference, then run without UPDATE_VECTORS",
  ).toBe(false);
});

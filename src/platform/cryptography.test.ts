import { createPrivateKey, createPublicKey, generateKeyPairSync, sign } from "node:crypto";
import { ed25519 } from "@noble/curves/ed25519.js";
import { sha512 } from "@noble/hashes/sha2.js";
import { describe, expect, test } from "vitest";
import type { AgentId } from "../core/ids.ts";
import { browserCryptography, browserVerifier } from "../browser/cryptography.ts";
import { nodeCryptography, nodeVerifier, rawPublicKey } from "./cryptography.ts";

/** The seed of RFC 8032, section 7.1, test 1, and a random one. */
const secrets = [
  Buffer.from("9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60", "hex"),
  generateKeyPairSync("ed25519").privateKey.export({ type: "pkcs8", format: "der" }).subarray(-32),
];
const derPrefix = Buffer.from("302e020100300506032b657004220420", "hex");
const self = "a" as AgentId;
const message = new Uint8Array(96).map((_, at) => at);

// Forged keys and signatures, made with knowledge of the curve.
const { Point } = ed25519;
const { scalar, pointBytes: own } = ed25519.utils.getExtendedPublicKey(secrets[0]!);
const nonce = 123_456_789n;
const ofOrder8 = Point.fromHex("c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a");
const fieldOrder = 2n ** 255n - 19n;

const littleEndian = (bytes: Uint8Array): bigint =>
  bytes.reduceRight((sum, byte) => sum * 256n + BigInt(byte), 0n);
const bytesOf = (number: bigint): Uint8Array =>
  Uint8Array.from({ length: 32 }, (_, at) => Number((number >> BigInt(8 * at)) & 255n));
const withS = (signature: Uint8Array, s: bigint): Uint8Array =>
  Uint8Array.of(...signature.subarray(0, 32), ...bytesOf(s));

/** A signature with a valid S for any R. */
function signed(key: Uint8Array, r: InstanceType<typeof Point>, ofR = nonce): Uint8Array {
  const start = r.toBytes();
  const challenge = littleEndian(sha512(Uint8Array.of(...start, ...key, ...message)));
  return Uint8Array.of(...start, ...bytesOf((ofR + challenge * scalar) % Point.Fn.ORDER));
}

/** All encodings of points of small order, including those with a y that is too large, and with a sign for an x of 0. */
const smallKeys = [
  0n,
  1n,
  fieldOrder - 1n,
  littleEndian(ofOrder8.toBytes()),
  fieldOrder - littleEndian(ofOrder8.toBytes()),
  fieldOrder,
  fieldOrder + 1n,
].flatMap((y) => [bytesOf(y), bytesOf(y + 2n ** 255n)]);

/** The verdicts of Node's implementation and of the portable one. */
function judged(key: Uint8Array, signature: Uint8Array): [boolean, boolean] {
  const keys = new Map([[self, key]]);
  return [
    nodeVerifier(keys).verify(self, message, signature),
    browserVerifier(keys).verify(self, message, signature),
  ];
}

describe("cryptography of Node, and the portable one", () => {
  test.each(secrets.map((secret) => ({ secret })))("agree on every signature and hash", ({ secret }) => {
    const key = createPrivateKey({ key: Buffer.concat([derPrefix, secret]), format: "der", type: "pkcs8" });
    const publicKey = rawPublicKey(createPublicKey(key));
    const signer = { publicKey, sign: (bytes: Uint8Array) => new Uint8Array(sign(undefined, bytes, key)) };
    const keys = new Map([[self, publicKey]]);
    const platform = nodeCryptography(signer, keys);
    const browser = browserCryptography(secret, keys);
    const signature = platform.sign(message);
    expect(browser.sign(message)).toEqual(signature);
    expect(browser.hash([message, signature])).toEqual(platform.hash([message, signature]));
    for (const each of [platform, browser]) {
      expect(each.verify(self, message, signature)).toBe(true);
      expect(each.verify(self, signature, signature)).toBe(false);
      expect(each.verify("b" as AgentId, message, signature)).toBe(false);
    }
  });

  test("know the published signature of an empty message", () => {
    const cryptography = browserCryptography(secrets[0]!, new Map());
    expect(Buffer.from(cryptography.sign(new Uint8Array(0))).toString("hex")).toBe(
      "e5564300c360ac729086e2cc806e828a84877f1eb8e5d974d873e065224901555fb8821590a33bacc61e39701cf9b46bd25bf5f0595bbe24655141438e7a100b",
    );
  });

  test("pitfall 68: B18: agree on crafted signatures, so that a Byzantine member can't split the group", () => {
    const honest = ed25519.sign(message, secrets[0]!);
    const order = Point.Fn.ORDER;
    const r = Point.BASE.multiply(nonce);
    const cases: [name: string, key: Uint8Array, signature: Uint8Array, right: boolean][] = [
      ["an honest one", own, honest, true],
      ["one by the same key that was put together by hand", own, signed(own, r), true],
      ["R has a part of small order", own, signed(own, r.add(ofOrder8)), false],
      ["R is of small order", own, signed(own, ofOrder8, 0n), false],
      [
        "S is not below the group's order",
        own,
        withS(honest, littleEndian(honest.subarray(32)) + order),
        false,
      ],
      ["S has all bits set", own, withS(honest, 2n ** 256n - 1n), false],
      [
        "R is not a valid encoding of a point",
        own,
        Uint8Array.from(honest, (byte, at) => (at < 32 ? 255 : byte)),
        false,
      ],
      ["nothing but zeros", own, new Uint8Array(64), false],
      ["too short", own, honest.subarray(1), false],
      ["too long", own, Uint8Array.of(...honest, 0), false],
      ["empty", own, new Uint8Array(0), false],
      ["the key is no point", new Uint8Array(32).fill(2), honest, false],
      ["the key is too short", own.subarray(1), honest, false],
    ];
    for (const [name, key, signature, right] of cases)
      expect([name, ...judged(key, signature)]).toEqual([name, right, right]);
  });

  test("pitfall 68: B18: reject keys of small order, for which anybody can sign", () => {
    for (let s = 1n; s <= 50n; s++) {
      // Without a secret key: at least one in eight is valid.
      const signature = Uint8Array.of(...Point.BASE.multiply(s).toBytes(), ...bytesOf(s));
      for (const key of smallKeys) {
        expect([Buffer.from(key).toString("hex"), ...judged(key, signature)]).toEqual([
          expect.anything(),
          false,
          false,
        ]);
      }
    }
  });

  test("agree on keys with a component of small order, which matters for some messages only", () => {
    const mixed = Point.fromBytes(own).add(ofOrder8).toBytes();
    const verdicts = Array.from({ length: 40 }, (_, at) =>
      judged(mixed, signed(mixed, Point.BASE.multiply(nonce + BigInt(at)), nonce + BigInt(at))),
    );
    for (const [platform, browser] of verdicts) expect(browser).toBe(platform);
    expect(new Set(verdicts.flat())).toEqual(new Set([true, false]));
  });
});

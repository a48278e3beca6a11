/**
 * Ed25519 and SHA-256 in JavaScript, for browsers and other platforms without `node:crypto`. Where that exists, use it:
 * it is about 15 times as fast.
 */
import { ed25519 } from "@noble/curves/ed25519.js";
import { bytesToNumberLE, concatBytes } from "@noble/curves/utils.js";
import { sha256, sha512 } from "@noble/hashes/sha2.js";
import { equalBytes, isSigningKey, signatureBytes, type AgentId, type Cryptography } from "../core/index.ts";
import { type Verify, verifierWith } from "../proofs/verify.ts";

const { Point } = ed25519;

/** Hashes, and verifies signatures of the members. `keys` are their public keys, 32 bytes each. */
export function browserVerifier(
  keys: ReadonlyMap<AgentId, Uint8Array>,
): Pick<Cryptography, "hash" | "verify"> {
  return {
    hash: (parts) => {
      const hash = sha256.create();
      for (const part of parts) hash.update(part);
      return hash.digest();
    },
    verify: (signer, message, signature) => {
      const key = keys.get(signer);
      return key !== undefined && isSigningKey(key) && isSigned(key, message, signature);
    },
  };
}

/**
 * Verifies without multiplying by the cofactor, as {@link isSigningKey} requires. The library's own check does
 * multiply, and so accepts more.
 */
function isSigned(key: Uint8Array, message: Uint8Array, signature: Uint8Array): boolean {
  if (signature.length !== signatureBytes) return false;
  const r = signature.subarray(0, 32);
  const s = bytesToNumberLE(signature.subarray(32));
  if (!Point.Fn.isValid(s)) return false;
  const challenge = Point.Fn.create(bytesToNumberLE(sha512(concatBytes(r, key, message))));
  try {
    const signer = Point.fromBytes(key);
    return equalBytes(Point.BASE.multiplyUnsafe(s).subtract(signer.multiplyUnsafe(challenge)).toBytes(), r);
  } catch {
    // The key is not a point on the curve.
    return false;
  }
}

/** Like {@link browserVerifier}, and signs with a member's secret key of 32 bytes. */
export function browserCryptography(
  secretKey: Uint8Array,
  keys: ReadonlyMap<AgentId, Uint8Array>,
): Cryptography {
  return { ...browserVerifier(keys), sign: (message) => ed25519.sign(message, secretKey) };
}

/** Checks a certificate with public keys alone, as `verifyCertificate` of `quorate` does. */
export const verifyCertificate: Verify = verifierWith(browserVerifier);

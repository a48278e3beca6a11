/** Ed25519 and SHA-256 from Node, for mechanisms with Byzantine members. */
import { createHash, createPublicKey, generateKeyPairSync, sign, verify, type KeyObject } from "node:crypto";
import { isSigningKey, type Cryptography, type RunningHash } from "../core/cryptography.ts";
import type { AgentId } from "../core/ids.ts";

/** Signs with a member's private key without exposing it. */
export interface Signer {
  /** Ed25519, 32 bytes. */
  readonly publicKey: Uint8Array;
  /** 64 bytes. */
  sign(message: Uint8Array): Uint8Array;
}

/** Signs with a member's own key, and verifies with the keys of all members. */
export function nodeCryptography(signer: Signer, keys: ReadonlyMap<AgentId, Uint8Array>): Cryptography {
  return { ...nodeVerifier(keys), sign: (message) => signer.sign(message) };
}

/** Verifies members' signatures. Needs no private key. */
export function nodeVerifier(keys: ReadonlyMap<AgentId, Uint8Array>): Pick<Cryptography, "hash" | "verify"> {
  const known = new Map(
    [...keys].filter(([, key]) => isSigningKey(key)).map(([id, key]) => [id, publicKeyFrom(key)]),
  );
  return {
    hash: (parts) => {
      const hash = createHash("sha256");
      for (const part of parts) hash.update(part);
      return new Uint8Array(hash.digest());
    },
    verify: (id, message, signature) => {
      const key = known.get(id);
      return key !== undefined && verify(undefined, message, key, signature);
    },
  };
}

/** SHA-256 of data that arrives in parts. */
export function newHash(): RunningHash {
  const hash = createHash("sha256");
  return {
    add: (part) => void hash.update(part),
    finish: () => new Uint8Array(hash.digest()),
  };
}

/** A new key that is lost when the process ends. */
export function newSigner(): Signer {
  return signerOf(generateKeyPairSync("ed25519").privateKey);
}

/** Signs with an Ed25519 key. */
export function signerOf(privateKey: KeyObject): Signer {
  return {
    publicKey: rawPublicKey(createPublicKey(privateKey)),
    sign: (message) => new Uint8Array(sign(undefined, message, privateKey)),
  };
}

/** The raw key is the last 32 bytes of the standard encoding. */
export function rawPublicKey(key: KeyObject): Uint8Array {
  return new Uint8Array(key.export({ type: "spki", format: "der" }).subarray(-32));
}

function publicKeyFrom(raw: Uint8Array): KeyObject {
  const x = Buffer.from(raw).toString("base64url");
  return createPublicKey({ key: { kty: "OKP", crv: "Ed25519", x }, format: "jwk" });
}

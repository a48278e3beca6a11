/**
 * Hashes and signatures for simulated groups. They are cheap and deterministic, and good enough because no liar here looks for collisions. As
 * with real keys, a liar can only sign for itself.
 */
import { concatBytes, equalBytes } from "../../core/bytes.ts";
import { digestBytes, signatureBytes, type Cryptography, type VerifierOf } from "../../core/cryptography.ts";
import type { AgentId } from "../../core/ids.ts";
import type { PbftMember } from "../../pbft/options.ts";
import { emptyHash, hashBytes, hashRange } from "../../state/hash.ts";

const partBytes = 16;

export class SimulatedKeys {
  readonly members: readonly PbftMember[];
  readonly #places: ReadonlyMap<AgentId, number>;

  constructor(names: readonly AgentId[]) {
    this.#places = new Map(names.map((name, place) => [name, place]));
    this.members = names.map((id, place) => ({ id, publicKey: new Uint8Array(32).fill(place + 1) }));
  }

  /** The member can verify all signatures and create its own. */
  of(self: AgentId): Cryptography {
    return {
      hash: cheapHash,
      sign: (message) => this.#sign(self, message),
      verify: (signer, message, signature) => equalBytes(this.#sign(signer, message), signature),
    };
  }

  #sign(signer: AgentId, message: Uint8Array): Uint8Array {
    return spread(message, (this.#places.get(signer) ?? -1) + 1, signatureBytes);
  }
}

export function cheapHash(parts: readonly Uint8Array[]): Uint8Array {
  return spread(concatBytes(parts), 0, digestBytes);
}

/** Repeats one hash to fill the length. */
function spread(bytes: Uint8Array, secret: number, byteLength: number): Uint8Array {
  const result = new Uint8Array(byteLength);
  const hash = emptyHash();
  hashRange(bytes, 0, bytes.length, hash, secret);
  const part = hashBytes(hash);
  for (let at = 0; at < byteLength; at += partBytes) result.set(part, at);
  return result;
}

/** For clients, whose signature is a hash of their key and the message. */
export const simulatedVerifier: VerifierOf = (keys) => ({
  hash: cheapHash,
  verify: (signer, message, signature) => equalBytes(cheapHash([keys.get(signer)!, message]), signature),
});

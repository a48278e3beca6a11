/** The file with which a client signs statements and ballots: an Ed25519 private key, as PEM. */
import { createPrivateKey, createPublicKey, generateKeyPairSync, sign } from "node:crypto";
import { closeSync, fsyncSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { badOption } from "../core/arguments.ts";
import { rawPublicKey, type Signer } from "../platform/cryptography.ts";

/** Throws `BAD_OPTION`. */
export function readSigningKey(path: string): Signer {
  try {
    const key = createPrivateKey(readFileSync(path));
    if (key.asymmetricKeyType !== "ed25519") throw new Error(`it is of the type ${key.asymmetricKeyType}`);
    return {
      publicKey: rawPublicKey(createPublicKey(key)),
      sign: (message) => new Uint8Array(sign(undefined, message, key)),
    };
  } catch (cause) {
    const why =
      (cause as NodeJS.ErrnoException).code === "ENOENT" ? "there is no such file" : (cause as Error).message;
    throw badOption(
      `${path} is not a signing key: ${why}.`,
      "`quorate attest key FILE` makes one, of Ed25519.",
      cause,
    );
  }
}

/** Fails if the file exists. */
export function createSigningKey(path: string): void {
  const pem = generateKeyPairSync("ed25519").privateKey.export({ type: "pkcs8", format: "pem" });
  const file = openSync(path, "wx", 0o600);
  try {
    writeFileSync(file, pem);
    fsyncSync(file);
  } catch (error) {
    // On a full disk. The next attempt would take the empty file for a damaged key.
    rmSync(path);
    throw error;
  } finally {
    closeSync(file);
  }
}

/** The file with which a client signs statements and ballots: an Ed25519 private key, as PEM. */
import { createPrivateKey, generateKeyPairSync } from "node:crypto";
import { readFileSync } from "node:fs";
import { badOption } from "../core/arguments.ts";
import { signerOf, type Signer } from "../platform/cryptography.ts";
import { createFileIfAbsent } from "./durable-file.ts";

/** Throws `BAD_OPTION`. */
export function readSigningKey(path: string): Signer {
  try {
    const key = createPrivateKey(readFileSync(path));
    if (key.asymmetricKeyType !== "ed25519") throw new Error(`it is of the type ${key.asymmetricKeyType}`);
    return signerOf(key);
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

/** Keeps a file that exists, also if another process has just created it. */
export function createSigningKey(path: string): void {
  const pem = generateKeyPairSync("ed25519").privateKey.export({ type: "pkcs8", format: "pem" });
  createFileIfAbsent(path, pem.toString(), 0o600);
}

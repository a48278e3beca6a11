/** The file with which a client signs statements and ballots: an Ed25519 private key, as PEM. */
import { createPrivateKey, generateKeyPairSync, randomBytes } from "node:crypto";
import { readFileSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { badOption } from "../core/arguments.ts";
import { signerOf, type Signer } from "../platform/cryptography.ts";
import { fileBehind, renameNew, syncFolder, writeSynced } from "./durable-file.ts";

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

/** Fails if the file exists. Renames a finished draft: otherwise a crash could leave an empty file, which looks like a damaged key. */
export function createSigningKey(path: string): void {
  const pem = generateKeyPairSync("ed25519").privateKey.export({ type: "pkcs8", format: "pem" });
  const temporary = `${fileBehind(path)}.part-${randomBytes(4).toString("hex")}`;
  try {
    writeSynced(temporary, pem.toString(), 0o600);
    renameNew(temporary, path);
  } finally {
    rmSync(temporary, { force: true });
  }
  syncFolder(dirname(path));
}

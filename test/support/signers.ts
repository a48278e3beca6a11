/** Real signatures, for tests in the pure folders. */
import { createPublicKey, verify } from "node:crypto";
import { readFileSync } from "node:fs";
import type { Json } from "../../src/core/json.ts";

export { newSigner, nodeVerifier } from "../../src/platform/cryptography.ts";

export function base64ByNode(bytes: Uint8Array): string[] {
  return [Buffer.from(bytes).toString("base64"), Buffer.from(bytes).toString("base64url")];
}

/** Whether the signature of the test vector in DSSE's `protocol.md` (secure-systems-lab/dsse, Apache-2.0) is for these bytes. */
export function isPublishedSignature(bytes: Uint8Array): boolean {
  const [x, y] = [
    46950820868899156662930047687818585632848591499744589407958293238635476079160n,
    5640078356564379163099075877009565129882514886557779369047442380624545832820n,
  ].map((coordinate) => Buffer.from(coordinate.toString(16).padStart(64, "0"), "hex").toString("base64url"));
  const key = createPublicKey({ format: "jwk", key: { kty: "EC", crv: "P-256", x: x!, y: y! } });
  const signature =
    "A3JqsQGtVsJ2O2xqrI5IcnXip5GToJ3F+FnZ+O88SjtR6rDAajabZKciJTfUiHqJPcIAriEGAHTVeCUjW2JIZA==";
  return verify("sha256", bytes, { key, dsaEncoding: "ieee-p1363" }, Buffer.from(signature, "base64"));
}

/** `test-data-npm/publish.fe1c6281.json` and its key, from in-toto/attestation-verifier (Aditya Sirish A Yelgundhalli, Apache-2.0). */
export function publishedByInToto(): { key: string; envelope: Json } {
  const key = Buffer.from("7345b83c121ea0d9ffc3b38d69958718b8435e8cb0552f889d695586693e1b89", "hex");
  const text = readFileSync(new URL("../vectors/in-toto-envelope.json", import.meta.url), "utf8");
  return { key: key.toString("base64"), envelope: JSON.parse(text) as Json };
}

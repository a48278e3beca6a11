/** Goal: other programs read our envelopes, and we read theirs. Method: published vectors, and Node as the other side. */
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { fromBase64, toBase64Url } from "../core/byte-text.ts";
import { encodeText, MalformedError } from "../core/index.ts";
import {
  base64ByNode,
  isPublishedSignature,
  newSigner,
  nodeVerifier,
  publishedByInToto,
} from "../../test/support/signers.ts";
import { contentOf, readEnvelope, readSigned, sign, signedBytes, strictJson } from "./dsse.ts";

const content = {
  subject: { name: "größe.tgz", sha256: "ab".repeat(32) },
  type: "statement",
  predicate: { n: 1 },
};

describe("DSSE", () => {
  it("signs the bytes of the vector in its specification", () => {
    const bytes = signedBytes("http://example.com/HelloWorld", encodeText("hello world"));
    expect(bytes).toEqual(encodeText("DSSEv1 29 http://example.com/HelloWorld 11 hello world"));
    expect(isPublishedSignature(bytes)).toBe(true);
    expect(signedBytes("é", encodeText("中"))).toEqual(encodeText("DSSEv1 2 é 3 中"));
  });

  it("verifies an envelope that in-toto has published, but refuses its content, which is not ours", () => {
    const { key, envelope } = publishedByInToto();
    const signed = readSigned(nodeVerifier, { key, envelope });
    expect(() => contentOf(signed.envelope)).toThrow(MalformedError);
    const payload = fromBase64("it", signed.envelope.payload).with(9, 0).toBase64();
    expect(() => readSigned(nodeVerifier, { key, envelope: { ...signed.envelope, payload } })).toThrow(
      "has not signed",
    );
  });

  it("reads and writes base64 as Node does, in both alphabets", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 300, size: "max" }), (bytes) => {
        const texts = base64ByNode(bytes);
        expect([bytes.toBase64(), toBase64Url(bytes)]).toEqual(texts);
        for (const text of texts) expect(fromBase64("it", text)).toEqual(bytes);
      }),
    );
    for (const wrong of ["a", "ab c", "a=b=", 5])
      expect(() => fromBase64("it", wrong)).toThrow(MalformedError);
  });

  it("takes another program's spelling, ignores keyid, and skips signatures of others", () => {
    const signer = newSigner();
    const statement = {
      predicate: { n: 1 },
      predicateType: "urn:quorate:v1:statement",
      subject: [{ digest: { sha512: "00", sha256: "AB".repeat(32) }, name: "größe.tgz", uri: "x:y" }],
      _type: "https://in-toto.io/Statement/v1",
    };
    const payload = encodeText(JSON.stringify(statement, undefined, 1).replace("ö", String.raw`\u00f6`));
    const payloadType = "application/vnd.in-toto+json";
    const sig = toBase64Url(signer.sign(signedBytes(payloadType, payload)));
    const envelope = {
      payloadType,
      payload: toBase64Url(payload),
      signatures: [{ sig: "AAAA" }, { keyid: "another", sig }],
    };
    const signed = readSigned(nodeVerifier, { key: signer.publicKey.toBase64(), envelope });
    expect(contentOf(signed.envelope)).toEqual(content);
    expect(signed.envelope.signatures).toHaveLength(1);
  });

  it("S47: refuses another key, another type, and any change of the payload", () => {
    const { key, envelope } = sign(content, newSigner());
    const changed = sign({ ...content, predicate: { n: 2 } }, newSigner());
    const wrong = [
      { key: changed.key, envelope },
      { key: new Uint8Array(32).toBase64(), envelope },
      { key, envelope: { ...envelope, payload: changed.envelope.payload } },
      { key, envelope: { ...envelope, payloadType: "application/json" } },
      { key, envelope: { ...envelope, signatures: [] } },
    ];
    for (const signed of wrong) expect(() => readSigned(nodeVerifier, signed)).toThrow(MalformedError);
  });

  const subject = { digest: { sha256: content.subject.sha256 } };

  it.each<[string, object, string]>([
    ["several subjects", { subject: [subject, subject] }, "subject is not a list of up to 1"],
    ["a short hash", { subject: [{ digest: { sha256: "ab" } }] }, "not 64 hexadecimal digits"],
    ["a list as a hash", { subject: [{ digest: { sha256: [content.subject.sha256] } }] }, "not 64"],
    ["another _type", { _type: "https://in-toto.io/Statement/v0.1" }, "its payload is no"],
    ["another version's predicate", { predicateType: "urn:quorate:v2:statement" }, "does not begin"],
    ["no predicateType", { predicateType: null }, "does not begin"],
  ])("refuses a statement with %s", (_, changes, why) => {
    const { envelope } = sign(content, newSigner());
    const statement = strictJson(fromBase64("it", envelope.payload)) as object;
    const payload = encodeText(JSON.stringify({ ...statement, ...changes })).toBase64();
    expect(() => contentOf(readEnvelope({ ...envelope, payload }))).toThrow(why);
  });

  it("refuses JSON with a key twice, a huge number or no end, and keeps __proto__ a field", () => {
    for (const text of [
      '{"a":1,"a":2}',
      String.raw`{"x":{"a":1,"\u0061":1}}`,
      String.raw`{"a":1,"a":"\u003a"}`,
      String.raw`{"a":"\"","a":1}`,
      "[1e999]",
      '{"a":',
      "[".repeat(9999) + "]".repeat(9999),
    ])
      expect(() => strictJson(encodeText(text))).toThrow(MalformedError);
    expect(strictJson(encodeText(JSON.stringify("\n".repeat(3e6))))).toHaveLength(3e6);
    const text = String.raw`{"__proto__":{"a":"\":"},"a":"a"}`;
    expect(JSON.stringify(strictJson(encodeText(text)))).toBe(text);
  });
});

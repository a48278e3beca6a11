/** Makes keys and certificates for agents and clients. `credentials.ts` checks them. */
import {
  createHash,
  createPrivateKey,
  KeyObject,
  randomBytes,
  webcrypto,
  X509Certificate,
} from "node:crypto";
import type { Extension } from "pkijs";
import { badOption } from "../../core/arguments.ts";
import { ipBytes } from "../../platform/address.ts";
import { dayMs } from "../../core/time-text.ts";
import type { Party } from "./credentials.ts";

/** Object identifiers, as X.509 has them (RFC 5280). */
const identifiers = {
  commonName: "2.5.4.3",
  subjectKey: "2.5.29.14",
  keyUsage: "2.5.29.15",
  hosts: "2.5.29.17",
  basicConstraints: "2.5.29.19",
  authorityKey: "2.5.29.35",
  extendedKeyUsage: "2.5.29.37",
  serverUse: "1.3.6.1.5.5.7.3.1",
  clientUse: "1.3.6.1.5.5.7.3.2",
} as const;

/** Bits from the left: the first for signatures, the sixth for those on certificates. */
const keyUsages = {
  signAnything: { valueHex: Uint8Array.of(0x80).buffer, unusedBits: 7 },
  signCertificates: { valueHex: Uint8Array.of(0x04).buffer, unusedBits: 2 },
} as const;

/** How a certificate tells a host's name from its address (RFC 5280, section 4.2.1.6). */
const hostKinds = { name: 2, address: 7 } as const;

const keyKind = { name: "ECDSA", namedCurve: "P-256" } as const;
const authorityDays = 3650;

/** What is signed. */
interface Request {
  readonly subject: string;
  /** The authority that signs; undefined: self-signed. */
  readonly issuer: X509Certificate | undefined;
  readonly endsAtMs: number;
  /** What it may be used for; undefined: to sign others. */
  readonly uses: readonly string[] | undefined;
  /** Names and IP addresses at which it answers. */
  readonly hosts: readonly string[];
  readonly publicKey: KeyObject;
  readonly signer: webcrypto.CryptoKey;
}

export class Authority {
  /** Its private key and certificate. Their holder can let anyone in. */
  readonly pem: string;
  readonly #key: webcrypto.CryptoKey;
  readonly #certificate: X509Certificate;

  private constructor(pem: string, key: webcrypto.CryptoKey, certificate: X509Certificate) {
    this.pem = pem;
    this.#key = key;
    this.#certificate = certificate;
  }

  /** A new authority, which no agent trusts yet. It is valid for ten years. */
  static async make(): Promise<Authority> {
    const keys = await webcrypto.subtle.generateKey(keyKind, true, ["sign", "verify"]);
    // With two authorities of one name it would be unclear which one has signed.
    const name = `quorate authority ${randomBytes(4).toString("hex")}`;
    const certificate = await signed({
      subject: name,
      issuer: undefined,
      endsAtMs: Date.now() + authorityDays * dayMs,
      uses: undefined,
      hosts: [],
      publicKey: KeyObject.from(keys.publicKey),
      signer: keys.privateKey,
    });
    return new Authority(
      pemOf(keys.privateKey) + certificate,
      keys.privateKey,
      new X509Certificate(certificate),
    );
  }

  /** One that was made before. Throws `BAD_OPTION`. */
  static async read(pem: string): Promise<Authority> {
    try {
      const key = createPrivateKey(pem);
      const certificate = new X509Certificate(pem);
      if (!certificate.ca || !certificate.checkPrivateKey(key))
        throw new Error("its parts are not one authority's");
      const bytes = key.export({ type: "pkcs8", format: "der" });
      return new Authority(
        pem,
        await webcrypto.subtle.importKey("pkcs8", bytes, keyKind, true, ["sign"]),
        certificate,
      );
    } catch (cause) {
      throw badOption(
        `That is not an authority: ${(cause as Error).message}.`,
        "It is the file authority.pem, which `quorate keys` made the first time.",
        cause,
      );
    }
  }

  get endsAtMs(): number {
    return Date.parse(this.#certificate.validTo);
  }

  /** The public certificate, with which others verify the ones that it has issued. */
  get certificate(): string {
    return this.#certificate.toString();
  }

  /**
   * A file for {@link Party}: its private key, its certificate, and those of this authority and of `others`, which are trusted too.
   * Expires at `endsAtMs`, or earlier with this authority. Agents look only at the name of the party, but curl and
   * browsers compare the host in the URL: an agent's certificate names this machine, the agent, and `hosts`.
   */
  async issue(
    { name, isAgent }: Party,
    endsAtMs: number,
    others: readonly string[] = [],
    hosts: readonly string[] = [],
  ): Promise<string> {
    const keys = await webcrypto.subtle.generateKey(keyKind, true, ["sign", "verify"]);
    const certificate = await signed({
      subject: name,
      issuer: this.#certificate,
      endsAtMs: Math.min(endsAtMs, this.endsAtMs),
      uses: isAgent ? [identifiers.serverUse, identifiers.clientUse] : [identifiers.clientUse],
      hosts: isAgent ? [...new Set(["localhost", "127.0.0.1", "::1", name, ...hosts])] : [],
      publicKey: KeyObject.from(keys.publicKey),
      signer: this.#key,
    });
    return [pemOf(keys.privateKey), certificate, this.certificate, ...others].join("");
  }
}

async function signed(request: Request): Promise<string> {
  const { subject, issuer, endsAtMs, signer } = request;
  // Import these libraries late: they take long to load, and few programs need them.
  const { Integer, Utf8String } = await import("asn1js");
  const { AttributeTypeAndValue, Certificate } = await import("pkijs");
  const certificate = new Certificate();
  // Version 3, counted from 0: the first one with extensions.
  certificate.version = 2;
  // The leading 1 keeps the number positive.
  certificate.serialNumber = new Integer({ valueHex: Uint8Array.from([1, ...randomBytes(15)]).buffer });
  certificate.subject.typesAndValues.push(
    new AttributeTypeAndValue({ type: identifiers.commonName, value: new Utf8String({ value: subject }) }),
  );
  certificate.issuer = issuer === undefined ? certificate.subject : Certificate.fromBER(issuer.raw).subject;
  // Some machines' clocks are behind.
  certificate.notBefore.value = new Date(Date.now() - dayMs);
  certificate.notAfter.value = new Date(endsAtMs);
  certificate.extensions = await extensionsOf(request);
  const publicKey = request.publicKey.export({ type: "spki", format: "der" });
  await certificate.subjectPublicKeyInfo.importKey(
    await webcrypto.subtle.importKey("spki", publicKey, keyKind, true, ["verify"]),
  );
  await certificate.sign(signer, "SHA-256");
  return new X509Certificate(Buffer.from(certificate.toSchema(true).toBER(false))).toString();
}

/** Strict verifiers also require the key usage and the key identifiers (RFC 5280, section 4.2.1). */
async function extensionsOf({ uses, hosts, publicKey, issuer }: Request): Promise<Extension[]> {
  const { BitString, OctetString } = await import("asn1js");
  const pki = await import("pkijs");
  const made = (
    extnID: string,
    value: { toBER(sizeOnly?: boolean): ArrayBuffer },
    critical = false,
  ): Extension => new pki.Extension({ extnID, critical, extnValue: value.toBER(false) });
  const constraints = new pki.BasicConstraints(uses === undefined ? { cA: true, pathLenConstraint: 0 } : {});
  const usage = uses === undefined ? keyUsages.signCertificates : keyUsages.signAnything;
  // Verifiers find the authority by the identifier in its certificate, and other programs compute that differently.
  const ofIssuer =
    issuer &&
    pki.Certificate.fromBER(issuer.raw).extensions?.find(({ extnID }) => extnID === identifiers.subjectKey);
  const signer = new pki.AuthorityKeyIdentifier({
    keyIdentifier:
      (ofIssuer?.parsedValue as InstanceType<typeof OctetString> | undefined) ??
      new OctetString({ valueHex: identifierOf(issuer?.publicKey ?? publicKey) }),
  });
  const extensions = [
    made(identifiers.basicConstraints, constraints.toSchema(), true),
    made(identifiers.keyUsage, new BitString(usage), true),
    made(identifiers.subjectKey, new OctetString({ valueHex: identifierOf(publicKey) })),
    made(identifiers.authorityKey, signer.toSchema()),
  ];
  if (uses !== undefined) {
    const purposes = new pki.ExtKeyUsage({ keyPurposes: [...uses] });
    extensions.push(made(identifiers.extendedKeyUsage, purposes.toSchema()));
  }
  if (hosts.length > 0) {
    const altNames = hosts.map((host) => {
      const bytes = ipBytes(host);
      if (bytes === undefined) return new pki.GeneralName({ type: hostKinds.name, value: host });
      const value = new OctetString({ valueHex: Uint8Array.from(bytes).buffer });
      return new pki.GeneralName({ type: hostKinds.address, value });
    });
    extensions.push(made(identifiers.hosts, new pki.AltName({ altNames }).toSchema()));
  }
  return extensions;
}

/** A key identifier. Any value that is unique to the key will do. */
function identifierOf(key: KeyObject): ArrayBuffer {
  const hash = createHash("sha256").update(key.export({ type: "spki", format: "der" }));
  return Uint8Array.from(hash.digest().subarray(0, 20)).buffer;
}

function pemOf(key: webcrypto.CryptoKey): string {
  return KeyObject.from(key).export({ type: "pkcs8", format: "pem" }).toString();
}

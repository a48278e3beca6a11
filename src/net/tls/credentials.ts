/**
 * The keys of an agent or client, for use between machines: one PEM file with a private key, its certificate, and the certificates of the
 * authorities that we trust. `quorate keys` makes such files; those of any other authority will do.
 */
import { constants, createPrivateKey, X509Certificate, type KeyObject } from "node:crypto";
import { lstatSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import tls, { type SecureContext, type SecureContextOptions, type TLSSocket } from "node:tls";
import { badOption } from "../../core/arguments.ts";
import type { QuorateError } from "../../core/errors.ts";
import { silentLogger, type Logger } from "../../platform/logger.ts";
import { counted } from "../../platform/numbers.ts";
import { dayMs } from "../../core/time-text.ts";

/**
 * The name in a certificate. Groups give it a role; only an agent's allows its holder to take part as that agent.
 */
export interface Party {
  readonly name: string;
  readonly isAgent: boolean;
}

/** The party of a file that has no key of its own. */
export const nobody: Party = { name: "", isAgent: false };

/** Extended key usage "TLS server": only agents have it. One without any usage may do everything. */
const serverUse = "1.3.6.1.5.5.7.3.1";
/** Extended key usage "TLS client": clients and agents need it to dial. */
const clientUse = "1.3.6.1.5.5.7.3.2";
/** The curves of ECDSA in TLS 1.3 (RFC 8446, 4.2.3), as OpenSSL calls them. */
const tlsCurves = new Set(["prime256v1", "secp384r1", "secp521r1"]);
/** We log once a day that a certificate expires, starting this many days before. */
export const warningDays = 30;

export const howToReplaceAuthority = "Replace the authority: docs/guides/several-machines.md says how.";

interface LoadedKeys {
  readonly text: string;
  readonly party: Party;
  readonly startsAtMs: number;
  readonly endsAtMs: number;
  readonly endsWithAuthority: boolean;
  /** When the next certificate in the file becomes valid, which may be a renewal. */
  readonly changesAtMs: number;
  /** Why agents refuse the certificate on any day. */
  readonly flaw: QuorateError | undefined;
  readonly widest: string | undefined;
  readonly options: SecureContextOptions;
  readonly context: SecureContext;
}

/** The host name that agents and clients ask for when they dial an agent. */
export const dialledName = "quorate";

/** Why an agent with keys refuses a connection without TLS. */
export const onlyWithKeys = "it talks only to those that have keys, over TLS";

/** What the keys of an agent are called in its data folder. */
export const credentialsFileName = "keys.pem";

export class Credentials {
  readonly path: string;
  readonly #logger: Logger;
  readonly #read: (path: string) => LoadedKeys;
  #held: LoadedKeys;
  /** Tells one state of the file from another. */
  #stamp: string;
  /** When to take the keys that wait in the file. */
  #rereadAtMs: number;
  #warnedAtMs = 0;
  readonly #renewed: (() => void)[] = [];

  /**
   * Throws `BAD_OPTION` where the file is missing, or does not hold what it should. A client with a `token` needs only the
   * certificates of authorities.
   */
  constructor(path: string, logger: Logger = silentLogger, token?: Uint8Array) {
    this.path = path;
    this.#read = token === undefined ? read : readTrust;
    this.#logger = logger;
    this.#stamp = stampOf(path);
    this.#held = this.#read(path);
    this.#rereadAtMs = this.#held.changesAtMs;
    const { flaw } = this;
    if (flaw !== undefined) logger.warn(flaw.message);
    this.#warn();
  }

  get party(): Party {
    return this.#held.party;
  }

  get endsAtMs(): number {
    return this.#held.endsAtMs;
  }

  /** If so, another certificate from the same authority lasts no longer. */
  get endsWithAuthority(): boolean {
    return this.#held.endsWithAuthority;
  }

  /** Not rounded; negative once the certificate has expired. */
  get daysLeft(): number {
    return (this.endsAtMs - Date.now()) / dayMs;
  }

  /** As YYYY-MM-DD, in UTC. */
  get lastDay(): string {
    return new Date(this.endsAtMs).toISOString().slice(0, 10);
  }

  /** Why agents refuse these keys now, apart from their expiry. */
  get flaw(): QuorateError | undefined {
    const { flaw, startsAtMs } = this.#held;
    return flaw ?? (startsAtMs > Date.now() ? notValidYet(this.path, this.#held) : undefined);
  }

  /** The highest trusted authority that signed another one in the file, by name. It admits everything below it. */
  get widest(): string | undefined {
    return this.#held.widest;
  }

  /** For a server's certificate. */
  get options(): SecureContextOptions {
    return this.#held.options;
  }

  /** Made from `options`. Used to dial, and by the server for connections that name a host. */
  get context(): SecureContext {
    return this.#held.context;
  }

  /** Calls back after new keys are loaded: connections authenticated under the old ones are no longer valid. */
  onRenewed(renewed: () => void): void {
    this.#renewed.push(renewed);
  }

  /** Drops the `onRenewed` callbacks. A replica keeps its keys after its agent has closed. */
  forgetListeners(): void {
    this.#renewed.length = 0;
  }

  /**
   * Reads the file again after it was replaced, so that nobody has to restart the agent. If the new file is unusable, we keep the old keys.
   */
  refresh(): void {
    this.#warn();
    const stamp = stampOf(this.path);
    if (stamp === this.#stamp && Date.now() < this.#rereadAtMs) return;
    this.#stamp = stamp;
    this.#rereadAtMs = Infinity;
    try {
      const held = this.#read(this.path);
      this.#rereadAtMs = held.changesAtMs;
      // Some programs rewrite the file with the same content.
      if (held.text === this.#held.text && held.options.cert === this.#held.options.cert) return;
      const { name, isAgent } = this.party;
      if (held.party.name !== name || held.party.isAgent !== isAgent) {
        throw badOption(`${this.path} has the keys of ${whose(held.party)} now.`, "Put back its own.");
      }
      // The missing part may be the authority of the other agents.
      if (held.text.lastIndexOf("BEGIN CERTIFICATE") > held.text.lastIndexOf("END CERTIFICATE-----"))
        throw badOption(`${this.path} ends within a certificate.`, "Copy the file again.");
      if (held.endsAtMs < Date.now() && this.daysLeft >= 0) {
        throw badOption(
          `The certificate in ${this.path} has expired.`,
          "Make another one with `quorate keys`.",
        );
      }
      if (held.startsAtMs > Date.now()) throw notValidYet(this.path, held);
      if (held.flaw !== undefined && this.#held.flaw === undefined && this.daysLeft > 0) {
        // Switch once the old keys expire: flawed keys can still serve clients, and expired ones can't.
        this.#rereadAtMs = Math.min(held.changesAtMs, this.endsAtMs);
        throw held.flaw;
      }
      this.#held = held;
    } catch (error) {
      this.#logger.error(`the old keys are still in use: ${(error as Error).message}`);
      return;
    }
    this.#logger.info(`the keys in ${this.path} are new, and in use from now on`);
    for (const renewed of this.#renewed) renewed();
  }

  #warn(): void {
    const { daysLeft } = this;
    const nowMs = Date.now();
    const hasJustEnded = daysLeft < 0 && this.#warnedAtMs <= this.endsAtMs;
    if (daysLeft >= warningDays || (nowMs - this.#warnedAtMs < dayMs && !hasJustEnded)) return;
    this.#warnedAtMs = nowMs;
    const when =
      daysLeft < 0
        ? "has ended"
        : daysLeft < 1
          ? "ends within a day"
          : `ends in ${counted(Math.floor(daysLeft), "day")}`;
    this.#logger.warn(
      this.endsWithAuthority
        ? `the certificate in ${this.path} ${when}, like its authority. ${howToReplaceAuthority}`
        : `the certificate in ${this.path} ${when}: make another one with \`quorate keys\``,
    );
  }
}

/** `path`: a file, or a folder with a file for each name. Throws `BAD_OPTION`, also if the keys belong to another name. */
export function agentCredentials(path: string, agent: string, logger?: Logger): Credentials {
  const credentials = new Credentials(isFolder(path) ? join(path, `${agent}.pem`) : path, logger);
  const { name, isAgent } = credentials.party;
  if (isAgent && name === agent) return credentials;
  throw badOption(
    `The keys in ${credentials.path} are those of ${whose(credentials.party)}, not of agent ${agent}.`,
    `Make some for it: quorate keys ${agent}`,
  );
}

export interface KeyOptions {
  readonly keys?: string | undefined;
  readonly dataDir: string;
  /** Keys that are loaded already. They still work if their file no longer does. */
  readonly loadedKeys?: Credentials | undefined;
}

/** The keys that an agent's options name, or those in its data folder, if there are any. Throws `BAD_OPTION`. */
export function ownCredentials(
  agent: string,
  { keys, dataDir, loadedKeys }: KeyOptions,
  logger?: Logger,
): Credentials | undefined {
  if (loadedKeys !== undefined) return loadedKeys;
  const path = join(dataDir, credentialsFileName);
  if (keys === undefined && !hasEntry(path)) return undefined;
  return agentCredentials(keys ?? path, agent, logger);
}

/** Undefined if the other side has shown no certificate. */
export function partyAt(socket: TLSSocket): Party | undefined {
  // Not `getPeerX509Certificate`, whose calls made the process grow. Null if the socket is destroyed.
  const raw = (socket.getPeerCertificate() as { readonly raw?: Buffer } | null)?.raw;
  return raw && partyOf(new X509Certificate(raw));
}

function partyOf(certificate: X509Certificate): Party {
  // An empty subject is valid, and Node gives undefined for it.
  const { subject = "" } = certificate as { readonly subject?: string };
  const names = subject.split("\n").filter((line) => line.startsWith("CN="));
  // With several names it would be unclear which one counts.
  const escaped = names.length === 1 ? (names[0] ?? "").slice(3) : "";
  // Node escapes as RFC 2253 does, but operators type `Doe, Ann`. Control characters stay escaped.
  const name = escaped.replaceAll(/\\([,+"\\<>;# ])/g, "$1");
  return { name, isAgent: isFor(certificate, serverUse) };
}

function isFor(certificate: X509Certificate, use: string): boolean {
  return (certificate.keyUsage as readonly string[] | undefined)?.includes(use) ?? true;
}

function notValidYet(path: string, { startsAtMs }: LoadedKeys): QuorateError {
  return badOption(
    `The certificate in ${path} is not valid before ${new Date(startsAtMs).toISOString()}.`,
    "Check the clocks here and where it was made, or wait until then.",
  );
}

function flawOf(path: string, own: X509Certificate, hasIssuer: boolean): QuorateError | undefined {
  if (!isFor(own, clientUse))
    return badOption(
      `The certificate in ${path} lacks the extended key usage "client", so no agent lets it in.`,
      'Get one with "server" and "client" for an agent, or with "client" alone for a client.',
    );
  const curve = own.publicKey.asymmetricKeyDetails?.namedCurve;
  if (curve !== undefined && !tlsCurves.has(curve))
    return badOption(
      `The key in ${path} is on the curve ${curve}, which TLS 1.3 lacks.`,
      "Get one on P-256.",
    );
  // Agents all trust the same authorities. A client needs only that of the agents.
  if (hasIssuer || !partyOf(own).isAgent) return undefined;
  return badOption(
    `No authority in ${path} has issued its certificate.`,
    "Add that authority on every agent, or get a certificate from one that they trust.",
  );
}

/** Why a certificate is rejected. If its dates are the reason, adds the time of the verifier's clock, which may be wrong. */
export function distrust(why: string, clock: "its clock" | "the clock here"): string {
  if (!/not yet valid|expired/i.test(why.replaceAll("_", " "))) return why;
  // Only to the minute: logs skip a repeated refusal by comparing its words.
  return `${why}, and ${clock} says ${new Date().toISOString().slice(0, 16)}Z`;
}

function whose({ name, isAgent }: Party): string {
  return `${isAgent ? "agent" : "the client"} ${name || "(no single common name)"}`;
}

/** Also true for a link that leads nowhere, as to a secret that is not mounted: its agent must not start without TLS. */
function hasEntry(path: string): boolean {
  try {
    lstatSync(path);
    return true;
  } catch {
    return false;
  }
}

function isFolder(path: string): boolean {
  try {
    return statSync(path).isDirectory();
  } catch {
    return false;
  }
}

/** Changes when the file or its permissions do. Empty if the file is missing or inaccessible. */
export function stampOf(path: string): string {
  try {
    const { ino, mtimeMs, ctimeMs, size } = statSync(path);
    return `${ino} ${mtimeMs} ${ctimeMs} ${size}`;
  } catch {
    return "";
  }
}

function read(path: string): LoadedKeys {
  const text = textOf(path);
  const key = keyIn(path, text);
  const certificates = certificatesIn(path, text);
  const nowMs = Date.now();
  const own = certificateFor(key, certificates, nowMs);
  if (own === undefined) {
    throw badOption(
      `No certificate in ${path} fits the private key there.`,
      "Put the certificate that was made for it there.",
    );
  }
  if (own.ca) {
    throw badOption(
      `${path} belongs to the authority, which only makes keys for others.`,
      "Name the file of an agent or a client.",
    );
  }
  const others = certificates.filter((certificate) => certificate !== own);
  // The certificate of another agent or client signs for no other, unless it is self-signed.
  const believed = others.filter((certificate) => certificate.ca || isRoot(certificate));
  if (believed.length === 0) {
    throw badOption(
      `${path} has no certificate of an authority, so nobody could be trusted.`,
      "Add the certificate of the authority that the others have theirs from.",
    );
  }
  const options: SecureContextOptions = {
    key: key.export({ type: "pkcs8", format: "pem" }),
    // We send intermediate certificates but no root: a side that lacks the root would not trust it anyway.
    cert: [own, ...others.filter((certificate) => !isRoot(certificate))].join(""),
    ca: believed.map(String),
    // An intermediate authority is trusted by itself. If we added the one above it, everything below that one would get in.
    allowPartialTrustChain: true,
    minVersion: "TLSv1.3",
    // No session tickets: with one, a certificate that is no longer valid would still let its holder in.
    secureOptions: constants.SSL_OP_NO_TICKET,
  };
  // A certificate is valid only as long as its authority, or a renewed copy of that.
  const issuers = believed.filter((one) => isIssuedBy(own, one));
  const [ownEndMs, issuersEndMs] = [Date.parse(own.validTo), lastEndOf(issuers)];
  return {
    text,
    party: partyOf(own),
    startsAtMs: Math.max(Date.parse(own.validFrom), firstStartOf(issuers)),
    endsAtMs: Math.min(ownEndMs, issuersEndMs),
    endsWithAuthority: issuersEndMs <= ownEndMs,
    changesAtMs: nextStartOf(certificates, nowMs),
    flaw: flawOf(path, own, issuers.length > 0),
    widest: widestOf(believed),
    options,
    context: contextOf(path, options),
  };
}

/** The first certificate for the key, or its latest renewal that is valid already: people append those. */
function certificateFor(
  key: KeyObject,
  certificates: readonly X509Certificate[],
  nowMs: number,
): X509Certificate | undefined {
  let own: X509Certificate | undefined;
  for (const one of certificates.filter((certificate) => certificate.checkPrivateKey(key))) {
    own ??= one;
    const isCopy = one.subject === own.subject && one.issuer === own.issuer;
    const lastsLonger = Date.parse(one.validTo) > Date.parse(own.validTo);
    if (isCopy && lastsLonger && Date.parse(one.validFrom) <= nowMs) own = one;
  }
  return own;
}

/** The top of a chain, in whatever order the file has it. A renewed copy of an authority is not below the old one. */
function widestOf(authorities: readonly X509Certificate[]): string | undefined {
  const above = (one: X509Certificate): X509Certificate[] =>
    authorities.filter((other) => other.subject !== one.subject && isIssuedBy(one, other));
  const signers = authorities.flatMap(above);
  const top = signers.find((one) => above(one).length === 0) ?? signers[0];
  return top && partyOf(top).name;
}

/** When the last of these authorities expires; never if there is none. */
function lastEndOf(authorities: readonly X509Certificate[]): number {
  return authorities.length > 0
    ? Math.max(...authorities.map(({ validTo }) => Date.parse(validTo)))
    : Infinity;
}

/** When the first of these authorities becomes valid; 0 if there is none. */
function firstStartOf(authorities: readonly X509Certificate[]): number {
  return authorities.length > 0 ? Math.min(...authorities.map(({ validFrom }) => Date.parse(validFrom))) : 0;
}

/** When the next of these certificates becomes valid; never if all have started. */
function nextStartOf(certificates: readonly X509Certificate[], nowMs: number): number {
  return Math.min(...certificates.map(({ validFrom }) => Date.parse(validFrom)).filter((ms) => ms > nowMs));
}

/** `checkIssued` checks no signature, so another authority of the same name may pass it. */
function isIssuedBy(certificate: X509Certificate, authority: X509Certificate): boolean {
  return certificate.checkIssued(authority) && certificate.verify(authority.publicKey);
}

function readTrust(path: string): LoadedKeys {
  const text = textOf(path);
  const authorities = text.includes("PRIVATE KEY") ? [] : certificatesIn(path, text);
  if (authorities.length === 0) return read(path);
  const options = {
    ca: authorities.map(String),
    allowPartialTrustChain: true,
    minVersion: "TLSv1.3",
  } as const;
  return {
    text,
    party: nobody,
    startsAtMs: firstStartOf(authorities),
    endsAtMs: lastEndOf(authorities),
    endsWithAuthority: true,
    changesAtMs: nextStartOf(authorities, Date.now()),
    flaw: undefined,
    widest: undefined,
    options,
    context: contextOf(path, options),
  };
}

function isRoot(certificate: X509Certificate): boolean {
  return certificate.checkIssued(certificate);
}

function contextOf(path: string, options: SecureContextOptions): SecureContext {
  try {
    return tls.createSecureContext(options);
  } catch (cause) {
    throw badOption(
      `The keys in ${path} are not good enough for TLS: ${(cause as Error).message}.`,
      "Make others with `quorate keys`, or with a stronger key.",
      cause,
    );
  }
}

function textOf(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    const reasons: Record<string, string> = {
      ENOENT: hasEntry(path) ? "it is a link that leads nowhere" : "there is no such file",
      EISDIR: "that is a folder",
    };
    const why = reasons[code ?? ""] ?? message;
    throw badOption(
      `The keys in ${path} can't be read: ${why}.`,
      code === "EACCES"
        ? "Let this user read it: check the owner and the mode of the file, and of its folder."
        : "Name a file that `quorate keys` has made.",
      cause,
    );
  }
}

function keyIn(path: string, text: string): KeyObject {
  if (text.split("PRIVATE KEY-----").length > 3) {
    throw badOption(
      `${path} has several private keys.`,
      "Leave its own. Of an authority the certificate is enough: its private key could let in anyone.",
    );
  }
  if (/BEGIN ENCRYPTED PRIVATE KEY|Proc-Type: 4,ENCRYPTED/.test(text)) {
    throw badOption(
      `The private key in ${path} has a password.`,
      "Replace it with one that has none: `openssl pkey -in FILE` prints that.",
    );
  }
  try {
    // Deno reads only a text that has nothing but the key.
    const [block = text] = /-----BEGIN [A-Z ]*PRIVATE KEY-----[^]*PRIVATE KEY-----/.exec(text) ?? [];
    return createPrivateKey(block);
  } catch (cause) {
    throw badOption(
      `${path} has no private key that can be read.`,
      "It should have a private key without a password, its certificate, and that of the authority. The authority's alone is enough with QUORATE_ACCESS_TOKEN.",
      cause,
    );
  }
}

/** The certificates of the authorities in a file. Throws `BAD_OPTION` if it can't be read. */
export function authoritiesIn(path: string): readonly string[] {
  return certificatesIn(path, textOf(path))
    .filter((certificate) => certificate.ca)
    .map(String);
}

function certificatesIn(path: string, text: string): X509Certificate[] {
  const blocks = text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----\n?/g) ?? [];
  try {
    return blocks.map((block) => new X509Certificate(block));
  } catch (cause) {
    throw badOption(`A certificate in ${path} can't be read.`, "Copy the file again.", cause);
  }
}

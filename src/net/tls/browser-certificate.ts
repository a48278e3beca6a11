/**
 * A certificate that browsers trust, from any public authority. An agent shows it to those that ask for one of its host names, so that
 * phones need not know the cluster's own authority. It proves nothing to other agents.
 */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { createSecureContext, type SecureContext, type SecureContextOptions } from "node:tls";
import type { Logger } from "../../platform/logger.ts";
import { type Credentials, stampOf } from "./credentials.ts";

/** In the data folder: a private key, its certificate, and then those of intermediate authorities. */
const browserFileName = "browser.pem";

export class BrowserCertificate {
  readonly #path: string;
  readonly #credentials: Credentials;
  readonly #logger: Logger;
  #stamp = "";
  #own: SecureContextOptions | undefined;
  #held: { readonly certificate: X509Certificate; readonly context: SecureContext } | undefined;

  constructor(dataFolder: string, credentials: Credentials, logger: Logger) {
    this.#path = join(dataFolder, browserFileName);
    this.#credentials = credentials;
    this.#logger = logger;
  }

  /** Undefined if it is not for this host. Reads the file again when it was replaced, since such certificates last only weeks. */
  contextFor(host: string): SecureContext | undefined {
    const stamp = stampOf(this.#path);
    const own = this.#credentials.options;
    if (stamp !== this.#stamp || own !== this.#own) {
      [this.#stamp, this.#own] = [stamp, own];
      this.#held = stamp === "" ? undefined : this.#read(own);
    }
    return this.#held?.certificate.checkHost(host) === undefined ? undefined : this.#held.context;
  }

  #read(own: SecureContextOptions): { certificate: X509Certificate; context: SecureContext } | undefined {
    try {
      const text = readFileSync(this.#path, "utf8");
      const certificate = new X509Certificate(text);
      if (!certificate.checkPrivateKey(createPrivateKey(text)))
        throw new Error("its first certificate does not fit its key");
      // Node adds this key to our own, and OpenSSL chooses between keys of different types.
      const ownType = createPrivateKey(own.key as string).asymmetricKeyType;
      if (certificate.publicKey.asymmetricKeyType !== ownType)
        this.#logger.warn(
          `browsers may not get ${this.#path}: give it a key of type ${ownType}, as the agent has`,
        );
      // Clients' certificates are still checked against the cluster's authority alone.
      return { certificate, context: createSecureContext({ ...own, key: text, cert: text }) };
    } catch (error) {
      this.#logger.error(
        `${this.#path} needs a private key and its certificates, as PEM: ${(error as Error).message}`,
      );
      return undefined;
    }
  }
}

/** A company's own certificate authorities, each below another, made with `openssl` instead of our own code. */
import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export const hasOpenssl: boolean = spawnSync("openssl", ["version"]).status === 0;

const forAuthorities =
  "basicConstraints=critical,CA:true\nkeyUsage=critical,keyCertSign\nsubjectKeyIdentifier=hash\n";
const forPeople =
  "basicConstraints=critical,CA:false\nkeyUsage=critical,digitalSignature\nsubjectKeyIdentifier=hash\nauthorityKeyIdentifier=keyid\n";

export class OpensslAuthority {
  readonly #folder: string;
  readonly #name: string;

  /** `above`: the authority that signs its certificate; undefined: it is a root. */
  constructor(folder: string, name: string, above?: OpensslAuthority) {
    this.#folder = folder;
    this.#name = name;
    this.#certify(name, name, forAuthorities, above ?? this);
  }

  get certificate(): string {
    return readFileSync(join(this.#folder, `${this.#name}.crt`), "utf8");
  }

  /** Returns the path of a file with the private key of `name`, its certificate, and those of `authorities`. */
  issue(
    name: string,
    authorities: readonly OpensslAuthority[],
    file = name,
    uses = "serverAuth,clientAuth",
  ): string {
    this.#certify(file, name, `${forPeople}extendedKeyUsage=${uses}\nsubjectAltName=DNS:localhost\n`, this);
    const path = join(this.#folder, `${file}.pem`);
    const own = ["key", "crt"].map((kind) => readFileSync(join(this.#folder, `${file}.${kind}`), "utf8"));
    writeFileSync(path, [...own, ...authorities.map(({ certificate }) => certificate)].join(""));
    return path;
  }

  /** A certificate for `key` without extensions, so it names its authority by name alone. */
  signPlainly(key: string, name: string, days: number): string {
    writeFileSync(join(this.#folder, "plain.key"), key);
    this.#openssl(`req -new -key plain.key -subj /CN=${name} -out plain.csr`);
    const signer = `-CA ${this.#name}.crt -CAkey ${this.#name}.key -CAcreateserial`;
    return this.#openssl(`x509 -req -in plain.csr ${signer} -days ${days}`);
  }

  #openssl(words: string): string {
    return execFileSync("openssl", words.split(" "), { cwd: this.#folder, stdio: "pipe", encoding: "utf8" });
  }

  #certify(file: string, name: string, extensions: string, by: OpensslAuthority): void {
    writeFileSync(join(this.#folder, "extensions"), extensions);
    // The LibreSSL of macOS would spell out the curve, which verifiers refuse.
    this.#openssl(
      `genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -pkeyopt ec_param_enc:named_curve -out ${file}.key`,
    );
    this.#openssl(`req -new -key ${file}.key -subj /CN=${name} -out ${file}.csr`);
    const signer =
      by.#name === file
        ? `-signkey ${file}.key`
        : `-CA ${by.#name}.crt -CAkey ${by.#name}.key -CAcreateserial`;
    this.#openssl(`x509 -req -in ${file}.csr ${signer} -days 2 -extfile extensions -out ${file}.crt`);
  }
}

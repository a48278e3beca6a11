/**
 * Goal: a valid key file is read, and an invalid one is explained. Method: real files, also with parts that another program
 * would put into them; who gets in where is in `src/api/keys.test.ts`.
 */
import { spawnSync } from "node:child_process";
import { createPrivateKey, generateKeyPairSync, X509Certificate } from "node:crypto";
import { chmodSync, readFileSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { TestKeys } from "../../../test/support/keys.ts";
import { hasOpenssl, OpensslAuthority } from "../../../test/support/openssl-authority.ts";
import { complaint, Notes, temporaryFolder } from "../../../test/support/runtime.ts";
import { Authority } from "./authority.ts";
import { agentCredentials, Credentials, distrust, ownCredentials, stampOf } from "./credentials.ts";

const blocks = (text: string): string[] => text.match(/-----BEGIN[^-]+-----[^-]+-----END[^-]+-----\n/g) ?? [];

/** Puts other parts into the file. */
function rewrite(path: string, change: (parts: string[]) => readonly string[]): string {
  writeFileSync(path, change(blocks(readFileSync(path, "utf8"))).join(""));
  return path;
}

describe("a file of keys", () => {
  test("says whose it is, and until when it is good", async () => {
    const keys = await TestKeys.make("a");
    const ann = await keys.add("ann", { isAgent: false, days: 40 });
    expect(agentCredentials(keys.folder, "a").party).toEqual({ name: "a", isAgent: true });
    const { party, endsAtMs } = new Credentials(ann);
    expect(party).toEqual({ name: "ann", isAgent: false });
    expect(Math.round((endsAtMs - Date.now()) / (24 * 60 * 60 * 1000))).toBe(40);
  });

  test("of an agent is flawed without the authority that issued it, and that of a client is not", async () => {
    const keys = await TestKeys.make("a");
    const { certificate } = await Authority.make();
    const flawOf = (path: string): string | undefined =>
      new Credentials(rewrite(path, (parts) => [...parts.slice(0, 2), certificate])).flaw?.message;
    expect(flawOf(join(keys.folder, "a.pem"))).toContain("has issued its certificate");
    expect(flawOf(await keys.add("ann", { isAgent: false }))).toBeUndefined();
  });

  test.each(["Doe, Ann", '#1 "a+b" <c>; ', String.raw`corp\,ann`])(
    "has the name %s without escapes",
    async (name) => {
      const authority = await Authority.make();
      const path = join(temporaryFolder(), "client.pem");
      writeFileSync(path, await authority.issue({ name, isAgent: false }, Infinity));
      expect(new Credentials(path).party.name).toBe(name);
    },
  );

  test("may have its parts in any order, and further trusted authorities", async () => {
    const keys = await TestKeys.make("a");
    const { pem } = await Authority.make();
    const path = rewrite(await keys.add("a"), ([key = "", own = "", authority = ""]) => [
      authority,
      blocks(pem)[1] ?? "",
      own,
      key,
    ]);
    const { party, options } = new Credentials(path);
    expect(party.name).toBe("a");
    expect(options.ca).toHaveLength(2);
  });

  test("may have its parts joined without line ends, with the key last", async () => {
    const path = await (await TestKeys.make()).add("a");
    rewrite(path, (parts) => parts.map((part) => part.trim()).toReversed());
    expect(new Credentials(path).party.name).toBe("a");
  });

  test("does not trust another agent's certificate as an authority", async () => {
    const keys = await TestKeys.make("a", "b");
    const [, ofB = ""] = blocks(readFileSync(join(keys.folder, "b.pem"), "utf8"));
    const path = rewrite(join(keys.folder, "a.pem"), (parts) => [...parts, ofB]);
    const [, , authority] = blocks(readFileSync(path, "utf8"));
    expect(new Credentials(path).options.ca).toEqual([authority]);
  });

  test.each<[string, (parts: string[]) => readonly string[], string]>([
    ["nothing", () => [], "no private key"],
    ["no private key", ([, ...others]) => others, "no private key"],
    [
      "a key with a password",
      ([key = "", ...others]) => [
        String(
          createPrivateKey(key).export({ type: "pkcs8", format: "pem", cipher: "aes256", passphrase: "x" }),
        ),
        ...others,
      ],
      "has a password",
    ],
    ["no certificate", ([key = ""]) => [key], "No certificate"],
    ["no authority", ([key = "", own = ""]) => [key, own], "no certificate of an authority"],
    ["two private keys", ([key = "", ...others]) => [key, ...others, key], "several private keys"],
    [
      "a damaged certificate",
      ([key = "", own = "", authority = ""]) => [key, own.replace(/\n..../, "\nAAAA"), authority],
      "can't be read",
    ],
  ])("with %s in it is refused, and the message says why", async (_, change, why) => {
    const keys = await TestKeys.make("a");
    const path = rewrite(join(keys.folder, "a.pem"), change);
    const told = await complaint(() => new Credentials(path));
    expect(told).toMatch(/^BAD_OPTION/);
    expect(told).toContain(why);
    expect(told).toContain(path);
  });

  test("that is missing, or somebody else's, is refused", async () => {
    const keys = await TestKeys.make("a");
    await keys.add("ann", { isAgent: false });
    expect(await complaint(() => agentCredentials(keys.folder, "b"))).toMatch(/^BAD_OPTION: .* no such file/);
    for (const [name, whose] of [
      ["a", "agent a"],
      ["ann", "the client ann"],
    ]) {
      const told = await complaint(() => agentCredentials(join(keys.folder, `${name}.pem`), "b"));
      expect(told).toContain(`those of ${whose}, not of agent b`);
    }
  });

  test.runIf(process.platform !== "win32")("behind a link that leads nowhere is missed", async () => {
    const dataDir = temporaryFolder();
    expect(ownCredentials("a", { dataDir })).toBeUndefined();
    symlinkSync(join(dataDir, "not-mounted"), join(dataDir, "keys.pem"));
    expect(await complaint(() => ownCredentials("a", { dataDir }))).toMatch(/^BAD_OPTION: .* leads nowhere/);
  });

  test("is reloaded once it is replaced; the old keys stay if the new file is invalid or has another name", async () => {
    const keys = await TestKeys.make("a", "b");
    const path = join(keys.folder, "a.pem");
    const own = readFileSync(path, "utf8");
    const notes = new Notes();
    const credentials = new Credentials(path, notes);
    let renewals = 0;
    credentials.onRenewed(() => (renewals += 1));
    const { context } = credentials;
    credentials.refresh();
    expect(notes.count("error")).toBe(0);
    const cutInSecondAuthority = own + (await Authority.make()).certificate.slice(0, 200);
    const ofUnknownIssuer = [...blocks(own).slice(0, 2), (await Authority.make()).certificate].join("");
    for (const text of [
      "nothing",
      readFileSync(join(keys.folder, "b.pem"), "utf8"),
      cutInSecondAuthority,
      ofUnknownIssuer,
    ]) {
      writeFileSync(`${path}.new`, text);
      renameSync(`${path}.new`, path);
      credentials.refresh();
      credentials.refresh();
    }
    expect(notes.count("error the old keys are still in use")).toBe(4);
    expect([credentials.context, renewals]).toEqual([context, 0]);
    // Some programs write the same file again and again.
    writeFileSync(path, own);
    credentials.refresh();
    expect([credentials.context, renewals]).toEqual([context, 0]);
    await keys.add("a", { days: 90 });
    credentials.refresh();
    expect(credentials.context).not.toBe(context);
    expect(renewals).toBe(1);
    expect(credentials.endsAtMs - Date.now()).toBeGreaterThan(80 * 24 * 60 * 60 * 1000);
  });

  test("whose certificate has expired does not replace keys that work", async () => {
    const keys = await TestKeys.make();
    const notes = new Notes();
    const path = await keys.add("a", { days: 90 });
    const credentials = new Credentials(path, notes);
    const { context } = credentials;
    // The old file keeps its inode, so the change shows however coarse the clock is.
    renameSync(path, `${path}.old`);
    await keys.add("a", { days: -1 });
    credentials.refresh();
    credentials.refresh();
    expect(credentials.context).toBe(context);
    expect(notes.lines).toEqual([expect.stringMatching(/old keys are still in use: .* has expired/)]);
  });

  test.each(["certificate", "authority"])(
    "whose %s is not valid yet replaces keys that work only once it is",
    async (early) => {
      onTestFinished(() => void vi.useRealTimers());
      const [nowMs, laterMs] = [Date.now(), Date.now() + 5 * 24 * 60 * 60 * 1000];
      const notes = new Notes();
      const path = await (await TestKeys.make()).add("a", { days: 90 });
      const credentials = new Credentials(path, notes);
      const { context } = credentials;
      vi.setSystemTime(early === "authority" ? laterMs : nowMs);
      const keys = await TestKeys.make();
      vi.setSystemTime(early === "certificate" ? laterMs : nowMs);
      renameSync(await keys.add("a", { days: 90 }), path);
      vi.setSystemTime(nowMs);
      credentials.refresh();
      credentials.refresh();
      expect(credentials.context).toBe(context);
      expect(notes.lines).toEqual([expect.stringMatching(/old keys are still in use: .* not valid before/)]);
      vi.setSystemTime(laterMs);
      credentials.refresh();
      expect(credentials.context).not.toBe(context);
    },
  );

  test("counts as changed after chmod, which may have made it readable", async () => {
    const path = join((await TestKeys.make("a")).folder, "a.pem");
    const before = stampOf(path);
    const afterChmod = (): string => {
      chmodSync(path, 0o640);
      return stampOf(path);
    };
    // A file system's clock may be coarse.
    await expect.poll(afterChmod).not.toBe(before);
  });

  test.skipIf(!hasOpenssl)("whose certificate has an empty subject has no name", () => {
    const authority = new OpensslAuthority(temporaryFolder(), "root");
    const path = authority.issue("", [authority], "empty");
    expect(new Credentials(path).party.name).toBe("");
    expect(() => agentCredentials(path, "a")).toThrow("no single common name");
  });

  test("that expires soon is logged once, not for each connection", async () => {
    const keys = await TestKeys.make();
    const notes = new Notes();
    for (const days of [60, 20, -1, 2]) {
      const credentials = new Credentials(await keys.add("a", { days }), notes);
      for (let time = 0; time < 10; time++) credentials.refresh();
    }
    expect(notes.lines).toHaveLength(3);
    expect(notes.lines[0]).toContain("ends in 19 days: make another one with `quorate keys`");
    expect(notes.lines[1]).toContain("has ended");
    expect(notes.lines[2]).toContain("ends in 1 day:");
  });

  test("that ends with its authority says so, and its end is logged at once", async () => {
    onTestFinished(() => void vi.useRealTimers());
    const notes = new Notes();
    const credentials = new Credentials(await (await TestKeys.make()).add("a", { days: 9999 }), notes);
    for (const afterEndMs of [-2000, -1000, 1000, 2000]) {
      vi.setSystemTime(credentials.endsAtMs + afterEndMs);
      credentials.refresh();
    }
    expect(notes.lines).toEqual([
      expect.stringContaining("ends within a day, like its authority. Replace the authority"),
      expect.stringContaining("has ended, like its authority"),
    ]);
  });
});

describe.skipIf(!hasOpenssl)("a file with certificates from plain openssl", () => {
  const keyOn = (namedCurve: string): string =>
    String(generateKeyPairSync("ec", { namedCurve }).privateKey.export({ type: "pkcs8", format: "pem" }));
  const newRoot = (name = "root"): OpensslAuthority => new OpensslAuthority(temporaryFolder(), name);

  function load(...parts: readonly string[]): Credentials {
    const path = join(temporaryFolder(), "a.pem");
    writeFileSync(path, parts.join(""));
    return new Credentials(path);
  }

  test("is flawed if another authority of the same name signed it", () => {
    const [root, namesake, key] = [newRoot(), newRoot(), keyOn("P-256")];
    const { flaw } = load(key, namesake.signPlainly(key, "a", 1), root.certificate);
    expect(flaw?.message).toContain("has issued its certificate");
  });

  test("is flawed if TLS 1.3 lacks the curve of its key", () => {
    const root = newRoot();
    const flaws = ["P-256", "P-384", "P-521", "secp256k1"]
      .map(keyOn)
      .map((key) => load(key, root.signPlainly(key, "a", 1), root.certificate).flaw?.message);
    expect(flaws).toEqual([undefined, undefined, undefined, expect.stringContaining("secp256k1")]);
  });

  test("uses a renewal wherever it stands, but no later certificate with another name or authority", () => {
    const [root, other, key] = [newRoot(), newRoot("other"), keyOn("P-256")];
    const [old, renewed] = [root.signPlainly(key, "a", 1), root.signPlainly(key, "a", 5)];
    const served = (...certificates: string[]): string =>
      String(new X509Certificate(String(load(key, ...certificates, root.certificate).options.cert)));
    expect([served(old, renewed), served(renewed, old)]).toEqual([renewed, renewed]);
    expect(served(old, root.signPlainly(key, "b", 5), other.signPlainly(key, "a", 5))).toBe(old);
    onTestFinished(() => void vi.useRealTimers());
    vi.setSystemTime(Date.now() - 60_000);
    expect(served(old, renewed)).toBe(old);
  });

  test("uses an appended renewal once that is valid, although the file does not change again", () => {
    const [root, key] = [newRoot(), keyOn("P-256")];
    const parts = [key, root.signPlainly(key, "a", 1), root.signPlainly(key, "a", 5), root.certificate];
    const nowMs = Date.now();
    onTestFinished(() => void vi.useRealTimers());
    vi.setSystemTime(nowMs - 60_000);
    const credentials = load(...parts);
    credentials.refresh();
    expect(Math.round(credentials.daysLeft)).toBe(1);
    vi.setSystemTime(nowMs);
    credentials.refresh();
    // It ends with its authority.
    expect(Math.round(credentials.daysLeft)).toBe(2);
  });
});

test("an expired certificate is rejected in the same words for a minute, so that logs can skip the repeats", () => {
  onTestFinished(() => void vi.useRealTimers());
  for (const now of ["2030-01-02T03:04:05.678Z", "2030-01-02T03:04:59.000Z"]) {
    vi.setSystemTime(now);
    expect(distrust("CERT_HAS_EXPIRED", "its clock")).toBe(
      "CERT_HAS_EXPIRED, and its clock says 2030-01-02T03:04Z",
    );
  }
});

describe("an authority", () => {
  test("is the same after it was written and read, and no other file is one", async () => {
    const authority = await Authority.read((await Authority.make()).pem);
    const path = join(temporaryFolder(), "a.pem");
    writeFileSync(path, await authority.issue({ name: "a", isAgent: true }, Date.now() + 1e9));
    expect(new Credentials(path).party.name).toBe("a");
    const told = await complaint(async () => Authority.read(readFileSync(path, "utf8")));
    expect(told).toMatch(/^BAD_OPTION: .* authority\.pem/);
    writeFileSync(path, authority.pem);
    expect(await complaint(() => new Credentials(path))).toMatch(/belongs to the authority/);
  });

  test("that ends before a certificate ends that, too", async () => {
    const authority = await Authority.make();
    const { endsAtMs } = authority;
    // Unlike ours, other programs sign beyond their authority's end.
    Object.defineProperty(authority, "endsAtMs", { value: Infinity });
    const path = join(temporaryFolder(), "a.pem");
    writeFileSync(path, await authority.issue({ name: "a", isAgent: true }, endsAtMs + 1e9));
    expect(new Credentials(path).endsAtMs).toBe(endsAtMs);
  });

  test.skipIf(!hasOpenssl).each(["us", "openssl"])(
    "made by %s signs certificates that pass openssl's strict verification",
    async (maker) => {
      const folder = temporaryFolder();
      const foreign = (): string =>
        new OpensslAuthority(folder, "root").certificate + readFileSync(join(folder, "root.key"), "utf8");
      const authority = await (maker === "us" ? Authority.make() : Authority.read(foreign()));
      const [trusted, own] = [join(folder, "authority.pem"), join(folder, "a.pem")];
      writeFileSync(trusted, authority.certificate);
      writeFileSync(own, await authority.issue({ name: "a", isAgent: true }, Date.now() + 1e9));
      const words = ["verify", "-x509_strict", "-purpose", "sslserver", "-CAfile", trusted, own];
      const { stdout, stderr } = spawnSync("openssl", words, { encoding: "utf8" });
      expect(stdout + stderr).toBe(`${own}: OK\n`);
    },
  );
});

/** Goal: people with tokens and keys get certificates that verify when no agent runs, also from a group in which one agent is gone. */
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";

import { missingPackage } from "../support/debian.ts";
import { freePort } from "../support/ports.ts";
import { root, Workplace } from "./harness.ts";

const missing = await missingPackage(["python3-cryptography"]);

test("a restore with --gates-from keeps a later revocation", { timeout: 90_000 }, async () => {
  await using place = new Workplace();
  await place.serve();
  const about = ["ab".repeat(32), "--says", "clean"];
  const { id } = await place.json(["attest", "affirm", ...about, "--as", "ann"]);
  await place.json(["backup", "all.backup"]);
  await place.json(["attest", "revoke", String(id), "wrong", "--as", "ann"]);
  await place.stopServing();
  const restore = async (...more: string[]) => place.run(["restore", "all.backup", "--data", ...more]);
  expect((await restore("old")).stdout).toContain("statements that were revoked since then count again");
  expect((await restore("none", "--gates-from", ".")).stderr).toContain("no data of the group main in .");
  expect(await restore("again", "--gates-from", ".quorate")).toMatchObject({
    code: 0,
    stdout: /, roles and/,
  });
  await place.serve({ data: "again" });
  expect(
    (await place.run(["attest", "explain", ...about, "--policy", "ann", "--data", "again"])).stdout,
  ).toMatch(/ann +revoked/);
});

/** Starts agents with keys, and closes the motion `merge` with one signed ballot. */
async function voteAmong(place: Workplace, ids: readonly string[], mechanism: string): Promise<void> {
  const port = await freePort(ids.length);
  const agents = ids.map((id, at) => `${id}=127.0.0.1:${port + at}`);
  await place.json(["init", ...agents, "--mechanism", mechanism, "--data", ".quorate", "--keys", "keys"]);
  await place.serve();
  await place.json(["vote", "open", "merge", "Merge?", "--voters", "ann", "--signed"]);
  await place.json(["vote", "cast", "merge", "yes", "--as", "ann"]);
}

const recordAtB = ["vote", "record", "merge", "--out", "merge.cert", "--data", ".quorate/b"];

test("a command that begins at a learner gets a voter's signature", { timeout: 90_000 }, async () => {
  await using place = new Workplace();
  await voteAmong(place, ["a", "b"], "raft");
  await place.json(["members", "demote", "b"]);
  expect(await place.json(recordAtB)).toMatchObject({ signers: ["a"] });
});

test("with pbft and keys, one agent's folder leads to all signers", { timeout: 90_000 }, async () => {
  await using place = new Workplace();
  await voteAmong(place, ["a", "b", "c", "d"], "pbft");
  expect(await place.json(recordAtB)).toMatchObject({ kind: "valid" });
});

test("once says that it waits for statements, and a gate in doubt or never used has no receipt", async () => {
  await using place = new Workplace();
  await place.serve();
  await place.run(["once", "refund:1", "--", "false"]);
  expect((await place.run(["gates", "receipt", "refund:1"])).stderr).toContain("may or may not have run");
  await place.json(["gates", "rule", "release:*", "--says", "clean", "--policy", "ann"]);
  await place.start(["once", "release:1", "--", "echo", "ab".repeat(32)]).shows(/waits for the statements/);
  expect((await place.run(["gates", "receipt", "release:1"])).code).toBe(1);
});

test.each([
  "attest verify app.cert --about a.tgz --about b.tgz",
  "attest verify app.cert --says signed --says clean",
  "attest verify app.cert --policy boss --policy ann",
  "attest explain app.tgz --policy ann --says signed --says clean",
  "attest explain app.tgz --says clean --policy boss --policy ann",
  "gates rule release:* --policy ann --says signed --says clean",
  "gates rule release:* --says clean --policy boss --policy ann",
])("a second demand does not replace the first: %s", async (line) => {
  await using place = new Workplace();
  const { code, stderr } = await place.run(line.split(" "));
  expect(stderr).toContain("takes only one value");
  expect(code).toBe(2);
});

test("an empty --out is refused before anything is written", async () => {
  await using place = new Workplace();
  expect(await place.run(["attest", "keys", "--out", ""])).toMatchObject({
    code: 2,
    stderr: /name is empty/,
  });
});

describe.each([
  ["raft", "1", 1],
  ["pbft", "4", 3],
])("with %s", (mechanism, agents, seals) => {
  test("statements, receipts and votes are proven offline", { timeout: 150_000 }, async (context) => {
    await using place = new Workplace();
    const { pids } = await place.up("--mechanism", mechanism, "--agents", agents);
    const rule = await place.json([
      "gates",
      "rule",
      "release:*",
      "--says",
      "clean",
      "--policy",
      "2 of ann, bob, cyd",
    ]);
    const as =
      (token: string, key = "") =>
      async (...args: string[]) =>
        place.runAs(token, args, key);
    const admin = as((rule["admin"] as { token: string }).token);
    const tokenOf = async (name: string) =>
      (await admin("access", "token", name, "--role", "write")).stdout.trim();
    const [hers, his] = await Promise.all([tokenOf("ann"), tokenOf("bob")]);
    const [ann, bob, nobody] = [as(hers, "ann.key"), as(his), as("")];
    writeFileSync("app.tgz", "version 1");
    const about = ["app.tgz", "--says", "clean"];
    const policy = ["--policy", "2 of ann, bob, cyd"];

    expect((await as(hers)("attest", "key", "old.key")).code).toBe(0);
    const { subject } = JSON.parse(
      (await as(hers, "old.key")("attest", "affirm", ...about, "--json")).stdout,
    ) as { subject: { sha256: string } };
    await as(hers)("attest", "key", "ann.key");
    expect((await as(hers, "old.key")("attest", "affirm", ...about)).stderr).toContain(
      "ann has registered another key",
    );
    expect((await nobody("attest", "affirm", ...about, "--as", "bob")).stderr).toContain("DENIED");
    expect(await nobody("attest", "explain", ...about, ...policy)).toMatchObject({
      code: 1,
      stdout: /still needs 1 of bob, cyd/,
    });
    const release = ["once", "release:1", "--ask", "--", "echo", subject.sha256];
    expect((await nobody(...release)).code).toBe(75);
    await bob(
      "attest",
      "affirm",
      `${subject.sha256.toUpperCase()}  *app.tgz\r\n`,
      "--says",
      "clean",
      "--evidence",
      "app.tgz",
      "--expires",
      "30d",
    );
    expect((await nobody(...release)).code).toBe(0);

    await admin("gates", "rule", "refund:*", "--of", "ann");
    const refund = ["once", "refund:1", "--ask", "--", "echo", "42.00"];
    await bob(...refund);
    await ann("gates", "approve", "refund:1");
    await bob(...refund);
    await nobody("vote", "open", "merge", "Merge?", "--voters", "ann,bob", "--signed");
    await Promise.all([ann("vote", "cast", "merge", "yes"), bob("vote", "cast", "merge", "yes")]);

    if (pids.length > 1) process.kill(pids[3]!, "SIGKILL");
    const neighbour = join(place.folder, "keys.json.new");
    writeFileSync(neighbour, "the user's");
    const made = await Promise.all([
      nobody("attest", "keys", "--out", "keys.json"),
      nobody("attest", "certify", ...about, ...policy, "--out", "app.cert"),
      nobody("gates", "receipt", "release:1", "--out", "release.cert"),
      nobody("gates", "receipt", "refund:1", "--out", "refund.cert"),
      nobody("vote", "record", "merge", "--out", "merge.cert"),
    ]);
    expect(made.map(({ stderr }) => stderr).join("")).toBe("");
    expect(readFileSync(neighbour, "utf8")).toBe("the user's");
    await place.run(["down"]);

    const verify = async (file: string, ...more: string[]) =>
      place.run(["cert", "verify", file, "--keys", "keys.json", ...more]);
    const app = await verify("app.cert", "--about", ...about, ...policy);
    expect(app.stdout).toMatch(
      /ann: affirms\n {2}bob: affirms\n {2}cyd: silent\n {2}expires at .*does not prove that the keys of bob are theirs/s,
    );
    const { signers } = JSON.parse((await verify("refund.cert", "--json")).stdout) as { signers: string[] };
    expect(signers.length).toBeGreaterThanOrEqual(Math.min(seals, 2));
    expect((await verify("refund.cert")).stdout).toMatch(
      /refund:1 ran with \["echo","42.00"\]\n {2}approved by ann at /,
    );
    expect((await verify("release.cert")).stdout).toContain('proves that "clean" was affirmed by ann, bob');
    expect((await verify("release.cert")).stdout).toMatch(/bob: affirms\n {2}cyd: silent\n {2}expires at /);
    expect((await verify("merge.cert")).stdout).toContain("does not prove that no ballot was left out");
    writeFileSync("app.tgz", "version 2");
    expect(await verify("app.cert", "--about", "app.tgz")).toMatchObject({
      code: 1,
      stderr: /about another thing.*verify it without/s,
    });
    expect((await verify("keys.json", "--about", "app.tgz")).stderr).not.toContain("verify it without");
    const blob = `sha256-${subject.sha256}`;
    writeFileSync(blob, "version 1");
    expect((await verify("app.cert", "--about", blob)).code).toBe(0);
    writeFileSync(blob, "version 2");
    expect((await verify("app.cert", "--about", blob)).code).toBe(2);
    writeFileSync("windows.cert", `\uFEFF${readFileSync("app.cert", "utf8").replaceAll("\n", "\r\n")}`);
    expect((await verify("windows.cert")).code).toBe(0);
    for (const file of ["app.cert", "keys.json"])
      writeFileSync(`wide-${file}`, `\uFEFF${readFileSync(file, "utf8")}`, "utf16le");
    expect((await place.run(["cert", "verify", "wide-app.cert", "--keys", "wide-keys.json"])).code).toBe(0);
    expect(await place.run(["cert", "verify", "app.cert"])).toMatchObject({ code: 2, stderr: /--keys/ });

    context.skip(missing !== undefined, missing);
    const inPython = (file: string): string =>
      spawnSync("/usr/bin/python3", [`${root}test/support/verify-certificate.py`, file, "keys.json"], {
        encoding: "utf8",
      }).stdout.trim();
    writeFileSync(
      "damaged.cert",
      readFileSync("app.cert", "utf8").replace(/("payload": ".{200})..../, "$1AAAA"),
    );
    const verdicts = ["app", "release", "refund", "merge", "damaged"].map((name) => inPython(`${name}.cert`));
    expect(verdicts).toEqual([
      "valid statements",
      "valid receipt",
      "valid receipt",
      "valid motion",
      /^invalid/,
    ]);
  });
});

test("a printed certificate comes with the warning that today's keys reject it", async () => {
  await using place = new Workplace();
  await place.serve();
  await place.json(["vote", "open", "merge", "Merge?", "--voters", "ann", "--signed"]);
  await place.json(["vote", "cast", "merge", "yes", "--as", "ann"]);
  await place.json(["attest", "key", "ann.key", "--as", "ann"]);
  for (const out of [["--out", "merge.cert"], []])
    expect((await place.run(["vote", "record", "merge", ...out])).stderr).toContain("Against today's keys");
});

/**
 * Goal: agents on several machines need only the few commands that the guide shows. Method: those commands, with real processes. Ports on this
 * machine stand for the machines, and the agents use keys as on a network.
 */
import { X509Certificate } from "node:crypto";
import {
  copyFileSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  symlinkSync,
  writeFileSync,
  mkdirSync,
} from "node:fs";
import { join } from "node:path";
import { describe, expect, test, vi } from "vitest";

import { draftOf } from "../../src/files/durable-file.ts";
import { freePort, until } from "../support/runtime.ts";
import { root, Workplace } from "./harness.ts";

/** Free ports in a row. */
async function addresses(count: number): Promise<string[]> {
  const first = await freePort(count);
  return Array.from({ length: count }, (_, at) => `127.0.0.1:${first + at}`);
}

describe("agents with keys", { timeout: 90_000 }, () => {
  test("are created together, find each other, add another agent, and serve clients with keys", async () => {
    await using place = new Workplace();
    const [a = "", b = "", c = "", d = ""] = await addresses(4);
    const made = await place.run(["init", `a=${a}`, `b=${b}`, `c=${c}`, "--data", "fleet", "--keys", "keys"]);
    expect(made.stdout).toContain("fleet/b is for b");
    expect(made.stdout).toContain("keys/authority.pem signed these keys");
    const start = async (id: string, data: string): Promise<void> => {
      await place.start(["agent", "--data", data]).shows(new RegExp(`${id} listens on`));
    };
    await Promise.all(["a", "b", "c"].map(async (id) => start(id, `fleet/${id}`)));

    await place.run(["keys", "--client", "ann"]);
    const asAnn = ["--keys", "keys/ann.pem"];
    expect(await place.run(["put", "model", "v42", "--agent", b, ...asAnn])).toMatchObject({ code: 0 });
    expect(await place.run(["get", "model", "--data", "fleet/c"])).toMatchObject({ stdout: "v42\n" });
    const stranger = await place.run(["get", "model", "--agent", b, "--data", "keys"]);
    expect(stranger.code).toBe(1);
    expect(stranger.stderr).toContain("it talks only to those that have keys");

    await place.run(["keys", "--client", "eve", "--in", "other"]);
    const asEve = ["status", "--data", "fleet/a", "--keys", "other/eve.pem"];
    expect((await place.run(asEve)).stdout).toMatch(/^b +denied .*^b: .* is not trusted/ms);
    expect((await place.json(asEve))["agents"]).toContainEqual({
      id: "b",
      address: b,
      state: "down",
      cause: "denied",
    });

    await place.run(["keys", "d"]);
    await place.run(["init", "--id", "d", "--listen", d, "--join", a, "--keys", "keys/d.pem", "--data", "d"]);
    await start("d", "d");
    const joined = await place.json(["members", "add", `d=${d}`, "--agent", a, ...asAnn]);
    expect(joined).toMatchObject({ members: [{}, {}, {}, { id: "d", part: "voter" }] });
    const page = await place.run(["doctor", "--data", "d"]);
    expect(page.stdout).toContain("its TLS keys are valid until");
    await place.run(["keys", "--client", "ann", "--force", "--days", "3"]);
    const fromAfar = await place.run(["doctor", "--agent", a, ...asAnn]);
    expect(fromAfar.stdout).toMatch(/keys\/ann\.pem\n +! its TLS keys are valid until/);
  });
});

describe("quorate keys", { timeout: 60_000 }, () => {
  test("creates files that only their owner can read, lists them, and replaces none without --force", async () => {
    await using place = new Workplace();
    const first = await place.json(["keys", "a", "b"]);
    expect(first).toMatchObject({
      files: [
        { file: "keys/a.pem", name: "a", isAgent: true },
        { file: "keys/b.pem", name: "b", isAgent: true },
      ],
    });
    // Windows has no mode bits.
    const isPrivate = (file: string): boolean =>
      process.platform === "win32" || (statSync(`keys/${file}`).mode & 0o077) === 0;
    expect(readdirSync("keys").filter((file) => !isPrivate(file))).toEqual([".gitignore", "authority.crt"]);
    expect(readFileSync("keys/authority.crt", "utf8")).not.toContain("PRIVATE KEY");
    const again = await place.run(["keys", "c", "a"]);
    expect(again).toMatchObject({ code: 1 });
    expect(again.stderr).toContain("DATA_EXISTS");
    expect(existsSync("keys/c.pem")).toBe(false);
    expect(await place.run(["keys", "a", "--force", "--days", "20d"])).toMatchObject({ code: 0 });
    const shown = await place.run(["keys"]);
    expect(shown.stdout).toMatch(/keys\/a\.pem +agent a +\d{4}-\d\d-\d\d\n/);
  });

  test("hides keys from git in an empty folder, such as a killed run leaves", async () => {
    await using place = new Workplace();
    mkdirSync("keys");
    await place.run(["keys", "a"]);
    expect(readFileSync("keys/.gitignore", "utf8")).toBe("*\n");
  });

  test("leaves other files in the folder alone, and does not turn a client's keys into an agent's", async () => {
    await using place = new Workplace();
    writeFileSync(".gitignore", "node_modules\n");
    await place.run(["keys", "--client", "ann", "--in", "."]);
    expect(readFileSync(".gitignore", "utf8")).toBe("node_modules\n");
    const renewed = await place.run(["keys", "ann", "--force", "--in", "."]);
    expect([renewed.code, renewed.stderr]).toEqual([2, expect.stringContaining("Add --client")]);
    expect((await place.run(["keys", "--in", "."])).stdout).toMatch(/client ann/);
  });

  test("--trust needs only the other authority's certificate", async () => {
    await using place = new Workplace();
    await place.run(["keys", "a", "--in", "old"]);
    writeFileSync("certificate.pem", new X509Certificate(readFileSync("old/authority.pem")).toString());
    expect(await place.run(["keys", "a", "--in", "new", "--trust", "certificate.pem"])).toMatchObject({
      code: 0,
    });
    expect(readFileSync("new/a.pem", "utf8")).toContain(readFileSync("certificate.pem", "utf8"));
    await place.json(["init", "a=127.0.0.1:7400", "c=127.0.0.1:7401", "--keys", "new", "--data", "fleet"]);
    for (const file of ["new/c.pem", "new/authority.crt"])
      expect(readFileSync(file, "utf8")).toContain(readFileSync("certificate.pem", "utf8"));
    expect(await place.run(["keys", "--in", "new", "--trust", "certificate.pem"])).toMatchObject({ code: 2 });
    const none = await place.run(["keys", "b", "--in", "new", "--trust", "new/.gitignore"]);
    expect(none.code).toBeGreaterThan(0);
    expect(none.stderr).toContain("has no certificate of an authority");
  });

  test("without --trust, a note names the files that lose an authority", async () => {
    await using place = new Workplace();
    await place.run(["keys", "a", "--in", "old"]);
    const renew = ["keys", "a", "--force"];
    const trust = ["--trust", "old/authority.pem"];
    await place.run(["keys", "a", ...trust]);
    expect(await place.run([...renew, ...trust])).toMatchObject({ code: 0, stderr: "" });
    expect((await place.run(["keys", "b"])).stderr).toMatch(/no longer trusted in keys.authority\.crt\. /);
    expect((await place.run(renew)).stderr).toMatch(/no longer trusted in keys.a\.pem\. .*--trust/);
    expect(await place.run(renew)).toMatchObject({ code: 0, stderr: "" });
  });

  test("expired keys are neither made nor given to an agent, and a note says if renewing gains nothing", async () => {
    await using place = new Workplace();
    const makeAgo = async (days: number, ...words: string[]): Promise<void> => {
      using _clock = vi.spyOn(Date, "now").mockReturnValue(new Date().getTime() - days * 86_400_000);
      await place.json(["keys", "a", ...words]);
    };
    await makeAgo(3651, "--in", "over");
    const before = readFileSync("over/a.pem", "utf8");
    const refused = await place.run(["keys", "a", "--force", "--in", "over"]);
    expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining("has expired")]);
    expect(readFileSync("over/a.pem", "utf8")).toBe(before);

    await makeAgo(3640, "--days", "1");
    const init = ["init", "a=127.0.0.1:7400", "--keys", "keys", "--data", "fleet"];
    expect((await place.run(init)).stderr).toContain("a.pem has expired");
    expect((await place.run(["keys", "a", "--force"])).stderr).toContain("The authority expires soon");
    expect(await place.run(init)).toMatchObject({ code: 0 });
  });

  test("the guide's commands replace one authority by another", async () => {
    await using place = new Workplace();
    const guide = readFileSync(join(root, "docs/guides/several-machines.md"), "utf8");
    const [, commands = ""] = /```sh\n(mv keys [^`]+)```/.exec(guide) ?? [];
    const [address = ""] = await addresses(1);
    await place.run(["keys", "a", "b", "c", "--host", "agents.example.com"]);
    await place.run(["init", "--id", "a", "--listen", address, "--keys", "keys/a.pem", "--data", "a"]);
    const agent = place.start(["agent", "--data", "a"]);
    await agent.shows(/a listens on/);
    renameSync("keys", "old-keys");
    const [, ...others] = commands.trim().split("\n");
    expect(others).toHaveLength(4);
    for (const line of others) {
      const [, words = "", step, folder] = /^quorate (.+?) *# (\d?)(?:\. copy (.+?)\/)?/.exec(line) ?? [];
      expect(await place.run(words.split(" "))).toMatchObject({ code: 0 });
      if (step === "" || folder === undefined) continue;
      copyFileSync(`${folder}/a.pem`, "a/keys.pem");
      await until(
        () => `${agent.stdout}${agent.stderr}`.split("are new, and in use").length === Number(step) + 1,
        `step ${step}`,
      );
    }
    expect(new X509Certificate(readFileSync("a/keys.pem")).subjectAltName).toContain("agents.example.com");
    await place.run(["keys", "--client", "ann"]);
    await place.run(["keys", "--client", "ann", "--in", "old-keys"]);
    const put = async (keys: string): Promise<unknown> =>
      place.run(["put", "k", "v", "--agent", address, "--keys", keys]);
    expect(await put("keys/ann.pem")).toMatchObject({ code: 0 });
    expect(await put("old-keys/ann.pem")).toMatchObject({ code: 1 });
  });

  test.each(["--from=nowhere", "--replication-quorum=3"])(
    "init %s is refused before it makes keys",
    async (flag) => {
      await using place = new Workplace();
      const { code } = await place.run(["init", "a=127.0.0.1:7400", "--data", "d", "--keys", "keys", flag]);
      expect(code).toBeGreaterThan(0);
      expect(readdirSync(".")).toEqual([]);
    },
  );

  test.runIf(process.platform === "linux")("names that differ only in case never share a file", async () => {
    await using place = new Workplace();
    await place.json(["keys", "Bob", "bob", "Cyd"]);
    // These links stand for a disk that ignores case.
    symlinkSync("Cyd.pem", "keys/cyd.pem");
    const before = readdirSync("keys");
    symlinkSync(draftOf("Ann.pem"), draftOf("keys/ann.pem"));
    expect((await place.run(["keys", "Ann", "ann"])).stderr).toContain("Ann and ann would share one file");
    expect((await place.run(["keys", "cyd", "--force"])).stderr).toContain(
      "cyd and Cyd would share one file",
    );
    const init = await place.run(["init", "cyd=127.0.0.1:7400", "--data", "f", "--keys", "keys"]);
    expect(init.stderr).toContain("not of agent cyd");
    expect(readdirSync("keys")).toEqual(before);
  });

  test.each([
    [["keys"], "For the keys of the map: quorate list"],
    [["keys", "authority"], "reserved for the authority"],
    [["init", "--id", "a", "--listen", "10.0.0.1:7400", "--data", "d"], "`quorate keys`"],
    [["init", "a=0.0.0.0:7400", "--data", "d"], "Others can't reach an agent at 0.0.0.0:7400"],
    [["init", "a=10.0.0.1:7400", "--id", "a", "--data", "d"], "These options are for a single agent"],
    [["init", "--data", "d"], "No agent is named."],
    [["init", "a=127.0.0.1:7400", "b=127.0.0.1:7400", "--data", "d"], "Two agents have the address"],
    [["status", "--agent", "10.0.0.1:7400"], "`quorate keys`"],
    [["status", "--agent", "10.0.0.1:7400", "--keys", "nowhere.pem"], "there is no such file"],
  ])("quorate %j is answered with what to do", async (words, answer) => {
    await using place = new Workplace();
    const { code, stderr } = await place.run(words);
    expect(code).toBeGreaterThan(0);
    expect(stderr).toContain(answer);
    expect(existsSync("d")).toBe(false);
  });
});

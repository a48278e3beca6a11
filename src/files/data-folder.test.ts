import { createPublicKey, verify } from "node:crypto";
import {
  mkdirSync,
  readFileSync,
  readdirSync,
  rmSync,
  rmdirSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { failure, temporaryFolder } from "../../test/support/runtime.ts";
import { QuorateError } from "../core/errors.ts";
import { agentId } from "../core/ids.ts";
import { DiskError } from "../journal/disk.ts";
import { withJournal } from "./backup/stored-state.ts";
import { readClusterFile, writeClusterFile } from "./cluster-file.ts";
import { clusterIdText, newClusterId } from "./cluster-id.ts";
import { unusable } from "./access.ts";
import { createDataFolder, DataFolder, moveToCluster, readIdentity } from "./data-folder.ts";
import { hasOpen, readOwner } from "./lock-owner.ts";

describe("a data folder", () => {
  test("is created with identity, journal, and a key that only its owner may read", () => {
    const path = join(temporaryFolder(), "deep", "agent_1");
    const made = createDataFolder(path, { agent: "agent_1" });
    expect(readIdentity(path)).toEqual(made);
    expect(readdirSync(path).toSorted()).toEqual(["identity.json", "journal", "key.pem", "snapshots"]);
    expect(statSync(join(path, "key.pem")).mode & 0o777).toBe(0o600);
    expect(readdirSync(join(path, ".."))).toEqual(["agent_1"]);
  });

  test("has its own key, cluster and journal", () => {
    const path = temporaryFolder();
    const one = createDataFolder(join(path, "1"), { agent: "a" });
    const other = createDataFolder(join(path, "2"), { agent: "a" });
    expect(one.publicKey).not.toEqual(other.publicKey);
    expect(one.journal).not.toEqual(other.journal);
    expect(one.cluster).not.toEqual(other.cluster);
    const same = createDataFolder(join(path, "3"), { agent: "b", cluster: one.cluster });
    expect(same.cluster).toEqual(one.cluster);
  });

  test.runIf(process.platform === "linux")("is not left open if its snapshots are unusable", async () => {
    const path = join(temporaryFolder(), "a");
    createDataFolder(path, { agent: "a" });
    rmdirSync(join(path, "snapshots"));
    writeFileSync(join(path, "snapshots"), "");
    expect((await failure(async () => DataFolder.open(path))).code).toBe("DENIED");
    expect(hasOpen(readOwner(path, 1)!, path)).toBe(false);
  });

  test("is opened with the cluster that a recovery gave it just before the lock was free", async () => {
    const [path, cluster] = [join(temporaryFolder(), "a"), newClusterId()];
    createDataFolder(path, { agent: "a" });
    const opening = DataFolder.open(path);
    moveToCluster(path, cluster);
    using folder = await opening;
    expect(folder.identity.cluster).toEqual(cluster);
  });

  test("reports a full disk to the commands that work on its journal", async () => {
    const path = join(temporaryFolder(), "a");
    createDataFolder(path, { agent: "a" });
    using folder = await DataFolder.open(path);
    const working = withJournal(folder, async () => Promise.reject(new DiskError("ENOSPC", "no space left")));
    await expect(working).rejects.toHaveProperty("code", "DISK_FULL");
  });

  test("is never created over existing files", async () => {
    const path = temporaryFolder();
    createDataFolder(join(path, "a"), { agent: "a" });
    const before = readFileSync(join(path, "a", "identity.json"), "utf8");
    expect((await failure(() => createDataFolder(join(path, "a"), { agent: "b" }))).code).toBe("DATA_EXISTS");
    expect(readFileSync(join(path, "a", "identity.json"), "utf8")).toBe(before);
    mkdirSync(join(path, "full"));
    writeFileSync(join(path, "full", "precious"), "");
    expect((await failure(() => createDataFolder(join(path, "full"), { agent: "b" }))).code).toBe(
      "DATA_EXISTS",
    );
    const detour = `${path}/full/missing/..`;
    expect((await failure(() => createDataFolder(detour, { agent: "b" }))).code).toBe("DATA_EXISTS");
    expect(readdirSync(path).toSorted()).toEqual(["a", "full"]);
  });

  test("can be created in place of an empty folder", () => {
    const path = temporaryFolder();
    mkdirSync(join(path, "empty"));
    createDataFolder(join(path, "empty"), { agent: "a" });
    expect(readIdentity(join(path, "empty")).agent).toBe("a");
  });

  test("is created where a link to an empty folder leads", () => {
    const path = temporaryFolder();
    mkdirSync(join(path, "disk"));
    symlinkSync(join(path, "disk"), join(path, "link"));
    const made = createDataFolder(join(path, "link"), { agent: "a" });
    expect(readIdentity(join(path, "disk"))).toEqual(made);
  });

  test("of the first version gets a snapshot folder when it is opened; an existing one stays unchanged", async () => {
    const path = join(temporaryFolder(), "a");
    createDataFolder(path, { agent: "a" });
    rmdirSync(join(path, "snapshots"));
    const folder = await DataFolder.open(path);
    expect(folder.snapshots.list()).toEqual([]);
    folder.close();
    writeFileSync(join(path, "snapshots", "one"), "");
    const again = await DataFolder.open(path);
    expect(again.snapshots.list()).toEqual(["one"]);
    again.close();
  });

  test("is not created by opening it; the error names the command that creates it", async () => {
    const path = temporaryFolder();
    const error = await failure(async () => DataFolder.open(join(path, "nothing")));
    expect(error.code).toBe("DATA_MISSING");
    expect(error.hint).toMatch(/quorate init|quorate up/);
    expect(readdirSync(path)).toEqual([]);
  });

  test("signs with its own key", async () => {
    const path = join(temporaryFolder(), "a");
    createDataFolder(path, { agent: "a" });
    const folder = await DataFolder.open(path);
    const message = Buffer.from("what was decided");
    const key = createPublicKey({
      key: { kty: "OKP", crv: "Ed25519", x: Buffer.from(folder.identity.publicKey).toString("base64url") },
      format: "jwk",
    });
    expect(verify(undefined, message, key, folder.sign(message))).toBe(true);
    folder.close();
  });

  test("of another agent or cluster is rejected as foreign, and not locked", async () => {
    const path = join(temporaryFolder(), "a");
    const { cluster } = createDataFolder(path, { agent: "agent_1" });
    for (const expected of [{ agent: "agent_2" }, { cluster: newClusterId() }]) {
      const error = await failure(async () => DataFolder.open(path, expected));
      expect(error.code).toBe("DATA_FOREIGN");
      expect(error.hint).toContain("quorate init");
    }
    (await DataFolder.open(path, { agent: "agent_1", cluster })).close();
  });

  test("with another agent's private key is rejected as foreign", async () => {
    const path = temporaryFolder();
    createDataFolder(join(path, "a"), { agent: "a" });
    createDataFolder(join(path, "b"), { agent: "b" });
    writeFileSync(join(path, "a", "key.pem"), readFileSync(join(path, "b", "key.pem")));
    const error = await failure(async () => DataFolder.open(join(path, "a")));
    expect(error.code).toBe("DATA_FOREIGN");
    writeFileSync(join(path, "a", "key.pem"), "no key");
    expect((await failure(async () => DataFolder.open(join(path, "a")))).code).toBe("DATA_CORRUPT");
  });

  test("whose key can't be read is not called corrupt, unless the key is gone", async () => {
    const path = join(temporaryFolder(), "a");
    createDataFolder(path, { agent: "a" });
    rmSync(join(path, "key.pem"));
    expect((await failure(async () => DataFolder.open(path))).code).toBe("DATA_CORRUPT");
    // Unlike a file without permissions, this fails for root, too.
    mkdirSync(join(path, "key.pem"));
    expect((await failure(async () => DataFolder.open(path))).code).toBe("DENIED");
  });

  test("of a later format is rejected with the newest format that this version reads", async () => {
    const path = temporaryFolder();
    writeFileSync(join(path, "identity.json"), '{"format":3}');
    expect((await failure(() => readIdentity(path))).message).toContain("up to 2.");
    expect((await failure(() => readClusterFile(join(path, "identity.json")))).message).toContain("up to 2.");
  });

  test.each([
    ["{", "DATA_CORRUPT"],
    ["[]", "DATA_VERSION"],
    ["7", "DATA_CORRUPT"],
    ['{"format":3}', "DATA_VERSION"],
    ['{"format":1,"agent":"a"}', "DATA_CORRUPT"],
    ['{"format":1,"agent":"../a","cluster":"00","journal":"00","publicKey":""}', "DATA_CORRUPT"],
  ])("whose identity file holds %j is refused as %s", async (text, code) => {
    const path = join(temporaryFolder(), "a");
    createDataFolder(path, { agent: "a" });
    writeFileSync(join(path, "identity.json"), text);
    expect((await failure(() => readIdentity(path))).code).toBe(code);
  });
});

describe("an error of the operating system", () => {
  test.each([
    ["ENOSPC", "DISK_FULL", "Free some space"],
    ["EDQUOT", "DISK_FULL", "Free some space"],
    ["EROFS", "DENIED", "check the disk"],
    ["EPERM", "DENIED", "permissions"],
  ])("%s becomes %s, with a hint", (code, expected, hint) => {
    const error = unusable(
      "the/folder",
      Object.assign(new Error(`${code}: so it is`), { code }),
    ) as QuorateError;
    expect(error).toMatchObject({ code: expected, outcome: "notDone" });
    expect(error.message).toContain("the/folder");
    expect(error.hint).toContain(hint);
  });

  test("is the only kind that is translated: others are returned unchanged", () => {
    const own = new QuorateError("DATA_LOCKED", "", { outcome: "notDone", hint: "" });
    const bug = new Error("a bug");
    expect(unusable("x", own)).toBe(own);
    expect(unusable("x", bug)).toBe(bug);
  });

  test("is also reported if the path leads through a file", async () => {
    const path = temporaryFolder();
    writeFileSync(join(path, "file"), "");
    const error = await failure(() => createDataFolder(join(path, "file", "agent"), { agent: "a" }));
    expect(error.code).toBe("DENIED");
    const onFile = await failure(() => createDataFolder(join(path, "file"), { agent: "a" }));
    expect(onFile.code).toBe("DATA_EXISTS");
    expect(readdirSync(path)).toEqual(["file"]);
  });
});

describe("the cluster file", () => {
  test("has the cluster's id and the addresses of its agents", () => {
    const path = join(temporaryFolder(), "cluster.json");
    const file = {
      cluster: newClusterId(),
      agents: [
        { id: agentId("agent_1"), address: "127.0.0.1:7401" },
        { id: agentId("agent_2"), address: "127.0.0.1:7402" },
      ],
    };
    writeClusterFile(path, file);
    expect(readClusterFile(path)).toEqual(file);
    expect(JSON.parse(readFileSync(path, "utf8"))).toMatchObject({
      format: 1,
      cluster: clusterIdText(file.cluster),
    });
  });

  test.each([
    ['{"format":9}', "DATA_VERSION"],
    ['{"format":1,"cluster":"x","agents":[]}', "DATA_CORRUPT"],
    [`{"format":1,"cluster":"${"0".repeat(32)}","agents":[{"id":"a","address":"nowhere"}]}`, "DATA_CORRUPT"],
    [`{"format":1,"cluster":"${"0".repeat(32)}"}`, "DATA_CORRUPT"],
  ])("that holds %j is refused as %s", async (text, code) => {
    const path = join(temporaryFolder(), "cluster.json");
    writeFileSync(path, text);
    expect((await failure(() => readClusterFile(path))).code).toBe(code);
  });

  test("is reported as missing if it does not exist", async () => {
    const error = await failure(() => readClusterFile(join(temporaryFolder(), "cluster.json")));
    expect(error.code).toBe("DATA_MISSING");
  });
});

/** Goal: `up` and `keys` create files completely or not at all, even if the power fails. Method: as in `files/durable-file.test.ts`. */
import { X509Certificate } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { expectWholeOrAsBefore } from "../../../test/support/power-failures.ts";
import { temporaryFolder } from "../../../test/support/runtime.ts";
import { agentId } from "../../core/ids.ts";
import type { ClusterFile } from "../../files/cluster-file.ts";
import { newClusterId } from "../../files/cluster-id.ts";
import { draftOf } from "../../files/durable-file.ts";
import { whileFailing } from "../../files/test-failing.ts";
import { failureFrom } from "../failure.ts";
import { keysIn, makeKeys } from "../keys/key-folder.ts";
import {
  changePorts,
  clearClusterFolder,
  createAgentFolder,
  createClusterFolder,
  hasPorts,
  readAgentFolder,
  readClusterFolder,
  requireSameFounders,
  wasMovedAside,
} from "./cluster-folder.ts";

test("after a power failure, a cluster's folder is complete or absent", async () => {
  const agents = [{ id: agentId("a"), address: "127.0.0.1:7400" }];
  const path = (folder: string): string => join(folder, "work", ".quorate");
  await expectWholeOrAsBefore({
    work: async (folder) => createClusterFolder(path(folder), agents),
    found: (folder) => readClusterFolder(path(folder))?.map(({ id, address, lost }) => [id, address, lost]),
  });
});

const pair = ["a", "b"].map((id, at) => ({ id: agentId(id), address: `127.0.0.1:${7400 + at}` }));

test("after a power failure in an empty folder, no part of a cluster is taken for all of it", async () => {
  await expectWholeOrAsBefore({
    work: async (folder) => createClusterFolder(folder, pair),
    found: (folder) => {
      try {
        return readClusterFolder(folder)?.map(({ id, lost }) => [id, lost]);
      } catch (error) {
        if (String(error).includes("is half made")) return undefined;
        throw error;
      }
    },
  });
}, 60_000);

test.each([
  ["a cluster", async (path: string) => createClusterFolder(path, pair)],
  [
    "an agent",
    async (path: string) => createAgentFolder(path, "a", { cluster: newClusterId(), agents: pair }),
  ],
])("one of two calls creates %s in the empty folder behind a link", async (_, create) => {
  const [real, link] = [temporaryFolder(), join(temporaryFolder(), "link")];
  symlinkSync(real, link);
  const { ino } = statSync(real);
  expect(await Promise.allSettled([create(link), create(link)])).toMatchObject([
    { status: "fulfilled" },
    { reason: { code: "DATA_EXISTS" } },
  ]);
  expect(statSync(link).ino).toBe(ino);
});

test("keys and their authority survive a power failure once they were created", async () => {
  const path = (folder: string): string => join(folder, "secret", "keys");
  const authority = (folder: string): string => readFileSync(join(path(folder), "authority.pem"), "utf8");
  await expectWholeOrAsBefore({
    given: async (folder) => makeKeys(path(folder), { names: ["a"], isAgent: true }),
    work: async (folder) => makeKeys(path(folder), { names: ["b"], isAgent: true }),
    found: (folder) => [authority(folder), keysIn(path(folder)).map(({ name }) => name)],
  });
});

test.each(["b.pem", "authority.crt"])(
  "if the disk refuses %s, the same request works later",
  async (file) => {
    const [folder, request] = [temporaryFolder(), { names: ["a", "b", "a"], isAgent: true }];
    const obstacle = join(folder, draftOf(file));
    mkdirSync(obstacle);
    await expect(makeKeys(folder, request)).rejects.toThrow(obstacle);
    rmSync(obstacle, { recursive: true });
    await makeKeys(folder, request);
    expect(readdirSync(folder).toSorted()).toEqual(["a.pem", "authority.crt", "authority.pem", "b.pem"]);
  },
);

test("keys that we may not look for are not taken for missing ones", () => {
  const folder = join(temporaryFolder(), "closed", "keys");
  expect(() => whileFailing("statSync", "EACCES", () => keysIn(folder))).toThrow("may not use it");
});

test("two commands that make the first keys at the same time share one authority", async () => {
  const folder = temporaryFolder();
  const made = await Promise.all(
    ["b", "c"].map(async (name) => makeKeys(folder, { names: [name], isAgent: false })),
  );
  expect(made.filter(({ newAuthority }) => newAuthority !== undefined)).toHaveLength(1);
  const certificate = (file: string) => new X509Certificate(readFileSync(join(folder, file)));
  for (const file of ["b.pem", "c.pem"])
    expect(certificate(file).verify(certificate("authority.pem").publicKey)).toBe(true);
});

test("a key that another command has just made is not replaced, and none of ours stays", async () => {
  const folder = temporaryFolder();
  await makeKeys(folder, { names: ["a"], isAgent: true });
  const ours = makeKeys(folder, { names: ["b", "c"], isAgent: true });
  writeFileSync(join(folder, "c.pem"), "theirs");
  await expect(ours).rejects.toMatchObject({ code: "DATA_EXISTS" });
  expect(readFileSync(join(folder, "c.pem"), "utf8")).toBe("theirs");
  expect(readdirSync(folder).filter((name) => /^[bc]\./.test(name))).toEqual(["c.pem"]);
});

test("the drafts of a killed command are removed, but not those of one that runs", async () => {
  const folder = temporaryFolder();
  const drafts = ["killed.pem.part-01234567", "running.pem.part-01234567"];
  for (const draft of drafts) writeFileSync(join(folder, draft), "");
  utimesSync(join(folder, drafts[0]!), 0, 0);
  await makeKeys(folder, { names: ["a"], isAgent: true });
  expect(readdirSync(folder).filter((name) => name.includes(".part-"))).toEqual([drafts[1]]);
});

test("links to another disk are followed, and never replaced by an empty cluster", async () => {
  const agents = [{ id: agentId("agent_1"), address: "127.0.0.1:7400" }];
  const root = temporaryFolder();
  const [link, real, moved] = [join(root, "link"), join(root, "real"), join(root, "moved")];
  // `up --fresh` moves the folder aside twice, often within a millisecond.
  vi.useFakeTimers({ toFake: ["Date"] });
  onTestFinished(() => void vi.useRealTimers());
  mkdirSync(real);
  symlinkSync(real, link);
  await createClusterFolder(link, agents);
  expect(clearClusterFolder(link)).toContain("real.old-");
  expect(wasMovedAside(link)).toBe(true);
  await createClusterFolder(link, agents);
  renameSync(join(real, "agent_1"), moved);
  symlinkSync(moved, join(real, "agent_1"));
  expect(readClusterFolder(link)).toMatchObject(agents);
  rmSync(moved, { recursive: true });
  await expect(createClusterFolder(link, agents)).rejects.toThrow("leads to no agent's data");
});

test("an agent's folder under another name is pointed out, but not used", async () => {
  const folder = temporaryFolder();
  await createClusterFolder(folder, [{ id: agentId("a"), address: "127.0.0.1:7400" }]);
  renameSync(join(folder, "a"), join(folder, "first"));
  const [agent] = readClusterFolder(folder)!;
  expect(failureFrom(agent?.lost).hint).toContain(`If ${join(folder, "first")} is its latest state`);
});

test("a dangling link is explained, and its target is not created", async () => {
  const root = temporaryFolder();
  const [link, target] = [join(root, "link"), join(root, "unmounted")];
  symlinkSync(target, link);
  const created = createClusterFolder(link, [{ id: agentId("a"), address: "127.0.0.1:7400" }]);
  await expect(created).rejects.toThrow(`${link} is a link to ${target}, which does not exist.`);
  expect(existsSync(target)).toBe(false);
});

test("other ports leave the agents' hosts as they are", async () => {
  const folder = temporaryFolder();
  await createClusterFolder(folder, [
    { id: agentId("a"), address: "127.0.0.2:7400" },
    { id: agentId("b"), address: "[::1]:7401" },
  ]);
  expect(hasPorts(readClusterFolder(folder)!, 7400)).toBe(true);
  changePorts(folder, 7500);
  expect(readClusterFolder(folder)).toMatchObject([{ address: "127.0.0.2:7500" }, { address: "[::1]:7501" }]);
});

test("renewed keys keep their host names", async () => {
  const [folder, request] = [temporaryFolder(), { names: ["a"], isAgent: true, replace: true }];
  const hosts = () => new X509Certificate(readFileSync(join(folder, "a.pem"))).subjectAltName;
  await makeKeys(folder, { ...request, hostsOf: () => ["agents.example.com", "10.0.0.1", "fd00::a"] });
  const before = hosts();
  expect(before).toContain("DNS:agents.example.com");
  await makeKeys(folder, request);
  expect(hosts()).toBe(before);
});

test("of a pbft group's cluster.json, only addresses and order may change", async () => {
  const folder = join(temporaryFolder(), "cluster");
  await createClusterFolder(folder, pair, { choice: { mechanism: "pbft" } });
  const { file } = readAgentFolder(join(folder, "a"));
  const [a, b] = [file.agents[0]!, file.agents[1]!];
  const starting = (edit: Partial<ClusterFile>) => () =>
    requireSameFounders(join(folder, "a"), "a", { ...file, ...edit });
  expect(starting({ agents: [{ ...b, address: "127.0.0.1:7409" }, a] })).not.toThrow();
  expect(starting({ agents: [a] })).toThrow("founded with");
  expect(starting({ agents: [a, { ...b, publicKey: a.publicKey! }] })).toThrow("founded with");
  expect(starting({ mechanism: "raft" })).toThrow("founded with");
  await createAgentFolder(join(folder, "anew"), "a", file);
  expect(() => requireSameFounders(join(folder, "anew"), "a", file)).toThrow("another key for a");
});

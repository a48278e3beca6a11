/** A data folder that is damaged by hand in each way, and the port of its agent. */
import {
  chmodSync,
  chownSync,
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { Child } from "../../../test/support/child.ts";
import { TestKeys } from "../../../test/support/keys.ts";
import { temporaryFolder, until } from "../../../test/support/runtime.ts";
import { AgentRuntime } from "../../agent/agent.ts";
import { NodeDisk } from "../../files/node-disk.ts";
import { createClusterFolder, readClusterFolder } from "../cluster/cluster-folder.ts";
import { localAgents } from "../cluster/free-ports.ts";
import { makeMissingKeys } from "../keys/key-folder.ts";
import { folderFindings, type FolderPlace } from "./folder.ts";
import { issuesIn } from "./test-views.ts";

const timeoutMs = 1000;
let place: FolderPlace;
let other: FolderPlace;

beforeEach(async () => {
  const base = mkdtempSync(join(tmpdir(), "quorate-doctor-"));
  onTestFinished(() => rmSync(base, { recursive: true, force: true }));
  const [one, two] = await createClusterFolder(join(base, "c"), await localAgents(2, undefined));
  if (one === undefined || two === undefined) throw new Error("two were made");
  [place, other] = [one, two];
});

async function found(): Promise<string[]> {
  return issuesIn(await folderFindings(place, timeoutMs));
}

async function run({ id, address, dataFolder }: FolderPlace, listen = address): Promise<AgentRuntime> {
  const agent = await AgentRuntime.start({ id, dataDir: dataFolder, listen });
  onTestFinished(async () => agent.close());
  return agent;
}

const stopped = (): string => `warning: it is not running; its address ${place.address} is free`;

describe("an agent that does not run", () => {
  test("and an intact folder; the check changes nothing", async () => {
    const files = (): unknown =>
      readdirSync(place.dataFolder, { recursive: true, encoding: "utf8" }).map((name) => [
        name,
        statSync(join(place.dataFolder, name)).mtimeMs,
      ]);
    const before = files();
    expect(await found()).toEqual([stopped()]);
    expect(files()).toEqual(before);
  });

  test.each(["joins", "peers", "stopped"])(
    "a damaged %s.json, which does not hide the other agents",
    async (name) => {
      writeFileSync(join(place.dataFolder, `${name}.json`), "{");
      expect(readClusterFolder(dirname(place.dataFolder))).toHaveLength(2);
      expect(await found()).toEqual([
        expect.stringMatching(`^problem: .*${name}.json.*DATA_CORRUPT`),
        stopped(),
      ]);
      expect((await folderFindings(place, timeoutMs)).at(-1)?.toDo).toMatch(/^See the problem above first/);
    },
  );

  test.runIf(process.platform !== "win32")("a key and a folder that other users can read", async () => {
    chmodSync(join(place.dataFolder, "key.pem"), 0o640);
    chmodSync(place.dataFolder, 0o755);
    expect(await found()).toEqual([
      "warning: its folder can be read by other users",
      "warning: its private key can be read by other users",
      stopped(),
    ]);
  });

  test.runIf(process.getuid?.() === 0)(
    "a key of another owner, which chmod alone would lock away",
    async () => {
      const key = join(place.dataFolder, "key.pem");
      chownSync(key, 1000, 0);
      chmodSync(key, 0o440);
      const advice = (await folderFindings(place, timeoutMs)).map(({ toDo }) => toDo);
      expect(advice).toContain(`chown 0 ${key} && chmod 600 ${key}`);
    },
  );

  test("another agent's key", async () => {
    cpSync(join(other.dataFolder, "key.pem"), join(place.dataFolder, "key.pem"));
    expect((await found())[0]).toMatch(/^problem: .*private key file holds another.*DATA_FOREIGN$/);
  });

  test("TLS keys that are not valid yet", async () => {
    onTestFinished(() => void vi.useRealTimers());
    vi.setSystemTime(Date.now() + 5 * 24 * 60 * 60 * 1000);
    const keys = await (await TestKeys.make()).add(place.id, { days: 90 });
    vi.useRealTimers();
    writeFileSync(join(place.dataFolder, "keys.pem"), readFileSync(keys), { mode: 0o600 });
    expect(await found()).toEqual([expect.stringMatching(/^problem: .* is not valid before/), stopped()]);
  });

  test("no key at all", async () => {
    rmSync(join(place.dataFolder, "key.pem"));
    expect((await found())[0]).toMatch(/^problem: .*key\.pem.*DATA_CORRUPT$/);
  });

  test("a cluster.json that is missing, of another cluster, or without this agent", async () => {
    const file = join(place.dataFolder, "cluster.json");
    const text = readFileSync(file, "utf8");
    writeFileSync(file, text.replaceAll(place.id, "agent_9"));
    // The address comes from that file.
    place = { ...place, address: "" };
    expect((await found())[0]).toMatch(/^problem: .* does not name agent_1$/);
    writeFileSync(file, text.replace(/"cluster": "../, '"cluster": "00'));
    expect((await found())[0]).toMatch(/^problem: .* belongs to another cluster.*DATA_FOREIGN$/);
    rmSync(file);
    expect((await found())[0]).toMatch(/^problem: .*DATA_MISSING$/);
  });

  test("a missing journal", async () => {
    rmSync(join(place.dataFolder, "journal"), { recursive: true });
    expect((await found())[0]).toMatch(/^problem: The journal is gone.*DATA_MISSING$/);
  });

  test("a port that is taken, by another agent or another program", async () => {
    const agent = await run(other, place.address);
    expect((await found())[0]).toBe(
      `problem: it is not running, and its address ${place.address} is taken by the agent agent_2`,
    );
    await agent.close();
    const { port } = portOf(place);
    const server = createServer((socket) => void socket.on("error", () => {}).end("HTTP/1.1 400\r\n\r\n"));
    onTestFinished(() => void server.close());
    await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
    expect((server.address() as AddressInfo).port).toBe(port);
    const [taken = ""] = await found();
    const seen = new RegExp(`is taken by .* \\(${process.pid}\\)$`);
    expect(taken).toMatch(process.platform === "linux" ? seen : /is taken by/);
  });
});

function portOf({ address }: FolderPlace): { port: number } {
  return { port: Number(address.split(":")[1]) };
}

describe("an agent that runs", () => {
  test("at its address", async () => {
    await run(place);
    const findings = await folderFindings(place, timeoutMs);
    expect(issuesIn(findings)).toEqual([]);
    expect(findings.at(-1)?.what).toBe(`process ${process.pid} runs it, at ${place.address}`);
  });

  test("and refuses the connection: it does not hang", async () => {
    const keys = temporaryFolder();
    await makeMissingKeys(keys, [place.id], () => []);
    const agent = await AgentRuntime.start({
      id: place.id,
      dataDir: place.dataFolder,
      listen: place.address,
      keys,
    });
    onTestFinished(async () => agent.close());
    expect(await found()).toEqual([
      expect.stringMatching(/runs it, but it is not reached .* refuses: .*keys/),
    ]);
  });

  test("without the keys that were put into its folder later", async () => {
    await run(place);
    const keys = temporaryFolder();
    await makeMissingKeys(keys, [place.id], () => []);
    cpSync(join(keys, `${place.id}.pem`), join(place.dataFolder, "keys.pem"));
    expect(await found()).toEqual([`problem: process ${process.pid} runs it without its TLS keys`]);
  });

  test("at another address than the others expect", async () => {
    await run(place, "127.0.0.1:0");
    expect(await found()).toEqual([
      `problem: process ${process.pid} runs it, but nothing listens at its address ${place.address}`,
    ]);
  });

  test("on another machine that shares the folder", async () => {
    const owner = { pid: 1, world: "other", kernel: "other", socket: "/dev/null/lock-00.sock" };
    const rewrite = (): void =>
      writeFileSync(join(place.dataFolder, "owner.9"), JSON.stringify({ ...owner, at: performance.now() }));
    rewrite();
    const rewriting = setInterval(rewrite, 20);
    onTestFinished(() => clearInterval(rewriting));
    expect(await found()).toContain(
      `problem: process 1 runs it in another container or on another machine; from here, nothing listens at ${place.address}`,
    );
  });

  test("at another address, while another agent listens at its own", async () => {
    await run(place, "127.0.0.1:0");
    await run(other, place.address);
    expect(await found()).toEqual([
      `problem: process ${process.pid} runs it, but agent_2 listens at its address ${place.address}`,
    ]);
  });

  test.runIf(process.platform !== "win32")("and has no socket", async () => {
    const holder = new Child("./hold-lock.ts", place.dataFolder);
    expect(await holder.line()).toBe("open");
    expect((await found()).at(-1)).toMatch(/^problem: process \d+ runs it, but its socket .* is gone$/);
  });
});

test.each([
  ["misses what the agent has written", []],
  ["lists a segment that the agent then deletes", ["journal-00000009.segment"]],
])("a journal in use is not called damaged if our first look %s", async (_, names) => {
  const agent = await run(place);
  agent.host({ name: "main", mechanism: "raft", members: [place.id], machines: {} });
  await until(() => agent.syncTimes.report() !== undefined, "its journal has a block");
  using _list = vi.spyOn(NodeDisk.prototype, "list").mockReturnValueOnce(names);
  expect(await found()).toEqual([]);
});

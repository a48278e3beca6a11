/**
 * Goal: a backup of running agents holds everything acknowledged before, while the group keeps working, and a failed
 * backup leaves no file. Agents that are restored from it form a new group. Method: real disks and sockets.
 */
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { failure, freePort, temporaryFolder, until } from "../../test/support/runtime.ts";
import { concatBytes } from "../core/bytes.ts";
import { limits } from "../core/limits.ts";
import type { WireVersion } from "../core/wire-version.ts";
import { mapMachine } from "../state/index.ts";
import { AgentRuntime } from "../agent/agent.ts";
import { type AgentAddress } from "../files/cluster-file.ts";
import { newClusterId } from "../files/cluster-id.ts";
import { createDataFolder } from "../files/data-folder.ts";
import { connect } from "./agent-face.ts";
import { map } from "../faces/state-kinds.ts";
import { encodeFrame } from "../net/frame.ts";
import { encodeWelcome } from "../net/handshake.ts";
import { backUp, type BackUpOptions } from "../client/back-up.ts";
import { readBackup, type BackupReport } from "../files/backup/backup-file.ts";
import { restoreInto } from "../files/backup/restore.ts";

const machines = { map: mapMachine() };
let folder: string;
let file: string;

beforeEach(() => {
  folder = temporaryFolder();
  file = join(folder, "backup");
});

interface Cluster {
  readonly agents: readonly AgentRuntime[];
  readonly addresses: readonly string[];
}

/** Starts agents in this process. `fill` puts the first contents into a folder. */
async function cluster(
  count: number,
  {
    version,
    fill,
  }: { version?: WireVersion; fill?: (dataDir: string, agents: AgentAddress[]) => Promise<void> } = {},
): Promise<Cluster> {
  const parent = temporaryFolder();
  const id = newClusterId();
  const peers: AgentAddress[] = [];
  for (let number = 1; number <= count; number++) {
    peers.push({ id: `agent_${number}` as AgentAddress["id"], address: `127.0.0.1:${await freePort()}` });
  }
  const members = peers.map((peer) => peer.id);
  const agents: AgentRuntime[] = [];
  for (const peer of peers) {
    const dataDir = join(parent, peer.id);
    createDataFolder(dataDir, { agent: peer.id, cluster: id });
    await fill?.(dataDir, peers);
    const agent = await AgentRuntime.start({
      id: peer.id,
      dataDir,
      listen: peer.address,
      peers,
      groups: [{ name: "main", mechanism: "raft", members, machines: { map: mapMachine() } }],
      ...(version !== undefined && { wireVersionMax: version }),
    });
    onTestFinished(async () => agent.close());
    agents.push(agent);
  }
  return { agents, addresses: peers.map(({ address }) => address) };
}

async function clientOf({ addresses }: Cluster) {
  const host = await connect({ agents: addresses, timeoutMs: 10_000 });
  onTestFinished(async () => host.close());
  return host.group("main", { mechanism: "raft", state: { map: map<string>() } });
}

async function backedUp(
  { addresses }: Pick<Cluster, "addresses">,
  more: Partial<BackUpOptions> = {},
): Promise<BackupReport> {
  return backUp({
    path: file,
    existing: "keep",
    agents: addresses,
    group: "main",
    at: "linearizable",
    timeoutMs: 10_000,
    signal: new AbortController().signal,
    machines,
    onProgress: () => {},
    ...more,
  });
}

/** Enlarges the state, so that its backup has about a dozen pieces. */
async function enlarge(group: Awaited<ReturnType<typeof clientOf>>): Promise<void> {
  const large = "x".repeat(100_000);
  for (let at = 0; at < 30; at++) await group.state.map.put(`large ${at}`, large, { timeoutMs: 30_000 });
}

// Real disks and sockets need this long only on a busy machine.
describe("a backup", { timeout: 60_000 }, () => {
  test("holds everything acknowledged before, from any agent, while the group keeps working", async () => {
    const three = await cluster(3);
    const group = await clientOf(three);
    await enlarge(group);
    for (const [at, address] of three.addresses.entries()) {
      const version = await group.state.map.put("last", String(at));
      const path = join(folder, `backup ${at}`);
      const told: number[] = [];
      const during = { decided: 0, stop: false };
      const load = (async () => {
        while (!during.stop) {
          await group.state.map.put("during", "y");
          during.decided += 1;
        }
      })();
      const report = await backedUp(
        { addresses: [address] },
        { path, onProgress: (purpose, bytes) => purpose === "fetching" && told.push(bytes) },
      );
      const decidedDuring = during.decided;
      during.stop = true;
      await load;
      expect(report.proven).toBe("state");
      expect(report.snapshot.index).toBeGreaterThanOrEqual(version);
      expect(told).toHaveLength(Math.ceil(report.snapshot.byteLength / limits.snapshotPieceBytesMax));
      expect(told.at(-1)).toBe(report.snapshot.byteLength);
      expect(decidedDuring).toBeGreaterThan(0);
    }
    expect(readdirSync(folder)).toHaveLength(3);
  });

  test("can be made of one agent's state without a leader, but only on request", async () => {
    const two = await cluster(2);
    const group = await clientOf(two);
    await group.state.map.put("k", "v");
    await two.agents[1]?.close();
    const [first = ""] = two.addresses;
    await until(
      () => two.agents[0]?.hub("main")?.status()?.leader === undefined,
      "it knows that it is alone",
    );
    const error = await failure(async () => backedUp({ addresses: [first] }, { timeoutMs: 500 }));
    expect(error.code).toBe("NO_QUORUM");
    expect(error.hint).toContain("--local");
    expect((await backedUp({ addresses: [first] }, { at: "local" })).proven).toBe("state");
  });

  test("skips an agent that does not answer", async () => {
    const one = await cluster(1);
    await (await clientOf(one)).state.map.put("k", "v");
    const silent = `127.0.0.1:${await freePort()}`;
    expect((await backedUp({ addresses: [silent, ...one.addresses] })).proven).toBe("state");
  });

  test("that takes too long says so, although another agent is down", async () => {
    const one = await cluster(1);
    vi.spyOn(one.agents[0]!.hub("main")!, "backUp").mockReturnValue(() => {});
    const addresses = [`127.0.0.1:${await freePort()}`, ...one.addresses];
    expect((await failure(async () => backedUp({ addresses }, { timeoutMs: 300 }))).code).toBe("TIMEOUT");
  });

  test.each<[string, (one: Cluster) => Partial<BackUpOptions>, string]>([
    ["of an unknown group", () => ({ group: "other" }), "GROUP_MISMATCH"],
    ["to a path that exists", () => ({ path: folder }), "DATA_EXISTS"],
    ["into a missing folder", () => ({ path: join(folder, "nowhere", "backup") }), "DENIED"],
    ["with an aborted signal", () => ({ signal: AbortSignal.abort() }), "ABORTED"],
  ])("%s is refused, and leaves nothing", async (_what, change, code) => {
    const one = await cluster(1);
    await (await clientOf(one)).state.map.put("k", "v");
    const error = await failure(async () => backedUp(one, change(one)));
    expect(error.code).toBe(code);
    expect(readdirSync(folder)).toEqual([]);
  });

  test("is refused if the agent's version is too old, and says so", async () => {
    const one = await cluster(1, { version: 1 });
    const error = await failure(async () => backedUp(one));
    expect(error.code).toBe("PROTOCOL");
    expect(error.message).toContain("too old");
  });

  test("leaves no file if the agent stops halfway", async () => {
    const one = await cluster(1);
    const [agent] = one.agents;
    await enlarge(await clientOf(one));
    let closing: Promise<void> | undefined;
    const error = await failure(async () =>
      backedUp(one, { onProgress: () => void (closing ??= agent?.close()) }),
    );
    expect(error.code).toBe("CANNOT_CONNECT");
    expect(readdirSync(folder)).toEqual([]);
    await closing;
  });

  test("leaves no file if it is aborted halfway, and the agent keeps working", async () => {
    const one = await cluster(1);
    const group = await clientOf(one);
    await enlarge(group);
    const giveUp = new AbortController();
    const error = await failure(async () =>
      backedUp(one, { signal: giveUp.signal, onProgress: () => giveUp.abort() }),
    );
    expect(error.code).toBe("ABORTED");
    expect(readdirSync(folder)).toEqual([]);
    expect(await group.state.map.put("k", "v")).toBeGreaterThan(0);
  });

  test("ends in time if the agent only sends a greeting, and asks no other agent", async () => {
    const port = await freePort(2);
    const other = createServer();
    let asked = 0;
    other.on("connection", (socket) => {
      asked += 1;
      socket.destroy();
    });
    onTestFinished(() => void other.close());
    await new Promise<void>((resolve) => other.listen(port + 1, "127.0.0.1", resolve));
    const server = createServer((socket) => {
      socket.on("error", () => {});
      const welcome = encodeWelcome({ version: 2, cluster: newClusterId(), agent: "agent_1" });
      socket.write(concatBytes(encodeFrame("welcome", "", welcome).parts));
    });
    onTestFinished(() => void server.close());
    await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
    // Long enough for the greeting on a busy machine: without one, the agent would count as unreachable.
    const error = await failure(async () =>
      backedUp({ addresses: [`127.0.0.1:${port}`, `127.0.0.1:${port + 1}`] }, { timeoutMs: 1500 }),
    );
    expect(`${error.code}: ${error.message}`).toMatch(/^TIMEOUT: /);
    expect(asked).toBe(0);
  });

  test("of a damaged snapshot does not count as the last backup, and has the snapshot replaced", async () => {
    let snapshots = "";
    const one = await cluster(1, { fill: async (dataDir) => void (snapshots = join(dataDir, "snapshots")) });
    await (await clientOf(one)).state.map.put("k", "x".repeat(2 * limits.snapshotPieceBytesMax));
    await backedUp(one);
    const hub = one.agents[0]!.hub("main")!;
    const before = hub.backedUpAtMs;
    const path = join(snapshots, readdirSync(snapshots)[0]!);
    writeFileSync(path, readFileSync(path).fill(0, 10_000, 10_001));
    expect((await failure(async () => backedUp(one, { existing: "replace" }))).code).toBe("DATA_CORRUPT");
    expect(hub.backedUpAtMs).toBe(before);
    await expect.poll(async () => backedUp(one, { existing: "replace" })).toHaveProperty("proven", "state");
  });

  test("counts as the last backup only once its file is stored", async () => {
    const one = await cluster(1);
    await (await clientOf(one)).state.map.put("k", "1");
    const hub = one.agents[0]!.hub("main")!;
    const onProgress = (): void => {
      throw new Error("no room");
    };
    await expect(backedUp(one, { onProgress })).rejects.toThrow("no room");
    expect(hub.backedUpAtMs).toBeUndefined();
    await backedUp(one);
    await expect.poll(() => hub.backedUpAtMs).toBeDefined();
  });

  test("an agent serves a limited number at a time", async () => {
    const one = await cluster(1);
    await enlarge(await clientOf(one));
    let open = 0;
    let most = 0;
    const paths = Array.from({ length: limits.backupsMax + 3 }, (_, at) => join(folder, `${at}`));
    const reports = await Promise.all(
      paths.map(async (path) => {
        let begun = false;
        const report = await backedUp(one, {
          path,
          onProgress: (purpose, bytes, total) => {
            if (purpose !== "fetching") return;
            if (!begun) open += 1;
            begun = true;
            most = Math.max(most, open);
            if (bytes === total) open -= 1;
          },
        });
        return report.proven;
      }),
    );
    expect(reports).toEqual(paths.map(() => "state"));
    expect(most).toBeLessThanOrEqual(limits.backupsMax);
  });
});

describe("restored", { timeout: 60_000 }, () => {
  async function restored(count: number): Promise<Cluster> {
    // Each agent restores separately, as `quorate init --from` does, and all get the same initial state.
    return cluster(count, {
      fill: async (dataDir, agents) =>
        restoreInto(dataDir, await readBackup(file, { map: mapMachine() }), { agents }),
    });
  }

  test("a group of three becomes a group of one or of five, with everything that was decided", async () => {
    const three = await cluster(3);
    const before = await clientOf(three);
    const version = await before.state.map.put("k", "v");
    await before.propose({ pay: "bob" }, { requestId: "order-17" });
    const report = await backedUp(three);
    await before.state.map.put("k", "later");
    for (const agent of three.agents) await agent.close();
    for (const count of [1, 5]) {
      const again = await restored(count);
      const group = await clientOf(again);
      expect(await group.state.map.get("k")).toMatchObject({ value: "v", version });
      expect(await group.learnDecision("order-17")).toEqual({ pay: "bob" });
      // Decided before the backup, so it is not decided again.
      await group.propose({ pay: "bob" }, { requestId: "order-17" });
      await group.propose("end");
      const entries = group.entries()[Symbol.asyncIterator]();
      expect((await entries.next()).value).toMatchObject({ value: "end" });
      await entries.return?.();
      const next = await group.state.map.put("k", "on");
      expect(next).toBeGreaterThan(report.snapshot.index);
      const status = again.agents[0]?.hub("main")?.status();
      expect(status?.members).toEqual(again.agents.map(({ id }) => id));
      for (const agent of again.agents) {
        await until(() => (agent.hub("main")?.status()?.applied ?? 0) >= next, "all have it");
      }
      // Close them only after all have applied everything: too few remaining agents could decide nothing more.
      for (const agent of again.agents) await agent.close();
    }
  });

  test("log indexes and later versions of the old group are not reused in the new one", async () => {
    const one = await cluster(1);
    const before = await clientOf(one);
    const kept = await before.state.map.put("kept", "as it was");
    await before.state.map.put("stock", "0");
    await backedUp(one);
    let seen = 0;
    for (let n = 1; n <= 9; n++) seen = await before.state.map.put("stock", `${n}`);
    for (const agent of one.agents) await agent.close();
    let last = seen;
    // The second group from the same backup begins above whatever the first one has used.
    for (let life = 1; life <= 2; life++) {
      const again = await restored(1);
      const group = await clientOf(again);
      const { map: stock } = group.state;
      expect(await stock.get("kept")).toMatchObject({ value: "as it was", version: kept });
      for (const from of [kept, seen + 1, last + 1]) {
        const watch = stock.watch("stock", { from })[Symbol.asyncIterator]();
        expect((await failure(async () => watch.next())).code).toBe("COMPACTED");
      }
      const versions: number[] = [];
      for (let n = 100; n < 110; n++) versions.push(await stock.put("stock", `${n}`));
      expect(versions[0]).toBeGreaterThan(last);
      last = versions.at(-1) ?? 0;
      expect(await stock.cas("stock", seen, "overwritten")).toMatchObject({ kind: "conflict" });
      // Without `from`, a reader begins with the oldest entry.
      await group.propose({ pay: "bob" });
      const entries = group.entries()[Symbol.asyncIterator]();
      expect((await entries.next()).value).toMatchObject({ value: { pay: "bob" } });
      await entries.return?.();
      for (const agent of again.agents) await agent.close();
    }
  });

  test("its agents belong to a new cluster with new keys, and restart from their own folders", async () => {
    const one = await cluster(1);
    await (await clientOf(one)).state.map.put("k", "v");
    await backedUp(one);
    const backup = await readBackup(file, { map: mapMachine() });
    const dataDir = join(folder, "data");
    createDataFolder(dataDir, { agent: "agent_1" });
    const address = `127.0.0.1:${await freePort()}`;
    await restoreInto(dataDir, backup, { agents: [{ id: "agent_1" as AgentAddress["id"], address }] });
    for (let life = 1; life <= 3; life++) {
      const agent = await AgentRuntime.start({
        id: "agent_1",
        dataDir,
        listen: address,
        groups: [{ name: "main", mechanism: "raft", members: ["agent_1"], machines: { map: mapMachine() } }],
      });
      expect(agent.cluster).not.toEqual(one.agents[0]!.cluster);
      expect(agent.publicKey).not.toEqual(one.agents[0]!.publicKey);
      const group = await clientOf({ agents: [agent], addresses: [address] });
      expect((await group.state.map.get("k"))?.value).toBe("v");
      expect((await group.state.map.get("life"))?.value).toBe(life === 1 ? undefined : `${life - 1}`);
      await group.state.map.put("life", `${life}`);
      await agent.close();
    }
  });

  test("a folder has no snapshot if restoring was aborted halfway", async () => {
    const one = await cluster(1);
    await enlarge(await clientOf(one));
    await backedUp(one);
    const backup = await readBackup(file, { map: mapMachine() });
    const dataDir = join(folder, "data");
    createDataFolder(dataDir, { agent: "agent_1" });
    const giveUp = new AbortController();
    const follower = { signal: giveUp.signal, onProgress: () => giveUp.abort() };
    expect((await failure(async () => restoreInto(dataDir, backup, { agents: [] }, follower))).code).toBe(
      "ABORTED",
    );
    expect(readdirSync(join(dataDir, "snapshots"))).toEqual([]);
  });

  test("a data folder that is in use or not initialized is refused", async () => {
    const one = await cluster(1);
    await (await clientOf(one)).state.map.put("k", "v");
    await backedUp(one);
    const backup = await readBackup(file, { map: mapMachine() });
    const dataDir = join(folder, "data");
    createDataFolder(dataDir, { agent: "agent_1" });
    const agent = await AgentRuntime.start({ id: "agent_1", dataDir, listen: "127.0.0.1:0" });
    const error = await failure(async () =>
      restoreInto(dataDir, backup, {
        agents: [{ id: "agent_1" as AgentAddress["id"], address: agent.address }],
      }),
    );
    expect(error.code).toBe("DATA_LOCKED");
    await agent.close();
    mkdirSync(join(folder, "empty"));
    expect((await failure(async () => restoreInto(join(folder, "empty"), backup, { agents: [] }))).code).toBe(
      "DATA_MISSING",
    );
  });
});

test("each member of an idle group replaces a snapshot whose file is gone", async () => {
  const folders: string[] = [];
  const running = await cluster(2, {
    fill: async (dataDir) => void folders.push(join(dataDir, "snapshots")),
  });
  await (await clientOf(running)).state.map.put("key", "value");
  for (const [at, snapshots] of folders.entries()) {
    const backUpHere = async () => backedUp({ addresses: [running.addresses[at]!] }, { existing: "replace" });
    await backUpHere();
    for (const name of readdirSync(snapshots)) rmSync(join(snapshots, name));
    expect((await backUpHere()).proven).toBe("state");
  }
});

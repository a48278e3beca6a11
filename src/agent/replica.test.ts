/** Goal: a replica serves groups and connections as its role allows. Method: a real replica on a database in memory. */
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { TestSession } from "../../test/support/commands.ts";
import { MemoryEngine } from "../../test/support/database-place.ts";
import { TestKeys } from "../../test/support/keys.ts";
import { freePort, until } from "../../test/support/runtime.ts";
import { notDone } from "../core/errors.ts";
import { Etcd } from "../database/etcd.ts";
import { DiskError } from "../journal/disk.ts";
import { silentLogger } from "../platform/logger.ts";
import { type AgentOptions, AgentRuntime } from "./agent.ts";
import { Relay } from "./relay.ts";
import { Replica } from "./replica.ts";

/** The only replica of a new folder. `agentAt` gives the agent of each of its turns as the active one. */
async function startActive(options: Partial<AgentOptions> = {}) {
  onTestFinished(() => void vi.restoreAllMocks());
  const engine = new MemoryEngine();
  Object.assign(engine.limits, { operations: Infinity });
  for (const method of ["head", "commit", "parts", "room"] as const)
    vi.spyOn(Etcd.prototype, method).mockImplementation(engine[method].bind(engine));
  const start = vi.spyOn(AgentRuntime, "start");
  const agentAt = (turn: number) => start.mock.settledResults[turn]?.value as AgentRuntime | undefined;
  const replica = await Replica.start({
    id: "a",
    dataDir: "etcd://127.0.0.1:1",
    listen: `127.0.0.1:${await freePort()}`,
    ...options,
  });
  onTestFinished(async () => replica.close());
  return { engine, replica, agentAt, start };
}

test("a group that is opened while the replica steps down is hosted at its next takeover", async () => {
  const { engine, replica, agentAt } = await startActive();
  const agent = agentAt(0)!;
  const close = agent.close.bind(agent);
  const open = vi.fn<() => void>(() => replica.host("late", () => ({ name: "late", mechanism: "raft" })));
  agent.close = async () => close().then(open);

  // Another replica has taken over, and has ended.
  const head = engine.stored!;
  engine.stored = { ...head, epoch: head.epoch + 1, number: head.number + 1, writer: "other", leaseMs: 0 };
  await until(() => open.mock.calls.length > 0, "it steps down");
  expect(open.mock.results).toEqual([{ type: "return", value: undefined }]);
  await until(() => agentAt(1)?.hub("late") !== undefined, "it hosts the group");
});

test.each([
  ["a file", "journal", new DiskError("ENOENT", "no such file")],
  ["the data folder", ".", notDone("DATA_MISSING", "The folder was removed.", "")],
  ["all", "..", notDone("DATA_MISSING", "The folder was removed.", "")],
])("an active replica that has lost %s of its copy loads another", async (_what, path, error) => {
  const { agentAt, start } = await startActive();
  const [{ dataDir, onFatal }] = start.mock.calls[0]!;
  rmSync(join(dataDir, path), { recursive: true });
  // The agent would take up to a second to notice.
  onFatal!(error);
  await until(() => agentAt(1) !== undefined, "it is active again");
});

/** A replica writes in two turns, each to a segment of its own. `disturb` wraps the start of its third agent. */
async function expectNoLoss(
  disturb: (start: () => Promise<AgentRuntime>, folder: string) => Promise<AgentRuntime>,
): Promise<void> {
  const startAgent = AgentRuntime.start.bind(AgentRuntime);
  const onFatal = vi.fn<() => void>();
  const { replica, agentAt, start } = await startActive({ onFatal });
  replica.host("main", () => ({ name: "main", mechanism: "raft" }));
  const sessionAt = async (turn: number): Promise<void> => {
    await until(() => agentAt(turn)?.hub("main") !== undefined, "it hosts the group");
    await new TestSession(agentAt(turn)!.gateway("main")).open();
  };
  const endTurn = (): void => start.mock.lastCall![0].onFatal!(notDone("DATA_LOCKED", "It is taken.", ""));
  await sessionAt(0);
  endTurn();
  await sessionAt(1);
  const { appliedIndex } = agentAt(1)!.hub("main")!;
  start.mockImplementationOnce(async (options) => disturb(async () => startAgent(options), options.dataDir));
  endTurn();
  const hub = () => [agentAt(3), agentAt(2)].find((agent) => agent instanceof AgentRuntime)?.hub("main");
  await until(() => hub() !== undefined || onFatal.mock.calls.length > 0, "it serves or ends");
  expect(onFatal).not.toHaveBeenCalled();
  expect(hub()!.lastBefore).toBeGreaterThanOrEqual(appliedIndex);
}

test("a replica that loses the database while its agent starts takes over again", async () => {
  await expectNoLoss(async (start) => {
    vi.spyOn(Etcd.prototype, "commit").mockRejectedValueOnce(notDone("DISK_FULL", "It has no room.", ""));
    const agent = await start();
    // A sync that fails during the start closes the agent.
    await agent.close();
    return agent;
  });
});

test("a replica that has stepped down asks for the lease only once it has loaded the files, so a standby can win", async () => {
  const { engine, agentAt, start } = await startActive();
  const { epoch } = engine.stored!;
  const parts = vi.mocked(Reflect.get(Etcd.prototype, "parts"));
  parts.mockClear().mockRejectedValue(notDone("CANNOT_CONNECT", "It stalls.", ""));
  start.mock.lastCall![0].onFatal!(notDone("CANNOT_CONNECT", "It stalls.", ""));
  await until(() => parts.mock.calls.length > 2, "it has tried to load twice");
  expect(engine.stored!.epoch).toBe(epoch);
  parts.mockImplementation(engine.parts.bind(engine));
  await until(() => agentAt(1) !== undefined, "it is active again");
});

test("a standby whose first load hangs does not wait for it to take over", async () => {
  const { engine, agentAt } = await startActive();
  const parts = vi.mocked(Reflect.get(Etcd.prototype, "parts"));
  const hanging = Promise.withResolvers<never[]>();
  onTestFinished(() => hanging.resolve([]));
  parts.mockClear().mockReturnValueOnce(hanging.promise);
  const { epoch, number } = engine.stored!;
  const other = { ...engine.stored!, epoch: epoch + 1, writer: "other", address: "127.0.0.1:1" };
  engine.stored = { ...other, number: number + 1, leaseMs: 60_000 };
  await until(() => parts.mock.calls.length > 0, "it stands by, and loads");
  engine.stored = { ...other, number: number + 2, leaseMs: 0 };
  await until(() => agentAt(1) !== undefined, "it takes over");
});

test("a replica that has stepped down ends if the files are damaged", async () => {
  const onFatal = vi.fn<(error: Error) => void>();
  const { engine, start } = await startActive({ onFatal });
  engine.rows = engine.rows.filter(({ part }) => part > 0);
  start.mock.lastCall![0].onFatal!(notDone("CANNOT_CONNECT", "It stalls.", ""));
  await until(() => onFatal.mock.calls.length > 0, "it ends");
  expect(onFatal.mock.lastCall).toMatchObject([{ code: "DATA_CORRUPT" }]);
});

test("E7: a replica whose copy loses the newest segment after the last pass loads another", async () => {
  await expectNoLoss(async (start, folder) => {
    const segments = readdirSync(join(folder, "journal")).filter((name) => name.endsWith(".segment"));
    rmSync(join(folder, "journal", segments.toSorted().at(-1)!));
    return start();
  });
});

test("a standby reports a keys file that became unusable, and takes over with the keys that work", async () => {
  const keys = await (await TestKeys.make()).add("agent_1", { days: 100 });
  const error = vi.fn<(line: string) => void>();
  const { engine, replica, agentAt, start } = await startActive({ keys, logger: { ...silentLogger, error } });
  start.mock.calls[0]![0].onFatal!(notDone("DATA_LOCKED", "Another replica has taken over.", ""));
  const other = { ...engine.stored!, epoch: 2, number: 100, writer: "other", leaseMs: 60_000 };
  engine.stored = other;
  await until(() => !replica.isActive, "it stands by");

  writeFileSync(keys, "");
  await until(() => error.mock.calls.join().includes("the old keys are still in use"), "it says so");
  engine.stored = { ...other, number: 101, leaseMs: 0 };
  await until(() => agentAt(1) !== undefined, "it takes over");
});

test("a standby warns if its keys are of another authority than those of the active replica", async () => {
  const newKeys = async (): Promise<string> => (await TestKeys.make()).add("agent_1", { days: 100 });
  const keys = await newKeys();
  await startActive({ keys });
  const warn = vi.fn<(line: string) => void>();
  const logger = { ...silentLogger, warn };
  for (const [id, own] of Object.entries({ same: keys, other: await newKeys() })) {
    const standby = await Replica.start({ id, dataDir: "etcd://127.0.0.1:1", keys: own, logger });
    onTestFinished(async () => standby.close());
  }
  await expect.poll(() => warn.mock.calls.join()).toContain("replica other may refuse the clients of a");
  expect(warn.mock.calls.join()).not.toContain("replica same may refuse");
});

/** Another replica is active, and renews its lease. */
async function mockActive(hasKeys: boolean): Promise<Disposable> {
  const names = { writer: "other", replica: "a", address: `127.0.0.1:${await freePort()}`, stopped: "" };
  const head = { ...names, epoch: 1, number: 1, leaseMs: 60_000, generation: 0, hasKeys };
  return vi
    .spyOn(Etcd.prototype, "head")
    .mockImplementation(async () => ({ ...head, number: ++head.number }));
}

test.each([
  [{ electionTimeoutMs: [5, 10] as const }, "BAD_OPTION"],
  [{ lost: ["no name"] }, "BAD_NAME"],
])("a replica refuses %j before it stands by", async (options, code) => {
  using _ = await mockActive(false);
  const started = Replica.start({ id: "b", dataDir: "etcd://127.0.0.1:1", ...options });
  await expect(started.then(async (replica) => replica.close())).rejects.toMatchObject({ code });
});

test.each([true, false])(
  "a standby with keys relays only to a replica that has keys: %s",
  async (hasKeys) => {
    using _ = await mockActive(hasKeys);
    using passTo = vi.spyOn(Relay.prototype, "passTo");
    const warn = vi.fn<(line: string) => void>();
    const keys = await (await TestKeys.make()).add("agent_1", { days: 100 });
    const logger = { ...silentLogger, warn };
    const replica = await Replica.start({ id: "b", dataDir: "etcd://127.0.0.1:1", keys, logger });
    onTestFinished(async () => replica.close());
    expect(passTo.mock.calls.some(([target]) => target !== undefined)).toBe(hasKeys);
    expect(warn.mock.calls.join().includes("has no keys")).toBe(!hasKeys);
  },
);

test("a start that fails during the first load rejects, even if that load ends before the port is closed", async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const names = { writer: "other", replica: "a", address: `127.0.0.1:${await freePort()}`, stopped: "" };
  const head = { ...names, epoch: 1, number: 1, leaseMs: 60_000, generation: 1, hasKeys: false };
  const error = notDone("CANNOT_CONNECT", "The connection broke.", "");
  vi.spyOn(Etcd.prototype, "head")
    .mockResolvedValueOnce(head)
    .mockResolvedValueOnce({ ...head, number: 2 })
    .mockRejectedValue(error);
  const page = new Promise<never>((_resolve, reject) => {
    vi.spyOn(Etcd.prototype, "close").mockImplementation(async () => reject(error));
  });
  vi.spyOn(Etcd.prototype, "parts").mockReturnValue(page);
  const onFatal = vi.fn<() => void>();
  await expect(Replica.start({ id: "b", dataDir: "etcd://127.0.0.1:1", onFatal })).rejects.toBe(error);
  expect(onFatal).not.toHaveBeenCalled();
});

/** Goal: a standby's states are those of the active replica. Method: real agents on a database in memory, with small segments and frequent snapshots. */
import * as fc from "fast-check";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { TestSession } from "../../test/support/commands.ts";
import { MemoryEngine } from "../../test/support/database-place.ts";
import { LocalCopy, memberId } from "../database/local-copy.ts";
import { mirroredDisk } from "../database/mirrored-disk.ts";
import { Writer } from "../database/writer.ts";
import { ReplicatedLog } from "../log/replicated-log.ts";
import { fixedHashKey } from "../state/keyed-hash.ts";
import { MapMachine } from "../state/map.ts";
import { AgentRuntime } from "./agent.ts";
import { Standby } from "./standby.ts";
import type { MakeGroup } from "./warm-group.ts";

afterEach(() => void vi.restoreAllMocks());

const names = ["main", "Other"];
const journal = { segmentBytes: 64 * 1024, blockBytesMax: 16 * 1024 };

/** An active replica and a standby, each with two groups. */
class Stage {
  readonly engine = new MemoryEngine();
  readonly failures: string[] = [];
  readonly makers = new Map<string, MakeGroup>();
  readonly closing = new AbortController();
  standby!: Standby;
  agent!: AgentRuntime;
  /** The active replica's maps. */
  readonly #maps = new Map<string, MapMachine>();
  readonly #sessions = new Map<string, TestSession>();
  #end = async (): Promise<void> => {};
  #written = 0;

  static async start(snapshotLogBytes = 8192): Promise<Stage> {
    const stage = new Stage();
    for (const name of names) {
      const machines = () => ({ map: new MapMachine(fixedHashKey) });
      const options = { name, mechanism: "raft", snapshotLogBytes, logHeldBytes: 4096 };
      stage.makers.set(name, () => ({ ...options, machines: machines() }));
    }
    onTestFinished(async () => stage.close());
    stage.standby = await stage.newStandby();
    await stage.takeOver();
    return stage;
  }

  async newStandby(groups = this.makers): Promise<Standby> {
    const failed = (group: string, { message }: Error) => void this.failures.push(`${group}: ${message}`);
    return new Standby(await LocalCopy.open(this.engine), { groups, closing: this.closing.signal, failed });
  }

  async write(name: string, count: number): Promise<void> {
    const session = this.#sessions.get(name) ?? (await new TestSession(this.agent.gateway(name)).open());
    this.#sessions.set(name, session);
    for (let left = count; left > 0; left--)
      await session.put(`key/${this.#written++ % 9}`, new Uint8Array(700).fill(this.#written));
  }

  async follow(standby = this.standby): Promise<void> {
    await standby.follow(this.engine.stored!, true);
  }

  /** Ends the active replica, and starts the next one. Resolves to the groups that start warm, after it has compared their states. */
  async takeOver(standby = this.standby, meanwhile = (): void => {}): Promise<string[]> {
    await this.#end();
    meanwhile();
    const writer = (await Writer.take(this.engine, this.engine.stored, {}))!;
    if (writer.head.generation === 0) {
      using first = await LocalCopy.open(this.engine);
      first.create();
      await first.store(writer);
    }
    const files = await standby.load(writer);
    const agent = await AgentRuntime.start({
      id: memberId,
      dataDir: standby.copy.path,
      listen: "127.0.0.1:0",
      gossip: false,
      storage: {
        disks: ({ disk, snapshots }) => ({
          disk: mirroredDisk({ local: disk, files, prefix: "journal/" }),
          snapshots: mirroredDisk({ local: snapshots, files, prefix: "snapshots/" }),
          journal,
        }),
        isCurrent: () => true,
      },
    });
    this.agent = agent;
    this.#end = async () => {
      await agent.close();
      await writer.release();
      standby[Symbol.dispose]();
    };
    if (standby === this.standby) this.standby = await this.newStandby();
    this.#sessions.clear();
    return [...this.makers].flatMap(([name, make]) => {
      const warm = standby.take(name);
      const options = warm?.options ?? make();
      const map = options.machines!["map"] as MapMachine;
      if (warm !== undefined) expect(map.digest()).toEqual(this.#maps.get(name)!.digest());
      this.#maps.set(name, map);
      const hub = agent.host({ ...options, members: [memberId] }, warm);
      if (warm !== undefined) expect(hub.appliedIndex, "nothing is left to replay").toBe(hub.lastBefore);
      return warm === undefined ? [] : [name];
    });
  }

  async close(): Promise<void> {
    await this.#end();
    this.#end = async () => {};
    this.standby[Symbol.dispose]();
  }
}

/** The standby has seen both groups, but not the last writes. */
async function takeOverAfter(stage: Stage, name: string, count: number): Promise<void> {
  for (const each of names) await stage.write(each, 1);
  await stage.follow();
  await stage.write(name, count);
  expect(await stage.takeOver()).toEqual(names);
}

test("E9: a standby takes over with the states of the active replica, however it has followed", async () => {
  const step = fc.tuple(fc.nat(9), fc.constantFrom(...names), fc.nat(40));
  const property = fc.property(fc.array(step, { minLength: 8, maxLength: 20 }), async (steps) => {
    const stage = await Stage.start();
    for (const [kind, name, count] of [...steps, [0, "main", 1] as const]) {
      if (kind === 0) await takeOverAfter(stage, name, count);
      else if (kind < 4) await stage.follow();
      // It loads while the active replica writes, so its copy may have holes.
      else if (kind < 6)
        await Promise.all([stage.write(name, count), stage.write(name, 1).then(async () => stage.follow())]);
      else await stage.write(name, count);
    }
    expect(stage.failures).toEqual([]);
    await stage.close();
  });
  await fc.assert(property, { numRuns: 8 });
}, 100_000);

test("E9: a standby applies each entry once, and a takeover applies none again", async () => {
  const stage = await Stage.start(1e6);
  const apply = vi.spyOn(MapMachine.prototype, "apply");
  for (let round = 0; round < 30; round++) {
    await stage.write("main", 2);
    await stage.follow();
  }
  await stage.takeOver();
  await stage.write("main", 1);
  expect(apply).toHaveBeenCalledTimes(2 * 60 + 1);
});

test.each([
  ["keeps a state that has the digests of the snapshots", false],
  ["restores the snapshot if its state has another digest", true],
])("E9: a standby %s", async (_, differs) => {
  const stage = await Stage.start();
  const restoring = vi.spyOn(MapMachine.prototype, "restoring");
  const base = (): number => stage.agent.hub("main")!.status()!.base?.index ?? 0;
  for (let round = 0; base() < 30; round++) {
    await stage.write("main", 1);
    // A repeated command could take the standby past a snapshot's index before its file is stored. Then it has no digest to compare.
    if (round === 0) vi.spyOn(TestSession.prototype, "repeat").mockReturnValue();
    // The active replica has applied this command already, so only the standby leaves it out.
    if (differs && round === 8)
      vi.spyOn(MapMachine.prototype, "apply").mockReturnValueOnce({ kind: "absent" });
    await stage.follow();
  }
  expect(await stage.takeOver()).toContain("main");
  expect(restoring).toHaveBeenCalledTimes(Number(differs));
});

test("E9: a standby that lacks a machine has no state once a snapshot shows that, and a start from the files is refused", async () => {
  const stage = await Stage.start();
  const without: MakeGroup = () => ({ name: "main", mechanism: "raft", machines: {} });
  using standby = await stage.newStandby(new Map([["main", without]]));
  await stage.write("main", 13);
  await expect.poll(() => stage.agent.hub("main")!.status()!.base?.index).toBeGreaterThan(0);
  await stage.follow(standby);
  await stage.takeOver(standby, () => stage.makers.clear());
  expect(standby.take("main")).toBeUndefined();
  const refusal = "this program does not have, or not in that version: map";
  expect(stage.failures).toEqual([expect.stringContaining(refusal)]);
  expect(() => stage.agent.host({ ...without(), members: [memberId] })).toThrow(refusal);
});

test("E10: a replica logs no rules until it has replayed the log, which may have a command that it lacks the machine for", async () => {
  const stage = await Stage.start(1e6);
  // The replay of these takes several turns.
  for (let count = 0; count < 500; count++) await new TestSession(stage.agent.gateway("main")).open();
  await stage.write("main", 1);
  await stage.takeOver(stage.standby, () => stage.makers.clear());
  const changeRules = vi.spyOn(ReplicatedLog.prototype, "changeRules");
  const hub = stage.agent.host({ name: "main", mechanism: "raft", machines: {}, members: [memberId] });
  await expect.poll(() => hub.isClosed).toBe(true);
  expect(changeRules).not.toHaveBeenCalled();
});

test.each(["the replica closes", "another replica takes over"])(
  "a standby stops applying within a slice if %s",
  async (cause) => {
    const stage = await Stage.start(1e6);
    await stage.write("main", 20);
    // Each entry seems to take longer than a slice.
    let nowMs = performance.now();
    vi.spyOn(performance, "now").mockImplementation(() => (nowMs += 10));
    const head = stage.engine.stored!;
    const apply = vi.spyOn(MapMachine.prototype, "apply").mockImplementation(() => {
      if (cause === "the replica closes") stage.closing.abort();
      else void stage.standby.follow({ ...head, writer: `${head.writer}2` }, false);
      return { kind: "absent" };
    });
    await stage.follow();
    expect(apply).toHaveBeenCalledTimes(1);
  },
);

test("E9: a standby drops its states when another replica takes over, which may have found fewer entries", async () => {
  const stage = await Stage.start(1e6);
  await stage.write("main", 3);
  await stage.follow();
  const { rows } = stage.engine;
  await stage.write("main", 3);
  await stage.follow();
  await stage.takeOver(await stage.newStandby(), () => (stage.engine.rows = rows));
  await stage.write("main", 6);
  await stage.follow();
  expect(await stage.takeOver()).toContain("main");
});

test("E9: the entries that a standby has applied count towards the next snapshot", async () => {
  const stage = await Stage.start();
  for (let life = 0; life < 4; life++) {
    await stage.write("main", 4);
    await stage.follow();
    await stage.takeOver();
  }
  await expect.poll(() => stage.agent.hub("main")!.status()!.base?.index).toBeGreaterThan(0);
});

test("a group that a standby can't apply is not tried again at once, and starts from its files", async () => {
  const stage = await Stage.start();
  await stage.write("main", 40);
  await stage.write("Other", 1);
  vi.spyOn(MapMachine.prototype, "restoring").mockImplementationOnce(() => {
    throw new Error("no memory");
  });
  for (let round = 0; round < 2; round++) {
    await stage.write("main", 1);
    await stage.follow();
  }
  expect(await stage.takeOver()).toEqual(["Other"]);
  expect(stage.failures).toEqual([
    'main: the machine "map" did not take its part of the snapshot: no memory',
  ]);
});

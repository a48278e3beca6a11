/** Agents in their own processes that compact their logs: a member that was away gets a snapshot, even if processes are killed during the transfer, and disk usage stays limited. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { AgentRuntime } from "../../src/agent/agent.ts";
import { createDataFolder } from "../../src/files/data-folder.ts";
import type { Gateway, GroupStatus, QueryResult } from "../../src/net/gateway.ts";
import {
  decodeAnswer,
  encodeQuestion,
  mapMachine,
  mapQuestions,
  mapReplyCodec,
} from "../../src/state/index.ts";
import { expectSameState, Load, ProcessCluster, statusOf, type Member } from "../support/process-cluster.ts";
import { TestSession } from "../support/commands.ts";
import { temporaryFolder, until } from "../support/runtime.ts";

const mebibyte = 1024 * 1024;
const valueBytes = 64 * 1024;
const snapshotLogBytes = 4 * mebibyte;

/** Writes this much into the map, always to the same keys. */
async function write(session: TestSession, bytes: number, keys: number): Promise<void> {
  const batchLength = 16;
  for (let at = 0; at < bytes / valueBytes; at += batchLength) {
    const batch = Array.from({ length: batchLength }, async (_, place) =>
      session.put(`key ${(at + place) % keys}`, new Uint8Array(valueBytes).fill(at + place)),
    );
    await Promise.all(batch);
  }
}

function filesIn(dataFolder: string, folder: "journal" | "snapshots"): { name: string; bytes: number }[] {
  const path = join(dataFolder, folder);
  return readdirSync(path).map((name) => ({ name, bytes: statSync(join(path, name)).size }));
}

/** Its snapshot files, complete or not. */
function snapshotsOf(dataFolder: string): string[] {
  return filesIn(dataFolder, "snapshots").map(({ name }) => name);
}

const fileOf = (index: number | undefined): string =>
  `${(index ?? 0).toString(16).padStart(14, "0")}@main.snapshot`;

/** The number of keys. */
async function sizeOfMap(gateway: Gateway): Promise<number | undefined> {
  const question = encodeQuestion("map", mapQuestions.size());
  const result = await new Promise<QueryResult>((resolve) =>
    gateway.query(question, "linearizable", resolve),
  );
  if (result.kind !== "reply") return undefined;
  const answer = decodeAnswer(result.bytes);
  const reply = answer.kind === "answered" ? mapReplyCodec.decode(answer.bytes) : undefined;
  return reply?.kind === "size" ? reply.size : undefined;
}

const gets = /gets the snapshot up to (\d+) .* from (\w+)(?:, and resumes with the (\d+) bytes)?/;

/** The snapshots that it has begun to receive since its start. */
const arrivals = ({ child }: Member): { index: number; from: string; bytesHere: number }[] =>
  child.said.flatMap((line) => {
    const [, index, from = "", bytesHere = 0] = gets.exec(line) ?? [];
    return index === undefined ? [] : [{ index: Number(index), from, bytesHere: Number(bytesHere) }];
  });

// Each takes a few seconds; the time-out is for busy machines.
describe("snapshots between agents in processes of their own", { timeout: 120_000 }, () => {
  test("bring a member up to date that was away for long, though receiver and sender are killed half-way", async () => {
    // Long election timeouts, so that the sending leader does not change on a busy machine.
    const options = { snapshotLogBytes, logHeldBytes: mebibyte, electionTimeoutMs: [1500, 3000] } as const;
    const cluster = await new ProcessCluster(options).start();
    const session = await cluster.session();
    await write(session, mebibyte, 16);
    const leader = await cluster.leader(session);
    const [away, other] = cluster.members.filter((member) => member !== leader) as [Member, Member];
    await away.child.kill("SIGKILL");
    await write(session, 24 * mebibyte, 160);
    await cluster.restart(away);

    const folder = cluster.folder(away);
    const arriving = (): { name: string; bytes: number } | undefined =>
      filesIn(folder, "snapshots").find(({ name }) => name.endsWith(".arriving"));
    await until(() => (arriving()?.bytes ?? 0) > 2 * mebibyte, "a part of the snapshot has arrived");
    await away.child.kill("SIGKILL");
    expect(arriving()).toBeDefined();
    const [first] = arrivals(away);
    await cluster.restart(away);
    await until(() => arrivals(away).length > 0, "it is offered again");
    const [again] = arrivals(away);
    // Not before: on a slow machine, enough would be written meanwhile for another snapshot.
    const load = new Load("value", session);
    onTestFinished(async () => load.stop());
    await cluster.member(again?.from).child.kill("SIGKILL");
    expect(again).toMatchObject({ index: first?.index, from: first?.from });
    expect(again?.bytesHere).toBeGreaterThanOrEqual(mebibyte);
    expect(arriving()).toBeDefined();

    // Without the killed sender, nothing is decided until this member has caught up with the remaining one.
    const before = load.acknowledged.length;
    await until(() => load.acknowledged.length > before + 100, "the remaining two decide");
    await load.stop();
    await cluster.restart(cluster.member(again?.from));
    await expectSameState(away, leader, load.last);
    await expectSameState(away, other, load.last);
    // The first one, and perhaps one from the next leader, but none after that.
    expect(arrivals(away).length).toBeLessThanOrEqual(2);
    await until(async () => {
      const { base } = await statusOf(away);
      return snapshotsOf(folder).join() === fileOf(base?.index);
    }, "it has only its latest snapshot");
    // Earlier entries are in the snapshot, and no longer in the log.
    const { gateway } = await cluster.session(away);
    const entries = await new Promise((resolve) => gateway.entries(1, resolve));
    expect(entries).toMatchObject({ kind: "compacted" });
  });

  test("are not sent while the next leader has the log: a change of leadership costs no snapshot", async () => {
    const cluster = await new ProcessCluster({ snapshotLogBytes }).start();
    const session = await cluster.session();
    await write(session, mebibyte, 16);
    const leader = await cluster.leader(session);
    const [away, other] = cluster.members.filter((member) => member !== leader) as [Member, Member];
    await away.child.kill("SIGKILL");
    // More than the 16 MiB of log that are always kept.
    await write(session, 22 * mebibyte, 16);
    await until(async () => (await statusOf(other)).base !== undefined, "the follower has compacted its log");
    await leader.child.kill("SIGKILL");
    await cluster.restart(away);
    await write(session, mebibyte, 16);
    await expectSameState(away, other, 0);
    expect(arrivals(away)).toEqual([]);
  });
});

describe("one agent that writes for long", { timeout: 60_000 }, () => {
  test("compacts its log: what it keeps is limited, and still complete", async () => {
    const dataDir = join(temporaryFolder(), "agent_1");
    createDataFolder(dataDir, { agent: "agent_1" });
    const start = async (): Promise<AgentRuntime> => {
      const main = { name: "main", mechanism: "raft", members: ["agent_1"], snapshotLogBytes };
      const groups = [{ ...main, machines: { map: mapMachine() } }];
      const agent = await AgentRuntime.start({ id: "agent_1", dataDir, listen: "127.0.0.1:0", groups });
      onTestFinished(async () => agent.close());
      return agent;
    };
    const agent = await start();
    const session = await new TestSession(agent.gateway("main")).open();
    const sizes: number[] = [];
    for (let round = 1; round <= 3; round++) {
      await write(session, 40 * mebibyte, 48);
      sizes.push(filesIn(dataDir, "journal").reduce((sum, { bytes }) => sum + bytes, 0));
    }
    // 4 MiB until a snapshot is due, 16 MiB for followers that lag, the 16 MiB segments at both ends of these, and one to spare.
    expect(Math.max(...sizes)).toBeLessThanOrEqual(5 * 16 * mebibyte);
    const applied = agent.hub("main")?.status()?.applied ?? 0;
    await agent.close();

    const again = await start();
    const status = (): GroupStatus | undefined => again.hub("main")?.status();
    const further = await new TestSession(again.gateway("main")).open();
    expect(await further.put("another key", new Uint8Array(8))).toBeGreaterThan(applied);
    expect(await sizeOfMap(again.gateway("main"))).toBe(48 + 1);
    // If it was closed while taking a snapshot, it takes a new one at once: the unfinished one is deleted.
    await until(() => {
      const base = status()?.base;
      return base !== undefined && snapshotsOf(dataDir).join() === fileOf(base.index);
    }, "it has only its latest snapshot");
  });
});

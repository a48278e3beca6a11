/** What the users of a group hear of its links, and what closing logs. Agents in this process, on a network that the test cuts. */
import { expect, onTestFinished, test, vi } from "vitest";
import { ManualTime } from "../../test/support/manual-time.ts";
import { until } from "../../test/support/runtime.ts";
import { agentId, type Micros } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { beginJournal } from "../journal/begin.ts";
import { MemoryDisk } from "../journal/memory-disk.ts";
import { MemoryNetwork } from "../net/memory-network.ts";
import { checksum } from "../platform/checksum.ts";
import { systemClock } from "../platform/clock.ts";
import { silentLogger } from "../platform/logger.ts";
import { Hosting } from "./hosting.ts";
import { Listener, scheduler, turn } from "./test-hub.ts";

test("a follower interrupts its users when the link to the leader is back", async () => {
  const network = new MemoryNetwork();
  const members = ["a", "b", "c"].map((name) => agentId(name));
  const journalId = new Uint8Array(16);
  const newDisk = (): MemoryDisk => new MemoryDisk({ soon: (task) => scheduler.soon(task) });
  const hubs = members.map((self) => {
    const disk = newDisk();
    beginJournal(disk, journalId, checksum);
    const hosting = new Hosting({
      self,
      clock: systemClock,
      scheduler,
      disk,
      snapshots: newDisk(),
      journalId,
      network: (events) => network.join(self, scheduler, events),
      onFatal: (error) => expect.unreachable(error.message),
    });
    onTestFinished(async () => hosting.close());
    return hosting.host({ name: "main", mechanism: "raft", members });
  });
  await until(() => hubs.every(({ leader }) => leader !== undefined), "all know the leader");
  const follower = hubs.find((hub) => hub.status()?.role === "follower")!;
  const { self, leader } = follower.status()!;
  const listener = new Listener();
  follower.subscribe(listener);
  network.setConnected(self, leader!, false);
  network.setConnected(self, leader!, true);
  await turn();
  expect(listener.log).toContain("interrupted");
});

function hostingAlone(syncMs: number): { time: ManualTime; hosting: Hosting; warned: string[] } {
  const time = new ManualTime();
  const self = agentId("a");
  const journalId = new Uint8Array(16);
  const soon = (task: () => void): void => void time.at((time.monotonic() + syncMs * 1000) as Micros, task);
  const disk = new MemoryDisk({ soon });
  beginJournal(disk, journalId, checksum);
  const warned: string[] = [];
  const hosting = new Hosting({
    self,
    clock: time,
    scheduler: time,
    disk,
    snapshots: new MemoryDisk({ soon }),
    journalId,
    logger: { ...silentLogger, warn: (message) => void warned.push(message) },
    network: (events) => new MemoryNetwork().join(self, time, events),
    onFatal: (error) => expect.unreachable(error.message),
  });
  return { time, hosting, warned };
}

test.each([
  { syncMs: 10, warnings: 0 },
  { syncMs: 5000, warnings: 1 },
])("closing says so if it waits for the disk: $syncMs ms", async ({ syncMs, warnings }) => {
  const { time, hosting, warned } = hostingAlone(syncMs);
  hosting.host({ name: "main", mechanism: "raft", members: ["a"] });
  time.pass(1);
  const closed = hosting.close();
  time.pass(20_000);
  await closed;
  expect(warned.filter((line) => line.includes("its disk"))).toHaveLength(warnings);
});

test.each([
  { takeMs: [100, undefined, 300], waitMs: 300 },
  { takeMs: [100, 60_000], waitMs: limits.lastSnapshotMsMax },
])("a stop waits for the snapshots of all groups, within a limit: $takeMs", async ({ takeMs, waitMs }) => {
  const { time, hosting } = hostingAlone(1);
  expect(hosting.hurrySnapshots()).toBeUndefined();
  for (const [at, ms] of takeMs.entries()) {
    const hub = hosting.host({ name: `group${at}`, mechanism: "raft", members: ["a"] });
    if (ms === undefined) continue;
    vi.spyOn(hub, "hurrySnapshot").mockImplementation((done) => {
      time.at((time.monotonic() + ms * 1000) as Micros, done);
      return true;
    });
  }
  const ended = vi.fn<() => void>();
  void hosting.hurrySnapshots()?.then(ended);
  time.pass(waitMs - 1);
  await turn();
  expect(ended).not.toHaveBeenCalled();
  time.pass(1);
  await turn();
  expect(ended).toHaveBeenCalledOnce();
});

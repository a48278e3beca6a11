/** What the users of a group hear of its links. Three agents in this process, on a network that the test cuts. */
import { expect, onTestFinished, test } from "vitest";
import { until } from "../../test/support/runtime.ts";
import { agentId } from "../core/ids.ts";
import { beginJournal } from "../journal/begin.ts";
import { MemoryDisk } from "../journal/memory-disk.ts";
import { MemoryNetwork } from "../net/memory-network.ts";
import { checksum } from "../platform/checksum.ts";
import { systemClock } from "../platform/clock.ts";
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

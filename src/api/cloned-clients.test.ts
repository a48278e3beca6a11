/**
 * Goal: processes that connect after they were restored from one memory snapshot are separate clients. Method: two clients of a real
 * agent, for which Node's generators give the same numbers.
 */
import crypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { temporaryFolder } from "../../test/support/runtime.ts";
import { standardState } from "../faces/state-kinds.ts";
import { nodeFaceClock } from "../platform/face-clock.ts";
import { Agent, connect } from "./agent-face.ts";

test("clients that draw the same random numbers share neither answers nor claims", async () => {
  const dataDir = join(temporaryFolder(), "a");
  Agent.init({ id: "a", dataDir });
  await using agent = await Agent.start({ id: "a", dataDir, listen: "127.0.0.1:0" });
  await agent.group("main", { mechanism: "raft", members: ["a"], state: standardState }).ready();
  vi.spyOn(Math, "random").mockReturnValue(0.5);
  vi.spyOn(crypto, "randomBytes").mockImplementation((size) => Buffer.alloc(size));
  syncBuiltinESMExports();
  onTestFinished(() => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
  });

  await using one = await connect({ agents: [agent.address] });
  await using other = await connect({ agents: [agent.address] });
  const [first, second] = [one.group().state, other.group().state];
  await first.map.put("first", 1);
  await second.map.put("second", 2);
  expect((await first.map.get("second"))?.value).toBe(2);
  expect((await first.leases.tryAcquire("lock")).kind).toBe("held");
  expect((await second.leases.tryAcquire("lock")).kind).toBe("busy");

  // After a pause, commands get request ids.
  vi.spyOn(nodeFaceClock, "nowMs").mockImplementation(() => performance.now() + 11_000);
  expect(await first.queues.enqueue("jobs", 1)).not.toBe(await second.queues.enqueue("jobs", 1));
});

/** Goal: a repair that can't begin says why. Method: fake timers, and an address at which nothing listens. `test/cli` has whole repairs. */
import { expect, onTestFinished, test, vi } from "vitest";
import { freePort, temporaryFolder } from "../../test/support/runtime.ts";
import { agentId, groupName } from "../core/ids.ts";
import { newClusterId } from "../files/cluster-id.ts";
import { GroupMemory } from "../files/group-memory.ts";
import { silentLogger } from "../platform/logger.ts";
import { Repair } from "./repair.ts";

test("an agent that reaches no other member says so", async () => {
  const [address, warn] = [`127.0.0.1:${await freePort()}`, vi.fn<(line: string) => void>()];
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const repair = new Repair({
    self: agentId("a"),
    cluster: newClusterId(),
    group: groupName("main"),
    address: () => "",
    publicKey: new Uint8Array(32),
    refuses: () => false,
    peers: () => [address],
    file: new GroupMemory(temporaryFolder()).repairs,
    logger: { ...silentLogger, warn },
    done: () => {},
  });
  repair.start();
  vi.advanceTimersByTime(5000);
  repair.close();
  expect(warn.mock.calls).toEqual([[expect.stringContaining("start it with --join")]]);
});

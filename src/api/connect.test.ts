/** How `connect` reaches an agent with real sockets. For stalls, fake timers fire before the agent can answer. */
import { Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { fakeCluster } from "../../test/support/fake-agent.ts";
import { limits } from "../core/limits.ts";
import { retryDelayMs } from "../faces/session/retransmitter.ts";
import { nodeFaceClock } from "../platform/face-clock.ts";
import { connect, connectNow } from "./connect.ts";

test.each([
  ["connect tries again if its process has stalled beyond the default timeout", connect, undefined],
  ["a command with a long timeout tries again after a handshake has timed out", connectNow, 60_000],
])("%s", async (_, open, timeoutMs) => {
  const { agents } = await fakeCluster(1);
  const stallMs = limits.handshakeMsMax + 1000;
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const now = vi.spyOn(nodeFaceClock, "nowMs").mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const result = open({ agents: [agents[0]!.address], timeoutMs }).then(
    async (host) => host.close().then(() => "connected"),
    (error: Error) => error.message,
  );
  now.mockReturnValue(stallMs);
  vi.advanceTimersByTime(limits.handshakeMsMax + 1);
  // The attempt fails in a later turn, and the next one follows after a back-off.
  for (let turn = 0; turn < 2; turn++) await new Promise(setImmediate);
  vi.advanceTimersByTime(retryDelayMs.backOffMin * 2);
  expect(await result).toBe("connected");
});

test("the first group uses the connection that has found the agent", async () => {
  const { agents, groups } = await fakeCluster(1);
  groups[0]!.lead("leader", "agent_1");
  using dialled = vi.spyOn(Socket.prototype, "connect");
  await using host = await connect({ agents: [agents[0]!.address] });
  const group = host.group();
  await expect.poll(() => group.status().leader).toBe("agent_1");
  // The spy also sees the sockets of other test files in this process.
  const targets = dialled.mock.calls.flat(2);
  expect(targets.filter((to) => (to as { port?: number } | null)?.port === agents[0]!.port)).toHaveLength(1);
});

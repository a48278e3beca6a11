/** Goal: a stall does not make `connect` fail. Method: an agent with real sockets, and fake timers that fire before it can answer. */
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

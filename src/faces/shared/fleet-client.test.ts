/** Goal: calls on shared values report true outcomes, in time. Method: a scripted agent, and fake timers. */
import { expect, onTestFinished, test, vi } from "vitest";
import { rejectionOf } from "../../../test/support/rejection-of.ts";
import type { ClientLink } from "../../client/client-link.ts";
import { ClientPool } from "../../client/client-pool.ts";
import { nodeFaceClock } from "../../platform/face-clock.ts";
import type { FleetAnswer, FleetRequest } from "../../net/fleet-wire.ts";
import { FleetClient } from "./fleet-client.ts";
import { closedError } from "../call.ts";
import { SharedSpace } from "./shared-space.ts";

/** The agent gives these answers in turn, each after 100 ms. `lost` breaks the connection. */
function answering(...answers: FleetAnswer[]) {
  vi.useFakeTimers();
  const clock = vi.spyOn(nodeFaceClock, "nowMs").mockImplementation(() => Date.now());
  const pool = new ClientPool({ agents: ["127.0.0.1:26499"], retryMsMax: 20 });
  onTestFinished(() => {
    pool.close();
    clock.mockRestore();
    vi.useRealTimers();
  });
  const requests: FleetRequest[] = [];
  const find = vi
    .spyOn(pool, "find")
    .mockResolvedValue({ target: "", report: { agent: "a", groups: [], agents: [] } });
  vi.spyOn(pool, "watch").mockImplementation((_target, watcher) => {
    let isOpen = true;
    const ask = (
      _kind: string,
      _group: string,
      request: FleetRequest,
      settle: (answer: FleetAnswer) => void,
    ) => {
      requests.push(request);
      const timer = setTimeout(() => {
        const answer = isOpen ? answers.shift() : undefined;
        if (answer !== undefined) settle(answer);
        if (answer?.kind === "lost") watcher.lost(closedError());
      }, 100);
      return () => clearTimeout(timer);
    };
    queueMicrotask(() => watcher.opened({ ask } as unknown as ClientLink));
    return () => void (isOpen = false);
  });
  return { space: new SharedSpace(new FleetClient(pool.fleet()), ""), requests, find };
}

async function errorOf(call: Promise<unknown>) {
  const [error] = await Promise.all([rejectionOf(call), vi.advanceTimersByTimeAsync(1000)]);
  return error;
}

test("a refused change is not done, unless an earlier try got no answer", async () => {
  const { space } = answering({ kind: "full" }, { kind: "lost" }, { kind: "full" });
  const set = async () => errorOf(space.change("key", { kind: "set", value: 1 }, {}));
  expect(await set()).toMatchObject({ code: "OVERLOADED", outcome: "notDone" });
  expect(await set()).toMatchObject({ code: "OVERLOADED", outcome: "unknown" });
});

test("lost changes are sent again in their order, except additions", async () => {
  const changed = { kind: "changed", version: "a:1:1" } as const;
  const { space, requests } = answering({ kind: "lost" }, changed, changed);
  const added = space.change("sum", { kind: "add", amount: 1 }, {});
  const deleted = ["a", "b"].map(async (key) => space.change(key, { kind: "delete" }, {}));
  expect(await errorOf(added)).toMatchObject({ code: "TIMEOUT", outcome: "unknown" });
  await Promise.all(deleted);
  expect(requests).toMatchObject(["sum", "a", "b", "a", "b"].map((key) => ({ key })));
});

test("the search for an agent pauses for at most retryMsMax", async () => {
  const { space, find } = answering();
  find.mockRejectedValue(new Error("nobody is there"));
  await errorOf(space.read("key", { timeoutMs: 1000 }));
  expect(find.mock.calls.length).toBeGreaterThanOrEqual(1000 / 20);
});

test("timeoutMs covers both steps of a read after a version", async () => {
  const { space } = answering({ kind: "there" }, { kind: "value" });
  expect(await errorOf(space.read("key", { after: "a:1:1", timeoutMs: 150 }))).toMatchObject({
    code: "TIMEOUT",
  });
});

test("timeoutMs covers all steps of a list, even if it starts again at another agent", async () => {
  const pages = ["a", "b", "b", "b"].map((of): FleetAnswer => ({
    kind: "changes",
    changes: [],
    through: { of, revision: 1 },
  }));
  expect(await errorOf(answering(...pages).space.list({ timeoutMs: 350 }))).toMatchObject({
    code: "TIMEOUT",
  });
});

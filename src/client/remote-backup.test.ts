/** Goal: a backup lasts as long as its pieces arrive. Method: a fake link whose answers the test gives, on a fake clock. */
import { afterEach, expect, test, vi } from "vitest";
import { emptyBytes } from "../core/bytes.ts";
import { unreachableAgent } from "../net/dial.ts";
import type { ClientLink } from "./client-link.ts";
import { ClientPool } from "./client-pool.ts";
import { RemoteBackup } from "./remote-backup.ts";

afterEach(() => void vi.restoreAllMocks().useRealTimers());

/** Each call of `send` answers the oldest request. */
async function slowBackup(signal: AbortSignal, pieceCount = 4) {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  const asked: ((answer: object | null) => void)[] = [];
  const ask = (kind: string, _group: string, _question: unknown, settle: (typeof asked)[0]): unknown =>
    kind === "backup"
      ? settle({ kind: "opened", snapshot: { byteLength: pieceCount, pieceBytes: 1 } })
      : asked.push(settle);
  vi.spyOn(ClientPool.prototype, "watch").mockImplementation((_target, watcher) => {
    watcher.opened({ ask } as unknown as ClientLink);
    return () => {};
  });
  const wanted = { agents: ["127.0.0.1:1"], group: "main", at: "local", timeoutMs: 1000, signal } as const;
  const pieces = (await RemoteBackup.open(wanted)).pieces(signal);
  return {
    pieces,
    send: (piece: object | null = { bytes: emptyBytes, checksum: 0 }) => asked.shift()!(piece),
  };
}

test.each(["opens", "is down"])("an agent that is late leaves time for the next, which %s", async (next) => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  const ask = (...values: [string, string, unknown, (answer: object) => void]): void =>
    values[3]({ kind: "opened", snapshot: { index: 7 } });
  vi.spyOn(ClientPool.prototype, "watch").mockImplementation((target, watcher) => {
    const open = (): void => watcher.opened({ ask } as unknown as ClientLink);
    if (target.endsWith(":1")) setTimeout(open, next === "opens" ? 60_000 : 20_000);
    else if (next === "opens") open();
    else watcher.lost(unreachableAgent(target, "nothing listens"));
    return () => {};
  });
  const { signal } = new AbortController();
  const agents = ["127.0.0.1:1", "127.0.0.1:2"];
  const opening = RemoteBackup.open({ agents, group: "main", at: "local", timeoutMs: 60_000, signal });
  await vi.advanceTimersByTimeAsync(35_000);
  expect((await opening).snapshot.index).toBe(7);
});

test("each piece has 30 s from the one before, since it waits behind that on a slow link", async () => {
  const { pieces, send } = await slowBackup(new AbortController().signal);
  for (let count = 0; count < 3; count++) {
    const next = pieces.next();
    vi.advanceTimersByTime(29_999);
    send();
    expect((await next).done).toBe(false);
  }
  const last = pieces.next();
  vi.advanceTimersByTime(30_000);
  await expect(last).rejects.toThrow("piece 3 within 30 s");
});

test("the time in which we are suspended does not count against the agent", async () => {
  const { pieces, send } = await slowBackup(new AbortController().signal);
  const next = pieces.next();
  vi.runOnlyPendingTimers();
  send();
  expect((await next).done).toBe(false);
});

test.each([
  [1000, "DATA_CORRUPT"],
  [60_000, "TIMEOUT"],
])("after our own pause of %i ms, a piece that the agent can't read is %s", async (pauseMs, code) => {
  const { pieces, send } = await slowBackup(new AbortController().signal, 20);
  const first = pieces.next();
  send();
  await first;
  vi.advanceTimersByTime(pauseMs);
  const second = pieces.next();
  send(null);
  await expect(second).rejects.toMatchObject({ code });
});

test("an abort does not wait for the next piece", async () => {
  const controller = new AbortController();
  const next = (await slowBackup(controller.signal)).pieces.next();
  controller.abort();
  await expect(next).rejects.toMatchObject({ code: "ABORTED" });
});

test("an agent that has stopped answering for its group is not taken for a group without a leader", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  const ask = (_kind: string, _group: string, _at: string, settle: (answer: object) => void): void =>
    settle({ kind: "refused", refusal: { kind: "closed" } });
  vi.spyOn(ClientPool.prototype, "watch").mockImplementation((_target, watcher) => {
    watcher.opened({ ask } as unknown as ClientLink);
    setImmediate(() => vi.runOnlyPendingTimers());
    return () => {};
  });
  const { signal } = new AbortController();
  await expect(
    RemoteBackup.open({
      agents: ["127.0.0.1:1"],
      group: "main",
      at: "linearizable",
      timeoutMs: 1000,
      signal,
    }),
  ).rejects.toMatchObject({
    code: "NO_QUORUM",
    message: "The agent at 127.0.0.1:1 does not answer for the group main.",
  });
});

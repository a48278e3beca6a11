/**
 * Goal: any number of calls can share one abort signal. We add only one listener, since Node warns of a leak if there
 * are more than ten.
 */
import { getEventListeners, once } from "node:events";
import { createServer, type AddressInfo } from "node:net";
import { describe, expect, test } from "vitest";
import { connect } from "./agent-face.ts";
import { map } from "../faces/state-kinds.ts";
import { encodeAnswer, mapReplyCodec } from "../state/index.ts";
import { encodeWith } from "../core/machine.ts";
import { fakeLog } from "../faces/test-log.ts";

const many = 20;

function world() {
  const kinds = { config: map<number>() };
  const { gateway, log } = fakeLog<typeof kinds>({ kinds, isMember: true });
  const controller = new AbortController();
  const { signal } = controller;
  const listeners = (): number => getEventListeners(signal, "abort").length;
  return { gateway, config: log.state.config, controller, signal, listeners };
}

function each<T>(make: (n: number) => T): T[] {
  return Array.from({ length: many }, (_, n) => make(n));
}

describe("a signal that many calls share", () => {
  test("has one listener of ours, and aborts them all", async () => {
    const { config, controller, signal, listeners } = world();
    const watches = each(() => config.watch("", { from: 1, signal })[Symbol.asyncIterator]().next());
    const calls = [
      ...each((n) => config.put("k", n, { signal })),
      ...each(() => config.get("k", { signal })),
    ].map((call) => call.catch((error: unknown) => error));
    expect(listeners()).toBe(1);
    controller.abort();
    expect(listeners()).toBe(0);
    for (const ended of await Promise.all(watches)) expect(ended.done).toBe(true);
    for (const error of await Promise.all(calls)) expect(error).toMatchObject({ code: "ABORTED" });
  });

  test("has no listener once the calls are over, however they ended", async () => {
    const { gateway, config, signal, listeners } = world();
    const watches = each(() => config.watch("", { from: 1, signal })[Symbol.asyncIterator]());
    const reads = each(() => config.get("k", { signal }));
    for (const watch of watches) await watch.return?.();
    expect(listeners()).toBe(1);
    const absent = encodeAnswer("answered", 1, encodeWith(mapReplyCodec, { kind: "absent" }));
    for (const { done } of gateway.queries.splice(0)) done({ kind: "reply", bytes: absent });
    await Promise.all(reads);
    expect(listeners()).toBe(0);
    // A later call adds a listener again.
    const again = config.watch("", { from: 1, signal })[Symbol.asyncIterator]();
    const next = again.next();
    expect(listeners()).toBe(1);
    await again.return?.();
    expect((await next).done).toBe(true);
  });

  test("may also be used by `connect`", async () => {
    const { controller, signal, listeners } = world();
    await using silent = createServer((socket) => socket.on("error", () => {}).resume());
    await once(silent.listen(0, "127.0.0.1"), "listening");
    const agents = [`127.0.0.1:${(silent.address() as AddressInfo).port}`];
    const clients = each(() => connect({ agents, signal }).catch((error: unknown) => error));
    expect(listeners()).toBe(1);
    controller.abort();
    for (const error of await Promise.all(clients)) expect(error).toMatchObject({ code: "ABORTED" });
    expect(listeners()).toBe(0);
  });
});

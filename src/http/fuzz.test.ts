/**
 * Goal: whatever a client sends, the agent answers with JSON that says what is wrong, and goes on. Method: random requests, made from the table of
 * routes, and connections that break. A failure prints the seed.
 */
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import { setImmediate as turn } from "node:timers/promises";
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";

import { collectGarbage } from "../../test/support/collect-garbage.ts";
import { routes } from "./routes.ts";
import { type AgentByHttp, agentByHttp } from "./test-agent-by-http.ts";
import { anyRequest } from "./test-any-request.ts";
import { rawRequest } from "./test-raw-request.ts";

let agent: AgentByHttp;
let port = 0;
beforeAll(async () => {
  agent = await agentByHttp();
  port = Number(new URL(agent.url).port);
});
afterAll(async () => agent.close());

/** What is wrong with the answer; undefined if a program can use it. */
async function faultOf(request: string): Promise<string | undefined> {
  // We leave before the test times out, so that a request that hangs is printed.
  const answer = await rawRequest(port, request, 15_000);
  const about = `${JSON.stringify(request.slice(0, 1000))} got ${JSON.stringify(answer)}`;
  if (answer === undefined) return about;
  const { status, body } = answer;
  if (!(status < 500 || status === 503 || status === 504)) return about;
  if (request.startsWith("HEAD")) return undefined;
  // The only answer that is no JSON.
  if (request.startsWith("GET /metrics") && status === 200)
    return body.startsWith("# HELP ") ? undefined : about;
  try {
    const { detail, hint } = JSON.parse(body) as { detail?: string; hint?: string };
    return status < 400 || (detail && hint) ? undefined : about;
  } catch {
    return about;
  }
}

test("every request gets an answer that a program can read", async () => {
  await fc.assert(
    fc.property(fc.array(anyRequest(routes), { minLength: 40, maxLength: 40 }), async (requests) => {
      const faults = await Promise.all(requests.map(faultOf));
      expect(faults.filter((fault) => fault !== undefined)).toEqual([]);
    }),
    { numRuns: 25, endOnFailure: true },
  );
});

test("clients that disconnect midway leak no memory", async () => {
  const usage = async () => {
    await turn();
    collectGarbage();
    return process.memoryUsage().heapUsed;
  };
  const breakOff = async (count: number) => {
    const request = anyRequest(routes).map((text) =>
      text.replace("\r\n", "\r\nAccept: text/event-stream\r\n"),
    );
    const cut = fc.tuple(request, fc.nat(600), fc.nat(10));
    for (const [text, length, leavesAfterMs] of await fc.sample(cut, { numRuns: count, seed: 1 }))
      await rawRequest(port, text.slice(0, length), leavesAfterMs);
  };
  await breakOff(100);
  const before = await usage();
  // A connection takes too little memory to show in the size of the heap.
  const accepted: WeakRef<Socket>[] = [];
  const note = (message: unknown) => void accepted.push(new WeakRef((message as { socket: Socket }).socket));
  subscribe("net.server.socket", note);
  onTestFinished(() => void unsubscribe("net.server.socket", note));
  await breakOff(300);
  expect((await usage()) - before).toBeLessThan(20_000_000);
  expect(accepted.length).toBeGreaterThan(100);
  const keptCount = (): number => {
    collectGarbage();
    return accepted.filter((socket) => socket.deref() !== undefined).length;
  };
  await expect.poll(keptCount).toBe(0);
  expect(await agent.ask("GET", "/healthz")).toMatchObject({ status: 200 });
});

test("a body of [] gets the defaults of an empty object", async () => {
  const answer = await agent.ask("POST", "/v1/gates/unheld/doubt?claim=a", []);
  expect(answer).toMatchObject({ status: 200, inDoubt: false });
});

test.each(["decisions", "log"])(
  "a long poll of an empty group's %s from 0 ends after its wait",
  async (path) => {
    const empty = await agentByHttp();
    onTestFinished(async () => empty.close());
    expect(empty.runtime.hub("signed")!.appliedIndex).toBe(0);
    expect(await empty.ask("GET", `/v1/${path}?group=signed&from=0&wait=5ms`)).toMatchObject({ status: 200 });
  },
);

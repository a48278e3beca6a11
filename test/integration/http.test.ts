/**
 * Goal: clients by HTTP lose nothing and do nothing twice when the leader dies. Method: three agent processes; clients that go
 * from agent to agent, whose history is checked for linearizability, and one that waits in a long poll.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";

import {
  checkLinearizable,
  type MapInput,
  mapModel,
  type MapOutput,
  type Operation,
} from "../../src/simulator/index.ts";
import { Workplace } from "../cli/harness.ts";
import { until } from "../support/runtime.ts";

interface Answer {
  readonly status: number;
  readonly value: string;
  readonly version: number;
  readonly next: number;
}

/** Repeats a request at one agent after the other, from `first` on, until one answers it. */
async function ask(urls: readonly string[], first: number, path: string, put?: string): Promise<Answer> {
  const headers = { "content-type": "application/json", "idempotency-key": put ?? "" };
  const request = put === undefined ? {} : { method: "PUT", headers, body: JSON.stringify(put) };
  for (let at = first; ; at++) {
    try {
      const response = await fetch(`${urls[at % urls.length]}${path}`, request);
      const answer = { ...((await response.json()) as Answer), status: response.status };
      if (response.status < 500) return answer;
    } catch {
      await sleep(10);
    }
  }
}

test("the leader is killed under load and during a long poll", { timeout: 60_000 }, async () => {
  await using place = new Workplace();
  const { pids } = await place.up("--agents", "3");
  const { agents } = (await place.json(["status"])) as {
    agents: { id: string; address: string }[];
  };
  const urls = agents.map(({ address }) => `http://${address}`);
  const { version } = await ask(urls, 0, "/v1/map/awaited", "old");
  const polls = urls.map(async (_, at) => ask(urls, at, `/v1/map/awaited?from=${version + 1}&wait=50s`));

  const history: Operation<MapInput, MapOutput>[] = [];
  let callsMax = Number.POSITIVE_INFINITY;
  const client = async (number: number): Promise<void> => {
    for (let call = 0; history.length < callsMax; call++) {
      const [key, value] = [`k${call % 3}`, (call + number) % 2 === 0 ? `${number}.${call}` : undefined];
      const called = performance.now();
      const answer = await ask(urls, number + call, `/v1/map/${key}`, value);
      const read: MapOutput =
        answer.status === 404 ? { kind: "absent" } : { kind: "found", value: answer.value };
      expect(value === undefined ? [200, 404] : [200]).toContain(answer.status);
      history.push({
        client: number,
        called,
        returned: performance.now(),
        input: value === undefined ? { kind: "get", key } : { kind: "put", key, value },
        output: value === undefined ? read : { kind: "written" },
      });
    }
  };
  const clients = Promise.all([0, 1, 2, 3, 4, 5].map(client));
  await until(() => history.length > 150, "calls before the kill");
  const { leader: id } = await place.statusWithLeader();
  const leader = agents.findIndex((agent) => agent.id === id);
  process.kill(pids[leader]!, "SIGKILL");
  callsMax = history.length + 150;
  await clients;
  expect(checkLinearizable(mapModel, history)).toMatchObject({ kind: "linearizable" });

  await ask(urls, 0, "/v1/map/awaited", "new");
  expect((await Promise.all(polls)).map(({ value }) => value)).toEqual(["new", "new", "new"]);
});

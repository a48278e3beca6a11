/** Goal: roles outlast their group. Method: a running agent, whose group is told that it has failed. */
import { expect, onTestFinished, test } from "vitest";

import { notDone } from "../core/errors.ts";
import { agentByHttp } from "./test-agent-by-http.ts";

test("a group that fails gives nobody a right to metrics and shared values", async () => {
  const agent = await agentByHttp();
  onTestFinished(async () => agent.close());
  const { token } = await agent.ask("POST", "/v1/access/ann/token", { role: "admin" });
  const headers = { authorization: `Bearer ${String(token)}` };
  await agent.ask("DELETE", "/v1/access/@local", undefined, headers);
  expect(await agent.ask("GET", "/v1/shared")).toMatchObject({ status: 403 });
  agent.runtime.hub("main")!.failed(notDone("DATA_VERSION", "The rules are too new.", "Upgrade."));
  for (const path of ["/metrics", "/v1/shared"]) {
    expect((await fetch(agent.url + path)).status).toBe(403);
    expect([401, 403]).toContain((await fetch(agent.url + path, { headers })).status);
  }
});

test("the overview shows a role with prefixes no other names and no areas", async () => {
  const agent = await agentByHttp();
  onTestFinished(async () => agent.close());
  for (const name of ["mail:1", "pay:1"]) await agent.ask("PUT", `/v1/leases/${name}`);
  await agent.ask("PUT", "/v1/areas", { areas: ["mail:2"] });
  const { token } = await agent.ask("POST", "/v1/access/ann/token", { role: "read", prefixes: ["mail:"] });
  const get = async (query: string): Promise<unknown> =>
    agent.ask("GET", `/v1/overview${query}`, undefined, { authorization: `Bearer ${String(token)}` });
  expect(await agent.ask("GET", "/v1/overview")).toMatchObject({ activity: { total: 3 } });
  expect(await get("")).toMatchObject({ activity: { rows: [{ name: "mail:1" }], total: 1 } });
  expect(await get("?gate=pay:1")).toMatchObject({ status: 403 });
});

/** Goal: signing in and out waits as long as the client wants. Method: a running agent whose group answers reads late, or never. */
import { expect, onTestFinished, test, vi } from "vitest";

import { TableClient } from "../faces/table-client.ts";
import { newToken } from "../net/token.ts";
import { clientIds } from "../state/access.ts";
import { Callers } from "./callers.ts";
import { agentByHttp } from "./test-agent-by-http.ts";

test.each([
  ["/v1/login", { name: "ann", code: "1" }],
  ["/v1/logout", { token: newToken() }],
])("%s ends after its timeout", async (path, body) => {
  const agent = await agentByHttp();
  onTestFinished(async () => agent.close());
  vi.spyOn(agent.runtime.hub("main")!, "query").mockImplementation(() => {});
  const ask = vi.spyOn(TableClient.prototype, "ask");
  onTestFinished(() => ask.mockRestore());
  expect(await agent.ask("POST", `${path}?timeout=20ms`, body)).toMatchObject({ code: "TIMEOUT" });
  expect(ask.mock.calls.map(([, , call]) => call.timeoutMs)).toEqual([20]);
});

test("signing out survives the eviction of other clients' handles", async () => {
  const agent = await agentByHttp();
  onTestFinished(async () => agent.close());
  using group = vi.spyOn(Callers.prototype, "group");
  const hub = agent.runtime.hub("main")!;
  vi.spyOn(hub, "query").mockImplementationOnce((...query) => {
    setImmediate(() => {
      const callers = group.mock.contexts[0] as Callers;
      for (let number = 0; number <= 1000; number++)
        callers.group("main", clientIds.local, `other-${number}`);
      hub.query(...query);
    });
  });
  expect(await agent.ask("POST", "/v1/logout", { token: newToken() })).toMatchObject({ status: 200 });
});

/** Goal: signing in and out waits no longer than the client wants. Method: a running agent whose group answers no read. */
import { expect, onTestFinished, test, vi } from "vitest";

import { TableClient } from "../faces/table-client.ts";
import { newToken } from "../net/token.ts";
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

/** Goal: a chat that has ended keeps nothing. Method: the official client talks to a server in this process. */
import { Client, InMemoryTransport } from "@modelcontextprotocol/client";
import { toStandardJsonSchema } from "@valibot/to-json-schema";
import * as v from "valibot";
import { expect, test } from "vitest";
import { Chats } from "./chats.ts";
import { McpServer } from "./sdk.ts";

test("the end of a lease does not overtake a call that was sent before it", async () => {
  const events: string[] = [];
  const chats = new Chats(() => ({ close: async () => void events.push("closed") }));
  const server = new McpServer({ name: "quorate", version: "1" });
  chats.follow(server);
  server.registerTool("lock", { inputSchema: toStandardJsonSchema(v.object({})) }, (_input, { mcpReq }) => {
    chats.runnerFor(mcpReq["_meta"]);
    events.push("called");
    return { content: [] };
  });
  const client = new Client({ name: "test", version: "1" });
  const [near, far] = InMemoryTransport.createLinkedPair();
  await server.connect(far);
  await client.connect(near);
  const params = {
    name: "lock",
    arguments: {},
    _meta: { sessionId: "chat", "codex/connectionLease": "lease" },
  };
  await Promise.all([
    client.request({ method: "tools/call", params }, v.object({})),
    client.request({ method: "codex/connection/release", params: { leaseId: "lease" } }, v.object({})),
  ]);
  expect(events).toEqual(["called", "closed"]);
  await client.close();
});

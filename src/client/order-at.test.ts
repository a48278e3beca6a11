/** Goal: a forwarded order always ends. Method: a fake agent on a real socket. */
import { expect, test } from "vitest";
import { FakeAgent } from "../../test/support/fake-agent.ts";
import { freePort } from "../../test/support/runtime.ts";
import { agentId, groupName } from "../core/ids.ts";
import { ClientPool } from "./client-pool.ts";
import { orderAt } from "./order-at.ts";

test("an order is lost if the leader ends right after its greeting", async () => {
  const leader = await new FakeAgent("agent_1", await freePort()).start();
  leader.host();
  const pool = new ClientPool({ agents: [leader.address] });
  const open = pool.open.bind(pool);
  pool.open = async () => {
    const report = await open();
    await leader.close();
    return report;
  };
  const order = { kind: "transfer", to: agentId("agent_2") } as const;
  const result = await new Promise((done) => orderAt(pool, groupName("main"), order, done));
  expect(result).toEqual({ kind: "lost" });
});

/** Which agents a client tries after it has lost its own, and which error its callers get. Real sockets, fake groups. */
import { expect, test, vi } from "vitest";
import { FakeAgent, fakeCluster } from "../../test/support/fake-agent.ts";
import { freePort, until } from "../../test/support/runtime.ts";
import { notDone } from "../core/errors.ts";
import { agentId } from "../core/ids.ts";
import { membersOf } from "../core/members.ts";
import { deniedError } from "../net/gateway.ts";
import { deniedStart } from "../state/access.ts";
import { client, leads, silentServer } from "./test-gateways.ts";

test("after a loss, it tries the members before the agents that were replaced", async () => {
  const { agents, groups } = await fakeCluster(2);
  leads(groups, 0);
  for (const group of groups) group.change(membersOf(agents.map(({ id }) => id)));
  const replaced = await silentServer();
  agents[0]!.agents = [{ id: agentId("old"), address: replaced.address }, ...agents[0]!.agents];
  const { gateway } = client({ agents: [agents[0]!.address] });
  await until(() => gateway.agent === "agent_1", "it is there");
  await agents[0]!.close();
  await until(() => gateway.agent === "agent_2", "it has moved");
  expect(replaced.dials).toBe(0);
  await agents[1]!.close();
  const blamed = new Set<boolean | undefined>();
  await until(() => {
    blamed.add(gateway.problem()?.message.includes(replaced.address));
    return replaced.dials > 1;
  }, "it has tried the replaced agent in vain");
  expect(blamed).not.toContain(true);
});

test("an agent that refuses the client's keys does not hide that the others are only down", async () => {
  const { agents, groups } = await fakeCluster(2);
  leads(groups, 0);
  for (const group of groups) group.change(membersOf(agents.map(({ id }) => id)));
  const refusal = notDone("DENIED", "its keys have ended.", "Renew them.");
  const identify = vi.spyOn(agents[1]!.guard, "identify").mockReturnValue(refusal);
  const { gateway } = client({ agents: agents.map(({ address }) => address) });
  await until(() => gateway.agent === "agent_1", "it is there");
  await agents[0]!.close();
  await until(() => gateway.problem()?.message.includes(refusal.message) === true, "it is refused");
  expect(gateway.problem()?.code).toBe("CANNOT_CONNECT");
  // Once all agents refuse it, waiting is of no use.
  const restarted = new FakeAgent("agent_1", agents[0]!.port);
  vi.spyOn(restarted.guard, "identify").mockImplementation(identify);
  await restarted.start();
  await until(() => gateway.problem()?.code === "DENIED", "all refuse it");
});

test("the denial of an agent outside the group does not end a client whose members are away", async () => {
  const { agents, groups } = await fakeCluster(1);
  const [member, outsider] = [agents[0]!, await new FakeAgent("outsider", await freePort()).start()];
  member.agents = [...member.agents, ...outsider.agents];
  leads(groups, 0);
  const denial = deniedError(`${deniedStart}the token is unknown or revoked.`);
  const identify = vi.spyOn(outsider.guard, "identify").mockReturnValue(denial);
  const { log } = client({ agents: [member.address], retryMsMax: 1 });
  await expect.poll(() => log).toContain("status agent_1 leader 1");
  await member.close();
  await until(() => identify.mock.calls.length > 2, "it has made several rounds");
  expect(log).not.toContain("closed DENIED");
});

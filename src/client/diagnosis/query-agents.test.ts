/** Goal: the diagnosis finds members wherever they run. Method: agents with fake groups, which report different addresses. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { fakeCluster } from "../../../test/support/fake-agent.ts";
import { freePort } from "../../../test/support/runtime.ts";
import { membersOf } from "../../core/members.ts";
import { parseAddress } from "../../platform/address.ts";
import { remotePlace } from "./agent-place.ts";
import { queryAgent, queryAgents } from "./query-agents.ts";

test("a member that has moved counts as running, although another agent still reports its old address", async () => {
  const { agents, groups } = await fakeCluster(3);
  for (const group of groups) group.members = membersOf(agents.map(({ id }) => id));
  agents[1]!.agents = [{ id: agents[2]!.id, address: `127.0.0.1:${await freePort()}` }];
  const places = agents.slice(0, 2).map(({ id, address }) => remotePlace(id, address, undefined));
  const views = await queryAgents(places, 5000);
  expect(views.map(({ report }) => report?.agent)).toEqual(["agent_1", "agent_2", "agent_3"]);
});

test("a stopped agent is listed once, although the others that we ask instead name it, too", async () => {
  const { agents, groups } = await fakeCluster(2);
  for (const group of groups) group.members = membersOf(agents.map(({ id }) => id));
  const stopped = { id: agents[0]!.id, address: `127.0.0.1:${await freePort()}` };
  agents[1]!.agents = [stopped];
  const [first, other] = [stopped, agents[1]!].map(({ id, address }) => remotePlace(id, address, undefined));
  const views = await queryAgents([first!], 5000, { others: [other!] });
  expect(views.map(({ id }) => id)).toEqual(["agent_1", "agent_2"]);
});

test("the others are asked if an agent tells no status, as when it is damaged", async () => {
  const { agents } = await fakeCluster(2);
  Object.assign(agents[0]!.reported, { status: undefined });
  const [damaged, other] = agents.map(({ id, address }) => remotePlace(id, address, undefined));
  const views = await queryAgents([damaged!], 5000, { others: [other!] });
  expect(views.map(({ groups }) => groups.size)).toEqual([0, 1]);
});

test("a stopped agent that is given by its address is listed once, by its name", async () => {
  const { agents, groups } = await fakeCluster(2);
  for (const group of groups) group.members = membersOf(agents.map(({ id }) => id));
  const stopped = { id: agents[0]!.id, address: `127.0.0.1:${await freePort()}` };
  agents[1]!.agents = [stopped];
  const places = [stopped, agents[1]!].map(({ address }) => remotePlace(undefined, address, undefined));
  const views = await queryAgents(places, 5000);
  expect(views.map(({ id }) => id)).toEqual(["agent_2", "agent_1"]);
});

test("two agents of one name are both listed, and one that is asked twice only once", async () => {
  const twins = (await Promise.all([fakeCluster(1), fakeCluster(1)])).map(({ agents }) => agents[0]!);
  for (const twin of twins) twin.agents = [{ id: twin.id, address: twin.address }];
  const places = [...twins, ...twins].map(({ address }) => remotePlace(undefined, address, undefined));
  const views = await queryAgents(places, 5000);
  expect(views.map(({ address }) => address)).toEqual(twins.map(({ address }) => address));
});

test("a member is asked at the address that others name, if the agent with its name here has another key", async () => {
  const [{ agents, groups }, before] = await Promise.all([fakeCluster(2), fakeCluster(1)]);
  for (const group of groups) group.members = membersOf(agents.map(({ id }) => id));
  const [member, other, replaced] = [agents[0]!, agents[1]!, before.agents[0]!];
  member.agents = other.agents = agents.map(({ id, address }) => ({ id, address }));
  replaced.agents = [{ id: replaced.id, address: replaced.address }];
  const [oldKey, newKey] = ["A".repeat(43), "Q".repeat(43)];
  replaced.reported = { key: oldKey };
  const places = [replaced, other].map(({ id, address }) => remotePlace(id, address, undefined));
  const askedAt = async (key: string): Promise<string[]> => {
    other.reported = { links: [{ id: member.id, up: true, key }] };
    return (await queryAgents(places, 5000)).map(({ address }) => address);
  };
  expect(await askedAt(oldKey)).not.toContain(member.address);
  expect(await askedAt(newKey)).toContain(member.address);
});

test("the time in which we are suspended does not count against an agent", async () => {
  const { agents } = await fakeCluster(1);
  const { id, address } = agents[0]!;
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  // After a suspension, all pending timers fire before any answer is read: once during the dial, once during the question.
  const hub = agents[0]!.hub();
  const status = hub.status();
  vi.spyOn(hub, "status").mockImplementationOnce(() => {
    vi.runOnlyPendingTimers();
    return status;
  });
  const view = queryAgent(remotePlace(id, address, undefined), 5000);
  vi.runOnlyPendingTimers();
  expect(await view).toMatchObject({ why: "", groups: new Map([["main", expect.anything()]]) });
});

test.each([
  [1, /^$/],
  [2, /No agent answers/],
])(
  "an agent that hangs up, as it does if we stall before our hello, gets one more try (%i)",
  async (hangUps, why) => {
    const { id, address } = (await fakeCluster(1)).agents[0]!;
    let count = 0;
    const door = createServer((socket) => {
      socket.on("error", () => {});
      if (++count <= hangUps) socket.destroy();
      else socket.pipe(connect(parseAddress(address)).on("error", () => {})).pipe(socket);
    });
    onTestFinished(() => void door.close());
    await once(door.listen(0, "127.0.0.1"), "listening");
    const place = remotePlace(id, `127.0.0.1:${(door.address() as AddressInfo).port}`, undefined);
    expect((await queryAgent(place, 5000)).why).toMatch(why);
    expect(count).toBe(2);
  },
);

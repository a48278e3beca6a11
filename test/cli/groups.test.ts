/**
 * Goal: an operator can run a cluster that has more groups than `main`, and loses none of them unawares. Method: agents of the library host
 * `main` and `orders`, and the commands work on them.
 */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";

import { Agent, type AgentOptions, map } from "../../src/index.ts";
import { freePort } from "../support/runtime.ts";
import { Workplace } from "./harness.ts";

const slow = { timeoutMs: 20_000 };
const kind = { mechanism: "raft", state: { map: map<number>() } } as const;

/** Both groups have the one member `a`. */
async function setUp() {
  const place = new Workplace();
  onTestFinished(async () => place[Symbol.asyncDispose]());
  const first = `127.0.0.1:${await freePort()}`;
  const start = async (id: string, listen: string, how: { members: string[] } | { joining: true }) => {
    const agent = await Agent.start({ id, dataDir: join(place.folder, id), listen, join: [first] });
    onTestFinished(async () => agent.close());
    const open = (name: string, given = how) => agent.group(name, { ...kind, ...given });
    return { agent, open, main: open("main"), orders: open("orders") };
  };
  await place.json(["init", "--id", "a", "--listen", first, "--data", "a"]);
  const a = await start("a", first, { members: ["a"] });
  await Promise.all([a.main.ready(slow), a.orders.state.map.put("k", 1, slow)]);
  const joinAs = async (id: string, how: Parameters<typeof start>[2]) => {
    const listen = `127.0.0.1:${await freePort()}`;
    const { stdout } = await place.run([
      "init",
      "--id",
      id,
      "--listen",
      listen,
      "--join",
      first,
      "--data",
      id,
    ]);
    return { ...(await start(id, listen, how)), named: `${id}=${listen}`, stdout };
  };
  const quorate = async (...args: string[]) => place.json([...args, "--agent", first]);
  return { place, a, joinAs, quorate };
}

describe("a cluster with several groups", { timeout: 60_000 }, () => {
  test("`members`, `status`, `access` and `login` reach the group that --group names, and no other", async () => {
    const { a, joinAs, quorate } = await setUp();
    const b = await joinAs("b", { joining: true });
    const orders = ["--group", "orders"];
    await quorate("members", "add", b.named, ...orders);
    expect([a.main.status().members, a.orders.status().members]).toEqual([["a"], ["a", "b"]]);
    // The program goes on naming the founders.
    expect(a.open("orders").status().members).toEqual(["a", "b"]);
    expect(await quorate("status", ...orders)).toMatchObject({ group: "orders", agents: [{}, { id: "b" }] });
    await quorate("access", "grant", "ann", "--role", "read", ...orders);
    expect([await a.main.access.list(), await a.orders.access.list()]).toMatchObject([[], [{ name: "ann" }]]);
    const link = new URL(String((await quorate("login", "ann", ...orders))["link"]));
    const body = JSON.stringify({ name: "ann", code: new URLSearchParams(link.hash.slice(1)).get("login") });
    const headers = { "content-type": "application/json" };
    const answer = await fetch(`${link.origin}/v1/login${link.search}`, { method: "POST", headers, body });
    expect(answer.status).toBe(200);
  });

  test("a folder of `init --join` founds no second group of the same name, but a new one", async () => {
    const { joinAs, quorate } = await setUp();
    const b = await joinAs("b", { members: ["b"] });
    expect(b.stdout).toMatch(/with an admin's keys or token.*The cluster also has orders\./s);
    expect([b.main, b.orders, b.open("new")].map((group) => group.status().members)).toEqual([[], [], ["b"]]);
    await quorate("members", "add", b.named, "--group", "orders");
    expect((await b.orders.state.map.get("k", slow))?.value).toBe(1);
  });

  test("a founder whose folder `init --join` made helps to found a group that has not begun", async () => {
    const { a, joinAs } = await setUp();
    const founders = { members: ["a", "b"] };
    a.open("new", founders);
    const b = await joinAs("b", { joining: true });
    await expect(b.open("new", founders).state.map.put("k", 1, slow)).resolves.toBeTypeOf("number");
  });

  test("a folder that `members add` makes founds no second group either", async () => {
    const { place } = await setUp();
    await place.json(["members", "add", "b", "--learner", "--data", "."]);
    await place.json(["down", "b", "--data", "."]);
    await using b = await Agent.start({ id: "b", dataDir: join(place.folder, "b") });
    expect(b.group("orders", { ...kind, members: ["b"] }).status().members).toEqual([]);
  });

  test("an agent is not added while it lacks the group, or another group has a voter of its name", async () => {
    const { place, a, joinAs, quorate } = await setUp();
    const old = await joinAs("b", { joining: true });
    a.open("new");
    const lacking = quorate("members", "add", old.named, "--group", "new", "--timeout", "5s");
    await expect(lacking).rejects.toThrow("b does not host the group new");
    await quorate("members", "add", old.named, "--group", "orders");
    await old.agent.close();
    rmSync(join(place.folder, "b"), { recursive: true });
    const { named, agent } = await joinAs("b", { joining: true });
    await expect(quorate("members", "add", named, "--timeout", "5s")).rejects.toThrow(
      "remove b --group orders",
    );
    // Like `quorate agent`, this one hosts only main.
    await agent.close();
    await using bare = await Agent.start({
      id: "b",
      dataDir: join(place.folder, "b"),
      listen: agent.address,
    });
    bare.group("main", { ...kind, joining: true });
    const { stderr } = await place.run(["members", "add", named, "--timeout", "1s", "--data", "a"]);
    expect(stderr).toContain("remove b --group orders");
  });

  test("`recover` names the groups that only others have, and does not advise `quorate agent` for several", async () => {
    const { place, joinAs, quorate } = await setUp();
    const b = await joinAs("b", { joining: true });
    await quorate("members", "add", b.named);
    await b.open("own", { members: ["b"] }).ready(slow);
    await b.agent.close();
    const { stdout } = await place.run(["recover", "--data", "b"]);
    expect(stdout).toMatch(/b has nothing of orders\..*Start it with its program/s);
  });

  test("`doctor` finds a problem once a group has no member left, and not before", async () => {
    const { place, a, joinAs, quorate } = await setUp();
    const b = await joinAs("b", { joining: true });
    await quorate("members", "replace", "a", b.named);
    const doctor = async () => place.run(["doctor", "--agent", b.agent.address]);
    expect((await doctor()).stdout).toMatch(/group orders.*a leads.*\n0 problems/s);
    await a.agent.close();
    const { code, stdout } = await doctor();
    expect([code, stdout]).toEqual([1, expect.stringMatching(/group orders\n.*no member of it answers/)]);
  });

  test.each([
    "restore saved --port PORT",
    "init x=127.0.0.1:PORT --from saved",
    "init --id x --listen 127.0.0.1:PORT --from saved",
  ])(
    "`%s` of another group says how a program starts it, and that program gets the data",
    async (command) => {
      const { place, quorate } = await setUp();
      await quorate("backup", "saved", "--group", "orders");
      const args = command.replace("PORT", String(await freePort())).split(" ");
      const { stdout } = await place.run([...args, "--data", join(place.folder, "new")]);
      expect(stdout).not.toMatch(/quorate (up|agent)/);
      await using agent = await Agent.start(JSON.parse(/\{.*\}/.exec(stdout)![0]) as AgentOptions);
      const orders = agent.group("orders", { ...kind, joining: true });
      expect((await orders.state.map.get("k", slow))?.value).toBe(1);
    },
  );

  test("a damaged group of one is refused, although its agent knows the members of another group", async () => {
    const { place, a, joinAs, quorate } = await setUp();
    const b = await joinAs("b", { joining: true });
    await quorate("members", "add", b.named);
    await a.open("late").state.map.put("k", 1, slow);
    await a.agent.close();
    writeFileSync(join(place.folder, "a", "decided.json"), '{"late":{"index":999,"term":1}}');
    await using agent = await Agent.start({
      id: "a",
      dataDir: join(place.folder, "a"),
      listen: a.agent.address,
    });
    await agent.group("main", { ...kind, members: ["a"] }).state.map.put("k", 1, slow);
    expect(() => agent.group("late", { ...kind, members: ["a"] })).toThrow(/journal ends at entry/);
  });

  test("a change of members names the groups that it leaves out", async () => {
    const { place, joinAs, quorate } = await setUp();
    const b = await joinAs("b", { joining: true });
    expect((await quorate("members", "replace", "a", b.named))["otherGroups"]).toEqual([
      { agent: "a", isMember: true, groups: ["orders"] },
      { agent: "b", isMember: false, groups: ["orders"] },
    ]);
    const last = await place.run(["members", "replace", "a", b.named, "--group", "orders", "--data", "a"]);
    expect(last.stdout).toMatch(/^b has replaced a\.\nagent.*\nb .*\n$/);
  });
});

/**
 * Goal: an agent in a fleet of serf agents, tested without serf. Method: our own agents, which speak serf's protocol
 * over loopback, and sockets that send malformed messages. test/integration/memberlist.test.ts uses the real programs.
 */
import { createSocket } from "node:dgram";
import dns from "node:dns";
import { connect } from "node:net";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { freePort } from "../../../test/support/ports.ts";
import { failure, Notes, until } from "../../../test/support/runtime.ts";
import { agentId } from "../../core/ids.ts";
import { bodyOf, kinds } from "./memberlist.ts";
import { MemberlistAgent } from "./memberlist-agent.ts";
import { Unpacker } from "./msgpack.ts";
import { encodeSerf } from "./serf.ts";
import { SerfAgent, type SerfAnswer, type SerfOptions } from "./serf-agent.ts";

async function start(name: string, options: Partial<SerfOptions> = {}): Promise<SerfAgent> {
  const agent = await SerfAgent.start({ name, listen: "127.0.0.1:0", profile: "local", ...options });
  onTestFinished(() => agent.close());
  return agent;
}

/** A query is gossip: it may miss a member, or its answer may come late. So we ask until one answers. */
async function answersTo(ask: () => Promise<readonly SerfAnswer[]>): Promise<readonly SerfAnswer[]> {
  let answers: readonly SerfAnswer[] = [];
  await until(async () => (answers = await ask()).length > 0, "a member answers");
  return answers;
}

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
const statusOf = (agent: SerfAgent, name: string) =>
  agent.members.find((member) => member.name === name)?.status;

describe("two agents", () => {
  test("find each other, and exchange events, queries and the announcement to leave", async () => {
    const events: string[] = [];
    const first = await start("first", {
      tags: { role: "clerk" },
      onEvent: (name, payload) => events.push(`${name} ${text(payload)}`),
      onQuery: async (name) => Promise.resolve(`${name}: well`),
    });
    const second = await start("second", { join: [first.address] });
    await Promise.all([first.joined(), second.joined()]);
    expect(second.members).toContainEqual({
      name: "first",
      address: first.address,
      status: "alive",
      tags: { role: "clerk" },
    });
    second.event("deploy", "v42");
    await until(() => events.length > 0, "the event arrives");
    expect(events).toEqual(["deploy v42"]);
    const ask = async (role: string) => second.ask("how are you", "", { timeoutMs: 700, tags: { role } });
    const [clerks, bosses] = await Promise.all([answersTo(async () => ask("clerk")), ask("boss")]);
    expect(clerks.map(({ from, payload }) => `${from}, ${text(payload)}`)).toEqual([
      "first, how are you: well",
    ]);
    expect(bosses).toEqual([]);
    first.describe({ role: "boss" });
    await until(() => second.members.some(({ tags }) => tags["role"] === "boss"), "the new tags arrive");
    await second.leave();
    await until(() => statusOf(first, "second") === "left", "the member has left");
  });

  test("have joined only once each seed has had its time, since the silent one may know the fleet's clocks", async () => {
    const first = await start("first");
    const join = [first.address, `127.0.0.1:${await freePort()}`];
    const startedAtMs = performance.now();
    await (await start("second", { join })).joined();
    expect(performance.now() - startedAtMs).toBeGreaterThan(1990);
  });

  test("keep running if the user's functions throw", async () => {
    const logger = new Notes();
    const fail = (): never => {
      throw new Error("a bug");
    };
    const first = await start("first", { logger, onEvent: fail, onQuery: fail, onMembers: fail });
    const second = await start("second", { join: [first.address] });
    await second.joined();
    second.event("deploy");
    expect(await second.ask("how are you", "", { timeoutMs: 500 })).toEqual([]);
    for (const what of ["event deploy", "query how are you"])
      await until(() => logger.count(`the ${what} was not handled: a bug`) === 1, `the ${what} fails`);
    expect(statusOf(second, "first")).toBe("alive");
  });

  test("keep running if the logger throws", async () => {
    const fail = vi.fn<() => never>(() => {
      throw new Error("a bug");
    });
    const first = await start("first", { logger: { info: fail, warn: fail, error: fail }, onMembers: fail });
    const second = await start("second", { join: [first.address] });
    await second.joined();
    void second.ask("_serf_conflict", "first");
    const isLogged = (part: string) => fail.mock.calls.join().includes(part);
    await until(() => isLogged("not handled") && isLogged("another member"), "both are logged");
  });

  test("log an answer that is neither text nor bytes", async () => {
    const logger = new Notes();
    const first = await start("first", { logger, onQuery: () => null as never });
    const second = await start("second", { join: [first.address] });
    await second.joined();
    const asked = second.ask("how", "", { timeoutMs: 2_000_000 / 3 });
    await until(() => logger.count("the query how was not handled") === 1, "the answer fails");
    // Closing ends the query, long before its timeout.
    second.close();
    expect(await asked).toEqual([]);
  });

  test("report a crash as dead, even if the member once left in good order, and then a forced leave", async () => {
    let reported: string | undefined;
    const first: SerfAgent = await start("first", {
      onMembers: () => (reported = statusOf(first, "second")),
    });
    const options = { join: [first.address] };
    const second = await start("second", options);
    await second.joined();
    await second.leave();
    await until(() => statusOf(first, "second") === "left", "it has left");
    const again = await start("second", options);
    await until(() => statusOf(first, "second") === "alive", "it is back");
    again.close();
    // Another member's verdict saves the wait for our own probes.
    const socket = createSocket("udp4");
    onTestFinished(() => void socket.close());
    const verdict = bodyOf(kinds.dead, { From: "third", Incarnation: 100, Node: "second" });
    socket.send(verdict, Number(first.address.split(":")[1]), "127.0.0.1");
    await until(() => statusOf(first, "second") !== "alive", "the verdict arrives");
    expect(statusOf(first, "second")).toBe("dead");
    const forced = encodeSerf({ kind: "leave", time: 100, member: agentId("second") });
    socket.send([Uint8Array.of(kinds.note), forced], Number(first.address.split(":")[1]), "127.0.0.1");
    await until(() => reported === "left", "the forced leave is reported");
  });

  test("log an answer that is too long to send", async () => {
    const logger = new Notes();
    const first = await start("first", { logger, onQuery: () => "x".repeat(1500) });
    const second = await start("second", { join: [first.address] });
    await second.joined();
    void second.ask("how");
    await until(() => logger.count("too long for a datagram") > 0, "it is logged");
    expect(logger.count(second.address)).toBe(1);
  });

  test("don't wait for their own answer to a query", async () => {
    const first = await start("first", { onQuery: () => "well" });
    const second = await start("second", { join: [first.address] });
    await Promise.all([first.joined(), second.joined()]);
    const options = { names: ["first", "second"], timeoutMs: Number.POSITIVE_INFINITY };
    expect(await second.ask("how", "", options)).toMatchObject([{ from: "first" }]);
  });

  test("with the same name detect each other, and a third one answers where it knows the name", async () => {
    const logger = new Notes();
    const web = await start("web");
    const first = await start("model", { join: [web.address], logger });
    await first.joined();
    const second = await start("model", { join: [web.address], logger });
    await until(
      () => logger.count("another member has the name of this one, model") > 0,
      "the conflict is reported",
    );
    // serf asks this before the agent that fewer members know gives up.
    const asker = await start("asker", { join: [web.address] });
    await asker.joined();
    const [answer] = await answersTo(async () =>
      asker.ask("_serf_conflict", "model", { names: ["web"], timeoutMs: 700 }),
    );
    expect(answer?.payload[0]).toBe(6);
    const told = new Unpacker(answer!.payload, 1).fields();
    expect(told.text("Name")).toBe("model");
    // Both keep claiming the name, so either address may be known.
    const ports = [first, second].map(({ address }) => Number(address.split(":")[1]));
    expect(ports).toContain(told.number("Port"));
    expect([...told.bytes("Addr")]).toEqual([127, 0, 0, 1]);
  });

  test("learn from serf's conflict query that their name is taken", async () => {
    const logger = new Notes();
    const web = await start("web", { logger });
    const other = await start("other", { join: [web.address] });
    await other.joined();
    await other.ask("_serf_conflict", "web", { timeoutMs: 300 });
    const noted = () => logger.count("another member has the name of this one, web");
    await until(() => noted() === 1, "it is logged");
  });

  test("with different keys or labels never join", async () => {
    const key = new Uint8Array(16).fill(1);
    const first = await start("first", { keys: [key], label: "blue" });
    const strangers = await Promise.all([
      start("second", { join: [first.address], label: "blue" }),
      start("third", { join: [first.address], label: "blue", keys: [new Uint8Array(16).fill(2)] }),
      start("fourth", { join: [first.address], keys: [key] }),
    ]);
    await until(() => first.counts.ignored >= strangers.length, "all of them have tried");
    expect(await failure(async () => strangers[0].joined(10))).toMatchObject({ code: "CANNOT_CONNECT" });
    expect(first.members).toHaveLength(1);
    const friend = await start("fifth", { join: [first.address], keys: [key], label: "blue" });
    await friend.joined();
  });
});

test("an agent advertises its address as peers spell it", async () => {
  const agent = await start("agent", { advertise: "[0:0:0:0:0:0:0:1]:7946" });
  expect(agent.address).toBe("[::1]:7946");
});

test("an agent with an IPv6 socket sends datagrams to IPv4 peers", async ({ skip }) => {
  const first = await start("first");
  const options = { listen: "[::ffff:127.0.0.1]:0", advertise: "127.0.0.1:0", join: [first.address] };
  await start("second", { ...options, onQuery: () => "well" }).catch((error: { code: string }) => {
    if (error.code !== "ADDRESS_IN_USE") throw error;
    return skip("no IPv6");
  });
  await first.joined();
  expect(await first.ask("how", "", { names: ["second"], timeoutMs: 3000 })).toHaveLength(1);
});

test("an agent listens on one address, although its name has two", async () => {
  const { lookup } = dns;
  // UDP asks for a family, TCP takes the first address.
  const ipv6First = (host: string, ...rest: [unknown, unknown?]): void => {
    const done = rest.at(-1) as (...found: unknown[]) => void;
    if (host !== "localhost" || rest[0] === 4) Reflect.apply(lookup, dns, [host, ...rest]);
    else done(null, rest.length === 1 ? "::1" : [{ address: "::1", family: 6 }], 6);
  };
  const spy = vi.spyOn(dns, "lookup").mockImplementation(ipv6First);
  const first = await start("first", { listen: "localhost:0" }).finally(() => spy.mockRestore());
  await (await start("second", { join: [first.address] })).joined(3000);
});

test("malformed messages are counted, and close only their own connection", async () => {
  const agent = await start("agent");
  const port = Number(agent.address.split(":")[1]);
  const socket = createSocket("udp4");
  onTestFinished(() => void socket.close());
  // An unknown kind, a truncated compound message, and a member at port 0.
  for (const bytes of ["ff", "0709", "0486a441646472a47f000001a4506f727400"]) {
    socket.send(Buffer.from(bytes, "hex"), port, "127.0.0.1");
  }
  await until(() => agent.counts.ignored === 3, "all datagrams have arrived");
  const connection = connect(port, "127.0.0.1");
  const ended = new Promise((resolve) => {
    connection.once("close", resolve);
  });
  connection.write(Buffer.from("06c1", "hex"));
  await ended;
  expect(agent.counts.ignored).toBe(4);
  const friend = await start("friend", { join: [agent.address] });
  await friend.joined();
});

test("no call waits for an agent that has closed, or for its own answer", async () => {
  const [agent, timeoutMs] = [await start("agent"), 600_000];
  expect(await agent.ask("how", "", { names: ["agent"], timeoutMs })).toEqual([]);
  const joined = failure(async () => agent.joined(timeoutMs));
  await Promise.all([agent.leave(), agent.leave()]);
  expect(await joined).toMatchObject({ code: "CANNOT_CONNECT" });
  expect(await agent.ask("how", "", { timeoutMs })).toEqual([]);
});

describe("an agent does not start", () => {
  test.each<[why: string, options: Partial<SerfOptions>]>([
    ["with an invalid name", { name: "two words" }],
    ["with a key of the wrong length", { keys: [new Uint8Array(5)] }],
    ["with a label that takes too much of each datagram", { label: "x".repeat(65) }],
    ["on every interface without `advertise`", { listen: "0.0.0.0:0" }],
    ["with every interface in `advertise`", { advertise: "0.0.0.0:7946" }],
    ["with an unknown profile", { profile: "WAN" as "wan" }],
    ["with a zone in `advertise`", { advertise: "[::1%lo]:7946" }],
    ["without `listen`", { listen: undefined as never }],
    ["with one address in place of a list", { join: "127.0.0.1:7946" as never }],
    ["with a text in place of keys", { keys: "secret" as never }],
    ["with a label that is no text", { label: 1 as never }],
    ["with a tag that is a list", { tags: { roles: ["web"] as never } }],
    ["with a host name in `advertise`", { advertise: "example:7946" }],
  ])("%s", async (_, options) => {
    expect(await failure(async () => start("agent", options))).toMatchObject({ code: "BAD_OPTION" });
  });

  test("without options", async () => {
    await expect(SerfAgent.start(undefined as never)).rejects.toMatchObject({ code: "BAD_OPTION" });
    await expect(MemberlistAgent.start(undefined as never)).rejects.toMatchObject({ code: "BAD_OPTION" });
  });

  test("with too many tags, nor send messages that are too long", async () => {
    const long = "x".repeat(1300);
    expect(await failure(async () => start("agent", { tags: { long } }))).toMatchObject({
      code: "TOO_LARGE",
    });
    const agent = await start("agent");
    expect(await failure(() => agent.event("long", long))).toMatchObject({ code: "TOO_LARGE" });
    expect(await failure(() => agent.describe({ long }))).toMatchObject({ code: "TOO_LARGE" });
    expect(await failure(async () => agent.ask("long", long))).toMatchObject({ code: "TOO_LARGE" });
  });

  test("with a program whose tags are too long, and takes no port", async () => {
    const listen = `127.0.0.1:${await freePort()}`;
    const program = { versions: [1, 5, 2, 0, 0, 0], tags: new Uint8Array(600) } as never;
    const error = await failure(async () => MemberlistAgent.start({ name: "agent", listen }, program));
    expect(error).toMatchObject({ code: "TOO_LARGE" });
    await start("agent", { listen });
  });

  test("if its port is taken", async () => {
    const listen = `127.0.0.1:${await freePort()}`;
    await start("agent", { listen });
    expect(await failure(async () => start("other", { listen }))).toMatchObject({ code: "ADDRESS_IN_USE" });
  });
});

test("a payload that is an object and a timeout that is no number are refused", async () => {
  const agent = await start("agent");
  const refused = { code: "BAD_OPTION" };
  expect(await failure(() => agent.event("deploy", {} as string))).toMatchObject(refused);
  expect(await failure(async () => agent.ask("load", "", { timeoutMs: Number.NaN }))).toMatchObject(refused);
});

test("a tag that is a number is sent as a text, beside the others", async () => {
  const agent = await start("agent", { tags: { role: "web", port: 8080 as unknown as string } });
  expect(agent.members[0]?.tags).toEqual({ role: "web", port: "8080" });
});

test("a tag or a name may be bytes, as from a file, and `false` means no tags", async () => {
  const agent = await start("agent", { tags: { commit: Buffer.from("3f1c") as never } });
  expect(agent.members[0]?.tags).toEqual({ commit: "3f1c" });
  agent.event(Buffer.from("deploy") as never);
  agent.describe(false as never);
  expect(agent.members[0]?.tags).toEqual({});
});

test("names and filters that members could not read are refused", async () => {
  const agent = await start("agent");
  const refused = { code: "BAD_OPTION" };
  expect(await failure(() => agent.event(42 as never))).toMatchObject(refused);
  for (const options of [{ names: "web" }, { names: [1] }, { tags: { role: /web/ } }]) {
    const ask = async () => agent.ask("load", "", { timeoutMs: 0, ...options } as never);
    expect(await failure(ask)).toMatchObject(refused);
  }
});

test("a filter may be a number, and meets the tags as they were given", async () => {
  const tags = { port: "80" };
  const first = await start("first", { tags, onQuery: () => "here" });
  tags.port = "changed";
  const second = await start("second", { join: [first.address] });
  await second.joined();
  const options = { names: ["first"], tags: { port: 80 as never }, timeoutMs: 3000 };
  expect(await second.ask("who", "", options)).toHaveLength(1);
});

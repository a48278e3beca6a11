/**
 * Goal: an agent can join clusters of other programs. Method: real serf and alertmanager processes, which are asked what they see. All tests
 * run at once, since most of their time is spent waiting for failure detection.
 */
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { describe, expect, test } from "vitest";
import { Prng } from "../../src/core/prng.ts";
import { MemberlistAgent, SerfAgent, type SerfOptions } from "../../src/runtime/index.ts";
import { blocksIn } from "../cli/pages.ts";
import { compiled } from "../support/compiled.ts";
import { missingPackage } from "../support/debian.ts";
import { Alertmanager, Serf } from "../support/go-programs.ts";
import { freePort } from "../support/ports.ts";
import { Notes, temporaryFolder, until } from "../support/runtime.ts";

const missing = await missingPackage(["serf", "prometheus-alertmanager"]);

/** Runs one of our agents, and closes it at the end of the test. */
async function member(serf: Serf, options: Partial<SerfOptions> = {}) {
  const agent = await SerfAgent.start({
    name: "ours",
    listen: "127.0.0.1:0",
    join: [serf.address],
    ...options,
  });
  await agent.joined();
  return Object.assign(agent, { [Symbol.dispose]: () => agent.close() });
}

function statusesOf(agent: SerfAgent): string[] {
  return agent.members.map(({ name, status }) => `${name} ${status}`).toSorted();
}

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

describe.skipIf(missing !== undefined)("among serf agents", { concurrent: true, timeout: 55_000 }, () => {
  test("it joins, exchanges events and queries, and leaves", async () => {
    await using one = await Serf.start("one", undefined, ["-event-handler=query:uptime=echo a day"]);
    await using two = await Serf.start("two", one);
    const events: string[] = [];
    using ours = await member(one, {
      tags: { role: "worker" },
      onEvent: (name, payload) => events.push(`${name} ${text(payload)}`),
      onQuery: (name, payload) => `${name} is 3 ${text(payload)}`,
    });
    await Promise.all([one.sees("ours alive"), two.sees("ours alive")]);
    expect(await two.command("members", "-tag", "role=worker")).toContain("ours");
    await until(() => statusesOf(ours).join() === "one alive,ours alive,two alive", "it sees both");

    await two.command("event", "deploy", "v42");
    await until(() => events.length > 0, "the event has come");
    expect(events).toEqual(["deploy v42"]);
    ours.event("hello", "from ours");
    await until(
      () => [one, two].every(({ log }) => log.includes("user-event: hello")),
      "both have received it",
    );

    // serf waits for the whole timeout, and drops late answers. So we ask again if the machine was too busy.
    const asked = async () => two.command("query", "-timeout=1s", "load", "today");
    await until(async () => (await asked()).includes("from 'ours': load is 3 today"), "it answers", 30_000);
    const answers = await ours.ask("uptime", "", { names: ["one"], timeoutMs: 600_000 });
    expect(answers.map(({ from, payload }) => `${from}: ${text(payload)}`)).toEqual(["one: a day\n"]);

    await ours.leave();
    await Promise.all([one.sees("ours left"), two.sees("ours left")]);
    expect(one.log + two.log).not.toContain("EventMemberFailed");
  });

  test("it learns that a serf agent has taken its name, and the others vote that one out", async () => {
    await using one = await Serf.start("one");
    const logger = new Notes();
    using _first = await member(one, { logger });
    using _witness = await member(one, { name: "witness" });
    await one.sees("ours alive");
    await using second = await Serf.start("ours", one);
    await until(() => second.log.includes("minority in name conflict resolution"), "serf gives up", 30_000);
    expect(logger.count("another member has the name of this one, ours")).toBeGreaterThan(0);
  });

  test("it is detected as failed when it disappears, and accepted when it returns", async () => {
    await using one = await Serf.start("one");
    const listen = `127.0.0.1:${await freePort()}`;
    {
      using ours = await member(one, { listen, tags: { life: "first" } });
      await one.sees("ours alive");
      expect(ours.counts.ignored).toBe(0);
    }
    await one.sees("ours failed");
    using back = await member(one, { listen, tags: { life: "second" } });
    await one.sees("ours alive");
    await until(async () => (await one.command("members")).includes("life=second"), "serf sees its new tag");
    expect(statusesOf(back)).toEqual(["one alive", "ours alive"]);
  });

  test("it notices members that fail and return", async () => {
    await using one = await Serf.start("one");
    using ours = await member(one);
    const two = await Serf.start("two", one);
    await until(() => statusesOf(ours).includes("two alive"), "it learns of the new member");
    await two.kill();
    await until(() => statusesOf(ours).includes("two dead"), "it is declared dead", 25_000);
    await using back = await Serf.start("two", one, [], two.port);
    await until(() => statusesOf(ours).includes("two alive"), "it is back");
    await back.sees("ours alive");
  });

  test("it encrypts its messages, and changes the key with all others", async () => {
    const [first, second] = [randomBytes(32), randomBytes(16)];
    await using one = await Serf.start("one", undefined, [`-encrypt=${first.toString("base64")}`]);
    using ours = await member(one, { keys: [first] });
    await one.sees("ours alive");
    await one.command("keys", `-install=${second.toString("base64")}`);
    await one.command("keys", `-use=${second.toString("base64")}`);
    await one.command("keys", `-remove=${first.toString("base64")}`);
    expect(await one.command("keys", "-list")).toContain(`${second.toString("base64")}  [2/2]`);
    using late = await member(one, { name: "late", keys: [second] });
    await until(() => statusesOf(ours).includes("late alive"), "all understand each other");
    expect(statusesOf(late)).toEqual(["late alive", "one alive", "ours alive"]);
    expect(one.log).not.toMatch(/decrypt/i);
  });

  test("it gets all earlier events when it joins, however many there are", async () => {
    await using one = await Serf.start("one");
    // Too large for one window of the compression, and without repetitions.
    const payloads = Array.from({ length: 20 }, () => randomBytes(200).toString("hex"));
    await Promise.all(payloads.map(async (payload) => one.command("event", "history", payload)));
    const events: string[] = [];
    using ours = await member(one, { onEvent: (_, payload) => events.push(text(payload)) });
    await until(() => events.length >= payloads.length, "all events have arrived");
    expect(events.toSorted()).toEqual(payloads.toSorted());
    expect(ours.counts.ignored).toBe(0);
  });

  test("it stays alive while a fifth of all datagrams is lost, and takes no other member for dead", async () => {
    await using one = await Serf.start("one");
    await using two = await Serf.start("two", one);
    const random = new Prng(20);
    const statuses = new Set<string>();
    using ours = await member(one, {
      isLost: () => random.chance(0.2),
      onMembers: () => statusesOf(ours).forEach((status) => statuses.add(status)),
    });
    await Promise.all([one.sees("ours alive"), two.sees("ours alive")]);
    // Each of the others probes it about once a second, and declares it dead after four seconds without an answer.
    await until(() => ours.counts.received > 50, "it has received many messages", 45_000);
    expect(await two.statuses()).toEqual(["one alive", "ours alive", "two alive"]);
    expect(one.log + two.log).not.toContain("EventMemberFailed");
    expect([...statuses].filter((status) => status.endsWith("dead"))).toEqual([]);
  });
});

test.skipIf(missing !== undefined)("the guide's program prints what the guide says", async () => {
  await using one = await Serf.start("web-1", undefined, ["-event-handler=query:uptime=echo 3 days"]);
  const { code } = blocksIn("docs/guides/serf.md").find(({ language }) => language === "js")!;
  const runtime = fileURLToPath(new URL("../../src/runtime/index.ts", import.meta.url));
  const script = join(temporaryFolder(), "guide-serf.ts");
  const here = [
    ["quorate/runtime", runtime],
    ["127.0.0.1:7946", one.address],
    ["127.0.0.1:7950", "127.0.0.1:0"],
  ] as const;
  writeFileSync(
    script,
    here.reduce((changed, [there, replacement]) => changed.replace(there, replacement), code),
  );
  const { stdout } = await promisify(execFile)(process.execPath, [compiled(pathToFileURL(script))]);
  const expected = Array.from(code.matchAll(/^console\.log\(.*\); \/\/ (.*)$/gm), ([, line]) => line);
  expect(stdout.trim().split("\n")).toEqual(expected);
  await one.sees("model-1 left");
  expect(one.log).toContain("user-event: model-loaded");
});

test.skipIf(missing !== undefined)("among alertmanagers it is one of the peers until it leaves", async () => {
  await using manager = await Alertmanager.start();
  const agent = await MemberlistAgent.start({ name: "ours", listen: "127.0.0.1:0", join: [manager.address] });
  try {
    await agent.joined();
    await until(async () => (await manager.peers()).includes("ours"), "the alertmanager knows it");
    expect(agent.members.map(({ status }) => status)).toEqual(["alive", "alive"]);
    await agent.leave();
    await until(async () => (await manager.peers()).length === 1, "the alertmanager knows that it has left");
  } finally {
    agent.close();
  }
});

test.runIf(missing !== undefined)("serf or the alertmanager is not installed", (context) => {
  context.skip(missing);
});

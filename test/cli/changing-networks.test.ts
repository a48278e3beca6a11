/**
 * Goal: if one agent is cut off from the others, a client that reaches all of them continues and keeps its leases; after the partition
 * no running agent is taken for dead; and agents that get new addresses find each other. Method: three agents with keys and a client, each
 * on a machine of its own, with links that drop all packets.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

import { Machines, missingForMachines } from "../support/machines.ts";
import { pause, until } from "../support/runtime.ts";
import { type Finished, type Running, Workplace } from "./harness.ts";

const names = ["a", "b", "c"] as const;
type Name = (typeof names)[number];

/** TCP may wait half a minute before it retransmits what was lost. */
const cutMs = 30_000;

test("clients leave a leader that is cut off from the others, and afterwards it soon rejoins them", async ({
  skip,
}) => {
  const why = missingForMachines();
  skip(why !== undefined, why);
  await using place = new Workplace();
  const machines = await new Machines().start(...names, "client");
  const at = (name: Name): string => `${machines.hostOf(name)}:7400`;
  await place.json(["init", ...names.map((name) => `${name}=${at(name)}`), "--data", "fleet"]);
  const agents = new Map<Name, Running>();
  for (const name of names)
    agents.set(name, place.start(["agent", "--data", `fleet/${name}`], {}, machines.within(name)));
  for (const agent of agents.values()) await agent.shows(/Ctrl-C stops it/);
  const begins = ["--agent", at("a"), "--keys", join("fleet", "a", "keys.pem"), "--timeout", "20s"];
  const asks = async (...args: readonly string[]): Promise<Finished> =>
    place.runProcess([...args, ...begins], "", {}, machines.within("client"));
  expect(await asks("transfer", "--to", "a")).toMatchObject({ code: 0 });

  const work = ["--ttl", "10s", "--", "sh", "-c", "echo holds; read end; echo still holds"];
  const holder = place.start(["lock", "deploy", ...begins, ...work], {}, machines.within("client"));
  await holder.shows(/^holds/m);
  const others = ["b", "c"] as const;
  for (const other of others) machines.cut("a", other);
  const cutAtMs = performance.now();
  expect(await asks("put", "k", "v")).toMatchObject({ code: 0 });
  const says = (by: Name, what: string, from = 0): boolean =>
    agents.get(by)?.stderr.slice(from).includes(what) === true;
  const takenForDead = (): boolean =>
    others.every((other) => says("a", `${other} is dead`) && says(other, "a is dead"));
  await until(takenForDead, "they declare each other dead", 60_000);
  await pause(cutMs - (performance.now() - cutAtMs));
  holder.child.stdin?.end("\n");
  expect([await holder.exited, holder.stdout]).toEqual([0, expect.stringContaining("still holds")]);

  const said = new Map(names.map((name) => [name, agents.get(name)?.stderr.length]));
  for (const other of others) machines.mend("a", other);
  const haveMet = (): boolean =>
    others.every(
      (other) =>
        says("a", `${other} has joined`, said.get("a")) && says(other, "a has joined", said.get(other)),
    );
  await until(haveMet, "all know that all are alive", 15_000);
  for (const name of names) expect(says(name, "is dead", said.get(name))).toBe(false);
}, 180_000);

test("three agents that all get new addresses at once go on, and status shows them", async ({ skip }) => {
  const why = missingForMachines();
  skip(why !== undefined, why);
  await using place = new Workplace();
  const machines = await new Machines().start(...names);
  await place.json([
    "init",
    ...names.map((name) => `${name}=${machines.hostOf(name)}:7400`),
    "--data",
    "fleet",
  ]);
  const run = (name: Name, ...options: readonly string[]): Running =>
    place.start(["agent", "--data", `fleet/${name}`, ...options], {}, machines.within(name));
  const ask = async (...args: readonly string[]): Promise<Finished> =>
    place.runProcess([...args, "--data", "fleet/a", "--timeout", "20s"], "", {}, machines.within("a"));
  const before = names.map((name) => run(name));
  for (const agent of before) await agent.shows(/Ctrl-C stops it/);
  expect(await ask("put", "k", "v")).toMatchObject({ code: 0 });
  for (const agent of before) await agent.end("SIGTERM");

  // One of them gets an address that another one had.
  const now = { a: "10.9.0.2", b: "10.9.0.12", c: "10.9.0.13" };
  for (const name of names) machines.ip(name, `addr del ${machines.hostOf(name)}/24 dev eth0`);
  for (const name of names) machines.ip(name, `addr add ${now[name]}/24 dev eth0`);
  const others = Object.values(now).flatMap((host) => ["--join", `${host}:7400`]);
  const after = names.map((name) => run(name, "--listen", `${now[name]}:7400`, ...others));
  for (const agent of after) await agent.shows(/Ctrl-C stops it/);
  expect(await ask("get", "k")).toMatchObject({ code: 0, stdout: "v\n" });
  const places = async (): Promise<unknown> => {
    const { agents } = JSON.parse((await ask("status", "--json")).stdout) as {
      readonly agents: readonly { readonly id: string; readonly address: string; readonly state: string }[];
    };
    return Object.fromEntries(agents.map(({ id, address, state }) => [id, `${address} ${state}`]));
  };
  const wanted = Object.fromEntries(names.map((name) => [name, `${now[name]}:7400 running`]));
  await expect.poll(places, { timeout: 20_000 }).toEqual(wanted);
}, 120_000);

test("agents with host names start before the others' names resolve, and follow address changes", async ({
  skip,
}) => {
  const why = missingForMachines();
  skip(why !== undefined, why);
  await using place = new Workplace();
  const machines = await new Machines().start(...names);
  // Each process sees this file as /etc/hosts: it stands for the names that Kubernetes gives.
  const hosts = join(place.folder, "hosts");
  const known = new Map<Name, string>();
  const name = (who: Name, host: string): void => {
    known.set(who, host);
    writeFileSync(hosts, [...known].map(([id, at]) => `${at} ${id}.quorate\n`).join(""));
  };
  const within = (who: Name): readonly string[] => {
    const withNames = 'mount --bind "$0" /etc/hosts && exec "$@"';
    return [...machines.within(who), "unshare", "-m", "sh", "-c", withNames, hosts];
  };
  const run = async (who: Name): Promise<Running> => {
    const agent = place.start(
      ["agent", "--data", `fleet/${who}`, "--listen", "0.0.0.0:7400"],
      {},
      within(who),
    );
    await agent.shows(/Ctrl-C stops it/);
    return agent;
  };
  const ask = async (...args: readonly string[]): Promise<Finished> =>
    place.runProcess([...args, "--data", "fleet/a", "--timeout", "20s"], "", {}, within("a"));
  await place.json(["init", ...names.map((id) => `${id}=${id}.quorate:7400`), "--data", "fleet"]);

  name("a", machines.hostOf("a"));
  const first = await run("a");
  await first.shows(/No agent answers at b\.quorate:7400/);
  for (const who of ["b", "c"] as const) name(who, machines.hostOf(who));
  const agents = { b: await run("b"), c: await run("c") };
  expect(await ask("put", "k", "v")).toMatchObject({ code: 0 });

  for (const [at, who] of (["b", "c"] as const).entries()) {
    await agents[who].end(who === "b" ? "SIGTERM" : "SIGKILL");
    machines.ip(who, `addr del ${machines.hostOf(who)}/24 dev eth0`);
    machines.ip(who, `addr add 10.9.0.${20 + at}/24 dev eth0`);
    name(who, `10.9.0.${20 + at}`);
    agents[who] = await run(who);
  }
  await first.end("SIGTERM");
  await run("a");
  const states = async (): Promise<unknown> => {
    const { agents: seen } = JSON.parse((await ask("status", "--json")).stdout) as {
      readonly agents: readonly { readonly id: string; readonly address: string; readonly state: string }[];
    };
    return seen.map(({ id, address, state }) => `${id} ${address} ${state}`);
  };
  const wanted = names.map((id) => `${id} ${id}.quorate:7400 running`);
  await expect.poll(states, { timeout: 20_000 }).toEqual(wanted);
  expect(await ask("get", "k")).toMatchObject({ code: 0, stdout: "v\n" });
}, 120_000);

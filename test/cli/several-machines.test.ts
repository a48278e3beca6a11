/**
 * Goal: on several machines, one machine's limited view must not lead to wrong conclusions: members that run are not called missing or lost,
 * and no hint suggests starting over. Method: three agents with keys, each on a machine of its own, and cut links.
 */
import { mkdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

import { Machines, missingForMachines } from "../support/machines.ts";
import { type Finished, type Running, Workplace } from "./harness.ts";

const names = ["a", "b", "c"] as const;
type Name = (typeof names)[number];

/** Each poll starts a process, so we pause between them. */
const patience = { timeout: 20_000, interval: 500 };

/** Words that must not appear for a healthy group. */
const destructive = /recover|--fresh|anew|lost|gone/i;

interface Page {
  readonly findings: readonly { readonly of: string; readonly level: string; readonly what: string }[];
}

interface StatusPage {
  readonly leader: string | null;
  readonly agents: readonly { readonly id: string; readonly status?: { readonly leader?: string } }[];
}

/** Three machines, each with one agent in its own folder, as in the guide. */
class Company {
  readonly machines = new Machines();
  readonly agents = new Map<Name, Running>();
  readonly #place: Workplace;

  constructor(place: Workplace) {
    this.#place = place;
  }

  async start(): Promise<this> {
    await this.machines.start(...names);
    const fleet = names.map((name) => `${name}=${this.machines.hostOf(name)}:7400`);
    await this.#place.json(["init", ...fleet, "--data", "fleet"]);
    for (const name of names) {
      mkdirSync(join(this.#place.folder, name, ".quorate"), { recursive: true });
      renameSync(join(this.#place.folder, "fleet", name), join(this.#place.folder, name, ".quorate", name));
      this.run(name);
    }
    return this;
  }

  run(name: Name, ...options: readonly string[]): void {
    const args = ["agent", "--data", `.quorate/${name}`, ...options];
    this.#at(name);
    this.agents.set(name, this.#place.start(args, {}, this.machines.within(name)));
  }

  /** Runs a command on that machine. */
  async on(name: Name, ...args: readonly string[]): Promise<Finished> {
    this.#at(name);
    return this.#place.runProcess(args, "", {}, this.machines.within(name));
  }

  async status(name: Name): Promise<StatusPage> {
    const { stdout } = await this.on(name, "status", "--json");
    return JSON.parse(stdout || '{"leader":null,"agents":[]}') as StatusPage;
  }

  /** The findings there that are not fine, without those that depend on this machine's speed. */
  async ills(name: Name): Promise<readonly string[]> {
    const { findings } = JSON.parse((await this.on(name, "doctor", "--json")).stdout) as Page;
    return findings
      .filter(({ level, what }) => level !== "fine" && !/a sync takes|a timer was|wall clock/.test(what))
      .map(({ of, level, what }) => `${of}: ${level}: ${what}`);
  }

  /** Resolves to the leader that this machine's agent follows. */
  async leader(from: Name): Promise<Name> {
    let found: string | null = null;
    await expect.poll(async () => (found = (await this.status(from)).leader), patience).not.toBeNull();
    return found as unknown as Name;
  }

  #at(name: Name): void {
    process.chdir(join(this.#place.folder, name));
  }
}

function others(...those: readonly Name[]): Name[] {
  return names.filter((name) => !those.includes(name));
}

test("an agent is cut off from the leader, then from all: the doctor blames the network, and nothing is called lost", async ({
  skip,
}) => {
  const why = missingForMachines();
  skip(why !== undefined, why);
  await using place = new Workplace();
  const company = await new Company(place).start();
  const leader = await company.leader("a");
  await expect.poll(async () => company.ills("a"), patience).toEqual([]);
  const [alone, between] = others(leader) as [Name, Name];

  company.machines.cut(alone, leader);
  const isAlone = async (): Promise<boolean> => {
    const { agents } = await company.status(alone);
    return agents.some(({ id, status }) => id === alone && status?.leader === undefined);
  };
  await expect.poll(isAlone, patience).toBe(true);
  // Each command waits for the agent that it can't reach, so they run together.
  const [view, cut, advice] = await Promise.all([
    company.status(alone),
    company.ills(alone),
    company.on(alone, "doctor"),
  ]);
  // The third agent hears the leader, and no other one was elected.
  expect(view).toMatchObject({ leader });
  expect(cut[0]).toMatch(
    new RegExp(`^agents: warning: ${leader} is not reached from here: .*; ${between} reaches it$`),
  );
  expect(cut.join("\n")).not.toMatch(/problem|no member leads/);
  expect(advice.stdout).not.toMatch(destructive);

  company.machines.unplug(alone);
  await expect
    .poll(async () => (await company.ills(alone))[0], patience)
    .toMatch(/^agents: problem: no other machine is reached from here: . ?,? ?./);
  const page = (await company.on(alone, "doctor")).stdout;
  expect(page).toContain("Check this machine's network first");
  expect(page).not.toMatch(destructive);
  // Restarted there, it keeps running without the others, because they need it once the network is back.
  await company.agents.get(alone)?.end("SIGTERM");
  const up = await company.on(alone, "up", "--detach");
  expect(up).toMatchObject({ code: 1, stderr: expect.stringContaining("NO_QUORUM") as unknown });
  expect(up.stderr).toContain(`${leader}: not reached from here: No agent answers at`);
  expect((await company.status(alone)).agents[0]).toMatchObject({ id: alone, state: "running" });
  expect(await company.on(alone, "down")).toMatchObject({ code: 0 });
  // The others decide, and report that.
  expect(await company.on(between, "put", "k", "v")).toMatchObject({ code: 0 });
  const seen = await company.on(between, "doctor");
  expect(seen.stdout).toContain(`${alone} is not reached from here`);
  expect(seen.stdout).not.toMatch(destructive);
}, 180_000);

test("a moved agent is found at its new address, and a replaced one is not reported as missing", async ({
  skip,
}) => {
  const why = missingForMachines();
  skip(why !== undefined, why);
  await using place = new Workplace();
  const company = await new Company(place).start();
  await company.leader("a");

  // As docs/guides/several-machines.md says.
  await company.agents.get("c")?.end("SIGTERM");
  company.machines.ip("c", `addr del ${company.machines.hostOf("c")}/24 dev eth0`);
  company.machines.ip("c", "addr add 10.9.0.33/24 dev eth0");
  company.run("c", "--listen", "0.0.0.0:7400", "--advertise", "10.9.0.33:7400");
  const moved = await company.on("a", "members", "add", "c=10.9.0.33:7400");
  expect(moved).toMatchObject({ code: 0 });
  for (const name of names) {
    await expect.poll(async () => company.ills(name), patience).toEqual([]);
  }

  await company.agents.get("b")?.end("SIGTERM");
  expect(await company.on("a", "members", "remove", "b")).toMatchObject({ code: 0 });
  await expect.poll(async () => company.ills("a"), patience).toEqual([]);
}, 120_000);

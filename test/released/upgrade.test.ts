/**
 * Goal: a cluster can be upgraded from each release one agent at a time, under load, and downgraded until the last one is upgraded. Method: real
 * agents of both programs in one cluster, and clients that record what was acknowledged.
 */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { connect, map } from "../../src/index.ts";
import type { GroupStatus } from "../../src/net/gateway.ts";
import { type Running, Workplace } from "../cli/harness.ts";
import { readClusterFile } from "../../src/files/cluster-file.ts";
import { releasedProgram, releases } from "./released-program.ts";

type Program = "released" | "today";

/** On a busy machine, a view change can take longer than the default timeout of a call. */
const patient = { timeoutMs: 30_000 };

class MixedCluster implements AsyncDisposable {
  readonly places: Readonly<Record<Program, Workplace>>;
  readonly #agents = new Map<number, Running>();
  readonly #data: string;

  constructor(release: string) {
    const today = new Workplace();
    this.places = { today, released: new Workplace(releasedProgram(release)) };
    this.#data = join(this.places.released.folder, ".quorate");
  }

  get data(): readonly string[] {
    return ["--data", this.#data];
  }

  folder(number: number): string {
    return join(this.#data, `agent_${number}`);
  }

  /** Stops the agent if it runs, and starts it with that program. */
  async run(number: number, program: Program): Promise<void> {
    await this.#agents.get(number)?.end("SIGTERM");
    const running = this.places[program].start(["agent", "--data", this.folder(number)]);
    this.#agents.set(number, running);
    await running.shows(/listens on/);
    await expect.poll(async () => this.#serves(number), { timeout: 30_000 }).toBe(true);
  }

  async #serves(number: number): Promise<boolean> {
    return (await this.statuses()).some(({ self }) => self === `agent_${number}`);
  }

  async end(number: number): Promise<void> {
    await this.#agents.get(number)?.end("SIGTERM");
    this.#agents.delete(number);
  }

  async statuses(): Promise<GroupStatus[]> {
    const { stdout } = await this.places.today.run(["status", "--json", ...this.data]);
    const { agents = [] } = JSON.parse(stdout || "{}") as { agents?: { status?: GroupStatus }[] };
    return agents.flatMap(({ status }) => status ?? []);
  }

  /** Checks that all agents have the same state once they have applied the same entries. */
  async agree(count: number): Promise<GroupStatus[]> {
    let found: GroupStatus[] = [];
    await expect
      .poll(
        async () => {
          found = await this.statuses();
          return found.length === count && new Set(found.map(({ applied }) => applied)).size === 1;
        },
        { timeout: 30_000 },
      )
      .toBe(true);
    expect(new Set(found.map(({ digest }) => digest)).size).toBe(1);
    return found;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const number of this.#agents.keys()) await this.end(number);
    await this.places.today[Symbol.asyncDispose]();
    await this.places.released[Symbol.asyncDispose]();
  }
}

describe.each(releases)("from %s to today's program", { timeout: 180_000 }, (release) => {
  test.each([
    ["raft", 3],
    ["paxos", 3],
    ["pbft", 4],
  ] as const)("a cluster of %s goes over agent by agent", async (mechanism, count) => {
    await using cluster = new MixedCluster(release);
    const { released, today } = cluster.places;
    process.chdir(released.folder);
    await released.json(["up", "--detach", "--mechanism", mechanism, "--agents", String(count)]);
    await released.json(["down"]);
    const numbers = Array.from({ length: count }, (_, at) => at + 1);
    await Promise.all(numbers.map(async (number) => cluster.run(number, "released")));

    await using agents = await connect(patient);
    const { state } = agents.group("main", { mechanism, state: { map: map<number>() } });
    let acknowledged = 0;
    let goesOn = true;
    const load = (async () => {
      // With pauses, so that the load leaves the processors to agents that start.
      for (; goesOn; acknowledged += 1)
        await Promise.all([state.map.put(`n${acknowledged}`, acknowledged, patient), sleep(20)]);
    })();
    const progress = async (): Promise<void> => {
      const before = acknowledged;
      await expect.poll(() => acknowledged, { timeout: 30_000 }).toBeGreaterThan(before + 20);
    };

    await cluster.run(1, "today");
    await progress();
    // Until all agents know it, nothing that the others would compute differently happens.
    const waiting = ["queue", "enqueue", "deploys", "v43", "--after", "1", ...cluster.data];
    expect((await today.run(waiting)).stderr).toContain("too old to let tasks wait for others");
    const revoke = ["access", "revoke", "ann", ...cluster.data];
    expect(await today.run(revoke)).toMatchObject({ code: 1 });
    const { address } = readClusterFile(join(cluster.folder(1), "cluster.json")).agents[0]!;
    for (const path of ["/v1/overview", "/v1/me"])
      expect([path, (await fetch(`http://${address}${path}`)).status]).toEqual([path, 200]);
    await cluster.run(1, "released");
    await progress();
    for (const number of numbers) {
      await cluster.run(number, "today");
      await progress();
      if (number === count) break;
      const rules = (await cluster.statuses()).flatMap((status) => status.rules ?? []);
      expect(rules.map((each) => each.number)).toEqual(Array.from({ length: number }, () => 1));
    }
    await expect
      .poll(async () => (await cluster.statuses()).map(({ rules }) => rules?.number), { timeout: 30_000 })
      .toEqual(numbers.map(() => 2));
    await progress();
    expect(await today.json(waiting)).toMatchObject({ queue: "deploys" });
    goesOn = false;
    await load;
    expect(await today.json(revoke)).toMatchObject({ role: "none" });
    await cluster.agree(count);
    const kept = await Promise.all(
      Array.from(
        { length: acknowledged },
        async (_, n) => (await state.map.get(`n${n}`, patient))?.value === n,
      ),
    );
    expect(kept.filter((isKept) => !isKept)).toEqual([]);

    // If the old program is started again by mistake, it leaves the folder alone.
    await cluster.end(1);
    const refused = await released.run(["agent", "--data", cluster.folder(1), "--json"]);
    expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining("DATA_VERSION")]);
    await cluster.run(1, "today");
    expect(await today.json(["get", "n0", ...cluster.data])).toMatchObject({ value: 0 });
  });
});

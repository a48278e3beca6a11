/**
 * Goal: gossiping agents can be upgraded one at a time. Method: agents of each release, one of which continues as the current program with its
 * data folder. In its last run its timestamps were ahead of the clock, and only its file tells the new run about that.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { Workplace } from "../cli/harness.ts";
import { releasedProgram, releases } from "./released-program.ts";
import { upOnStored } from "./stored.ts";

const hourMs = 60 * 60 * 1000;
const patience = { timeout: 30_000, interval: 500 };

describe.each(releases)("between today's agents and those of %s", { timeout: 120_000 }, (release) => {
  test.each([
    { name: "raft", over: "datagrams", ids: ["agent_1", "agent_2", "agent_3"] },
    { name: "keys", over: "TLS", ids: ["a", "b", "c"] },
  ])("values and news pass, over $over", async ({ name, ids }) => {
    await using then = new Workplace(releasedProgram(release));
    await upOnStored(then, release, name);
    const [theirs = "", ours = ""] = ids.map((id) => join(then.folder, ".quorate", id));
    await then.json(["gossip", "set", "gpu0", "0.7", "--seen-by", "all"]);
    await then.json(["down", ids[1] ?? ""]);
    const lifeFile = join(ours, "life.json");
    const lastGeneration = (): number =>
      (JSON.parse(readFileSync(lifeFile, "utf8")) as { life: number }).life;
    const ahead = lastGeneration() + hourMs;
    writeFileSync(lifeFile, JSON.stringify({ life: ahead }));

    await using now = new Workplace();
    await now.start(["agent", "--data", ours]).shows(/ listens on/);
    expect(lastGeneration()).toBeGreaterThan(ahead);
    const gpu0 = async (): Promise<string> =>
      (await now.run(["gossip", "get", "gpu0", "--data", ours])).stdout;
    await expect.poll(gpu0, patience).toBe("0.7\n");
    await now.json(["gossip", "set", "gpu1", "0.2", "--seen-by", "all", "--data", ours]);
    expect(await then.json(["gossip", "get", "gpu1", "--data", theirs])).toMatchObject({ value: 0.2 });
    const members = ids.map((id) => ({ id, status: "alive" }));
    for (const data of [ours, theirs]) {
      await expect.poll(() => then.json(["gossip", "--data", data]), patience).toMatchObject({ members });
    }
  });
});

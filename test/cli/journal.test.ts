/** Goal: `journal check` says whether the data on disk is sound. Method: real journals, with a flipped bit or missing files. */
import { cpSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";

import { GroupMemory } from "../../src/files/group-memory.ts";
import { Workplace } from "./harness.ts";

interface CheckJson {
  readonly sound: boolean;
  readonly agents: readonly {
    readonly agent: string;
    readonly inUseBy?: number;
    readonly error?: { readonly code: string; readonly message: string; readonly hint: string };
    readonly report?: {
      readonly sound: boolean;
      readonly segments: readonly { readonly corruptAt: readonly number[] }[];
      readonly groups: readonly {
        readonly name: string;
        readonly records: number;
        readonly damaged: boolean;
      }[];
    };
  }[];
}

const sectorBytes = 4096;

/** Flips a bit in a block that is neither the first nor the last. Blocks start at sector boundaries, and unused space is zero. */
function flipBit(journal: string): void {
  const [name = ""] = readdirSync(journal)
    .filter((file) => file.endsWith(".segment"))
    .toSorted();
  const bytes = readFileSync(join(journal, name));
  const written: number[] = [];
  for (let at = 0; at < bytes.length; at += sectorBytes) {
    if (bytes.subarray(at, at + 16).some((byte) => byte !== 0)) written.push(at);
  }
  const at = written.at(-3);
  if (at === undefined || at === 0) throw new Error("the journal has several blocks");
  bytes[at + 8] = bytes[at + 8]! ^ 1;
  writeFileSync(join(journal, name), bytes);
}

describe("journal check", { timeout: 60_000 }, () => {
  test("intact journals are reported as sound, also while an agent uses them; a flipped bit is found, and nothing is changed", async () => {
    await using place = new Workplace();
    const { up, pids } = await place.up("--agents", "2");
    for (const value of ["1", "2", "3"])
      expect(await place.run(["put", "k", value])).toMatchObject({ code: 0 });
    const running = (await place.json(["journal", "check"])) as unknown as CheckJson;
    expect(running.sound).toBe(true);
    expect(running.agents.map((agent) => agent.inUseBy)).toEqual(pids);
    expect(running.agents[0]!.report?.groups).toMatchObject([{ name: "main", damaged: false }]);
    expect(await up.end()).toBe(0);

    const sound = await place.run(["journal", "check"]);
    expect(sound).toMatchObject({ code: 0, stderr: "" });
    expect(sound.stdout).toContain("✔ agent_1");
    expect(sound.stdout).toContain("✔ agent_2");

    flipBit(join(place.folder, ".quorate/agent_2/journal"));
    const check = await place.run(["journal", "check"]);
    expect(check.code).toBe(1);
    expect(check.stdout).toContain("✔ agent_1");
    expect(check.stdout).toContain("✖ agent_2");
    expect(check.stdout).toContain("corrupt at");
    expect(check.stdout).toContain("With pbft, a member can be neither repaired nor replaced");
    // A second check finds the same: checking repairs nothing.
    expect(await place.run(["journal", "check"])).toEqual(check);
    expect(await place.run(["journal", "check", "--data", ".quorate/agent_1"])).toMatchObject({ code: 0 });
  });

  test("a missing snapshot or journal is reported, and neither the check nor a start creates a journal anew", async () => {
    await using place = new Workplace();
    await place.serve();
    // A backup takes a snapshot.
    expect(await place.run(["backup", "saved"])).toMatchObject({ code: 0 });
    await place.stopServing();
    expect(await place.run(["journal", "check"])).toMatchObject({ code: 0 });
    rmSync(join(place.folder, ".quorate/agent_1/snapshots"), { recursive: true });
    const check = await place.run(["journal", "check"]);
    expect(check).toMatchObject({ code: 1, stdout: expect.stringMatching(/main +\d+ +MISSING/) as string });
    expect((await place.run(["doctor"])).stdout).toMatch(/the snapshot of main up to entry \d+ is missing/);

    rmSync(join(place.folder, ".quorate/agent_1/journal"), { recursive: true });
    for (const args of [["journal", "check"], ["agent", "--data", ".quorate/agent_1"], ["up"]]) {
      const { code, stdout, stderr } = await place.run(args);
      expect({ args, code, said: /DATA_MISSING/.test(stdout + stderr) }).toEqual({
        args,
        code: 1,
        said: true,
      });
      expect(stderr).toContain("lost its memory");
      expect(stderr).not.toContain("    at ");
    }
    expect(readdirSync(join(place.folder, ".quorate/agent_1"))).not.toContain("journal");
  });

  test("a snapshot that is deleted while its agent runs is reported, and the advice saves the data", async () => {
    await using place = new Workplace();
    await place.serve();
    await place.run(["put", "k", "kept"]);
    expect(await place.run(["backup", "saved"])).toMatchObject({ code: 0 });
    const snapshots = join(place.folder, ".quorate/agent_1/snapshots");
    for (const name of readdirSync(snapshots)) rmSync(join(snapshots, name));
    const check = await place.run(["journal", "check"]);
    expect(check).toMatchObject({ code: 1, stdout: expect.stringMatching(/main +\d+ +MISSING/) as string });
    const { stdout } = await place.run(["doctor"]);
    const [, advice = ""] = /is missing\n.*don't stop it.*: quorate (backup .*)/.exec(stdout) ?? [];
    expect(await place.run(advice.split(" "))).toMatchObject({ code: 0 });
    await place.stopServing();
    expect(await place.run(["journal", "check"])).toMatchObject({ code: 0 });
    await place.serve();
    expect(await place.run(["get", "k"])).toMatchObject({ stdout: "kept\n" });
  });

  test("a snapshot of another cluster is damaged, although it has the right name and checksums", async () => {
    await using place = new Workplace();
    for (const data of ["own", "other"]) {
      await place.json(["up", "--detach", "--agents", "1", "--data", data]);
      await place.json(["put", "k", data, "--data", data]);
      await place.json(["backup", `${data}.snapshot`, "--data", data]);
      await place.json(["down", "--data", data]);
    }
    cpSync("other/agent_1/snapshots", "own/agent_1/snapshots", { recursive: true });
    expect(readdirSync("own/agent_1/snapshots")).toHaveLength(1);
    const check = await place.run(["journal", "check", "--data", "own"]);
    expect([check.code, check.stdout]).toEqual([1, expect.stringMatching(/main +\d+ .* DAMAGED/)]);
    expect(check.stdout).toContain("Copy the snapshot from");
    expect((await place.run(["doctor", "--data", "own"])).stdout).toContain("damaged: of main up to entry");
  });

  test("all journals are checked, even if one is lost, damaged or has no folder", async () => {
    await using place = new Workplace();
    await place.serve({ agents: 5 });
    for (const value of ["1", "2", "3"])
      expect(await place.run(["put", "k", value])).toMatchObject({ code: 0 });
    await place.stopServing();
    const folder = join(place.folder, ".quorate");
    rmSync(join(folder, "agent_1/journal"), { recursive: true });
    rmSync(join(folder, "agent_2"), { recursive: true });
    writeFileSync(join(folder, "agent_3/identity.json"), "nonsense");
    flipBit(join(folder, "agent_4/journal"));

    const check = await place.run(["journal", "check"]);
    expect(check.code).toBe(1);
    expect(check.stdout.split("\n").filter((line) => /^[✔✖]/.test(line))).toEqual([
      expect.stringMatching(/^✖ agent_1 .* LOST: The journal is gone/),
      expect.stringMatching(/^✖ agent_2 .* NOT HERE: Its data is not here/),
      expect.stringMatching(/^✖ agent_3 .* LOST: .*identity\.json does not hold what it should/),
      expect.stringMatching(/^✖ agent_4 .* DAMAGED/),
      expect.stringMatching(/^✔ agent_5 .* sound/),
    ]);
    expect(check.stderr).toContain("4 of 5 journals are not sound.  DATA_MISSING");

    const json = await place.run(["journal", "check", "--json"]);
    expect(json).toMatchObject({ code: 1, stderr: "" });
    const { sound, agents } = JSON.parse(json.stdout) as CheckJson;
    expect(sound).toBe(false);
    expect(agents.map(({ agent, error, report }) => [agent, error?.code, report?.sound])).toEqual([
      ["agent_1", "DATA_MISSING", undefined],
      ["agent_2", "DATA_MISSING", undefined],
      ["agent_3", "DATA_CORRUPT", undefined],
      ["agent_4", undefined, false],
      ["agent_5", undefined, true],
    ]);
    expect(readdirSync(folder)).not.toContain("agent_2");
    expect(readdirSync(join(folder, "agent_1"))).not.toContain("journal");
  });

  test("a folder that lacks acknowledged entries is not sound, although no block is damaged", async () => {
    await using place = new Workplace();
    await place.json(["init", "--id", "a", "--listen", "127.0.0.1:7400", "--data", "a"]);
    new GroupMemory("a").noteLoss("The journal ends too early.");
    const { code, stdout } = await place.run(["journal", "check", "--data", "a"]);
    expect([code, stdout]).toEqual([1, expect.stringMatching(/^✖ a .* LOST: .* lacks entries/)]);
  });

  test("without any journal", async () => {
    await using place = new Workplace();
    const nothing = await place.run(["journal", "check"]);
    expect(nothing).toMatchObject({ code: 1, stdout: "" });
    expect(nothing.stderr).toContain("DATA_MISSING");
  });
});

/** The output and the exit codes of `quorate sim`. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { describe, expect, it, vi } from "vitest";
import { temporaryFolder } from "../../../test/support/runtime.ts";
import { drawOptions, Simulation, worldText } from "../../simulator/index.ts";
import { exitCodes } from "../failure.ts";
import { run } from "../program.ts";
import { planText } from "./plan-file.ts";
import { runPlan } from "./runners.ts";

async function sim(
  args: readonly string[],
  interrupts = new AbortController().signal,
): Promise<{ code: number; out: string; err: string }> {
  let out = "";
  let err = "";
  const code = await run(
    ["sim", ...args],
    { out: { write: (text) => (out += text) }, err: { write: (text) => (err += text) }, environment: {} },
    interrupts,
  );
  return { code, out, err };
}

function fileWith(text: string): string {
  const file = join(temporaryFolder(), "input");
  writeFileSync(file, text);
  return file;
}

describe("quorate sim", () => {
  it("runs a seed and reports it", async () => {
    const { code, out } = await sim(["--seed", "7", "--agents", "3", "--seconds", "2"]);
    expect(code).toBe(exitCodes.ok);
    expect(out).toContain("seed 7");
    expect(out).toContain("elections");
    expect(out).toMatch(/hash [0-9a-f]{16}/);
    expect(out).toContain("nothing is wrong");
  });

  it("prints the same hash for the same seed, as JSON too", async () => {
    const args = ["--seed", "3", "--agents", "3", "--seconds", "2", "--json"];
    const [first, second] = [await sim(args), await sim(args)];
    expect(second.out).toBe(first.out);
    expect(JSON.parse(first.out)).toMatchObject({
      seed: 3,
      ok: true,
      options: { agents: 3, faultSeconds: 2 },
    });
  });

  it("writes a trace to a file, one line of JSON for each event", async () => {
    const file = join(temporaryFolder(), "trace.jsonl");
    const { code } = await sim(["--seed", "3", "--agents", "3", "--seconds", "1", "--trace", file]);
    expect(code).toBe(exitCodes.ok);
    const lines = readFileSync(file, "utf8").trimEnd().split("\n");
    expect(JSON.parse(lines[0] ?? "")).toMatchObject({ name: "begin", seed: 3 });
    expect(JSON.parse(lines.at(-1) ?? "")).toMatchObject({ name: "end" });
    // A refused command keeps the file.
    await sim(["--seed", "3", "--scenario", "no-such", "--trace", file]);
    expect(readFileSync(file, "utf8").trimEnd().split("\n")).toEqual(lines);
  });

  it("keeps standard output free for a trace that goes there", async () => {
    const { out, err } = await sim(["--seed", "3", "--agents", "1", "--seconds", "1", "--trace", "-"]);
    for (const line of out.trimEnd().split("\n")) expect(JSON.parse(line)).toHaveProperty("name");
    expect(err).toContain("nothing is wrong");
  });

  it("runs a seed even if the time is up before the first", async () => {
    const { out } = await sim(["--minutes", "0.000000001", "--workers", "1", "--steps", "1", "--json"]);
    expect(JSON.parse(out)).toMatchObject({ seeds: 1 });
  });

  it("draws liars for pbft groups", async () => {
    const { code, out, err } = await sim(["--mechanism", "pbft", "--seeds", "5", "--first", "1"]);
    expect(code, `${out}${err}`).toBe(exitCodes.ok);
    expect(out).toMatch(/5 seeds from 1 on: 0 failures/);
    expect(out).toMatch(/[1-9]\d* liars?/);
  });

  it("finds a violation if too many members lie, and names the command that replays it", async () => {
    const world = ["--mechanism", "pbft", "--agents", "4", "--liars", "2", "--lies", "equivocates"];
    const { code, out, err } = await sim([...world, "--seeds", "30", "--first", "1"]);
    expect(code).toBe(exitCodes.failed);
    expect(err).toContain("stateMachineSafety is violated");
    const [, seed = "none"] =
      /npx quorate sim --seed (\d+) --mechanism pbft --agents 4 --liars 2 --lies equivocates/.exec(out) ?? [];
    const again = await sim([...world, "--seed", seed, "--json"]);
    expect(again.code).toBe(exitCodes.failed);
    expect(JSON.parse(again.out)).toMatchObject({ seed: Number(seed), ok: false, members: 4 });
  });

  it("says if a group has room for fewer liars than asked for", async () => {
    const pbft = ["--mechanism", "pbft", "--seed", "1"];
    expect((await sim([...pbft, "--liars", "4", "--agents", "4"])).err).toContain("room for 3 liars.");
    expect((await sim([...pbft, "--lies", "equivocates"])).err).toContain("Many seeds draw no liar");
    expect((await sim([...pbft, "--liars", "3"])).err).toContain("Add --agents");
    expect((await sim([...pbft, "--liars", "1", "--agents", "2"])).err).toBe("");
  });

  it("runs many fresh seeds and sums them up", async () => {
    const args = ["--seeds", "3", "--steps", "10", "--json"];
    const { code, out } = await sim(args);
    expect(code).toBe(exitCodes.ok);
    const sums = JSON.parse(out) as { first: number };
    expect(sums).toMatchObject({ seeds: 3, counts: { steps: 30 }, failures: [], interrupted: false });
    expect(JSON.parse((await sim(args)).out)).not.toHaveProperty("first", sums.first);
  });

  it("ends early with --steps, without checking convergence", async () => {
    const { out } = await sim(["--seed", "3", "--steps", "100", "--json"]);
    expect(JSON.parse(out)).toMatchObject({ ok: true, counts: { steps: 100 } });
  });

  it("runs a scenario by name, with one seed or many, and lists all scenarios", async () => {
    const one = await sim(["--scenario", "lost-window", "--seed", "4"]);
    expect(one.code).toBe(exitCodes.ok);
    expect(one.out).toContain("a follower that lost a full window");
    const many = await sim(["--scenario", "lost-window", "--seeds", "2", "--json"]);
    expect(JSON.parse(many.out)).toMatchObject({ seeds: 2, failures: [] });
    const listed = await sim(["--scenario"]);
    expect(listed.out).toMatch(/^hung-disk +pitfall 28: a leader whose disk hangs/m);
  });

  it("runs a user's scenario file, and names a line that is wrong", async () => {
    const file = join(temporaryFolder(), "mine.txt");
    writeFileSync(file, "title: Mine\nexpect a leader within 5s\n");
    const played = await sim(["--scenario", file, "--seed", "4"]);
    expect(played).toMatchObject({
      code: exitCodes.ok,
      out: expect.stringContaining("  Mine\n") as string,
    });
    writeFileSync(file, "title: Mine\n\n  crahs a1\n");
    const { code, err } = await sim(["--scenario", file]);
    expect(code).toBe(exitCodes.usage);
    expect(err).toContain(
      `${file}:3:3: expected a command, but this is "crahs". Did you mean "crash AGENTS"?`,
    );
  });

  it.each(["--seed", "--seeds"])("warns of expectations that it does not check, with %s", async (runs) => {
    const lines = [
      "no election within 5s",
      "no growth at a1",
      "no election for 1s",
      "a leader and no snapshot",
    ];
    const file = fileWith(["title: Mine", ...lines].join("\nexpect "));
    const { code, err } = await sim(["--scenario", file, runs, "1", "--steps", "1"]);
    expect(code).toBe(exitCodes.ok);
    expect(err.match(/\d+(?=: this is true at once)/g)).toEqual(["2", "3"]);
    expect(err).toContain("Later expectations are not checked.");
  });

  it("ends cleanly at Ctrl-C, with the results so far", async () => {
    const controller = new AbortController();
    // oxlint-disable-next-line typescript/unbound-method -- called with its object
    const { result } = Simulation.prototype;
    using finished = vi.spyOn(Simulation.prototype, "result").mockImplementation(function (this: Simulation) {
      if (finished.mock.calls.length === 2) controller.abort();
      return result.call(this);
    });
    const { code, out } = await sim(
      ["--soak", "--agents", "1", "--seconds", "1", "--workers", "1", "--json"],
      controller.signal,
    );

    expect(code).toBe(exitCodes.ok);
    expect(JSON.parse(out)).toMatchObject({ interrupted: true, seeds: 2 });
  });

  it("describes a run's events in words", async () => {
    const { out } = await sim(["--seed", "3", "--agents", "1", "--seconds", "1", "--log", "-"]);
    expect(out).toMatch(/ s {2}agent-1 {2}leads in term \d/);
  });

  it("does not shrink a failure that comes after --steps", async () => {
    const scenario = fileWith("title: Fails\nwait 1s\nexpect a1 is down");
    const args = ["--scenario", scenario, "--seed", "1", "--steps", "3", "--shrink"];
    expect(await sim(args)).toMatchObject({ code: exitCodes.ok, out: "Seed 1 finds no failure.\n" });
  });

  it("shrinks a scenario to a run that fails at the same line, with the same clients", async () => {
    const served = "expect clients are served within";
    const scenario = fileWith(`title: Fails\nclients: 8\n${served} 5s\n${served} 1ms`);
    const { out } = await sim(["--scenario", scenario, "--seed", "3", "--shrink", `${scenario}.json`]);
    expect(out).toContain(":4)");
    expect(out).toContain("clients.count: 8");
  });

  it("checks where it will write a shrunk run before it searches", async () => {
    const scenario = fileWith("title: Fails\nexpect a1 is down");
    const folder = join(temporaryFolder(), "missing");
    const { err } = await sim(["--scenario", scenario, "--seed", "1", "--shrink", join(folder, "run.json")]);
    // Only the check names the folder. Writing names the file.
    expect(err).toContain(folder);
    expect(err).not.toContain("run.json");
  });

  it.each(["--log", "--trace", "--shrink", "--failures"])("keeps a scenario that %s names", async (flag) => {
    const text = "title: Fails\nexpect a1 is down";
    const file = fileWith(text);
    const runs = flag === "--failures" ? "--seeds" : "--seed";
    const { code } = await sim(["--scenario", file, runs, "1", flag, relative(".", file)]);
    expect([code, readFileSync(file, "utf8")]).toEqual([exitCodes.usage, text]);
  });

  it("replays a run from a file, and refuses other files", async () => {
    const file = join(temporaryFolder(), "run.json");
    const options = drawOptions(3, { agents: 2, seconds: 1 });
    const { hash } = new Simulation(options, { kept: [] }).run();
    writeFileSync(file, planText({ options, kept: [] }, undefined, hash));
    const { code, out } = await sim(["--replay", file, "--json"]);
    expect(code).toBe(exitCodes.ok);
    expect(JSON.parse(out)).toMatchObject({ seed: 3, hash });
    expect((await sim(["--replay", file])).out).not.toContain("the stored hash is");
    expect((await sim(["--replay", file, "--steps", "3"])).out).not.toContain("the stored hash is");
    writeFileSync(file, planText({ options, kept: [] }, undefined, "of another day"));
    expect((await sim(["--replay", file])).out).toContain("the stored hash is of another day");
    expect((await sim(["--replay", file, "--agents", "5", "--storm"])).err).toContain("--agents, --storm");
    expect(await sim(["--replay", file, "--shrink"])).toMatchObject({ code: exitCodes.usage });
    expect(await sim(["--replay", file, "--log", file])).toMatchObject({ code: exitCodes.usage });
    writeFileSync(file, "{}");
    expect(await sim(["--replay", file])).toMatchObject({ code: exitCodes.usage });
  });

  it.each(["pbft", "gossip"])("ends a long scenario with %s at Ctrl-C", async (mechanism) => {
    const file = fileWith(`title: Long\nmechanism: ${mechanism}\nwait 1min`);
    const { code } = await sim(["--scenario", file, "--seed", "1"], AbortSignal.abort());
    expect(code).toBe(exitCodes.interrupted);
  });

  it("ends the run of a gossip fleet at Ctrl-C", async () => {
    const { code } = await sim(
      ["--mechanism", "gossip", "--agents", "40", "--seed", "1"],
      AbortSignal.abort(),
    );
    expect(code).toBe(exitCodes.interrupted);
  });

  it("continues with 0 after the highest seed", async () => {
    using ran = vi.spyOn(Simulation.prototype, "result");
    const { code } = await sim(["--first", `${Number.MAX_SAFE_INTEGER}`, "--seeds", "2", "--steps", "1"]);
    expect(code).toBe(exitCodes.ok);
    expect(ran).toHaveLastReturnedWith(expect.objectContaining({ seed: 0 }));
  });

  it.each(["pbft", "gossip"])("refuses --steps for a %s scenario", async (mechanism) => {
    const file = fileWith(`title: Mine\nmechanism: ${mechanism}`);
    const { code, err } = await sim(["--scenario", file, "--seed", "1", "--steps", "5"]);
    expect([code, err]).toEqual([exitCodes.usage, expect.stringContaining("Leave out --steps.")]);
  });

  it("refuses to shrink a pbft scenario", async () => {
    const file = fileWith("title: Mine\nmechanism: pbft");
    expect((await sim(["--scenario", file, "--seed", "1", "--shrink"])).err).toContain("Leave out --shrink.");
  });

  it.each(["null", "5"])("refuses to replay a file whose options are %s", async (options) => {
    const file = fileWith(`{"version":1,"options":${options}}`);
    expect(await sim(["--replay", file])).toMatchObject({ code: exitCodes.usage });
  });

  it.each([{ agents: 0 }, { network: null }])(
    "refuses to replay a file that was edited to %j",
    async (edit) => {
      const options = { ...drawOptions(3, { profile: "light" }), ...edit };
      const file = fileWith(worldText({ version: 1, options }));
      expect(await sim(["--replay", file])).toMatchObject({ code: exitCodes.usage });
    },
  );

  it("refuses a file of failures that it can't write before it runs a seed, and creates none", async () => {
    const folder = temporaryFolder();
    const hunt = ["--seeds", "1", "--steps", "1", "--failures"];
    expect(await sim([...hunt, folder])).toMatchObject({ code: exitCodes.failed, out: "" });
    expect(await sim([...hunt, join(folder, "no", "file")])).toMatchObject({
      code: exitCodes.failed,
      out: "",
    });
    expect(await sim([...hunt, join(folder, "file")])).toMatchObject({ code: exitCodes.ok });
    expect(readdirSync(folder)).toEqual([]);
  });

  it("names a failing seed even if it can no longer write the file of failures", async () => {
    const scenario = fileWith("title: Fails\nexpect a1 is down");
    const failures = join(temporaryFolder(), "failures");
    let err = "";
    const write = (text: string): void => {
      err += text;
      // The first line comes after the check of the path.
      mkdirSync(failures, { recursive: true });
    };
    const args = ["sim", "--scenario", scenario, "--first", "7", "--failures", failures];
    await run(args, { out: { write }, err: { write }, environment: {} }, new AbortController().signal);
    expect(err).toContain("--seed 7");
    expect(err).toContain("EISDIR");
  });

  it("handles signals during a run, and not only after it", async () => {
    const ctrlC = new AbortController();
    // Like a signal, this needs a turn of the event loop.
    setImmediate(() => ctrlC.abort());
    expect(await runPlan({ options: drawOptions(7) }, {}, ctrlC.signal)).toBeUndefined();
  });

  it("refuses options that exclude each other", async () => {
    expect(await sim(["--seed", "1", "--seeds", "2"])).toMatchObject({ code: exitCodes.usage });
    expect(await sim(["--trace", "x"])).toMatchObject({ code: exitCodes.usage });
    expect(await sim(["--shrink"])).toMatchObject({ code: exitCodes.usage });
    expect(await sim(["--seed", "1", "--workers", "2"])).toMatchObject({ code: exitCodes.usage });
    expect(await sim(["--seed", "-1"])).toMatchObject({ code: exitCodes.usage });
    expect(await sim(["--agents", "8"])).toMatchObject({ code: exitCodes.usage });
    expect(await sim(["--scenario", "hub", "--agents", "3"])).toMatchObject({ code: exitCodes.usage });
    expect(await sim(["--scenario", "no-such"])).toMatchObject({ code: exitCodes.usage });
  });
});

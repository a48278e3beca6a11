/** Goal: `npm start` shows what it claims. Method: a complete run without a terminal; compares its lines and its exit code. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";

import { isAlive, Workplace, allGone, leftBehind, root } from "./harness.ts";

const lines = [
  /^▸ 4 agents, 4 processes, data in \.quorate\/ +pids (\d+) (\d+) (\d+) (\d+)$/,
  /^✔ agent_\d leads, term \d+ +elected in [\d.]+ m?s$/,
  /^▸ 1,000 decisions from .*examples\/decisions\.jsonl, sent to agent_\d \(a follower\)$/,
  /^ {2}████████░░░░░░░░ {2}500\/1000 +p50 [\d.]+ m?s {2}p99 [\d.]+ m?s {2}fsync on$/,
  /^✖ kill -9 \d+ +the leader, mid-write$/,
  /^✔ agent_\d leads, term \d+ +no leader for [\d.]+ m?s; \d+ calls? retried$/,
  /^ {2}████████████████ 1000\/1000 +acknowledged 1000, unknown 0$/,
  /^▸ agent_\d restarts from its journal +caught up [\d,]+ entr(y|ies) in [\d.]+ m?s$/,
  /^✔ all 4 agents: 1000 once, in order +sha256 [0-9a-f]{8} on each$/,
  /^▸ a retry of request 731 +same answer, applied once$/,
  /^▸ two agents stopped: put refused +NO_QUORUM, as it must be; resumed$/,
];

const linesOfLiars = [
  /^▸ 4 agents by pbft, one of them a liar +pids (\d+) (\d+) (\d+) (\d+)$/,
  /^✔ agent_1 leads, term 1 +elected in [\d.]+ m?s$/,
  /^▸ 400 decisions from few\.jsonl, sent to agent_2 \(a follower\)$/,
  /^ {2}████████░░░░░░░░ +200\/400 +p50 [\d.]+ m?s {2}p99 [\d.]+ m?s {2}fsync on$/,
  /^✖ agent_1 lies: two batches, one number +the leader; then it says nothing more$/,
  /^✔ agent_\d leads, term \d+ +no leader for [\d.]+ m?s; \d+ calls? retried$/,
  /^ {2}████████████████ +400\/400 +acknowledged 400, unknown 0$/,
  /^✔ the other 3 agents: 400 once, in order +sha256 [0-9a-f]{8} on each$/,
  /^✔ agent_1 is proven to have lied +by what it signed itself$/,
  /^ {4}"Number (\d+) in view \d+ is [0-9a-f]{12}…"$/,
  /^ {4}"Number (\d+) in view \d+ is [0-9a-f]{12}…"$/,
  /^✔ the last decision has a certificate +signed by agent_2, agent_3, agent_4$/,
];

/** A short file is enough. */
function writeFew(place: Workplace, count = 100): void {
  const all = readFileSync(join(root, "examples/decisions.jsonl"), "utf8").split("\n");
  writeFileSync(join(place.folder, "few.jsonl"), all.slice(0, count).join("\n"));
}

describe("the tour", { timeout: 90_000 }, () => {
  test("without a terminal: it prints plain lines, every claim holds, and no process is left", async () => {
    await using place = new Workplace();
    const tour = await place.run(["tour"]);
    expect(tour.stderr).toBe("");
    const shown = tour.stdout.trimEnd().split("\n");
    expect(shown).toHaveLength(lines.length);
    for (const [at, line] of lines.entries()) expect(shown[at]).toMatch(line);
    expect(tour.code).toBe(0);
    const pids = (lines[0]!.exec(shown[0] ?? "") ?? []).slice(1).map(Number);
    await allGone(pids);
    expect(leftBehind(join(place.folder, ".quorate"))).toEqual([]);
  });

  test("npm start runs it", () => {
    const { scripts } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as {
      scripts: { start: string };
    };
    expect(scripts.start).toContain("node dist/cli/quorate.cjs tour");
  });

  test("a second run in the same folder continues with new decisions, and Ctrl-C ends it at once", async () => {
    await using place = new Workplace();
    // The half-way fault also happens with a single decision.
    writeFew(place, 1);
    const first = await place.run(["tour", "--file", "few.jsonl", "--json", "--mechanism", "paxos"]);
    expect(first.code).toBe(0);
    writeFew(place);
    const second = place.start(["tour", "--file", "few.jsonl", "--json"]);
    await second.shows(/"step":"checked","agents":4,"decisions":100/);
    expect(second.stdout).toContain('"continued":true');
    const [started = ""] = second.stdout.split("\n");
    const { pids } = JSON.parse(started) as { pids: number[] };
    expect(await second.end("SIGINT")).toBe(130);
    expect(second.stderr).toBe("");
    await allGone(pids);
    expect(leftBehind(join(place.folder, ".quorate"))).toEqual([]);
  });

  test("byzantine: one of four lies, the others go on and prove it; no process is left", async () => {
    await using place = new Workplace();
    // So many that the last decision is not sent before half of them are decided.
    writeFew(place, 400);
    const environment = { QUORATE_ACCESS_TOKEN: "one for other agents" };
    const tour = await place.runProcess(["tour", "byzantine", "--file", "few.jsonl"], "", environment);
    expect(tour.stderr).toBe("");
    const shown = tour.stdout.trimEnd().split("\n");
    for (const [at, line] of linesOfLiars.entries()) expect(shown[at]).toMatch(line);
    expect(shown).toHaveLength(linesOfLiars.length);
    expect(tour.code).toBe(0);
    const pids = (linesOfLiars[0]!.exec(shown[0] ?? "") ?? []).slice(1).map(Number);
    await allGone(pids);
    expect(readdirSync(place.folder)).toEqual(["few.jsonl"]);
    const again = await place.run(["tour", "byzantine", "--data", "."]);
    expect(again).toMatchObject({ code: 1, stdout: "" });
    expect(again.stderr).toContain("already");
  });

  test.each([
    ["byzantine --file missing.jsonl", 1],
    ["byzantine --file few.jsonl", 0],
    ["agents", 0],
  ])("%s: with a closed output, it leaves no folder and prints no stack", async (words, code) => {
    await using place = new Workplace();
    writeFew(place, 1);
    const tour = place.start(["tour", ...words.split(" ")], { TMPDIR: place.folder });
    tour.child.stdout?.destroy();
    expect(await tour.exited).toBe(code);
    expect(tour.stderr).not.toContain("EPIPE");
    expect(readdirSync(place.folder)).toEqual(["few.jsonl"]);
  });

  test("agents: Ctrl-C during the search for git does not mean that git is missing", async () => {
    await using place = new Workplace();
    writeFileSync(join(place.folder, "git"), "#!/bin/sh\nkill -INT $PPID $$\n", { mode: 0o755 });
    expect(await place.runProcess(["tour", "agents"], "", { PATH: place.folder })).toMatchObject({
      code: 130,
      stderr: "",
    });
  });

  test("agents of another process are left alone", async () => {
    await using place = new Workplace();
    const { up, pids } = await place.up("--agents", "4");
    const running = await place.run(["tour"]);
    expect(running.code).toBe(1);
    expect(running.stderr).toContain("already running");
    expect(pids.filter((pid) => isAlive(pid))).toHaveLength(4);
    await up.end();
  });

  test("a folder with another number of agents is not used", async () => {
    await using place = new Workplace();
    await place.serve();
    await place.stopServing();
    const other = await place.run(["tour"]);
    expect(other.code).toBe(1);
    expect(other.stderr).toContain("holds 1 agent, not the 4 of the tour");
  });
});

test(
  "tour agents: the second agent takes other work, and a killed one's task is done once",
  { timeout: 90_000 },
  async () => {
    await using place = new Workplace();
    const { code, stdout } = await place.run(["tour", "agents"]);
    expect(stdout).toMatch(/claude-2: claude-1 is renaming login in src\/auth since \d+ s/);
    expect(stdout).toContain("rename login: committed at attempt 2");
    expect(code).toBe(0);
  },
);

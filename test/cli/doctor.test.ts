/** Goal: one command says what is wrong and what to do, whether agents run or not. Method: a cluster with real disks and ports: healthy, partly down, and damaged. */
import { chmodSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";

import { freePort } from "../support/ports.ts";
import { Workplace } from "./harness.ts";

interface Page {
  readonly problems: number;
  readonly warnings: number;
  readonly findings: readonly {
    readonly of: string;
    readonly level: string;
    readonly what: string;
    readonly toDo?: string;
  }[];
}

async function page(
  place: Workplace,
  ...args: readonly string[]
): Promise<{ code: number | null; page: Page }> {
  const { code, stdout, stderr } = await place.run(["doctor", "--json", ...args]);
  expect(stderr).toBe("");
  return { code, page: JSON.parse(stdout) as Page };
}

/** The findings that are not fine, without those that depend on this machine's speed. */
function ills({ findings }: Page): string[] {
  return findings
    .filter(
      ({ level, what }) => level !== "fine" && !/a sync takes|a timer was|wall clock|^it is on /.test(what),
    )
    .map(({ of, level, what }) => `${of}: ${level}: ${what.replaceAll(/127\.0\.0\.1:\d+/g, "ADDRESS")}`);
}

describe("doctor", { timeout: 60_000 }, () => {
  test("a healthy cluster, one with a lost agent, one with a hanging agent, and a stopped one", async () => {
    await using place = new Workplace();
    const { up, pids } = await place.up("--agents", "3");
    expect(await place.run(["put", "k", "1"])).toMatchObject({ code: 0 });
    // A link that was dialled too early is retried after a moment.
    await expect.poll(async () => ills((await page(place)).page), { timeout: 20_000 }).toEqual([]);
    const well = await page(place);
    expect({ code: well.code, ills: ills(well.page) }).toEqual({ code: 0, ills: [] });
    const said = well.page.findings.map(({ what }) => what).join("\n");
    for (const part of [
      "identity, key and cluster.json match",
      "its journal is sound",
      "3 of 3 agents answer",
    ])
      expect(said).toContain(part);
    expect(said).toMatch(/agent_\d leads in term \d+/);
    const lines = await place.run(["doctor"]);
    expect(lines.stdout).toMatch(/^this machine\n {2}✔ quorate \S+ on Node /);
    expect(lines.stdout).toMatch(/\n(All is well|0 problems, \d+ warnings?)\.\n$/);

    process.kill(pids[0] as number, "SIGSTOP");
    const hung = await page(place);
    process.kill(pids[0] as number, "SIGCONT");
    expect(hung.code).toBe(1);
    expect(ills(hung.page).join("\n")).toMatch(
      /agent_1: problem: process \d+ runs it(?: and listens at ADDRESS, but does not answer|, but at its address ADDRESS .* does not answer as an agent)/,
    );
    expect(ills(hung.page).join("\n")).toContain(
      "group main: warning: 2 of 3 voters here, 2 needed; missing: agent_1",
    );

    process.kill(pids[1] as number, "SIGKILL");
    await up.shows(/"agent":"agent_2","state":"down"/);
    const lost = await page(place);
    expect(ills(lost.page)).toContain("agent_2: warning: it is not running; its address ADDRESS is free");
    expect(ills(lost.page)).toContain("group main: warning: 2 of 3 voters here, 2 needed; missing: agent_2");
    // It works whether agents run or not; warnings change the exit code only with --strict.
    expect(await up.end()).toBe(0);
    const stopped = await page(place);
    expect(ills(stopped.page)).toEqual([
      ...["agent_1", "agent_2", "agent_3"].map(
        (id) => `${id}: warning: it is not running; its address ADDRESS is free`,
      ),
      "agents: warning: none of them answers, so their groups were not checked",
    ]);
    expect(stopped.code).toBe(0);
    expect((await page(place, "--strict")).code).toBe(1);
    // It leaves no files, and changes nothing.
    const folder = join(place.folder, ".quorate");
    expect(
      readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((name) => /probe/.test(name)),
    ).toEqual([]);
  });

  test("every damaged folder is reported with what to do", async () => {
    await using place = new Workplace();
    await place.serve({ agents: 3 });
    await place.stopServing();
    const folder = join(place.folder, ".quorate");
    rmSync(join(folder, "agent_1"), { recursive: true });
    rmSync(join(folder, "agent_2/journal"), { recursive: true });
    chmodSync(join(folder, "agent_3/key.pem"), 0o644);
    const broken = await page(place);
    expect(broken.code).toBe(1);
    const found = ills(broken.page).join("\n");
    expect(found).toMatch(
      /^agent_1: problem: Its data is not here: there is no .*; not reached from here: No agent answers at ADDRESS/m,
    );
    expect(found).toMatch(/^agent_2: problem: The journal is gone/m);
    expect(found).toMatch(/^agent_3: warning: its private key can be read by other users$/m);
    for (const { level, toDo } of broken.page.findings)
      expect(level === "fine" || (toDo ?? "") !== "").toBe(true);
    const text = await place.run(["doctor"]);
    expect(text.stdout).toContain("✖ Its data is not here");
    expect(text.stdout).toContain(`      chmod 600 ${join(folder, "agent_3/key.pem")}`);
    expect(text.stdout).toContain("See the problems above first. To start them: quorate up");
    expect(text.stderr).toBe("");
  });

  test("agents can be given by address, and one folder by name", async () => {
    await using place = new Workplace();
    await place.serve({ agents: 2 });
    const { agents } = (await place.json(["status"])) as unknown as { agents: { address: string }[] };
    const byAddress = await page(place, "--agent", agents[0]?.address ?? "");
    // The first agent names the other one.
    expect(byAddress.page.findings.map(({ what }) => what)).toContain("2 of 2 agents answer");
    expect(ills(byAddress.page)).toEqual([]);
    const byFolder = await page(place, "--data", ".quorate/agent_2");
    expect(byFolder.page.findings.map(({ what }) => what)).toContain("2 of 2 agents answer");
    expect(byFolder.page.findings.some(({ of }) => of === "agent_1")).toBe(false);
  });

  test("is what `status` points to while no agent leads", async () => {
    await using place = new Workplace();
    await place.json(["up", "--agents", "2", "--detach", "--port", String(await freePort(2))]);
    const status = async (): Promise<string> => (await place.run(["status"])).stdout;
    const alarm = "no leader is known here. See: quorate doctor";
    expect(await status()).not.toContain(alarm);
    await place.json(["down", "agent_2"]);
    await expect.poll(status, { timeout: 20_000 }).toContain(alarm);
  });

  test("says that an agent was removed, whether it knows that or not, and does not blame the network", async () => {
    await using place = new Workplace();
    const start = ["up", "--agents", "4", "--detach", "--port", String(await freePort(4))];
    await place.json(start);
    // The same ports are no change, so the agents may keep running.
    await place.json(start);
    const removed = ["agent_3", "agent_4"].map(
      (id) => `group main: warning: ${id} is not a member: it was removed, or is not added yet`,
    );
    const says = async (expected: unknown[], ...args: string[]) => {
      await expect
        .poll(async () => ills((await page(place, ...args)).page).toSorted(), { timeout: 20_000 })
        .toEqual(expected);
    };
    await place.json(["down", "agent_4"]);
    await place.json(["members", "remove", "agent_3", "agent_4"]);
    await says([expect.stringContaining("agent_4: warning: it is not running"), ...removed]);
    // After a restart, the leader no longer tells those that it has removed.
    await place.json(["down"]);
    await place.json(["up", "--detach"]);
    await says(removed);
    await says(removed, "--data", ".quorate/agent_4");
  });

  test("without agents, and with a wrong command line", async () => {
    await using place = new Workplace();
    const nothing = await page(place);
    expect(ills(nothing.page)).toEqual(["data folders: warning: there is no .quorate folder here or above"]);
    expect(nothing.code).toBe(0);
    expect(await place.run(["doctor"], AbortSignal.abort())).toMatchObject({ code: 130, stdout: "" });
    mkdirSync(join(place.folder, "empty"));
    for (const [args, code, part] of [
      [["--data", "empty"], 1, "DATA_MISSING"],
      [["--data", "nowhere"], 1, "DATA_MISSING"],
      [["--agent", "nonsense"], 2, "not host:port"],
      [["--what"], 2, "Unknown option"],
      [["more"], 2, "oo many arguments"],
    ] as const) {
      const { code: ended, stdout, stderr } = await place.run(["doctor", ...args]);
      expect({ args, ended, stdout, says: stderr.includes(part) }).toEqual({
        args,
        ended: code,
        stdout: "",
        says: true,
      });
      expect(stderr).not.toContain("    at ");
    }
  });
});

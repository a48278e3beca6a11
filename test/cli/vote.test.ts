/** `quorate vote` as users type it. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { atTerminal, type Running, Workplace } from "./harness.ts";

describe("quorate vote", { timeout: 120_000 }, () => {
  test.runIf(process.platform === "linux")(
    "a person at the terminal is asked, sees no control characters, and may leave",
    async () => {
      await using place = new Workplace();
      await place.serve();
      const open = [
        "vote",
        "open",
        "merge",
        "Merge\u001B[2J?",
        "--choices",
        "now,not yet",
        "--voters",
        "ann",
      ];
      await place.json(open);
      const ask = (): Running => place.start(["vote", "cast", "merge", "--as", "ann"], {}, atTerminal);
      const leaving = ask();
      await leaving.shows(/Your vote: /);
      leaving.child.stdin?.write("\u0003");
      expect(await leaving.exited).toBe(130);
      expect(leaving.stdout).toContain("Merge [2J?");
      const voting = ask();
      const [, number = ""] = await voting.shows(/(\d) {2}not yet[^]*Your vote: /);
      voting.child.stdin?.write(`${number}\n`);
      expect(await voting.exited).toBe(0);
      expect((await place.runProcess(["vote", "result", "merge"])).stdout).toMatch(/^not yet\n/);

      const late = ask();
      await late.shows(/Your vote: /);
      await place.json(["vote", "forget", "merge"]);
      await place.json(open.with(3, "Drop the database?"));
      late.child.stdin?.write("now\n");
      expect(await late.exited).toBe(1);
      expect(await place.json(["vote"])).toMatchObject({ votes: [{ missing: ["ann"] }] });
    },
  );

  test("the leader dies at each step, and each of twelve concurrent ballots counts once", async () => {
    await using place = new Workplace();
    const start = async (): Promise<{ id: string; pid: number }[]> => {
      const { agents } = await place.json(["up", "--agents", "3", "--detach"]);
      return agents as { id: string; pid: number }[];
    };
    /** Takes a step while the leader dies, and starts that agent again. */
    const step = async (...commands: readonly (readonly string[])[]): Promise<void> => {
      const agents = await start();
      const { leader } = await place.statusWithLeader();
      const steps = commands.map(async (words) =>
        place.run(["vote", ...words, "--timeout", "20s", "--json"]),
      );
      // Once one ballot is counted, the others are under way.
      if (steps.length > 1) await Promise.race(steps);
      process.kill(agents.find(({ id }) => id === leader)!.pid, "SIGKILL");
      for (const { code, stdout, stderr } of await Promise.all(steps)) {
        expect({ code, stderr }).toMatchObject({ code: 0 });
        expect(JSON.parse(stdout)).toBeTypeOf("object");
      }
    };
    const voters = Array.from({ length: 12 }, (_, at) => `v${at + 1}`);
    // One who never answers keeps the vote open.
    const who = ["--voters", [...voters, "late"].join(), "--quorum", "13"];
    await step(["open", "go", "Go?", "--choices", "yes,no", ...who]);
    await step(...voters.map((voter, at) => ["cast", "go", at % 2 === 0 ? "yes" : "no", "--as", voter]));
    await step(["cast", "go", "yes", "--as", "v2"]);
    await step(["close", "go"]);
    expect(await place.json(["vote", "list"])).toMatchObject({
      votes: [{ outcome: { tally: { yes: 7, no: 5 }, missing: ["late"] } }],
    });
    await place.json(["down"]);
  });

  test("a vote is opened, cast, waited for and counted; what does not count is refused", async () => {
    await using place = new Workplace();
    await place.serve();
    const open = ["vote", "open", "merge:17", "Merge 17?", "--choices", "merge,reject", "--voters"];
    expect(await place.json([...open, "ann,bob,cyd"])).toMatchObject({ kind: "open" });
    expect(await place.json([...open, "ann", "--voters", "bob,cyd"])).toMatchObject({ kind: "open" });
    expect(await place.run([...open, "ann"])).toMatchObject({ code: 1 });
    expect(await place.run(["vote", "result", "merge:17"])).toMatchObject({ code: 1 });
    expect(await place.run(["vote", "result", "merge:17", "--wait", "200ms"])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("merge:17 is open. Missing: ann, bob, cyd.") as string,
    });
    const numberWithRule = [
      "open",
      "n",
      "How many?",
      "--number",
      "1..9",
      "--rule",
      "unanimity",
      "--voters",
      "ann",
    ];
    for (const contradiction of [
      numberWithRule,
      [...open.slice(1), "ann=5,ann=1"],
      ["cast", "merge:17", "merge", "--abstain", "--as", "ann"],
      ["cast", "merge:17", "", "--as", "ann"],
    ])
      expect(await place.run(["vote", ...contradiction])).toMatchObject({ code: 2 });
    await place.json(["vote", "cast", "merge:17", "merge", "--as", "ann"]);
    const refused = [
      ["maybe", "--as", "bob"],
      ["merge", "--as", "eve"],
    ];
    for (const words of refused)
      expect(await place.run(["vote", "cast", "merge:17", ...words])).toMatchObject({ code: 1 });
    expect(await place.run(["vote", "cast", "merge:17", "--as", "bob"])).toMatchObject({ code: 2 });
    const [result] = await Promise.all([
      place.json(["vote", "result", "merge:17", "--wait", "20s"]),
      place.json(["vote", "cast", "merge:17", "merge", "--as", "bob"]),
    ]);
    expect(result).toMatchObject({ vote: { outcome: { choice: "merge", missing: ["cyd"] } } });
    for (const [choice, code] of Object.entries({ merge: 0, reject: 1, Merge: 2 }))
      expect(await place.run(["vote", "result", "merge:17", "--expect", choice])).toMatchObject({ code });
    expect(await place.json(["vote", "list", "--mine", "--as", "cyd"])).toEqual({ votes: [] });
    expect(await place.json(["vote", "forget", "merge:17"])).toMatchObject({ forgotten: true });
  });

  test("a vote that is open, or is gone after a wait, is no fault of the command line", async () => {
    await using place = new Workplace();
    await place.serve();
    await place.json(["vote", "open", "go", "Go?", "--voters", "ann", "--signed"]);
    for (const name of ["go", "none"]) expect((await place.run(["vote", "record", name])).code).toBe(1);
    const waiting = place.start(["vote", "result", "go", "--wait", "1min"]);
    const log = async () => (await place.run(["log", "--all"])).stdout;
    await expect.poll(log, { timeout: 20_000 }).toContain("look");
    waiting.child.kill("SIGSTOP");
    for (const step of ["close", "forget"]) await place.json(["vote", step, "go"]);
    waiting.child.kill("SIGCONT");
    expect(await waiting.exited).toBe(1);
    expect(waiting.stderr).toContain("NO_SUCH_VOTE");
  });

  test("a wait does not end with the outcome of a later vote under the same name", async () => {
    await using place = new Workplace();
    await place.serve();
    await place.json(["vote", "open", "go", "Go?", "--voters", "ann"]);
    const waiting = place.start(["vote", "result", "go", "--wait", "1min", "--expect", "yes"]);
    const log = async () => (await place.run(["log", "--all"])).stdout;
    await expect.poll(log, { timeout: 20_000 }).toContain("look");
    waiting.child.kill("SIGSTOP");
    for (const step of [
      "cast go no --as ann",
      "forget go",
      "open go Go? --voters ann",
      "cast go yes --as ann",
    ])
      await place.json(["vote", ...step.split(" ")]);
    waiting.child.kill("SIGCONT");
    expect(await waiting.exited).toBe(1);
    expect(waiting.stderr).toContain("NO_SUCH_VOTE");
  });

  test("a tie has exit code 1; numbers and rankings are counted, too", async () => {
    await using place = new Workplace();
    await place.serve();
    const ask = async (name: string, options: readonly string[], votes: readonly (readonly string[])[]) => {
      await place.json(["vote", "open", name, "?", ...options]);
      for (const [voter, ...words] of votes)
        await place.json(["vote", "cast", name, ...words, "--as", voter!]);
      return place.run(["vote", "result", name]);
    };
    const two = ["--choices", "a,b", "--voters", "ann,bob"];
    expect(
      await ask("tie", two, [
        ["ann", "a"],
        ["bob", "b"],
      ]),
    ).toMatchObject({
      code: 1,
      stdout: expect.stringContaining("undecided: a tie") as string,
    });
    const month = ["--closes", "30d", "--voters", "ann"];
    expect((await ask("go", month, [["ann", "yes"]])).stdout).toMatch(/^yes\n/);
    const number = ["--number", "1..100", "--voters", "ann,bob,cyd"];
    const numbers = [
      ["ann", "3"],
      ["bob", "5"],
      ["cyd", "99"],
    ];
    expect((await ask("replicas", number, numbers)).stdout).toMatch(/^5, from 5 to 5\n/);
    for (const words of [[""], [" "], ["1", "500"], ["five"]])
      expect(await place.run(["vote", "cast", "replicas", ...words, "--as", "ann"])).toMatchObject({
        code: 2,
        stderr: expect.stringContaining("asks for one number") as string,
      });
    const veto = ["?", "--voters", "ann,bob", "--veto", "ann"];
    expect(await place.run(["vote", "open", "size", ...veto, "--number", "1..9"])).toMatchObject({
      code: 0,
      stderr: expect.stringContaining("--veto has no effect on a number") as string,
    });
    expect(await place.run(["vote", "open", "ship", ...veto])).toMatchObject({ code: 0, stderr: "" });
    await place.json(["vote", "open", "order", "?", "--voters", "17,3,ann"]);
    expect(await place.json(["vote", "list"])).toMatchObject({
      votes: expect.arrayContaining([expect.objectContaining({ missing: ["17", "3", "ann"] })]) as unknown,
    });
    const ranked = ["--choices", "a,b,c", "--rule", "schulze", "--voters", "ann=2,bob"];
    expect(
      (
        await ask("name", ranked, [
          ["ann", "c", "a=b"],
          ["bob", "b"],
        ])
      ).stdout,
    ).toMatch(/^c\n/);
  });

  test("a weight never becomes a part of a voter's name", async () => {
    await using place = new Workplace();
    await place.serve();
    const open = ["vote", "open", "go", "Go?", "--voters"];
    for (const voters of ["ann=1.5,bob", "ann=-1,bob", "model=4.0,bob"])
      expect((await place.run([...open, voters])).code).toBe(2);
    expect((await place.run([...open, "t=0.7,t=0.2"])).stderr).toContain("write t=0.7=1");
    await place.json([...open, "ann = 2, CN=bob, t=0.7=1"]);
    expect(await place.json(["vote"])).toMatchObject({ votes: [{ missing: ["ann", "CN=bob", "t=0.7"] }] });
  });

  test("vote worth counts each voter's errors, in every file format", async () => {
    await using place = new Workplace();
    const tables = {
      "plain.csv": "right,ann,bob\nx,x,y\ny,y,y\n",
      "sheet.csv": "\uFEFFVotes of May\r\n\r\nid;Right;ann;bob\r\n1;x;x;y\r\n2;y;y;y\r\n",
      "lines.jsonl": '{"right":"x","said":{"ann":"x","bob":"y"}}\n{"right":"y","ann":"y","bob":"y"}\n',
    };
    for (const [name, text] of Object.entries(tables)) {
      writeFileSync(join(place.folder, name), text);
      expect(await place.json(["vote", "worth", name])).toMatchObject({
        votes: 2,
        voters: [
          { voter: "ann", votes: 2, errors: 0 },
          { voter: "bob", votes: 2, errors: 1 },
        ],
        bestAloneWouldDo: true,
      });
    }
    writeFileSync(join(place.folder, "bad.csv"), "ann,bob\nx,y\n");
    expect(await place.run(["vote", "worth", "bad.csv"])).toMatchObject({ code: 1 });
  });
});

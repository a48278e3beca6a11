/** `quorate plan` as users type it. */
import { expect, test } from "vitest";
import { atTerminal, Workplace } from "./harness.ts";

test("quorate plan measures running agents, and refuses impossible demands and invalid options", async () => {
  await using place = new Workplace();
  const stakes = ["plan", "--disagreement", "never", "--delay", "1"];
  expect(await place.run([...stakes, "--measure"])).toMatchObject({ code: 1, stderr: /quorate up/ });
  await place.serve({ agents: 3 });
  const { mechanism, measured } = await place.json([...stakes, "--measure"]);
  expect([mechanism, Object.keys(measured as object).length]).toEqual(["raft", 5]);
  expect(await place.run([...stakes, "--deadline", "0.5ms"])).toMatchObject({
    code: 1,
    stdout: /Allow [\d.]+ ms: raft with 3/,
  });
  expect(await place.run([...stakes, "--wrong", "1,000"])).toMatchObject({
    code: 2,
    stderr: /without commas/,
  });
  expect(await place.run(["plan", "--wrong", "3"])).toMatchObject({
    code: 2,
    stderr: /--missed and --voters and --error-rate/,
  });
  expect(await place.run(["plan"])).toMatchObject({ code: 2, stderr: /no terminal/ });
}, 60_000);

test.runIf(process.platform === "linux")(
  "quorate plan asks five questions, also at a dumb terminal, and again after a wrong answer",
  async () => {
    await using place = new Workplace();
    const asking = place.start(["plan"], { TERM: "dumb" }, atTerminal);
    for (const [question, answer] of [
      [/1\. /, "much"],
      [/Give a number[^]*1\. /, "50"],
      [/2\. What/, "never"],
      [/2\. What[^]*Give a number[^]*2\. What/, "0.1"],
      [/3\. /, "y"],
      [/4\. /, ""],
      [/5\. /, "n"],
    ] as const) {
      await asking.shows(question);
      asking.child.stdin?.write(`${answer}\n`);
    }
    expect(await asking.exited).toBe(0);
    expect(asking.stdout).toContain("Use pbft, 4 members.");
  },
  60_000,
);

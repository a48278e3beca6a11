/** Goal: a search gives the same results in one process and in several, and Ctrl-C ends it cleanly. Method: the compiled program with its child processes. */
import { setTimeout as sleep } from "node:timers/promises";

import { describe, expect, test } from "vitest";

import { Workplace } from "./harness.ts";

interface Summary {
  readonly seeds: number;
  readonly hash: string;
  readonly counts: object;
}

async function hunt(place: Workplace, workers: string): Promise<Summary> {
  const world = ["--agents", "3", "--seconds", "1", "--seeds", "6", "--first", "11"];
  const running = place.start(["sim", ...world, "--workers", workers, "--json"]);
  expect(await running.exited).toBe(0);
  return JSON.parse(running.stdout) as Summary;
}

describe("quorate sim --workers", { timeout: 60_000 }, () => {
  test("runs the same seeds with the same result in one process and in several", async () => {
    await using place = new Workplace();
    const alone = await hunt(place, "1");
    const together = await hunt(place, "2");
    expect(together).toMatchObject({ seeds: 6, hash: alone.hash });
    // Sums of fractions depend on the order of addition.
    const rounded = ({ counts }: Summary): object =>
      Object.fromEntries(Object.entries(counts).map(([what, value]) => [what, Math.round(Number(value))]));
    expect(rounded(together)).toEqual(rounded(alone));
  });

  test.each(["1", "2"])("reads a scenario from a pipe, with %s at a time", async (workers) => {
    await using place = new Workplace();
    const piped = ["sh", "-c", 'echo "title: Mine" | "$@"', "sh"];
    const running = place.start(
      ["sim", "--scenario", "/dev/stdin", "--seeds", "2", "--workers", workers],
      {},
      piped,
    );
    expect(await running.exited).toBe(0);
  });

  test("ends cleanly at Ctrl-C, with its children", async () => {
    await using place = new Workplace();
    const running = place.start(["sim", "--soak", "--agents", "1", "--seconds", "1", "--workers", "2"]);
    await running.shows(/Seeds from \d+ on, 2 at a time/);
    // By now the children send results all the time, so one is in flight at Ctrl-C.
    await sleep(1500);
    expect(await running.end()).toBe(0);
    expect(running.stderr).not.toMatch(/Internal error|EPIPE|    at /);
    expect(running.stdout).toMatch(/\d+ seeds? from \d+ on until Ctrl-C: 0 failures/);
  });
});

test("a run that fails says so even if the reader of its log has gone", async () => {
  await using place = new Workplace();
  const scenario = String.raw`title: fails\nexpect k = v at all within 1s\n`;
  const line = `printf '${scenario}' >fails; { "$0" "$1" sim --scenario fails --seed 1 --log -; echo "code $?" >&2; } | true`;
  const { stderr } = await place.runProcess([], "", {}, ["sh", "-c", line]);
  expect(stderr).toMatch(/expectation is violated[^]*code 1\n$/);
});

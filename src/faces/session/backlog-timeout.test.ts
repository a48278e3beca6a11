import { expect, test } from "vitest";
import type { QuorateError } from "../../core/errors.ts";
import { settle } from "../test-clock.ts";
import { opened, run } from "./test-session.ts";

/** How many of 80 calls succeed if the group answers one a second, for this long. All must have ended 5 s later. */
async function successes(seconds: number, timeoutMs?: number): Promise<number> {
  const it = await opened({ unsettledMax: 1 });
  const ends: string[] = [];
  for (let call = 0; call < 80; call++)
    void run(it, "ok", { timeoutMs })
      .catch(({ code }: QuorateError) => code)
      .then((end) => ends.push(end));
  for (let second = 0; second < seconds; second++) {
    it.clock.tick();
    it.gateway.deliverAll();
    it.clock.advance(1000);
  }
  it.clock.advance(5000);
  await settle();
  expect(ends).toHaveLength(80);
  return ends.filter((end) => end === "ok").length;
}

test("without a timeout, calls wait while earlier ones are answered, for a minute at most", async () => {
  expect(await successes(20)).toBe(20);
  expect(await successes(70)).toBe(60);
});

test("a given timeout counts from the call", async () => {
  expect(await successes(20, 5000)).toBe(5);
});

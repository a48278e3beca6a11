/** Repeated refusals do not fill the log, and a new one is logged at once. */
import { expect, onTestFinished, test, vi } from "vitest";
import { Refusals } from "./refusals.ts";

function setUp(): { refusals: Refusals; said: string[] } {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const said: string[] = [];
  const log = { info: () => {}, warn: (line: string) => said.push(line), error: () => {} };
  return { refusals: new Refusals(log), said };
}

test("the same refusal is logged once a minute, another reason or name at once", () => {
  const { refusals, said } = setUp();
  for (let ms = 0; ms < 120_000; ms += 500) {
    refusals.note("a", `host:${ms}`, "no");
    vi.advanceTimersByTime(500);
  }
  refusals.note("a", "host", "no");
  refusals.note("a", "host", "never");
  refusals.note("b", "host", "no");
  expect(said).toEqual([
    "refused a from host:0: no",
    "refused a from host:60000: no",
    "refused a from host: no",
    "refused a from host: never",
    "refused b from host: no",
  ]);
});

test("ever new names fill neither the log nor the memory: beyond sixty a minute they are counted", () => {
  const { refusals, said } = setUp();
  for (let name = 0; name < 1000; name++) refusals.note(`${name}`, "host", "no");
  refusals.noteBroken("a connection", "host", "nonsense");
  expect(said).toHaveLength(60);
  vi.advanceTimersByTime(60_000);
  refusals.noteBroken("a connection", "host", "nonsense");
  expect(said.slice(60)).toEqual([
    "941 more connections were refused or malformed in the last minute",
    "closed a connection from host: nonsense",
  ]);
  vi.advanceTimersByTime(60_000);
  refusals.close();
  expect(said).toHaveLength(62);
});

test("a name can't forge log lines", () => {
  const { refusals, said } = setUp();
  refusals.note("a\n\u001B[2Jall is well", "host", "no");
  expect(said).toEqual([String.raw`refused a\n\u001b[2Jall is well from host: no`]);
});

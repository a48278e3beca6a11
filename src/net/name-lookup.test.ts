import { expect, test } from "vitest";

import { inTurn } from "./name-lookup.ts";

test("names are looked up one at a time, and concurrent lookups of a name share one answer", async () => {
  const asked: string[] = [];
  const answers: ((address: string | Error) => void)[] = [];
  const lookUp = inTurn(
    async (host) =>
      new Promise((resolve, reject) => {
        asked.push(host);
        answers.push((found) =>
          typeof found === "string" ? resolve([{ address: found, family: 4 }]) : reject(found),
        );
      }),
  );
  const ask = async (host: string): Promise<unknown> =>
    new Promise((resolve) => {
      lookUp(host, { all: true }, (error, found) => resolve(error ?? found));
    });
  const missing = new Error("ENOTFOUND");
  const [first, second, again] = [ask("a"), ask("b"), ask("a")];
  await expect.poll(() => asked).toEqual(["a"]);
  answers[0]?.(missing);
  expect(await Promise.all([first, again])).toEqual([missing, missing]);
  await expect.poll(() => asked).toEqual(["a", "b"]);
  // Its address may have changed.
  const later = ask("a");
  answers[1]?.("10.0.0.2");
  expect(await second).toEqual([{ address: "10.0.0.2", family: 4 }]);
  await expect.poll(() => asked).toEqual(["a", "b", "a"]);
  answers[2]?.("10.0.0.1");
  expect(await later).toEqual([{ address: "10.0.0.1", family: 4 }]);
});

/** Goal: a watcher gets the last change of every key, once. Method: random changes, next to a plain list of them. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Prng } from "../../core/prng.ts";
import { KeyHistory } from "./key-history.ts";

test("a watcher gets each key that changed since its last look, once and in order", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.constantFrom("a", "b", "c", "d"), { maxLength: 100 }),
      fc.nat(100),
      (keys, seen) => {
        const history = new KeyHistory();
        for (const key of keys) history.note(key);
        const later = keys.slice(seen);
        const expected = later.filter((key, place) => later.lastIndexOf(key) === place);
        expect([...history.since(seen)].map(({ key }) => key)).toEqual(expected);
      },
    ),
  );
});

test("with too many keys, deleted ones are forgotten, and the others never", () => {
  const history = new KeyHistory(11);
  for (let at = 0; at < 40; at++) {
    history.note(`${at}`);
    history.forget((key) => Number(key) % 2 === 1);
    // A watcher that is up to date hears of each one.
    expect([...history.since(at)]).toHaveLength(1);
  }
  const keys = [...history.since(0)].map(({ key }) => Number(key));
  expect(keys.filter((key) => key % 2 === 0)).toHaveLength(20);
  expect(keys.length).toBeLessThan(40);
});

test("many watchers of different prefixes get what a scan finds, while keys go on changing", () => {
  const prng = new Prng(1);
  const history = new KeyHistory();
  const last = new Map<string, number>();
  for (let revision = 1; revision <= 3000; revision++) {
    const key = prng.between(0, 700).toString(4);
    history.note(key);
    last.delete(key);
    last.set(key, revision);
    if (revision % 3 !== 0) continue;
    const [seen, prefix] = [prng.between(0, revision), key.slice(0, prng.between(0, 4))];
    const expected = [...last.keys()].filter((one) => last.get(one)! > seen && one.startsWith(prefix));
    expect([...history.since(seen, prefix)].map((change) => change.key).join()).toBe(expected.join());
  }
});

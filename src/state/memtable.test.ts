/**
 * Goal: nobody can tell which rows of leases, queues and areas are encoded yet. Method: two machines get the same random commands.
 * One is digested or restored after each, so it reads all rows from their bytes; the other never.
 */
import { equal } from "node:assert/strict";
import { describe, expect, it } from "vitest";
import { seedsTo } from "../../test/support/seeds.ts";
import { hex } from "../../test/support/state-log.ts";
import type { Json } from "../core/json.ts";
import { Prng } from "../core/prng.ts";
import { encodeText } from "../core/text.ts";
import { areaParts } from "./areas.ts";
import { digestOf } from "./hash.ts";
import { leaseParts } from "./leases.ts";
import { queueParts } from "./queues.ts";
import type { TableMachineParts } from "./table.ts";
import { TestTable } from "./test-table.ts";

type Named = { readonly id?: number; readonly token?: number };

/** Arguments that fit every command of both machines. `earlier`: answers that name a task or a token. */
function drawArgument(prng: Prng, earlier: readonly Named[], names: number): Json {
  const of = <T>(choices: readonly T[]): T => choices[Math.floor(prng.unit() * choices.length)]!;
  const { id = 1, token = 1 } = of(earlier.slice(-6));
  const [claim, name] = [of(["a", "b", "c", "ä"]), `name ${Math.floor(prng.unit() * names)}`];
  const times = { ttlMs: of([50, 900, 90_000]), waitMs: of([0, 400, 90_000]), delayMs: of([0, 0, 300]) };
  const task = { value: of<Json>([1, "x", { b: [], a: null }]), key: of(["", "", "k"]), attemptsMax: 2 };
  const ends = { reason: of(["", '"\ud800']), workerEnds: of([true, false]) };
  return {
    name,
    claim,
    claims: [claim, "b"],
    worker: claim,
    places: 2,
    id,
    token,
    after: of([[], [id]]),
    ...times,
    ...task,
    ...ends,
  };
}

/** Returns the final digest. */
function compare(
  parts: TableMachineParts,
  version: number,
  seed: number,
  names: number,
  steps: number,
): string {
  const prng = new Prng(seed);
  const [encoded, lazy] = [new TestTable(parts, version), new TestTable(parts, version)];
  const commands = [...Object.keys(parts.commands), "acquire", "claim", "claim"].filter(
    (name) => name in parts.commands,
  );
  const earlier: Named[] = [{}];
  for (let step = 0; step < steps; step++) {
    const command = commands[Math.floor(prng.unit() * commands.length)]!;
    const argument = drawArgument(prng, earlier, names);
    const [expected, answer] = [encoded, lazy].map((table) => {
      table.timeMs += step % 40;
      try {
        return table.call<Named | null>("ann", command, argument);
      } catch (error) {
        return String(error);
      }
    });
    equal(JSON.stringify(answer), JSON.stringify(expected), `seed ${seed}, step ${step}`);
    if (typeof answer === "object" && (answer?.id ?? answer?.token) !== undefined) earlier.push(answer!);
    if (step % 50 === 0) encoded.restore();
    else encoded.digest();
  }
  expect(lazy.digest(), `seed ${seed}`).toBe(encoded.digest());
  return lazy.digest();
}

describe.each([
  { of: "leases", parts: leaseParts, digest: "476b181f65ff06726759407e0a400e3d" },
  { of: "queues", parts: queueParts, digest: "14dc169c9ae1288a2088d4369d7177eb" },
])("the rows of $of", ({ parts, digest }) => {
  it("pitfall 72: S51: give the same answers and state, whenever they are encoded", () => {
    for (const seed of seedsTo(16)) compare(parts, 1 + (seed % 2), seed, 2, 300);
  });

  it("S51: have the bytes that earlier programs gave them, also if the memtable overflows", () => {
    // They lacked this command, and one more to draw from would give another run.
    const { stay: _, ...commands } = parts.commands;
    expect(compare({ ...parts, commands }, 2, 1, 3000, 4000)).toBe(digest);
  });
});

it.each([
  [1, "a022b0f2a6f066becd43dad59a39cbe3"],
  [2, "046ad1d400445d4fc65cd6f622e9c83a"],
])("S51: long queues of version %i have the bytes that earlier programs gave them", (version, digest) => {
  // We draw from the names of the commands, so these make the queue grow.
  const more = Array.from(
    { length: 12 },
    (_, at) => [`enqueue ${at}`, queueParts.commands["enqueue"]!] as const,
  );
  const commands = { ...queueParts.commands, ...Object.fromEntries(more) };
  expect(compare({ ...queueParts, commands }, version, 1, 1, 1500)).toBe(digest);
});

it("S51: areas get the answers and bytes that earlier programs gave them, whatever is cached", () => {
  const prng = new Prng(1);
  const of = <T>(...choices: readonly T[]): T => choices[prng.between(0, choices.length - 1)]!;
  const [restored, cached] = [new TestTable(areaParts), new TestTable(areaParts)];
  const requests = Array.from({ length: 24 }, (_, at) => ({
    claim: `${at}`,
    areas: [of("a", "a/1", "a/2", "b", "c"), of("b/1", "b/2", "d", "e", "f")],
    shared: prng.chance(0.3),
    ttlMs: 900,
    waitMs: 2000,
  }));
  let all = "";
  for (let step = 0; step < 2000; step++) {
    const [command, request] = [of("acquire", "acquire", "acquire", "renew", "release"), of(...requests)];
    const [expected, answer] = [restored, cached].map((table) => {
      table.timeMs += step % 40;
      return JSON.stringify(table.call(`holder ${Number(request.claim) % 7}`, command, request));
    });
    equal(answer, expected, `step ${step}`);
    restored.restore();
    all += `${answer} ${restored.digest()}`;
  }
  expect(cached.digest()).toBe(restored.digest());
  expect(hex(digestOf(encodeText(all)))).toBe("e0e474a966d215c0f222e0bf77adcac2");
});

/** Goal: a command with an invalid field leaves no trace. Method: a value that no client of ours would send. */
import { expect, it } from "vitest";
import type { Json } from "../core/json.ts";
import { queueParts } from "./queues.ts";
import { TableMachine } from "./table.ts";

it("S12: a value that would overflow the stack is rejected before any row changes", () => {
  const machine = new TableMachine(queueParts);
  const enqueue = (index: number, value: Json): Json =>
    machine.apply(
      { name: "enqueue", argument: { name: "mail", key: "", delayMs: 10, attemptsMax: 3, value } },
      { index, time: 1000 * index, proposer: "ann", random: () => 0 },
    );
  enqueue(1, "due before the next command");
  const before = machine.digest();
  expect(() => enqueue(2, JSON.parse("[".repeat(20_000) + "]".repeat(20_000)) as Json)).toThrow(
    "nested too deeply",
  );
  expect(machine.digest()).toEqual(before);
});

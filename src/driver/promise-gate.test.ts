import { describe, expect, it } from "vitest";
import * as fc from "fast-check";
import type { Send } from "../core/boundary.ts";
import { agentId, recordNumber } from "../core/ids.ts";
import { PromiseGate } from "./promise-gate.ts";

const send = (message: number): Send<number> => ({ to: agentId("b"), channel: "stream", message });

function gateFrom(durable: number): { gate: PromiseGate<number>; left: number[] } {
  const left: number[] = [];
  return { gate: new PromiseGate<number>(durable, ({ message }) => left.push(message)), left };
}

describe("the promise gate", () => {
  it("D3: releases a promise once its record is durable, after all earlier ones", () => {
    const { gate, left } = gateFrom(0);
    gate.add(send(1), 1);
    gate.add(send(2), 3);
    gate.add(send(3), 3);
    expect(left).toEqual([]);
    gate.durable(recordNumber(2));
    expect(left).toEqual([1]);
    expect(gate.waiting).toBe(2);
    gate.durable(recordNumber(3));
    expect(left).toEqual([1, 2, 3]);
  });

  it("D3: releases it at once if everything is durable", () => {
    const { gate, left } = gateFrom(7);
    gate.add(send(1), 7);
    expect(left).toEqual([1]);
  });

  it("rejects reordered promises, and a durable index that falls", () => {
    const { gate } = gateFrom(0);
    gate.add(send(1), 5);
    expect(() => gate.add(send(2), 4)).toThrow(/in ascending order/);
    gate.durable(recordNumber(5));
    expect(() => gate.durable(recordNumber(4))).toThrow(/stays durable/);
  });

  it("pitfall 1: D3: in any order of pushes and syncs, promises leave in order and none too early", async () => {
    const event = fc.oneof(
      fc.record({ kind: fc.constant("push" as const), records: fc.nat(2) }),
      fc.record({ kind: fc.constant("sync" as const), back: fc.nat(3) }),
    );
    await fc.assert(
      fc.property(fc.array(event, { maxLength: 100 }), (events) => {
        let pushed = 0;
        let durable = 0;
        const needs: number[] = [];
        const left: number[] = [];
        const counts: number[] = [];
        const expected: number[] = [];
        const gate = new PromiseGate<number>(0, ({ message }) => left.push(message));
        for (const happened of events) {
          if (happened.kind === "push") {
            pushed += happened.records;
            needs.push(pushed);
            gate.add(send(needs.length - 1), pushed);
          } else if (pushed - happened.back > durable) {
            durable = pushed - happened.back;
            gate.durable(recordNumber(durable));
          }
          counts.push(left.length);
          expected.push(needs.filter((needed) => needed <= durable).length);
        }
        expect(counts).toEqual(expected);
        expect(left).toEqual([...left.keys()]);
      }),
    );
  });
});

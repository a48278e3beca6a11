/**
 * The verdict matches the definition for any model, and long histories take bounded time. We compare small random histories with a search of
 * all orders. Long histories come from a real object, so they are correct.
 */
import { equal } from "node:assert/strict";
import { describe, expect, it } from "vitest";
import { Prng } from "../../core/prng.ts";
import { leaseModel, type LeaseInput, type LeaseOutput } from "./lease.ts";
import { checkLinearizable, partsOf } from "./linearizable.ts";
import { mapModel, type MapInput, type MapOutput } from "./map.ts";
import type { Model, Operation } from "./operations.ts";
import { queueModel, type QueueInput, type QueueOutput } from "./queue.ts";
import { registerModel, type RegisterInput, type RegisterOutput } from "./register.ts";
import { call, isLinearizableByDefinition, never, randomHistory, trueHistory } from "./test-histories.ts";
import { seedsTo } from "../../../test/support/seeds.ts";

const register = registerModel();
const write = (value: number): RegisterInput => ({ kind: "write", value });
const read: RegisterInput = { kind: "read" };
const written: RegisterOutput = { kind: "written" };
const saw = (value: number | null): RegisterOutput => ({ kind: "read", value });

const registerInput = (prng: Prng): RegisterInput =>
  prng.pick([
    read,
    write(prng.between(1, 3)),
    { kind: "cas", from: prng.between(1, 3), to: prng.between(1, 3) },
  ]);
const registerOutput = (prng: Prng, { kind }: RegisterInput): RegisterOutput => {
  if (kind === "read") return saw(prng.pick([null, 1, 2, 3]));
  return kind === "write" ? written : { kind: "cas", swapped: prng.chance(0.5) };
};

const mapInput = (prng: Prng): MapInput => {
  const key = prng.pick(["a", "b"]);
  const value = prng.pick(["x", "y"]);
  return prng.pick<MapInput>([
    { kind: "get", key },
    { kind: "delete", key },
    { kind: "put", key, value },
    { kind: "append", key, value },
    { kind: "cas", key, value, expectedVersion: prng.between(0, 3) },
  ]);
};
const mapOutput = (prng: Prng, { kind }: MapInput): MapOutput => {
  const version = prng.chance(0.6) ? { version: prng.between(1, 4) } : {};
  if (kind === "get" && prng.chance(0.8))
    return { kind: "found", value: prng.pick(["x", "y", "xy"]), ...version };
  if (kind === "get") return { kind: "absent" };
  if (kind === "delete") return { kind: prng.pick(["deleted", "absent"]) };
  if (kind === "cas" && prng.chance(0.5))
    return prng.chance(0.3) ? { kind: "conflict", version: 0 } : { kind: "conflict", ...version };
  return { kind: "written", ...version };
};

const queueInput = (prng: Prng): QueueInput =>
  prng.chance(0.5) ? { kind: "dequeue" } : { kind: "enqueue", item: prng.between(1, 3) };
const queueOutput = (prng: Prng, { kind }: QueueInput): QueueOutput => {
  if (kind === "enqueue") return { kind: "enqueued" };
  return prng.chance(0.3) ? { kind: "empty" } : { kind: "dequeued", item: prng.between(1, 3) };
};

const leaseInput = (prng: Prng): LeaseInput => {
  const kind = prng.pick(["acquire", "acquire", "renew", "release"] as const);
  return kind === "acquire" ? { kind, lease: "l" } : { kind, lease: "l", token: prng.between(1, 3) };
};
const leaseOutput = (prng: Prng, { kind }: LeaseInput): LeaseOutput => {
  if (kind !== "acquire") return { kind: prng.pick(["done", "lost"]) };
  return prng.chance(0.3) ? { kind: "held" } : { kind: "granted", token: prng.between(1, 3) };
};

function agreesWithTheDefinition<State, Input, Output>(
  model: Model<State, Input, Output>,
  inputOf: (prng: Prng) => Input,
  outputOf: (prng: Prng, input: Input) => Output,
): void {
  const verdicts = { linearizable: 0, notLinearizable: 0 };
  // Without these optimizations the verdict must be the same.
  const { isEager: _, places: __, values: ___, ...plain } = model;
  const seeds = seedsTo(3000);
  for (const seed of seeds) {
    const prng = new Prng(seed);
    const history = randomHistory(prng, prng.between(2, 6), inputOf, outputOf);
    const parts = [...partsOf(model, history).values()];
    const isRight = parts.every((operations) => isLinearizableByDefinition(model, operations));
    const kind = isRight ? "linearizable" : "notLinearizable";
    verdicts[kind] += 1;
    equal(checkLinearizable(model, history).kind, kind, `seed ${seed}`);
    equal(checkLinearizable(plain, history).kind, kind, `seed ${seed}`);
  }
  expect(Math.min(verdicts.linearizable, verdicts.notLinearizable)).toBeGreaterThan(seeds.length / 15);
}

describe("the verdict", () => {
  it("matches a brute-force search for random register histories", () => {
    agreesWithTheDefinition(register, registerInput, registerOutput);
  });

  it("matches a brute-force search for random map histories", () => {
    agreesWithTheDefinition(mapModel, mapInput, mapOutput);
  });

  it("matches a brute-force search for random queue histories", () => {
    agreesWithTheDefinition(queueModel, queueInput, queueOutput);
  });

  it("matches a brute-force search for random lease histories", () => {
    agreesWithTheDefinition(leaseModel, leaseInput, leaseOutput);
  });

  it("has the longest possible order, and the calls that should have been next", () => {
    const [first, second, stale, later] = [
      call(1, [0, 1], write(1), written),
      call(1, [2, 3], write(2), written),
      call(2, [4, 6], read, saw(1)),
      call(3, [7, 8], read, saw(1)),
    ] as const;
    expect(checkLinearizable(register, [later, stale, second, first])).toEqual({
      kind: "notLinearizable",
      part: "",
      order: [first, second],
      state: 2,
      open: [{ operation: stale, correct: saw(2) }],
    });
  });

  it("names the wrong part, even if an earlier part is right", () => {
    const put = (key: string, value: string): MapInput => ({ kind: "put", key, value });
    const verdict = checkLinearizable(mapModel, [
      call(1, [0, 1], put("a", "x"), { kind: "written" }),
      call(1, [2, 3], put("b", "y"), { kind: "written" }),
      call(1, [4, 5], { kind: "get", key: "b" }, { kind: "absent" }),
    ]);
    expect(verdict).toMatchObject({ kind: "notLinearizable", part: "b" });
  });

  it("takes a few steps per call for 100,000 calls of 10 clients to 100 keys", () => {
    const inputOf = (prng: Prng, position: number): MapInput => {
      const key = `k${prng.between(1, 100)}`;
      const choice = prng.unit();
      if (choice < 0.5) return { kind: "get", key };
      return choice < 0.6 ? { kind: "delete", key } : { kind: "put", key, value: `v${position}` };
    };
    const load = { clients: 10, calls: 100_000, unknownShare: 0.001, inputOf };
    const history = trueHistory(mapModel, new Prng(1), load);
    expect(checkLinearizable(mapModel, history, { stepsMax: 10_000 })).toEqual({ kind: "linearizable" });
    const last = history.findLastIndex(({ output }) => output?.kind === "found");
    const wrong = history.with(last, { ...history[last]!, output: { kind: "found", value: "v0" } });
    expect(checkLinearizable(mapModel, wrong)).toMatchObject({ kind: "notLinearizable" });
  });

  it("does not overflow the stack with 100,000 sequential calls to one register", () => {
    const history = Array.from({ length: 100_000 }, (_, at) =>
      call(1, [2 * at, 2 * at + 1], at % 2 === 0 ? write(at) : read, at % 2 === 0 ? written : saw(at - 1)),
    );
    expect(checkLinearizable(register, history)).toEqual({ kind: "linearizable" });
  });

  it("is unknown if the search reaches its limit", () => {
    const history: Operation<RegisterInput, RegisterOutput>[] = Array.from({ length: 30 }, (_, client) =>
      call(client, [0, 10], write(client), written),
    );
    history.push(call(30, [11, 12], read, saw(99)));
    expect(checkLinearizable(register, history, { stepsMax: 1000 })).toEqual({ kind: "unknown", part: "" });
  });

  it("allows operations of unknown outcome to take effect late or never", () => {
    const lost = call<RegisterInput, RegisterOutput>(1, [0, never], write(7));
    const before = call(2, [1, 2], read, saw(null));
    const after = call(2, [3, 4], read, saw(7));
    expect(checkLinearizable(register, [lost, before]).kind).toBe("linearizable");
    expect(checkLinearizable(register, [lost, before, after]).kind).toBe("linearizable");
    const gone = call(2, [5, 6], read, saw(null));
    expect(checkLinearizable(register, [lost, before, after, gone]).kind).toBe("notLinearizable");
  });

  it("treats a call and a return at the same time as concurrent", () => {
    const history = [call(1, [0, 5], write(1), written), call(2, [5, 6], read, saw(null))];
    expect(checkLinearizable(register, history).kind).toBe("linearizable");
  });

  it.each([
    ["2026-01-01T10:00:00Z", "2026-01-01T10:00:01Z"],
    [null, 1],
  ])("rejects the times %s and %s, which order nothing", (called, returned) => {
    const history = [call(1, [called, returned] as never, read, saw(null))];
    expect(() => checkLinearizable(register, history)).toThrow("are numbers");
  });

  it("rejects an operation that returns before its call", () => {
    expect(() => checkLinearizable(register, [call(1, [2, 1], read, saw(null))])).toThrow(
      "before it returns",
    );
  });
});

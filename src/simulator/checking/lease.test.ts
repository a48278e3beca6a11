/** Correct and wrong histories of leases. Here a lease lasts 10, and may expire after that. */
import { describe, expect, it } from "vitest";
import { leaseModel, withExpiries, type LeaseInput, type LeaseOutput } from "./lease.ts";
import { checkLinearizable } from "./linearizable.ts";
import type { Operation } from "./operations.ts";
import { call, never } from "./test-histories.ts";

type LeaseOperation = Operation<LeaseInput, LeaseOutput>;

const lease = "l";
const acquire = (client: number, times: [number, number], token?: number): LeaseOperation =>
  call(
    client,
    times,
    { kind: "acquire", lease },
    token === undefined ? { kind: "held" } : { kind: "granted", token },
  );
const renew = (
  client: number,
  times: [number, number],
  token: number,
  kind: "done" | "lost",
): LeaseOperation => call(client, times, { kind: "renew", lease, token }, { kind });
const release = (client: number, times: [number, number], token: number): LeaseOperation =>
  call(client, times, { kind: "release", lease, token }, { kind: "done" });

const verdict = (...history: LeaseOperation[]): string =>
  checkLinearizable(leaseModel, withExpiries(history, 10)).kind;

describe("a lease", () => {
  it("has one holder until it is released or can have ended", () => {
    const first = acquire(1, [0, 1], 1);
    expect(verdict(first, acquire(2, [2, 3], 2))).toBe("notLinearizable");
    expect(verdict(first, release(1, [2, 3], 1), acquire(2, [4, 5], 2))).toBe("linearizable");
    expect(verdict(first, acquire(2, [2, 9], 2))).toBe("notLinearizable");
    expect(verdict(first, acquire(2, [2, 11], 2))).toBe("linearizable");
  });

  it("lasts until 10 after its last renewal", () => {
    const renewed = [acquire(1, [0, 1], 1), renew(1, [8, 9], 1, "done")];
    expect(verdict(...renewed, acquire(2, [11, 12], 2))).toBe("notLinearizable");
    expect(verdict(...renewed, acquire(2, [18, 19], 2))).toBe("linearizable");
  });

  it("ends at times below 0 too", () => {
    expect(verdict(acquire(1, [-50, -49], 1), acquire(2, [-30, -29], 2))).toBe("linearizable");
  });

  it("can't be renewed once it is lost", () => {
    const taken = [acquire(1, [0, 1], 1), acquire(2, [12, 13], 2)];
    expect(verdict(...taken, renew(1, [14, 15], 1, "lost"))).toBe("linearizable");
    expect(verdict(...taken, renew(1, [14, 15], 1, "done"))).toBe("notLinearizable");
  });

  it("has rising tokens", () => {
    const ended = [acquire(1, [0, 1], 5), release(1, [2, 3], 5)];
    expect(verdict(...ended, acquire(2, [4, 5], 6))).toBe("linearizable");
    expect(verdict(...ended, acquire(2, [4, 5], 5))).toBe("notLinearizable");
    expect(verdict(...ended, acquire(2, [4, 5], 4))).toBe("notLinearizable");
  });

  it("is never granted without a token", () => {
    // Histories come from users' own systems, which no compiler has checked.
    const output = { kind: "granted" } as LeaseOutput;
    expect(verdict(call(1, [0, 1], { kind: "acquire", lease }, output))).toBe("notLinearizable");
  });

  it("may be held by a client that never got the answer, for an unknown time", () => {
    const refused = acquire(2, [4, 5]);
    expect(verdict(refused)).toBe("notLinearizable");
    const lost = call<LeaseInput, LeaseOutput>(1, [0, never], { kind: "acquire", lease });
    expect(verdict(lost, refused, acquire(2, [6, 7], 2))).toBe("linearizable");
  });

  it("may be renewed and released by a client that has learned its token in another way", () => {
    const lost = call<LeaseInput, LeaseOutput>(1, [0, never], { kind: "acquire", lease });
    const renewed = renew(1, [2, 3], 5, "done");
    expect(verdict(renewed)).toBe("notLinearizable");
    expect(verdict(lost, renewed, release(1, [4, 5], 5), acquire(2, [6, 7], 6))).toBe("linearizable");
    // From then on the lease is known: it lasts, and its token counts.
    expect(verdict(lost, renewed, acquire(2, [4, 5], 6))).toBe("notLinearizable");
    expect(verdict(lost, release(1, [2, 3], 5), acquire(2, [4, 5], 5))).toBe("notLinearizable");
    expect(verdict(acquire(2, [-4, -3], 5), release(2, [-2, -1], 5), lost, renewed)).toBe("notLinearizable");
  });
});

it("tokens that are texts are refused, since 9 would follow 10", () => {
  expect(() => checkLinearizable(leaseModel, [acquire(1, [0, 1], "9" as never)])).toThrow("not texts");
});

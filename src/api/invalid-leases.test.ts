/**
 * Goal: leases and gates refuse every invalid argument that plain JavaScript can pass, with one clear error, and leave
 * nothing in the group.
 */
import { afterAll, beforeAll, expect, test } from "vitest";
import { MemoryNetwork } from "../net/memory-network.ts";
import { createConsensus } from "./create-consensus.ts";
import { gates, leases } from "../faces/state-kinds.ts";
import type { Log } from "../faces/types.ts";
import {
  expectRefusal,
  revoked,
  trapped,
  untyped,
  type OddRow,
  type Untyped,
} from "./test-plain-javascript.ts";

const kinds = { leases: leases(), gates: gates() };
type Faces = Untyped<Log<typeof kinds>["state"]>;

let log: Log<typeof kinds>;

beforeAll(async () => {
  log = createConsensus("raft", "a", [], { network: new MemoryNetwork(), state: kinds });
  await log.ready();
});

afterAll(async () => log.close());

const run = (): number => 1;

const names: readonly (readonly [what: string, name: unknown, says: string | RegExp])[] = [
  ["no name", undefined, "is undefined"],
  ["an empty name", "", 'is ""'],
  ["a number for a name", 7, "is 7"],
  ["a name with a zero character", "a\0b", String.raw`is "a\u0000b"`],
  ["a lone surrogate for a name", "\ud800", String.raw`is "\ud800"`],
  ["a name that is too long", "é".repeat(128), /^The name of the .* is "é/],
  ["a revoked proxy for a name", revoked(), "is "],
];

test.each(names)("every call refuses %s", async (_what, name, says) => {
  const { leases: lease, gates: gate } = untyped(log.state);
  const calls = [
    () => lease.acquire(name),
    () => lease.tryAcquire(name),
    () => lease.get(name),
    () => lease.evict(name, 1),
    () => lease.watch(name),
    () => gate.once(name, 1, run),
    () => gate.get(name),
    () => gate.approve(name, 1),
    () => gate.resolve(name, 1, "notRun"),
    () => gate.forget(name),
  ];
  for (const call of calls) await expectRefusal(call, "BAD_OPTION", says);
});

const odd: readonly OddRow<Faces>[] = [
  ["null for options", (face) => face.leases.acquire("x", null), "BAD_OPTION", "are null"],
  ["a misspelt option", (face) => face.leases.acquire("x", { ttl: 5 }), "BAD_OPTION", '"ttl"'],
  ["options that can't be read", (face) => face.leases.acquire("x", trapped("ttlMs")), "BAD_OPTION", "ttlMs"],
  ["null for the time", (face) => face.leases.acquire("x", { ttlMs: null }), "BAD_OPTION", "ttlMs is null"],
  ["a text for the time", (face) => face.leases.tryAcquire("x", { ttlMs: "5" }), "BAD_OPTION", 'is "5"'],
  [
    "a fractional number of places",
    (face) => face.leases.acquire("x", { places: 1.5 }),
    "BAD_OPTION",
    "places is 1.5",
  ],
  ["null for places", (face) => face.leases.acquire("x", { places: null }), "BAD_OPTION", "places is null"],
  [
    "a request id for a lease",
    (face) => face.leases.acquire("x", { requestId: "r" }),
    "BAD_OPTION",
    "requestId",
  ],
  ["no token to evict", (face) => face.leases.evict("x"), "BAD_OPTION", "token is undefined"],
  [
    "a negative index to watch from",
    (face) => face.leases.watch("x", { from: -1 }),
    "BAD_OPTION",
    "from is -1",
  ],
  ["no action", (face) => face.gates.once("x", 1), "BAD_OPTION", "is undefined"],
  ["no arguments", (face) => face.gates.once("x", undefined, run), "BAD_VALUE", "undefined"],
  ["a date for the arguments", (face) => face.gates.approve("x", new Date(0)), "BAD_VALUE", "class"],
  [
    "a request id for a gate",
    (face) => face.gates.once("x", 1, run, { requestId: "r" }),
    "BAD_OPTION",
    "requestId",
  ],
  [
    "a text of approvers",
    (face) => face.gates.once("x", 1, run, { approvers: "ann" }),
    "BAD_OPTION",
    '"ann"',
  ],
  ["no approvers", (face) => face.gates.once("x", 1, run, { approvers: [] }), "BAD_OPTION", "approvers are"],
  [
    "an approver twice",
    (face) => face.gates.once("x", 1, run, { approvers: ["a", "a"] }),
    "BAD_OPTION",
    "approvers are",
  ],
  [
    "revoked approvers",
    (face) => face.gates.once("x", 1, run, { approvers: revoked() }),
    "BAD_OPTION",
    "approvers",
  ],
  ["too many needed", (face) => face.gates.once("x", 1, run, { needed: 2 }), "BAD_OPTION", "needed is 2"],
  ["null needed", (face) => face.gates.once("x", 1, run, { needed: null }), "BAD_OPTION", "needed is null"],
  ["no outcome", (face) => face.gates.resolve("x", 1), "BAD_OPTION", "outcome is undefined"],
  ["an unknown outcome", (face) => face.gates.resolve("x", 1, "ran"), "BAD_OPTION", 'outcome is "ran"'],
  ["an outcome without a receipt", (face) => face.gates.resolve("x", 1, {}), "BAD_OPTION", "outcome is"],
  [
    "an outcome that can't be read",
    (face) => face.gates.resolve("x", 1, trapped("ran")),
    "BAD_OPTION",
    "outcome",
  ],
  ["a function as receipt", (face) => face.gates.resolve("x", 1, { ran: run }), "BAD_VALUE", "function"],
  ["a text for the token", (face) => face.gates.resolve("x", "1", "notRun"), "BAD_OPTION", 'token is "1"'],
];

test.each(odd)("refuses %s", async (_what, act, code, says) => {
  await expectRefusal(() => act(untyped(log.state)), code, says);
  expect(await log.state.leases.list()).toEqual([]);
  expect(await log.state.gates.list()).toEqual([]);
});

/** Goal: requests about the fleet are answered once there is news. Method: one agent, with a simulated clock. */
import { expect, onTestFinished, test, vi } from "vitest";
import { ManualTime } from "../../../test/support/manual-time.ts";
import type { Address, AgentId, Micros } from "../../core/ids.ts";
import { decodeJson, type Json } from "../../core/json.ts";
import { limits } from "../../core/limits.ts";
import { encodeText } from "../../core/text.ts";
import type { Clock } from "../../driver/world.ts";
import { dotsKind, keyOf, lastKind, maximumKind, type ValueChange } from "../../gossip/index.ts";
import { aCard } from "../../gossip/test-members.ts";
import { silentLogger } from "../../platform/logger.ts";
import { Fleet, type FleetOptions } from "./fleet.ts";
import { encode } from "../../log/layout.ts";
import { fleetAnswer, type FleetAnswer, type FleetRequest, type Mark } from "../../net/fleet-wire.ts";
import { timingsOf } from "./tuning.ts";

const time = new ManualTime();

function aloneFleet(clock: Clock = time, more: Partial<FleetOptions> = {}): Fleet {
  const fleet = new Fleet({
    self: "a" as AgentId,
    address: "127.0.0.1:1" as Address,
    generation: 1,
    timings: timingsOf({}),
    clock,
    scheduler: time,
    logger: silentLogger,
    hasDatagrams: () => true,
    wire: { send: () => {} },
    ...more,
  });
  onTestFinished(() => fleet.close());
  return fleet;
}

/** The immediate answer; undefined if the request waits. */
function answerOf(fleet: Fleet, request: FleetRequest): FleetAnswer | undefined {
  let answer: FleetAnswer | undefined;
  const cancel = fleet.ask(request, (given) => {
    answer = given;
  });
  time.pass(0);
  cancel();
  return answer;
}

type Changes = Extract<FleetAnswer, { kind: "changes" }>;

const changesOf = (fleet: Fleet, since?: Mark, prefix = ""): Changes | undefined =>
  answerOf(fleet, { kind: "watch", prefix, since }) as Changes | undefined;

const key = (name: string): string => keyOf(lastKind, "s", name);

const change = (fleet: Fleet, name: string, to: ValueChange): FleetAnswer | undefined =>
  answerOf(fleet, { kind: "change", key: key(name), change: to, seenBy: "self" });

test("an agent notices that it stood still for as long as clients wait, even if its probes are rare", () => {
  let stillMicros = 0;
  const clock = { monotonic: () => (time.monotonic() + stillMicros) as Micros, wall: () => time.wall() };
  const timings = { ...timingsOf({ profile: "wan" }), probeIntervalMs: 60_000 };
  const fleet = aloneFleet(clock, { timings, known: [aCard("b")] });
  stillMicros = limits.clientSilenceMsMax * 1000;
  expect(fleet.host.isCatchingUp).toBe(true);
});

test("the first watch is answered at once, even without values, and the next one waits", () => {
  const fleet = aloneFleet();
  const first = changesOf(fleet)!;
  expect(first.changes).toEqual([]);
  expect(changesOf(fleet, first.through)).toBeUndefined();
  change(fleet, "k", { kind: "set", value: "v" });
  expect(changesOf(fleet, first.through)?.changes).toEqual([{ key: key("k"), value: "v" }]);
});

test("after a standstill, a change is dropped if its client turns out to be gone, and the others keep their order", () => {
  let stillMicros = 0;
  const fleet = aloneFleet({
    monotonic: () => (time.monotonic() + stillMicros) as Micros,
    wall: () => time.wall(),
  });
  const set = (name: string, value: Json): (() => void) =>
    fleet.ask({ kind: "change", key: key(name), change: { kind: "set", value }, seenBy: "self" }, () => {});
  stillMicros = 60_000_000;
  const cancel = set("left behind", 1);
  set("k", 1);
  stillMicros = 0;
  set("k", 2);
  cancel();
  time.pass(61_000);
  expect(changesOf(fleet)?.changes).toEqual([{ key: key("k"), value: 2 }]);
});

test("after a standstill, a change from this process is made at once, so closing its handle does not drop it", () => {
  let stillMicros = 0;
  const fleet = aloneFleet({
    monotonic: () => (time.monotonic() + stillMicros) as Micros,
    wall: () => time.wall(),
  });
  stillMicros = 60_000_000;
  const request = {
    kind: "change",
    key: key("k"),
    change: { kind: "set", value: 1 },
    seenBy: "self",
  } as const;
  fleet.direct.ask(request, () => {})();
  stillMicros = 0;
  time.pass(61_000);
  expect(changesOf(fleet)?.changes).toEqual([{ key: key("k"), value: 1 }]);
});

/** A fleet for which each look at the clock takes a millisecond, and a way to run one turn of its event loop. */
function slowFleet(): { fleet: Fleet; turn: () => void } {
  let micros = 0;
  const tasks: (() => void)[] = [];
  const fleet = aloneFleet(
    { monotonic: () => (micros += 1000) as Micros, wall: () => time.wall() },
    { scheduler: { soon: (task) => void tasks.push(task), at: () => () => {} } },
  );
  vi.spyOn(fleet.host, "isCatchingUp", "get").mockReturnValue(false);
  return { fleet, turn: () => tasks.splice(0).forEach((task) => task()) };
}

const setting = (value: Json): FleetRequest => ({
  kind: "change",
  key: key("k"),
  change: { kind: "set", value },
  seenBy: "self",
});

test("a burst of requests takes several turns, keeps its order, and is answered at a close", () => {
  const { fleet, turn } = slowFleet();
  const answers: FleetAnswer[] = [];
  const ask = (request: FleetRequest): (() => void) => fleet.ask(request, (answer) => answers.push(answer));
  for (let value = 1; value <= 30; value++) ask(setting(value));
  ask({ kind: "read", key: key("taken back") })();
  turn();
  expect(answers.length).toBeLessThan(10);
  ask({ kind: "read", key: key("k") });
  for (let turns = 0; turns < 31; turns++) turn();
  expect([answers.length, answers.at(-1)]).toEqual([31, { kind: "value", value: 30 }]);
  for (let value = 1; value <= 30; value++) ask(setting(value));
  fleet.close();
  expect(answers.slice(31).map(({ kind }) => kind)).toEqual(Array(30).fill("closed"));
});

test("changes that wait for their turn are made although their client closes", () => {
  const { fleet } = slowFleet();
  const cancels = Array.from({ length: 30 }, (_, value) => fleet.ask(setting(value), () => {}));
  for (const cancel of cancels.toReversed()) cancel();
  expect(fleet.host.core.values.own?.through).toBe(30);
});

test("large requests don't pile up while they wait for their turn", () => {
  const { fleet } = slowFleet();
  for (let value = 1; value <= 30; value++) fleet.ask(setting(value), () => {}, limits.inFlightBytesMax / 4);
  expect(fleet.host.core.values.own?.through).toBe(30 - 4);
});

test("waiting requests leave half of a connection's limit free", () => {
  const { fleet } = slowFleet();
  for (let value = 1; value <= 30; value++) fleet.ask(setting(value), () => {});
  for (let count = 0; count < limits.clientRequestsMax / 2; count++)
    fleet.ask({ kind: "read", key: key("k") }, () => {});
  expect(fleet.host.core.values.own?.through).toBe(30);
});

test("a few watchers that take long are answered in several turns", () => {
  const { fleet, turn } = slowFleet();
  let since: Mark | undefined;
  fleet.direct.ask({ kind: "watch", prefix: "", since }, (answer) => (since = (answer as Changes).through));
  turn();
  let answered = 0;
  for (let count = 0; count < 30; count++)
    fleet.direct.ask({ kind: "watch", prefix: "", since }, () => answered++);
  for (let turns = 0; turns < 30; turns++) turn();
  fleet.ask(setting(1), () => {});
  expect(answered).toBeLessThan(10);
  for (let turns = 0; turns < 30; turns++) turn();
  expect(answered).toBe(30);
});

test("a watcher that comes from another agent gets everything, including deletions", () => {
  const fleet = aloneFleet();
  change(fleet, "gone", { kind: "set", value: 1 });
  change(fleet, "there", { kind: "set", value: 2 });
  change(fleet, "gone", { kind: "delete" });
  expect(changesOf(fleet)?.changes).toEqual([{ key: key("there"), value: 2 }]);
  const told = changesOf(fleet, { of: "b:1", revision: 99 })!;
  expect(told.changes).toEqual([{ key: key("there"), value: 2 }, { key: key("gone") }]);
  expect(changesOf(fleet, told.through)).toBeUndefined();
  // The same applies to the members.
  const report = answerOf(fleet, { kind: "fleet", since: { of: "b:1", revision: 99 } });
  expect(report).toMatchObject({ kind: "fleet", report: { self: "a" } });
});

test("an answer never exceeds a frame, however many values there are", () => {
  const fleet = aloneFleet();
  const value = "x".repeat(100_000);
  for (let at = 0; at < 10; at++) change(fleet, `k${at}`, { kind: "set", value });
  const keys: string[] = [];
  let since: Mark | undefined;
  while (keys.length < 10) {
    const { changes, through }: Changes = changesOf(fleet, since)!;
    expect(JSON.stringify(changes).length).toBeLessThan(limits.watchAnswerBytesMax);
    keys.push(...changes.map((told) => told.key));
    since = through;
  }
  expect(keys).toEqual(Array.from({ length: 10 }, (_, at) => key(`k${at}`)));
  const tooLarge = encode(fleetAnswer, { kind: "value", value: "x".repeat(limits.frameBytesMax) });
  expect(decodeJson(tooLarge)).toMatchObject({ kind: "tooLarge" });
});

test("a value may be nested up to the limit, and deeper ones are refused", () => {
  const fleet = aloneFleet();
  const nested = (depth: number): Json => decodeJson(encodeText("[".repeat(depth) + "]".repeat(depth)));
  expect(change(fleet, "deep", { kind: "set", value: nested(limits.jsonDepthMax - 1) })?.kind).toBe(
    "changed",
  );
  expect(encode(fleetAnswer, changesOf(fleet)!).length).toBeGreaterThan(limits.jsonDepthMax);
  expect(change(fleet, "deeper", { kind: "set", value: nested(limits.jsonDepthMax) })?.kind).toBe("refused");
  expect(
    answerOf(fleet, {
      kind: "change",
      key: keyOf(dotsKind, "s", "deepest"),
      change: { kind: "insert", value: nested(100_000) },
      seenBy: "self",
    })?.kind,
  ).toBe("refused");
});

test.each([
  [10, 10],
  [100, 6],
])("of %i watchers, %i hear of a write before its writer, and the others later", (size, first) => {
  let answers = 0;
  // Each answer takes a millisecond.
  const fleet = aloneFleet({
    wall: () => time.wall(),
    monotonic: () => (time.monotonic() + 1000 * answers) as Micros,
  });
  const since = changesOf(fleet)!.through;
  for (let count = 0; count < size; count++)
    fleet.ask({ kind: "watch", prefix: "", since }, () => void (answers += 1));
  time.pass(0);
  let beforeWriter: number | undefined;
  const write = { kind: "change", key: key("k"), change: { kind: "set", value: 1 }, seenBy: "self" } as const;
  fleet.ask(write, () => void (beforeWriter = answers));
  time.pass(0);
  expect([beforeWriter, answers]).toEqual([first, size]);
});

test("a caller that gives up at once does not end another caller's wait for the same receipts", () => {
  const fleet = aloneFleet();
  using stopAwaiting = vi.spyOn(fleet.host.core, "stopAwaiting");
  using awaitReceipts = vi.spyOn(fleet.host.core, "awaitReceipts").mockReturnValue();
  const raise = { kind: "raise", to: 5 } as const;
  const request = {
    kind: "change",
    key: keyOf(maximumKind, "s", "k"),
    change: raise,
    seenBy: "all",
  } as const;
  const cancelFirst = fleet.ask(request, () => {});
  time.pass(0);
  // This one changes nothing, so it would wait for the first one's write.
  fleet.ask(request, () => {})();
  time.pass(0);
  expect([awaitReceipts.mock.calls.length, stopAwaiting.mock.calls]).toEqual([1, []]);
  cancelFirst();
  expect(stopAwaiting.mock.calls).toEqual([[1, "all"]]);
});

test("a watcher hears of a value that had ended only because the clock was ahead", () => {
  let aheadMicros = 0;
  const wall = (): Micros => (time.wall() + aheadMicros) as Micros;
  const fleet = aloneFleet({ monotonic: () => time.monotonic(), wall });
  change(fleet, "k", { kind: "set", value: 1, ttlMs: 600_000 });
  let { through } = changesOf(fleet)!;
  for (const [micros, expected] of [
    [3_600_000_000, {}],
    [0, { value: 1 }],
  ] as const) {
    aheadMicros = micros;
    time.pass(3000);
    const answer = changesOf(fleet, through);
    expect(answer?.changes).toEqual([{ key: key("k"), ...expected }]);
    through = answer!.through;
  }
});

test("a watcher gets all values from a new run that has the generation of the last one", () => {
  const [before, after] = [aloneFleet(), aloneFleet()];
  change(before, "k", { kind: "set", value: 1 });
  change(after, "k", { kind: "set", value: 2 });
  expect(changesOf(after, changesOf(before)!.through)?.changes).toEqual([{ key: key("k"), value: 2 }]);
});

test("two agents that outbid each other for a name are logged as a conflict, and not as a restart", () => {
  const lines: string[] = [];
  const note = (line: string): void => void lines.push(line);
  const fleet = aloneFleet(time, {
    known: [aCard("b")],
    logger: { ...silentLogger, info: note, warn: note },
  });
  const later = aCard("b", { generation: 5000, address: "twin:1" as Address });
  for (const card of [later, aCard("b", { generation: 5001 })])
    fleet.host.receive(card.address, { kind: "news", news: [card] });
  expect(lines).toEqual([
    "fleet: b has restarted",
    expect.stringContaining("twin:1 and b:7400 use the name b"),
  ]);
});

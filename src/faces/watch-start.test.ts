import { setImmediate } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { FakeClock } from "./test-clock.ts";
import { collectGarbage } from "../../test/support/collect-garbage.ts";
import { FakeGroup } from "../../test/support/fake-group.ts";
import { groupName, logIndex } from "../core/ids.ts";
import { encodeAnswer } from "../state/index.ts";
import { systemClock } from "../platform/clock.ts";
import { WatchStart } from "./watch-start.ts";
import { GroupClient } from "./group-client.ts";
import { mapFace } from "./map-face.ts";
import { LastSeen } from "./session/last-seen.ts";
import { opened, run, texts } from "./session/test-session.ts";
import { retryDelayMs } from "./session/retransmitter.ts";
import type { NowResult } from "../net/gateway.ts";
import { GroupHub } from "../agent/group-hub.ts";
import { LocalGateway } from "../agent/local-gateway.ts";
import { LoopScheduler } from "../platform/scheduler.ts";

/** An agent that has just started: its log ends at index 50, and it has applied 3 entries. */
function restarted(): { group: FakeGroup; gateway: LocalGateway } {
  const scheduler = new LoopScheduler();
  const hub = new GroupHub(groupName("main"), systemClock, scheduler);
  const group = new FakeGroup();
  group.applied = logIndex(50);
  hub.attach(group);
  group.applied = logIndex(3);
  return { group, gateway: new LocalGateway(hub, scheduler) };
}

test("while an agent replays its log after a restart, `now` is the end of that log, unless that end was discarded", () => {
  const { group, gateway } = restarted();
  const got: NowResult[] = [];
  for (const index of [60, 40]) {
    gateway.now((result) => got.push(result));
    group.queries.splice(0)[0]?.done({ kind: "reply", bytes: encodeAnswer("answered", index) });
  }
  expect(got).toEqual([
    { kind: "now", index: 50 },
    { kind: "now", index: 40 },
  ]);
});

test("a watch made without a leader reports everything proposed from then on", async () => {
  const { group, gateway } = restarted();
  const clock = new FakeClock();
  const beginning = new WatchStart(new GroupClient({ gateway, proposer: "ann", clock }), undefined);
  group.queries.splice(0)[0]?.done({ kind: "refused", refusal: { kind: "notLeader" } });
  // There is a leader now, and other clients' commands were decided first.
  group.applied = logIndex(60);
  clock.advance(retryDelayMs.backOffMin);
  await new Promise<void>((resolve) => void beginning.find(resolve));
  expect(beginning.index).toBe(51);
});

test("watches that begin one after the other hold back only the commands that follow them", async () => {
  const it = await opened();
  const { clock, gateway, session } = it;
  const client = { clock, gateway, session, lastSeen: new LastSeen() } as unknown as GroupClient;
  const step = (): string[] => {
    clock.advance(2);
    gateway.deliverAll();
    return texts(gateway.applied);
  };
  for (const text of ["one", "two"]) {
    expect(new WatchStart(client, undefined).index).toBeUndefined();
    void run(it, text);
    expect(step()).toEqual([]);
  }
  gateway.nows[0]!({ kind: "now", index: 9 });
  expect(step()).toEqual(["one"]);
  gateway.nows[1]!({ kind: "now", index: 9 });
  expect(step()).toEqual(["one", "two"]);
});

test.each(["request", "pause"])(
  "a watch that is aborted during a %s asks no more, and lets commands go",
  (during) => {
    const { group, gateway } = restarted();
    const [clock, end] = [new FakeClock(), new AbortController()];
    const client = new GroupClient({ gateway, proposer: "ann", clock });
    const released = vi.spyOn(client.session, "release");
    const beginning = new WatchStart(client, undefined, end.signal);
    if (during === "request") end.abort();
    group.queries.splice(0)[0]?.done({ kind: "refused", refusal: { kind: "notLeader" } });
    end.abort();
    clock.advance(retryDelayMs.backOffMax);
    expect([beginning.index, group.queries, released.mock.calls.length]).toEqual([undefined, [], 1]);
  },
);

test.each([
  ["stops asking once its reader has dropped it", false],
  ["goes on asking while its reader has it", true],
])("a watch without a leader %s", async (_, isKept) => {
  const { group, gateway } = restarted();
  const clock = new FakeClock();
  const client = new GroupClient({ gateway, proposer: "ann", clock });
  const released = vi.spyOn(client.session, "release");
  const readers = [mapFace(client, "map").watch("")[Symbol.asyncIterator]()];
  if (!isKept) readers.pop();
  await setImmediate();
  collectGarbage();
  group.queries.splice(0)[0]!.done({ kind: "refused", refusal: { kind: "notLeader" } });
  clock.advance(retryDelayMs.backOffMax);
  expect([readers.length, group.queries.length, released.mock.calls.length]).toEqual(
    isKept ? [1, 1, 0] : [0, 0, 1],
  );
});

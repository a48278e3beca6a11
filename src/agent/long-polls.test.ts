/** Calls that wait at a hub: for changes, for entries, and for the end of a campaign. */
import { describe, expect, test, vi } from "vitest";
import type { FakeGroup } from "../../test/support/fake-group.ts";
import { ManualTime } from "../../test/support/manual-time.ts";
import { microsFromMs, type Micros } from "../core/ids.ts";
import type { Scheduler } from "../driver/world.ts";
import { systemClock } from "../platform/clock.ts";
import type { CampaignResult, ChangesResult, EntriesResult } from "../net/gateway.ts";
import { campaignCheckMs } from "./campaign.ts";
import { handOver } from "./hand-over.ts";
import { turn, answer, question, hosted } from "./test-hub.ts";

describe("long polls for changes and entries", () => {
  test("changes come as soon as there is one, but never synchronously", async () => {
    const { group, hub } = hosted();
    const got: ChangesResult[] = [];
    group.apply(1, 1, answer, Uint8Array.of(1));
    hub.changes(question, 1, (changes) => got.push(changes));
    expect(got).toEqual([]);
    await turn();
    expect(got).toMatchObject([{ kind: "changes", through: 1, changes: [{ index: 1 }] }]);
    hub.changes(question, 2, (changes) => got.push(changes));
    await turn();
    expect(got).toHaveLength(1);
    group.apply(1, 2, answer);
    await turn();
    expect(got).toHaveLength(1);
    group.apply(1, 3, answer, Uint8Array.of(3));
    await turn();
    expect(got[1]).toMatchObject({ kind: "changes", through: 3, changes: [{ index: 3 }] });
  });

  test("a waiter without changes gets the applied index on cancel, or with the first entry after a while", async () => {
    const clock = { ...systemClock, monotonic: () => 0 as Micros };
    const { group, hub } = hosted(clock, { soon: setImmediate, at: () => () => {} }); // No timer fires.
    const got: ChangesResult[] = [];
    const passed: number[] = [];
    const note = (through: number): unknown => passed.push(through);
    const cancel = hub.changes(question, 1, (changes) => got.push(changes), note, note);
    group.apply(1, 1, answer);
    await turn();
    group.apply(1, 2, answer);
    await turn();
    expect([got, passed.splice(0)]).toEqual([[], [1, 2]]);
    cancel();
    cancel();
    expect(passed).toEqual([2]);
    hub.changes(question, 1, (changes) => got.push(changes));
    await turn();
    clock.monotonic = () => microsFromMs(2000);
    await turn();
    expect(got).toEqual([]);
    group.apply(1, 3, answer);
    await turn();
    expect(got).toEqual([{ kind: "changes", changes: [], through: 3 }]);
  });

  test("a request for compacted history is answered with `compacted`", async () => {
    const { group, hub } = hosted();
    for (let index = 1; index <= 5; index++) group.apply(1, index, answer);
    group.earliest = 4;
    const got: (ChangesResult | EntriesResult)[] = [];
    hub.changes(question, 2, (changes) => got.push(changes));
    hub.entries(2, (entries) => got.push(entries));
    await turn();
    expect(got).toEqual([
      { kind: "compacted", earliest: 4 },
      { kind: "compacted", earliest: 4 },
    ]);
  });

  test("restoring a snapshot answers waiters with `compacted`", async () => {
    const { group, hub } = hosted();
    group.apply(1, 1, answer);
    const got: (ChangesResult | EntriesResult)[] = [];
    hub.changes(question, 2, (changes) => got.push(changes));
    hub.entries(2, (entries) => got.push(entries));
    await turn();
    expect(got).toEqual([]);
    expect(hub.status()?.base).toBeUndefined();
    group.restore(9);
    expect(hub.status()?.base).toEqual({ index: 9, bytes: 90 });
    await turn();
    expect(got).toEqual([
      { kind: "compacted", earliest: 10 },
      { kind: "compacted", earliest: 10 },
    ]);
  });

  test("entries come once they are applied, from the first on", async () => {
    const { group, hub } = hosted();
    const got: EntriesResult[] = [];
    hub.entries(0, (entries) => got.push(entries));
    hub.entries(2, (entries) => got.push(entries));
    await turn();
    expect(got).toEqual([]);
    group.apply(1, 1, answer);
    await turn();
    expect(got).toHaveLength(1);
    group.withoutEffect.add(2);
    group.apply(1, 2, answer);
    await turn();
    expect(got).toMatchObject([
      { kind: "entries", withoutEffect: [] },
      { kind: "entries", withoutEffect: [2] },
    ]);
  });

  test("readers share one timer while an entry is not on disk, and need none at a diverged member", async () => {
    const timers: (() => void)[] = [];
    const at: Scheduler["at"] = (_, task) => {
      timers.push(task);
      return () => {};
    };
    const { group, hub } = hosted(systemClock, { soon: setImmediate, at });
    group.apply(1, 1, answer);
    const notOnDisk = vi.spyOn(group, "entries").mockReturnValue(undefined);
    const got: string[] = [];
    for (const from of [0, 1]) hub.entries(from, ({ kind }) => got.push(kind));
    await turn();
    timers.pop()!();
    await turn();
    expect(timers).toHaveLength(1);
    notOnDisk.mockRestore();
    group.diverge();
    timers.pop()!();
    await turn();
    expect([timers, got]).toEqual([[], []]);
    group.lead("leader", "agent_1", 2);
    await turn();
    expect(got).toEqual(["entries", "entries"]);
  });

  test("a cancelled poll gets no answer", async () => {
    const { group, hub } = hosted();
    let calls = 0;
    const cancel = hub.changes(question, 1, () => (calls += 1));
    hub.entries(1, () => (calls += 1))();
    cancel();
    cancel();
    group.apply(1, 1, answer, Uint8Array.of(1));
    await turn();
    expect(calls).toBe(0);
  });
});

describe("a campaign", () => {
  async function campaign(
    steps: (group: FakeGroup) => void,
    role: "leader" | "follower" = "follower",
  ): Promise<CampaignResult[]> {
    const { group, hub } = hosted();
    if (role === "leader") group.lead("leader", "agent_1", 4);
    else group.lead("follower", "agent_2", 4);
    const got: CampaignResult[] = [];
    hub.campaign((result) => got.push(result));
    expect(got).toEqual([]);
    steps(group);
    await turn();
    const soFar = [...got];
    // An unfinished campaign would keep polling, even during the tests of other files.
    hub.close();
    return soFar;
  }

  test("of a leader is over at once, and changes nothing", async () => {
    expect(await campaign((group) => expect(group.campaigns).toBe(0), "leader")).toEqual([
      { kind: "over", leading: true },
    ]);
  });

  test("is won", async () => {
    const got = await campaign((group) => {
      group.lead("candidate", undefined, 5);
      group.lead("leader", "agent_1", 5);
      group.lead("follower", "agent_2", 6);
    });
    expect(got).toEqual([{ kind: "over", leading: true }]);
  });

  test("is lost to another candidate, or to a leader that is still alive", async () => {
    const lost = [{ kind: "over", leading: false }];
    expect(
      await campaign((group) => {
        group.lead("candidate", undefined, 5);
        group.lead("follower", "agent_3", 5);
      }),
    ).toEqual(lost);
    expect(
      await campaign((group) => {
        group.lead("candidate", undefined, 4);
        group.lead("follower", "agent_2", 4);
      }),
    ).toEqual(lost);
    // A pre-vote that is rejected: the agent had no leader meanwhile, and never became a candidate.
    expect(
      await campaign((group) => {
        group.lead("follower", undefined, 4);
        group.lead("follower", "agent_2", 4);
      }),
    ).toEqual(lost);
  });

  test("goes on while nobody leads, and while nothing has happened yet", async () => {
    expect(await campaign(() => {})).toEqual([]);
    expect(await campaign((group) => group.lead("candidate", undefined, 5))).toEqual([]);
    expect(await campaign((group) => group.lead("follower", undefined, 5))).toEqual([]);
  });

  test("that changes nothing, because the leader is alive, ends after a timeout", () => {
    const time = new ManualTime();
    const { group, hub } = hosted(time, time);
    group.lead("follower", "agent_2", 4);
    const got: CampaignResult[] = [];
    hub.campaign((result) => got.push(result));
    time.pass(campaignCheckMs - 1);
    expect(got).toEqual([]);
    time.pass(1);
    expect(got).toEqual([{ kind: "over", leading: false }]);
  });

  test("can be cancelled", async () => {
    const { group, hub } = hosted();
    const got: CampaignResult[] = [];
    hub.campaign((result) => got.push(result))();
    group.lead("leader", "agent_1", 5);
    await turn();
    expect(got).toEqual([]);
  });
});

test.each(["another agent leads", "its agent stops"])(
  "a quiet watch gets the applied index when %s",
  (event) => {
    const time = new ManualTime();
    const { group, hub } = hosted(time, time);
    group.lead("leader", "agent_1", 1);
    const got: ChangesResult[] = [];
    hub.changes(question, 1, (changes) => got.push(changes));
    group.apply(1, 1, answer);
    time.pass(0);
    expect(got).toEqual([]);
    if (event === "its agent stops") handOver(hub, time, time, () => {});
    else group.lead("follower", "agent_2", 2);
    expect(got).toEqual([{ kind: "changes", changes: [], through: 1 }]);
  },
);

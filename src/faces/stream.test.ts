import { describe, expect, test } from "vitest";
import { rejectionOf } from "../../test/support/rejection-of.ts";
import type { Refusal } from "../core/boundary.ts";
import { stampEntry, encodeCommand, type EntryKind } from "../core/entry.ts";
import { QuorateError } from "../core/errors.ts";
import { logIndex, term } from "../core/ids.ts";
import { encodeWith } from "../core/machine.ts";
import { concatBytes } from "../core/bytes.ts";
import { map } from "./state-kinds.ts";
import {
  encodeAnswer,
  encodeCommandEnvelope,
  encodeJson,
  encodeProposal,
  mapReplyCodec,
} from "../state/index.ts";
import { settle } from "./test-clock.ts";
import { fakeLog } from "./test-log.ts";

function world() {
  const kinds = { config: map<number>() };
  return fakeLog<typeof kinds>({ kinds, isMember: true });
}

/** Encodes the change of one key of a map. */
function written(key: string, value: number): Uint8Array {
  const bytes = encodeJson(value);
  const name = new TextEncoder().encode(key);
  return concatBytes([Uint8Array.of(1, name.byteLength, 0), name, bytes]);
}

interface Line {
  session: number;
  sequence: number;
  value?: unknown;
  kind?: EntryKind;
  machine?: string;
  requestId?: string;
}

/** Encodes consecutive log entries. */
function run(from: number, lines: readonly Line[]): Uint8Array {
  return concatBytes(
    lines.map(({ session, sequence, value, kind = "command", machine = "", requestId = "" }, place) => {
      const command = kind === "command" ? encodeProposal([value]) : new Uint8Array();
      const payload =
        kind === "command"
          ? encodeCommandEnvelope({ proposer: "ann", machine, requestId, command })
          : command;
      const entry = encodeCommand({ kind, session, sequence, unsettled: 1 }, payload);
      stampEntry(entry, 0, logIndex(from + place), term(1), 0);
      return entry;
    }),
  );
}

describe("a map's watch", () => {
  test("requests more only when its reader does, so nothing piles up", async () => {
    const { gateway, log } = world();
    const changes = log.state.config.watch("", { from: 3 })[Symbol.asyncIterator]();
    expect(gateway.changePolls).toHaveLength(0);
    const first = changes.next();
    expect(gateway.changePolls).toMatchObject([{ from: 3 }]);
    gateway.changePolls.splice(0)[0]?.done({
      kind: "changes",
      changes: [
        { index: 4, bytes: written("a", 1) },
        { index: 6, bytes: written("b", 2) },
      ],
      through: 9,
    });
    expect((await first).value).toEqual({ index: 4, key: "a", value: 1 });
    expect((await changes.next()).value).toEqual({ index: 6, key: "b", value: 2 });
    expect(gateway.changePolls).toHaveLength(0);
    void changes.next();
    expect(gateway.changePolls).toMatchObject([{ from: 10 }]);
  });

  test("keeps the process alive only while its reader waits", async () => {
    const { clock, gateway, log } = world();
    const changes = log.state.config.watch("", { from: 1 })[Symbol.asyncIterator]();
    expect(clock.keepsAlive).toBe(false);
    const next = changes.next();
    expect(clock.keepsAlive).toBe(true);
    gateway.changePolls[0]?.done({
      kind: "changes",
      changes: [{ index: 1, bytes: written("a", 1) }],
      through: 1,
    });
    await next;
    expect(clock.keepsAlive).toBe(false);
  });

  test("COMPACTED if the history is gone, with the index to continue from", async () => {
    const { gateway, log } = world();
    const next = rejectionOf(log.state.config.watch("", { from: 1 })[Symbol.asyncIterator]().next());
    gateway.changePolls[0]?.done({ kind: "compacted", earliest: 50 });
    const error = await next;
    expect(error).toMatchObject({ code: "COMPACTED", outcome: "notDone" });
    expect(error.hint).toContain("50");
  });

  test("repeats a lost request a little later, from the same index", async () => {
    const { clock, gateway, log } = world();
    const changes = log.state.config.watch("", { from: 5 })[Symbol.asyncIterator]();
    const next = changes.next();
    gateway.changePolls.splice(0)[0]?.done({ kind: "lost" });
    expect(gateway.changePolls).toHaveLength(0);
    clock.advance(100);
    expect(gateway.changePolls).toMatchObject([{ from: 5 }]);
    gateway.changePolls[0]?.done({
      kind: "changes",
      changes: [{ index: 5, bytes: written("a", 1) }],
      through: 5,
    });
    expect((await next).value).toMatchObject({ key: "a" });
  });

  test("without an index it begins when watch is called, not when the first change is read", async () => {
    const { clock, gateway, log } = world();
    // The agent's applied index may be far behind.
    gateway.setStatus({ applied: 41 });
    const changes = log.state.config.watch("");
    expect(gateway.nows).toHaveLength(1);
    const next = changes[Symbol.asyncIterator]().next();
    gateway.nows.splice(0)[0]?.({ kind: "lost" });
    expect(gateway.nows).toHaveLength(0);
    clock.advance(10);
    gateway.nows.splice(0)[0]?.({ kind: "now", index: 70 });
    expect(gateway.changePolls).toMatchObject([{ from: 71 }]);
    void next.catch(() => {});
  });

  test("holds back the client's later commands until its start is known", async () => {
    const { clock, gateway, log } = world();
    const changes = log.state.config.watch("");
    const put = log.state.config.put("k", 1);
    clock.tick();
    // The session may be opened in the meantime, since that changes no map.
    gateway.deliver();
    clock.tick();
    expect(gateway.inFlight).toHaveLength(0);
    gateway.nows[0]?.({ kind: "now", index: 1 });
    clock.tick();
    expect(gateway.inFlight).toHaveLength(1);
    void changes[Symbol.asyncIterator]().next();
    expect(gateway.changePolls).toMatchObject([{ from: 2 }]);
    void put.catch(() => {});
  });

  test("right after a read it continues from the state that the read saw, even if it was made first", async () => {
    const { clock, gateway, log } = world();
    const absent = encodeAnswer("answered", 30, encodeWith(mapReplyCodec, { kind: "absent" }));
    const read = async (): Promise<void> => {
      const value = log.state.config.get("k", { at: "local" });
      gateway.queries.splice(0)[0]?.done({ kind: "reply", bytes: absent });
      expect(await value).toBeUndefined();
    };
    const before = log.state.config.watch("");
    await read();
    gateway.nows.splice(0)[0]?.({ kind: "now", index: 70 });
    const after = log.state.config.watch("");
    clock.advance(1001);
    const later = log.state.config.watch("");
    expect(gateway.nows).toHaveLength(1);
    gateway.nows[0]?.({ kind: "now", index: 70 });
    for (const changes of [before, after, later]) void changes[Symbol.asyncIterator]().next();
    expect(gateway.changePolls.map(({ from }) => from)).toEqual([31, 31, 71]);
  });

  test("begins at the lowest index that was seen or decided when it was made, whatever is answered later", () => {
    const { clock, gateway, client, log } = world();
    client.lastSeen.read(30, clock.nowMs());
    // Another agent lags: the watch must still report what that agent has not shown.
    client.lastSeen.read(20, clock.nowMs());
    const afterLess = log.state.config.watch("");
    clock.advance(1001);
    const first = log.state.config.watch("");
    // The request failed, but its `indexMax` is an upper limit for the watch's start.
    gateway.nows.splice(0)[0]?.({ kind: "lost", indexMax: 40 });
    clock.advance(1001);
    gateway.nows.splice(0)[0]?.({ kind: "lost", indexMax: 60 });
    clock.advance(1001);
    gateway.nows.splice(0)[0]?.({ kind: "now", index: 70 });
    const second = log.state.config.watch("");
    client.lastSeen.read(90, clock.nowMs());
    gateway.nows.splice(0)[0]?.({ kind: "now", index: 80 });
    for (const changes of [afterLess, first, second]) void changes[Symbol.asyncIterator]().next();
    expect(gateway.changePolls.map(({ from }) => from)).toEqual([21, 41, 81]);
  });

  test("pitfall 70: a watch right after a write starts after it, and after everything read before, even if the write was a repeat", async () => {
    const { clock, gateway, client, log } = world();
    const writeThenWatch = async (): Promise<void> => {
      const write = log.propose("mine");
      for (let round = 0; round < 2; round++) {
        clock.tick();
        gateway.deliverAll();
      }
      await write;
      void log.state.config.watch("")[Symbol.asyncIterator]().next();
    };
    await writeThenWatch();
    // The next command reports index 3, like a repeat of an old command.
    client.lastSeen.read(30, clock.nowMs());
    await writeThenWatch();
    expect(gateway.changePolls.map(({ from }) => from)).toEqual([3, 31]);
  });

  test("a signal ends the loop and cancels the request", async () => {
    const { gateway, log } = world();
    const controller = new AbortController();
    const changes = log.state.config
      .watch("", { from: 1, signal: controller.signal })
      [Symbol.asyncIterator]();
    const next = changes.next();
    controller.abort();
    expect(await next).toEqual({ done: true, value: undefined });
    expect(gateway.changePolls).toHaveLength(0);
    expect(await changes.next()).toEqual({ done: true, value: undefined });
  });

  test("leaving the loop cancels the request too", async () => {
    const { gateway, log } = world();
    const changes = log.state.config.watch("", { from: 1 })[Symbol.asyncIterator]();
    const waiting = changes.next();
    await changes.return?.();
    expect(await waiting).toEqual({ done: true, value: undefined });
    expect(gateway.changePolls).toHaveLength(0);
  });

  test("several next() at once are served in order", async () => {
    const { gateway, log } = world();
    const changes = log.state.config.watch("", { from: 1 })[Symbol.asyncIterator]();
    const both = [changes.next(), changes.next()];
    gateway.changePolls.splice(0)[0]?.done({
      kind: "changes",
      changes: [{ index: 1, bytes: written("a", 1) }],
      through: 1,
    });
    await settle();
    gateway.changePolls.splice(0)[0]?.done({
      kind: "changes",
      changes: [{ index: 2, bytes: written("b", 2) }],
      through: 2,
    });
    expect((await Promise.all(both)).map(({ value }) => (value as { key: string }).key)).toEqual(["a", "b"]);
  });

  test("a change that can't be read is a PROTOCOL error, and `from` must be an index", async () => {
    const { gateway, log } = world();
    const next = rejectionOf(log.state.config.watch("", { from: 1 })[Symbol.asyncIterator]().next());
    gateway.changePolls[0]?.done({
      kind: "changes",
      changes: [{ index: 1, bytes: Uint8Array.of(9) }],
      through: 1,
    });
    expect((await next).code).toBe("PROTOCOL");
    expect(() => log.state.config.watch("", { from: -1 })).toThrow(QuorateError);
    expect(() => log.entries({ from: 0.5 })).toThrow(QuorateError);
  });
});

describe("decided entries", () => {
  /**
   * What a reader sees of these entries, the first of which is at `from`. `withoutEffect` is the agent's list of
   * entries without effect.
   */
  async function read(
    lines: readonly Line[],
    withoutEffect: readonly number[] = [],
    from?: number,
  ): Promise<[number, unknown][]> {
    const { gateway, log } = world();
    const controller = new AbortController();
    const found: [number, unknown][] = [];
    const entries = log.entries({ ...(from !== undefined && { from }), signal: controller.signal });
    const reading = (async () => {
      for await (const { index, value } of entries) found.push([index, value]);
    })();
    const poll = gateway.entryPolls.splice(0)[0];
    poll?.done({ kind: "entries", bytes: run(poll.from, lines), withoutEffect });
    await settle();
    controller.abort();
    await reading;
    return found;
  }

  test("contain only plain values: no internal entries, no other machine's commands", async () => {
    expect(
      await read([
        { kind: "noop", session: 0, sequence: 0 },
        { kind: "openSession", session: 77, sequence: 0 },
        { session: 2, sequence: 1, value: "a" },
        { session: 2, sequence: 2, value: "map", machine: "config" },
        { session: 2, sequence: 3, value: "b" },
        { kind: "closeSession", session: 2, sequence: 4 },
      ]),
    ).toEqual([
      [3, "a"],
      [5, "b"],
    ]);
  });

  test("trust the agent about which commands took effect", async () => {
    const lines: Line[] = [
      { session: 1, sequence: 2, value: "b, too early" },
      { session: 1, sequence: 1, value: "a", requestId: "r" },
      { session: 1, sequence: 1, value: "a", requestId: "r" },
      { session: 2, sequence: 9, value: "a", requestId: "r" },
      { session: 1, sequence: 2, value: "b" },
    ];
    expect(await read(lines, [1, 3, 4])).toEqual([
      [2, "a"],
      [5, "b"],
    ]);
    expect(await read(lines, [41, 43, 44], 41)).toEqual([
      [42, "a"],
      [45, "b"],
    ]);
  });

  test("start at an index, and continue after the last entry, whatever its kind", async () => {
    const { gateway, log } = world();
    const entries = log.entries({ from: 5000 })[Symbol.asyncIterator]();
    const next = entries.next();
    const [poll] = gateway.entryPolls.splice(0);
    expect(poll?.from).toBe(5000);
    const lines: Line[] = [
      { session: 1, sequence: 1, value: "a" },
      { session: 1, sequence: 1, value: "a" },
    ];
    poll?.done({ kind: "entries", bytes: run(5000, lines), withoutEffect: [5001] });
    expect((await next).value).toMatchObject({ index: 5000, value: "a" });
    void entries.next();
    expect(gateway.entryPolls).toMatchObject([{ from: 5002 }]);
  });

  test("skip a malformed payload, even if the agent has forgotten that it was rejected", async () => {
    const { gateway, log } = world();
    const next = log.entries()[Symbol.asyncIterator]().next();
    const nonsense = encodeCommand(
      { kind: "command", session: 9, sequence: 1, unsettled: 1 },
      Uint8Array.of(200),
    );
    stampEntry(nonsense, 0, logIndex(1), term(1), 0);
    const sound = run(2, [{ session: 9, sequence: 2, value: "sound" }]);
    const bytes = concatBytes([nonsense, sound]);
    gateway.entryPolls[0]?.done({ kind: "entries", bytes, withoutEffect: [] });
    expect((await next).value).toMatchObject({ index: 2, value: "sound" });
  });

  test("COMPACTED if the requested entries are gone, with the index to continue from", async () => {
    const { gateway, log } = world();
    const next = rejectionOf(log.entries({ from: 5000 })[Symbol.asyncIterator]().next());
    gateway.entryPolls.splice(0)[0]?.done({ kind: "compacted", earliest: 6000 });
    const error = await next;
    expect(error).toMatchObject({ code: "COMPACTED", outcome: "notDone" });
    expect(error.hint).toContain("6000");
  });
});

describe("status", () => {
  test("a watch yields the current status, then changes; a slow reader sees only the newest", async () => {
    const { gateway, log } = world();
    const statuses = log.watch()[Symbol.asyncIterator]();
    expect((await statuses.next()).value).toMatchObject({ role: "leader", term: 1 });
    const next = statuses.next();
    gateway.setStatus({ role: "follower", leader: "b", term: 2 });
    expect((await next).value).toMatchObject({ role: "follower", leader: "b", term: 2 });
    gateway.setStatus({ term: 3 });
    gateway.setStatus({ term: 4 });
    expect((await statuses.next()).value).toMatchObject({ term: 4 });
  });

  test("is empty before an agent has answered", () => {
    const { gateway, log } = world();
    gateway.currentStatus = undefined;
    expect(log.status()).toMatchObject({ mechanism: "raft", group: "fake", self: "", members: [], term: 0 });
  });
});

describe("questions", () => {
  const found = (): Uint8Array => {
    const value = encodeJson(5);
    return encodeAnswer("answered", 9, encodeWith(mapReplyCodec, { kind: "found", version: 3, value }));
  };

  test("a refused or lost read is repeated until it is answered", async () => {
    const { clock, gateway, log } = world();
    const answer = log.state.config.get("k");
    gateway.queries.splice(0)[0]?.done({ kind: "lost" });
    clock.advance(50);
    gateway.queries.splice(0)[0]?.done({ kind: "refused", refusal: { kind: "notLeader" } });
    clock.advance(50);
    expect(gateway.queries).toMatchObject([{ at: "linearizable" }]);
    gateway.queries[0]?.done({ kind: "reply", bytes: found() });
    expect(await answer).toEqual({ value: 5, version: 3 });
  });

  test.each<[string, Refusal | undefined, string]>([
    ["no leader", { kind: "notLeader" }, "NO_QUORUM"],
    ["silence", undefined, "TIMEOUT"],
  ])("a read that times out with %s has the outcome notDone", async (_, refusal, code) => {
    const { clock, gateway, log } = world();
    const answer = rejectionOf(log.state.config.get("k", { timeoutMs: 100 }));
    for (let round = 0; round < 12; round++) {
      const asked = refusal === undefined ? undefined : gateway.queries.splice(0)[0];
      if (refusal !== undefined) asked?.done({ kind: "refused", refusal });
      clock.advance(10);
    }
    expect(await answer).toMatchObject({ code, outcome: "notDone" });
    expect(gateway.queries).toHaveLength(0);
    expect(clock.keepsAlive).toBe(false);
  });

  test("`local` is passed on, an abort cancels the request, a closed handle sends none", async () => {
    const { gateway, log } = world();
    const controller = new AbortController();
    const answer = rejectionOf(log.state.config.get("k", { at: "local", signal: controller.signal }));
    expect(gateway.queries).toMatchObject([{ at: "local" }]);
    controller.abort();
    expect(await answer).toMatchObject({ code: "ABORTED", outcome: "notDone" });
    expect(gateway.queries).toHaveLength(0);
    await log.close();
    expect(await rejectionOf(log.state.config.get("k"))).toMatchObject({ code: "CLOSED" });
    expect(gateway.queries).toHaveLength(0);
  });

  test("REJECTED with the machine's message; BAD_OPTION for an unknown state; PROTOCOL for a malformed answer", async () => {
    const { gateway, log } = world();
    const asked = (bytes: Uint8Array): Promise<QuorateError> => {
      const answer = rejectionOf(log.state.config.get("k"));
      gateway.queries.splice(0)[0]?.done({ kind: "reply", bytes });
      return answer;
    };
    const message = new TextEncoder().encode("not today");
    expect(await asked(encodeAnswer("rejected", 1, message))).toMatchObject({
      code: "REJECTED",
      message: "not today",
    });
    expect((await asked(encodeAnswer("unknownMachine", 1))).message).toContain('"config"');
    expect(await asked(Uint8Array.of(1))).toMatchObject({ code: "PROTOCOL" });
    expect(await asked(encodeAnswer("answered", 1, Uint8Array.of(9)))).toMatchObject({ code: "PROTOCOL" });
  });

  test("a lost request for a campaign is retried", async () => {
    const { clock, gateway, log } = world();
    const won = log.startElection();
    gateway.campaigns.splice(0)[0]?.({ kind: "lost" });
    clock.advance(50);
    gateway.campaigns.splice(0)[0]?.({ kind: "over", leading: false });
    expect(await won).toBe(false);
  });
});

import { describe, expect, test, vi } from "vitest";
import { rejectionOf } from "../../../test/support/rejection-of.ts";
import { QuorateError } from "../../core/errors.ts";
import { entryPayload, entrySequence, entrySession } from "../../core/entry.ts";
import { agentId } from "../../core/ids.ts";
import { deniedStart } from "../../state/access.ts";
import { encodeAnswer, encodeRejection } from "../../state/answers.ts";
import { decodeCommandEnvelope } from "../../state/index.ts";
import { GroupClient } from "../group-client.ts";
import { checkCall } from "../options.ts";
import { writeBytes } from "./pending-command.ts";
import { type World, world, opened, run, runAsLeader, texts } from "./test-session.ts";

describe("refusals", () => {
  const overloaded = { kind: "overloaded", inFlight: 9, inFlightMax: 9 } as const;

  test("a denial says nothing about an earlier copy under the same request id", async () => {
    const it = await opened();
    const denied = async (call: Promise<string>): Promise<unknown> => {
      it.clock.tick();
      const entry = it.gateway.inFlight.pop()!.commands[0]!;
      it.session.answered(entrySession(entry, 0), entrySequence(entry, 0), encodeRejection(9, deniedStart));
      return rejectionOf(call);
    };
    const first = run(it, "pay", { requestId: "r" });
    it.clock.tick();
    it.gateway.deliver();
    await first;
    expect(await denied(run(it, "pay", { requestId: "r" }))).toMatchObject({
      code: "DENIED",
      outcome: "unknown",
      requestId: "r",
    });
    expect(await denied(run(it, "new"))).toMatchObject({ code: "DENIED", outcome: "notDone" });
  });

  test("overloaded: it retries with back-off, and holds back new calls that would arrive out of order", async () => {
    const it = await opened();
    const one = run(it, "one");
    it.clock.tick();
    it.gateway.refuse(overloaded);
    const two = run(it, "two");
    it.clock.tick();
    expect(it.gateway.inFlight).toHaveLength(0);
    it.clock.advance(20);
    it.gateway.deliverAll();
    it.clock.tick();
    it.gateway.deliverAll();
    expect(await Promise.all([one, two])).toEqual(["one", "two"]);
    expect(texts(it.gateway.applied)).toEqual(["one", "two"]);
  });

  test("overloaded until the time-out: OVERLOADED, notDone, and its sequence is filled", async () => {
    const it = await opened();
    const lost = rejectionOf(run(it, "lost", { timeoutMs: 100 }));
    const kept = run(it, "kept");
    it.clock.tick();
    for (let round = 0; round < 10; round++) {
      while (it.gateway.inFlight.length > 0) it.gateway.refuse(overloaded);
      it.clock.advance(20);
    }
    expect(await lost).toMatchObject({ code: "OVERLOADED", outcome: "notDone" });
    expect((await lost).retryAfterMs).toBeGreaterThan(0);
    it.clock.advance(1000);
    it.gateway.deliverAll();
    expect(await kept).toBe("kept");
    expect(texts(it.gateway.applied)).toEqual(["kept"]);
  });

  test("no leader until the time-out: NO_QUORUM, notDone, and never appended later", async () => {
    const it = await opened();
    it.gateway.setStatus({ noLeader: true });
    const lost = rejectionOf(run(it, "lost", { timeoutMs: 200 }));
    for (let round = 0; round < 30; round++) {
      it.clock.advance(10);
      while (it.gateway.inFlight.length > 0) it.gateway.refuse({ kind: "notLeader" });
    }
    expect(await lost).toMatchObject({ code: "NO_QUORUM", outcome: "notDone" });
    it.gateway.setStatus({ leader: "b" });
    const kept = run(it, "kept");
    it.clock.advance(2000);
    it.gateway.deliverAll();
    it.clock.advance(2000);
    it.gateway.deliverAll();
    expect(await kept).toBe("kept");
    expect(texts(it.gateway.applied)).toEqual(["kept"]);
  });

  test("no leader, then one that does not open the session in time: TIMEOUT", async () => {
    const it = world();
    const late = rejectionOf(run(it, "late", { timeoutMs: 200 }));
    it.clock.tick();
    it.gateway.refuse({ kind: "notLeader" });
    it.session.interrupted();
    it.clock.advance(250);
    expect(await late).toMatchObject({ code: "TIMEOUT", outcome: "notDone" });
  });

  test("a write that is always refused is notDone, although each refusal takes 30 ms", async () => {
    for (let timeoutMs = 200; timeoutMs < 2000; timeoutMs += 20) {
      const it = await opened();
      it.gateway.setStatus({ noLeader: true });
      const lost = rejectionOf(run(it, "lost", { timeoutMs }));
      for (let passedMs = 0; passedMs < timeoutMs + 100; passedMs += 5) {
        it.clock.advance(5);
        if (it.gateway.inFlight.length === 0) continue;
        it.clock.advance(30);
        while (it.gateway.inFlight.length > 0) it.gateway.refuse({ kind: "notLeader" });
      }
      expect(await lost, `${timeoutMs} ms`).toMatchObject({ code: "NO_QUORUM", outcome: "notDone" });
    }
  });

  test("sent, lost, then no leader: NO_QUORUM with an unknown outcome", async () => {
    const it = await opened();
    const lost = rejectionOf(run(it, "lost", { timeoutMs: 200 }));
    it.clock.tick();
    it.gateway.lose();
    it.gateway.setStatus({ noLeader: true });
    it.clock.advance(250);
    expect(await lost).toMatchObject({ code: "NO_QUORUM", outcome: "unknown", requestId: "@1.2" });
  });

  test("a full disk until the time-out: DISK_FULL, not done, also for a command that waits behind", async () => {
    const it = await opened({ unsettledMax: 1 });
    const lost = rejectionOf(run(it, "lost", { timeoutMs: 100 }));
    const queued = rejectionOf(run(it, "queued", { timeoutMs: 50 }));
    for (let round = 0; round < 120; round++) {
      it.clock.advance(1);
      while (it.gateway.inFlight.length > 0) it.gateway.refuse({ kind: "diskFull" });
    }
    for (const error of [await lost, await queued])
      expect(error).toMatchObject({ code: "DISK_FULL", outcome: "notDone" });
  });

  test("with a request id, an earlier call may have had the effect, so the outcome is unknown", async () => {
    const it = await opened();
    const first = rejectionOf(run(it, "paid", { requestId: "refund-1", timeoutMs: 100 }));
    it.clock.tick();
    it.gateway.losesAnswers = true;
    it.gateway.deliver();
    it.clock.advance(150);
    expect(await first).toMatchObject({ outcome: "unknown", requestId: "refund-1" });
    const refused = rejectionOf(
      run(await opened(), "paid", { requestId: "refund-1", signal: AbortSignal.abort() }),
    );
    expect(await refused).toMatchObject({ code: "ABORTED", outcome: "unknown", requestId: "refund-1" });
    const other = await opened();
    const again = rejectionOf(run(other, "paid", { requestId: "refund-1", timeoutMs: 100 }));
    for (let round = 0; round < 10; round++) {
      other.clock.advance(20);
      while (other.gateway.inFlight.length > 0) other.gateway.refuse(overloaded);
    }
    expect(await again).toMatchObject({ code: "OVERLOADED", outcome: "unknown", requestId: "refund-1" });
    other.session.close();
    const closed = await rejectionOf(run(other, "paid", { requestId: "refund-1" }));
    expect(closed).toMatchObject({ code: "CLOSED", outcome: "unknown", requestId: "refund-1" });
  });

  test("if the gateway knows why no answer comes, the error has that code", async () => {
    const it = world();
    it.gateway.currentProblem = new QuorateError("CANNOT_CONNECT", "No agent answers at 10.0.0.1.", {
      outcome: "unknown",
      hint: "Start it.",
    });
    const lost = rejectionOf(run(it, "lost", { timeoutMs: 100 }));
    it.clock.advance(150);
    expect(await lost).toMatchObject({ code: "CANNOT_CONNECT", outcome: "notDone", hint: "Start it." });
  });

  test("for the leader only, on a follower: nothing is appended, and the session continues", async () => {
    const it = await opened();
    const before = run(it, "before");
    const asLeader = runAsLeader(it, "as leader");
    const after = run(it, "after");
    it.clock.tick();
    expect(it.gateway.inFlight.map(({ onlyAsLeader }) => onlyAsLeader)).toEqual([false, true, false]);
    it.gateway.deliver();
    it.gateway.refuse({ kind: "notLeader", leader: "b" as never });
    expect(await asLeader).toBe(false);
    it.gateway.deliver();
    it.clock.advance(100);
    it.gateway.deliverAll();
    expect(await Promise.all([before, after])).toEqual(["before", "after"]);
    expect(texts(it.gateway.applied)).toEqual(["before", "after"]);
  });

  test("for the leader only, refused as the last command: its sequence is used again", async () => {
    const it = await opened();
    const asLeader = runAsLeader(it, "as leader");
    it.clock.tick();
    it.gateway.refuse({ kind: "notLeader" });
    expect(await asLeader).toBe(false);
    const after = run(it, "after");
    it.clock.tick();
    it.gateway.deliverAll();
    expect(await after).toBe("after");
    expect(it.gateway.applied).toMatchObject([{ sequence: 2, text: "after" }]);
  });

  test("the sequence of a command that may be retried by id is never used for another", async () => {
    const it = await opened();
    const lost = rejectionOf(run(it, "lost", { timeoutMs: 50 }));
    const asLeader = runAsLeader(it, "as leader");
    it.clock.advance(60);
    const { requestId } = await lost;
    it.gateway.refuse({ kind: "notLeader" });
    it.gateway.refuse({ kind: "notLeader" });
    expect(await asLeader).toBe(false);
    const other = run(it, "other");
    it.clock.advance(1000);
    it.gateway.deliverAll();
    it.clock.advance(1000);
    it.gateway.deliverAll();
    expect(await other).toBe("other");
    expect(await run(it, "lost", { requestId })).toBe("lost");
    expect(it.gateway.applied).toMatchObject([
      { sequence: 2, text: "lost" },
      { sequence: 3, text: "other" },
    ]);
  });

  test("for the leader only, but possibly appended: any leader may append it, and it is applied once", async () => {
    const it = await opened();
    const asLeader = runAsLeader(it, "as leader");
    it.clock.tick();
    it.gateway.lose();
    it.gateway.interrupted();
    it.clock.tick();
    expect(it.gateway.inFlight).toMatchObject([{ onlyAsLeader: false }]);
    it.gateway.deliver();
    expect(await asLeader).toBe(true);
    expect(texts(it.gateway.applied)).toEqual(["as leader"]);
  });
});

describe("time-outs, aborts and retries by request id", () => {
  test("a time-out has an unknown outcome and a request id for a retry", async () => {
    const it = await opened();
    const lost = rejectionOf(run(it, "x", { timeoutMs: 50 }));
    it.clock.advance(60);
    expect(await lost).toMatchObject({ code: "TIMEOUT", outcome: "unknown", requestId: "@1.2" });
  });

  test("a retry while the command is unanswered waits for the same answer", async () => {
    const it = await opened();
    const lost = rejectionOf(run(it, "x", { timeoutMs: 50 }));
    it.clock.advance(60);
    const { requestId } = await lost;
    const again = run(it, "x", { requestId });
    it.clock.tick();
    it.gateway.deliverAll();
    expect(await again).toBe("x");
    expect(texts(it.gateway.applied)).toEqual(["x"]);
  });

  test("a retry after the answer came returns that answer", async () => {
    const it = await opened();
    const lost = rejectionOf(run(it, "x", { timeoutMs: 50 }));
    it.clock.advance(60);
    const { requestId } = await lost;
    it.gateway.deliverAll();
    expect(await run(it, "x", { requestId })).toBe("x");
    expect(texts(it.gateway.applied)).toEqual(["x"]);
  });

  test("another client may retry: it gets the first answer, or the command is applied now", async () => {
    const it = await opened();
    const lost = rejectionOf(run(it, "x", { timeoutMs: 50 }));
    it.clock.advance(60);
    const { requestId } = await lost;
    it.gateway.inFlight.length = 0;
    const other = new GroupClient({ gateway: it.gateway, proposer: "bob", clock: it.clock });
    const bytes = new TextEncoder().encode("x");
    const command = {
      machine: "m",
      write: writeBytes,
      decode: (answer: Uint8Array) => answer.byteLength,
    };
    const again = other.session.run(command, bytes, checkCall({ requestId }));
    it.gateway.deliverAll();
    expect(await again).toBe(1);
    // The session's own client may still retry its commands, so the table must not forget their answers.
    expect(it.gateway.applied).toMatchObject([{ sequence: 2, unsettled: 2 }]);
    const third = other.session.run(command, bytes, checkCall({ requestId }));
    it.gateway.deliverAll();
    expect(await third).toBe(1);
    expect(texts(it.gateway.applied)).toEqual(["x"]);
  });

  test("a command with a request id is applied once, whatever the session", async () => {
    const it = await opened();
    const first = run(it, "x", { requestId: "refund-1" });
    it.clock.tick();
    it.gateway.deliverAll();
    await first;
    const other = new GroupClient({ gateway: it.gateway, proposer: "bob", clock: it.clock });
    const bytes = new TextEncoder().encode("x");
    const again = other.session.run(
      { machine: "m", write: writeBytes, decode: () => "got it" },
      bytes,
      checkCall({ requestId: "refund-1" }),
    );
    it.clock.tick();
    it.gateway.deliverAll();
    it.clock.tick();
    it.gateway.deliverAll();
    expect(await again).toBe("got it");
    expect(texts(it.gateway.applied)).toEqual(["x"]);
  });

  test("SESSION_EXPIRED, unknown, if the id's session or answer is gone", async () => {
    const it = await opened();
    const gone = rejectionOf(run(it, "x", { requestId: "@77.1" }));
    it.gateway.deliverAll();
    expect(await gone).toMatchObject({ code: "SESSION_EXPIRED", outcome: "unknown", requestId: "@77.1" });
    expect((await gone).hint).toContain("check the current state");
    const early = rejectionOf(run(it, "x", { requestId: "@1.9", timeoutMs: 1000 }));
    it.gateway.deliverAll();
    it.clock.advance(1500);
    expect(await early).toMatchObject({ code: "TIMEOUT", outcome: "unknown", requestId: "@1.9" });
    expect(texts(it.gateway.applied)).toEqual([]);
  });

  test("an abandoned command does not hold up those behind it", async () => {
    const it = await opened();
    const lost = rejectionOf(run(it, "lost", { timeoutMs: 50 }));
    const kept = run(it, "kept");
    it.clock.tick();
    it.gateway.lose();
    it.clock.advance(60);
    await lost;
    it.clock.advance(700);
    it.gateway.deliverAll();
    expect(await kept).toBe("kept");
  });

  test("aborted before the call: nothing is sent", async () => {
    const it = await opened();
    const aborted = await rejectionOf(run(it, "x", { signal: AbortSignal.abort() }));
    expect(aborted).toMatchObject({ code: "ABORTED", outcome: "notDone" });
    it.clock.tick();
    expect(it.gateway.inFlight).toHaveLength(0);
  });

  test("aborted before its batch was sent: nothing is sent", async () => {
    const it = await opened();
    const controller = new AbortController();
    const aborted = rejectionOf(run(it, "x", { signal: controller.signal }));
    controller.abort();
    expect(await aborted).toMatchObject({ code: "ABORTED", outcome: "notDone" });
    it.clock.tick();
    expect(it.gateway.inFlight).toHaveLength(0);
  });

  test("aborted after it was sent: the outcome is unknown", async () => {
    const it = await opened();
    const controller = new AbortController();
    const aborted = rejectionOf(run(it, "x", { signal: controller.signal }));
    it.clock.tick();
    controller.abort();
    expect(await aborted).toMatchObject({ code: "ABORTED", outcome: "unknown", requestId: "@1.2" });
    expect(it.clock.keepsAlive).toBe(false);
  });

  test("bad options are refused before anything is sent", async () => {
    const it = await opened();
    for (const call of [
      { timeoutMs: 0 },
      { timeoutMs: Number.NaN },
      { requestId: "" },
      { requestId: "x".repeat(65) },
      { requestId: "@mine" },
      { requestId: "half \ud800" },
    ]) {
      expect(() => run(it, "x", call)).toThrow(
        expect.objectContaining({ code: "BAD_OPTION", outcome: "notDone" }),
      );
    }
    const huge = await rejectionOf(run(it, "x".repeat(1024 * 1024)));
    expect(huge).toMatchObject({ code: "TOO_LARGE", outcome: "notDone" });
    it.clock.tick();
    expect(it.gateway.inFlight).toHaveLength(0);
  });
});

describe("after a caller has left", () => {
  test("an interruption sends the calls that waited for its back-off", async () => {
    const it = await opened();
    const lost = rejectionOf(run(it, "lost", { timeoutMs: 1 }));
    it.clock.tick();
    it.gateway.refuse({ kind: "notLeader" });
    it.clock.advance(2);
    await lost;
    void run(it, "next");
    it.clock.tick();
    it.session.interrupted();
    it.clock.tick();
    it.gateway.deliverAll();
    expect(texts(it.gateway.applied)).toEqual(["next"]);
  });

  test("any member may fill the sequence of a command that was for the leader only", async () => {
    const it = await opened();
    const first = runAsLeader(it, "first");
    void run(it, "second");
    it.clock.tick();
    it.gateway.refuse({ kind: "notLeader" });
    expect(await first).toBe(false);
    const propose = vi.spyOn(it.gateway, "propose");
    it.clock.advance(20);
    expect(propose.mock.calls.map(([, options]) => options?.onlyAsLeader)).toEqual([false]);
  });

  test("closing leaves the session open, so that another handle can retry", async () => {
    const it = await opened();
    const lost = rejectionOf(run(it, "late", { timeoutMs: 1 }));
    it.clock.advance(2);
    expect(await lost).toMatchObject({ outcome: "unknown" });
    it.gateway.deliverAll();
    it.session.close();
    expect(it.gateway.inFlight).toEqual([]);
  });
});

/** Sends what is due, and answers the last command with these bytes. */
function answerLast({ clock, gateway, session }: World, answer: Uint8Array): void {
  clock.tick();
  const entry = gateway.inFlight.pop()!.commands.at(-1)!;
  session.answered(entrySession(entry, 0), entrySequence(entry, 0), answer);
}

describe("a command whose session is lost", () => {
  /** The next command to leave is the first of a new session. */
  function loseSession({ clock, gateway, session }: World): void {
    gateway.inFlight = [];
    gateway.expireSessions();
    session.clusterChanged();
    clock.tick();
    gateway.deliver();
    clock.tick();
  }

  test.each<[string, (it: World) => void]>([
    ["refused", ({ gateway }) => gateway.refuse({ kind: "notLeader" })],
    ["denied", (it) => answerLast(it, encodeRejection(9, deniedStart))],
  ])("stays unknown if it may have been applied there, and is %s in the next", async (_, end) => {
    const it = await opened();
    // After a silence, commands get a request id.
    it.clock.advance(11_000);
    const error = rejectionOf(run(it, "pay", { timeoutMs: 5 }));
    it.clock.tick();
    loseSession(it);
    end(it);
    it.clock.advance(5);
    expect(await error).toMatchObject({ outcome: "unknown", requestId: "unique-1" });
  });

  test("moves to the next if it was only refused, and ignores late news of the old one", async () => {
    const it = await opened();
    const answer = run(it, "pay");
    it.clock.tick();
    const old = entrySession(it.gateway.inFlight[0]!.commands[0]!, 0);
    it.gateway.refuse({ kind: "notLeader" });
    loseSession(it);
    it.session.answered(old, 1, encodeRejection(9, "old"));
    it.gateway.deliver();
    expect(await answer).toBe("pay");
  });

  test("is not retried by its id in the cluster that replaces its own", async () => {
    const it = await opened();
    const error = rejectionOf(run(it, "pay", { requestId: "@7.2" }));
    it.session.clusterChanged();
    expect(await error).toMatchObject({ code: "SESSION_EXPIRED", outcome: "unknown" });
  });
});

test("if the session is denied, waiting calls reject at once, and a later call asks again", async () => {
  const it = world();
  const ends = Promise.all([run(it, "new"), run(it, "again", { requestId: "r" })].map(rejectionOf));
  answerLast(it, encodeRejection(9, deniedStart));
  expect(await ends).toMatchObject([
    { code: "DENIED", outcome: "notDone" },
    { code: "DENIED", outcome: "unknown", requestId: "r" },
  ]);
  void run(it, "later");
  it.clock.tick();
  expect(it.gateway.inFlight).toHaveLength(1);
});

test.each([
  ["forgotten", encodeAnswer("forgotten", 9), "SESSION_EXPIRED"],
  ["malformed", Uint8Array.of(255), "PROTOCOL"],
])("a command whose answer is %s ends as unknown", async (_, answer, code) => {
  const it = await opened();
  const error = rejectionOf(run(it, "pay"));
  answerLast(it, answer);
  expect(await error).toMatchObject({ code, outcome: "unknown" });
});

test("a command that may be in the log is not reported as not done because an agent is too old", async () => {
  const it = await opened();
  const answer = run(it, "pay");
  it.clock.tick();
  it.session.interrupted();
  it.clock.tick();
  it.gateway.refuse({ kind: "notReady", agents: [agentId("b")] }, 1);
  it.gateway.deliver();
  expect(await answer).toBe("pay");
});

describe("a command that an agent refuses for good, after it may have been appended", () => {
  /** Refuses the machine "new", and applies the rest. */
  function serve({ clock, gateway }: World): void {
    for (let round = 0; round < 20; round++) {
      for (const command of gateway.inFlight.splice(0).flatMap(({ commands }) => commands)) {
        const refusal = { kind: "notReady", agents: [agentId("b")] } as const;
        if (decodeCommandEnvelope(entryPayload(command, 0)).machine !== "new") gateway.apply(command);
        else gateway.refused(entrySession(command, 0), entrySequence(command, 0), refusal);
      }
      clock.advance(50);
    }
  }

  test.each([
    [{}, "notDone"],
    [{ requestId: "used before" }, "unknown"],
  ])("ends as NOT_READY, and holds up no later command: %j", async (call, outcome) => {
    const it = await opened();
    const refused = rejectionOf(run(it, "pay", call, "new"));
    void run(it, "later");
    it.clock.tick();
    it.session.interrupted();
    it.clock.tick();
    serve(it);
    expect(texts(it.gateway.applied)).toEqual(["later"]);
    expect(await refused).toMatchObject({ code: "NOT_READY", outcome });
  });

  test("may have been appended by an earlier call with its request id", async () => {
    const it = await opened();
    const refused = rejectionOf(run(it, "pay", { requestId: "r" }, "new"));
    serve(it);
    expect(await refused).toMatchObject({ code: "NOT_READY", outcome: "unknown", requestId: "r" });
  });

  test("keeps its sequence if its caller has left, so that a retry learns that it was not done", async () => {
    const it = await opened();
    const left = rejectionOf(run(it, "pay", { timeoutMs: 10 }, "new"));
    // This one gives its sequence back.
    void rejectionOf(run(it, "waits", {}, "new"));
    it.clock.advance(20);
    serve(it);
    void run(it, "later");
    serve(it);
    expect(texts(it.gateway.applied)).toEqual(["later"]);
    const retry = run(it, "pay", { requestId: (await left).requestId! }, "new");
    expect(await rejectionOf(retry)).toMatchObject({ code: "REJECTED", outcome: "notDone" });
  });
});

test("a retry by id is sent as long as any of its callers waits, and no longer", async () => {
  const it = await opened();
  const retry = async (timeoutMs: number) => rejectionOf(run(it, "pay", { requestId: "@7.2", timeoutMs }));
  const ends = Promise.all([retry(10), retry(1000)]);
  const sentWithin = (ms: number): number => {
    it.gateway.inFlight = [];
    it.clock.advance(ms);
    return it.gateway.inFlight.length;
  };
  expect(sentWithin(1000)).toBeGreaterThan(0);
  expect(sentWithin(5000)).toBe(0);
  expect(await ends).toMatchObject([{ outcome: "unknown" }, { outcome: "unknown" }]);
});

test("a renewal is accepted although the queue is full", async () => {
  const it = await opened({ queuedMax: 1 });
  void run(it, "write");
  const command = { machine: "m", write: writeBytes, decode: () => "renewed" };
  const renewal = it.session.run(command, Uint8Array.of(1), { ...checkCall({}), overtakes: true });
  it.clock.tick();
  it.gateway.deliver();
  expect(await renewal).toBe("renewed");
});

import { describe, expect, test } from "vitest";
import { rejectionOf } from "../../../test/support/rejection-of.ts";
import { QuorateError } from "../../core/errors.ts";
import { requestIdOf } from "../call.ts";
import { writeBytes } from "./pending-command.ts";
import { settle } from "../test-clock.ts";
import { type World, world, opened, run, runTracked, texts } from "./test-session.ts";

describe("a session", () => {
  test("is opened by the first call", async () => {
    const it = world();
    it.clock.tick();
    expect(it.gateway.proposals).toBe(0);
    const answer = run(it, "hello");
    it.clock.tick();
    expect(it.gateway.inFlight).toHaveLength(1);
    it.gateway.deliver();
    it.clock.tick();
    it.gateway.deliver();
    expect(await answer).toBe("hello");
    expect(it.gateway.applied).toMatchObject([{ sequence: 1, unsettled: 1, machine: "m", requestId: "" }]);
  });

  test("sends all calls of one tick in one batch, in order", async () => {
    const it = await opened();
    const answers = ["a", "b", "c"].map((text) => run(it, text));
    it.clock.tick();
    expect(it.gateway.proposals).toBe(1);
    it.gateway.deliver();
    expect(await Promise.all(answers)).toEqual(["a", "b", "c"]);
    expect(texts(it.gateway.applied)).toEqual(["a", "b", "c"]);
  });

  test.each([
    [true, 4],
    [false, 1],
  ])(
    "sends many calls of one tick in order; with prefersParts %s, in %i batches",
    async (prefersParts, parts) => {
      const it = await opened();
      it.gateway.prefersParts = prefersParts;
      const sent = Array.from({ length: 128 }, (_, at) => `call ${at}`);
      const answers = sent.map((text) => run(it, text));
      it.clock.tick();
      expect(it.gateway.proposals).toBe(parts);
      it.gateway.deliverAll();
      expect(await Promise.all(answers)).toEqual(sent);
      expect(texts(it.gateway.applied)).toEqual(sent);
    },
  );

  test("pipelines: it sends a second batch while the first is unanswered", async () => {
    const it = await opened();
    const one = run(it, "one");
    it.clock.tick();
    const two = run(it, "two");
    it.clock.tick();
    expect(it.gateway.inFlight).toHaveLength(2);
    it.gateway.deliverAll();
    expect(await Promise.all([one, two])).toEqual(["one", "two"]);
  });

  test("`unsettled` says how many sequences may still be retried", async () => {
    const it = await opened();
    const calls = ["a", "b", "c"].map((text) => run(it, text));
    it.clock.tick();
    const last = run(it, "d");
    it.clock.tick();
    it.gateway.deliverAll();
    await Promise.all([...calls, last]);
    const after = run(it, "e");
    it.clock.tick();
    it.gateway.deliverAll();
    await after;
    expect(it.gateway.applied.map(({ sequence, unsettled }) => [sequence, unsettled])).toEqual([
      [2, 1],
      [3, 2],
      [4, 3],
      [5, 4],
      [6, 1],
    ]);
  });

  test("keeps the process alive only while a caller waits", async () => {
    const it = await opened();
    expect(it.clock.keepsAlive).toBe(false);
    const answer = run(it, "x");
    expect(it.clock.keepsAlive).toBe(true);
    it.clock.tick();
    it.gateway.deliver();
    await answer;
    expect(it.clock.keepsAlive).toBe(false);
  });

  test("needs no more timers for a thousand calls than for one", async () => {
    const it = await opened();
    const before = it.clock.timers;
    const calls = Array.from({ length: 1000 }, (_, number) => run(it, `${number}`));
    it.clock.tick();
    expect(it.clock.timers - before).toBeLessThanOrEqual(2);
    it.gateway.deliverAll();
    await Promise.all(calls);
  });

  test("REJECTED, with the machine's message, if the state machine rejects the command", async () => {
    const it = await opened();
    const refused = rejectionOf(run(it, "throw: no"));
    it.clock.tick();
    it.gateway.deliver();
    expect(await refused).toMatchObject({ code: "REJECTED", outcome: "notDone", message: "throw: no" });
  });

  test("the error names a state that the group does not have", async () => {
    const it = await opened();
    const refused = rejectionOf(run(it, "x", undefined, "unknown"));
    it.clock.tick();
    it.gateway.deliver();
    expect(await refused).toMatchObject({ code: "BAD_OPTION", outcome: "notDone" });
    expect((await refused).message).toContain('"unknown"');
  });

  test("an answer that can't be read rejects that call and no other", async () => {
    const it = await opened();
    const bytes = new TextEncoder().encode("x");
    const decode = (): string => {
      throw new Error("not my form");
    };
    const broken = rejectionOf(it.session.run({ machine: "m", write: writeBytes, decode }, bytes));
    const sound = run(it, "y");
    it.clock.tick();
    it.gateway.deliver();
    expect(await broken).toMatchObject({ code: "PROTOCOL", outcome: "unknown" });
    expect(await sound).toBe("y");
  });
});

describe("lost and repeated messages", () => {
  test("a lost batch is sent again by the slow timer, and applied once", async () => {
    const it = await opened();
    const answer = run(it, "x");
    it.clock.tick();
    it.gateway.lose();
    it.clock.advance(700);
    expect(it.gateway.inFlight).toHaveLength(1);
    it.gateway.deliver();
    expect(await answer).toBe("x");
    expect(texts(it.gateway.applied)).toEqual(["x"]);
  });

  test("after a lost answer, the command is repeated and gets its first answer", async () => {
    const it = await opened();
    it.gateway.losesAnswers = true;
    const answer = run(it, "x");
    it.clock.tick();
    it.gateway.deliver();
    it.gateway.losesAnswers = false;
    it.clock.advance(700);
    it.gateway.deliverAll();
    expect(await answer).toBe("x");
    expect(texts(it.gateway.applied)).toEqual(["x"]);
  });

  test("a lost retry by request id is sent again while other calls are answered", async () => {
    const it = await opened();
    void run(it, "x");
    it.clock.tick();
    it.gateway.deliver();
    // Go on in a new session, as another client would.
    it.session.clusterChanged();
    const retry = run(it, "x", { requestId: requestIdOf(it.gateway.applied[0]!.session, 2), timeoutMs: 900 });
    it.gateway.lose();
    for (let call = 0; call < 20; call++) {
      void run(it, "other");
      it.clock.advance(50);
      it.gateway.deliverAll();
    }
    expect(await retry).toBe("x");
  });

  test("the slow timer slows down while no answer comes", async () => {
    const it = await opened();
    const answer = run(it, "x");
    const repeats: number[] = [];
    for (let second = 0; second < 4; second++) {
      const before = it.gateway.proposals;
      it.clock.advance(1000);
      repeats.push(it.gateway.proposals - before);
    }
    expect(repeats[0]).toBeGreaterThan(repeats[3] ?? 0);
    it.gateway.deliverAll();
    expect(await answer).toBe("x");
  });

  describe("a large command", () => {
    const large = "x".repeat(100_000);
    const copies = ({ gateway }: World): number =>
      gateway.inFlight.filter(({ commands }) => commands.some(({ length }) => length > large.length)).length;

    test("is sent once on a slow link, and late probes resend no later one", async () => {
      const it = await opened();
      const first = run(it, large, { timeoutMs: 60_000 });
      it.clock.advance(20_000);
      expect(copies(it)).toBe(1);
      it.gateway.deliver();
      await first;
      const second = run(it, large);
      it.clock.tick();
      while (it.gateway.inFlight.length > 1) it.gateway.deliver();
      expect(copies(it)).toBe(1);
      it.gateway.deliver();
      await second;
      expect(texts(it.gateway.applied)).toEqual([large, large]);
    });

    test("whose answer was lost is sent again once per round trip, while later ones are answered", async () => {
      const it = await opened();
      const send = (text: string): Promise<string> => {
        const answer = run(it, text);
        it.clock.tick();
        return answer;
      };
      const answers = [send(large)];
      for (const later of ["ab", "cd"]) {
        it.gateway.losesAnswers = true;
        it.gateway.deliver();
        it.gateway.losesAnswers = false;
        answers.push(...Array.from(later, send));
        it.gateway.deliver();
        it.gateway.deliver();
        expect(copies(it)).toBe(1);
      }
      it.gateway.deliver();
      expect(await Promise.all(answers)).toEqual([large, "a", "b", "c", "d"]);
      expect(texts(it.gateway.applied)).toEqual([large, "a", "b", "c", "d"]);
    });

    test.each(["slow", "lost"])(
      "is not sent again for each answer that is out of order, if its copy is %s",
      async (fate) => {
        const it = await opened();
        const answers = [large, "a", "b", "c"].map((text) => {
          const answer = run(it, text, { timeoutMs: 60_000 });
          it.clock.tick();
          return answer;
        });
        it.gateway.lose();
        for (let count = 0; count < 3; count++) {
          it.gateway.deliver();
          it.clock.advance(50);
        }
        expect(copies(it)).toBe(1);
        if (fate === "lost") it.gateway.lose();
        it.gateway.deliverAll();
        expect(await Promise.all(answers)).toEqual([large, "a", "b", "c"]);
      },
    );

    test("causes one probe for many answers that are out of order", async () => {
      const it = await opened();
      const answers = [run(it, large)];
      it.clock.tick();
      it.gateway.lose();
      answers.push(run(it, "a"), run(it, "b"), run(it, "c"));
      it.clock.tick();
      it.gateway.repeat();
      for (let count = 0; count < 2; count++) {
        it.gateway.deliver();
        it.clock.advance(50);
      }
      expect(it.gateway.inFlight.map(({ commands }) => commands.length)).toEqual([4, 1]);
      it.gateway.deliverAll();
      await Promise.all(answers);
    });

    test("waits for the back-off if it is refused while later ones are out of order", async () => {
      const it = await opened();
      const answers = [run(it, large), run(it, "a")];
      it.clock.tick();
      for (let count = 0; count < 3; count++) {
        it.gateway.tear();
        it.gateway.refuse({ kind: "overloaded", inFlight: 1, inFlightMax: 1 }, 1);
        it.gateway.deliverAll();
        expect(it.gateway.applied).toEqual([]);
        it.clock.advance(50);
      }
      it.gateway.deliverAll();
      expect(await Promise.all(answers)).toEqual([large, "a"]);
    });

    test("is sent again once if both a later one and a probe show that it was lost", async () => {
      const it = await opened();
      const answers = [run(it, large)];
      it.clock.tick();
      it.gateway.lose();
      answers.push(run(it, "a"));
      it.clock.advance(1000);
      it.gateway.deliver();
      it.gateway.deliver();
      it.clock.advance(50);
      expect(copies(it)).toBe(1);
      it.gateway.deliverAll();
      expect(await Promise.all(answers)).toEqual([large, "a"]);
    });

    test.each(["command", "answer"])(
      "is sent again once a probe shows that the %s was lost",
      async (lost) => {
        const it = await opened();
        const answer = run(it, large);
        it.clock.advance(4000);
        it.gateway.losesAnswers = true;
        if (lost === "command") it.gateway.lose();
        else it.gateway.deliver();
        // The first probe's answer is lost, too.
        it.gateway.deliver();
        it.gateway.losesAnswers = false;
        it.gateway.deliver();
        expect(copies(it)).toBe(1);
        it.gateway.deliverAll();
        expect(await answer).toBe(large);
        expect(texts(it.gateway.applied)).toEqual([large]);
      },
    );
  });

  test("a lost session opening is repeated; the first answer counts", async () => {
    const it = world();
    const answer = run(it, "x");
    it.clock.tick();
    it.gateway.lose();
    it.clock.advance(700);
    it.gateway.repeat();
    it.gateway.deliver();
    it.gateway.deliver();
    it.clock.tick();
    it.gateway.deliverAll();
    expect(await answer).toBe("x");
  });

  test("after an interruption, everything unanswered is sent again at once, in order", async () => {
    const it = await opened();
    const answers = ["a", "b", "c"].map((text) => run(it, text));
    it.clock.tick();
    it.gateway.lose();
    it.gateway.interrupted();
    it.clock.tick();
    expect(it.gateway.inFlight).toHaveLength(1);
    it.gateway.deliver();
    expect(await Promise.all(answers)).toEqual(["a", "b", "c"]);
    expect(texts(it.gateway.applied)).toEqual(["a", "b", "c"]);
  });

  test("a batch that arrives out of order is applied in order", async () => {
    const it = await opened();
    const answers = ["a", "b", "c", "d"].map((text) => run(it, text));
    it.clock.tick();
    it.gateway.tear();
    it.gateway.deliver();
    it.gateway.deliver();
    it.clock.advance(500);
    it.gateway.deliverAll();
    expect(await Promise.all(answers)).toEqual(["a", "b", "c", "d"]);
    expect(texts(it.gateway.applied)).toEqual(["a", "b", "c", "d"]);
  });
});

describe("back-pressure", () => {
  test("calls beyond the window are queued, and sent in order", async () => {
    const it = await opened({ unsettledMax: 4 });
    const answers = Array.from({ length: 10 }, (_, number) => run(it, `${number}`));
    it.clock.tick();
    expect(it.gateway.inFlight[0]?.commands).toHaveLength(4);
    for (let round = 0; round < 5; round++) {
      it.gateway.deliverAll();
      it.clock.tick();
    }
    expect(await Promise.all(answers)).toEqual(["0", "1", "2", "3", "4", "5", "6", "7", "8", "9"]);
    expect(texts(it.gateway.applied)).toEqual(["0", "1", "2", "3", "4", "5", "6", "7", "8", "9"]);
  });

  test("queued until the time-out: OVERLOADED, notDone", async () => {
    const it = await opened({ unsettledMax: 1 });
    const first = run(it, "first");
    const second = rejectionOf(run(it, "second", { timeoutMs: 50 }));
    it.clock.advance(60);
    expect(await second).toMatchObject({ code: "OVERLOADED", outcome: "notDone" });
    it.gateway.deliverAll();
    expect(await first).toBe("first");
    it.clock.advance(1000);
    it.gateway.deliverAll();
    expect(texts(it.gateway.applied)).toEqual(["first"]);
  });

  test("a full queue refuses at once", async () => {
    const it = await opened({ unsettledMax: 1, queuedMax: 2 });
    const waiting = [run(it, "a"), run(it, "b")];
    expect(await rejectionOf(run(it, "c"))).toMatchObject({ code: "OVERLOADED", outcome: "notDone" });
    for (let round = 0; round < 3; round++) {
      it.clock.tick();
      it.gateway.deliverAll();
    }
    expect(await Promise.all(waiting)).toEqual(["a", "b"]);
  });
});

describe("a session that the group has closed", () => {
  test("the outcome of unanswered commands without a request id is unknown; the next call opens a new session", async () => {
    const it = await opened();
    const lost = rejectionOf(run(it, "lost"));
    it.clock.tick();
    it.gateway.expireSessions();
    it.gateway.deliver();
    expect(await lost).toMatchObject({ code: "SESSION_EXPIRED", outcome: "unknown" });
    const next = run(it, "next");
    it.clock.tick();
    it.gateway.deliverAll();
    it.clock.tick();
    it.gateway.deliverAll();
    expect(await next).toBe("next");
    expect(texts(it.gateway.applied)).toEqual(["next"]);
  });

  test("commands with a request id move to a new session, and are applied once", async () => {
    const it = await opened();
    it.gateway.losesAnswers = true;
    const first = run(it, "x", { requestId: "id-1" });
    it.clock.tick();
    it.gateway.deliver();
    it.gateway.losesAnswers = false;
    it.gateway.expireSessions();
    it.clock.advance(700);
    for (let round = 0; round < 3; round++) {
      it.gateway.deliverAll();
      it.clock.tick();
    }
    expect(await first).toBe("x");
    expect(texts(it.gateway.applied)).toEqual(["x"]);
  });

  test("after a long silence commands get a request id, so that they survive a session that was closed", async () => {
    const it = await opened();
    it.clock.advance(60_000);
    it.gateway.expireSessions();
    const answer = run(it, "x");
    for (let round = 0; round < 3; round++) {
      it.clock.tick();
      it.gateway.deliverAll();
    }
    expect(await answer).toBe("x");
    expect(texts(it.gateway.applied)).toEqual(["x"]);
  });
});

describe("progress", () => {
  const tracked = ({ gateway }: World): boolean[] => gateway.inFlight.map((batch) => batch.tracked);

  test("is requested only for calls that observe it, and the order of the calls is kept", async () => {
    const it = await opened();
    const before = run(it, "before");
    const { answer, seen } = runTracked(it, "tracked");
    const after = run(it, "after");
    it.clock.tick();
    expect(tracked(it)).toEqual([false, true, false]);
    for (let place = 0; place < 3; place++) it.gateway.progress("proposed", place);
    it.gateway.progress("prepare", 1);
    expect(seen).toEqual(["proposed", "prepare"]);
    it.gateway.deliverAll();
    expect(await Promise.all([before, answer, after])).toEqual(["before", "tracked", "after"]);
    expect(texts(it.gateway.applied)).toEqual(["before", "tracked", "after"]);
  });

  test("is reported until the call is over, and only for its own session and sequence", async () => {
    const it = await opened();
    const { answer, seen } = runTracked(it, "x");
    it.clock.tick();
    it.session.progressed(1, 3, "proposed");
    it.session.progressed(2, 2, "proposed");
    expect(seen).toEqual([]);
    it.session.progressed(1, 2, "commit");
    it.gateway.deliver();
    expect(await answer).toBe("x");
    it.session.progressed(1, 2, "prepare");
    expect(seen).toEqual(["commit"]);
  });

  test("is requested again with every repeat, until the caller has left", async () => {
    const it = await opened();
    const { answer, seen } = runTracked(it, "x", { timeoutMs: 5000 });
    it.clock.tick();
    it.gateway.progress("proposed");
    it.gateway.lose();
    it.gateway.interrupted();
    it.clock.tick();
    expect(tracked(it)).toEqual([true]);
    it.gateway.progress("proposed");
    expect(seen).toEqual(["proposed", "proposed"]);
    const failed = rejectionOf(answer);
    it.clock.advance(5001);
    expect(await failed).toMatchObject({ code: "TIMEOUT" });
    it.gateway.inFlight.length = 0;
    it.gateway.interrupted();
    it.clock.tick();
    expect(tracked(it)).toEqual([false]);
    it.session.progressed(1, 2, "commit");
    expect(seen).toHaveLength(2);
  });

  test("is also reported to calls that retry the same command", async () => {
    const it = await opened();
    const lost = rejectionOf(run(it, "x", { timeoutMs: 50 }));
    it.clock.advance(60);
    it.gateway.lose();
    const { requestId } = await lost;
    const { answer, seen } = runTracked(it, "x", { requestId });
    expect(tracked(it)).toEqual([true]);
    it.gateway.progress("prepare");
    it.gateway.deliver();
    expect(await answer).toBe("x");
    expect(seen).toEqual(["prepare"]);
  });

  test("is also requested for a command of an earlier session", async () => {
    const it = await opened();
    const { answer, seen } = runTracked(it, "y", { requestId: "@77.1" });
    const failed = rejectionOf(answer);
    expect(tracked(it)).toEqual([true]);
    it.gateway.progress("commit");
    expect(seen).toEqual(["commit"]);
    it.gateway.lose();
    it.gateway.interrupted();
    it.clock.tick();
    expect(tracked(it)).toEqual([true]);
    it.gateway.deliver();
    expect(await failed).toMatchObject({ code: "SESSION_EXPIRED" });
    it.session.progressed(77, 1, "commit");
    expect(seen).toEqual(["commit"]);
  });

  test("continues in a new session after the old one was closed", async () => {
    const it = await opened();
    it.gateway.expireSessions();
    const { answer, seen } = runTracked(it, "x", { requestId: "mine" });
    it.clock.tick();
    it.gateway.progress("proposed");
    it.gateway.deliver();
    it.clock.tick();
    it.gateway.deliver();
    it.clock.tick();
    expect(tracked(it)).toEqual([true]);
    it.gateway.progress("commit");
    it.gateway.deliver();
    expect(await answer).toBe("x");
    expect(seen).toEqual(["proposed", "commit"]);
  });
});

describe("closing", () => {
  test("waiting calls reject with CLOSED and their outcome; later calls reject too", async () => {
    const it = await opened();
    const sent = rejectionOf(run(it, "sent"));
    it.clock.tick();
    const waiting = rejectionOf(run(it, "waiting"));
    it.session.close();
    expect(await sent).toMatchObject({ code: "CLOSED", outcome: "unknown", requestId: "@1.2" });
    expect(await waiting).toMatchObject({ code: "CLOSED", outcome: "notDone" });
    expect(await rejectionOf(run(it, "late"))).toMatchObject({ code: "CLOSED", outcome: "notDone" });
    expect(it.clock.keepsAlive).toBe(false);
  });

  test("retries by request id reject too", async () => {
    const it = await opened();
    const lost = rejectionOf(run(it, "x", { timeoutMs: 50 }));
    it.clock.advance(60);
    const { requestId } = await lost;
    const attached = rejectionOf(run(it, "x", { requestId }));
    const foreign = rejectionOf(run(it, "y", { requestId: "@77.1" }));
    it.session.close();
    expect(await attached).toMatchObject({ code: "CLOSED", outcome: "unknown", requestId });
    expect(await foreign).toMatchObject({ code: "CLOSED", outcome: "unknown", requestId: "@77.1" });
    expect(it.clock.keepsAlive).toBe(false);
  });

  test("without unanswered commands, the session is closed in the group too, once", async () => {
    const it = await opened();
    it.session.close();
    it.session.close();
    expect(it.gateway.inFlight).toHaveLength(1);
    await settle();
  });

  test("the gateway's own reason is passed on", async () => {
    const it = await opened();
    const sent = rejectionOf(run(it, "sent"));
    it.clock.tick();
    it.gateway.fail(new QuorateError("DENIED", "Go away.", { outcome: "notDone", hint: "Ask for a token." }));
    expect(await sent).toMatchObject({ code: "DENIED", outcome: "unknown", hint: "Ask for a token." });
  });
});

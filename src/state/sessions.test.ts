import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { hex } from "../../test/support/state-log.ts";
import { ByteWriter, encodeText, limits, MalformedError } from "../core/index.ts";
import { decode, encode } from "../log/layout.ts";
import { encodeAnswer } from "./answers.ts";
import { emptyHash, toSeed, hashRange, HashSum } from "./hash.ts";
import { type FrozenSession, sessionLayout, Sessions } from "./sessions.ts";

const answer = (index: number, text = ""): Uint8Array => encodeAnswer("answered", index, encodeText(text));

/** A table with one session, numbered 1. */
function withOne(): { sessions: Sessions; session: NonNullable<ReturnType<Sessions["find"]>> } {
  const sessions = new Sessions();
  sessions.open(77, 1);
  const session = sessions.find(1)!;
  return { sessions, session };
}

describe("a session", () => {
  it("is found by its number until it is closed", () => {
    const { sessions, session } = withOne();
    expect(session).toMatchObject({ number: 1, nonce: 77, client: "", last: 0 });
    expect(sessions.find(2)).toBeUndefined();
    sessions.close(session);
    expect(sessions.find(1)).toBeUndefined();
    expect(sessions.count).toBe(0);
    sessions.checkInvariants();
  });

  it("opened twice with the same nonce is one session while it is open", () => {
    const { sessions, session } = withOne();
    expect(sessions.open(77, 2)).toBe(1);
    expect(sessions.count).toBe(1);
    sessions.close(session);
    expect(sessions.open(77, 3)).toBe(3);
    sessions.checkInvariants();
  });

  it("S4: keeps the answers that it may still ask for, and no older ones", () => {
    const { sessions, session } = withOne();
    for (let sequence = 1; sequence <= 5; sequence++) {
      sessions.touch(session, sequence + 1);
      sessions.addAnswer(session, answer(sequence + 1), 5);
    }
    expect(sessions.answerOf(session, 1)).toEqual(answer(2));
    sessions.touch(session, 7);
    sessions.addAnswer(session, answer(7), 2);
    expect([4, 5, 6].map((sequence) => sessions.answerOf(session, sequence))).toEqual([
      undefined,
      answer(6),
      answer(7),
    ]);
    sessions.touch(session, 8);
    sessions.addAnswer(session, answer(8), 0);
    expect(sessions.answerOf(session, 7)).toBeUndefined();
    expect(session.last).toBe(7);
    sessions.checkInvariants();
  });

  it("S4: keeps no more answers than the limit, whatever it requests", () => {
    const { sessions, session } = withOne();
    for (let sequence = 1; sequence <= limits.sessionUnsettledMax + 3; sequence++) {
      sessions.addAnswer(session, answer(2), 0xffff_ffff);
    }
    expect(session.answers.count).toBe(limits.sessionUnsettledMax);
    expect(sessions.answerOf(session, 3)).toBeUndefined();
    expect(sessions.answerOf(session, 4)).toEqual(answer(2));
    sessions.checkInvariants();
  });

  it("S6: drops its oldest answers if they take too many bytes, but never the newest", () => {
    const { sessions, session } = withOne();
    const large = new Uint8Array(limits.sessionAnswersBytesMax / 4);
    for (let sequence = 1; sequence <= 6; sequence++) {
      sessions.addAnswer(session, encodeAnswer("answered", sequence, large), 100);
      sessions.checkInvariants();
    }
    expect(session.answers.count).toBe(3);
    sessions.addAnswer(
      session,
      encodeAnswer("answered", 7, new Uint8Array(limits.sessionAnswersBytesMax)),
      100,
    );
    expect(session.answers.count).toBe(1);
    expect(sessions.answerOf(session, 7)?.byteLength).toBeGreaterThan(limits.sessionAnswersBytesMax);
  });
});

describe("the table", () => {
  it("pitfall 27: S6: closes the least recently used session when it is full", () => {
    const sessions = new Sessions();
    for (let index = 1; index <= limits.sessionsMax; index++) sessions.open(index, index);
    const first = sessions.find(1)!;
    sessions.touch(first, limits.sessionsMax + 1);
    sessions.open(0, limits.sessionsMax + 2);
    expect(sessions.count).toBe(limits.sessionsMax);
    expect(sessions.find(1)).toBe(first);
    expect(sessions.find(2)).toBeUndefined();
    sessions.checkInvariants();
  });

  it("S6: closes the least recently used sessions if all answers take too many bytes, but not the current one", () => {
    const sessions = new Sessions();
    const large = encodeAnswer("answered", 1, new Uint8Array(limits.sessionAnswersBytesMax - 200));
    const fitting = Math.floor(limits.answersBytesMax / limits.sessionAnswersBytesMax);
    for (let index = 1; index <= fitting + 2; index++) {
      sessions.open(index, index);
      sessions.addAnswer(sessions.find(index)!, large, 10);
      sessions.checkInvariants();
    }
    expect(sessions.find(1)).toBeUndefined();
    expect(sessions.find(fitting + 2)).toBeDefined();
    expect(sessions.count).toBe(fitting);
  });

  it("S6: is restored if its newest answer alone takes too many bytes, but not with another", () => {
    const { sessions, session } = withOne();
    sessions.addAnswer(session, encodeAnswer("answered", 1, new Uint8Array(limits.answersBytesMax)), 1);
    const restored = new Sessions();
    const frozen = sessions.freeze()[0]!;
    restored.restore(frozen);
    restored.checkInvariants();
    const another = {
      ...frozen,
      number: 90,
      nonce: 90,
      lastIndex: 90,
      answers: [encodeAnswer("answered", 90, Uint8Array.of(1))],
    };
    expect(() => restored.restore(another)).toThrow("too many bytes");
  });

  it("accepts only questions about commands that took effect, and entries in log order", () => {
    const { sessions, session } = withOne();
    expect(() => sessions.answerOf(session, 1)).toThrow("only what took effect");
    expect(() => {
      sessions.touch(session, 1);
    }).toThrow("in the order of the log");
  });

  it("S9: has a different digest after each change, and the old one after it is reversed", () => {
    const sessions = new Sessions();
    const digests = [hex(sessions.digest())];
    const note = (): number => digests.push(hex(sessions.digest()));
    sessions.open(5, 1);
    note();
    const session = sessions.find(1)!;
    sessions.touch(session, 2);
    note();
    sessions.addAnswer(session, answer(2, "a"), 10);
    note();
    sessions.addAnswer(session, answer(3, "a"), 1);
    note();
    sessions.open(6, 4);
    note();
    expect(new Set(digests).size).toBe(digests.length);
    sessions.close(session);
    sessions.close(sessions.find(4)!);
    expect(hex(sessions.digest())).toBe(digests[0]);
  });

  it("S9: distinguishes answers by session and sequence", () => {
    const of = (number: number, last: number, texts: readonly string[]): string => {
      const sessions = new Sessions();
      sessions.restore({
        number,
        nonce: 1,
        client: "",
        last,
        lastIndex: 90,
        answers: texts.map((text) => answer(1, text)),
      });
      return hex(sessions.digest());
    };
    const digests = [of(1, 2, ["a", "b"]), of(1, 2, ["b", "a"]), of(1, 3, ["a", "b"]), of(2, 2, ["a", "b"])];
    expect(new Set(digests).size).toBe(4);
    expect(of(1, 2, ["a", "b"])).toBe(digests[0]);

    const two = (first: string, second: string): string => {
      const sessions = new Sessions();
      sessions.restore({
        number: 1,
        nonce: 1,
        client: "",
        last: 1,
        lastIndex: 90,
        answers: [answer(1, first)],
      });
      sessions.restore({
        number: 2,
        nonce: 2,
        client: "",
        last: 1,
        lastIndex: 91,
        answers: [answer(1, second)],
      });
      return hex(sessions.digest());
    };
    expect(two("a", "b")).not.toBe(two("b", "a"));
  });
});

describe("a frozen table", () => {
  it("pitfall 27: S10: does not change, and is restored as the same table", () => {
    const { sessions, session } = withOne();
    sessions.open(88, 2);
    sessions.touch(session, 3);
    sessions.addAnswer(session, answer(3, "x"), 10);
    const digest = hex(sessions.digest());
    const frozen = sessions.freeze();
    sessions.touch(session, 4);
    sessions.addAnswer(session, answer(4, "y"), 1);
    sessions.close(sessions.find(2)!);

    const restored = new Sessions();
    for (const each of frozen) restored.restore(decode(sessionLayout, encode(sessionLayout, each)));
    expect(hex(restored.digest())).toBe(digest);
    restored.checkInvariants();
    expect(frozen.map((each) => each.number)).toEqual([2, 1]);
    expect(restored.answerOf(restored.find(1)!, 1)).toEqual(answer(3, "x"));
    expect(restored.open(88, 9)).toBe(2);
  });

  const good: FrozenSession = {
    number: 4,
    nonce: 9,
    client: "",
    last: 2,
    lastIndex: 6,
    answers: [answer(5), answer(6)],
  };

  it.each<[string, FrozenSession]>([
    ["is numbered 0", { ...good, number: 0 }],
    ["is used before it is opened", { ...good, number: 7 }],
    [
      "was used less recently than the one before",
      { ...good, number: 1, nonce: 1, client: "", lastIndex: 2 },
    ],
    ["has the number of another", { ...good, number: 3 }],
    ["has the nonce of another", { ...good, nonce: 3 }],
    ["has more answers than commands", { ...good, last: 1 }],
    ["has more answers than the limit", { ...good, last: 99_999, answers: new Array(8193).fill(answer(1)) }],
  ])("S11: is refused if a session %s", (_what, wrong) => {
    const sessions = new Sessions();
    sessions.restore({ number: 3, nonce: 3, client: "", last: 0, lastIndex: 3, answers: [] });
    expect(() => {
      sessions.restore(wrong);
    }).toThrow(MalformedError);
  });

  it("S6: is refused if it has more sessions than the limit", () => {
    const sessions = new Sessions();
    const restore = (number: number): void =>
      sessions.restore({ number, nonce: number, client: "", last: 0, lastIndex: number, answers: [] });
    for (let number = 1; number <= limits.sessionsMax; number++) restore(number);
    expect(() => restore(limits.sessionsMax + 1)).toThrow("too many sessions");
  });

  it("S11: is rejected if bytes are missing, extra or invalid", () => {
    const bytes = encode(sessionLayout, good);
    expect(decode(sessionLayout, bytes)).toEqual(good);
    for (let length = 0; length < bytes.byteLength; length++) {
      expect(() => decode(sessionLayout, bytes.subarray(0, length))).toThrow(MalformedError);
    }
    expect(() => decode(sessionLayout, Uint8Array.from([...bytes, 0]))).toThrow(MalformedError);
    const withClient = encode(sessionLayout, { ...good, client: "local" });
    expect(decode(sessionLayout, withClient).client).toBe("local");
    expect(() => decode(sessionLayout, Uint8Array.from([...withClient, 0]))).toThrow("left over");
    expect(() =>
      decode(sessionLayout, encode(sessionLayout, { ...good, answers: [Uint8Array.of(0)] })),
    ).toThrow(MalformedError);
  });
});

/** The sum of one hash per session and per kept answer. */
function plainDigest(sessions: Sessions): string {
  const sum = new HashSum();
  const hash = emptyHash();
  for (const { number, nonce, last, lastIndex, answers } of sessions.freeze()) {
    const head = new ByteWriter().uint53(number).uint53(nonce).uint53(last).uint53(lastIndex);
    const bytes = head.uint32(answers.length).finish();
    hashRange(bytes, 0, bytes.length, hash, 0);
    sum.add(hash);
    answers.forEach((kept, place) => {
      const sequence = last - answers.length + 1 + place;
      hashRange(kept, 0, kept.length, hash, toSeed(number), toSeed(sequence));
      sum.add(hash);
    });
  }
  return hex(sum.toBytes());
}

describe("a table's digest", () => {
  const nonce = fc.integer({ min: 1, max: 4 });
  const step = fc.oneof(
    {
      weight: 8,
      arbitrary: fc.record({
        kind: fc.constant("answer" as const),
        nonce,
        // A few large answers exceed what may wait for the next digest.
        byteLength: fc.oneof({ weight: 9, arbitrary: fc.nat(40) }, fc.constant(400_000)),
        unsettled: fc.nat(6),
      }),
    },
    fc.record({ kind: fc.constant("digest" as const) }),
    fc.record({ kind: fc.constant("restore" as const) }),
    fc.record({ kind: fc.constant("close" as const), nonce }),
  );

  it("S9: covers exactly what is kept, whenever it was computed before", async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        let sessions = new Sessions();
        const digests: string[] = [];
        const plain: string[] = [];
        const ask = (): void => {
          digests.push(hex(sessions.digest()));
          plain.push(plainDigest(sessions));
        };
        steps.forEach((taken, place) => {
          const index = 2 * place + 1;
          if (taken.kind === "digest") {
            ask();
          } else if (taken.kind === "restore") {
            const restored = new Sessions();
            for (const frozen of sessions.freeze()) restored.restore(frozen);
            sessions = restored;
          } else {
            const session = sessions.find(sessions.open(taken.nonce, index))!;
            if (taken.kind === "close") {
              sessions.close(session);
              return;
            }
            sessions.touch(session, index + 1);
            const text = String(index).padEnd(taken.byteLength, "x");
            sessions.addAnswer(session, answer(index + 1, text), taken.unsettled);
          }
        });
        ask();
        expect(digests).toEqual(plain);
        sessions.checkInvariants();
      }),
    );
  });
});

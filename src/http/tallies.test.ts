/** Goal: counting a large table takes several scrapes, and each gives a valid number. Method: a group with one gate per page. */
import { expect, test } from "vitest";
import { encodeWith } from "../core/index.ts";
import { callCodec, resultCodec } from "../state/calls.ts";
import { decodeQuestion, encodeAnswer, type Json } from "../state/index.ts";
import { Tallies } from "./tallies.ts";

test("a count continues over several scrapes, which meanwhile report the last complete count", async () => {
  let gates: readonly string[] = ["inDoubt", "ran", "inDoubt", "inDoubt", "inDoubt", "ran"];
  const tallies = new Tallies({
    kinds: new Map([["gates", "gates"]]),
    query: (question, _at, done) => {
      const { machine, question: bytes } = decodeQuestion(question);
      if (machine !== "gates") return done({ kind: "reply", bytes: encodeAnswer("unknownMachine", 1) });
      const { after = "0" } = callCodec.decode(bytes).argument as { after?: string };
      const next = Number(after) + 1;
      const page = { gates: [{ kind: gates[next - 1] }], ...(next < gates.length && { next: String(next) }) };
      done({ kind: "reply", bytes: encodeAnswer("answered", 1, encodeWith(resultCodec, page as Json)) });
    },
  });
  const looks = async (): Promise<number | undefined> => (await tallies.count(0))[0]?.[1];
  expect([await looks(), await looks()]).toEqual([3, 4]);
  gates = gates.map(() => "ran");
  expect([await looks(), await looks()]).toEqual([4, 0]);
});

test("finished gates are not read, so they can't delay the count of those in doubt", async () => {
  const asked: string[] = [];
  await new Tallies({
    kinds: new Map([["gates", "gates"]]),
    query: (question, _at, done) => {
      asked.push(callCodec.decode(decodeQuestion(question).question).name);
      done({ kind: "reply", bytes: encodeAnswer("answered", 1, encodeWith(resultCodec, { gates: [] })) });
    },
  }).count(0);
  expect(asked).toEqual(["unfinished"]);
});

test("the ballots of closed motions are not counted", async () => {
  const asked: Json[] = [];
  await new Tallies({
    kinds: new Map([["motions", "motions"]]),
    query: (question, _at, done) => {
      asked.push(callCodec.decode(decodeQuestion(question).question).argument as Json);
      done({ kind: "reply", bytes: encodeAnswer("answered", 1, encodeWith(resultCodec, { motions: [] })) });
    },
  }).count(0);
  expect(asked).toEqual([{ open: true }]);
});

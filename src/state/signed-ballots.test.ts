/**
 * Goal: a voter's signed ballot with the highest number counts, in any order of arrival, and two with one number are kept as
 * evidence.
 */
import * as fc from "fast-check";
import { expect, it, onTestFinished, vi } from "vitest";
import { newSigner, nodeVerifier } from "../../test/support/signers.ts";
import { sign } from "../attestation/dsse.ts";
import { MalformedError } from "../core/index.ts";
import { motionParts, type MotionState } from "./motions.ts";
import { recordQuery } from "./sealed-records.ts";
import { ballotContent } from "./signed-ballots.ts";
import type { TableCommand } from "./table.ts";
import { TestTable } from "./test-table.ts";

const key = newSigner();
const voters = ["ann", "bob", "cyd"].map((name) => [name, 1]);
const asked = {
  question: "?",
  choices: ["yes", "no"],
  rule: "majority",
  voters,
  quorum: 1,
  vetoes: [],
  closesInMs: 1000,
};

function opened(parts = motionParts) {
  const table = new TestTable(parts, undefined, nodeVerifier);
  table.call("ann", "open", { name: "m", ...asked, signed: true });
  const { sha256 = "" } = table.ask<MotionState>("get", { name: "m" });
  const cast = (voter: string, choice: string, number: number, hash = sha256) =>
    table.call(voter, "cast", {
      name: "m",
      signed: sign(ballotContent({ name: "m", sha256: hash }, { voter, ballot: { choice } }, number), key),
    });
  return { table, cast, sha256 };
}

it("S48: counts the ballot with the highest number, and two different ones with it as an abstention", async () => {
  const ballots = fc.array(fc.tuple(fc.constantFrom("yes", "no"), fc.nat(3)), { minLength: 1, maxLength: 6 });
  await fc.assert(
    fc.property(ballots, (sent) => {
      const { table, cast } = opened();
      for (const [choice, number] of sent) cast("ann", choice, number);
      table.restore();
      table.call("ann", "close", { name: "m" });
      const highest = Math.max(...sent.map(([, number]) => number));
      const said = [...new Set(sent.filter(([, number]) => number === highest).map(([choice]) => choice))];
      const ballot = said.length === 1 ? { choice: said[0] } : { abstain: true };
      expect(table.ask("get", { name: "m" })).toMatchObject({ ballots: [{ ballot }] });
      expect(table.ask(recordQuery, { name: "m" })).toHaveProperty(
        "record.predicate.ballots.0.signed.length",
        said.length,
      );
    }),
    { numRuns: 60 },
  );
});

it("makes the record without decoding the signed ballots again", () => {
  const { table, cast } = opened();
  cast("ann", "yes", 1);
  table.call("ann", "close", { name: "m" });
  const parse = vi.spyOn(JSON, "parse");
  onTestFinished(() => parse.mockRestore());
  expect(table.ask(recordQuery, { name: "m" })).toHaveProperty("record.predicate.outcome.choice", "yes");
  expect(parse.mock.calls.filter(([text]) => text.includes("predicateType"))).toEqual([]);
});

it("S47: takes no ballot that is unsigned, for another motion, or by another voter's key", () => {
  const { table, cast, sha256 } = opened();
  cast("ann", "yes", 1);
  const digest = table.digest();
  expect(() => cast("ann", "no", 2, "0".repeat(64))).toThrow(MalformedError);
  expect(() => cast("bob", "no", 1)).toThrow("another voter");
  expect(table.digest()).toBe(digest);
  expect(table.call("bob", "cast", { name: "m", ballot: { choice: "no" } })).toEqual({
    kind: "sign",
    sha256,
  });
});

it("S47: takes nothing that was signed as another type, and no key to which the statements object", () => {
  const { table, sha256 } = opened();
  const content = ballotContent({ name: "m", sha256 }, { voter: "ann", ballot: { choice: "yes" } }, 1);
  const signed = sign({ ...content, type: "statement" }, key);
  expect(() => table.call("ann", "cast", { name: "m", signed })).toThrow("no ballot on this motion");
  const cast: TableCommand = (rows, fields, context) =>
    motionParts.commands["cast"]!(rows, fields, { ...context, ask: () => "another key" });
  const objecting = opened({ ...motionParts, commands: { ...motionParts.commands, cast } });
  expect(() => objecting.cast("ann", "yes", 1)).toThrow("another key");
});

it("S48: tells a voter that its ballot is stale, and forgets ballots with their motion", () => {
  const { table, cast } = opened();
  cast("ann", "yes", 5);
  expect(cast("ann", "no", 4)).toEqual({ kind: "stale", number: 5 });
  table.call("ann", "close", { name: "m" });
  table.call("ann", "forget", { name: "m" });
  table.call("ann", "open", { ...asked, name: "m", signed: true });
  table.call("ann", "close", { name: "m" });
  expect(table.ask(recordQuery, { name: "m" })).toHaveProperty("record.predicate.ballots", []);
});

/**
 * Goal: a group that continues from an old state never reuses an index, and clients that know dropped ones are told.
 * Method: states are moved to a later index, as a restore does, and compared with restored snapshots of them.
 */
import { describe, expect, it } from "vitest";
import { rulesNumberMax } from "../core/rules.ts";
import { hex, StateLog, value } from "../../test/support/state-log.ts";
import { callBytes } from "./calls.ts";
import { encodeQuestion } from "./envelope.ts";
import { leaseParts } from "./leases.ts";
import { mapCommands } from "./map-codec.ts";
import { encodeMapFilter } from "./map-record.ts";
import { mapMachine } from "./map.ts";
import { mapQuestions, mapReplyCodec } from "./map-questions.ts";
import { decodeAnswer } from "./answers.ts";
import { ReplicatedState } from "./replicated.ts";
import { TableMachine } from "./table.ts";

const machines = () => ({ map: mapMachine(), leases: new TableMachine(leaseParts) });
const far = 1_000_000;

function moved(): StateLog {
  const log = new StateLog(machines());
  const session = log.open(1);
  log.command(session, 1, mapCommands.put("k", value("v")));
  log.command(session, 2, callBytes("tick", {}), { machine: "leases" });
  log.state.moveTo(far);
  return log;
}

describe("a state that continues from a later index", () => {
  it("pitfall 73: S32: keeps its versions, but no history from before that index", () => {
    const { state } = moved();
    const again = new ReplicatedState(machines(), rulesNumberMax);
    again.restore(state.snapshot(), { index: far, digest: state.digest() });
    for (const each of [state, again]) {
      const answer = decodeAnswer(each.query(encodeQuestion("map", mapQuestions.get("k"))));
      expect(answer.kind === "answered" && mapReplyCodec.decode(answer.bytes)).toMatchObject({ version: 2 });
      for (const name of ["map", "leases"]) {
        const changes = (from: number) => each.changes(encodeQuestion(name, encodeMapFilter("")), from, 10);
        for (const from of [0, 2, 4, far]) {
          expect(changes(from)).toEqual({ kind: "compacted", earliest: far + 1 });
        }
        expect(changes(far + 1)).toMatchObject({ kind: "changes", changes: [] });
      }
    }
  });

  it("S32: restores to the same state, and continues from there", () => {
    const log = moved();
    const again = new ReplicatedState(machines(), rulesNumberMax);
    again.restore(log.state.snapshot());
    expect(hex(again.digest())).toBe(hex(log.state.digest()));
    const before = log.entries.length;
    const session = log.open(2);
    expect(session).toBe(far + 1);
    expect(log.command(session, 1, mapCommands.put("k", value("w"))).index).toBe(far + 2);
    log.command(session, 2, callBytes("tick", {}), { machine: "leases" });
    for (const entry of log.entries.slice(before)) again.apply(entry, 0);
    expect(hex(again.digest())).toBe(hex(log.state.digest()));
  });

  it("S32: copies machines from a later state, without answers to commands that it lacks", () => {
    const early = new StateLog(machines());
    const late = new StateLog(machines());
    for (const log of [early, late]) {
      log.command(log.open(1), 1, mapCommands.put("k", value("v")), { requestId: "before" });
    }
    late.command(1, 2, mapCommands.put("k", value("w")), { requestId: "put later" });
    late.command(1, 3, callBytes("tick", {}), { machine: "leases", requestId: "settled later" });
    early.state.copyMachinesFrom(late.state, ["leases"]);
    early.state.moveTo(far);
    const again = new StateLog(machines());
    again.state.restore(early.state.snapshot(), { index: far, digest: early.state.digest() });
    const session = again.open(2);
    const repeat = (sequence: number, requestId: string, machine = "map") => {
      const command = machine === "map" ? mapCommands.put("k", value("w")) : callBytes("tick", {});
      return again.command(session, sequence, command, { requestId, machine }).index;
    };
    expect(repeat(1, "settled later", "leases")).toBe(4);
    expect(repeat(2, "put later")).toBe(far + 3);
  });

  it("S32: never moves to an earlier index", () => {
    expect(() => moved().state.moveTo(far - 1)).toThrow("S32");
  });
});

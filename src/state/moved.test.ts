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
import { encodeProposal } from "./proposals.ts";
import { decodeAnswer } from "./answers.ts";
import { ReplicatedState } from "./replicated.ts";
import { TableMachine } from "./table.ts";
import { lackedMachine, unknownMachine } from "./unknown-machine.ts";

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
    late.command(1, 4, encodeProposal([1]), { machine: "", requestId: "decided later" });
    early.state.copyMachinesFrom(late.state, ["leases"]);
    expect(early.state.applied).toBe(late.state.applied);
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
    expect(again.command(session, 3, mapCommands.put("k", value("v")), { requestId: "before" }).index).toBe(
      2,
    );
    expect(
      again.command(session, 4, encodeProposal([1]), { machine: "", requestId: "decided later" }).index,
    ).toBe(5);
  });

  it("S32: has the later data of the copied machines, and its own of all others", () => {
    const [earlier, later] = [machines(), machines()];
    const [early, late] = [new StateLog(earlier), new StateLog(later)];
    late.command(late.open(1), 1, mapCommands.put("k", value("v")));
    late.command(1, 2, callBytes("tick", {}), { machine: "leases" });
    early.state.copyMachinesFrom(late.state, ["leases"]);
    const again = machines();
    new StateLog(again).state.restore(early.state.snapshot());
    expect([again.leases.digest(), again.map.digest()]).toEqual([
      later.leases.digest(),
      mapMachine().digest(),
    ]);
  });

  it("S32: has no history of an unused machine from before that index either", () => {
    const { state } = new StateLog(machines());
    state.unreachedIndex = far;
    const kindFrom = (from: number): string =>
      state.changes(encodeQuestion("map", encodeMapFilter("")), from, 10).kind;
    expect(kindFrom(2), "before the move").toBe("changes");
    state.moveTo(far);
    expect([1, 2, far, far + 1].map(kindFrom)).toEqual(["changes", "compacted", "compacted", "changes"]);
  });

  it("S32: moves a built-in machine without its code, and tells which entries needed that code", () => {
    const map = mapMachine();
    const whole = new StateLog({ map });
    whole.command(whole.open(1), 1, mapCommands.put("k", value("v")));
    const lacking = new StateLog({ map: unknownMachine({ version: map.version, digest: map.digest() }) });
    lacking.state.restore(whole.state.snapshot());
    for (const { state } of [whole, lacking]) state.moveTo(far);
    expect([...lacking.state.snapshot()].map(hex).join("")).toBe(
      [...whole.state.snapshot()].map(hex).join(""),
    );
    const answers = ["map", "unknown", ""].map((machine, at) =>
      lacking.commandBytes(1, at + 2, Uint8Array.of(0), { machine }),
    );
    expect([...answers, new Uint8Array(0)].map(lackedMachine)).toEqual([true, true, false, false]);
  });

  it("S32: never moves to an earlier index", () => {
    expect(() => moved().state.moveTo(far - 1)).toThrow("S32");
  });
});

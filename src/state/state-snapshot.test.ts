import { describe, expect, it } from "vitest";
import { rulesNumberMax } from "../core/rules.ts";
import { Counter } from "../../test/support/counter.ts";
import { hex, recut, StateLog, value } from "../../test/support/state-log.ts";
import {
  type AnyStateMachine,
  limits,
  MalformedError,
  QuorateError,
  type RestoredState,
  runToEnd,
  type Steps,
} from "../core/index.ts";
import { decodeAnswer } from "./answers.ts";
import { encodeQuestion } from "./envelope.ts";
import { mapMachine } from "./map.ts";
import { mapCommands } from "./map-codec.ts";
import { mapQuestions, mapReplyCodec } from "./map-questions.ts";
import { encodeProposal } from "./proposals.ts";
import { ReplicatedState } from "./replicated.ts";
import { inspectingSnapshot } from "./state-snapshot.ts";

const withMap = (): StateLog => new StateLog({ map: mapMachine() });

function get(state: ReplicatedState, key: string): string {
  const answer = decodeAnswer(state.query(encodeQuestion("map", mapQuestions.get(key))));
  if (answer.kind !== "answered") return answer.kind;
  const reply = mapReplyCodec.decode(answer.bytes);
  return reply.kind === "found" ? new TextDecoder().decode(reply.value) : reply.kind;
}

describe("a snapshot", () => {
  const sample = (): StateLog => {
    const log = withMap();
    const session = log.open(5);
    log.command(session, 1, mapCommands.put("a", value("x")), { requestId: "r1", unsettled: 9 });
    log.command(session, 2, encodeProposal(["v"]), { machine: "", requestId: "r2", unsettled: 9 });
    return log;
  };

  it("of a map does not pass for that of a custom machine, at any index", () => {
    const log = withMap();
    const session = log.open(5);
    for (let request = 1; request < 40; request++) {
      log.command(session, request, mapCommands.put("k", value("x")));
      expect(runToEnd(inspectingSnapshot(log.state.snapshot())).custom).toEqual([]);
    }
  });

  it("S11: that is damaged anywhere is rejected, and changes nothing", () => {
    const [whole] = recut(sample().state.snapshot(), 1 << 20) as [Uint8Array];
    const kept = withMap();
    kept.command(kept.open(1), 1, mapCommands.put("kept", value("x")));
    const digest = hex(kept.state.digest());
    const refuses = (bytes: Uint8Array, what: string): void => {
      let outcome = "taken";
      try {
        kept.state.restore([bytes]);
      } catch (error) {
        // The damage may have changed the number of the rules to an unknown one.
        const isRefused =
          error instanceof MalformedError || (error instanceof QuorateError && error.code === "DATA_VERSION");
        outcome = isRefused ? "refused" : String(error);
      }
      expect({ what, outcome, digest: hex(kept.state.digest()) }).toEqual({
        what,
        outcome: "refused",
        digest,
      });
    };
    for (let length = 0; length < whole.byteLength; length++)
      refuses(whole.subarray(0, length), `cut at ${length}`);
    refuses(Uint8Array.from([...whole, 0]), "longer");
    for (let at = 0; at < whole.byteLength; at++) {
      const flipped = whole.slice();
      flipped[at]! ^= 1 << (at % 8);
      refuses(flipped, `flipped at ${at}`);
    }
    kept.state.restore([whole]);
    expect(hex(kept.state.digest())).toBe(hex(sample().state.digest()));
    expect(get(kept.state, "kept")).toBe("absent");
  });

  it("pitfall 17: S1, S10: contains its applied index, so that the restored state continues with exactly the next entry", () => {
    const log = sample();
    const pieces = log.state.snapshot();
    const next = log.state.applied;
    log.command(1, 3, mapCommands.put("a", value("y")), { unsettled: 9 });
    const restored = withMap().state;
    restored.restore(pieces);
    expect(() => restored.apply(log.entries[next - 1]!, 0), "an entry that was applied already").toThrow(
      "S1",
    );
    restored.apply(log.entries[next]!, 0);
    expect(hex(restored.digest())).toBe(hex(log.state.digest()));
  });

  it("S11: is rejected as a whole if one machine rejects its part", () => {
    const before = new StateLog({ a: new Counter(), map: mapMachine(), z: new Counter() });
    const session = before.open(1);
    before.command(session, 1, Uint8Array.of(7), { machine: "a" });
    before.command(session, 2, mapCommands.put("k", value("x")));
    for (const fails of ["a", "z"]) {
      class Failing extends Counter {
        override restoring(): Steps<RestoredState> {
          throw new TypeError("not today");
        }
      }
      const machines: Record<string, AnyStateMachine> = {
        a: new Counter(),
        map: mapMachine(),
        z: new Counter(),
      };
      machines[fails] = new Failing();
      const other = new StateLog(machines);
      other.command(other.open(2), 1, mapCommands.put("k", value("old")));
      const digest = hex(other.state.digest());
      const restore = (): void => other.state.restore(before.state.snapshot());
      expect(restore).toThrow(MalformedError);
      expect(restore).toThrow(`the machine "${fails}"`);
      expect(hex(other.state.digest())).toBe(digest);
      expect(get(other.state, "k")).toBe('"old"');
    }
  });

  it("S15: is restored in steps of some entries or one piece, and the old state stays until the last", () => {
    const log = withMap();
    const session = log.open(1);
    const keys = 2 * limits.restoreSliceEntriesMax;
    for (let number = 0; number < keys; number++)
      log.command(session, number + 1, mapCommands.put(`key ${number}`, value("x")));
    log.command(session, keys + 1, mapCommands.put("large", new Uint8Array(900_000)));
    const other = withMap();
    other.command(other.open(2), 1, mapCommands.put("k", value("old")));
    const digest = hex(other.state.digest());
    let steps = 0;
    for (const _ of other.state.restoring(log.state.snapshot())) {
      steps += 1;
      expect(hex(other.state.digest())).toBe(digest);
      expect(get(other.state, "k")).toBe('"old"');
    }
    expect(steps).toBeGreaterThanOrEqual(3);
    expect(hex(other.state.digest())).toBe(hex(log.state.digest()));
  });

  it("S11: of another index or digest than expected is rejected", () => {
    const { state } = sample();
    const [index, digest] = [state.applied, state.digest()];
    for (const expected of [
      { index: index + 1, digest },
      { index, digest: new Uint8Array(16) },
    ])
      expect(() => withMap().state.restore(state.snapshot(), expected)).toThrow("of another state");
  });

  it("S11: with a machine that this group does not have is rejected", () => {
    const state = new ReplicatedState({ other: mapMachine() }, rulesNumberMax);
    expect(() => {
      state.restore(sample().state.snapshot());
    }).toThrow("a machine that this group does not have");
  });

  it("S11: that a machine does not read completely is rejected", () => {
    class Lazy extends Counter {
      // oxlint-disable-next-line require-yield -- one step is enough
      override *restoring(pieces: Iterable<Uint8Array>): Steps<RestoredState> {
        for (const digest of pieces) return { digest, install() {} };
        throw new MalformedError("nothing to read");
      }
      override snapshot(): Iterable<Uint8Array> {
        return [Uint8Array.of(1), Uint8Array.of(2)];
      }
    }
    const used = new StateLog({ lazy: new Lazy() });
    used.command(used.open(1), 1, Uint8Array.of(1), { machine: "lazy" });
    const state = new ReplicatedState({ lazy: new Lazy() }, rulesNumberMax);
    expect(() => {
      state.restore(used.state.snapshot());
    }).toThrow("left a part of its snapshot unread");
  });

  it("resets machines that it does not contain to their initial state", () => {
    const log = sample();
    const counter = new Counter();
    const state = new StateLog({ map: mapMachine(), counter });
    state.command(state.open(1), 1, Uint8Array.of(9), { machine: "counter" });
    expect(counter.total).toBe(9);
    state.state.restore(log.state.snapshot());
    expect(counter.total).toBe(0);
    expect(get(state.state, "a")).toBe('"x"');
  });

  it("S10: keeps the record of entries without effect, because the log still has them after a restart", () => {
    const log = sample();
    log.command(9, 1, mapCommands.delete("a"));
    const state = new ReplicatedState({ map: mapMachine() }, rulesNumberMax);
    state.restore(log.state.snapshot());
    expect([state.tookEffect(3), state.tookEffect(4)]).toEqual([true, false]);
    for (let count = 0; count < limits.skippedEntriesMax; count++) log.close(9);
    state.restore(log.state.snapshot());
    expect([state.tookEffect(4), state.tookEffect(5)], "as many as the limit").toEqual([true, false]);
  });
});

function summarised(): StateLog {
  const log = new StateLog({ map: mapMachine(), own: new Counter() });
  const session = log.open(5);
  for (let key = 1; key <= 30; key++) {
    log.command(session, key, mapCommands.put(`key ${key}`, value("x")), { requestId: `r${key}` });
  }
  return log;
}

describe("the summary of a snapshot", () => {
  it("lists its contents, however the snapshot is cut", () => {
    const { state } = summarised();
    for (const pieceBytes of [7, 64, 1 << 20]) {
      const report = runToEnd(inspectingSnapshot(recut(state.snapshot(), pieceBytes)));
      expect(report).toMatchObject({ applied: 31, sessions: 1, requestIds: 30 });
      expect(report.digest).toEqual(state.digest());
      expect(report.machines.map(({ name }) => name)).toEqual(["map"]);
    }
  });

  it("rejects a snapshot that is truncated or extended", () => {
    const [whole] = recut(summarised().state.snapshot(), 1 << 20) as [Uint8Array];
    for (let length = 0; length < whole.length; length++) {
      expect(() => runToEnd(inspectingSnapshot([whole.subarray(0, length)]))).toThrow(MalformedError);
    }
    expect(() => runToEnd(inspectingSnapshot([whole, Uint8Array.of(0)]))).toThrow(MalformedError);
  });
});

/** Each guarantee to clients is broken once. */
import { beforeEach, describe, expect, it } from "vitest";
import { encodeText } from "../../core/text.ts";
import { encodeAnswer } from "../../state/answers.ts";
import { mapCommandCodec, mapCommands, type MapAnswer } from "../../state/map-codec.ts";
import { ClusterChecker, type DecidedEntry } from "../watches/cluster-checker.ts";
import { ClientHistory } from "./history.ts";
import { KeyVersions } from "./key-versions.ts";
import { violates } from "../../../test/support/violates.ts";

const entry = (sequence: number, session = 3): DecidedEntry => ({
  term: 1,
  checksum: 0,
  kind: "command",
  session,
  sequence,
  time: 0,
});

/** A cluster in which these entries are committed. */
class Decided extends ClusterChecker {
  readonly entries = new Map<number, DecidedEntry>();
  override decided(index: number): DecidedEntry | undefined {
    return this.entries.get(index);
  }
}

let cluster: Decided;
let history: ClientHistory;
beforeEach(() => {
  cluster = new Decided([], 0);
  history = new ClientHistory(cluster, 2);
});

describe("exactly once", () => {
  const answered = (index: number): Uint8Array => encodeAnswer("answered", index);

  it("on each agent a session's commands take effect in order, and a repeat is answered with the first index", () => {
    for (const agent of [0, 1]) {
      history.applied(agent, 10, entry(1), answered(10), undefined);
      history.applied(agent, 11, entry(1), answered(10), undefined);
      expect(() => history.applied(agent, 12, entry(2), answered(12), undefined)).not.toThrow();
    }
  });

  it("finds a second effect, in the machine's steps or in the answer", () => {
    history.applied(0, 10, entry(1), answered(10), undefined);
    violates("exactlyOnce", () => history.applied(0, 11, entry(1), answered(11), undefined));
    const ran = {
      machine: "map",
      command: mapCommandCodec.decode(mapCommands.put("k", encodeText("1"))),
      answer: { kind: "put", version: 12 },
      time: 0,
      chance: 0,
    };
    violates("exactlyOnce", () => history.applied(0, 12, entry(1), answered(10), ran));
  });

  it("finds an agent whose machine gets another time or other random numbers", () => {
    const answer = { kind: "put", version: 10 };
    const ran = {
      machine: "map",
      command: mapCommandCodec.decode(mapCommands.put("k", encodeText("1"))),
      answer,
      time: 5,
      chance: 0.5,
    };
    for (const agent of [0, 1]) history.applied(agent, 10, entry(1), answered(10), ran);
    for (const other of [{ time: 6 }, { chance: 0.6 }]) {
      history.restarted(1);
      violates("sameContext", () => history.applied(1, 10, entry(1), answered(10), { ...ran, ...other }));
    }
  });

  it("finds a command that takes effect too early", () => {
    violates("exactlyOnce", () => history.applied(0, 10, entry(2), answered(10), undefined));
  });

  it("starts again when an agent restarts, and ignores refusals", () => {
    history.applied(0, 10, entry(1), answered(10), undefined);
    history.restarted(0);
    history.applied(0, 9, entry(2), encodeAnswer("outOfOrder", 9, new Uint8Array(8)), undefined);
    history.applied(0, 10, entry(1), answered(10), undefined);
    expect(() =>
      history.applied(0, 11, { ...entry(9), kind: "noop" }, new Uint8Array(0), undefined),
    ).not.toThrow();
  });
});

describe("a state restored from a snapshot", () => {
  const answered = (index: number): Uint8Array => encodeAnswer("answered", index);

  beforeEach(() => {
    history.applied(0, 10, entry(1), answered(10), undefined);
    history.applied(0, 11, entry(2), answered(11), undefined);
    history.applied(0, 12, entry(1, 4), answered(12), undefined);
    history.digest(0, 11, Uint8Array.of(7));
  });

  it("contains all effects up to its index, and no later ones", () => {
    history.restored(1, 11, Uint8Array.of(7));
    violates("exactlyOnce", () => history.applied(1, 12, entry(2), answered(12), undefined));
    history.restored(1, 11, Uint8Array.of(7));
    history.applied(1, 12, entry(1, 4), answered(12), undefined);
    history.applied(1, 13, entry(3), answered(13), undefined);
  });

  it("equals the state that the snapshot was taken from", () => {
    violates("equalDigests", () => history.restored(1, 11, Uint8Array.of(8)));
    violates("equalDigests", () => history.restored(1, 12, Uint8Array.of(7)));
  });
});

describe("an acknowledgement", () => {
  it("names the index where the command was committed", () => {
    cluster.entries.set(10, entry(1));
    expect(history.answered(3, 1, encodeAnswer("answered", 10))).toMatchObject({
      kind: "answered",
      index: 10,
    });
    violates("acknowledgedKept", () => history.answered(3, 2, encodeAnswer("answered", 10)));
    violates("acknowledgedKept", () => history.answered(3, 1, encodeAnswer("answered", 11)));
  });

  it("stays the same when it is repeated", () => {
    cluster.entries.set(10, entry(1));
    history.answered(3, 1, encodeAnswer("answered", 10, encodeText("x")));
    history.answered(3, 1, encodeAnswer("answered", 10, encodeText("x")));
    violates("acknowledgedKept", () => history.answered(3, 1, encodeAnswer("answered", 10, encodeText("y"))));
  });

  it("of a repeated open may name a new session once the first is closed", () => {
    const opens = (index: number): Uint8Array => encodeAnswer("answered", index, encodeText(`${index}`));
    for (const index of [10, 20]) cluster.entries.set(index, entry(0, 77));
    history.answered(77, 0, opens(10));
    violates("acknowledgedKept", () => history.answered(77, 0, opens(20)));
    history.closed(77);
    expect(history.answered(77, 0, opens(20))).toMatchObject({ kind: "answered", index: 20 });
  });

  it("is not checked if the answer says that the command did not run", () => {
    expect(history.answered(3, 1, encodeAnswer("sessionExpired", 10)).kind).toBe("sessionExpired");
  });
});

describe("digests", () => {
  it("are equal on all agents at the same index", () => {
    history.digest(0, 8, Uint8Array.of(1));
    history.digest(1, 8, Uint8Array.of(1));
    history.digest(1, 16, Uint8Array.of(2));
    violates("equalDigests", () => history.digest(0, 16, Uint8Array.of(3)));
  });
});

describe("the model of the map", () => {
  let model: KeyVersions;
  const does = (index: number, command: Uint8Array, answer: MapAnswer): void =>
    model.applied(index, mapCommandCodec.decode(command), answer);
  beforeEach(() => {
    model = new KeyVersions();
    does(2, mapCommands.put("k", encodeText("a")), { kind: "put", version: 2 });
    does(5, mapCommands.delete("k"), { kind: "deleted" });
    does(7, mapCommands.cas("k", 0, encodeText("b")), { kind: "swapped", version: 7 });
  });

  it("checks every answer", () => {
    does(8, mapCommands.cas("k", 3, encodeText("c")), {
      kind: "conflict",
      version: 7,
      value: encodeText("b"),
    });
    does(9, mapCommands.delete("none"), { kind: "absent" });
    violates("plainMap", () =>
      does(10, mapCommands.cas("k", 3, encodeText("c")), { kind: "swapped", version: 10 }),
    );
    expect(() => does(2, mapCommands.delete("k"), { kind: "absent" })).not.toThrow();
  });

  it("applies transactions completely or not at all", () => {
    const changes = [{ key: "k" }, { key: "l", value: encodeText("l") }];
    const found = [{ key: "k", version: 7, value: encodeText("b") }];
    does(8, mapCommands.transact([{ key: "k", version: 2 }], changes), { kind: "conflicts", found });
    const transaction = mapCommands.transact([{ key: "k", version: 7 }], changes);
    violates("plainMap", () => does(9, transaction, { kind: "conflicts", found }));
    does(10, mapCommands.transact([{ key: "l", version: 0 }], []), { kind: "conflicts", found: [] });
    expect(model.changes.slice(3)).toEqual([
      { key: "k", index: 9, value: undefined },
      { key: "l", index: 9, value: encodeText("l") },
    ]);
  });
});

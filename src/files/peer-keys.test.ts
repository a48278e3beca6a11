/** A peer with a known name and another key has lost its memory. It is accepted only once the group has removed the old member. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { agentId, groupName, type AgentId, type LogIndex } from "../core/ids.ts";
import { enterJoint, leaveJoint, membersOf, planMembers, type Members } from "../core/members.ts";
import { PeerKeys } from "./peer-keys.ts";

const [a, b, c] = ["a", "b", "c"].map(agentId) as [ReturnType<typeof agentId>, never, never];
const main = groupName("main");
const index = (value: number): LogIndex => value as LogIndex;
const key = (fill: number): Uint8Array => new Uint8Array(32).fill(fill);

let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "quorate-keys-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

let waiting: (() => void)[] = [];
let failures: unknown[] = [];
let unmasked: string[] = [];
let refused: string[] = [];
beforeEach(() => {
  waiting = [];
  failures = [];
  unmasked = [];
  refused = [];
  vi.useFakeTimers();
  return () => vi.useRealTimers();
});

function open(): PeerKeys {
  return new PeerKeys(folder, {
    schedule: (task) => waiting.push(task),
    failed: (error) => failures.push(error),
    revoked: (peer) => unmasked.push(peer),
    refused: (peer) => refused.push(peer),
  });
}

/** Runs the scheduled tasks. */
function turnEnds(): void {
  for (const task of waiting.splice(0)) task();
}

/** The stored members of each group; undefined if there is no file. */
function written(): Record<string, string[]> | undefined {
  const path = join(folder, "peers.json");
  if (!existsSync(path)) return undefined;
  const { groups } = JSON.parse(readFileSync(path, "utf8")) as {
    groups: Record<string, { members: Record<string, string | null> }>;
  };
  return Object.fromEntries(
    Object.entries(groups).map(([name, { members }]) => [name, Object.keys(members)]),
  );
}

/** A group with these founders; b was added later, with that key. */
function withB(fill: number, ...founders: readonly AgentId[]): Members {
  const change = { steps: [{ kind: "learner" as const, id: b }], keys: new Map([[b, key(fill)]]) };
  const planned = planMembers(membersOf(founders), change);
  if (planned.kind !== "members") throw new Error("b may come");
  return planned.members;
}

function withoutB(): readonly [Members, Members] {
  const planned = planMembers(membersOf([a, b, c]), { steps: [{ kind: "removed", id: b }] });
  if (planned.kind !== "members") throw new Error("b may go");
  const joint = enterJoint(planned.members);
  return [joint, leaveJoint(joint)];
}

describe("a peer's key", () => {
  test("pitfall 26: is kept when it is first shown, also over a restart, and another one is refused", () => {
    expect(open().admit(b, key(1))).toBeUndefined();
    const keys = open();
    expect(keys.admit(b, key(1))).toBeUndefined();
    expect(refused).toEqual([]);
    expect(keys.admit(b, key(2))).toMatchObject({ code: "DENIED" });
    expect(refused).toEqual([b]);
    expect(keys.admit(c, key(2))).toBeUndefined();
    // Programs of the first version show no key.
    expect(keys.admit(b, undefined)).toBeUndefined();
  });

  test("pitfall 26: is forgotten once every group has committed the member's removal, and not before", () => {
    const keys = open();
    keys.admit(b, key(1));
    const [joint, alone] = withoutB();
    keys.decided(groupName("other"), index(1), membersOf([a, b]));
    keys.decided(main, index(5), joint);
    expect(keys.admit(b, key(2))).toBeDefined();
    keys.decided(main, index(6), alone);
    expect(keys.admit(b, key(2)), "the other group still has it").toBeDefined();
    keys.decided(groupName("other"), index(2), membersOf([a]));
    expect(keys.admit(b, key(2))).toBeUndefined();
    expect(keys.admit(b, key(1)), "the new one is the one that counts").toBeDefined();
  });

  test("pitfall 26: is kept when an old removal is replayed after a restart", () => {
    const keys = open();
    const [joint, alone] = withoutB();
    keys.decided(main, index(5), joint);
    keys.decided(main, index(6), alone);
    keys.decided(main, index(9), membersOf([a, b, c]));
    keys.admit(b, key(2));
    const later = open();
    later.decided(main, index(5), joint);
    later.decided(main, index(6), alone);
    expect(later.admit(b, key(3))).toBeDefined();
  });

  test("pitfall 26: R28: is the one in the group's configuration, even if a snapshot skipped the old member's removal", () => {
    const keys = open();
    keys.decided(main, index(0), membersOf([a, b, c]));
    keys.admit(b, key(1));
    expect(keys.admit(b, key(2)), "it may have lost its disk").toMatchObject({ code: "DENIED" });
    keys.decided(main, index(50), withB(2, a, c));
    for (const each of [keys, open()]) {
      // Written a moment later. After a restart before that, only the old key is known, and the new one is rejected.
      if (each !== keys) each.decided(main, index(50), withB(2, a, c));
      expect(each.admit(b, key(2))).toBeUndefined();
      expect(each.admit(b, key(1))).toBeDefined();
      expect(each.admit(b, key(3))).toBeDefined();
      expect(each.admit(b, undefined), "every member that was added has a key").toBeDefined();
    }
    turnEnds();
    expect(open().admit(b, key(3))).toBeDefined();
    expect(open().admit(b, key(2))).toBeUndefined();
  });

  test("R28: that is shown before its group defines it keeps any other key out meanwhile", () => {
    const keys = open();
    keys.decided(main, index(0), membersOf([a, b, c]));
    // This agent had never met the first b, and has not heard yet that there is a new one.
    expect(keys.admit(b, key(2))).toBeUndefined();
    expect(keys.admit(b, key(3))).toBeDefined();
    keys.decided(main, index(50), withB(2, a, c));
    expect(keys.admit(b, key(3))).toBeDefined();
    expect(unmasked).toEqual([]);
  });

  test("R28: that turns out to be wrong ends the connections with that peer", () => {
    const keys = open();
    keys.decided(main, index(0), membersOf([a, c]));
    keys.admit(b, key(3));
    keys.decided(main, index(50), withB(2, a, c));
    expect(unmasked).toEqual([b]);
    expect(keys.admit(b, key(3))).toBeDefined();
    expect(keys.admit(b, key(2))).toBeUndefined();
  });

  test("R28: of a removed member that still runs does not prevent its return as a new one", () => {
    const keys = open();
    const [joint, alone] = withoutB();
    keys.decided(main, index(5), joint);
    keys.decided(main, index(6), alone);
    expect(keys.admit(b, key(1))).toBeUndefined();
    keys.decided(main, index(9), withB(2, a, c));
    expect(keys.admit(b, key(2))).toBeUndefined();
  });

  test("R28: must match in every group: a new key is refused while another group still has the old member", () => {
    const other = groupName("other");
    const keys = open();
    keys.decided(other, index(0), membersOf([a, b]));
    keys.decided(main, index(0), membersOf([a, b, c]));
    keys.admit(b, key(1));
    keys.decided(main, index(50), withB(2, a, c));
    expect([keys.admit(b, key(1)), keys.admit(b, key(2))]).toEqual([expect.anything(), expect.anything()]);
    keys.decided(other, index(7), membersOf([a]));
    expect(keys.admit(b, key(2))).toBeUndefined();
  });

  test("in an invalid file is an error, not an empty list", () => {
    open().admit(b, key(1));
    const path = join(folder, "peers.json");
    expect(JSON.parse(readFileSync(path, "utf8"))).toMatchObject({ format: 1 });
    for (const [text, code] of [
      ["{", "DATA_CORRUPT"],
      ['{"format":2}', "DATA_VERSION"],
      ['{"format":1}', "DATA_CORRUPT"],
    ]) {
      writeFileSync(path, text ?? "");
      expect(() => open()).toThrow(expect.objectContaining({ code }));
    }
  });
});

describe("the configurations that groups commit", () => {
  const names = ["one", "two", "three"].map(groupName);

  test("are written once for all groups of a turn, after it", () => {
    const keys = open();
    for (const name of names) keys.decided(name, index(1), withB(1, a));
    expect(written()).toBeUndefined();
    expect(waiting).toHaveLength(1);
    turnEnds();
    expect(written()).toEqual({ one: [a, b], two: [a, b], three: [a, b] });
    keys.decided(main, index(1), withB(1, c));
    expect(waiting).toHaveLength(1);
  });

  test("pitfall 26: keep out a founder with a new key, also while one of its groups is not open yet", () => {
    const before = open();
    before.admit(b, new Uint8Array(32).fill(1));
    for (const group of [main, groupName("late")]) before.decided(group, index(0), membersOf([a, b]));
    vi.runAllTimers();
    const keys = open();
    keys.decided(main, index(0), membersOf([a, b]));
    keys.decided(main, index(7), membersOf([a]));
    expect(keys.admit(b, new Uint8Array(32).fill(2))).toMatchObject({ code: "DENIED" });
  });

  test("are not written at once for founders or unchanged members, and older ones are ignored", () => {
    const keys = open();
    keys.decided(main, index(0), membersOf([a, b]));
    expect(waiting).toEqual([]);
    keys.decided(main, index(7), membersOf([b, a]));
    expect(waiting).toEqual([]);
    keys.decided(main, index(6), membersOf([a]));
    expect(waiting, "index 7 is known though not written, so index 6 is ignored").toEqual([]);
    keys.decided(main, index(8), membersOf([a]));
    turnEnds();
    expect(written()).toEqual({ main: [a] });
  });

  test("are written together with a new key, which can't wait", () => {
    const keys = open();
    keys.decided(main, index(5), membersOf([a, b]));
    keys.admit(b, key(1));
    expect(written()).toEqual({ main: [a, b] });
    rmSync(join(folder, "peers.json"));
    turnEnds();
    expect(written(), "there is nothing left to write").toBeUndefined();
  });

  test("are reported again if a crash came before the write: until then the old key counts", () => {
    const keys = open();
    keys.decided(main, index(1), membersOf([a, b]));
    keys.admit(b, key(1));
    keys.decided(main, index(6), membersOf([a]));
    const later = open();
    expect(later.admit(b, key(2))).toBeDefined();
    later.decided(main, index(6), membersOf([a]));
    expect(later.admit(b, key(2))).toBeUndefined();
  });

  test("are written later if an error occurs, and meanwhile no key is accepted that is not on disk", () => {
    const inTheWay = join(folder, "peers.json.new");
    mkdirSync(inTheWay);
    const keys = open();
    keys.decided(main, index(5), withB(1, a));
    turnEnds();
    expect(failures).toHaveLength(1);
    expect(() => keys.admit(c, key(1))).toThrow("EISDIR");
    rmdirSync(inTheWay);
    expect(keys.admit(c, key(2))).toBeUndefined();
    expect(written()).toEqual({ main: [a, b] });
    keys.decided(names[0]!, index(1), withB(1, c));
    keys.flush();
    expect(written()).toEqual({ main: [a, b], one: [c, b] });
  });
});

test("the advice for a peer with another key has --group, unless main is its only group", () => {
  const keys = open();
  keys.admit(b, key(1));
  expect(keys.admit(b, key(2))?.hint).not.toContain("members remove");
  keys.decided(main, index(1), membersOf([a, b]));
  expect(keys.admit(b, key(2))?.hint).toContain("`quorate members remove b`");
  keys.decided(groupName("orders"), index(1), membersOf([a, b]));
  expect(keys.admit(b, key(2))?.hint).toContain("remove b --group NAME` for each");
});

test("R106: a report of a second history does not make us forget the key of an added member", () => {
  const keys = open();
  const withKey = (fill: number): Members => ({ ...membersOf([a, b]), keys: new Map([[b, key(fill)]]) });
  keys.decided(main, index(5), withKey(1));
  keys.heard(main, index(50), membersOf([a, b]));
  expect(keys.requiredKeyOf(b)).toEqual(key(1));
  keys.heard(main, index(9), withKey(2));
  expect(keys.requiredKeyOf(b)).toEqual(key(2));
});

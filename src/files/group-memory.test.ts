import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { temporaryFolder } from "../../test/support/runtime.ts";
import type { Contradiction } from "../core/boundary.ts";
import type { AgentId, GroupName, LogIndex, Term } from "../core/ids.ts";
import { clearStoppedGroups, GroupMemory } from "./group-memory.ts";

const [main, other] = ["main", "other"] as GroupName[] as [GroupName, GroupName];
const end = (index: number): { term: Term; index: LogIndex } => ({
  term: 2 as Term,
  index: index as LogIndex,
});
const contradiction: Contradiction = {
  kind: "leaders",
  other: "a" as AgentId,
  from: "b" as AgentId,
  term: 2 as Term,
  decided: end(9),
};

describe("the stored facts about groups", () => {
  test("are empty at first, and survive a restart", () => {
    const folder = temporaryFolder();
    const memory = new GroupMemory(folder);
    expect(memory.of(main)).toEqual({ decided: undefined, contradiction: undefined });
    memory.noteDecided(new Map([[main, end(5)]]));
    memory.noteDecided(new Map([[other, end(7)]]));
    memory.stop(other, contradiction);
    const later = new GroupMemory(folder);
    expect(later.of(main)).toEqual({ decided: end(5), contradiction: undefined });
    expect(later.of(other)).toEqual({ decided: end(7), contradiction });
    expect(later.decidedIn(main)).toBe(5);
  });

  test("may lack the committed indices, but not the list of stopped groups", () => {
    const folder = temporaryFolder();
    new GroupMemory(folder).noteDecided(new Map([[main, end(5)]]));
    writeFileSync(join(folder, "decided.json"), "");
    expect(new GroupMemory(folder).of(main).decided).toBeUndefined();
    new GroupMemory(folder).stop(main, contradiction);
    const path = join(folder, "stopped.json");
    writeFileSync(path, readFileSync(path, "utf8").slice(1));
    expect(() => new GroupMemory(folder)).toThrow(expect.objectContaining({ code: "DATA_CORRUPT" }));
  });

  test.each(['{"main":null}', '{"main":5}', '{"main":{"map":5}}'])(
    "skip an entry like %s, but not for a stopped group",
    (text) => {
      const folder = temporaryFolder();
      for (const name of ["decided", "diverged", "kinds"]) writeFileSync(join(folder, `${name}.json`), text);
      const memory = new GroupMemory(folder);
      expect([memory.of(main), memory.kinds.note(main, new Map())]).toEqual([{}, []]);
      writeFileSync(join(folder, "stopped.json"), text);
      expect(() => new GroupMemory(folder)).toThrow(expect.objectContaining({ code: "DATA_CORRUPT" }));
    },
  );

  test.each(["kinds.json", "repairs.json", "decided.json"])(
    "don't take an unreadable %s for empty",
    (name) => {
      const folder = temporaryFolder();
      // Unlike permissions, this also stops root.
      mkdirSync(join(folder, name));
      expect(() => new GroupMemory(folder)).toThrow(expect.objectContaining({ code: "DENIED" }));
    },
  );

  test("forget a finished repair, even if no file can be written", () => {
    const folder = temporaryFolder();
    const { repairs } = new GroupMemory(folder);
    repairs.note(main, "voter");
    mkdirSync(join(folder, "repairs.json.new"));
    repairs.note(main, undefined);
    expect(new GroupMemory(folder).repairs.partIn(main)).toBeUndefined();
  });

  test("pitfall 26: R5: refuse a start after a loss of acknowledged entries, until an operator chooses this history", () => {
    const folder = temporaryFolder();
    new GroupMemory(folder).noteLoss("The journal ends too early.");
    expect(() => new GroupMemory(folder)).toThrow(expect.objectContaining({ code: "DATA_CORRUPT" }));
    clearStoppedGroups(folder);
    expect(new GroupMemory(folder).of(main)).toEqual({});
  });

  test("no longer list a group as stopped once an operator has chosen its history", () => {
    const folder = temporaryFolder();
    new GroupMemory(folder).stop(main, contradiction);
    clearStoppedGroups(folder);
    expect(new GroupMemory(folder).of(main).contradiction).toBeUndefined();
  });
});

/** Goal: two running hosts never share a name. Method: a list stands for the areas; real process ids stand for hosts. */
import { expect, test } from "vitest";

import type { AreaHolder } from "../state/areas.ts";
import { type SessionId, takeName } from "./session-name.ts";

function names() {
  const holders: AreaHolder[] = [];
  const take = async (holder: string, area: string, intent: string) =>
    holders.push({ holder, areas: [area], intent } as unknown as AreaHolder);
  return async (id: string, pid: number, side: SessionId["side"] = "hooks") =>
    (await takeName({ kind: "claude", id, side, pid }, { list: async () => holders, take })).name;
}

test("a session that is resumed beside its running host gets another name", async () => {
  const nameOf = names();
  expect(await nameOf("first", process.pid)).toBe("claude-1");
  expect(await nameOf("after /clear", process.pid)).toBe("claude-1");
  expect(await nameOf("first", process.ppid)).toBe("claude-2");
  expect(await nameOf("first", process.ppid, "server")).toBe("claude-2");
  expect(await nameOf("first", process.pid, "server")).toBe("claude-1");
});

test("a session keeps its name if its host has died, or has started its server through a wrapper", async () => {
  const nameOf = names();
  await nameOf("first", 2 ** 30);
  expect(await nameOf("first", process.pid)).toBe("claude-1");
  expect(await nameOf("first", process.ppid, "server")).toBe("claude-1");
});

import { expect, test } from "vitest";
import { SessionRoutes } from "./session-routes.ts";

test("a session's answers go to each user that has sent in it, once, until that user leaves", () => {
  const users = new SessionRoutes<string>();
  for (const user of ["a", "b", "idle"]) users.add(user);
  for (const [user, session] of [
    ["a", 1],
    ["a", 2],
    ["b", 2],
    ["a", 2],
  ] as const)
    users.sends(user, session);
  const hearers = (): string[] => [1, 2, 3].map((session) => users.of(session).join());
  expect(hearers()).toEqual(["a", "a,b", ""]);
  users.delete("a");
  expect([hearers(), [...users]]).toEqual([
    ["", "b", ""],
    ["b", "idle"],
  ]);
});

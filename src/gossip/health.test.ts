/** Goal: the local health score works as in Lifeguard. Method: the published test vector of memberlist. */
import { expect, test } from "vitest";
import { LocalHealth } from "./health.ts";

test("the score stays between 0 and 7, and each point extends a timeout by its original length", () => {
  const health = new LocalHealth();
  const changes = [0, -1, -10, 1, -1, 10, -1, -1, -1, -1, -1, -1, -1, -1];
  const scores = changes.map((points) => {
    health.change(points);
    expect(health.stretched(500)).toBe(500 * (health.score + 1));
    return health.score;
  });
  expect(scores).toEqual([0, 0, 0, 1, 0, 7, 6, 5, 4, 3, 2, 1, 0, 0]);
});

/** The limit of the slack. `sleeping.test.ts` has the rest, with a driver. */
import { expect, test } from "vitest";
import { microsFromMs } from "../core/ids.ts";
import { Slack } from "./slack.ts";

test("D62: a long pause of an agent with thousands of groups gives at most 5 s", () => {
  const pause = microsFromMs(60_000);
  expect(new Slack().update(pause, 4096, 4096, pause)).toBe(microsFromMs(5000));
});

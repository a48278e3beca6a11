import { describe, expect, test } from "vitest";
import { parseRequestId, requestIdOf, unansweredError, withMembership } from "./call.ts";
import { FakeGateway } from "./test-gateway.ts";

describe("generated request ids", () => {
  test("are parsed, and no others", () => {
    expect(parseRequestId(requestIdOf(12, 345))).toEqual({ session: 12, sequence: 345 });
    for (const text of ["12.345", "@12", "@0.1", "@1.0", "@1.2.3", "@9999999999999999.1", "@a.b", ""]) {
      expect(parseRequestId(text)).toBeUndefined();
    }
  });
});

test("an agent whose log names it as a member is not called removed, even if it knows of no decision", () => {
  const gateway = Object.assign(new FakeGateway(), { isMember: () => false });
  const error = unansweredError("NO_QUORUM", "notDone");
  expect(withMembership(error, gateway)).toBe(error);
  gateway.setStatus({ members: [] });
  expect(withMembership(error, gateway).message).toContain("removed");
});

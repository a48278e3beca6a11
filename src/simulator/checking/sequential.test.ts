/** Sequential consistency is weaker than linearizability: a client may see old values, but not in the wrong order. */
import { describe, expect, it } from "vitest";
import { mapModel, type MapInput, type MapOutput } from "./map.ts";
import type { Operation } from "./operations.ts";
import { registerModel, type RegisterInput, type RegisterOutput } from "./register.ts";
import { checkSequential } from "./sequential.ts";
import { call, never } from "./test-histories.ts";

const put = (client: number, called: number, key: string): Operation<MapInput, MapOutput> =>
  call(client, [called, called + 1], { kind: "put", key, value: "new" }, { kind: "written" });
const get = (client: number, called: number, key: string, value?: string): Operation<MapInput, MapOutput> =>
  call(
    client,
    [called, called + 1],
    { kind: "get", key },
    value === undefined ? { kind: "absent" } : { kind: "found", value },
  );

describe("a sequentially consistent map", () => {
  it("may return old values to another client", () => {
    expect(checkSequential(mapModel, [put(1, 0, "a"), get(2, 2, "a")])).toBe("sequential");
  });

  it("must return a client's own writes", () => {
    expect(checkSequential(mapModel, [put(1, 0, "a"), get(1, 2, "a")])).toBe("notSequential");
  });

  it("may apply a write without an answer after its client's later calls, but not before earlier ones", () => {
    const late = { ...put(1, 2, "a"), returned: never };
    expect(checkSequential(mapModel, [late, get(1, 4, "a"), get(1, 6, "a", "new")])).toBe("sequential");
    expect(checkSequential(mapModel, [get(1, 0, "a", "new"), late])).toBe("notSequential");
  });

  it("has one order of writes for all clients, across keys too", () => {
    const writes = [put(1, 0, "a"), put(2, 0, "b")];
    const first = [get(3, 2, "a", "new"), get(3, 4, "b")];
    expect(checkSequential(mapModel, [...writes, ...first])).toBe("sequential");
    const second = [get(4, 2, "b", "new"), get(4, 4, "a")];
    expect(checkSequential(mapModel, [...writes, ...first, ...second])).toBe("notSequential");
  });

  it("may or may not have executed a call without an answer", () => {
    const lost = call<MapInput, MapOutput>(1, [0, never], { kind: "put", key: "a", value: "new" });
    expect(checkSequential(mapModel, [lost, get(2, 2, "a")])).toBe("sequential");
    expect(checkSequential(mapModel, [lost, get(2, 2, "a", "new")])).toBe("sequential");
    expect(checkSequential(mapModel, [lost, get(2, 2, "a", "new"), get(2, 4, "a")])).toBe("notSequential");
  });

  it("takes a call as unanswered whose end JSON has turned into null", () => {
    const lost = call<MapInput, MapOutput>(1, [0, null as never], { kind: "put", key: "a", value: "new" });
    expect(checkSequential(mapModel, [lost, get(1, 2, "a")])).toBe("sequential");
  });

  it("is unknown if the search reaches its limit", () => {
    expect(checkSequential(mapModel, [put(1, 0, "a"), get(1, 2, "a")], { stepsMax: 1 })).toBe("unknown");
  });
});

describe("a sequentially consistent register", () => {
  it("does not fall back to its initial value after a write of null", () => {
    const verdict = (value: number | null): string =>
      checkSequential(registerModel(7), [
        call<RegisterInput, RegisterOutput>(1, [0, 1], { kind: "write", value: null }, { kind: "written" }),
        call<RegisterInput, RegisterOutput>(1, [2, 3], { kind: "read" }, { kind: "read", value }),
      ]);
    expect([verdict(null), verdict(7)]).toEqual(["sequential", "notSequential"]);
  });
});

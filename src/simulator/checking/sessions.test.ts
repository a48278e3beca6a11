/** Each session guarantee is kept once and broken once, with numbers and with vectors as versions. */
import { describe, expect, it } from "vitest";
import { brokenGuarantees, numberedVersions, type SessionCall, type SessionGuarantee } from "./sessions.ts";

const write = (version: number, key = "k", client = 1): SessionCall<number> => ({
  client,
  kind: "write",
  key,
  version,
});
const read = (version: number, key = "k", client = 1): SessionCall<number> => ({
  client,
  kind: "read",
  key,
  version,
});

const broken = (...calls: SessionCall<number>[]): SessionGuarantee[] =>
  brokenGuarantees(calls, numberedVersions).map(({ guarantee }) => guarantee);

describe("a session", () => {
  it("refuses versions that are texts, by which 9 would follow 10", () => {
    expect(() => broken(write("10" as never), read("9" as never))).toThrow("not texts");
  });

  it("has no other calls than reads and writes", () => {
    expect(() => broken({ ...write(5), kind: "put" as never }, read(4))).toThrow('"read" or "write"');
  });

  it("reads its own writes", () => {
    expect(broken(write(5), read(5), read(6))).toEqual([]);
    expect(broken(write(5), read(4))).toEqual(["readYourWrites"]);
  });

  it("never reads an older version of a key", () => {
    expect(broken(read(5), read(5), read(7))).toEqual([]);
    expect(broken(read(5), read(4))).toEqual(["monotonicReads"]);
  });

  it("has its writes in order", () => {
    expect(broken(write(5), write(6))).toEqual([]);
    expect(broken(write(5), write(5))).toEqual(["monotonicWrites"]);
  });

  it("writes newer versions than it has read", () => {
    expect(broken(read(5), write(6))).toEqual([]);
    expect(broken(read(5), write(4))).toEqual(["writesFollowReads"]);
  });

  it("belongs to one client, and compares reads for each key separately", () => {
    expect(broken(write(5), read(4, "k", 2), read(5), read(1, "other"))).toEqual([]);
  });

  it("keeps the order of writes across keys if versions are comparable", () => {
    const calls = [write(5), write(4, "other")];
    expect(broken(...calls)).toEqual([]);
    const [found] = brokenGuarantees(calls, { ...numberedVersions, writes: "all" });
    expect(found).toEqual({ guarantee: "monotonicWrites", call: calls[1], earlier: calls[0] });
  });

  it("must include everything that it has read if versions are vectors", () => {
    const includes = (version: readonly number[], earlier: readonly number[]): boolean =>
      earlier.every((count, at) => count <= version[at]!);
    const see = (...version: number[]): SessionCall<readonly number[]> => ({
      client: 1,
      kind: "read",
      key: "k",
      version,
    });
    const guarantees = (...calls: SessionCall<readonly number[]>[]): number =>
      brokenGuarantees(calls, { includes, writes: "all" }).length;
    expect(guarantees(see(1, 0), see(1, 1), see(2, 1))).toBe(0);
    expect(guarantees(see(1, 0), see(0, 1))).toBe(1);
    expect(guarantees(see(1, 0), see(0, 1), see(1, 1))).toBe(1);
    expect(guarantees(see(1, 0), see(0, 1), see(0, 2))).toBe(2);
  });
});

/** Elections whose rankings and strongest chains were published. */
import { describe, expect, test } from "vitest";
import { preferences, schulzeRanking, strongestPaths, type WeightedRanking } from "./schulze.ts";

/** For example "8 ACD[B]": eight ballots; choices in brackets were not ranked. */
function ballots(...lines: readonly string[]): WeightedRanking[] {
  return lines.map((line) => {
    const [weight, order = ""] = line.split(" ");
    const places = order
      .replace(/\[.*\]/, "")
      .split("")
      .map((choice) => [choice]);
    return { weight: Number(weight), places };
  });
}

const ranked = (choices: string, ...lines: readonly string[]): string =>
  schulzeRanking(choices.split(""), ballots(...lines))
    .map((place) => place.join("="))
    .join(">");

const fortyFive = ["5 ACBED", "5 ADECB", "8 BEDAC", "3 CABED", "7 CAEBD", "2 CBADE", "7 DCEBA", "8 EBADC"];

describe("Schulze's paper", () => {
  test("example 1: D wins, and the strongest chains are those of the paper", () => {
    const lines = ballots("8 ACDB", "2 BADC", "4 CDBA", "4 DBAC", "3 DCBA");
    const paths = strongestPaths(preferences(["A", "B", "C", "D"], lines));
    expect(paths).toEqual([
      [0, 14, 14, 12],
      [13, 0, 13, 12],
      [13, 15, 0, 12],
      [13, 19, 13, 0],
    ]);
    expect(schulzeRanking(["A", "B", "C", "D"], lines)[0]).toEqual(["D"]);
  });

  test("45 voters: E>A>C>B>D", () => {
    expect(ranked("ABCDE", ...fortyFive)).toBe("E>A>C>B>D");
  });
});

describe("other elections", () => {
  test("the capital of Tennessee is Nashville", () => {
    expect(ranked("MNCK", "42 MNCK", "26 NCKM", "15 CKNM", "17 KCNM")).toBe("N>C>K>M");
  });

  test("a choice that a ballot does not name comes after those that it names", () => {
    expect(ranked("ABC", "1 B[AC]")).toBe("B>A=C");
  });

  test("only wins make a chain: neither a defeat nor a draw does", () => {
    const paths = (...lines: string[]) => strongestPaths(preferences(["A", "B"], ballots(...lines))).flat();
    expect(paths("2 AB", "1 BA")).toEqual([0, 2, 0, 0]);
    expect(paths("1 AB", "1 BA")).toEqual([0, 0, 0, 0]);
  });

  test("three choices in a cycle of equal wins share the first place", () => {
    expect(ranked("ABC", "1 ABC", "1 BCA", "1 CAB")).toBe("A=B=C");
  });
});

/** A member with a twin neither splits nor blocks its group, however the links are cut. We run all schedules of one view, and every 48th of two: all of those take a minute, and have passed (docs/track-record.md). */
import { describe, expect, it } from "vitest";
import { playTwins, twinSchedules, type TwinSchedule } from "./twins.ts";

function failures(schedules: readonly TwinSchedule[]): readonly string[] {
  return schedules.flatMap((schedule) => {
    const { failure, liars } = playTwins(schedule);
    expect(liars).toEqual([`m${schedule.twin + 1}`]);
    return failure === undefined
      ? []
      : [`${JSON.stringify(schedule)}: ${failure.invariant}: ${failure.detail}`];
  });
}

describe("twins", () => {
  it("do no harm in the first view, whichever member has one and however the links are cut", () => {
    expect(failures([...twinSchedules(1)])).toEqual([]);
  });

  it("do no harm over two views", () => {
    expect(failures([...twinSchedules(2)].filter((_, at) => at % 48 === 0))).toEqual([]);
  });

  it("have no equivalent schedules: exchanging the twins or the sides changes nothing", () => {
    const schedules = [...twinSchedules(1)];
    const parted = ({ twin, sides: [bits = 0] }: TwinSchedule): string => {
      const names = [0, 1, 2, 3, twin];
      const on = (side: number): string =>
        names
          .filter((_, at) => ((bits >> at) & 1) === side)
          .toSorted((one, other) => one - other)
          .join("");
      return `${twin}: ${[on(0), on(1)].toSorted().join(" and ")}`;
    };
    // There are 16 ways to split five processes. The 8 with the twins on different sides form pairs.
    expect(schedules).toHaveLength(4 * (8 + 8 / 2));
    expect(new Set(schedules.map(parted)).size).toBe(schedules.length);
  });
});

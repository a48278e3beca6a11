/** Goal: tools trust a recorded kind only if all programs agreed on it. Method: programs with different kinds use one folder in turn. */
import { expect, test } from "vitest";
import { temporaryFolder } from "../../test/support/runtime.ts";
import { groupName } from "../core/ids.ts";
import { KindsFile } from "./kinds-file.ts";

test("a change of kind is reported once, and the kind stays unknown", () => {
  const [folder, main] = [temporaryFolder(), groupName("main")];
  const changed = ["map", undefined, "map"].map((jobs) => {
    const file = new KindsFile(folder);
    const states = file.note(main, new Map(Object.entries({ jobs, refunds: "gates" })));
    file.save();
    return states;
  });
  expect(changed).toEqual([[], ["jobs"], []]);
  expect(Object.keys(new KindsFile(folder).machinesOf(main, "last program")!)).toEqual(["refunds"]);
});

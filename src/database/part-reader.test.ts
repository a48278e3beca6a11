import { expect, test } from "vitest";
import { groupName, logIndex } from "../core/ids.ts";
import { snapshotFileName } from "../journal/snapshot-format.ts";
import type { Engine, Head, Part } from "./engine.ts";
import { PartReader } from "./part-reader.ts";

test("reads every file whole, except the rest of an unfinished snapshot", async () => {
  const snapshot = (kind: "whole" | "temporary"): string =>
    `snapshots/${snapshotFileName(groupName("main"), logIndex(7), kind)}`;
  const stored = [snapshot("whole"), snapshot("temporary"), "journal/segment"].flatMap((path, file) =>
    Array.from({ length: 1000 }, (_, part): Part => {
      return { file: file + 1, part, at: 0, length: 0, bytes: Buffer.from(part === 0 ? path : "") };
    }),
  );
  const parts: Engine["parts"] = async ([file, part], count) =>
    stored.filter((one) => (one.file - file || one.part - part) > 0).slice(0, count);
  const counts = [0, 0, 0];
  for await (const { file } of new PartReader({ parts } as Engine, { generation: 0 } as Head).parts())
    counts[file - 1]! += 1;
  // The fourth page of 256 ends in the draft.
  expect(counts).toEqual([1000, 24, 1000]);
});

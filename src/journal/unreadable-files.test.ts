import { expect, test, vi } from "vitest";
import { blocksOf, JournalStage } from "../../test/support/journal.ts";
import { crc32 } from "../core/checksum.ts";
import { type Disk, DiskError } from "./disk.ts";
import { segmentFileName } from "./format.ts";
import { MemoryDisk } from "./memory-disk.ts";
import { scanSegments } from "./scan.ts";
import { openSnapshotFile } from "./snapshot-reader.ts";

const name = segmentFileName(1);

test.each([
  ["snapshot", (disk: Disk) => openSnapshotFile(disk, name, crc32)],
  ["segment", (disk: Disk) => scanSegments(disk, new Uint8Array(16), crc32)],
])("a %s's file is closed if the disk can't read it", (_, open) => {
  const disk = new MemoryDisk({ soon: (task) => task() });
  const close = vi.fn<() => void>();
  const read = (): never => {
    throw new DiskError("EIO", "a bad sector");
  };
  const file = { ...disk.open(name, "create"), read, close };
  vi.spyOn(disk, "open").mockReturnValue(file);
  expect(() => open(disk)).toThrow("a bad sector");
  expect(close).toHaveBeenCalledOnce();
});

test("J9: a start fails if its last block leaves the page cache before it is copied, and the next start cuts it", () => {
  const stage = new JournalStage().open();
  stage.store("a", "acknowledged");
  stage.store("a", "in the page cache only");
  const { segment, offset, header } = blocksOf(stage).at(-1)!;
  stage.disk.kill();
  stage.disk.damage(segment.name, offset, new Uint8Array(header.length));
  vi.spyOn(stage.disk, "syncNowWith").mockImplementationOnce(() => stage.disk.evict());
  expect(() => stage.open()).toThrow(DiskError);
  expect(stage.kill().recovered("a")).toEqual(["acknowledged"]);
});

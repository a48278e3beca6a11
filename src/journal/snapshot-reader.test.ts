import { expect, test, vi } from "vitest";
import { crc32 } from "../core/checksum.ts";
import { DiskError } from "./disk.ts";
import { MemoryDisk } from "./memory-disk.ts";
import { openSnapshotFile } from "./snapshot-reader.ts";

test("a snapshot's file is closed if the disk can't read its header", () => {
  const disk = new MemoryDisk({ soon: (task) => task() });
  const close = vi.fn<() => void>();
  const read = (): never => {
    throw new DiskError("EIO", "a bad sector");
  };
  const file = { ...disk.open("snapshot", "create"), read, close };
  vi.spyOn(disk, "open").mockReturnValue(file);
  expect(() => openSnapshotFile(disk, "snapshot", crc32)).toThrow("a bad sector");
  expect(close).toHaveBeenCalledOnce();
});

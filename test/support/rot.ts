/** Damages the journal of a stopped agent. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const sectorBytes = 4096;

/** Flips a bit in a block in the middle of the journal. Blocks start at sector boundaries with a magic number. */
export function rot(journal: string): void {
  for (const name of readdirSync(journal).toSorted().toReversed()) {
    const path = join(journal, name);
    const bytes = readFileSync(path);
    const blocks: number[] = [];
    for (let at = sectorBytes; at < bytes.length; at += sectorBytes) {
      if (bytes.toString("latin1", at, at + 4) === "QJBK") blocks.push(at);
    }
    if (blocks.length < 5) continue;
    const at = (blocks[Math.floor(blocks.length / 2)] ?? 0) + 60;
    bytes[at] = (bytes[at] ?? 0) ^ 8;
    writeFileSync(path, bytes);
    return;
  }
  throw new Error("the journal has too few blocks");
}

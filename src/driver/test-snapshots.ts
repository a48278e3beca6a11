/** Groups that take snapshots soon, and the names of their files. */
import { assert } from "../core/assert.ts";
import { command, World } from "./test-world.ts";

export const entryBytes = command(1).length;
export const file = (index: number, suffix = "snapshot"): string =>
  `${index.toString(16).padStart(14, "0")}@main.${suffix}`;

export function worldOf(options: ConstructorParameters<typeof World>[0] = {}): World {
  const world = new World({ snapshotLogBytes: 10 * entryBytes, ...options }).host();
  world.settle();
  return world;
}

/** A world whose durable base is a snapshot at `index`. */
export function worldWithBase(index: number): World {
  const world = worldOf();
  world.apply(index);
  world.group.takeSnapshot(() => {});
  world.settle();
  world.sync();
  assert(world.files().join() === file(index), "the base is the only file");
  return world;
}

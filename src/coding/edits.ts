/** Areas that are taken by an edit, without a call of `take_area`. */
import { limits } from "../core/limits.ts";
import { type AreaFace, checkAreas } from "../faces/leases/area-face.ts";
import { activityIn, holderLine } from "../faces/who.ts";
import { oneLine } from "../platform/one-line.ts";
import { inBatches } from "../platform/turns.ts";
import { anyOverlap, overlap } from "../state/area-names.ts";
import type { AreaHolder } from "../state/areas.ts";
import { inAnyWorktree, type Worktree } from "./worktree.ts";

/** Such an area ends this long after the last edit. */
export const editMs = 600_000;
/** We leave room for the names of sessions, and for `take_area`. */
const editsMax = limits.areasMax / 2;

/** The intents of such areas. During an edit git may show the file as unchanged, so we ask git only about `edited` ones. */
export const editing = "edits it now";
export const edited = "has edited it";

/** Releases edited files that are committed or reverted; true if there were any. Goes by token, so a newer edit stays. */
export async function endCleanEdits(
  areas: AreaFace,
  tree: Worktree,
  holders: readonly AreaHolder[],
): Promise<boolean> {
  const edits = holders.filter(({ intent }) => intent === edited);
  const clean = await tree.cleanAmong(new Map(edits.map((edit) => [edit.areas[0]!, edit.sinceMs])));
  const ended = edits.filter((edit) => clean.has(edit.areas[0]!));
  await Promise.all(ended.map(async ({ token }) => areas.evict(token)));
  return ended.length > 0;
}

const sweepPauseMs = 30_000;
/** A call that takes more files does not wait for the pause: it would lose them in place of committed ones. */
const fewFiles = 10;
/** Each starts git twice, and a start blocks the event loop. */
const treesAtOnce = 2;

/** `endCleanEdits` for all worktrees of a repository. At the limit of held files, each edit asks for that, so they share a run, and pause. */
export class Sweep {
  #running: Promise<unknown> | undefined;
  #nextMs = 0;

  async run(
    areas: AreaFace,
    trees: readonly Worktree[],
    holders: readonly AreaHolder[],
    newFiles: number,
  ): Promise<void> {
    if (newFiles > fewFiles || performance.now() >= this.#nextMs)
      this.#running ??= inBatches(trees, treesAtOnce, async (some) =>
        Promise.all(some.map(async (tree) => endCleanEdits(areas, tree, holders))),
      ).finally(() => {
        this.#running = undefined;
        this.#nextMs = performance.now() + sweepPauseMs;
      });
    await this.#running;
  }
}

/** The edits to release so that `more` fit: the oldest of the session that has most. */
export function surplusEdits(holders: readonly AreaHolder[], more: number): readonly AreaHolder[] {
  const edits = holders.filter(({ intent }) => intent === edited);
  const bySession = [...Map.groupBy(edits, ({ holder }) => holder).values()];
  return bySession
    .toSorted((a, b) => b.length - a.length)
    .flat()
    .slice(0, Math.max(0, edits.length + more - editsMax));
}

/** A line for each other client that has the same files in another worktree. */
export function inOtherWorktrees(
  holders: readonly AreaHolder[],
  name: string,
  areas: readonly string[],
): readonly string[] {
  const paths = areas.map(inAnyWorktree);
  const isSameElsewhere = (one: string): boolean => {
    const path = inAnyWorktree(one);
    return areas.some((own, at) => overlap(path, paths[at]!) && !overlap(one, own));
  };
  return holders
    .filter((other) => other.holder !== name && other.token > 0 && other.areas.some(isSameElsewhere))
    .map((other) => `In another worktree, ${holderLine(other, oneLine)}`);
}

/** Like `inOtherWorktrees`, without those that came after this client took the file's area: or else each would block the other. */
export const earlierInOtherWorktrees: typeof inOtherWorktrees = (holders, name, files) => {
  const taken = holders.filter(
    ({ holder, token, shared, intent }) =>
      holder === name && token > 0 && !shared && intent !== editing && intent !== edited,
  );
  return files.flatMap((file) => {
    const first = Math.min(
      ...taken.filter(({ areas }) => anyOverlap(areas, [file])).map(({ token }) => token),
    );
    const earlier = holders.filter(({ token }) => token < first);
    return inOtherWorktrees(earlier, name, [file]);
  });
};

/** Like `activityIn`, but a path stands for that path in every worktree. */
export const activityInWorktrees: typeof activityIn = async (state, area, call) => {
  if (area === undefined) return activityIn(state, area, call);
  const meant = checkAreas([area]);
  const areas = (await state.areas.list(undefined, call)).filter((holder) =>
    anyOverlap([...holder.areas, ...holder.areas.map(inAnyWorktree)], meant),
  );
  return { areas, locks: [], queues: [] };
};

/** Areas that are taken by an edit, without a call of `take_area`. */
import { type AreaFace, checkAreas } from "../faces/area-face.ts";
import { activityIn, holderLine } from "../faces/who.ts";
import { oneLine } from "../platform/one-line.ts";
import { anyOverlap, overlap } from "../state/area-names.ts";
import type { AreaHolder } from "../state/areas.ts";
import { inAnyWorktree, type Worktree } from "./worktree.ts";

/** Such an area ends this long after the last edit. */
export const editMs = 600_000;

/** The intents of such areas. During an edit git may show the file as unchanged, so we ask git only about `edited` ones. */
export const editing = "edits it now";
export const edited = "has edited it";

/** Releases edited files that are committed or reverted; true if there were any. Goes by token, so a newer edit stays. */
export async function endCleanEdits(
  areas: AreaFace,
  tree: Worktree,
  holders: readonly AreaHolder[],
): Promise<boolean> {
  let hasEnded = false;
  for (const {
    intent,
    areas: [area = ""],
    token,
  } of holders) {
    // oxlint-disable-next-line no-await-in-loop -- one git at a time
    if (intent !== edited || !(await tree.isClean(area))) continue;
    // oxlint-disable-next-line no-await-in-loop -- the same
    await areas.evict(token);
    hasEnded = true;
  }
  return hasEnded;
}

/** A line for each other client that has the same files in another worktree. */
export function inOtherWorktrees(
  holders: readonly AreaHolder[],
  name: string,
  areas: readonly string[],
): readonly string[] {
  const isSameElsewhere = (one: string): boolean =>
    areas.some((own) => !overlap(one, own) && overlap(inAnyWorktree(one), inAnyWorktree(own)));
  return holders
    .filter((other) => other.holder !== name && other.token > 0 && other.areas.some(isSameElsewhere))
    .map((other) => `In another worktree, ${holderLine(other, oneLine)}`);
}

/** Like `activityIn`, but a path stands for that path in every worktree. */
export const activityInWorktrees: typeof activityIn = async (state, area, call) => {
  if (area === undefined) return activityIn(state, area, call);
  const meant = checkAreas([area]);
  const areas = (await state.areas.list(undefined, call)).filter((holder) =>
    anyOverlap([...holder.areas, ...holder.areas.map(inAnyWorktree)], meant),
  );
  return { areas, locks: [], queues: [] };
};

/** Tools for sharing work: who does what, areas, locks and tasks. */
import { existsSync, statSync } from "node:fs";
import { isAbsolute, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import * as v from "valibot";

import { activityInWorktrees, edited, endCleanEdits, inOtherWorktrees } from "../coding/edits.ts";
import { inAnyWorktree, type Worktree } from "../coding/worktree.ts";
import { badOption } from "../core/arguments.ts";
import { limits } from "../core/limits.ts";
import { type AreaLease, checkAreas } from "../faces/leases/area-face.ts";
import type { HeldTask } from "../faces/queues/held-task.ts";
import type { Json } from "../core/json.ts";
import { activityLines, holderLine, taskAreas } from "../faces/who.ts";
import { oneLine } from "../platform/one-line.ts";
import { runsUnderAll } from "../platform/within.ts";
import { anyOverlap, isPath } from "../state/area-names.ts";
import { ttlMs } from "./session.ts";
import { omittable, text, tool, type Tool } from "./tool.ts";
import { taskRequestId } from "../coding/task-id.ts";

/** More would fill the model's context. */
const linesMax = 60;
const gitCheckMs = 2000;
/** The model never gets this answer, so it must not be left with what the call took. */
const wasCancelled = "Cancelled.";
const hadBefore =
  "Your session had some of this already. If another of its agents took it, don't edit there and don't leave it.";

const areas = v.pipe(
  v.array(text("A file or folder from the project's root, or a name like db:migrations", 1024)),
  v.maxLength(limits.areasPerRequestMax),
);
const queue = v.optional(text("The list of tasks"), "tasks");

/** How many calls for the same areas were not cancelled. They may share a lease, or each new lease replaces the one before. */
const callsByLease = new WeakMap<AreaLease, { count: number }>();

/** The model never gets the answer of a cancelled call. So we release the areas, unless another call has asked for them. */
async function withdrawCall(
  held: Map<string, AreaLease>,
  key: string,
  calls: { count: number },
): Promise<string> {
  const lease = held.get(key);
  calls.count -= 1;
  if (calls.count > 0 || lease === undefined || callsByLease.get(lease) !== calls) return wasCancelled;
  held.delete(key);
  await lease.release();
  return wasCancelled;
}

function firstOf(lines: readonly string[]): readonly string[] {
  if (lines.length <= linesMax) return lines;
  return [...lines.slice(0, linesMax), `And ${lines.length - linesMax} more: ask who for one area.`];
}

function areasIn(tree: Worktree, given: readonly string[]): readonly string[] {
  return checkAreas(
    given.map((typed) => {
      const area = withoutLines(tree, typed.startsWith("file:///") ? fileURLToPath(typed) : typed);
      // Leave patterns to `checkAreas`, which explains why it refuses them. `C:\…` is a path, not a name.
      const isName = area.includes("*") || (!isPath(area) && !isAbsolute(area));
      const path = isName ? area : /^(?:~[/\\]|$)/.test(area.trim()) ? undefined : tree.areaOf(area.trim());
      if (path !== undefined) return path;
      throw badOption(
        `"${area}" is outside the project, empty or too long.`,
        `Give a path within ${tree.root}, or a name like db:migrations.`,
      );
    }),
  );
}

/** `a.ts:10-20` stands for that whole file. Without such a file it is a name, like `port:3000`. */
function withoutLines(tree: Worktree, area: string): string {
  const file = area.trim().replace(/(?::\d+(?:-\d+)?){1,2}$/, "");
  if (file === area.trim()) return area;
  const path = resolve(tree.root, file);
  return existsSync(path) && statSync(path).isFile() ? file : area;
}

export const workTools: readonly Tool[] = [
  tool({
    name: "who",
    does: "Shows which other agents work on which files, locks and tasks, and why. Call it before you plan.",
    input: { area: omittable(text("Only this file, folder or name", 1024)) },
    changesNothing: true,
    run: async ({ area }, { session, tree }) => {
      const meant =
        area === undefined || area.startsWith("worktree:") ? area : inAnyWorktree(areasIn(tree, [area])[0]!);
      const all = activityLines(await activityInWorktrees(session.state, meant, {}), oneLine, meant);
      // One shell command may edit more files than we show, so those come last.
      const isEdit = (line: string): boolean => line.includes(`: ${edited} (`);
      const lines = [...all.filter((line) => !isEdit(line)), ...all.filter(isEdit)];
      return [`You are ${session.name}.`, ...firstOf(lines)].join("\n");
    },
  }),
  tool({
    name: "take_area",
    does: "Reserves files or folders before you edit them: all or none. They are yours until leave_area; no need to renew.",
    input: {
      areas: v.pipe(areas, v.minLength(1)),
      intent: text("What you will do there, for the others", limits.intentCharactersMax),
      shared: v.optional(v.pipe(v.boolean(), v.description("You only need them unchanged"))),
      wait: v.optional(v.pipe(v.boolean(), v.description("Stand in line if they are taken"))),
    },
    run: async ({ intent, shared, wait, ...input }, context) => {
      const { session, tree } = context;
      const wanted = areasIn(tree, input.areas);
      const options = { intent, shared, ttlMs };
      const { areas: face } = session.state;
      const key = JSON.stringify([shared === true, ...wanted.toSorted()]);
      const inTheWay = async () =>
        (await face.list()).filter(
          (other) => other.holder !== session.name && anyOverlap(other.areas, wanted),
        );
      const endEdits = async () => endCleanEdits(face, tree, await inTheWay());
      const acquire = async (signal: AbortSignal): Promise<AreaLease> => {
        // We are not notified of commits, so poll git.
        const looking = setInterval(() => void endEdits().catch(() => {}), gitCheckMs);
        return face.acquire(wanted, { ...options, signal }).finally(() => clearInterval(looking));
      };
      await endEdits();
      const tried =
        wait === true || session.areaLine.has(key) ? undefined : await face.tryAcquire(wanted, options);
      const lease =
        tried === undefined
          ? await session.areaLine.wait(key, acquire, context)
          : tried.kind === "held" && tried.lease;
      if (lease) {
        const had = [...session.areas.values()].flatMap((own) => own.areas);
        const repeated = session.areas.get(key) ?? lease;
        session.areas.set(key, lease);
        const calls = (repeated.remainingMs !== 0 && callsByLease.get(repeated)) || { count: 0 };
        callsByLease.set(lease, calls);
        calls.count += 1;
        // The areas are taken, so the call must not fail with "Nothing was done".
        const holders = await face.list().catch(() => []);
        const rivals = inOtherWorktrees(holders, session.name, wanted);
        // Between worktrees the older token wins, so a repeat must not give it up.
        const isOldHeld = repeated.remainingMs > 0 && holders.some(({ token }) => token === repeated.token);
        const keepsOld = rivals.length > 0 && isOldHeld && session.areas.get(key) === lease;
        if (keepsOld) session.areas.set(key, repeated);
        if (repeated !== lease) await (keepsOld ? lease : repeated).release();
        if (context.cancelled.aborted) return withdrawCall(session.areas, key, calls);
        return [
          `You have ${wanted.join(", ")}. Call leave_area when you are done there.`,
          ...(shared !== true && anyOverlap(had, wanted) ? [hadBefore] : []),
          ...firstOf(rivals),
        ].join("\n");
      }
      const next =
        tried === undefined
          ? "You are in line. Call take_area again with the same areas within a minute, or leave_area to give up."
          : "Work on something else, or call again with wait: true.";
      const lines = firstOf((await inTheWay()).map((other) => holderLine(other, oneLine)));
      return [`Not yours: don't edit there. ${next}`, ...lines].join("\n");
    },
  }),
  tool({
    name: "leave_area",
    does: "Frees areas that you took, with those taken in the same call. Without areas: all, also those of subagents.",
    input: { areas: v.optional(areas) },
    run: async ({ areas: given = [] }, { session, tree }) => {
      const meant = given.length === 0 ? undefined : areasIn(tree, given);
      const isMeant = (some: readonly string[]): boolean => meant === undefined || anyOverlap(some, meant);
      session.areaLine.leave((key) => isMeant((JSON.parse(key) as string[]).slice(1)));
      const leases = [...session.areas].filter(([, lease]) => isMeant(lease.areas));
      for (const [key] of leases) session.areas.delete(key);
      await Promise.all(leases.map(async ([, lease]) => lease.release()));
      const left = leases.flatMap(([, lease]) => lease.areas).join(", ");
      const kept = `You hold ${session.held.join(", ") || "nothing"}, besides edited files until they are committed.`;
      return `${left === "" ? "You had taken none of these, and don't wait for them now" : `You have left ${left}`}. ${kept}`;
    },
  }),
  tool({
    name: "next_task",
    does: "Takes the next open task. No other agent gets it. Report with task_done.",
    input: { queue, wait: v.optional(v.pipe(v.boolean(), v.description("Wait a little for one"))) },
    run: async ({ queue: name, wait }, { session, waitMs, cancelled }) => {
      const { queues, areas: face } = session.state;
      const task = await queues.claim(name, {
        ttlMs,
        timeoutMs: wait === true ? waitMs : 1,
        signal: cancelled,
      });
      if (task === undefined) {
        const { ready, claimed, blocked, delayed } = await queues.get(name);
        if (ready > 0) return "A task has just become ready. Call next_task again.";
        // The model may have forgotten a task, or missed the answer that gave it one. It must not wait for itself.
        const own = [...session.tasks.keys()].join(", ");
        const yours = own === "" ? "" : ` Your session has not finished task ${own}: see who.`;
        return claimed + blocked + delayed === 0
          ? `${name} has no open tasks.`
          : `No task is ready: ${claimed} in work, ${blocked + delayed} waiting.${yours} Call again with wait: true, or stop.`;
      }
      const what = typeof task.value === "string" ? task.value : JSON.stringify(task.value);
      // Only so that `who` shows it.
      const shown = { intent: what.slice(0, limits.intentCharactersMax), shared: true, ttlMs };
      const tried = await face.tryAcquire(`${taskAreas}${task.id}`, shown).catch(() => undefined);
      const area = tried?.kind === "held" ? tried.lease : undefined;
      if (cancelled.aborted) {
        await Promise.all([(task as HeldTask<Json>).decline(), area?.release()]);
        return wasCancelled;
      }
      session.tasks.set(task.id, { task, area });
      session.lostTasks.delete(task.id);
      const again = task.attempt > 1 ? ` This is attempt ${task.attempt}: check what was done before.` : "";
      return `Task ${task.id} is yours.${again} Call task_done with id ${task.id} when it is finished.\n${what}`;
    },
  }),
  tool({
    name: "task_done",
    does: "Finishes a task of yours. With failed, it goes back for another attempt.",
    input: { id: v.pipe(v.number(), v.integer()), failed: omittable(text("Why you could not do it", 300)) },
    run: async ({ id, failed }, { session }) => {
      const { task, area } = session.tasks.get(id) ?? { task: session.lostTasks.get(id) };
      if (task === undefined)
        throw badOption(
          `Task ${id} is not yours.`,
          `Yours: ${[...session.tasks.keys()].join(", ") || "none; call next_task"}.`,
        );
      // If another call is ending the task, `acknowledge` only waits for its outcome.
      const { isEnding } = task as HeldTask<Json>;
      const isDone =
        failed === undefined || isEnding ? await task.acknowledge() : await task.giveBack({ reason: failed });
      session.tasks.delete(id);
      const wasLost = session.lostTasks.delete(id);
      await area?.release();
      if (isDone === true) return `Task ${id} is done.`;
      if (isEnding) return `Task ${id} is not done: another call has given it back, or it had expired.`;
      if (failed === undefined)
        return `Too late: task ${id} had expired, so another agent may take it. Tell the user what you did.`;
      return wasLost
        ? `Task ${id} had expired, so another agent may have taken it.`
        : `Task ${id} is given back. It gets another attempt if it has one left.`;
    },
  }),
  tool({
    name: "add_tasks",
    does: "Adds tasks for any agent. A text that was added lately is not added again.",
    input: {
      tasks: v.pipe(
        v.array(text("What to do, complete in itself", 10_000)),
        v.minLength(1),
        v.maxLength(100),
      ),
      queue,
    },
    run: async ({ tasks, queue: name }, { session }) => {
      const ids = await Promise.all(
        tasks.map(async (task) => {
          const requestId = taskRequestId(name, task);
          return session.state.queues.enqueue(name, task, { requestId });
        }),
      );
      return `The tasks have the ids ${ids.join(", ")}. Take one with next_task. A text that was added before keeps its id, and may be done.`;
    },
  }),
  tool({
    name: "lock",
    does: "Waits for your turn at something that only one may do at a time: a merge, a deploy. Call unlock after it.",
    input: { name: text("Like merge") },
    run: async ({ name }, context) => {
      const { session } = context;
      const { leases } = session.state;
      const acquire = async (signal: AbortSignal) => leases.acquire(name, { ttlMs, signal });
      const lease = session.locks.get(name) ?? (await session.lockLine.wait(name, acquire, context));
      if (lease === undefined) {
        const { holders } = await leases.get(name);
        if (runsUnderAll(name, holders)) {
          session.lockLine.leave((key) => key === name);
          return `You can't get ${name}: you were started under quorate lock ${name}, which holds it until you end. Tell the user.`;
        }
        // Our own name may be there because of a grant that has just come, or a lost lease that has yet to expire.
        const others = holders.map(({ holder }) => holder).filter((holder) => holder !== session.name);
        const who = others.length > 0 ? `: ${oneLine(others.join(", "))} has ${name}` : "";
        return `Not yet${who}. You are in line: call lock again within a minute, or unlock to give up.`;
      }
      // Subagents share this server, and Claude Code does not say which of them calls.
      if (session.locks.has(name))
        return `Your session already has the lock ${name}, with the fencing token ${lease.token}. If another of its agents took it, don't go on and don't unlock: call lock again later.`;
      session.locks.set(name, lease);
      return `You have the lock ${name}, with the fencing token ${lease.token}. Call unlock when you are done.`;
    },
  }),
  tool({
    name: "unlock",
    does: "Releases a lock.",
    input: { name: text("As given to lock") },
    run: async ({ name }, { session }) => {
      const lease = session.locks.get(name);
      session.lockLine.leave((key) => key === name);
      session.locks.delete(name);
      await lease?.release();
      return lease === undefined
        ? `You neither have the lock ${name} nor wait for it now.`
        : `You have given up the lock ${name}.`;
    },
  }),
];

import { existsSync } from "node:fs";
import { basename, join } from "node:path";

import type { Command } from "commander";

import { LockHolder } from "../../files/folder-lock.ts";
import { duration } from "../../platform/numbers.ts";
import { agentFoldersIn, isAgentFolder } from "../cluster/cluster-folder.ts";
import { removeLeftovers } from "../cluster/leftovers.ts";
import type { CommandContext } from "../context.ts";
import { interruption, refusal } from "../failure.ts";
import { NearestOption, newCommand } from "../options.ts";
import { clusterFolder } from "../places.ts";
import { withProgress } from "../terminal/progress.ts";

/** The holder of a folder's lock: an agent for its data folder, or `quorate up` for the folder above. */
interface Running {
  readonly name: string;
  readonly holder: LockHolder;
}

/** Agents hand over leadership first, and `quorate up` gives its agents 7 s. SIGKILL follows this limit, and loses no data. */
const politeMsMax = 8000;

export function downCommand(context: CommandContext): Command {
  const command = newCommand("down", "stop the agents on this machine, however they were started", [
    "quorate down",
    "quorate down agent_3",
  ])
    .argument("[agent...]", "only these (default: all)")
    .addOption(new NearestOption("folder of `quorate up`"));
  return context.act(command, async (ids: readonly string[], { data }: { readonly data?: string }) => {
    const folder = clusterFolder(data);
    const dataFolders = ids.length === 0 ? agentFoldersIn(folder) : ids.map((id) => folderOf(id, folder));
    const agents = await running(dataFolders);
    const killed = await withProgress(context, async (tell) => {
      tell(`waiting for ${agents.map(({ name }) => name).join(", ")} to stop`);
      // Agents of a `quorate up` in the foreground stop only together with it.
      if (ids.length === 0) await end(await running([folder]), context.interrupts);
      return end(agents, context.interrupts);
    });
    await Promise.all(dataFolders.map(removeLeftovers));
    const stopped = agents.map((one) => ({
      id: one.name,
      pid: one.holder.pid,
      killed: killed.includes(one),
    }));
    const how = `, killed after ${duration(politeMsMax)}`;
    const names = stopped.map((one) => `${one.id} (process ${one.pid}${one.killed ? how : ""})`).join(", ");
    context.result({ folder, stopped }, [
      stopped.length === 0
        ? `No agent ${ids.length === 0 ? "" : `named ${ids.join(" or ")} `}runs in ${folder}.`
        : `${context.printers.out.paint("green", "✔")} stopped ${names}; the data stays in ${folder}`,
    ]);
  });
}

function folderOf(id: string, folder: string): string {
  const dataFolder = join(folder, id);
  if (isAgentFolder(dataFolder)) return dataFolder;
  const known = agentFoldersIn(folder).map((path) => basename(path));
  throw refusal("DATA_MISSING", `There is no agent ${id} in ${folder}.`, `There are: ${known.join(", ")}.`);
}

async function running(folders: readonly string[]): Promise<readonly Running[]> {
  const found = await Promise.all(
    folders.map(async (folder) => {
      const holder = existsSync(folder) ? await LockHolder.of(folder) : undefined;
      return holder === undefined ? [] : [{ name: basename(folder), holder }];
    }),
  );
  return found.flat();
}

/** Resolves once all of these processes have ended, to those that needed SIGKILL. */
async function end(those: readonly Running[], interrupts: AbortSignal): Promise<readonly Running[]> {
  const hidden = those.find(({ holder }) => !holder.isInSight);
  if (hidden !== undefined) {
    throw refusal(
      "DATA_LOCKED",
      `${hidden.name} can't be stopped from here: it is process ${hidden.holder.pid} in another container or on another machine.`,
      hidden.holder.remedy,
    );
  }
  const stubborn = await survivors(those, "SIGTERM", interrupts);
  const stuck = await survivors(stubborn, "SIGKILL", interrupts);
  if (stuck.length === 0) return stubborn;
  throw refusal(
    "DATA_LOCKED",
    `${stuck.map(({ name }) => name).join(", ")} can't be stopped, not even with SIGKILL.`,
    "Probably its disk hangs. See: quorate doctor",
  );
}

/** Sends the signal, and resolves to the processes that it did not end in time. */
async function survivors(
  those: readonly Running[],
  signal: "SIGTERM" | "SIGKILL",
  interrupts: AbortSignal,
): Promise<readonly Running[]> {
  await Promise.all(those.map(async ({ holder }) => holder.signal(signal)));
  const ended = await Promise.all(
    those.map(async ({ holder }) => holder.endsWithin(politeMsMax, interrupts)),
  );
  const left = those.filter((_, at) => !ended[at]);
  if (left.length === 0 || !interrupts.aborted) return left;
  throw interruption(
    "Interrupted before they had stopped.",
    "They were told to stop, and will: quorate status shows it.",
    "unknown",
  );
}

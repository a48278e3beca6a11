/** Lets commands accept a database URL instead of a folder. */
import type { Command } from "commander";

import { isDatabaseUrl } from "../../database/url.ts";
import { interruption, usageFailure } from "../failure.ts";
import { DataOption } from "../options.ts";

/** These open the database themselves. */
const hosting = new Set(["up", "agent", "restore", "recover"]);

/** Puts the URL into `database`. A command that talks to agents also gets the active replica as its `agent`. */
export async function findInDatabase(
  command: Command,
  options: { json?: boolean; data?: string; agent?: readonly string[]; database?: string; timeout?: number },
  interrupts: AbortSignal,
): Promise<void> {
  const hasDefault = command.options.some((option) => option instanceof DataOption);
  const url = options.data ?? (hasDefault ? process.env["QUORATE_DATA"] : undefined);
  if (!isDatabaseUrl(url)) return;
  if (hosting.has(command.name())) return void (options.database = url);
  if (options.agent === undefined || (command.parent?.name() === "members" && command.name() !== "list"))
    throw usageFailure(
      "This command is not for a data folder in a database.",
      "It needs a folder on a disk: see docs/database.md.",
    );
  delete options.data;
  if (options.agent.length > 0) return;
  options.database = url;
  // Scheduled backups find the replica themselves, and wait while the database is down.
  if (command.name() === "backup" && "every" in options) return;
  Object.assign(options, await atActiveReplica(options, interrupts));
}

/**
 * The options, with the replica that is active now as their `agent`; unchanged without a database. Clients follow takeovers by
 * themselves. A command that runs for long and asks agents directly must call this again.
 */
export async function atActiveReplica<
  Options extends { readonly database?: string; readonly timeout?: number },
>(options: Options, interrupts: AbortSignal): Promise<Options> {
  if (options.database === undefined) return options;
  const { Finder } = await import("../../database/finder.ts");
  const finder = await Finder.open(options.database, options.timeout ?? 0, interrupts).catch(
    (error: unknown) => {
      throw interrupts.aborted
        ? interruption("Interrupted while waiting for a replica.", "Nothing was changed.")
        : error;
    },
  );
  await finder.close();
  return { ...options, agent: [finder.address] };
}

/** Makes a required `--data` optional if QUORATE_DATA is a database URL, to keep its password out of the process list. */
export function withDatabaseDefault(command: Command): Command {
  const url = process.env["QUORATE_DATA"];
  return isDatabaseUrl(url) ? command.setOptionValue("data", url) : command;
}

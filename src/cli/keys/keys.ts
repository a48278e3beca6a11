import { isIP } from "node:net";

import { type Command, InvalidArgumentError, Option } from "commander";

import { present } from "../../core/assert.ts";
import { agentId } from "../../core/ids.ts";
import { shellQuoted } from "../../core/shell-quoted.ts";
import { credentialsFileName, howToReplaceAuthority, warningDays } from "../../net/tls/credentials.ts";
import type { CommandContext } from "../context.ts";
import { usageFailure } from "../failure.ts";
import { newCommand, timeIn } from "../options.ts";
import { tableLines } from "../terminal/table.ts";
import { type KeyFile, keysIn, makeKeys } from "./key-folder.ts";

interface KeysOptions {
  readonly in: string;
  readonly client?: true;
  readonly days?: number;
  readonly host: readonly string[];
  readonly trust?: string;
  readonly force?: true;
}

export function keysCommand(context: CommandContext): Command {
  const command = newCommand("keys", "create TLS keys for agents and clients", [
    "quorate keys a b c            # keys/a.pem, keys/b.pem, keys/c.pem",
    "quorate keys --client ann     # for a client that is not an agent",
    "quorate keys                  # list them, with their expiry dates",
  ])
    .argument("[names...]", "agents or clients; without names: list the existing keys")
    .option("--in <folder>", "folder of the keys and of the authority that signs them", "keys")
    .option("--client", "create keys for clients: admins, until `quorate access` gives them another role")
    .addOption(
      new Option(
        "--host <name>",
        "a host name or IP address under which HTTPS clients reach these agents; may be repeated",
      )
        .argParser((text, before: readonly string[]) => [...before, hostFrom(text)])
        .default([], "those of a replaced key; always localhost and the agent's name"),
    )
    .option(
      "--days <time>",
      "when they expire: 90, 90d or 36h (default: with the authority)",
      timeIn("d", 3650),
    )
    .option(
      "--trust <file>",
      "also trust the keys of another authority, given by its authority.pem; for moving from one to the other",
    )
    .option("--force", "replace existing keys, for example before they expire");
  return context.act(command, async (names: readonly string[], options: KeysOptions) => {
    const { in: folder } = options;
    if (names.length === 0) {
      // `--days` alone lists the keys, as it did in the first release.
      if (
        options.client === true ||
        options.force === true ||
        options.trust !== undefined ||
        options.host.length > 0
      ) {
        throw usageFailure("No name is given.", "Name the agents or clients: quorate keys --client ann");
      }
      const files = keysIn(folder);
      context.result({ folder, files }, linesOf(files, context));
      return;
    }
    const { files, newAuthority, narrowedFiles, authorityDaysLeft } = await makeKeys(folder, {
      names: names.map((name) => agentId(name)),
      isAgent: options.client !== true,
      days: options.days,
      alsoTrusted: options.trust,
      hostsOf: () => options.host,
      replace: options.force,
    });
    if (narrowedFiles.length > 0)
      context.note(
        `Another authority is no longer trusted in ${narrowedFiles.join(", ")}. To keep it, repeat this with --force --trust <its authority.pem>.`,
      );
    if (authorityDaysLeft < warningDays)
      context.note(`The authority expires soon, and no key lasts longer. ${howToReplaceAuthority}`);
    const { file, name } = present(files[0], "at least one name was given");
    const use =
      options.client === true
        ? `quorate status --agent <host:port> --keys ${shellQuoted(file)}`
        : options.force === true
          ? `copy it to the agent's folder as ${credentialsFileName}; the agent uses it a second later`
          : `quorate init --id ${name} --listen <host:port> … --keys ${shellQuoted(file)}`;
    context.result({ folder, files }, [
      ...linesOf(files, context),
      ...(newAuthority === undefined ? [] : [aboutAuthority(newAuthority)]),
      `Give each file only to its owner. Then: ${use}`,
    ]);
  });
}

function hostFrom(text: string): string {
  const host = text.replace(/^\[(.*)\]$/, "$1").toLowerCase();
  if (isIP(host) !== 0 || /^(\*\.)?[\w.-]{1,253}$/.test(host)) return host;
  throw new InvalidArgumentError("Give a host name or an IP address, without a port: agents.example.com");
}

/** Shown whenever an authority was created. */
export function aboutAuthority(file: string): string {
  return `${file} signed these keys. Keep it safe and away from the agents: its owner can give anyone access.`;
}

function linesOf(files: readonly KeyFile[], context: CommandContext): string[] {
  const rows = files.map(({ file, name, isAgent, until }) => [
    file,
    `${isAgent ? "agent" : "client"} ${name}`,
    until,
  ]);
  return tableLines(["file", "owner", "valid until"], rows, context.printers.out.paint);
}

/** Commands for the roles of a group's clients. */
import { type Command, Option } from "commander";

import { groupDefault } from "../core/ids.ts";
import { shellQuoted } from "../core/shell-quoted.ts";
import { type ClientRole, type Grant, localClients, otherCertificates } from "../state/grants.ts";
import { changeGrants } from "./change-grants.ts";
import { type OpenLog, useGroup } from "./connection.ts";
import type { CommandContext } from "./context.ts";
import { newCommand, repeatedOption, withCommands } from "./options.ts";
import { tableLines } from "./terminal/table.ts";
import { shownText } from "./input/values.ts";
import type { GrantOptions, OwnRights } from "../faces/access-face.ts";
import { usageFailure } from "./failure.ts";

interface RoleOptions {
  readonly role: Exclude<ClientRole, "none">;
  readonly prefix: readonly string[];
  readonly everywhere?: true;
}

export function accessCommand(context: CommandContext): Command {
  const command = newCommand("access", "say who may read, write and administer; make and revoke tokens", [
    "quorate access token ci --role write --prefix build/",
    "quorate access grant ann --role read       # for her certificate",
    "quorate access revoke ci",
    "QUORATE_ACCESS_TOKEN=quorate_… quorate get build/last",
  ]);
  const commands = [
    listCommand(context),
    meCommand(context),
    tokenCommand(context),
    grantCommand(context),
    revokeCommand(context),
  ] as const;
  for (const inner of commands)
    inner.option("--group <name>", "the group; each has its own roles", groupDefault);
  return withCommands(command, commands);
}

function listCommand(context: CommandContext): Command {
  const command = newCommand("list", "list the roles (the default)", ["quorate access list --json"]);
  return useGroup(context, command, async ({ log, call }) => {
    const decided = await log.access.list(call);
    const byDefault = [localClients, otherCertificates]
      .filter((name) => !decided.some((grant) => grant.name === name))
      .map((name): Grant => ({ name, role: "admin" }));
    const grants = [...decided, ...byDefault];
    const rows = grants.map((grant) => [shownText(grant.name), roleText(grant), proofText(grant)]);
    context.result({ grants }, tableLines(["name", "role", "for"], rows, context.printers.out.paint));
  });
}

function meCommand(context: CommandContext): Command {
  const command = newCommand("me", "print your own name and role", ["quorate access me"]);
  return useGroup(context, command, async ({ log, call }) => {
    const rights = await log.access.me(call);
    context.result(rights, [`${shownText(rights.name ?? localClients)} has the role ${roleText(rights)}`]);
  });
}

function tokenCommand(context: CommandContext): Command {
  const command = newCommand(
    "token",
    "print a new token for a name; it replaces an earlier one, or the name's certificates",
    ["quorate access token prometheus --role read > token"],
  )
    .argument("<name>", "whose token it is")
    .option("--pin", "ask the first agent that answers, not the leader; for one with --local-admin");
  return useGroup(context, withRole(command), async (group, name: string, options: RoleOptions) => {
    const grant = wantedGrant(name, options);
    const token = await keepingPrefixes(group, name, options, async (call) =>
      group.log.access.newToken(name, options.role, call),
    );
    await context.deliver(
      { ...grant, token },
      [token],
      "The new token could not be printed, and an earlier one no longer works.",
    );
    // Scripts only need the token, so they get no advice.
    if (context.json || !context.printers.out.isTerminal) return;
    context.printers.err.line(
      `It is shown only once. Use it as QUORATE_ACCESS_TOKEN, or by HTTP as "Authorization: Bearer TOKEN".`,
    );
  });
}

function grantCommand(context: CommandContext): Command {
  const command = newCommand("grant", "set the role of a name's certificate or token", [
    "quorate access grant ann --role write --prefix refund:",
    `quorate access grant ${localClients} --role read      # clients with neither`,
    `quorate access grant ${otherCertificates} --role read     # certificates that are not listed`,
  ]).argument("<name>", "the name in the certificate, or that of the token");
  return useGroup(context, withRole(command), async (group, name: string, options: RoleOptions) => {
    const grant = wantedGrant(name, options);
    const before = await keepingPrefixes(group, name, options, async (call) =>
      group.log.access.grant(name, grant.role, call),
    );
    const line = `${shownText(name)} has the role ${roleText(grant)}, for ${proofText({ ...before, ...grant })}`;
    context.result({ ...grant, before: before ?? null }, [line]);
  });
}

function revokeCommand(context: CommandContext): Command {
  const command = newCommand("revoke", "take all rights from a name, and close its connections", [
    "quorate access revoke ci",
  ]).argument("<name>", "the name in the certificate, or that of the token");
  return useGroup(context, command, async ({ log, call }, name: string) => {
    const before = await log.access.revoke(name, call);
    context.result({ name, role: "none", before: before ?? null }, [`${shownText(name)} has no rights now`]);
    if (before !== undefined || name.startsWith("@") || context.json) return;
    context.printers.err.line(
      `${shellQuoted(name)} had no token and no role of its own. If you meant another name: quorate access`,
    );
  });
}

function withRole(command: Command): Command {
  const role = new Option("--role <role>", "read; write; or admin, who also changes members and roles");
  const prefix = repeatedOption(
    "--prefix <text>",
    "only for keys and names that begin so; may be repeated",
    "all",
  );
  return command
    .addOption(role.choices(["read", "write", "admin"]).makeOptionMandatory())
    .addOption(prefix)
    .addOption(new Option("--everywhere", "lift the prefixes that the name had").conflicts("prefix"));
}

function wantedGrant(name: string, { role, prefix }: RoleOptions): Grant {
  return { name, role, ...(prefix.length > 0 && { prefixes: prefix }) };
}

/** Lets `grant` drop a name's prefixes only with `--everywhere` or the role admin: otherwise a lower role could expose more keys. */
async function keepingPrefixes<T>(
  group: OpenLog,
  name: string,
  { role, prefix, everywhere }: RoleOptions,
  grant: (options: GrantOptions) => Promise<T>,
): Promise<T> {
  if (prefix.length > 0) return grant({ ...group.call, prefixes: prefix });
  if (everywhere === true || role === "admin") return grant(group.call);
  return changeGrants(group, async (grantOf) => {
    const expected = grantOf(name);
    if (expected?.prefixes === undefined) return grant({ ...group.call, expected });
    const again = expected.prefixes.map((each) => `--prefix ${shellQuoted(each)}`).join(" ");
    throw usageFailure(
      `${shownText(name)} is limited to prefixes.`,
      `Keep them with ${again}, or lift them with --everywhere.`,
    );
  });
}

function roleText({ role, prefixes }: OwnRights): string {
  return prefixes === undefined
    ? role
    : `${role} in ${prefixes.map((each) => `${shownText(each)}…`).join(", ")}`;
}

function proofText({ name, role, tokenHash, browsers }: Grant): string {
  if (name === localClients) return "clients without a token or certificate";
  if (name === otherCertificates) return "all other certificates";
  if (role === "none") return "nobody";
  const proof = tokenHash === undefined ? "its certificate" : "its token";
  return browsers === undefined ? proof : `${proof}, and browsers: ${browsers}`;
}

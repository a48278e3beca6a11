/** Prints links to an agent's page. */
import type { Command } from "commander";

import { groupDefault } from "../core/ids.ts";
import { changeGrants } from "./change-grants.ts";
import { rightsIn, useGroup } from "./connection.ts";
import type { CommandContext } from "./context.ts";
import { refusal } from "./failure.ts";
import { type PageOptions, pageUrl, withUrl } from "./page-url.ts";
import { newCommand } from "./options.ts";
import { shownText } from "./input/values.ts";

export function loginCommand(context: CommandContext): Command {
  const command = newCommand(
    "login",
    "print a link and a QR code that sign a browser in to the agent's page",
    ["quorate login ann", "quorate login ann --url https://quorate.example.com:7101    # for her phone"],
  )
    .argument("<name>", "who uses the browser; a new name gets the role write")
    .option("--group <name>", "the group; each has its own roles", groupDefault)
    .addHelpText(
      "after",
      "\nThe link works once, within five minutes. Only an admin, or that name's own client, gets it.",
    );
  return useGroup(context, withUrl(command), async (group, name: string, options: PageOptions) => {
    const { log, call } = group;
    const url = await pageUrl(options);
    const me = await rightsIn(group);
    let role = me.name === name ? me.role : undefined;
    if (me.role === "admin") {
      const own = role ?? "write";
      role = await changeGrants(group, async (grantOf) => {
        const granted = grantOf(name)?.role;
        if (granted === "none")
          throw refusal(
            "REJECTED",
            `${shownText(name)} is revoked.`,
            "Give it a role first, with `quorate access grant`.",
          );
        if (granted !== undefined || name.startsWith("@")) return granted ?? own;
        await log.access.grant(name, own, { ...call, expected: null });
        if (url.startsWith("https:") && me.name !== name)
          context.note(
            `${shownText(name)} had no role of its own. Now a certificate of that name has the role write, too.`,
          );
        return own;
      });
    }
    const query = options.group === groupDefault ? "" : `?group=${options.group}`;
    const link = `${url}/${query}#${new URLSearchParams({ login: await log.access.newLogin(name, call), name }).toString()}`;
    const { renderUnicodeCompact } = await import("uqr");
    if (url.startsWith("http:"))
      context.note("It opens only on this machine. For a phone, see docs/guides/page.md.");
    context.result({ name, role, link }, [
      renderUnicodeCompact(link, { border: 2 }),
      link,
      `It signs one browser in as ${shownText(name)}, with the role ${role}, within five minutes.`,
    ]);
  });
}

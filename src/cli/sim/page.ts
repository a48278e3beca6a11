/** `quorate sim --page`: serves the simulator's page, with a link that plays this run in the browser. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";

import { isForPage, sendPage } from "../../http/page-files.ts";
import type { CommandContext } from "../context.ts";
import { untilInterrupted } from "../interrupts.ts";
import type { SimOptions } from "./sim-options.ts";
import { readPlan } from "./plan-file.ts";
import { scenarioText } from "./scenario-files.ts";

/** Until Ctrl-C. It serves files of the package, and nothing else. */
export async function showPage(options: SimOptions, context: CommandContext): Promise<void> {
  const link = linkOf(options);
  const server = createServer(
    (request, response) =>
      void (isForPage(request) ? sendPage(request, response) : response.writeHead(404).end()),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/cluster#${link}`;
  context.result({ url }, [url, "Ctrl-C ends this."]);
  const opener = ({ darwin: "open", linux: "xdg-open" } as Partial<Record<string, string>>)[process.platform];
  if (opener !== undefined && context.printers.out.isTerminal && !context.json)
    spawn(opener, [url], { stdio: "ignore", detached: true })
      .on("error", () => {})
      .unref();
  await untilInterrupted(context.interrupts);
  server.close().closeAllConnections();
}

function linkOf(options: SimOptions): string {
  const { seed, mechanism, agents, seconds, liars, lies, storm, light, replay, inputText } = options;
  const stored = replay === undefined ? undefined : readPlan(replay, inputText).scenario?.name;
  const text = replay === undefined ? inputText : stored && scenarioText(stored);
  const fields = {
    seed,
    mechanism,
    agents,
    seconds,
    liars,
    lies: lies?.join(),
    profile: storm ? "storm" : light && "light",
    plan: replay && inputText?.replaceAll(/\n */g, ""),
    ...(text !== undefined && { text, ends: "" }),
  };
  const given = Object.entries(fields).filter(([, value]) => value !== undefined);
  return new URLSearchParams(
    given.map(([name, value]): [string, string] => [name, String(value)]),
  ).toString();
}

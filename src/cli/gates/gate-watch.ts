/** `quorate gates --watch`: announces each request for approval. */
import { setTimeout as sleep } from "node:timers/promises";

import { QuorateError } from "../../core/errors.ts";
import type { GateRequest } from "../../faces/gates/gate-face.ts";
import { runChild } from "../child.ts";
import type { OpenLog } from "../connection.ts";
import type { CommandContext } from "../context.ts";
import { exactText, shownText } from "../input/values.ts";
import { atActiveReplica } from "../agents/in-database.ts";
import { type PageOptions, pageUrl } from "../page-url.ts";

const attemptsMax = 3;
const retryMs = 1000;
/** A command that hangs must not block later requests. */
const commandMsMax = 60_000;

/** Prints each request, and runs `command` for it unless that is empty. Ends at Ctrl-C. */
export async function watchRequests(
  { log }: OpenLog,
  options: PageOptions,
  command: readonly string[],
  context: CommandContext,
): Promise<void> {
  const signal = context.interrupts;
  let url = await pageUrl(options);
  while (!signal.aborted) {
    try {
      for await (const request of log.state.gates.watch({ signal })) {
        // The agent of the last link may be gone. If we find no other, the request must still be told.
        const last = url;
        url =
          options.url ??
          (await atActiveReplica(options, signal)
            .then(async (now) => pageUrl(now, last))
            .catch(() => last));
        await tell(
          request,
          `${url}/#${new URLSearchParams({ gate: request.name }).toString()}`,
          command,
          context,
        );
        // An output that nobody reads must not hold up the command.
        if (command.length === 0) await context.drained();
      }
      return;
    } catch (error) {
      // A new watch starts with all pending requests, so none is lost.
      if (!(error instanceof QuorateError) || !["COMPACTED", "NO_QUORUM", "TIMEOUT"].includes(error.code))
        throw error;
      context.printers.err.line(`${error.message} Watching anew.`);
    }
  }
}

async function tell(
  request: GateRequest,
  link: string,
  command: readonly string[],
  context: CommandContext,
): Promise<void> {
  const { name, by, missing } = request;
  const args = exactText(request.args);
  // Our text comes first, and the bot's is quoted, so it can't fake the link or start a `mail` escape command.
  const asker = `${exactText(by)}${request.isProven ? "" : " (name not proven)"}`;
  const line = `Approve or refuse at ${link} (${missing.map(shownText).join(", ")}): ${exactText(name)} with ${args}, asked by ${asker}`;
  context.result({ ...request, link }, [line]);
  if (command.length === 0) return;
  // Linux refuses to start a program with an environment variable of 128 KiB. A part of the arguments would mislead the approver.
  const environment = {
    QUORATE_GATE: name,
    QUORATE_ARGS: args.length <= 20_000 ? args : "(too long: see the input, or the link)",
    QUORATE_BY: shownText(by),
    QUORATE_MISSING: missing.join(","),
    QUORATE_LINK: link,
  };
  const input = `${context.json ? JSON.stringify({ ...request, link }) : line}\n`;
  for (let attempt = 1; attempt <= attemptsMax && !context.interrupts.aborted; attempt++) {
    const until = { signal: AbortSignal.timeout(commandMsMax), graceMs: retryMs };
    const exitCode = await runChild({ command, environment, input, until, output: process.stderr });
    if (exitCode === 0) return;
    context.printers.err.line(
      `${command[0]} ended with ${exitCode} for ${shownText(name)} (attempt ${attempt} of ${attemptsMax}).`,
    );
    if (attempt < attemptsMax)
      await sleep(retryMs * attempt, undefined, { signal: context.interrupts }).catch(() => {});
  }
}

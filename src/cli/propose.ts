import type { Command } from "commander";

import type { Json } from "../state/index.ts";
import { openLog, type OpenLog } from "./connection.ts";
import type { CommandContext } from "./context.ts";
import { exitCodes } from "./failure.ts";
import { type ConnectionOptions, newCommand, withConnection } from "./options.ts";
import { type FileOptions, sendFile } from "./input/send-file.ts";
import { withValue } from "./input/value-input.ts";
import { textFromValue } from "./input/values.ts";

interface ProposeOptions extends ConnectionOptions, FileOptions {
  readonly to?: string;
}

export function proposeCommand(context: CommandContext): Command {
  const command = newCommand("propose", "have a value decided, or a file of values", [
    'quorate propose \'{"pay": "bob", "cents": 5}\'',
    "quorate propose --file examples/decisions.jsonl --to agent_1",
    "generate | quorate propose --file -",
  ]);
  withValue(context, command, "many")
    .option("--to <agent>", "send them only to this agent of --data")
    .option("--request-id <id>", "for one value: a retry with the same id is decided once");
  return context.act(withConnection(command), async (value: Json, options: ProposeOptions) => {
    const connect = async (): Promise<OpenLog> => openLog(options, context, options.to);
    if (options.file !== undefined) {
      return sendFile(options, context, connect, async ({ log, call }, one, requestId) =>
        log.propose(one, { ...call, requestId }),
      );
    }
    await using group = await connect();
    const { requestId } = options;
    const decided = await group.log.propose(value, { ...group.call, requestId });
    context.result({ decided }, [`decided: ${textFromValue(decided)}`]);
    return exitCodes.ok;
  });
}

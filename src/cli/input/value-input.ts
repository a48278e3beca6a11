/** Reads a value from the command line, a file, or stdin. */
import type { Command } from "commander";

import type { CommandContext } from "../context.ts";
import { usageFailure } from "../failure.ts";
import { unlessInterrupted } from "../interrupts.ts";
import { wholeNumber } from "../options.ts";
import { wholeFile } from "./input-stream.ts";
import { textsOf } from "./text-lines.ts";

interface InputOptions {
  readonly text?: true;
  readonly file?: string;
  readonly fromLine?: number;
  readonly stdin?: true;
}

export const textOption = ["--text", "always a text, also if it reads as a number or as JSON"] as const;

/**
 * Adds the argument `value`, and options to read it from elsewhere. The action gets the parsed value as that argument. With
 * `inFile: "many"` and `--file` it gets none, and reads the file itself.
 */
export function withValue(
  context: CommandContext,
  command: Command,
  inFile: "one" | "many" = "one",
): Command {
  command.argument("[value]", "JSON; anything else is taken as text");
  if (inFile === "one") command.option("--file <path>", "read the value from this file; - is stdin");
  else {
    command
      .option(
        "--file <path>",
        "many values, as JSON lines or CSV; a line with a recently used id is not decided again; - is stdin",
      )
      .option("--from-line <number>", "continue a file at this line", wholeNumber(1))
      .option(
        "--concurrency <number>",
        "how many of a file are in flight at a time",
        wholeNumber(1, 4096),
        64,
      );
  }
  return command
    .option("--stdin", "read the value from stdin")
    .option(...textOption)
    .hook("preAction", async () => {
      const options = command.opts<InputOptions>();
      const { file, stdin } = options;
      const typed = command.processedArgs.at(-1) as string | undefined;
      const ways = Object.entries({ "a value": typed, "a file": file, stdin })
        .filter(([, given]) => given !== undefined)
        .map(([way]) => way);
      if (ways.length > 1)
        throw usageFailure(`Both ${ways.slice(0, 2).join(" and ")} are given.`, "Give one of them.");
      if (ways.length === 0) {
        const hint = "Type it, or read it with --file or --stdin. Add --help for examples.";
        throw usageFailure("Missing required argument 'value'.", hint);
      }
      if (file !== undefined && inFile === "many") return;
      if (options.fromLine !== undefined)
        throw usageFailure("--from-line is for a file.", "Name it with --file.");
      const text = typed ?? (await unlessInterrupted(context.interrupts, readText(file ?? "-")));
      command.processedArgs[command.processedArgs.length - 1] = context.valueFrom(text, options);
    });
}

/** Drops the last line end, which `quorate get` prints again. `-` is stdin. */
async function readText(file: string): Promise<string> {
  const text = [...textsOf([await wholeFile(file)], file === "-" ? "stdin" : file)].join("");
  return text.replace(/\r?\n$/, "");
}

/** The options of `quorate sim`. */
import type { Command } from "commander";

import { limits } from "../../core/limits.ts";
import type { CommandContext } from "../context.ts";
import { newCommand, timeIn, wholeNumber } from "../options.ts";
import type { SimOptions } from "./sim-options.ts";
import { logMechanisms } from "../../log/options.ts";

export const seedsDefault = 100;
const workersMax = 256;

export function simCommand(context: CommandContext): Command {
  const command = newCommand("sim", "simulate clusters with crashes, partitions and other faults", [
    "quorate sim --seeds 1000",
    "quorate sim --hours 8 --workers 2 --failures found.jsonl",
    "quorate sim --seed 19 --log -",
    "quorate sim --seed 19 --page",
    "quorate sim --seed 19 --shrink",
    "quorate sim --scenario hung-disk",
    "quorate sim --mechanism paxos --storm --minutes 5",
    "quorate sim --mechanism pbft --hours 1",
    "quorate sim --mechanism gossip --agents 100",
  ]);
  return context.act(withOptions(command), async (options: SimOptions) => {
    // The simulator is by far the largest part of the program, and only this command needs it.
    const { simulate } = await import("./simulate.ts");
    return simulate(context, options);
  });
}

function withOptions(command: Command): Command {
  const seed = wholeNumber(0);
  return command
    .optionsGroup("How many runs:")
    .option("--seed <n>", "run this seed, and report all details", seed)
    .option(
      "--seeds <n>",
      `number of fresh seeds to run; ends at the first failure (default: ${seedsDefault})`,
      wholeNumber(1, 1_000_000_000),
    )
    .option("--minutes <m>", "run fresh seeds for this many minutes", timeIn("m"))
    .option("--hours <h>", "run fresh seeds for this many hours", timeIn("h"))
    .option("--soak", "run fresh seeds until Ctrl-C")
    .option("--first <n>", "start with this seed instead of a random one", seed)
    .option(
      "--workers <n>",
      "number of parallel processes (default: 1; one per processor with --minutes, --hours or --soak)",
      wholeNumber(1, workersMax),
    )
    .option("--failures <file>", "append each failure to this file, as a line of JSON")
    .optionsGroup("What is simulated:")
    .addOption(
      command
        .createOption("--mechanism <name>", "how the agents decide (default: raft)")
        .choices([...logMechanisms, "pbft", "gossip"]),
    )
    .option(
      "--agents <n>",
      "number of agents; up to 7, with gossip up to 1000 (default: by the seed)",
      wholeNumber(1, limits.localFleetMax),
    )
    .option(
      "--liars <n>",
      "with pbft: number of lying members (default: up to as many as the group tolerates)",
      wholeNumber(0, 7),
    )
    .option(
      "--lies <names...>",
      "with pbft: what they do (docs/simulation.md in the repository; default: a few, by the seed)",
    )
    .option("--seconds <s>", "simulated seconds with faults (default: 5 to 20, by the seed)", timeIn("s"))
    .option(
      "--steps <n>",
      "end each run after this many steps, without waiting for it to converge",
      wholeNumber(1),
    )
    .option("--storm", "many kinds of faults all the time, with 2 to 6 agents that join and leave")
    .option("--light", "no faults and little load: for measuring the simulator")
    .option(
      "--scenario [story]",
      "run a scenario instead of random faults: a name or a file (docs/simulation.md in the repository); without a value, list the names",
    )
    .optionsGroup("Details of one run:")
    .option("--log <file>", "with --seed: write all events in words, one per line; - for standard output")
    .option("--page", "show the run in a browser; without other options, stories to watch and to break")
    .option("--trace <file>", "like --log, but as JSON lines (docs/simulation.md in the repository)")
    .option(
      "--shrink [file]",
      "with --seed: reduce the failure as far as possible, and write it to a file (default: seed-<n>.json)",
    )
    .option("--replay <file>", "run a file written by --shrink")
    .addOption(command.createOption("--worker", "run the seeds that the parent process sends").hideHelp());
}

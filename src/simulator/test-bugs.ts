/** Plants bugs in the parts of simulated agents, for tests of this folder. `tools/planted` has those that change the code. */
import type { Outbox } from "../core/boundary.ts";
import type { JournalOptions } from "../journal/journal.ts";
import type { LogProtocol } from "../log/messages.ts";
import { productionParts, type Parts, type SimulatedCore } from "./agents/parts.ts";
import { inputNumbers, replacing, type CoreInput } from "./agents/watched.ts";

/** Production cores that call `after` after each input. */
export function withCore(after: (out: Outbox<LogProtocol>, core: SimulatedCore) => void): Partial<Parts> {
  return {
    createCore: (mechanism, options, recovered) => {
      const core = productionParts.createCore(mechanism, options, recovered);
      const broken = (Object.keys(inputNumbers) as CoreInput[]).map((name) => [
        name,
        (...given: readonly unknown[]): unknown => {
          const result: unknown = Reflect.apply(core[name]!, core, given);
          after(given.at(-1) as Outbox<LogProtocol>, core);
          return result;
        },
      ]);
      return replacing(core, Object.fromEntries(broken) as Partial<SimulatedCore>);
    },
  };
}

/** A disk whose asynchronous sync reports success without syncing. */
export function lying<T extends Pick<JournalOptions, "disk" | "schedule">>(options: T): T {
  const { disk, schedule } = options;
  const lyingDisk = replacing(disk, {
    open: (name, mode) => replacing(disk.open(name, mode), { sync: (done) => schedule(() => done()) }),
  });
  return { ...options, disk: lyingDisk };
}

/** Streams the changes of a state machine. */
import type { MachineChange } from "../core/machine.ts";
import { encodeMapFilter, encodeQuestion } from "../state/index.ts";
import type { GroupClient } from "./group-client.ts";
import type { WatchOptions } from "./options.ts";
import { compactedError, give, stream, type Pull } from "./stream.ts";
import { WatchStart } from "./watch-start.ts";

export interface MachineWatch<T> {
  readonly machine: string;
  /** Only changes of keys with this prefix. */
  readonly prefix: string;
  /** Decodes the changes of one answer. Throws `MalformedError`. */
  readonly read: (changes: readonly MachineChange[]) => readonly T[];
}

/** Starts at `from`, or now; see `MapFace.watch`. */
export function watchMachine<T>(
  client: GroupClient,
  { machine, prefix, read }: MachineWatch<T>,
  { from, signal }: WatchOptions,
): AsyncIterable<T> {
  const filter = encodeQuestion(machine, encodeMapFilter(prefix));
  const beginning = new WatchStart(client, from);
  const start = (): Pull<T> => {
    let next: number | undefined;
    return (attempt) => {
      next ??= beginning.index;
      if (next === undefined) return beginning.find(() => attempt.start());
      const asked = next;
      return client.gateway.changes(filter, asked, (result) => {
        if (result.kind === "lost") attempt.lost(result);
        else if (result.kind === "compacted") attempt.fail(compactedError(asked, result.earliest));
        else {
          next = result.through + 1;
          give(attempt, () => read(result.changes));
        }
      });
    };
  };
  return stream(client.questions, start, signal);
}

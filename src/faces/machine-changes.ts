/** Streams the changes of a state machine. */
import type { MachineChange } from "../core/machine.ts";
import { encodeMapFilter, encodeQuestion } from "../state/index.ts";
import type { Cancel } from "../net/gateway.ts";
import type { Attempt } from "./session/attempts.ts";
import type { GroupClient } from "./group-client.ts";
import type { WatchOptions } from "./options.ts";
import { compactedError, give, PositionCheck, stream, type Pull } from "./stream.ts";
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
  { from, signal, onProgress }: WatchOptions,
): AsyncIterable<T> {
  const filter = encodeQuestion(machine, encodeMapFilter(prefix));
  // Only the stream and its loops hold `filter`.
  const beginning = new WatchStart(client, from, signal, filter);
  const start = (): Pull<T> => {
    let next = 0;
    let asking: Pull<T> | undefined;
    const pull: Pull<T> = (attempt) => {
      const first = beginning.index;
      if (first === undefined) return beginning.find(() => attempt.start());
      if (next === 0 && from === undefined && onProgress !== undefined) {
        // Tell where the watch begins, even if the group stays idle.
        next = first;
        attempt.succeed([]);
        return () => {};
      }
      const position = { index: first, clusterChanges: beginning.clusterChanges };
      asking ??= askingForChanges(client, filter, position, (changes, answered, after) => {
        next = after;
        give(answered, () => read(changes));
      });
      return asking(attempt);
    };
    return Object.assign(pull, { handled: () => onProgress?.(next) });
  };
  return stream(client.questions, start, signal);
}

/** Polls for changes from `first` on. An answer may have none. Each later call continues at its `next`. */
export function askingForChanges<T>(
  client: GroupClient,
  filter: Uint8Array,
  first: { readonly index: number; readonly clusterChanges?: number },
  found: (changes: readonly MachineChange[], attempt: Attempt<T>, next: number) => void,
): (attempt: Attempt<T>) => Cancel {
  let next = first.index;
  const position = new PositionCheck(client, first.clusterChanges);
  return (attempt) => {
    const asked = next;
    if (position.fails(attempt, asked)) return () => {};
    return client.gateway.changes(filter, asked, (result) => {
      if (result.kind === "lost") attempt.lost(result);
      else if (result.kind === "compacted") attempt.fail(compactedError(asked, result.earliest));
      else {
        next = result.through + 1;
        position.answered();
        found(result.changes, attempt, next);
      }
    });
  };
}

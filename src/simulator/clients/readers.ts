/** Clients that read the log and the map's changes, round robin over the agents. They must get all once, in order, unchanged. */
import { equalBytes, readUint32 } from "../../core/bytes.ts";
import { entryIndex, entryLength } from "../../core/entry.ts";
import type { LogIndex } from "../../core/ids.ts";
import type { MachineChange } from "../../core/machine.ts";
import { encodeQuestion } from "../../state/envelope.ts";
import { decodeMapChange, encodeMapFilter } from "../../state/map-record.ts";
import type { SimulatedAgent } from "../agents/agent.ts";
import type { KeyChange } from "./key-versions.ts";
import type { Stage } from "../stage.ts";
import { Violation } from "../violation.ts";

const readMicros = 130_000;
const bytesMax = 4096;
const watchMicros = 110_000;
const changesMax = 50;
const everything = encodeQuestion("map", encodeMapFilter(""));

/** Calls `ask` for one agent after the other, every `intervalMicros`. */
function askInTurn(
  { agents, events }: Stage,
  intervalMicros: number,
  ask: (agent: SimulatedAgent) => void,
): void {
  let asks = 0;
  events.every(intervalMicros, () => {
    asks += 1;
    const agent = agents[asks % agents.length];
    if (agent !== undefined) ask(agent);
  });
}

/** A reader of the log gets all committed entries. */
export function readLog(stage: Stage): void {
  let next = 1 as LogIndex;
  askInTurn(stage, readMicros, ({ name, group }) => {
    const found = group?.entries(next, bytesMax);
    if (found === undefined) return;
    if ("kind" in found) {
      next = found.earliest;
      return;
    }
    const { bytes } = found;
    for (let offset = 0; offset < bytes.length; offset += entryLength(bytes, offset)) {
      const index = entryIndex(bytes, offset);
      const isDecided = stage.checker.decided(index)?.checksum === readUint32(bytes, offset + 4);
      if (index !== next || !isDecided)
        throw new Violation(
          "decidedIsRead",
          `${name} returns entry ${index} to a reader that expects ${next}${isDecided ? "" : ", and it is not committed"}`,
        );
      next = (index + 1) as LogIndex;
    }
  });
}

/** A watcher of the map gets all changes. */
export function watchMap(stage: Stage): void {
  let next = 0;
  /** How many of all changes it has received. */
  let received = 0;
  askInTurn(stage, watchMicros, ({ name, group }) => {
    const found = group?.changes(everything, next, changesMax);
    if (found === undefined || (found.kind === "changes" && found.through < next)) return;
    const { changes } = stage.history.map;
    const [from, first] = [next, received];
    next = found.kind === "compacted" ? found.earliest : found.through + 1;
    while ((changes[received]?.index ?? next) < next) received += 1;
    if (found.kind === "compacted") return;
    const due = changes.slice(first, received);
    if (found.changes.length === due.length && found.changes.every((change, at) => isSame(change, due[at])))
      return;
    throw new Violation(
      "changesAreTold",
      `${name} reports ${found.changes.length} changes from ${from} to ${found.through}, expected were ${due.length} or others`,
    );
  });
}

function isSame({ index, bytes }: MachineChange, due: KeyChange | undefined): boolean {
  const { key, value } = decodeMapChange(bytes);
  if (due?.index !== index || due.key !== key) return false;
  return value === undefined || due.value === undefined ? value === due.value : equalBytes(value, due.value);
}

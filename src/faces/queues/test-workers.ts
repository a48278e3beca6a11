/** Clients with real queue handles and state, in simulated time. */
import { queueParts, TableMachine } from "../../state/index.ts";
import { type Participant, SmallWorld } from "../test-world.ts";
import { queueFace, type QueueFace } from "./queue-face.ts";

export interface Worker extends Participant {
  readonly queues: QueueFace<string>;
}

export function world() {
  const small = new SmallWorld({ queues: new TableMachine(queueParts) });
  const join = (name: string): Worker => {
    const participant = small.join(name);
    return Object.assign(participant, { queues: queueFace<string>(participant.client, "queues") });
  };
  const during = small.during.bind(small);
  return { small, join, during };
}

/** Finds out which agents run and what they report, whether `up`, a person or `members add` started them. */
import { existsSync } from "node:fs";
import { dirname } from "node:path";

import { groupDefault } from "../../core/ids.ts";
import { credentialsIn } from "../../client/find-socket.ts";
import { lockHolder } from "../../files/folder-lock.ts";
import { failureFrom } from "../failure.ts";
import { placeOf } from "../places.ts";
import { answerMsMax, queryAgent } from "../../client/diagnosis/query-agents.ts";
import { type AgentFolder, readClusterFolder } from "./cluster-folder.ts";
import type { Cluster } from "./cluster.ts";

const checkIntervalMs = 1000;

/** Keeps looking at the agents of the folder, including new members. Returns a function that ends this. */
export function watchAgents(cluster: Cluster, folder: string): () => void {
  const asked = new Set<string>();
  const lookAround = (): void => {
    for (const place of placesNow(folder)) {
      const { id } = place;
      if (asked.has(id)) continue;
      asked.add(id);
      // Its folder may just be removed; the next look may succeed.
      const looked = lookAt(place, cluster).catch(() => {});
      void looked.finally(() => asked.delete(id));
    }
  };
  lookAround();
  const timer = setInterval(lookAround, checkIntervalMs);
  return () => clearInterval(timer);
}

/** Finds out whether this agent runs, and what it tells. */
export async function lookAt(place: AgentFolder, cluster: Cluster): Promise<void> {
  const { id, dataFolder, isElsewhere } = place;
  // An agent with a socket here needs no keys.
  const credentials = isElsewhere === true ? credentialsIn(dirname(dataFolder)) : undefined;
  const view = await queryAgent(placeOf(place, credentials), answerMsMax, groupDefault);
  // Another agent may answer at that place.
  const status = view.id === id ? view.groups.get(groupDefault) : undefined;
  // Asked last, because it may have ended since it answered.
  const pid = existsSync(dataFolder) ? await lockHolder(dataFolder) : undefined;
  const isRunning = pid !== undefined || (isElsewhere === true && status !== undefined);
  if (isRunning) cluster.add(place);
  cluster.agent(id)?.seen(isRunning ? { status, pid } : undefined);
}

/** Empty while the folder can't be read; the next check may succeed. */
function placesNow(folder: string): readonly AgentFolder[] {
  try {
    return readClusterFolder(folder) ?? [];
  } catch (error) {
    if (failureFrom(error).code === "INTERNAL") throw error;
    return [];
  }
}

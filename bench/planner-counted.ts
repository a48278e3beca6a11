/** Agents have no message counters. So these run in this process, on real sockets and disks, and we count their messages. */
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { mock } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { AgentRuntime, type SpeaksThrough } from "../src/agent/agent.ts";
import { Datagrams } from "../src/agent/gossip/datagrams.ts";
import { createClusterFolder, readAgentFolder } from "../src/cli/cluster/cluster-folder.ts";
import { localAgents } from "../src/cli/cluster/free-ports.ts";
import { stockMachines } from "../src/platform/stock-machines.ts";
import { isOfDecision } from "./planner-figures.ts";

export interface CountedAgents extends AsyncDisposable {
  readonly addresses: readonly string[];
  /** Set it while a linearizable read is on its way. */
  isReading: boolean;
  /** The log's messages per decision, as the mean of `count`. No call overlaps with another. */
  messages(count: number, calls: (number: number) => readonly (() => Promise<unknown>)[]): Promise<number>;
  /** Datagrams with news per written value, as the mean of `count`. */
  rumours(count: number, write: (value: number) => Promise<unknown>): Promise<number>;
}

/** We don't count the first rounds: they open sessions, and wait for a leader or for the fleet to meet. */
const uncounted = 3;

export async function startCounted(
  folder: string,
  mechanism: "raft" | "paxos" | "pbft",
  size: number,
): Promise<CountedAgents> {
  let sent = 0;
  const speaksThrough: SpeaksThrough = (network) => {
    const send = network.send.bind(network);
    network.send = (to, group, channel, message) => {
      if (isOfDecision((message as { kind: string }).kind, counted.isReading)) sent += 1;
      send(to, group, channel, message);
    };
    return network;
  };
  const peers = await localAgents(size, undefined);
  const counted: CountedAgents = {
    addresses: peers.map(({ address }) => address),
    isReading: false,
    messages: async (count, calls) => {
      for (let number = 0; number < uncounted + count; number++) {
        if (number === uncounted) sent = 0;
        for (const call of calls(number)) await call().then(async () => sleep(20));
      }
      return sent / count;
    },
    rumours: async (count, write) => {
      const { mock: send } = mock.method(Datagrams.prototype, "send");
      for (let value = 0; value < uncounted + count; value++) {
        if (value === uncounted) send.resetCalls();
        await write(value).then(async () => sleep(1200));
      }
      const told = send.calls.filter(
        ({ arguments: [, message] }) => "news" in message && message.news.length > 0,
      );
      send.restore();
      return told.length / count;
    },
    [Symbol.asyncDispose]: async () => {
      await Promise.all(agents.map(async (agent) => agent.close()));
    },
  };
  const places = await createClusterFolder(mkdtempSync(join(folder, "counted-")), peers, {
    choice: { mechanism },
  });
  const keys = new Map(
    readAgentFolder(places[0]!.dataFolder).file.agents.flatMap(({ id, publicKey }) =>
      publicKey ? [[id, Buffer.from(publicKey, "base64url")] as const] : [],
    ),
  );
  const group = {
    name: "main",
    mechanism,
    members: peers.map(({ id }) => id),
    ...(mechanism === "pbft" && { keys }),
  };
  const agents = await Promise.all(
    places.map(async ({ id, dataFolder, address }) =>
      AgentRuntime.start({
        id,
        dataDir: dataFolder,
        listen: address,
        peers: peers.filter((peer) => peer.id !== id),
        groups: [{ ...group, machines: stockMachines() }],
        gossip: { profile: "lan" },
        speaksThrough,
      }),
    ),
  );
  return counted;
}

/** What the planner predicts for each mechanism, beside the simulator and beside real agents on this machine. */
import { execFileSync } from "node:child_process";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { connect, type Host } from "../dist/index.js";
import { AgentRuntime, type SpeaksThrough } from "../src/agent/agent.ts";
import { connect as connectFromSource } from "../src/api/connect.ts";
import { createClusterFolder, readAgentFolder } from "../src/cli/cluster/cluster-folder.ts";
import { localAgents } from "../src/cli/cluster/free-ports.ts";
import { Prng } from "../src/core/prng.ts";
import { type Measured, plan, type Stakes } from "../src/planner/index.ts";
import type { Choice } from "../src/planner/stakes.ts";
import {
  type Compared,
  drawErrors,
  simulatedGossip,
  simulatedLog,
  simulatedPbft,
  simulatedVotes,
  timesBeside,
} from "./planner-simulated.ts";
import { type QuorateCluster, startQuorate } from "./quorate.ts";

type Row = Record<string, string>;

const program = fileURLToPath(new URL("../dist/cli/main.js", import.meta.url));
const judgement = { wrong: 3, missed: 1, voters: 5, errorRate: 0.2, together: 0.3 };
const strict: Stakes = { disagreement: Infinity, delayPerSecond: 1 };

export function benchPlannerSimulated(): Row[] {
  return [
    rowsOf("raft, 3", simulatedLog("raft", 3, 2, 2000)),
    rowsOf("raft, 5", simulatedLog("raft", 5, 3, 2000)),
    rowsOf("paxos, 2 of 5", simulatedLog("paxos", 5, 2, 2000)),
    rowsOf("pbft, 4", simulatedPbft(4, 1000)),
    rowsOf("pbft, 7", simulatedPbft(7, 1000)),
    rowsOf("gossip, 8", simulatedGossip(8, 500)),
    rowsOf("gossip, 128", simulatedGossip(128, 200)),
    rowsOf("voting, 4 of 5", simulatedVotes(judgement, 50_000)),
  ].flat();
}

export async function benchPlannerReal(folder: string, progress: (line: string) => void): Promise<Row[]> {
  const rows: Row[] = [];
  for (const [mechanism, count] of [
    ["raft", 3],
    ["paxos", 3],
    ["pbft", 4],
  ] as const) {
    progress(`planner: ${mechanism}`);
    const cluster = await startQuorate(folder, { mechanism, count });
    const hosts: Host[] = [];
    const open = async (options: Parameters<typeof connect>[0] = {}): Promise<Host> => {
      const host = await connect({ agents: cluster.addresses, ...options });
      hosts.push(host);
      return host;
    };
    try {
      const { map } = (await open()).group().state;
      await timed(3000, async (value) => map.put("model", value));
      const measured = measure(cluster);
      const planned = choice({ ...strict, faults: mechanism === "pbft" ? "lies" : "crash" }, measured);
      const times = await timed(2000, async (value) => map.put("model", value));
      const readers = await Promise.all(
        cluster.addresses.map(async (at) => open({ agents: [at], pin: true })),
      );
      const stale = await staleShare(
        readers.map((host) => host.group().state.map),
        async (to, value) => to.put("model", value),
        async (from) => (await from.get("model"))?.value,
      );
      rows.push(
        ...rowsOf(`${mechanism}, ${count}`, {
          ...timesBeside(planned, times),
          messages: [planned.messages, await countMessages(folder, mechanism, count)],
          "disagreement %": [0, stale],
        }),
      );
      if (mechanism === "raft")
        rows.push(...(await gossip(readers, measured)), ...(await opinions(open, measured)));
    } finally {
      await Promise.all(hosts.map(async (host) => host.close()));
      await cluster.stop();
    }
  }
  return rows;
}

async function gossip(agents: readonly Host[], measured: Measured): Promise<Row[]> {
  const { risks } = choice({ disagreement: 0, delayPerSecond: 1 }, measured);
  const fleets = agents.map((host) => host.group("load", { mechanism: "gossip" }));
  const stale = await staleShare(
    fleets,
    async (to, value) => to.setValue("load", value),
    async (from) => from.getValue("load"),
  );
  return rowsOf("gossip, 3", { "disagreement %": [100 * risks.disagreement, stale] });
}

/** Voters answer at once. Every proposal is a bad one. */
async function opinions(
  open: (options: { name: string }) => Promise<Host>,
  measured: Measured,
): Promise<Row[]> {
  const voters = Array.from({ length: judgement.voters }, (_, at) => `v${at}`);
  const states = await Promise.all(voters.map(async (name) => (await open({ name })).group().state));
  const { motions, statements } = states[0]!;
  const [vote, attestation] = [
    choice({ ...strict, judgement }, measured),
    choice({ ...strict, proof: true }, measured),
  ];
  const rule = { atLeast: [vote.threshold!, voters.length] } as const;
  const [prng, count] = [new Prng(1), 2000];
  let passed = 0;
  const voted = await timed(count, async (number) => {
    const name = `bad:${number}`;
    await motions.open(name, {
      question: "Go?",
      choices: ["yes", "no"],
      voters,
      quorum: voters.length,
      rule,
    });
    await Promise.all(
      drawErrors(judgement, prng).map(async (errs, at) =>
        states[at]!.motions.cast(name, { choice: errs ? "yes" : "no" }),
      ),
    );
    const { outcome } = (await motions.get(name, { at: "local" }))!;
    if (outcome?.kind === "chosen" && outcome.choice === "yes") passed += 1;
  });
  const attested = await timed(1000, async (number) => {
    const about = { subject: { name: "release", sha256: String(number).padStart(64, "0") }, says: "clean" };
    await Promise.all(states.slice(0, 2).map(async (state) => state.statements.affirm(about)));
    await statements.certify(about, "2 of v0, v1, v2");
  });
  return [
    ...rowsOf("voting, 4 of 5", {
      ...timesBeside(vote, voted.slice(count / 2)),
      "wrong %": [100 * vote.risks.wrong!, (100 * passed) / count],
    }),
    ...rowsOf("attestation, 2 of 3", timesBeside(attestation, attested.slice(500))),
  ];
}

/** Of reads at every agent right after a write at one, in percent. */
async function staleShare<At>(
  agents: readonly At[],
  write: (to: At, value: number) => Promise<unknown>,
  read: (from: At) => Promise<unknown>,
): Promise<number> {
  let stale = 0;
  await timed(100, async (value) => {
    await sleep(20);
    await write(agents[value % agents.length]!, value);
    stale += (await Promise.all(agents.map(read))).filter((seen) => seen !== value).length;
  });
  return stale / agents.length;
}

/** Agents count nothing that they send, so these run in this process, on real sockets and disks. */
async function countMessages(
  folder: string,
  mechanism: "raft" | "paxos" | "pbft",
  count: number,
): Promise<number> {
  let sent = 0;
  const speaksThrough: SpeaksThrough = (network) => {
    const send = network.send.bind(network);
    network.send = (to, group, channel, message) => {
      if (/^(append|appendMatched|prePrepare|prepare|commit)$/.test((message as { kind: string }).kind))
        sent += 1;
      send(to, group, channel, message);
    };
    return network;
  };
  const peers = await localAgents(count, undefined);
  const places = await createClusterFolder(mkdtempSync(join(folder, "counted-")), peers, {
    choice: { mechanism },
  });
  const keys = new Map(
    readAgentFolder(places[0]!.dataFolder).file.agents.flatMap(({ id, publicKey }) =>
      publicKey ? [[id, Buffer.from(publicKey, "base64url")] as const] : [],
    ),
  );
  const groups = [
    { name: "main", mechanism, members: peers.map(({ id }) => id), ...(mechanism === "pbft" && { keys }) },
  ];
  const agents = await Promise.all(
    places.map(async ({ id, dataFolder, address }) =>
      AgentRuntime.start({
        id,
        dataDir: dataFolder,
        listen: address,
        peers: peers.filter((peer) => peer.id !== id),
        groups,
        speaksThrough,
      }),
    ),
  );
  try {
    await using host = await connectFromSource({ agents: peers.map(({ address }) => address) });
    const log = host.group();
    const decide = async (times: number) =>
      timed(times, async (value) => log.propose(value).then(async () => sleep(20)));
    await decide(10);
    sent = 0;
    await decide(100);
    return sent / 100;
  } finally {
    await Promise.all(agents.map(async (agent) => agent.close()));
  }
}

function measure({ addresses }: QuorateCluster): Measured {
  const words = [
    "plan",
    "--disagreement",
    "1",
    "--delay",
    "1",
    "--measure",
    "--json",
    ...addresses.flatMap((at) => ["--agent", at]),
  ];
  return (
    JSON.parse(execFileSync(process.execPath, [program, ...words], { encoding: "utf8" })) as {
      measured: Measured;
    }
  ).measured;
}

function choice(stakes: Stakes, measured: Measured): Choice {
  const planned = plan(stakes, measured);
  if (planned.kind === "plan") return planned;
  throw new Error(planned.because.join(" "));
}

async function timed(count: number, call: (number: number) => Promise<unknown>): Promise<number[]> {
  const times: number[] = [];
  for (let number = 0; number < count; number++) {
    const startedAt = performance.now();
    await call(number);
    times.push(performance.now() - startedAt);
  }
  return times;
}

function rowsOf(mechanism: string, compared: Compared): Row[] {
  return Object.entries(compared).map(([figure, [predicted, found]]) => {
    const percent = found === predicted ? 0 : Math.round(100 * (found / predicted - 1));
    const [one, other] = [predicted, found].map((value) => String(Number(value.toPrecision(3))));
    return {
      mechanism,
      figure,
      predicted: one!,
      found: other!,
      difference: `${percent > 0 ? "+" : ""}${percent} %`,
    };
  });
}

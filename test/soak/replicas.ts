/** Three replicas as processes on one database, each behind a faulty link to it. What clients are told must be linearizable, and tokens must rise. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { endProcess } from "../../bench/processes.ts";
import { Prng } from "../../src/core/prng.ts";
import { openEngine } from "../../src/database/url.ts";
import { connect } from "../../src/index.ts";
import { freePort } from "../support/ports.ts";
import { Record, RecordingClient } from "./clients.ts";
import { judge } from "./judge.ts";
import { CommittedEntries } from "./observers.ts";
import { FaultyProxy } from "./proxy.ts";

export interface Database {
  readonly ports: readonly number[];
  /** Its URL, if it listened at these addresses. */
  readonly url: (addresses: readonly string[]) => string;
  /** Kills the server, or the leader of its cluster. */
  readonly hurt: () => Promise<void>;
}

interface Replica {
  readonly address: string;
  readonly links: readonly FaultyProxy[];
  child?: ChildProcess;
}

/** Each fault hits the active replica once, in an order from the seed. Resolves to what was wrong. */
export async function soakReplicas(
  program: string,
  database: Database,
  seed: number,
): Promise<{ findings: string[]; epochs: number; answers: number }> {
  const [prng, record, findings] = [new Prng(seed), new Record(), [] as string[]];
  const failed = (what: string): void => void findings.push(what);
  const url = database.url(database.ports.map((port) => `127.0.0.1:${port}`));
  const first = await freePort(3);
  const replicas: Replica[] = await Promise.all(
    [0, 1, 2].map(async (at) => ({
      address: `127.0.0.1:${first + at}`,
      links: await Promise.all(database.ports.map(async (port) => FaultyProxy.listen(port, prng))),
    })),
  );
  /** Resolves once it is active or stands by. Until then, a fault of the database would end it, as it should. */
  const start = async (replica: Replica): Promise<void> => {
    const words = [
      "agent",
      "--data",
      database.url(replica.links.map(({ address }) => address)),
      "--listen",
      replica.address,
    ];
    let log = "";
    replica.child = spawn(process.execPath, [program, ...words], { stdio: ["ignore", "pipe", "pipe"] });
    replica.child.stderr?.on("data", (text) => (log += String(text)));
    replica.child.on("close", (code, signal) => {
      const isCrash = signal !== null && signal !== "SIGKILL" && signal !== "SIGTERM";
      if (code || isCrash) failed(`a replica ended with ${code ?? signal}:\n${log}`);
      if (log.includes("anew when it takes over")) failed(`a standby's state was of no use:\n${log}`);
    });
    await Promise.race([once(replica.child.stdout!, "data"), once(replica.child, "close")]);
  };
  const engine = await openEngine(url);
  let clients: RecordingClient[] = [];
  try {
    await Promise.all(replicas.map(start));
    await using host = await connect({ data: url, timeoutMs: 60_000 });
    clients = replicas.map(
      ({ address }, number) =>
        new RecordingClient({
          number,
          agents: [address],
          keys: undefined,
          pin: true,
          record,
          prng: prng.fork(),
          failed,
        }),
    );
    let token = 0;
    const serves = async (): Promise<void> => {
      const lease = await host.group().state.leases.acquire(`after ${token}`, { timeoutMs: 60_000 });
      if (lease.token <= token) failed(`the token ${lease.token} comes after ${token}`);
      ({ token } = lease);
      await lease.release();
      await sleep(500);
    };
    for (const fault of prng.shuffled(faultsOf(database, start))) {
      await serves();
      const head = await engine.head();
      await fault(replicas.find(({ address }) => address === head?.address) ?? replicas[0]!);
    }
    await serves();
    await Promise.all(clients.map(async (client) => client.expectAnswer(30_000, "after the last fault")));
    await Promise.all(clients.map(async (client) => client.stop()));
    findings.push(...judge(record, new CommittedEntries(failed), "inTheMiddle"));
    return { findings, epochs: (await engine.head())?.epoch ?? 0, answers: record.acknowledged };
  } finally {
    await Promise.all([engine.close(), ...clients.map(async (client) => client.stop())]);
    await Promise.all(replicas.map(async ({ child }) => child && endProcess(child, "SIGKILL")));
    await Promise.all(replicas.flatMap(({ links }) => links.map(async (link) => link.close())));
  }
}

function faultsOf(
  database: Database,
  start: (replica: Replica) => Promise<void>,
): ((replica: Replica) => Promise<void>)[] {
  const restart = (signal: NodeJS.Signals) => async (replica: Replica) => {
    await endProcess(replica.child!, signal);
    await start(replica);
  };
  const hold =
    (direction: "there" | "back", ms: number) =>
    async ({ links }: Replica) => {
      for (const link of links) link.change(direction, { isHeld: true });
      await sleep(ms);
      // Cutting the link while the answer is held leaves the outcome of a commit unknown.
      for (const link of direction === "back" ? links : []) link.cut();
      for (const link of links) link.change(direction, { isHeld: false });
    };
  const pause = async ({ child }: Replica): Promise<void> => {
    child?.kill("SIGSTOP");
    await sleep(3000);
    child?.kill("SIGCONT");
  };
  return [
    restart("SIGKILL"),
    restart("SIGTERM"),
    pause,
    hold("there", 3000),
    hold("back", 200),
    database.hurt,
  ];
}

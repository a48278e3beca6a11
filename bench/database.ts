/** A data folder in Postgres and in etcd, beside one on a disk, and beside what people do with Postgres alone. All take turns. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import pg from "pg";
import { PgBoss } from "pg-boss";
import { connect, type Log, type StandardState } from "../dist/index.js";
import { present } from "../src/core/assert.ts";
import { openEngine } from "../src/database/url.ts";
import { Writer } from "../src/database/writer.ts";
import { runClosedLoop, warmUps } from "./closed-loop.ts";
import { measureRound, type Turns } from "./contender.ts";
import { startEtcd } from "./etcd.ts";
import { type PostgresServer, startPostgres } from "./postgres.ts";
import { endProcess } from "./processes.ts";
import { program, startQuorate } from "./quorate.ts";
import { median } from "./report.ts";

type Row = Record<string, string | number>;
type Calls = Partial<
  Record<"writes" | "locks" | "tasks", (caller: number, number: number) => Promise<unknown>>
>;

const text = "x".repeat(254);
const call = { timeoutMs: 60_000 };

export async function benchDatabase(
  folder: string,
  turns: Turns,
  progress: (line: string) => void,
): Promise<Record<"rates" | "idle", Row[]>> {
  const ends: (() => Promise<unknown>)[] = [];
  try {
    const postgres = await startPostgres(folder);
    ends.push(async () => postgres.stop());
    const etcd = await startEtcd(folder);
    ends.push(async () => etcd.stop());
    const disk = await startQuorate(folder, { count: 1 });
    ends.push(async () => disk.stop());
    const open = async (options: Parameters<typeof connect>[0]): Promise<Log<StandardState>> => {
      const host = await connect(options);
      ends.push(async () => host.close());
      return host.group();
    };
    await Promise.all([postgres, etcd].map(async ({ url }) => startReplica(url, ends)));
    const inPostgres = await open({ data: postgres.url });
    const idle = await idleLease(inPostgres, postgres);
    const contenders = {
      "in Postgres": ours(inPostgres),
      "a transaction each": await unbatched(postgres, ends),
      "in etcd": ours(await open({ data: etcd.url })),
      "on a disk": ours(await open({ agents: disk.addresses })),
      ...(await theirs(postgres, ends)),
    };
    return { rates: await inTurns(contenders, turns, progress), idle };
  } finally {
    for (const end of ends.toReversed()) await end();
  }
}

/** Resolves once the replica is active or on standby. Adds a function that stops it to `ends`. */
export async function startReplica(url: string, ends: (() => Promise<unknown>)[]): Promise<ChildProcess> {
  const child = spawn(process.execPath, [program, "agent", "--data", url], {
    stdio: ["ignore", "pipe", "ignore"],
  });
  ends.push(async () => endProcess(child, "SIGTERM"));
  await Promise.race([once(child.stdout, "data"), once(child, "exit")]);
  if (child.exitCode !== null || child.signalCode !== null)
    throw new Error(`a replica for ${url} did not start`);
  return child;
}

function ours({ state: { map, leases, queues } }: Log<StandardState>): Calls {
  return {
    writes: async (caller, number) => map.put(`bench/${caller}/${number % 16}`, text, call),
    locks: async (caller) => (await leases.acquire(`bench/${caller}`, call)).release(),
    tasks: async () => {
      await queues.enqueue("bench", text, call);
      await present(await queues.claim("bench", call), "a task waits").acknowledge();
    },
  };
}

/** The most that a folder would allow with a transaction for each command: only the writer works here, without an agent or a client. */
async function unbatched(postgres: PostgresServer, ends: (() => Promise<unknown>)[]): Promise<Calls> {
  const engine = await openEngine(`${postgres.url}?folder=unbatched`);
  const writer = (await Writer.take(engine, undefined, {}))!;
  ends.push(async () => writer.release().then(async () => engine.close()));
  let [part, last] = [0, Promise.resolve()];
  const store = async (bytes: Uint8Array): Promise<void> =>
    (last = last.then(async () => {
      writer.put({ file: 1, part: ++part, at: 0, length: bytes.length, bytes });
      return writer.flush();
    }));
  return {
    writes: async () => store(Buffer.from(text)),
    locks: async () => store(Buffer.from("acquire")).then(async () => store(Buffer.from("release"))),
  };
}

/** Each caller has its own connection. Our SQL statements are prepared. */
async function theirs(
  postgres: PostgresServer,
  ends: (() => Promise<unknown>)[],
): Promise<Record<string, Calls>> {
  await postgres.query(
    "CREATE TABLE kv (key text PRIMARY KEY, value text); CREATE TABLE locks (name int PRIMARY KEY, token bigserial, ends timestamptz)",
  );
  const clients: Promise<pg.Client>[] = [];
  const run = async (
    caller: number,
    name: string,
    statement: string,
    ...values: unknown[]
  ): Promise<unknown> =>
    (await (clients[caller] ??= new pg.Client(postgres.url).connect())).query({
      name,
      text: statement,
      values,
    });
  const boss = await new PgBoss({ connectionString: postgres.url, max: 64 }).start();
  await boss.createQueue("bench");
  ends.push(async () =>
    Promise.all([boss.stop({ graceful: false }), ...clients.map(async (client) => (await client).end())]),
  );
  return {
    "plain SQL": {
      writes: async (caller, number) =>
        run(
          caller,
          "put",
          "INSERT INTO kv VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET value = $2",
          `${caller}/${number % 16}`,
          text,
        ),
      locks: async (caller) => {
        await run(
          caller,
          "take",
          "INSERT INTO locks (name, ends) VALUES ($1, now() + '10 s') ON CONFLICT DO NOTHING RETURNING token",
          caller,
        );
        await run(caller, "give", "DELETE FROM locks WHERE name = $1", caller);
      },
    },
    "advisory locks, pg-boss": {
      locks: async (caller) => {
        await run(caller, "lock", "SELECT pg_advisory_lock($1)", caller);
        await run(caller, "unlock", "SELECT pg_advisory_unlock($1)", caller);
      },
      tasks: async () => {
        await boss.send("bench", { text });
        // A fetch finds nothing if others lock all the jobs that it can see.
        let job;
        while (job === undefined) [job] = await boss.fetch("bench");
        await boss.complete("bench", job.id);
      },
    },
  };
}

async function inTurns(
  contenders: Record<string, Calls>,
  { clients, seconds, repeats }: Turns,
  progress: (line: string) => void,
): Promise<Row[]> {
  const rows: Row[] = [];
  for (const workload of ["writes", "locks", "tasks"] as const) {
    const able = Object.entries(contenders).flatMap(([name, calls]) =>
      calls[workload] ? [[name, calls[workload]] as const] : [],
    );
    progress(`database: ${workload}, warming up`);
    // As in `load.ts`: we measure a server that has been running, not a compiler at work.
    for (const [, each] of able) for (const turn of warmUps) await runClosedLoop({ ...turn, call: each });
    // Plain SQL and pg-boss open a connection for each caller, and Postgres takes 200.
    for (const callers of new Set(clients.map((count) => Math.min(count, 64)))) {
      progress(`database: ${workload}, ${callers} callers`);
      const rates = new Map(Object.keys(contenders).map((name) => [name, [] as number[]]));
      for (let repeat = 0; repeat < repeats; repeat++) {
        await measureRound(repeat, Object.fromEntries(able), async (each, name) =>
          rates.get(name)!.push((await runClosedLoop({ callers, seconds, call: each })).perSecond),
        );
      }
      // We compare neighbouring turns, because the machine's speed drifts.
      const gain = rates
        .get("a transaction each")!
        .map((rate, turn) => rates.get("in Postgres")![turn]! / rate);
      rows.push({
        "a second": workload,
        callers,
        ...Object.fromEntries([...rates].map(([name, all]) => [name, Math.round(median(all))])),
        "× a transaction each": gain.length === 0 ? "" : median(gain).toFixed(1),
      });
    }
  }
  return rows;
}

async function idleLease({ state }: Log<StandardState>, postgres: PostgresServer): Promise<Row[]> {
  const seconds = 10;
  const look = async (): Promise<number[]> => {
    const [row] = await postgres.query(
      `SELECT (SELECT number FROM quorate_heads), count(*), sum(octet_length(bytes)), pg_current_wal_lsn() - '0/0' AS wal FROM quorate_parts`,
    );
    return Object.values(row!).map(Number);
  };
  const measure = async (held: string): Promise<Row> => {
    const before = await look();
    await sleep(seconds * 1000);
    const [heads, parts, bytes, wal] = (await look()).map((count, at) =>
      ((count - before[at]!) / seconds).toFixed(1),
    );
    return {
      held,
      "updates of the head": heads!,
      "new rows": parts!,
      "their bytes": bytes!,
      "bytes of WAL": wal!,
    };
  };
  await state.map.put("first", 1, call);
  const none = await measure("nothing");
  await using _lease = await state.leases.acquire("idle");
  return [none, await measure("one lease")];
}

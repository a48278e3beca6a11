/**
 * The process that makes the load, apart from the servers: started by `load-process.ts`, told by messages what to run,
 * and it answers each with what it measured.
 */
import { connect } from "../dist/index.js";
import { present } from "../src/core/assert.ts";
import { type Backlog, runWorkers } from "./backlog.ts";
import { type LoadResult, runClosedLoop, type Turn, warmUps } from "./closed-loop.ts";
import { EtcdClient } from "./etcd.ts";
import { openRedis } from "./redis-client.ts";

/**
 * `lock`: take a lock of one's own and give it back. `handOver`: all want the same one. `task`: add a task to a queue that all
 * callers use, take one, and acknowledge it. `worker`: each caller is one of the library's own workers, at a queue that never
 * runs empty.
 */
export type Workload = "put" | "get" | "lock" | "handOver" | "task" | "worker";

export interface LoadRequest {
  readonly target: {
    readonly kind: "quorate" | "etcd" | "redis";
    readonly endpoints: readonly string[];
    /** The client's key file, if the agents use TLS. */
    readonly keys?: string | undefined;
  };
  readonly workload: Workload;
  readonly callers: number;
  readonly seconds: number;
  /** Bytes of a value; 256 by default. */
  readonly valueBytes?: number;
  /** 16 by default. */
  readonly keysPerCaller?: number;
  /** How long the same load runs before we measure; at most 0.5 by default. */
  readonly leadInSeconds?: number;
}

/** Every kind of server gets the same keys and values. */
const usual = { valueBytes: 256, keysPerCaller: 16 } as const;
const etcdConnectionsPerEndpoint = 4;

export interface Target {
  /** `text` is two bytes shorter than the value, because JSON adds quotes. */
  put(caller: number, key: string, text: string): Promise<unknown>;
  get(caller: number, key: string): Promise<unknown>;
  lock(caller: number, name: string): Promise<unknown>;
  task?(text: string): Promise<unknown>;
  readonly backlog?: Backlog;
}

const targets = new Map<string, Promise<Target>>();
const warmedUp = new Set<string>();
/** By target: how many callers have had their keys written, for reads. */
const filledCallers = new Map<string, number>();

async function open({ kind, endpoints, keys }: LoadRequest["target"]): Promise<Target> {
  if (kind === "etcd") {
    const client = new EtcdClient(endpoints, etcdConnectionsPerEndpoint);
    return {
      put: (caller, key, text) => client.put(caller, key, Buffer.from(JSON.stringify(text))),
      get: (caller, key) => client.get(caller, key),
      lock: (caller, name) => client.lock(caller, name),
    };
  }
  if (kind === "redis") return openRedis(endpoints[0]!);
  const host = await connect({ agents: endpoints, keys });
  const group = host.group();
  await group.ready();
  return {
    put: (_caller, key, text) => group.state.map.put(key, text, { timeoutMs: 30_000 }),
    get: (_caller, key) => group.state.map.get(key, { timeoutMs: 30_000 }),
    lock: async (_caller, name) => {
      const lease = await group.state.leases.acquire(name, { timeoutMs: 30_000 });
      await lease.release();
    },
    task: async (text) => {
      await group.state.queues.enqueue("bench", text, { timeoutMs: 30_000 });
      const task = await group.state.queues.claim("bench", { timeoutMs: 30_000 });
      await present(task, "a task waits").acknowledge();
    },
    backlog: {
      add: (text) => group.state.queues.enqueue("backlog", text, { timeoutMs: 30_000 }),
      work: (concurrency, run, signal) => group.state.queues.work("backlog", run, { concurrency, signal }),
    },
  };
}

async function measure(request: LoadRequest): Promise<LoadResult> {
  const name = request.target.endpoints.join();
  const opening = targets.get(name) ?? open(request.target);
  targets.set(name, opening);
  const target = await opening;
  const { callers, seconds, workload, valueBytes, keysPerCaller } = { ...usual, ...request };
  const text = "x".repeat(valueBytes - 2);
  const keyOf = (caller: number, number: number): string => `bench/${caller}/${number % keysPerCaller}`;
  const readers = workload === "get" ? Math.max(callers, warmUps[0].callers) : 0;
  if (readers > (filledCallers.get(name) ?? 0)) {
    for (let number = 0; number < keysPerCaller; number++)
      await Promise.all(
        Array.from({ length: readers }, async (_, caller) => target.put(caller, keyOf(caller, number), text)),
      );
    filledCallers.set(name, readers);
  }
  const run = (load: Turn): Promise<LoadResult> => {
    if (workload === "worker") return runWorkers(present(target.backlog, "it has queues"), text, load);
    const call = (caller: number, number: number): Promise<unknown> => {
      if (workload === "handOver") return target.lock(caller, "bench");
      if (workload === "lock") return target.lock(caller, `bench/${caller}`);
      if (workload === "task") return target.task?.(text) ?? Promise.reject(new Error("it has no queues"));
      return target[workload](caller, keyOf(caller, number), text);
    };
    return runClosedLoop({ ...load, call });
  };
  // Once for each target and workload: we measure a server that has been running, not a compiler at work.
  const use = `${workload} ${name}`;
  for (const warmUp of warmedUp.has(use) ? [] : warmUps) await run(warmUp);
  warmedUp.add(use);
  await run({ callers, seconds: request.leadInSeconds ?? Math.min(0.5, seconds) });
  return run({ callers, seconds });
}

process.on("message", (request: LoadRequest) => {
  measure(request).then(
    (result) => process.send?.({ result }),
    (error: unknown) => process.send?.({ error: error instanceof Error ? error.message : String(error) }),
  );
});
process.on("disconnect", () => process.exit(0));

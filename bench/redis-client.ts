/** What people use for this on Redis: `SET`, a lock by `SET NX PX` with the usual script to give it back, and BullMQ. */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { Queue, Worker } from "bullmq";
import { Redis } from "ioredis";
import { present } from "../src/core/assert.ts";
import type { Target } from "./load.ts";

const ttlMs = 10_000;
/** Deletes the lock only if it is still ours. */
const unlock = 'if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) end return 0';

type WithUnlock = Redis & { unlock(name: string, token: string): Promise<number> };

export async function openRedis(endpoint: string): Promise<Target> {
  const [host = "", port] = endpoint.split(":");
  const where = { host, port: Number(port), maxRetriesPerRequest: null };
  // One connection with the defaults was fastest at 64 callers. `enableAutoPipelining` keeps only one batch in flight: it lost a
  // fifth of the writes and a third of the locks, and 2 to 8 such connections did not make up for that.
  const client = new Redis(where) as WithUnlock;
  client.defineCommand("unlock", { numberOfKeys: 1, lua: unlock });
  const queue = new Queue("bench", { connection: where, defaultJobOptions: { removeOnComplete: true } });
  const worker = new Worker("bench", null, { connection: where, autorun: false });
  const backlog = new Queue("backlog", { connection: where, defaultJobOptions: { removeOnComplete: true } });
  await Promise.all([queue, worker, backlog].map(async (each) => each.waitUntilReady()));
  return {
    put: async (_caller, key, text) => client.set(key, JSON.stringify(text)),
    get: async (_caller, key) => client.get(key),
    lock: async (_caller, name) => {
      const token = randomUUID();
      while ((await client.set(name, token, "PX", ttlMs, "NX")) === null);
      await client.unlock(name, token);
    },
    task: async (text) => {
      await queue.add("task", text);
      const token = randomUUID();
      const job = await worker.getNextJob(token);
      await present(job, "a job waits").moveToCompleted(0, token, false);
    },
    backlog: {
      add: async (text) => backlog.add("task", text),
      work: async (concurrency, run, signal) => {
        const workers = new Worker("backlog", async () => run(), { connection: where, concurrency });
        await once(signal, "abort");
        await workers.close();
      },
    },
  };
}

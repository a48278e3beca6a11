/** What people use for this on Redis: `SET`, a lock by `SET NX PX` with the usual script to give it back, and BullMQ. */
import { randomUUID } from "node:crypto";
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
  // Calls of one tick leave together, as ours do.
  const client = new Redis({ ...where, enableAutoPipelining: true }) as WithUnlock;
  client.defineCommand("unlock", { numberOfKeys: 1, lua: unlock });
  const queue = new Queue("bench", { connection: where, defaultJobOptions: { removeOnComplete: true } });
  const worker = new Worker("bench", null, { connection: where, autorun: false });
  await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);
  return {
    put: async (_caller, key, text) => client.set(key, text),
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
  };
}

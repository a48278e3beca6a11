/** What we compare a single agent with: Debian's `redis-server` on loopback, with a log that is synced before each answer, or not at all. */
import { execFileSync, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { Redis } from "ioredis";
import { freePort } from "../test/support/ports.ts";
import { endProcess } from "./processes.ts";

export interface RedisOptions {
  /** Default `always`: as durable as our own writes. */
  readonly fsync?: "always" | "no";
}

export interface RedisServer {
  readonly endpoints: readonly string[];
  readonly pids: readonly number[];
  stop(): Promise<void>;
}

/** The version of the `redis-server` on the PATH, or undefined where there is none. */
export function redisVersion(): string | undefined {
  try {
    return /v=(\S+)/.exec(execFileSync("redis-server", ["--version"], { encoding: "utf8" }))?.[1];
  } catch {
    return undefined;
  }
}

export async function startRedis(
  parentFolder: string,
  { fsync = "always" }: RedisOptions = {},
): Promise<RedisServer> {
  const folder = mkdtempSync(join(parentFolder, "redis-"));
  const port = await freePort();
  const place = ["--bind", "127.0.0.1", "--port", String(port), "--dir", folder, "--save", ""];
  // BullMQ warns unless nothing is evicted.
  const flags = ["--appendonly", "yes", "--appendfsync", fsync, "--maxmemory-policy", "noeviction"];
  const child = spawn("redis-server", [...place, ...flags], { stdio: "ignore" });
  const client = new Redis(port, "127.0.0.1", { retryStrategy: () => 50, maxRetriesPerRequest: 200 });
  client.on("error", () => {});
  const stop = async (): Promise<void> => {
    await endProcess(child, "SIGKILL");
    rmSync(folder, { recursive: true, force: true });
  };
  try {
    await client.ping();
  } catch (error) {
    await stop();
    throw error;
  } finally {
    client.disconnect();
  }
  return { endpoints: [`127.0.0.1:${port}`], pids: [child.pid ?? 0], stop };
}

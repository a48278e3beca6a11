/** Ports for the servers of tests and benchmarks. Port 0 would not do: the system may choose the same one again before its server listens. */
import { createServer } from "node:net";

/** The system only hands out ports from 32,768 on by itself. We use lower ones, so that an agent finds its port free after a restart. Each test worker has its own range. */
const portsPerWorker = 1000;
export const workersMax = 12;
const firstPort = 20_000 + (Number(process.env["VITEST_POOL_ID"] ?? 0) % workersMax) * portsPerWorker;
let portsTaken = process.pid;

/** The first of `count` free ports in a row. Ports are reused only after all others. */
export async function freePort(count = 1): Promise<number> {
  for (let attempt = 0; attempt < portsPerWorker; attempt++) {
    const offset = portsTaken % portsPerWorker;
    portsTaken += count;
    if (offset + count > portsPerWorker) continue;
    const ports = Array.from({ length: count }, (_, at) => firstPort + offset + at);
    const areFree = await Promise.all(ports.map(isFree));
    if (areFree.every(Boolean)) return firstPort + offset;
  }
  throw new Error("all ports for tests are in use");
}

async function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });
}

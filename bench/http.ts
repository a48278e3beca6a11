/** The HTTP API beside etcd's JSON gateway: three members each, in turns, both loaded at their leader by Debian's `wrk`. */
import { execFile, spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { measureRound, type Turns } from "./contender.ts";
import { startEtcd } from "./etcd.ts";
import { startQuorate } from "./quorate.ts";
import { median } from "./report.ts";

export const httpWorkloads = {
  put: "Durable writes of 256 bytes by HTTP",
  get: "Linearizable reads by HTTP",
} as const;

type Workload = keyof typeof httpWorkloads;
type Request = readonly [method: string, path: string, body: string];
type Rows = Record<string, string | number>[];

const keys = Array.from({ length: 1024 }, (_, number) => `bench/${number}`);
const value = JSON.stringify("x".repeat(254));
const base64 = (text: string): string => Buffer.from(text).toString("base64");

const requestsOf: Readonly<Record<"ours" | "etcd", Record<Workload, (key: string) => Request>>> = {
  ours: { put: (key) => ["PUT", `/v1/map/${key}`, value], get: (key) => ["GET", `/v1/map/${key}`, ""] },
  etcd: {
    put: (key) => ["POST", "/v3/kv/put", JSON.stringify({ key: base64(key), value: base64(value) })],
    get: (key) => ["POST", "/v3/kv/range", JSON.stringify({ key: base64(key) })],
  },
};

export function hasWrk(): boolean {
  return spawnSync("wrk", ["--version"]).error === undefined;
}

/** A script for `wrk` that sends these requests in turn. */
function scriptOf(requests: readonly Request[]): string {
  const lines = requests.map(
    ([method, path, body]) => `wrk.format("${method}", "${path}", headers, ${body ? `[[${body}]]` : "nil"}),`,
  );
  return `local headers, requests, sent = { ["Content-Type"] = "application/json" }, nil, 0
function init() requests = {\n${lines.join("\n")}\n} end
function request() sent = sent + 1; return requests[sent % #requests + 1] end\n`;
}

/** Requests a second. Throws if any has failed. */
async function load(url: string, script: string, connections: number, seconds: number): Promise<number> {
  const flags = ["-t1", `-c${connections}`, `-d${Math.ceil(seconds)}s`, "--timeout", "10s", "-s", script];
  const { stdout } = await promisify(execFile)("wrk", [...flags, url]);
  if (/Non-2xx|Socket errors/.test(stdout)) throw new Error(`requests to ${url} failed:\n${stdout}`);
  return Number(/Requests\/sec:\s+([\d.]+)/.exec(stdout)?.[1]);
}

export async function benchHttp(
  folder: string,
  { clients, seconds, repeats }: Turns,
  progress: (line: string) => void,
): Promise<Readonly<Record<Workload, Rows>>> {
  progress("http: agents and etcd start");
  const ours = await startQuorate(folder);
  const etcd = await startEtcd(folder).catch(async (error: unknown) => {
    await ours.stop();
    throw error;
  });
  const rows: Record<Workload, Rows> = { put: [], get: [] };
  try {
    // We look up the leaders for each turn: after an election, calls would take an extra hop.
    const urls = {
      ours: async () => `http://${ours.addresses[await ours.whole()]}`,
      etcd: async () => etcd.endpoints[await etcd.leader()]!,
    };
    // Writes come first, so that reads find every key.
    for (const workload of ["put", "get"] as const) {
      const measure = async (of: keyof typeof urls, connections: number, time = seconds): Promise<number> => {
        const script = join(folder, "requests.lua");
        writeFileSync(script, scriptOf(keys.map(requestsOf[of][workload])));
        return load(await urls[of](), script, connections, time);
      };
      progress(`http: ${workload}, warming up`);
      for (const side of ["ours", "etcd"] as const) {
        // As in `load.ts`: we measure a server that has been running, not a compiler at work.
        await measure(side, 64, 10);
        await measure(side, 1, 5);
      }
      for (const connections of clients) {
        const rounds: Record<keyof typeof urls, number>[] = [];
        for (let repeat = 0; repeat < repeats; repeat++) {
          progress(`http: ${workload}, ${connections} connections, ${repeat + 1}/${repeats}`);
          rounds.push(await measureRound(repeat, urls, async (_, of) => measure(of, connections)));
        }
        rows[workload].push({
          connections,
          "requests/s": Math.round(median(rounds.map((round) => round.ours))),
          etcd: Math.round(median(rounds.map((round) => round.etcd))),
          "× etcd": median(rounds.map((round) => round.ours / round.etcd)).toFixed(2),
        });
      }
    }
  } finally {
    await Promise.all([ours.stop(), etcd.stop()]);
  }
  return rows;
}

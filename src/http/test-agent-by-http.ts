/** An agent that runs in this process, and requests to it. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { AgentRuntime } from "../agent/agent.ts";
import { makeMachines } from "../faces/make-machines.ts";
import { standardState } from "../faces/state-kinds.ts";
import { createDataFolder } from "../files/data-folder.ts";
import { serveHttp } from "./entry.ts";
// Compile it now. At the first request, a busy machine may need longer for that than the agent waits for a silent client.
import "./server.ts";

export interface AgentByHttp {
  readonly url: string;
  readonly runtime: AgentRuntime;
  /** Sends `body` as JSON. Resolves to the answer's fields and its status. */
  ask(
    method: string,
    path: string,
    body?: unknown,
    headers?: Readonly<Record<string, string>>,
  ): Promise<{ readonly status: number; readonly [name: string]: unknown }>;
  close(): Promise<void>;
}

/**
 * The agent hosts a Raft group `main` and a pbft group `signed`. With `keys`, its key file, `url` uses HTTPS, and `ask` fails:
 * `fetch` can't present a client certificate.
 */
export async function agentByHttp(keys?: string): Promise<AgentByHttp> {
  const folder = mkdtempSync(join(tmpdir(), "quorate-http-"));
  const dataDir = join(folder, "a");
  createDataFolder(dataDir, { agent: "a" });
  const agent = await AgentRuntime.start({
    id: "a",
    dataDir,
    listen: "127.0.0.1:0",
    http: serveHttp(),
    ...(keys !== undefined && { keys }),
  });
  const group = () => ({ members: ["a"], machines: makeMachines({ ...standardState }) });
  agent.host({ ...group(), name: "main", mechanism: "raft" });
  agent.host({ ...group(), name: "signed", mechanism: "pbft", keys: new Map([["a", agent.publicKey]]) });
  const url = `${keys === undefined ? "http" : "https"}://${agent.address}`;
  // A new leader applies its first entry a moment later. Until then the log is empty, which tests don't expect.
  while (agent.leaderless().length > 0 || agent.hub("main")!.appliedIndex === 0) await sleep(5);
  return {
    url,
    runtime: agent,
    async ask(method, path, body, headers) {
      const response = await fetch(url + path, {
        method,
        headers: { ...(body !== undefined && { "content-type": "application/json" }), ...headers },
        ...(body !== undefined && { body: JSON.stringify(body) }),
      });
      return { ...((await response.json()) as object), status: response.status };
    },
    async close() {
      await agent.close();
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

/** What the tools and hooks of coding agents cost, with one agent in a clone of this repository. Each is measured in turns with a baseline. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { Client } from "@modelcontextprotocol/client";
import { StdioClientTransport } from "@modelcontextprotocol/client/stdio";

import { connect } from "../dist/index.js";
import { endProcess } from "./processes.ts";
import { median } from "./report.ts";

const root = fileURLToPath(new URL("..", import.meta.url));
const program = join(root, "dist/cli/quorate.cjs");
const idleServer = `import { McpServer } from "@modelcontextprotocol/server";
  import { serveStdio } from "@modelcontextprotocol/server/stdio";
  serveStdio(() => new McpServer({ name: "idle", version: "1" }));`;
const emptyTools = `import { McpServer } from "@modelcontextprotocol/server";
  import { serveStdio } from "@modelcontextprotocol/server/stdio";
  serveStdio(() => {
    const server = new McpServer({ name: "empty", version: "1" });
    for (const name of ["lock", "unlock"]) server.registerTool(name, {}, () => ({ content: [{ type: "text", text: name }] }));
    return server;
  });`;

type Row = Record<string, string>;
/** Resolves to what has to be closed afterwards, outside of the measured time. */
type Step = () => Promise<Client | void> | void;

export async function benchCoding(folder: string): Promise<readonly Row[]> {
  const cwd = join(folder, "project");
  execFileSync("git", ["clone", "-q", root, cwd]);
  const env = { PATH: process.env["PATH"], HOME: folder };
  execFileSync(process.execPath, [program, "setup", "claude-code", "--yes"], { cwd, env, stdio: "pipe" });
  const up = await startAgent(cwd, env);
  try {
    await using agents = await connect({ data: join(cwd, ".quorate") });
    const { leases } = agents.group().state;
    const locking = async (what: string, args: string[], from: string): Promise<Row> => {
      const server = await start(args, from);
      const row = await inTurns(
        what,
        "connect()",
        2000,
        async () => {
          for (const name of ["lock", "unlock"]) {
            const { isError, content } = await server.callTool({ name, arguments: { name: "a" } });
            if (isError) throw new Error(`${name} failed: ${JSON.stringify(content)}`);
          }
        },
        async () => (await leases.acquire("a")).release(),
      );
      await server.close();
      return row;
    };
    const lock = await locking("lock and unlock by MCP", [program, "mcp"], cwd);
    const empty = await locking("two tools that do nothing", ["--input-type=module", "-e", emptyTools], root);
    const first = await inTurns(
      "first answer of quorate mcp",
      "an idle server",
      21,
      async () => start([program, "mcp"], cwd),
      async () => start(["--input-type=module", "-e", idleServer], root),
    );
    // Right after a checkout git can't trust the files' times, and reads them all, until a command updates its index.
    execFileSync("git", ["status"], { cwd });
    const hook =
      (name: string): Step =>
      () => {
        appendFileSync(join(cwd, "README.md"), "x");
        const input = JSON.stringify({
          hook_event_name: name,
          session_id: "1",
          cwd,
          tool_name: "Edit",
          tool_input: { file_path: "README.md" },
        });
        execFileSync("sh", [join(folder, ".claude/quorate-hook.sh"), "claude", "1", "tell"], {
          cwd,
          env,
          input,
        });
      };
    const curl: Step = () =>
      void execFileSync("curl", ["-s", "--unix-socket", ".quorate/agent_1/agent.sock", "http://localhost/"], {
        cwd,
      });
    return [
      lock,
      empty,
      first,
      await inTurns("hook before an edit", "curl", 41, hook("PreToolUse"), curl),
      await inTurns("hook after it", "curl", 41, hook("PostToolUse"), curl),
    ];
  } finally {
    await endProcess(up, "SIGTERM");
  }
}

/** Not detached, so that Ctrl-C stops it, too. */
async function startAgent(cwd: string, env: NodeJS.ProcessEnv): Promise<ChildProcess> {
  const up = spawn(process.execPath, [program, "up", "--json"], { cwd, env });
  up.stderr.pipe(process.stderr);
  for await (const line of createInterface(up.stdout)) if (line.includes('"ready"')) return up;
  throw new Error("the agent did not start");
}

async function start(args: string[], cwd: string): Promise<Client> {
  const client = new Client({ name: "bench", version: "1" }, { versionNegotiation: { mode: "legacy" } });
  await client.connect(new StdioClientTransport({ command: process.execPath, args, cwd }));
  return client;
}

async function inTurns(
  what: string,
  beside: string,
  turns: number,
  ...steps: readonly [Step, Step]
): Promise<Row> {
  const times: number[][] = [[], []];
  for (let turn = 0; turn < turns; turn++) {
    for (const [at, step] of steps.entries()) {
      const startedMs = performance.now();
      const client = await step();
      times[at]!.push(performance.now() - startedMs);
      await client?.close();
    }
  }
  const [ours = 0, floor = 0] = times.map(median);
  return { what, ms: ours.toFixed(1), beside, "its ms": floor.toFixed(1), ratio: (ours / floor).toFixed(2) };
}

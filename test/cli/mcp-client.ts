/** A host of `quorate mcp`: the official SDK's client, with a real server process. */
import { join } from "node:path";
import { Client } from "@modelcontextprotocol/client";
import { StdioClientTransport } from "@modelcontextprotocol/client/stdio";

import { root } from "./harness.ts";

export interface Host extends AsyncDisposable {
  readonly client: Client;
  readonly pid: number;
  /** What the model reads. That of an error begins with `ERROR `. */
  call(tool: string, input?: Record<string, unknown>): Promise<string>;
}

export async function host(
  cwd: string,
  flags: readonly string[] = [],
  mode: "legacy" | { readonly pin: string } = "legacy",
  env: Record<string, string> = {},
): Promise<Host> {
  const args = [join(root, "dist/cli/quorate.cjs"), "mcp", "--as", "claude", ...flags];
  const transport = new StdioClientTransport({ command: process.execPath, args, cwd, env });
  const client = new Client({ name: "test", version: "1" }, { versionNegotiation: { mode } });
  await client.connect(transport);
  return {
    client,
    pid: transport.pid!,
    call: async (name, input = {}) => {
      const { content, isError } = await client.callTool({ name, arguments: input });
      return (
        (isError === true ? "ERROR " : "") + content.map((part) => ("text" in part ? part.text : "")).join("")
      );
    },
    [Symbol.asyncDispose]: async () => client.close(),
  };
}

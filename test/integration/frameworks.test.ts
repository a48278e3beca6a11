/**
 * Goal: a tool behind `once` runs at most once. Method: the real frameworks in processes of their own, with one HTTP
 * server that stands in for the model and the bank. Needs `npm ci --prefix test/frameworks`, which CI runs.
 */
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { json } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";

import { root, Running, Workplace } from "../cli/harness.ts";

const folder = join(root, "test/frameworks");

/** The model calls the tool with the prompt as its arguments, and then repeats its answer. */
function completion({
  messages,
}: {
  readonly messages: readonly { role: string; content: string }[];
}): object {
  const { role, content } = messages.at(-1)!;
  const call = { id: "call", type: "function", function: { name: "refund", arguments: content } };
  const message = {
    role: "assistant",
    ...(role === "tool" ? { content } : { content: null, tool_calls: [call] }),
  };
  const choice = { index: 0, message, finish_reason: role === "tool" ? "stop" : "tool_calls" };
  return { id: role, object: "chat.completion", created: 1, model: "m", choices: [choice] };
}

/** Starts `refund.mjs`. It answers several requests, because a framework takes a second to load. */
function startProgram(cwd: string, framework: string, url: string) {
  const child = spawn(process.execPath, [join(folder, "refund.mjs"), framework, url], { cwd, env: {} });
  onTestFinished(() => void child.kill("SIGKILL"));
  const running = new Running(child);
  const answers = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return {
    /** Resolves to the answer or, if the program dies, to its errors. */
    async ask(order: number, cents: number, why: string, canLook?: "look"): Promise<string> {
      child.stdin.write(`${JSON.stringify({ prompt: JSON.stringify({ order, cents, why }), canLook })}\n`);
      const answer = await answers.next();
      return answer.done === true ? running.exited.then(() => running.stderr) : answer.value;
    },
    /** Waits until the program ends by itself: `once` must leave no connection open. */
    async finish(): Promise<void> {
      child.stdin.destroy();
      await running.exited;
    },
  };
}

test.runIf(existsSync(join(folder, "node_modules"))).for(["ai", "langchain", "openai", "openai-tool"])(
  "%s",
  { timeout: 120_000 },
  async (framework) => {
    await using place = new Workplace();
    await place.serve();
    const refunds: string[] = [];
    await using server = createServer(({ url = "", method }, response) => {
      response.setHeader("content-type", "application/json");
      if (url.endsWith("/completions"))
        return void json(response.req).then((asked) =>
          response.end(JSON.stringify(completion(asked as never))),
        );
      if (method === "POST") refunds.push(url);
      response.end(JSON.stringify({ id: `receipt-${refunds.indexOf(url)}` }));
    });
    await new Promise<void>((resolve) => void server.listen(0, "127.0.0.1", resolve));
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const one = startProgram(place.folder, framework, url);
    const other = startProgram(place.folder, framework, url);

    for (const answer of await Promise.all([one.ask(1, 900, "late"), other.ask(1, 900, "reworded")]))
      expect(answer).toContain("receipt-0");
    for (const program of [one, other])
      expect(await program.ask(1, 901, "late")).toContain("other arguments");
    // A killed process is in doubt only after ten seconds, so only one framework tests that.
    await one.ask(2, 900, framework === "ai" ? "die" : "throw");
    await one.finish();
    expect(await other.ask(2, 900, "again")).toContain("may have taken effect");
    expect(await other.ask(2, 900, "again", "look")).toContain("receipt-1");
    await other.finish();
    expect(refunds).toEqual(["/refunds/1", "/refunds/2"]);
  },
);

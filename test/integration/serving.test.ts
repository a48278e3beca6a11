/** `examples/serving` with the `openai` client: as processes with real models, and in this process while its network is cut. */
import { execFileSync, spawnSync } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import OpenAI from "openai";
import { createConsensus, MemoryNetwork } from "quorate";
import { expect, test, vi } from "vitest";
import { forward, sendJson } from "../../examples/serving/forward.mjs";
import { answer, type Parts } from "../../examples/serving/gateway.mjs";
import { type ModelFile, type Options, startServer, state } from "../../examples/serving/server.mjs";
import { ensureBuilt, root } from "../cli/harness.ts";
import { environmentOfUser } from "../support/environment.ts";
import { temporaryFolder } from "../support/runtime.ts";
import { loadLlama } from "../../examples/serving/llama.mjs";

const hasRuntime = process.platform === "linux" && process.arch === "x64";
const urlOf = (server: Server): string => `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

/** A fleet of one agent with one model, and its client. */
async function startAlone(model: ModelFile, load: Options["load"] = loadLlama) {
  const log = createConsensus("raft", "a", [], { state, network: new MemoryNetwork() });
  const fleet = createConsensus("gossip", "a", [], { network: new MemoryNetwork() });
  const models = [model];
  const server = await startServer({ id: "a", log, fleet, bytes: 1, port: 0, models, tell: () => {}, load });
  return {
    ...server,
    client: new OpenAI({ baseURL: `${server.url}/v1`, apiKey: "unused", maxRetries: 0 }),
    async [Symbol.asyncDispose]() {
      await server.close();
      await Promise.all([log.close(), fleet.close()]);
    },
  };
}

test.runIf(hasRuntime)(
  "npm run serving: real models answer, get a second replica, and outlive their agent and the quorum",
  async () => {
    ensureBuilt();
    const lines = execFileSync("npm", ["run", "--silent", "serving"], {
      cwd: root,
      encoding: "utf8",
      env: environmentOfUser,
      timeout: 150_000,
    });
    expect(lines).toMatch(/And God said unto .*\n {2}an embedding of 128 numbers/);
    expect(lines).toMatch(/vote for [2-4] replicas of kjv[^]*kill -9[^]*07\+35=042, by \w, after/);
    expect(lines.match(/through \w: 07\+35=042/g)).toHaveLength(2);
    // Given a file that is no model, the library itself would end the process.
    await expect(loadLlama({ name: "x", bytes: 1, file: join(root, "README.md") })).rejects.toThrow(
      "cannot load",
    );
  },
  160_000,
);

// The test above installs the example's packages.
test.runIf(hasRuntime)(
  "an agent whose memory is no number ends with an error",
  () => {
    ensureBuilt();
    const cwd = temporaryFolder();
    writeFileSync(join(cwd, "models.json"), "[]");
    const words = [
      join(root, "examples/serving/agent.mjs"),
      "--init",
      "--models",
      "models.json",
      "--bytes",
      "8GB",
    ];
    const { status, stderr } = spawnSync(process.execPath, words, { cwd, encoding: "utf8", timeout: 20_000 });
    expect([status, stderr]).toEqual([1, expect.stringContaining("BAD_VALUE")]);
  },
  30_000,
);

test.runIf(hasRuntime)(
  "the embedding of a text does not depend on the texts before it",
  async () => {
    const file = join(root, "examples/serving/tiny-kjv.gguf");
    await using agent = await startAlone({ name: "x", bytes: 1, file, embeds: true });
    const input = ["In the beginning", "In the beginning", "In the end", "In the beginning"];
    const { data } = await agent.client.embeddings.create({ model: "x", input });
    const [first, second, other, last] = data.map(({ embedding }) => embedding.join());
    expect([second, last]).toEqual([first, first]);
    expect(other).not.toBe(first);
  },
  60_000,
);

test("an agent that closes finishes the requests that it has passed on", async () => {
  await using other = createServer();
  await once(other.listen(0, "127.0.0.1"), "listening");
  await using agent = await startAlone({ name: "x", bytes: 0, url: urlOf(other) });
  const asking = agent.client.completions.create({ model: "x", prompt: "?" }).catch(String);
  const [, response] = (await once(other, "request")) as [unknown, ServerResponse];
  // Longer than an agent without requests takes to close.
  await Promise.race([agent.close(), sleep(1000)]);
  sendJson(response, 200, { model: "late" });
  expect(await asking).toEqual({ model: "late" });
}, 60_000);

test("a request goes to a holder again even if the first one fails after a long time", async () => {
  await using holder = createServer();
  await once(holder.listen(0, "127.0.0.1"), "listening");
  const routing = { pick: () => ({ id: "b", url: urlOf(holder), sent: new Set() }), avoid: () => {} };
  const parts = { id: "a", models: [{ name: "x", bytes: 1 }], routing } as unknown as Parts;
  await using gateway = createServer((request, response) => void answer(parts, request, response));
  await once(gateway.listen(0, "127.0.0.1"), "listening");
  const client = new OpenAI({ baseURL: `${urlOf(gateway)}/v1`, apiKey: "unused", maxRetries: 0 });
  const asking = client.completions.create({ model: "x", prompt: "?" }).catch(String);
  const [, first] = (await once(holder, "request")) as [unknown, ServerResponse];
  const laterMs = performance.now() + 60_000;
  using _now = vi.spyOn(performance, "now").mockReturnValue(laterMs);
  holder.on("request", (_request, response) => sendJson(response, 200, { model: "second" }));
  first.destroy();
  expect(await asking).toEqual({ model: "second" });
});

test("passes a request on to another server, also without a quorum", async () => {
  const other = createServer((request, response) => sendJson(response, 200, { model: request.url }));
  await once(other.listen(0, "127.0.0.1"), "listening");
  const network = new MemoryNetwork();
  await using log = createConsensus("raft", "a", ["b"], { state, network });
  await using fleet = createConsensus("gossip", "a", [], { network: new MemoryNetwork() });
  network.setConnected("a", "b", false);
  const models = [
    { name: "x", bytes: 0, url: `http://127.0.0.1:${(other.address() as AddressInfo).port}/v1/` },
  ];
  const server = await startServer({
    id: "a",
    log,
    fleet,
    bytes: 1,
    port: 0,
    models,
    tell: () => {},
    load: loadLlama,
  });
  const client = new OpenAI({ baseURL: `${server.url}/v1`, apiKey: "unused", maxRetries: 0 });
  try {
    expect((await client.completions.create({ model: "x", prompt: "?" })).model).toBe("/v1/completions");
    other.close().closeAllConnections();
    await expect(client.completions.create({ model: "x", prompt: "?" })).rejects.toMatchObject({
      status: 502,
    });
  } finally {
    other.close();
    await server.close();
  }
});

test("a forwarded answer arrives whole or fails visibly; a misdirected or aborted request can go elsewhere", async () => {
  const large = "x".repeat(20e6);
  const asked: ServerResponse[] = [];
  const other = createServer(({ url }, response) => {
    asked.push(response);
    if (url === "/large") response.end(large);
    if (url === "/packed") response.writeHead(200, { "content-encoding": "gzip" }).end(gzipSync("packed"));
    if (url === "/elsewhere") sendJson(response, 421, {});
    if (url === "/broken") response.write("half", () => response.destroy());
  });
  const givingUp = new AbortController();
  const gateway = createServer(({ url = "" }, response) => {
    const passing = forward(urlOf(other) + url, Buffer.from("{}"), {}, response, givingUp.signal);
    void passing.then((isPassed) => isPassed || response.end("ask another"));
  });
  const textAt = async (path: string): Promise<string> => (await fetch(urlOf(gateway) + path)).text();
  await Promise.all([other, gateway].map(async (server) => once(server.listen(0, "127.0.0.1"), "listening")));
  try {
    const slow = await fetch(`${urlOf(gateway)}/large`);
    await sleep(100);
    expect(await slow.text()).toHaveLength(large.length);
    expect(await textAt("/elsewhere")).toBe("ask another");
    await expect(textAt("/broken")).rejects.toThrow(/terminated|fetch failed/);
    expect(await textAt("/packed")).toBe("packed");
    const hanging = textAt("/hangs");
    await vi.waitUntil(() => asked.length === 5, 30_000);
    givingUp.abort();
    await once(asked[4]!, "close");
    expect(await hanging).toBe("ask another");
  } finally {
    for (const server of [other, gateway]) server.close().closeAllConnections();
  }
});

test("a request that hangs does not keep an agent from unloading", async () => {
  let [isAsked, isUnloaded] = [false, false];
  await using server = await startAlone({ name: "x", bytes: 1 }, async () => ({
    answer: async (_request, response) => {
      isAsked = true;
      await once(response, "close");
    },
    unload: async () => void (isUnloaded = true),
  }));
  const asking = server.client.completions.create({ model: "x", prompt: "?" }).catch(String);
  await vi.waitUntil(() => isAsked, 30_000);
  await server.close();
  expect([isUnloaded, await asking]).toEqual([true, expect.stringContaining("Connection error")]);
}, 60_000);

test("while the network is cut every request is answered, no token is loaded twice, and no agent has more than its memory", async () => {
  const ids = ["a", "b", "c", "d"];
  const [network, gossipNetwork] = [new MemoryNetwork(), new MemoryNetwork()];
  const models = ["x", "y", "z"].map((name) => ({ name, bytes: 10 }));
  const held = new Map(ids.map((id) => [id, new Set<string>()]));
  const [tokens, faults] = [new Set<unknown>(), [] as string[]];
  const log = createConsensus("raft", "a", ids.slice(1), { state, network });
  const fleet = createConsensus("gossip", "a", ids.slice(1), { network: gossipNetwork });
  const handles = ids.map((id) => ({ id, log: log.peer(id), fleet: fleet.peer(id) }));
  const servers = await Promise.all(
    handles.map(async (own) =>
      startServer({
        ...own,
        bytes: 20,
        port: 0,
        models,
        tell: ({ kind, token }) => {
          if (kind === "loading" && tokens.size === tokens.add(token).size)
            faults.push(`token ${token} twice`);
        },
        load: async ({ name }) => {
          const memory = held.get(own.id)!;
          if (memory.has(name) || memory.add(name).size > 2)
            faults.push(`${own.id} loads ${name} beside ${[...memory].join()}`);
          await sleep(50);
          return {
            answer: async (_request, response) => sendJson(response, 200, { model: name }),
            unload: async () => void memory.delete(name),
          };
        },
      }),
    ),
  );
  const clients = servers.map(
    ({ url }) => new OpenAI({ baseURL: `${url}/v1`, apiKey: "unused", maxRetries: 0 }),
  );
  const holders = (name: string): string[] => ids.filter((id) => held.get(id)!.has(name));
  const cut = (some: readonly string[], isCut: boolean): void => {
    for (const one of some)
      for (const other of ids) if (!some.includes(other)) network.setConnected(one, other, !isCut);
  };
  /** Asks all agents for all models, until `isOver`. */
  const askUntil = async (isOver: () => boolean) =>
    vi.waitUntil(async () => {
      for (const { name } of models)
        await Promise.all(
          clients.map(async (client) =>
            expect((await client.completions.create({ model: name, prompt: "?" })).model).toBe(name),
          ),
        );
      return isOver();
    }, 30_000);
  try {
    await askUntil(() => true);
    const [first = ""] = holders("x");
    cut([first], true);
    await askUntil(() => holders("x").some((id) => id !== first));
    cut([first], false);
    await askUntil(() => holders("x").length === 1);
    cut(["a", "b"], true);
    let turns = 0;
    await askUntil(() => ++turns > 20);
    cut(["a", "b"], false);
    await askUntil(() => models.every(({ name }) => holders(name).length === 1));
    await expect(clients[0]!.completions.create({ model: "gpt", prompt: "?" })).rejects.toMatchObject({
      status: 404,
      code: "model_not_found",
    });
    expect(faults).toEqual([]);
  } finally {
    await Promise.all(servers.map(async (server) => server.close()));
    await Promise.all(
      [log, fleet, ...handles.flatMap((own) => [own.log, own.fleet])].map(async (handle) => handle.close()),
    );
  }
}, 120_000);

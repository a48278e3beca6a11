/**
 * Goal: agents with keys accept only peers and clients with valid keys, and nothing else can read their messages.
 * Method: real agents on loopback, connected through relays that record every byte, and visitors with no keys or wrong
 * ones.
 */
import { once } from "node:events";
import { connect as dial, createServer, type Socket } from "node:net";
import { renameSync } from "node:fs";
import { join } from "node:path";
import tls from "node:tls";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { dialsPerTurn } from "../client/dial-turns.ts";
import { silentServer } from "../client/test-gateways.ts";
import { limits } from "../core/limits.ts";
import { holdTimers, turns } from "../net/test-timers.ts";
import { Agent, connect, type RunningAgent } from "./agent-face.ts";
import type { AgentOptions } from "./host-options.ts";
import { TestKeys } from "../../test/support/keys.ts";
import { complaint, freePort, temporaryFolder, until } from "../../test/support/runtime.ts";

const call = { timeoutMs: 20_000 };
const secret = "a word that nobody should read on the way";

/** A relay to another port that records all bytes. */
class Relay {
  readonly port: number;
  readonly #heard: Buffer[] = [];

  private constructor(port: number) {
    this.port = port;
  }

  static async to(port: number): Promise<Relay> {
    const relay = new Relay(await freePort());
    const server = createServer((from) => {
      const to = dial(port, "127.0.0.1");
      for (const [one, other] of [
        [from, to],
        [to, from],
      ] as const) {
        one.on("error", () => other.destroy());
        one.on("close", () => other.destroy());
        one.on("data", (bytes: Buffer) => {
          relay.#heard.push(bytes);
          other.write(bytes);
        });
      }
    });
    await new Promise<void>((listening) => {
      server.listen(relay.port, "127.0.0.1", listening);
    });
    onTestFinished(() => void server.close());
    return relay;
  }

  hasHeard(text: string): boolean {
    return Buffer.concat(this.#heard).includes(text);
  }
}

async function started(options: AgentOptions): Promise<RunningAgent> {
  const agent = await Agent.start(options);
  onTestFinished(() => agent.close());
  return agent;
}

/** Three agents that reach each other through relays only. */
async function relayed(keys: TestKeys | undefined): Promise<{ agents: RunningAgent[]; relays: Relay[] }> {
  const ids = ["a", "b", "c"];
  const folder = temporaryFolder();
  const ports = await Promise.all(ids.map(async () => freePort()));
  const relays = await Promise.all(ports.map(async (port) => Relay.to(port)));
  const peers = ids.map((id, at) => ({ id, address: `127.0.0.1:${relays[at]?.port}` }));
  let cluster: string | undefined;
  const agents: RunningAgent[] = [];
  for (const [at, id] of ids.entries()) {
    const dataDir = join(folder, id);
    ({ cluster } = Agent.init({ id, dataDir, cluster }));
    const options = {
      id,
      dataDir,
      listen: `127.0.0.1:${ports[at]}`,
      advertise: `127.0.0.1:${relays[at]?.port}`,
      peers,
      ...(keys !== undefined && { keys: keys.folder }),
    };
    agents.push(await started(options));
  }
  return { agents, relays };
}

/** One agent, and where it listens. */
async function single(keys: string | undefined, more: Partial<AgentOptions> = {}): Promise<RunningAgent> {
  const dataDir = join(temporaryFolder(), "a");
  Agent.init({ id: "a", dataDir });
  return started({ id: "a", dataDir, listen: "127.0.0.1:0", keys, ...more });
}

describe("between agents", { timeout: 60_000 }, () => {
  test.each([true, false])(
    "with keys: %s; an eavesdropper can read the messages only without keys",
    async (hasKeys) => {
      const keys = hasKeys ? await TestKeys.make("a", "b", "c") : undefined;
      const { agents, relays } = await relayed(keys);
      const logs = agents.map((agent) =>
        agent.group("main", { mechanism: "raft", members: ["a", "b", "c"] }),
      );
      await logs[0]!.propose(secret, call);
      const shared = agents.map((agent) => agent.group("shared", { mechanism: "gossip" }));
      await shared[0]!.setValue("word", `gossip: ${secret}`, { seenBy: "all", ...call });
      for (const one of shared) expect(await one.getValue("word")).toBe(`gossip: ${secret}`);
      expect(agents.map(({ address }) => address)).toEqual(relays.map(({ port }) => `127.0.0.1:${port}`));
      expect(relays.some((relay) => relay.hasHeard(secret))).toBe(!hasKeys);
    },
  );
});

describe("at the port of an agent with keys", { timeout: 60_000 }, () => {
  test("a client with keys of the same authority is let in", async () => {
    const keys = await TestKeys.make("a");
    const agent = await single(keys.folder);
    agent.group("main", { mechanism: "raft", members: ["a"] });
    const ann = await keys.add("ann", { isAgent: false });
    await using host = await connect({ agents: [agent.address], keys: ann });
    const log = host.group("main", { mechanism: "raft" });
    expect(await log.propose("hello", call)).toBe("hello");
  });

  test("a client without keys, with other keys, or with expired ones is told why it is refused", async () => {
    const keys = await TestKeys.make("a");
    const { address } = await single(keys.folder);
    const stranger = await (await TestKeys.make()).add("ann", { isAgent: false });
    const ended = await keys.add("bob", { isAgent: false, days: -0.5 });
    const refusals = await Promise.all(
      [undefined, stranger, ended].map(async (path) =>
        complaint(async () => connect({ agents: [address], keys: path, ...call })),
      ),
    );
    const reasons = [
      /talks only to those that have keys.*--keys/,
      /not trusted/,
      /CERT_HAS_EXPIRED, and its clock says \d{4}-/,
    ];
    for (const [at, reason] of reasons.entries()) {
      expect(refusals[at]).toMatch(reason);
      expect(refusals[at]).toMatch(/^DENIED: .* keys of the same authority/);
    }
  });

  test("an agent with expired keys is refused by clients until it gets new ones, without a restart", async () => {
    const keys = await TestKeys.make();
    await keys.add("a", { days: -0.5 });
    const agent = await single(keys.folder);
    const ann = await keys.add("ann", { isAgent: false });
    const told = await complaint(async () => connect({ agents: [agent.address], keys: ann, ...call }));
    expect(told).toMatch(/^DENIED: .* expired, and the clock here says \d{4}-/);
    await keys.add("a", { days: 30 });
    await using host = await connect({ agents: [agent.address], keys: ann });
    expect(host).toBeDefined();
  });

  test("a client is disconnected once its keys are no longer trusted", async () => {
    const keys = await TestKeys.make("a");
    const path = join(keys.folder, "a.pem");
    const agent = await single(path);
    agent.group("main", { mechanism: "raft", members: ["a"] });
    const ann = await keys.add("ann", { isAgent: false });
    await using host = await connect({ agents: [agent.address], keys: ann });
    const log = host.group("main", { mechanism: "raft" });
    await log.propose("with the old keys", call);
    const others = await TestKeys.make("a");
    renameSync(join(others.folder, "a.pem"), path);
    const isServed = async (): Promise<boolean> =>
      log.propose("still there", { timeoutMs: 500 }).then(
        () => true,
        () => false,
      );
    await until(async () => !(await isServed()), "it is served no more");
    const bob = await others.add("bob", { isAgent: false });
    await using next = await connect({ agents: [agent.address], keys: bob });
    expect(await next.group("main", { mechanism: "raft" }).propose("with new ones", call)).toBe(
      "with new ones",
    );
  });

  test("silent connections are limited in number and closed after a while", async () => {
    const keys = await TestKeys.make("a");
    const agent = await single(keys.folder);
    const port = Number(agent.address.split(":")[1]);
    let closed = 0;
    const silent: Socket[] = [];
    onTestFinished(() => {
      for (const socket of silent) socket.destroy();
    });
    holdTimers();
    while (silent.length < limits.strangersMax + 10) {
      const socket = dial(port, "127.0.0.1").on("error", () => {});
      silent.push(socket.on("close", () => (closed += 1)));
      // Beyond the listen backlog, the kernel would retry only after a second.
      await once(socket, "connect");
    }
    await turns(() => closed === 10);
    vi.advanceTimersByTime(limits.handshakeMsMax);
    vi.useRealTimers();
    await until(() => closed === silent.length, "the others have had their time");
    const ann = await keys.add("ann", { isAgent: false });
    await using host = await connect({ agents: [agent.address], keys: ann });
    expect(host).toBeDefined();
  });
});

describe("an agent does not start", () => {
  test("with another agent's keys", async () => {
    const keys = await TestKeys.make("b");
    const told = await complaint(async () => single(join(keys.folder, "b.pem")));
    expect(told).toMatch(/^BAD_OPTION: .* not of agent a/);
  });

  test("with a remote address but no keys, or on all interfaces without `advertise`", async () => {
    const keys = await TestKeys.make("a");
    for (const more of [{ listen: "10.0.0.1:7400" }, { join: ["agents.example:7400"] }]) {
      expect(await complaint(async () => single(undefined, more))).toMatch(/^DENIED: .* `quorate keys`/);
    }
    const everywhere = await complaint(async () => single(keys.folder, { listen: "0.0.0.0:0" }));
    expect(everywhere).toMatch(/^BAD_OPTION: .* `advertise`/);
    const client = await complaint(async () => connect({ agents: ["10.0.0.1:7400"] }));
    expect(client).toMatch(/^DENIED: .* `quorate keys`/);
  });
});

test("a crowd of connect() calls dials a few at a time", async () => {
  const keys = await (await TestKeys.make("a")).add("ann", { isAgent: false });
  const { address } = await silentServer();
  using secured = vi.spyOn(tls, "connect");
  const end = new AbortController();
  const crowd = Array.from({ length: 2 * dialsPerTurn }, async () =>
    connect({ agents: [address], keys, signal: end.signal }),
  );
  await turns(() => secured.mock.calls.length > 0);
  expect(secured).toHaveBeenCalledTimes(dialsPerTurn);
  await turns(() => secured.mock.calls.length === crowd.length);
  end.abort();
  await Promise.all(crowd.map(async (one) => expect(one).rejects.toMatchObject({ code: "ABORTED" })));
});

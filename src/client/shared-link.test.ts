/** Goal: a crowd of clients wastes no TLS handshakes. Method: real sockets, and a proxy that holds connections back like a busy agent. */
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import tls from "node:tls";
import { expect, onTestFinished, test, vi } from "vitest";
import { FakeAgent, testCluster } from "../../test/support/fake-agent.ts";
import { TestKeys } from "../../test/support/keys.ts";
import { freePort, until } from "../../test/support/runtime.ts";
import { limits } from "../core/limits.ts";
import { wireVersionMax } from "../core/wire-version.ts";
import { speedUpTimers } from "../net/test-timers.ts";
import { Credentials } from "../net/tls/credentials.ts";
import { ClientPool } from "./client-pool.ts";
import { handshakesMax } from "./shared-link.ts";
import { client, silentServer } from "./test-gateways.ts";

/** An agent with keys, whose connections wait at `address` until the test lets them in. */
async function busyAgent() {
  const keys = await TestKeys.make("agent_1");
  const agent = await new FakeAgent("agent_1", await freePort(), {}, testCluster, wireVersionMax, {
    credentials: new Credentials(join(keys.folder, "agent_1.pem")),
  }).start();
  agent.host().lead("leader", "agent_1", 1);
  agent.agents = [];
  const held: Socket[] = [];
  const proxy = createServer((near) => {
    held.push(near.on("error", () => {}));
    onTestFinished(() => void near.destroy());
  });
  onTestFinished(() => void proxy.close());
  const port = await freePort();
  await new Promise<void>((resolve) => proxy.listen(port, "127.0.0.1", resolve));
  const letIn = (): void => {
    const near = held.shift();
    near?.pipe(connect(agent.port, "127.0.0.1").on("error", () => {})).pipe(near);
  };
  const credentials = new Credentials(await keys.add("ann", { isAgent: false }));
  return { agent, address: `127.0.0.1:${port}`, credentials, held, letIn };
}

function poolOf(options: ConstructorParameters<typeof ClientPool>[0]): ClientPool {
  const pool = new ClientPool(options);
  onTestFinished(() => pool.close());
  return pool;
}

/** Lets one connection in every 100 ms of the fake clock. */
function serveSlowly(letIn: () => void): void {
  const serve = (): void => {
    letIn();
    setTimeout(serve, 100);
  };
  serve();
}

test("a client that has skipped a busy agent goes on with the same handshake", async () => {
  const { address, credentials, held, letIn } = await busyAgent();
  const silent = await silentServer();
  speedUpTimers();
  const { gateway } = client({ agents: [address, silent.address], credentials });
  await until(() => silent.dials > 0, "it tries the other one");
  letIn();
  await until(() => gateway.agent === "agent_1", "it comes back");
  expect(held).toEqual([]);
});

test("a TLS link that nobody uses closes in the end, and does not keep the process alive until then", async () => {
  const { agent, credentials } = await busyAgent();
  using dial = vi.spyOn(tls, "connect");
  using unref = vi.spyOn(tls.TLSSocket.prototype, "unref");
  speedUpTimers();
  await poolOf({ agents: [agent.address], credentials }).open();
  await until(() => unref.mock.contexts.includes(dial.mock.results[0]!.value), "it is released");
  expect(agent.server.clientCount).toBe(1);
  vi.advanceTimersByTime(limits.handshakeMsMax);
  await until(() => agent.server.clientCount === 0, "it is closed");
});

test.for(["connects", "searches"])(
  "a crowd that %s takes turns at a busy agent, for longer than its timeouts, and dials no other",
  async (how) => {
    const { address, credentials, held, letIn } = await busyAgent();
    const other = await silentServer();
    speedUpTimers();
    const options = { agents: [address, other.address], credentials, connectTimeoutMs: 1000 };
    let served = 0;
    for (let count = 0; count < 2 * handshakesMax; count++) {
      if (how === "connects")
        void poolOf(options)
          .open()
          .then(() => (served += 1));
      else
        poolOf(options)
          .gateway("main")
          .refreshStatus(() => (served += 1));
    }
    let heldMax = 0;
    await until(() => held.length >= handshakesMax, "the first ones dial");
    serveSlowly(() => {
      heldMax = Math.max(heldMax, held.length);
      letIn();
    });
    await until(() => served > handshakesMax + 4, "some that have waited are served");
    expect([heldMax, other.dials]).toEqual([handshakesMax, 0]);
  },
);

test("a crowd leaves an agent that hangs, and those that have not dialled it never do", async () => {
  const { agent, credentials } = await busyAgent();
  const silent = await silentServer();
  speedUpTimers();
  const crowd = Array.from({ length: handshakesMax + 4 }, () =>
    client({ agents: [silent.address, agent.address], credentials }),
  );
  await until(() => crowd.every(({ gateway }) => gateway.agent === "agent_1"), "all are served");
  expect(silent.dials).toBe(handshakesMax);
});

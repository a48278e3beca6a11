/** Goal: an aborted call leaks no connection. Method: servers on loopback that never answer. `test/integration` has a real etcd. */
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import { GrpcClient } from "./grpc.ts";

async function silentServer(): Promise<
  { readonly at: string; readonly closed: Promise<unknown> } & Disposable
> {
  const server = createServer((socket) => socket.on("error", () => {}).resume());
  const closed = once(server, "connection").then(
    async ([socket]) => new Promise((resolve) => (socket as Socket).once("close", resolve)),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    at: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    closed,
    [Symbol.dispose]: () => void server.close(),
  };
}

describe("a gRPC call", () => {
  it.each(["http", "https"])("closes its %s connection on timeout", async (protocol) => {
    using server = await silentServer();
    const call = new GrpcClient(() => ({})).call(
      `${protocol}://${server.at}`,
      "/a/b",
      {},
      { timeoutMs: 200, metadata: {} },
    );
    await expect(call).rejects.toMatchObject({ name: "AbortError" });
    await server.closed;
  });

  it("can be aborted while it connects", async () => {
    using server = await silentServer();
    const client = new GrpcClient(() => ({}));
    const call = client.call(`http://${server.at}`, "/a/b", {}, { timeoutMs: 60_000, metadata: {} });
    await new Promise((resolve) => process.nextTick(resolve));
    client.close();
    await expect(call).rejects.toBeInstanceOf(Error);
    await expect(
      client.call(`http://${server.at}`, "/a/b", {}, { timeoutMs: 60_000, metadata: {} }),
    ).rejects.toThrow("closed");
    // An uncaught error of the connection would fail the run.
    await sleep(20);
  });
});

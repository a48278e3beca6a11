/** Goal: a call times out only without progress, and then leaks no connection. Method: silent and slow servers on loopback. `test/integration` has a real etcd. */
import { once } from "node:events";
import { createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { GrpcClient, ProtobufMessage } from "./grpc.ts";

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

  it("has its timeout anew with each slice that the server takes", async () => {
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    const server = createHttp2Server();
    onTestFinished(() => void server.close());
    server.on("stream", (stream: ServerHttp2Stream) => {
      // The server's window holds one slice. So it reads 16 slices in 1.6 s.
      stream
        .on("error", () => {})
        .on("data", ({ length }: Buffer) => {
          vi.advanceTimersByTime((100 * length) / 2 ** 16);
        });
      stream.on("end", () => {
        if (stream.destroyed) return;
        stream.respond({ "grpc-status": "0" });
        stream.end(Buffer.alloc(5));
      });
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const client = new GrpcClient(() => ({}));
    onTestFinished(() => client.close());
    const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const call = client.call(
      origin,
      "/a/b",
      { 1: new Uint8Array(2 ** 20) },
      { timeoutMs: 700, metadata: {} },
    );
    await expect(call).resolves.toBeInstanceOf(ProtobufMessage);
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

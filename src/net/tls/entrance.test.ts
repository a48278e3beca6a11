/** Goal: no program passes for an agent whose keys it does not have, whichever side dials. Method: two agents' sockets, and a link between them. */
import { appendFileSync, readFileSync } from "node:fs";
import { once } from "node:events";
import { connect as connectPlain, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { connect, Server, TLSSocket, type SecureVersion } from "node:tls";
import { expect, onTestFinished, test, vi } from "vitest";
import { FakeAgent, testCluster } from "../../../test/support/fake-agent.ts";
import { TestKeys } from "../../../test/support/keys.ts";
import { freePort, until } from "../../../test/support/runtime.ts";
import { wireVersionMax } from "../../core/wire-version.ts";
import { Credentials } from "./credentials.ts";
import { Entrance, handshakesPerTurn } from "./entrance.ts";

/** `agent_1` dials `agent_2`, each with the keys in that file. */
async function met(
  first: string,
  second: string,
  hasMet: (one: FakeAgent, other: FakeAgent) => boolean,
): Promise<[FakeAgent, FakeAgent]> {
  const ports = { agent_1: await freePort(), agent_2: await freePort() };
  const agent = async (id: keyof typeof ports, path: string): Promise<FakeAgent> =>
    new FakeAgent(id, ports[id], ports, testCluster, wireVersionMax, {
      credentials: new Credentials(path),
    }).start();
  // The one that is dialled starts first.
  const other = await agent("agent_2", second);
  const one = await agent("agent_1", first);
  await until(() => hasMet(one, other), "they have met");
  return [one, other];
}

test("each with its own keys: the link comes up", async () => {
  const { folder } = await TestKeys.make("agent_1", "agent_2");
  const [one, other] = await met(join(folder, "agent_1.pem"), join(folder, "agent_2.pem"), (...both) =>
    both.every(({ links }) => links.length > 0),
  );
  one.send(other, 7);
  await until(() => other.received.length > 0, "a message arrives");
  expect(other.rounds()).toEqual([7]);
});

test("a certificate that can't be read costs only its connection", async () => {
  const { folder } = await TestKeys.make("agent_1", "agent_2");
  using read = vi.spyOn(TLSSocket.prototype, "getPeerCertificate");
  const failed: TLSSocket[] = [];
  read.mockImplementation(function (this: TLSSocket) {
    // Only the side that is dialled has a server.
    if (!Reflect.get(this, "server")) return {} as never;
    read.mockRestore();
    failed.push(this);
    throw new Error("unreadable");
  });
  await met(join(folder, "agent_1.pem"), join(folder, "agent_2.pem"), (...both) =>
    both.every(({ links }) => links.length > 0),
  );
  expect(failed.map(({ destroyed }) => destroyed)).toEqual([true]);
});

test("TLS 1.2 is refused, even with valid keys", async () => {
  const keys = await TestKeys.make("agent_1", "agent_2");
  const [, other] = await met(join(keys.folder, "agent_1.pem"), join(keys.folder, "agent_2.pem"), (...both) =>
    both.every(({ links }) => links.length > 0),
  );
  const { key, cert, ca } = new Credentials(join(keys.folder, "agent_1.pem")).options;
  const versionWith = async (maxVersion: SecureVersion): Promise<string | null> =>
    new Promise((resolve, reject) => {
      const options = { port: other.port, key, cert, ca, maxVersion, checkServerIdentity: () => undefined };
      const socket = connect(options, () => {
        resolve(socket.getProtocol());
        socket.destroy();
      });
      socket.once("error", reject);
    });
  expect(await versionWith("TLSv1.3")).toBe("TLSv1.3");
  await expect(versionWith("TLSv1.2")).rejects.toThrow("protocol version");
});

test("keys of two authorities work once both sides trust both, so an authority can be rotated", async () => {
  const [old, next] = [await TestKeys.make("agent_1"), await TestKeys.make("agent_2")];
  const [one, other] = [join(old.folder, "agent_1.pem"), join(next.folder, "agent_2.pem")];
  const authorities = [one, other].map((path) => readFileSync(path, "utf8").split(/(?=-----BEGIN)/)[2]);
  for (const path of [one, other]) appendFileSync(path, authorities.join(""));
  await met(one, other, (...both) => both.every(({ links }) => links.length > 0));
});

test("an agent that dials with a client's keys, or another agent's, is refused", async () => {
  const keys = await TestKeys.make("agent_2", "agent_3");
  const client = await keys.add("agent_1", { isAgent: false });
  for (const path of [client, join(keys.folder, "agent_3.pem")]) {
    const [one, other] = await met(
      path,
      join(keys.folder, "agent_2.pem"),
      ({ notes }) => notes.count("down") > 0,
    );
    expect(one.notes.count("refuses: the other side has no certificate of agent agent_1")).toBe(1);
    expect([one.links, other.links]).toEqual([[], []]);
  }
});

test("we disconnect from a peer that answers with a client's keys, or another agent's", async () => {
  const keys = await TestKeys.make("agent_1", "agent_3");
  const client = await keys.add("agent_2", { isAgent: false });
  const reasons = [];
  for (const path of [client, join(keys.folder, "agent_3.pem")]) {
    const [one] = await met(join(keys.folder, "agent_1.pem"), path, ({ notes }) => notes.count("down") > 0);
    expect(one.links).toEqual([]);
    reasons.push(one.notes.lines.find((line) => line.includes("down")));
  }
  expect(reasons[0]).toContain("is not trusted");
  expect(reasons[1]).toContain("it says that it is agent_2, with a certificate of agent_3");
});

test("a crowd's handshakes begin a few in each turn, the newest first, and none for a client that has left meanwhile", async () => {
  const { folder } = await TestKeys.make("agent_1");
  const entrance = new Entrance(new Credentials(join(folder, "agent_1.pem")), () => {});
  onTestFinished(() => entrance.close());
  const sockets: Socket[] = [];
  const server = createServer((socket) => sockets.push(socket));
  onTestFinished(() => void server.close());
  const port = await freePort();
  await once(server.listen(port, "127.0.0.1"), "listening");
  const clients = Array.from({ length: 3 * handshakesPerTurn }, () => connectPlain(port, "127.0.0.1"));
  for (const client of clients) client.on("error", () => {}).write(Uint8Array.of(0x16, 3, 1));
  await until(
    () => sockets.filter(({ bytesRead }) => bytesRead).length === clients.length,
    "all have arrived",
  );
  using emit = vi.spyOn(Server.prototype as { emit(event: string, socket: Socket): boolean }, "emit");
  vi.useFakeTimers({ toFake: ["setImmediate"] });
  onTestFinished(() => void vi.useRealTimers());
  for (const socket of sockets) entrance.take(socket);
  clients[0]!.destroy();
  await Promise.race(sockets.map(async (socket) => once(socket, "close")));
  const begunAfterTurn = (): number => {
    vi.runOnlyPendingTimers();
    return emit.mock.calls.filter(([event]) => event === "connection").length;
  };
  const begun = [begunAfterTurn(), begunAfterTurn(), begunAfterTurn()];
  expect(begun).toEqual([handshakesPerTurn, 2 * handshakesPerTurn, clients.length - 1]);
  const first = emit.mock.calls.filter(([event]) => event === "connection").slice(0, handshakesPerTurn);
  const positions = first.map(([, socket]) => sockets.indexOf(socket));
  expect(Math.min(...positions)).toBeGreaterThanOrEqual(2 * handshakesPerTurn - 1);
});

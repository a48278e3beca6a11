/** Goal: a client that has caught up is read again at once. Method: a socket whose writes end when the test says so. */
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { expect, onTestFinished, test } from "vitest";
import { FakeAgent } from "../../../test/support/fake-agent.ts";
import { limits } from "../../core/limits.ts";
import { Connection } from "../../net/connection.ts";
import { ClientGuard } from "../client-guard.ts";
import { answer, scheduler, turn } from "../test-hub.ts";
import { ClientConnection } from "./client-connection.ts";

test("reading resumes after a large answer, although a small one is still being written", async () => {
  const writes: (() => void)[] = [];
  const stream = new Duplex({ read: () => {}, write: (_bytes, _encoding, done) => void writes.push(done) });
  const socket = Object.assign(stream, { setNoDelay: () => stream, setKeepAlive: () => stream }) as Socket;
  const connection = new Connection(socket, { frame: () => {}, closed: () => {} }, 0);
  onTestFinished(() => connection.close("the test is over"));
  const { id, server } = new FakeAgent("agent_1", 0);
  const services = {
    scheduler,
    clientGuard: new ClientGuard({ hubs: () => [], isAgent: () => false }),
    hub: () => undefined,
    report: () => ({ agent: id, groups: [], agents: [] }),
  };
  const client = new ClientConnection(connection, "local", 1, services, server);
  connection.use(client, 0, client);

  client.answer("main", 5, 1, new Uint8Array(limits.clientUnreadBytesMax));
  client.answer("main", 5, 2, answer);
  await turn();
  expect(socket.isPaused()).toBe(true);
  writes[0]!();
  await turn();
  expect([writes.length, socket.isPaused()]).toEqual([2, false]);
});

/** Goal: a standby keeps no connection of a vanished client, and stays on its machine without keys. Method: real sockets, whose options we watch. */
import { once } from "node:events";
import { connect, Server, Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { freePort } from "../../test/support/runtime.ts";
import { Relay } from "./relay.ts";

test("a relay has the kernel probe its idle clients", async () => {
  using setKeepAlive = vi.spyOn(Socket.prototype, "setKeepAlive");
  const host = "127.0.0.1";
  const relay = new Relay();
  onTestFinished(async () => relay.close());
  const port = await relay.listen({ host, port: await freePort() });
  relay.passTo({ host, port: await freePort() }, 1);
  await once(connect(port, host), "close");
  expect(setKeepAlive).toHaveBeenCalledWith(true, 60_000);
});

test("a relay without keys refuses a name that stands for an address beyond this machine", async () => {
  const found = { address: "192.0.2.1", family: "IPv4", port: 7400 };
  // It binds to loopback. Only what it learns of that is made up.
  using address = vi.spyOn(Server.prototype, "address").mockReturnValue(found);
  const relay = new Relay();
  onTestFinished(async () => relay.close());
  await expect(relay.listen({ host: "127.0.0.1", port: 0 })).rejects.toMatchObject({ code: "DENIED" });
  expect(address.mock.contexts[0]).toMatchObject({ listening: false });
});

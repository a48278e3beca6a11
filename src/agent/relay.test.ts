/** Goal: a standby keeps no connection of a client whose machine has vanished. Method: real sockets, whose options we watch. */
import { once } from "node:events";
import { connect, Socket } from "node:net";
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

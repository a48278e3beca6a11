/** Goal: a failed connection is explained by its real cause. Method: a free port, and a name that resolves to both loopback addresses. */
import { promises } from "node:dns";
import { expect, onTestFinished, test, vi } from "vitest";
import { TestKeys } from "../../test/support/keys.ts";
import { freePort } from "../../test/support/runtime.ts";
import { agentId } from "../core/ids.ts";
import { anyCluster } from "../files/cluster-id.ts";
import { identifyPeer } from "./identify-peer.ts";
import { agentCredentials } from "./tls/credentials.ts";

test("if all addresses of a host refuse, the error says that nothing listens, with keys and without", async () => {
  const { folder } = await TestKeys.make("a");
  const port = await freePort();
  const addresses = [
    { address: "127.0.0.1", family: 4 },
    { address: "::1", family: 6 },
  ];
  const lookup = vi.spyOn(promises, "lookup").mockResolvedValue(addresses as never);
  onTestFinished(() => lookup.mockRestore());
  for (const credentials of [agentCredentials(folder, "a"), undefined]) {
    const asker = { self: agentId("a"), cluster: anyCluster, credentials };
    expect(await identifyPeer(asker, { host: "localhost", port }, "")).toMatchObject({
      code: "CANNOT_CONNECT",
      message: `No agent answers at localhost:${port}: nothing listens there (ECONNREFUSED).`,
    });
  }
});

/** Goal: a failed connection is explained by its real cause. Method: a free port, a name with both loopback addresses, and wrong welcomes. */
import { promises } from "node:dns";
import { createServer } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { TestKeys } from "../../test/support/keys.ts";
import { freePort } from "../../test/support/runtime.ts";
import { agentId } from "../core/ids.ts";
import { anyCluster } from "../files/cluster-id.ts";
import { unreachableAgent } from "./dial.ts";
import { encodeFrame } from "./frame.ts";
import { encodeWelcome } from "./handshake.ts";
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

const welcome = { version: 1, cluster: new Uint8Array(16).fill(7), agent: agentId("b") };

test.each([
  ["of another agent", "welcome", { agent: agentId("c") }, "DENIED"],
  ["of another cluster", "welcome", { cluster: new Uint8Array(16).fill(9) }, "DENIED"],
  ["in a version that was not offered", "welcome", { version: 0 }, "PROTOCOL"],
  ["in another kind of frame", "message", {}, "PROTOCOL"],
] as const)("a welcome %s is refused", async (_, kind, change, code) => {
  const { parts } = encodeFrame(kind, "", encodeWelcome({ ...welcome, ...change }));
  const server = createServer((socket) =>
    socket
      .on("error", () => {})
      .resume()
      .write(Buffer.concat(parts)),
  );
  onTestFinished(() => void server.close());
  const at = { host: "127.0.0.1", port: await freePort() };
  await new Promise<void>((resolve) => server.listen(at, resolve));
  const asker = { self: agentId("a"), cluster: welcome.cluster };
  expect(await identifyPeer(asker, at, welcome.agent)).toMatchObject({ code });
});

test.each([
  ["connect ECONNREFUSED 127.0.0.1:7400", /^Start it/],
  ["connect ENOENT agent.sock", /^Start it/],
  ["connect ETIMEDOUT 10.0.0.2:7400", /network/],
  ["connect EHOSTUNREACH 10.0.0.2:7400", /network/],
  ["nothing came back within 600 ms", /network/],
  ["it was silent for 1500 ms", /network/],
])("the hint fits the cause: %s", (reason, hint) => {
  expect(unreachableAgent("there", reason).hint).toMatch(hint);
});

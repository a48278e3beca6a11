/** Finding an agent that answers among several, some of which do not. */
import { createServer } from "node:net";
import { describe, expect, onTestFinished, test } from "vitest";
import { FakeAgent } from "../../test/support/fake-agent.ts";
import { failure, freePort } from "../../test/support/runtime.ts";
import { ClientPool } from "./client-pool.ts";

describe("connecting", () => {
  test("moves on to the next agent if one accepts the connection but never answers", async () => {
    const agent = await new FakeAgent("agent_1", await freePort()).start();
    agent.host();
    const port = await freePort();
    const stopped = createServer();
    await new Promise<void>((resolve) => stopped.listen(port, "127.0.0.1", resolve));
    onTestFinished(() => void stopped.close());
    const silent = `127.0.0.1:${port}`;
    const { pool, report } = await ClientPool.connect({
      agents: [silent, silent, `http://${agent.address}`],
    });
    pool.close();
    expect(report.agent).toBe("agent_1");
    const error = await failure(async () => ClientPool.connect({ agents: [silent], connectTimeoutMs: 50 }));
    expect([error.code, error.message]).toEqual(["CANNOT_CONNECT", expect.stringContaining("within 50 ms")]);
  });

  test("reports one agent's denial, even if the next agent is down", async () => {
    const agent = await new FakeAgent("agent_1", await freePort()).start();
    const agents = [agent.address, `127.0.0.1:${await freePort()}`];
    const cluster = new Uint8Array(16).fill(9);
    await expect(ClientPool.connect({ agents, cluster })).rejects.toHaveProperty("code", "DENIED");
  });

  test("gives its caller's hint if no agent answers", async () => {
    const agents = [`127.0.0.1:${await freePort()}`];
    const hintIfUnreachable = (): string => "The replicas can't use the database.";
    const { hint } = await failure(async () => ClientPool.connect({ agents, hintIfUnreachable }));
    expect(hint).toBe(hintIfUnreachable());
  });

  test("accepts another cluster at an address that it was given, but not at one that it has only learnt", async () => {
    const [given, learnt] = [await freePort(), await freePort()];
    const strangerAt = async (port: number): Promise<FakeAgent> =>
      new FakeAgent("stranger", port, {}, new Uint8Array(16).fill(9)).start();
    const first = await new FakeAgent("first", given).start();
    const second = await new FakeAgent("second", learnt).start();
    first.agents = [...first.agents, ...second.agents];
    const { pool } = await ClientPool.connect({ agents: [first.address] });
    const forLeader = pool.at(second.address);
    onTestFinished(() => [pool, forLeader].forEach((each) => each.close()));
    await first.close();
    expect((await pool.find()).report.agent).toBe("second");

    await second.close();
    await strangerAt(learnt);
    const { code, message } = await failure(async () => pool.find());
    expect([code, message]).toEqual(["CANNOT_CONNECT", expect.stringContaining("another cluster")]);
    await expect(forLeader.find()).rejects.toThrow("another cluster");
    await strangerAt(given);
    expect(await pool.find()).toMatchObject({ target: first.address, report: { agent: "stranger" } });
  });
});

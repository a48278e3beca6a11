/** Goal: a client finds an agent that gossips. Method: real connections to agents of which one at most has a fleet. */
import { expect, test, vi } from "vitest";
import { FakeAgent, fakeCluster } from "../../test/support/fake-agent.ts";
import { freePort } from "../../test/support/runtime.ts";
import type { FleetAnswer } from "../net/fleet-wire.ts";
import { client } from "./test-gateways.ts";

test.each([
  [{ gossips: true, pin: false }, "value"],
  [{ gossips: true, pin: true }, "noFleet"],
  [{ gossips: false, pin: false }, "noFleet"],
])(
  "behind an agent without gossip and a stopped one, with %o, calls end as %s",
  async ({ gossips, pin }, kind) => {
    const { agents } = await fakeCluster(3);
    await agents[1]!.close();
    const { pool } = client({ agents: agents.map(({ address }) => address), pin, retryMsMax: 1 });
    const watch = pool.watch.bind(pool);
    const asked: string[] = [];
    vi.spyOn(pool, "watch").mockImplementation((target, watcher, wanted) => {
      if (!gossips || target !== agents[2]!.address) return watch(target, watcher, wanted);
      const ask = (
        _kind: string,
        _group: string,
        { key }: { key: string },
        settle: (answer: FleetAnswer) => void,
      ) => {
        asked.push(key);
        const answering = setImmediate(() => settle({ kind: "value" }));
        return () => clearImmediate(answering);
      };
      return watch(target, { ...watcher, opened: () => watcher.opened({ ask } as never) }, wanted);
    });
    const fleet = pool.fleet();
    const read = async (key: string): Promise<FleetAnswer> =>
      new Promise((resolve) => fleet.ask({ kind: "read", key }, resolve));
    expect(await Promise.all(["a", "b"].map(read))).toMatchObject([{ kind }, { kind }]);
    expect(asked).toEqual(kind === "value" ? ["a", "b"] : []);
  },
);

test.each([{ ttlMs: 1000 }, { endsWithAgent: true }])(
  "a value with %o is not sent to an agent that would keep it forever",
  async (end) => {
    const agent = await new FakeAgent("a", await freePort(), {}, undefined, 2).start();
    const fleet = client({ agents: [agent.address] }).pool.fleet();
    const answer = await new Promise((resolve) => {
      fleet.ask(
        { kind: "change", key: "k", change: { kind: "set", value: 1, ...end }, seenBy: "self" },
        resolve,
      );
    });
    expect(answer).toEqual({ kind: "tooOld" });
  },
);

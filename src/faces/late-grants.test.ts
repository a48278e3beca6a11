/**
 * Goal: callers whose grants come too late ask less and less often. Method: real handles and state in simulated time, over a
 * connection that is slower than their TTL.
 */
import { describe, expect, it } from "vitest";
import { rejectionOf } from "../../test/support/rejection-of.ts";
import { areaParts } from "../state/areas.ts";
import { gateParts, leaseParts, queueParts, TableMachine } from "../state/index.ts";
import { gateFace } from "./gates/gate-face.ts";
import type { GroupClient } from "./group-client.ts";
import { areaFace } from "./leases/area-face.ts";
import { leaseFace } from "./leases/lease-face.ts";
import { queueFace } from "./queues/queue-face.ts";
import { SmallWorld } from "./test-world.ts";

interface Options {
  readonly ttlMs: number;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

const calls: Readonly<Record<string, (client: GroupClient, options: Options) => Promise<unknown>>> = {
  acquire: async (client, options) => leaseFace(client, "leases").acquire("x", options),
  tryAcquire: async (client, options) => leaseFace(client, "leases").tryAcquire("x", options),
  areas: async (client, options) => areaFace(client, "areas").acquire(["x"], options),
  once: async (client, options) => gateFace(client, "gates").once("x", {}, () => 1, options),
  claim: async (client, options) => {
    const queues = queueFace(client, "queues");
    await queues.enqueue("x", 1, { attemptsMax: 100 });
    return queues.claim("x", options);
  },
};

describe.each(Object.entries(calls))("%s, while grants come too late,", (_, call) => {
  async function late() {
    const small = new SmallWorld({
      leases: new TableMachine(leaseParts),
      areas: new TableMachine(areaParts),
      gates: new TableMachine(gateParts),
      queues: new TableMachine(queueParts),
    });
    const { client, connection } = small.join("ann");
    const end = new AbortController();
    connection.requestMs = 110;
    const result = call(client, { ttlMs: 100, timeoutMs: 600_000, signal: end.signal });
    await small.pass(15_000);
    return { small, connection, end, result };
  }

  it("backs off, and succeeds once they are in time", async () => {
    const { small, connection, result } = await late();
    // Without pauses, it would have made over a hundred entries.
    expect(small.state.applied).toBeLessThan(30);
    connection.requestMs = 1;
    expect(await small.during(10_500, result)).toBeDefined();
  });

  it("can be aborted at once", async () => {
    const { small, end, result } = await late();
    end.abort();
    const error = await small.during(500, rejectionOf(result));
    expect(error).toMatchObject({ code: "ABORTED", outcome: "notDone" });
  });
});

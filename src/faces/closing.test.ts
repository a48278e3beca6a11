/**
 * Goal: a client that closes leaves nothing behind that others must wait for. Method: real handles and state in simulated time,
 * with callers that go on while the client closes.
 */
import { describe, expect, it, vi } from "vitest";
import { gateParts, leaseParts, queueParts, TableMachine } from "../state/index.ts";
import { gateFace } from "./gates/gate-face.ts";
import { NothingDone } from "./gates/gate-hold.ts";
import { leaseFace } from "./leases/lease-face.ts";
import { queueFace } from "./queues/queue-face.ts";
import { settle } from "./test-clock.ts";
import { SmallWorld } from "./test-world.ts";

function world() {
  const small = new SmallWorld({
    leases: new TableMachine(leaseParts),
    gates: new TableMachine(gateParts),
    queues: new TableMachine(queueParts),
  });
  const join = (name: string) => {
    const { client, connection } = small.join(name);
    const [leases, gates] = [leaseFace(client, "leases"), gateFace(client, "gates")];
    return { client, connection, leases, gates, queues: queueFace<string>(client, "queues") };
  };
  return { small, ann: join("ann"), bob: join("bob") };
}

it("takes no further lease, gate or task", async () => {
  const { small, ann, bob } = world();
  await small.during(100, ann.queues.enqueue("mail", "a letter"));
  await small.during(100, ann.leases.acquire("deploy"));
  const closed = ann.client.closeGracefully();
  const late = Promise.allSettled([
    ann.leases.acquire("deploy"),
    ann.gates.once("refund", 1, () => 1),
    ann.queues.claim("mail"),
    ann.queues.claim("mail", { signal: new AbortController().signal }),
  ]);
  await small.during(100, closed);
  for (const call of await late)
    expect(call).toMatchObject({ reason: { code: "CLOSED", outcome: "notDone" } });
  const taken = Promise.all([
    bob.leases.tryAcquire("deploy"),
    bob.gates.once("refund", 1, () => 1),
    bob.queues.claim("mail"),
  ]);
  expect(await small.during(100, taken)).toMatchObject([{ kind: "held" }, { kind: "ran" }, { attempt: 1 }]);
});

describe.each([
  ["before it closes", 0],
  ["while it releases a lease", 20],
])("if the action of a gate ends %s", (_when, afterMs) => {
  it.each([
    ["its receipt", undefined, "alreadyRan"],
    ["the doubt", new Error("no answer"), "inDoubt"],
    ["that nothing was done", new NothingDone(), "ran"],
  ])("reports %s", async (_, error, kind) => {
    const { small, ann, bob } = world();
    if (afterMs > 0) await small.during(100, ann.leases.acquire("deploy"));
    const action = async (): Promise<void> => {
      void settle().then(async () => ann.client.closeGracefully());
      if (afterMs > 0) await new Promise<void>((resolve) => small.after(afterMs, resolve));
      // The report is lost at first, so the client has to stay for its answer.
      vi.spyOn(ann.connection, "propose").mockImplementationOnce(() => {});
      small.after(50, () => ann.connection.mend());
      if (error !== undefined) throw error;
    };
    await small.during(200, Promise.allSettled([ann.gates.once("refund", 1, action)]));
    expect(ann.client.closedBecause).toBeDefined();
    const next = bob.gates.once("refund", 1, () => {}, { timeoutMs: 100 });
    expect(await small.during(200, next)).toMatchObject({ kind });
  });
});

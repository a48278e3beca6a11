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
    const { client, clock, connection } = small.join(name);
    const [leases, gates] = [leaseFace(client, "leases"), gateFace(client, "gates")];
    return { client, clock, connection, leases, gates, queues: queueFace<string>(client, "queues") };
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

it("S18: does not return a lease whose grant is on its way, because it releases that lease", async () => {
  const { small, ann } = world();
  await small.during(100, ann.leases.acquire("another"));
  const late = ann.leases.acquire("deploy").catch((error: unknown) => error);
  await small.pass(10);
  await small.during(100, ann.client.closeGracefully());
  expect(await late).toMatchObject({ code: "CLOSED", outcome: "notDone" });
});

it("keeps no timer for a lease that was granted while it closed", async () => {
  const { small, ann } = world();
  await small.during(100, ann.leases.acquire("another"));
  const late = ann.leases.acquire("deploy", { ttlMs: 3_600_000 });
  await small.pass(10);
  await small.during(6000, Promise.allSettled([late, ann.client.closeGracefully()]));
  expect(ann.clock.timers).toBe(0);
});

it("lets the event loop run between the tries of a caller that does not pause", async () => {
  const { small, ann } = world();
  await small.during(100, ann.leases.acquire("deploy"));
  const closed = ann.client.closeGracefully();
  let tries = 0;
  const retry = async (): Promise<void> => {
    while (ann.client.closedBecause === undefined && ++tries < 100)
      await ann.leases.acquire("deploy").catch(() => {});
  };
  await small.during(100, Promise.all([retry(), closed]));
  expect(tries).toBeLessThan(100);
});

it("keeps its leases while it waits for the action of a gate, but not for ever", async () => {
  const { small, ann, bob } = world();
  await small.during(100, ann.leases.acquire("deploy"));
  void ann.gates.once("refund", 1, async () => new Promise<void>(() => {}));
  const work = ann.queues.work("mail", () => {});
  await small.pass(100);
  const closed = ann.client.closeGracefully();
  await small.during(100, bob.queues.enqueue("mail", "a letter"));
  expect(await small.during(100, bob.leases.tryAcquire("deploy"))).toMatchObject({ kind: "busy" });
  await small.during(1000, Promise.all([closed, work]));
  expect(await small.during(100, bob.leases.tryAcquire("deploy"))).toMatchObject({ kind: "held" });
});

it("gives back a task whose signal closes the client", async () => {
  const { small, ann, bob } = world();
  await small.during(100, ann.queues.enqueue("mail", "a letter"));
  const task = (await small.during(100, ann.queues.claim("mail")))!;
  task.signal.addEventListener("abort", () => void ann.client.closeGracefully());
  await small.during(100, task.giveBack());
  expect(await small.during(100, bob.queues.get("mail"))).toMatchObject({ ready: 1 });
});

it("may exit right after it has aborted a claim that the group granted", async () => {
  const { small, ann, bob } = world();
  await small.during(100, ann.queues.enqueue("mail", "a letter"));
  const ending = new AbortController();
  const exited = ann.queues.claim("mail", { signal: ending.signal }).catch(() => ann.client.close());
  await small.pass(1);
  ending.abort();
  await small.during(200, exited);
  expect(await small.during(100, bob.queues.get("mail"))).toMatchObject({ ready: 1 });
});

describe.each([
  ["before it closes", 0],
  ["while it closes", 100],
])("if the action of a gate ends %s", (_when, afterMs) => {
  it.each([
    ["its receipt", undefined, "alreadyRan"],
    ["the doubt", new Error("no answer"), "inDoubt"],
    ["that nothing was done", new NothingDone(), "ran"],
  ])("reports %s", async (_, error, kind) => {
    const { small, ann, bob } = world();
    const action = async (): Promise<void> => {
      void settle().then(async () => ann.client.closeGracefully());
      if (afterMs > 0) await new Promise<void>((resolve) => small.after(afterMs, resolve));
      // The report is lost at first, so the client has to stay for its answer.
      vi.spyOn(ann.connection, "propose").mockImplementationOnce(() => {});
      small.after(50, () => ann.connection.mend());
      if (error !== undefined) throw error;
    };
    await small.during(400, Promise.allSettled([ann.gates.once("refund", 1, action)]));
    expect(ann.client.closedBecause).toBeDefined();
    const next = bob.gates.once("refund", 1, () => {}, { timeoutMs: 100 });
    expect(await small.during(200, next)).toMatchObject({ kind });
  });
});

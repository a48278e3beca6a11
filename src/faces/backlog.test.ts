/**
 * Goal: a client's own writes cost it no lease, gate, task or place in line, and keep none from being given back. Method: real handles
 * and state in simulated time, with large writes over a slow link, or more writes than a client queues.
 */
import { expect, it, vi } from "vitest";
import { limits } from "../core/limits.ts";
import { batchPartMin } from "../net/gateway.ts";
import { areaParts } from "../state/areas.ts";
import { gateParts, leaseParts, queueParts, TableMachine } from "../state/index.ts";
import { gateFace } from "./gates/gate-face.ts";
import { areaFace } from "./leases/area-face.ts";
import { leaseFace } from "./leases/lease-face.ts";
import { ordinaryCall } from "./options.ts";
import type { HeldTask } from "./queues/held-task.ts";
import { queueFace } from "./queues/queue-face.ts";
import { writeBytes } from "./session/pending-command.ts";
import { beginningMs, SmallWorld } from "./test-world.ts";

const bulk = { machine: "other", write: writeBytes, decode: () => {} };
const patient = { ...ordinaryCall, timeoutMs: 60_000 };

async function world() {
  const small = new SmallWorld({
    areas: new TableMachine(areaParts),
    gates: new TableMachine(gateParts),
    leases: new TableMachine(leaseParts),
    queues: new TableMachine(queueParts),
  });
  const join = (name: string) => {
    const participant = small.join(name);
    const { client } = participant;
    return Object.assign(participant, {
      areas: areaFace(client, "areas"),
      gates: gateFace(client, "gates"),
      leases: leaseFace(client, "leases"),
      queues: queueFace<string>(client, "queues"),
    });
  };
  const [ann, bob, during] = [join("ann"), join("bob"), small.during.bind(small)];
  await during(100, ann.queues.enqueue("mail", "a letter"));
  const write = async (bytes: Uint8Array) => ann.client.session.run(bulk, bytes, patient).catch(() => {});
  /** From now on, a command of Ann's waits this long in her client: five of her writes are answered every 400 ms. */
  const keepBacklog = (ms: number): void => {
    ann.connection.requestMs = 390;
    const bytes = new Uint8Array(900_000);
    const writeOn = async (): Promise<void> => write(bytes).then(writeOn);
    for (let count = 0; count < 5 + ms / 80; count++) void writeOn();
  };
  const fillQueue = (): void => {
    const bytes = new Uint8Array(1);
    for (let count = 0; count < limits.waitingCallsMax; count++) void write(bytes);
  };
  return { small, during, join, ann, bob, write, keepBacklog, fillQueue };
}

type Client = Awaited<ReturnType<typeof world>>["ann"];
const short = { ttlMs: 2000, timeoutMs: 4000 };

it.each<[string, (ann: Client) => Promise<unknown>, object]>([
  ["a lease", async ({ leases }) => leases.tryAcquire("deploy", short), { kind: "held" }],
  ["an area", async ({ areas }) => areas.tryAcquire("src", short), { kind: "held" }],
  ["a gate", async ({ gates }) => gates.once("pay", 1, () => "paid", short), { kind: "ran" }],
  ["a task", async ({ queues }) => queues.claim("mail", short), { attempt: 1 }],
])(
  "S19: %s is granted although its request waits in the client for longer than its TTL",
  async (_, ask, got) => {
    const { during, ann, keepBacklog } = await world();
    keepBacklog(2400);
    expect(await during(6500, ask(ann))).toMatchObject(got);
  },
);

it("S19: a grant's time counts from when its request left the client", async () => {
  const { small, during, ann, bob, keepBacklog } = await world();
  keepBacklog(2400);
  const granted = ann.leases.acquire("deploy", short).then((lease) => small.nowMs + lease.remainingMs);
  const certainUntilMs = await during(3500, granted);
  const { holders } = await during(100, bob.leases.get("deploy"));
  const sentAtMs = holders[0]!.sinceMs - beginningMs - ann.connection.requestMs;
  // The client's clock may be one step behind the world's.
  expect(sentAtMs + 0.9 * short.ttlMs - certainUntilMs).toBeOneOf([0, 10]);
});

it("S19: a grant that a new session hears of counts from the first request", async () => {
  const { small, during, ann } = await world();
  // After this silence, commands get a request id, so the group repeats its first answer in any session.
  await small.pass(11_000);
  const askedAtMs = small.nowMs;
  const granted = ann.leases.acquire("deploy").then((lease) => small.nowMs + lease.remainingMs);
  await small.pass(10);
  ann.connection.cut();
  await small.pass(3000);
  small.closeSessions();
  ann.connection.mend();
  expect(await during(200, granted)).toBe(askedAtMs + 9000);
});

it.each(["leases", "areas"] as const)("S20: a waiter for %s keeps its place in line", async (kind) => {
  const { small, during, join, ann, bob, keepBacklog } = await world();
  const held = await during(100, join("cyd")[kind].acquire("src"));
  const order: string[] = [];
  for (const { client, [kind]: face } of [ann, bob]) {
    void face.acquire("src", { ttlMs: 3000 }).then(() => order.push(client.proposer));
    await small.pass(100);
  }
  keepBacklog(kind === "leases" ? 4000 : 10_400);
  await small.pass(11_000);
  await during(1000, held.release());
  expect(order).toEqual(["ann"]);
});

it("S25: a task that its caller never saw is declined before its claim expires", async () => {
  const { small, during, ann, bob, keepBacklog } = await world();
  const task = await during(100, ann.queues.claim("mail", short));
  keepBacklog(2400);
  void (task as HeldTask<string>).decline();
  await small.pass(2200);
  expect(await during(100, bob.queues.claim("mail"))).toMatchObject({ attempt: 1 });
});

it("without a timeout, a gate waits for the backlog as long as a write does", async () => {
  const { during, ann, keepBacklog } = await world();
  keepBacklog(5600);
  expect(
    await during(
      13_000,
      ann.gates.once("pay", 1, () => "paid"),
    ),
  ).toMatchObject({ kind: "ran" });
});

it("a client whose queue is full still releases, acknowledges and keeps a receipt", async () => {
  const { during, ann, bob, fillQueue } = await world();
  const lease = await during(100, ann.leases.acquire("deploy"));
  const task = (await during(100, ann.queues.claim("mail")))!;
  let ended: Promise<unknown> | undefined;
  const action = (): void => {
    fillQueue();
    ended = Promise.all([task.acknowledge(), lease.release()]);
  };
  expect(await during(500, ann.gates.once("pay", 1, action))).toMatchObject({ kind: "ran" });
  expect(await ended).toEqual([true, undefined]);
  expect(await during(100, bob.leases.tryAcquire("deploy"))).toMatchObject({ kind: "held" });
});

it.each<[string, (ann: Client) => Promise<AsyncDisposable & { readonly signal: AbortSignal }>]>([
  ["a lease", async ({ leases }) => leases.acquire("deploy")],
  ["a task", async ({ queues }) => (await queues.claim("mail"))!],
])(
  "S19: the signal of %s aborts before it is given back, although that completes a batch",
  async (_, take) => {
    const { during, ann, write } = await world();
    const held = await during(100, take(ann));
    Object.assign(ann.connection, { prefersParts: true });
    const propose = vi.spyOn(ann.connection, "propose");
    let sentBefore: number | undefined;
    held.signal.addEventListener("abort", () => (sentBefore = propose.mock.calls.length));
    for (let count = 1; count < batchPartMin; count++) void write(new Uint8Array(1));
    await during(100, Promise.resolve(held[Symbol.asyncDispose]()));
    expect([sentBefore, propose.mock.calls.length]).toEqual([0, 1]);
  },
);

/** Goal: many callers at one gate cost the group as little as one, and none waits too long. Method: real handles in simulated time. */
import { expect, it, vi } from "vitest";
import { deniedError } from "../net/gateway.ts";
import { gateParts, TableMachine } from "../state/index.ts";
import { gateFace, type GateOptions } from "./gates/gate-face.ts";
import { NothingDone } from "./gates/gate-hold.ts";
import { SmallWorld } from "./test-world.ts";

/** Ann runs the action until `finish`, and `count` callers of Bob wait for it. */
async function crowd(count: number) {
  const small = new SmallWorld({ gates: new TableMachine(gateParts) });
  const [ann, bob] = [small.join("ann"), small.join("bob")];
  const { promise: action, resolve: finish } = Promise.withResolvers<void>();
  void gateFace(ann.client, "gates")
    .once("refund", {}, async () => action, { ttlMs: 9000 })
    .catch(() => {});
  await small.pass(100);
  const watches = vi.spyOn(bob.connection, "changes");
  const gates = gateFace(bob.client, "gates");
  const ends: string[] = [];
  const call = (options?: GateOptions): void =>
    void gates
      .once("refund", {}, () => {}, options)
      .then(
        ({ kind }) => ends.push(kind),
        (error: Error) => ends.push(error.message),
      );
  for (let at = 0; at < count; at++) call();
  await small.pass(100);
  return { small, ann, bob, finish, watches, ends, call };
}

it("they share one watch and one poll, and all get the receipt at once", async () => {
  const { small, finish, watches, ends } = await crowd(50);
  const before = small.state.applied;
  await small.pass(10_000);
  expect(watches).toHaveBeenCalledTimes(1);
  // Five polls and three renewals.
  expect(small.state.applied - before).toBe(8);
  finish();
  await small.pass(100);
  expect(ends).toEqual(Array(50).fill("alreadyRan"));
});

it("if every run does nothing, each gets its turn at once, for a few commands", async () => {
  const small = new SmallWorld({ gates: new TableMachine(gateParts) });
  const gates = gateFace(small.join("ann").client, "gates");
  const down = new NothingDone("the service is down");
  const errors: unknown[] = [];
  for (let at = 0; at < 100; at++)
    gates.once("refund", {}, async () => Promise.reject(down)).catch((error: unknown) => errors.push(error));
  await small.pass(7000);
  expect(errors).toEqual(Array(100).fill(down));
  expect(small.state.applied).toBeLessThan(500);
});

it("S23: all learn of the doubt as soon as the holder has expired", async () => {
  const { small, ann, ends } = await crowd(50);
  ann.connection.cut();
  await small.pass(9000);
  expect(ends).toEqual(Array(50).fill("inDoubt"));
});

it("they learn of it in time, even if the caller that polls gives up", async () => {
  const { small, ann, bob, ends, call } = await crowd(0);
  ann.connection.cut();
  await small.pass(6000);
  const leaving = new AbortController();
  call({ signal: leaving.signal });
  call();
  await small.pass(100);
  const propose = bob.connection.propose.bind(bob.connection);
  vi.spyOn(bob.connection, "propose").mockImplementation((commands) => {
    propose(commands);
    leaving.abort();
  });
  await small.pass(2900);
  expect(ends.slice(1)).toEqual(["inDoubt"]);
});

it("none asks again just because the handle that watches closes", async () => {
  const { small, bob, finish, ends, call } = await crowd(0);
  const { client } = small.join("first");
  Object.assign(client.siblings, { waits: bob.client.siblings.waits });
  void gateFace(client, "gates")
    .once("refund", {}, () => {})
    .catch(() => {});
  await small.pass(100);
  call();
  await small.pass(100);
  const commands = vi.spyOn(bob.connection, "propose");
  client.close();
  await small.pass(500);
  expect(commands).not.toHaveBeenCalled();
  finish();
  await small.pass(100);
  expect(ends).toEqual(["alreadyRan"]);
});

it("each keeps its own deadline", async () => {
  const { small, ends, call } = await crowd(5);
  call({ timeoutMs: 500 });
  await small.pass(600);
  expect(ends).toEqual([expect.stringContaining("is being run by ann")]);
});

it("all give up once the group has been silent for a minute", async () => {
  const { small, bob, ends } = await crowd(50);
  bob.connection.cut();
  await small.pass(67_000);
  expect(ends).toHaveLength(50);
});

it("all ask again if the watch may have missed the end, and all give up if it is denied", async () => {
  const { small, watches, ends } = await crowd(3);
  const before = small.state.applied;
  watches.mock.lastCall![2]({ kind: "compacted", earliest: 100 });
  await small.pass(100);
  expect([small.state.applied - before, ends]).toEqual([3, []]);
  const denied = deniedError("No.");
  watches.mock.lastCall![2]({ kind: "lost", denied });
  await small.pass(100);
  expect(ends).toEqual(Array(3).fill(denied.message));
});

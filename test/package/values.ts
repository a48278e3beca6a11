/**
 * Goal: whatever an `interface` describes goes in and out like any other plain data, and the compiler refuses the rest.
 * Method: `npm run package-check` compiles this file in a project of each kind, and `npm run types` in this one.
 */
import {
  connect,
  map,
  merged,
  queues,
  shared,
  type Json,
  type MapFace,
  type MapKind,
  type QueueFace,
} from "quorate";
import * as journal from "quorate/journal";

interface Line {
  what: string;
  count: number | undefined;
}

interface Order {
  id: number;
  to: string;
  note?: string;
  lines: Line[];
  before?: Order;
}

interface Visit {
  id: number;
  at: Date;
}

class Account {
  id = 1;
  close(): void {}
}

const order: Order = { id: 1, to: "ann", lines: [{ what: "tea", count: undefined }] };

export async function mixedValues(): Promise<void> {
  const agents = await connect();
  const group = agents.group();
  const { queues: tasks, map: book, gates } = group.state;

  await tasks.enqueue("orders", order, { key: "ann" });
  await tasks.enqueue<Order>("orders", order);
  const task = await tasks.claim<Order>("orders");
  await tasks.work<Order>("orders", ({ value }) => value.to.length);
  await tasks.work("orders", (same: typeof task) => same?.value.id);
  const letters = await tasks.deadLetters<Order>("orders");

  await book.put("order", order);
  await book.put("orders", [order]);
  const found = await book.get<Order>("order");
  const swap = await book.cas("order", 1, order);
  await book.transact({ put: { order, other: order } });
  const ids: (number | undefined)[] = [task?.value.id, found?.value.id, letters[0]?.value.id];
  for await (const { value } of book.watch<Order>("order")) ids.push(value?.id);
  if (swap.kind === "conflict") ids.push(swap.value?.id);

  const outcome = await gates.once("pay:1", order, ({ id }) => id);
  if (outcome.kind === "ran") ids.push(outcome.receipt);
  await gates.once("pay:2", { id: 2 }, async (): Promise<Order> => order);
  await gates.once("pay:3", order, () => {});
  await gates.approve("pay:1", order);
  await gates.resolve("pay:1", 1, { ran: order });

  ids.push((await group.propose(order)).id, (await group.submit(order).result()).id);
  await group.appendEntries([order]);
  ids.push((await group.learnDecision<Order>("1"))?.id);
  for await (const { value } of group.entries<Order>()) ids.push(value.id);

  const gossip = agents.group("main", { mechanism: "gossip", state: { carts: shared<Order>() } });
  await gossip.setValue("order", order);
  await gossip.state.carts.set("order", order);
  ids.push((await gossip.getValue<Order>("order"))?.id, (await gossip.state.carts.get("order"))?.id);
}

export async function valuesOfOneType(): Promise<void> {
  const last = merged<Order>({ zero: order, join: (a, b) => (a.id > b.id ? a : b) });
  const state = { orders: queues<Order>(), book: map<Order>() };
  const group = (await connect()).group("shop", { mechanism: "raft", state });
  await group.state.book.put("order", order);
  await group.state.orders.enqueue("orders", last.zero);
  // @ts-expect-error -- the map has orders only
  await group.state.book.put("order", { id: 1 });
}

/** Programs like those before the calls of maps and queues took a type. */
export async function asBefore<V extends Json>(value: V): Promise<readonly (Json | undefined)[]> {
  const agents = await connect();
  const { state } = agents.group();
  const kind: MapKind<V> = map();
  const group = agents.group("own", { mechanism: "raft", state: { own: kind, made: map<V>() } });
  const faces: readonly MapFace<V>[] = [group.state.own, group.state.made];
  const plain: MapFace<Json> = state.map;
  const tasks: QueueFace = state.queues;
  await faces[0]?.put("key", value);
  await group.state.made.put("key", value);
  await plain.put("key", value);
  await tasks.enqueue("tasks", value);
  const same: V = await group.propose(value);
  const text: "a" = await group.propose("a");
  (await group.propose({ id: 1 })).id += 1;
  const [one, two] = await Promise.all([state.map.get("one"), state.map.get("two")]);
  const swap = await state.map.cas("key", 1, "mine");
  return swap.kind === "conflict" && swap.value === "theirs" ? [same, text] : [one?.value, two?.value];
}

export async function noPlainData(visit: Visit): Promise<void> {
  const group = (await connect()).group();
  const { state } = group;
  // @ts-expect-error -- a date
  await state.queues.enqueue("visits", visit);
  // @ts-expect-error -- a date
  await state.map.put("visit", { at: new Date() });
  // @ts-expect-error -- a function
  await state.map.put("visit", () => 1);
  // @ts-expect-error -- a function
  await state.map.put("visit", { run: () => 1 });
  // @ts-expect-error -- a Map
  await state.map.put("visit", new Map([["a", 1]]));
  // @ts-expect-error -- an instance with a method
  await state.map.put("visit", new Account());
  // @ts-expect-error -- a bigint
  await group.propose(1n);
  // @ts-expect-error -- a bigint
  await group.propose({ id: 1n });
  // @ts-expect-error -- nothing at a place of an array
  await group.propose([undefined]);
  // @ts-expect-error -- bytes
  await state.gates.once("visit", { bytes: new Uint8Array(1) }, () => {});
  // @ts-expect-error -- a receipt with a date
  await state.gates.once("visit", 1, () => visit);
  // @ts-expect-error -- a date
  map<Visit>();
  // @ts-expect-error -- a date
  queues<{ visits: Visit[] }>();
}

/** A project that writes declarations must be able to name the type of each result. */
export async function results() {
  const host = await connect();
  const group = host.group();
  const { leases, motions, queues: tasks, statements } = group.state;
  const fleet = host.group("load", { mechanism: "gossip" }).status();
  const about = { subject: { name: "model", sha256: "ab" }, says: "clean" };
  return {
    status: group.status(),
    role: group.status().role,
    fleet,
    members: fleet.members,
    holders: (await leases.get("report")).holders,
    place: await tasks.find("visits", 1),
    opened: await motions.open("merge", { question: "Merge?", choices: ["yes", "no"], voters: ["ann"] }),
    cast: await motions.cast("merge", { choice: "yes" }),
    added: await statements.add(undefined as never),
    explained: await statements.explain(about, "any of ann, bob"),
  };
}

// @ts-expect-error -- only the type of this class is exported
export const noValue: unknown = journal.SnapshotReader;

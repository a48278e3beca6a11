/** Goal: a task that has waited for its turn begins only if it is still ours. Method: real handles and state in simulated time. */
import { expect, it, vi } from "vitest";
import { queueParts, TableMachine } from "../../state/index.ts";
import { SmallWorld } from "../test-world.ts";
import type { Task } from "./held-task.ts";
import { queueFace } from "./queue-face.ts";

it("a task is not started if another worker got it while it waited for its turn of the event loop", async () => {
  const small = new SmallWorld({ queues: new TableMachine(queueParts) });
  const ann = small.join("ann");
  const hers = queueFace<string>(ann.client, "queues");
  const bobs = queueFace<string>(small.join("bob").client, "queues");
  await small.during(100, Promise.all([hers.enqueue("mail", "one"), hers.enqueue("mail", "two")]));
  vi.spyOn(ann.clock, "idle").mockImplementationOnce((task) => void ann.clock.after(5000, task));
  const ending = new AbortController();
  const begun: string[] = [];
  const run = ({ value }: Task<string>): void => {
    begun.push(value);
    ann.clock.stall(10);
  };
  const work = hers.work("mail", run, { signal: ending.signal, concurrency: 2, ttlMs: 1000 });
  await small.pass(200);
  ann.isStopped = true;
  await small.pass(2000);
  expect(await small.during(100, bobs.claim("mail"))).toMatchObject({ value: "two" });
  ann.isStopped = false;
  await small.pass(4000);
  ending.abort();
  await small.during(200, work);
  expect(begun).toEqual(["one"]);
});

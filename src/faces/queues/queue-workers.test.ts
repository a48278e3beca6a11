/**
 * Goal: every task is done, whatever happens to its worker, and the resources that it changes can tell which worker has
 * it. Method: real handles and state in simulated time, with workers that are paused and cut off, and a resource that
 * checks tokens.
 */
import { describe, expect, it, vi } from "vitest";
import { notDone } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";
import { Prng } from "../../core/prng.ts";
import type { Task } from "./held-task.ts";
import { checkRead } from "../options.ts";
import { TableClient } from "../table-client.ts";
import { world } from "./test-workers.ts";

/** A resource that refuses tokens lower than one it has seen for the task. */
class Resource {
  readonly done = new Map<string, string>();
  readonly #highest = new Map<string, number>();

  write(worker: string, { value, token }: Task<string>): boolean {
    if (token < (this.#highest.get(value) ?? 0)) return false;
    this.#highest.set(value, token);
    this.done.set(value, worker);
    return true;
  }
}

const long = { timeoutMs: 600_000 } as const;

describe("a task", () => {
  it("stays with its worker as long as needed, and returns if the worker is gone", async () => {
    const { small, join, during } = world();
    const resource = new Resource();
    const [ann, bob] = [join("ann"), join("bob")];
    await during(100, ann.queues.enqueue("mail", "a letter"));
    const old = (await during(100, ann.queues.claim("mail")))!;
    const next = bob.queues.claim("mail", long);
    await small.pass(300_000);
    expect(old.signal.aborted).toBe(false);
    ann.isStopped = true;
    await small.pass(31_000);
    const task = (await next)!;
    expect(task).toMatchObject({ id: old.id, attempt: 2 });
    expect(resource.write("bob", task)).toBe(true);
    // It continues its work at once, before its timers have run.
    expect(resource.write("ann", old)).toBe(false);
    ann.isStopped = false;
    await small.pass(100);
    expect(await during(100, old.acknowledge())).toBe(false);
    expect(old.signal.reason).toMatchObject({ code: "LEASE_LOST" });
    expect(await during(100, task.acknowledge())).toBe(true);
    expect(await during(100, ann.queues.list())).toEqual([]);
  });

  it("comes from a slow group to a worker that does not wait for tasks, but for the answer", async () => {
    const { small, join, during } = world();
    const ann = join("ann");
    await during(100, ann.queues.enqueue("mail", "a letter"));
    ann.connection.isCut = true;
    small.after(2000, () => (ann.connection.isCut = false));
    const task = await during(20_000, ann.queues.claim("mail", { timeoutMs: 1, answerTimeoutMs: 20_000 }));
    expect(task).toMatchObject({ value: "a letter", attempt: 1 });
  });

  it("is asked for again if its answer came after its ttl, while the group has time to answer", async () => {
    const { small, join, during } = world();
    const ann = join("ann");
    await during(100, ann.queues.enqueue("mail", "a letter"));
    const claiming = ann.queues.claim("mail", { ttlMs: 500, timeoutMs: 1, answerTimeoutMs: 5000 });
    await small.pass(1);
    ann.isStopped = true;
    await small.pass(700);
    ann.isStopped = false;
    expect(await during(100, claiming)).toMatchObject({ value: "a letter" });
  });

  it("is acknowledged once the worker's connection is back, and only once", async () => {
    const { small, join, during } = world();
    const ann = join("ann");
    await during(100, ann.queues.enqueue("mail", "a letter"));
    const task = (await during(100, ann.queues.claim("mail", { ttlMs: 5000 })))!;
    await small.pass(4000);
    const acknowledging = task.acknowledge();
    // The request arrives, but its answer is lost.
    await small.pass(1);
    ann.connection.cut();
    await expect(during(6000, acknowledging)).rejects.toMatchObject({ outcome: "unknown" });
    ann.connection.mend();
    expect(await during(1000, task.acknowledge())).toBe(true);
  });

  it("is not returned to a caller whose answer came too late", async () => {
    const { small, join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    await during(100, bob.queues.enqueue("mail", "a letter"));
    const claim = ann.queues.claim("mail", long);
    // The task is Ann's, but the answer has not arrived yet.
    await small.pass(30);
    ann.isStopped = true;
    expect(await during(100, bob.queues.get("mail"))).toMatchObject({ claimed: 1 });
    await small.pass(29_000);
    ann.isStopped = false;
    const task = await during(200, claim);
    expect(task?.signal.aborted).toBe(false);
    expect(task?.attempt).toBe(1);
  });

  it("S25: is unchanged if its worker leaves before the task arrives", async () => {
    const { small, join, during } = world();
    const ann = join("ann");
    await during(100, ann.queues.enqueue("mail", "a letter", { attemptsMax: 1 }));
    const run = (): never => {
      throw new Error("this task must not start");
    };
    for (const sentMs of [0, 1]) {
      const ending = new AbortController();
      const work = ann.queues.work("mail", run, { signal: ending.signal });
      await small.pass(sentMs);
      ending.abort();
      await during(200, work);
      expect(await during(100, ann.queues.get("mail"))).toMatchObject({ ready: 1, claimed: 0, dead: 0 });
    }
    expect(await during(100, ann.queues.claim("mail"))).toMatchObject({ attempt: 1 });
  });

  it("S25: is not started if it arrives just as another task ends all work", async () => {
    const { join, during } = world();
    const ann = join("ann");
    await during(100, Promise.all([ann.queues.enqueue("mail", "one"), ann.queues.enqueue("mail", "two")]));
    const ending = new AbortController();
    const begun: string[] = [];
    const run = ({ value }: Task<string>): void => {
      begun.push(value);
      ending.abort();
    };
    await during(200, ann.queues.work("mail", run, { signal: ending.signal, concurrency: 2 }));
    expect(begun).toEqual(["one"]);
    expect(await during(100, ann.queues.claim("mail"))).toMatchObject({ value: "two", attempt: 1 });
  });

  it("returns to the queue if its worker closes, during a claim or during the task", async () => {
    const { small, join, during } = world();
    const [ann, bob, cyd] = [join("ann"), join("bob"), join("cyd")];
    await during(100, ann.queues.enqueue("mail", "a letter"));
    const claim = ann.queues.claim("mail", long).catch((error: unknown) => error);
    // The task is Ann's, but the answer has not arrived yet.
    await small.pass(1);
    await during(200, ann.client.closeGracefully());
    expect(await claim).toMatchObject({ code: "CLOSED" });
    const task = await during(100, bob.queues.claim("mail"));
    expect(task).toMatchObject({ value: "a letter", attempt: 1 });
    await during(200, bob.client.closeGracefully());
    // Neither was a failure of the task: Ann never saw it, and Bob shut down gracefully.
    expect(await during(100, cyd.queues.claim("mail"))).toMatchObject({ id: task?.id, attempt: 1 });
  });

  it("S25: is not used up by restarts of its workers, and is ready again at once", async () => {
    const { small, join, during } = world();
    const ann = join("ann");
    await during(100, ann.queues.enqueue("trainings", "model-7", { attemptsMax: 1 }));
    const attempts: number[] = [];
    const told: unknown[] = [];
    for (let deployment = 0; deployment < 5; deployment++) {
      const ending = new AbortController();
      const run = async ({ attempt }: Task<string>): Promise<void> => {
        attempts.push(attempt);
        await new Promise((_, reject) => {
          ending.signal.addEventListener("abort", () => reject(new Error("interrupted")));
        });
      };
      const options = { signal: ending.signal, onError: (error: unknown) => void told.push(error) };
      const work = ann.queues.work("trainings", run, options);
      await small.pass(1000);
      ending.abort();
      await during(100, work);
    }
    expect([attempts, told]).toEqual([[1, 1, 1, 1, 1], []]);
    expect(await during(100, ann.queues.get("trainings"))).toMatchObject({ ready: 1, dead: 0 });
  });

  it("S35: runs after its dependencies, and `find` and `blocked` show what it waits for", async () => {
    const { join, during } = world();
    const { queues } = join("ann");
    const build = await during(100, queues.enqueue("builds", "v43"));
    const deploy = await during(100, queues.enqueue("deploys", "v43", { after: [build] }));
    const place = {
      id: deploy,
      state: "blocked",
      waitsFor: [{ queue: "builds", id: build, state: "ready" }],
    };
    expect(await during(100, queues.find("deploys", deploy))).toEqual(place);
    expect(await during(100, queues.blocked("deploys"))).toEqual([place]);
    const next = queues.claim("deploys", long);
    const task = await during(100, queues.claim("builds"));
    await during(200, task!.acknowledge());
    expect(await next).toMatchObject({ id: deploy });
    expect(await during(100, queues.find("builds", build))).toBeUndefined();
    for (const after of [build, ["1"], [0]])
      await expect(queues.enqueue("deploys", "", { after: after as never })).rejects.toMatchObject({
        code: "BAD_OPTION",
      });
  });

  it("is interrupted if its client closes; work() then waits for it and resolves, and a later work() rejects", async () => {
    const { small, join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    await during(100, ann.queues.enqueue("mail", "a letter"));
    const events: string[] = [];
    const run = async ({ signal }: Task<string>): Promise<void> => {
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
      events.push("interrupted");
      signal.throwIfAborted();
    };
    const onError = (error: unknown): void => void events.push(String(error));
    const work = ann.queues.work("mail", run, { concurrency: 2, onError }).then(() => events.push("over"));
    await small.pass(1000);
    await during(200, ann.client.closeGracefully());
    await work;
    expect(events).toEqual(["interrupted", "over"]);
    expect(await during(100, bob.queues.claim("mail"))).toMatchObject({ attempt: 1 });
    await expect(ann.queues.work("mail", run)).rejects.toMatchObject({ code: "CLOSED" });
  });

  it("S27: goes to a waiting worker at once when it is ready or due", async () => {
    const { small, join, during } = world();
    const [ann, bob, cyd] = [join("ann"), join("bob"), join("cyd")];
    const got: string[] = [];
    const waits = [bob, cyd].map(async (worker) => {
      const task = await worker.queues.claim("mail", long);
      got.push(task!.value);
    });
    await small.pass(60_000);
    const before = small.state.applied;
    await during(200, ann.queues.enqueue("mail", "now"));
    expect(got).toEqual(["now"]);
    // At most three entries: a session, the task, and the notified worker's claim.
    expect(small.state.applied - before).toBeLessThanOrEqual(3);
    await during(2950, ann.queues.enqueue("mail", "later", { delayMs: 3000 }));
    expect(got).toEqual(["now"]);
    await small.pass(200);
    expect(got).toEqual(["now", "later"]);
    await Promise.all(waits);
  });

  it("S27: waits at most until other workers ask again if the notified worker is gone", async () => {
    const { small, join, during } = world();
    const [ann, bob, cyd] = [join("ann"), join("bob"), join("cyd")];
    const waiting = bob.queues.claim("mail", long);
    await small.pass(1000);
    void cyd.queues.claim("mail", long);
    await small.pass(1000);
    cyd.isStopped = true;
    await during(10_000, ann.queues.enqueue("mail", "a letter"));
    expect((await waiting)?.value).toBe("a letter");
  });

  it("is acknowledged although its worker's session has ended", async () => {
    const { small, join, during } = world();
    const ann = join("ann");
    await during(100, ann.queues.enqueue("mail", "a letter"));
    const task = await during(100, ann.queues.claim("mail"));
    small.closeSessions();
    expect(await during(1000, task!.acknowledge())).toBe(true);
  });

  it("is shown as a dead letter once its last claim has expired, even if no worker has asked for it since", async () => {
    const { small, join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    await during(100, ann.queues.enqueue("mail", "a letter", { attemptsMax: 1 }));
    await during(100, ann.queues.claim("mail"));
    ann.isStopped = true;
    await small.pass(31_000);
    expect(await during(100, bob.queues.deadLetters("mail"))).toMatchObject([{ value: "a letter" }]);
    expect(await during(100, bob.queues.list())).toMatchObject([{ claimed: 0, dead: 1 }]);
  });
});

it("a listing removes the empty queue of a worker that died while it waited", async () => {
  const { small, join, during } = world();
  const [ann, bob] = [join("ann"), join("bob")];
  void ann.queues.claim("replies", long);
  await small.pass(100);
  expect(await during(100, bob.queues.list())).toMatchObject([{ name: "replies", waiting: 1 }]);
  ann.isStopped = true;
  await small.pass(60_000);
  await during(100, bob.queues.enqueue("mail", "a letter"));
  expect(await during(100, bob.queues.list())).toMatchObject([{ name: "mail" }]);
  const rows = new TableClient(bob.client, "queues", { of: "queue" }).list(checkRead(undefined));
  expect(await during(100, rows)).toMatchObject([{ name: "mail" }]);
});

it("a dead worker stops counting as waiting, though nobody else uses the queues", async () => {
  const { small, join, during } = world();
  const { queues } = join("reader");
  const reads = { list: async () => queues.list(), get: async () => [await queues.get("mail")] };
  for (const [name, read] of Object.entries(reads)) {
    const worker = join(name);
    void worker.queues.claim("mail", long);
    await small.pass(100);
    expect(await during(100, read())).toMatchObject([{ waiting: 1 }]);
    worker.isStopped = true;
    await small.pass(31_000);
    expect(await during(100, read())).not.toMatchObject([{ waiting: 1 }]);
  }
});

it("a listing of many queues with due tasks sends few commands at once", async () => {
  const { small, join, during } = world();
  const { queues } = join("reader");
  const names = Array.from({ length: 100 }, (_, at) => `queue${at}`);
  await during(100, Promise.all(names.map(async (name) => queues.enqueue(name, "", { delayMs: 1000 }))));
  await small.pass(1000);
  using look = vi.spyOn(TableClient.prototype, "commandToRead");
  const atOnce: number[] = [];
  look.mockImplementation(async function (this: TableClient, name, argument, wait) {
    atOnce.push(look.mock.settledResults.filter(({ type }) => type === "incomplete").length);
    return this.command(name, argument, { ...wait, requestId: "" });
  });
  expect(await during(1000, queues.list())).toMatchObject(names.map(() => ({ delayed: 0 })));
  expect(Math.max(...atOnce)).toBe(32);
});

it("reads that don't tell of waiting workers add nothing to the log", async () => {
  const { small, join, during } = world();
  const { queues } = join("reader");
  void join("worker").queues.claim("mail", long);
  await small.pass(100);
  const before = small.state.applied;
  await during(
    100,
    Promise.all([queues.find("mail", 1), queues.blocked("mail"), queues.deadLetters("mail")]),
  );
  expect(small.state.applied).toBe(before);
});

describe("many workers", () => {
  it.each(Array.from({ length: 12 }, (_, seed) => seed))(
    "S24, S25: finish every task, and none under an earlier token, whichever workers are paused or cut off; seed %i",
    async (seed) => {
      const { small, join } = world();
      const prng = new Prng(seed);
      const resource = new Resource();
      const workers = ["ann", "bob", "cyd", "dan"].map(join);
      const ending = new AbortController();
      const done: string[] = [];
      const begun: Task<string>[] = [];
      const works = workers.map(async ({ queues, clock, client }) =>
        queues.work(
          "mail",
          async (task) => {
            begun.push(task);
            await new Promise<void>((resolve) => clock.after(prng.between(10, 4000), resolve));
            if (resource.write(client.proposer, task) && (await task.acknowledge())) done.push(task.value);
          },
          { ttlMs: 3000, signal: ending.signal, onError: () => {} },
        ),
      );
      const letters = Array.from({ length: 40 }, (_, at) => `letter ${at}`);
      const boss = join("boss");
      const enqueued = letters.map(async (letter, at) =>
        boss.queues.enqueue("mail", letter, { key: `${at % 7}`, attemptsMax: 1000, delayMs: at * 1000 }),
      );
      while (small.nowMs < 200_000) {
        for (const worker of workers) {
          const trouble = prng.pick(["none", "none", "none", "none", "none", "none", "stop", "cut"]);
          if (worker.isStopped) worker.isStopped = trouble === "none" && prng.chance(0.7);
          else if (worker.connection.isCut) worker.connection.mend();
          else if (trouble === "stop") worker.isStopped = true;
          else if (trouble === "cut") worker.connection.cut();
        }
        await small.pass(1000);
      }
      for (const worker of workers) {
        worker.isStopped = false;
        if (worker.connection.isCut) worker.connection.mend();
      }
      await small.pass(200_000);
      ending.abort();
      await small.pass(10_000);
      await Promise.all([...works, ...enqueued]);
      expect([...resource.done.keys()].toSorted()).toEqual(letters.toSorted());
      for (const letter of letters) {
        const tokens = begun.filter(({ value }) => value === letter).map(({ token }) => token);
        expect(tokens, "each attempt has a higher token").toEqual(
          [...new Set(tokens)].toSorted((a, b) => a - b),
        );
      }
      // A task may be done although its acknowledgement came too late, but none is acknowledged twice.
      expect(new Set(done).size).toBe(done.length);
      const left = boss.queues.list();
      await small.pass(100);
      expect(await left).toEqual([]);
    },
  );
});

describe("hundreds of workers in one call", () => {
  const concurrency = 300;

  /** Each task takes a second. */
  async function crowd() {
    const { small, join, during } = world();
    const { queues } = join("ann");
    const begun: string[] = [];
    const over = new AbortController();
    const run = async ({ value }: Task<string>): Promise<void> => {
      begun.push(value);
      return new Promise((resolve) => small.after(1000, resolve));
    };
    const work = queues.work("mail", run, { concurrency, signal: over.signal });
    await small.pass(100);
    const enqueue = async (count: number, apartMs = 0): Promise<number[]> =>
      during(
        100,
        Promise.all(
          Array.from({ length: count }, async (_, at) =>
            queues.enqueue("mail", `${at}`, { delayMs: at * apartMs }),
          ),
        ),
      );
    return { small, queues, begun, enqueue, over, work };
  }

  it("all take part in each burst, and all end", async () => {
    const { small, queues, begun, enqueue, over, work } = await crowd();
    for (let burst = 0; burst < 2; burst++) {
      await enqueue(concurrency + 1);
      await small.pass(500);
      expect(begun.splice(0)).toHaveLength(concurrency);
      await small.pass(2000);
      expect(begun.splice(0)).toHaveLength(1);
      expect(await small.during(100, queues.get("mail"))).toMatchObject({ claimed: 0, waiting: 16 });
    }
    over.abort();
    await small.during(100, work);
    expect(await small.during(100, queues.list())).toEqual([]);
  });

  it("begin delayed tasks on time, and don't all ask for each", async () => {
    const { small, begun, enqueue } = await crowd();
    const [first] = await enqueue(40, 40);
    await small.pass(1600);
    expect(begun).toHaveLength(40);
    const [last] = await enqueue(1);
    // An id is a log index.
    expect((last! - first!) / 40).toBeLessThan(30);
  });
});

it("a queue counts all tasks whose delay is over as ready", async () => {
  const { join, during } = world();
  const { queues } = join("ann");
  await during(
    2000,
    Promise.all(Array.from({ length: 250 }, async () => queues.enqueue("mail", "", { delayMs: 1000 }))),
  );
  expect(await during(500, queues.get("mail"))).toMatchObject({ ready: 250, delayed: 0 });
});

it.each(["takes another task", "leaves"])(
  "S27: a delayed task begins on time if the worker that heard of it %s",
  async (what) => {
    const { small, join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    let task: Task<string> | undefined;
    void ann.queues.claim("mail", long).then((claimed) => (task = claimed));
    await small.pass(100);
    void bob.queues.claim("mail", { timeoutMs: 500 });
    await small.pass(100);
    await during(200, ann.queues.enqueue("mail", "later", { delayMs: 1000 }));
    if (what !== "leaves") void ann.queues.enqueue("mail", "now");
    await small.pass(1000);
    expect(task?.value).toBe("later");
  },
);

it("a worker pauses for a second after a transient error, and not beyond its signal", async () => {
  const { small, join, during } = world();
  const ann = join("ann");
  await during(50, ann.queues.enqueue("mail", "a letter"));
  const noRoom = notDone("OVERLOADED", "No room.", "");
  const commands = vi.spyOn(ann.client.session, "run").mockRejectedValueOnce(noRoom);
  const [run, ending] = [vi.fn<() => void>(), new AbortController()];
  const working = ann.queues.work("mail", run, { signal: ending.signal });
  await small.pass(900);
  expect([run.mock.calls.length, ann.clock.keepsAlive]).toEqual([0, true]);
  await small.pass(200);
  expect(run).toHaveBeenCalledTimes(1);
  commands.mockRejectedValueOnce(noRoom);
  await during(100, join("bob").queues.enqueue("mail", "another"));
  ending.abort();
  await during(50, working);
  expect([run.mock.calls.length, ann.clock.keepsAlive]).toEqual([1, false]);
});

it("the delay after a failed attempt doubles only up to the limit", async () => {
  const { small, join, during } = world();
  const { queues } = join("ann");
  await during(50, queues.enqueue("mail", "a letter"));
  await during(50, (await during(50, queues.claim("mail")))!.giveBack());
  const onError = vi.fn<() => void>();
  void queues.work("mail", () => Promise.reject(new Error("no")), { retryMs: limits.leaseMsMax, onError });
  await small.pass(100);
  expect(onError).toHaveBeenCalledTimes(1);
});

it("work() rejects if onError throws that no agent can be reached", async () => {
  const { join, during } = world();
  const { queues } = join("ann");
  await during(50, queues.enqueue("mail", "a letter"));
  const noAgent = notDone("CANNOT_CONNECT", "No agent.", "");
  const onError = (): void => {
    throw noAgent;
  };
  const work = queues.work("mail", () => Promise.reject(noAgent), { onError });
  await expect(during(100, work)).rejects.toMatchObject({ code: "CANNOT_CONNECT" });
});

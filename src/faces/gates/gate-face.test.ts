/**
 * Goal: an action behind a gate runs at most once, and its caller gets a truthful result. Method: real handles and
 * state in simulated time; the client that runs the action is paused or cut off at each step.
 */
import { describe, expect, it, vi } from "vitest";
import { assert } from "../../core/assert.ts";
import { entrySequence, entrySession } from "../../core/entry.ts";
import { notDone, QuorateError } from "../../core/errors.ts";
import { gateFace, type GateFace } from "./gate-face.ts";
import { NothingDone, unconfirmed } from "./gate-hold.ts";
import { gateParts, TableMachine } from "../../state/index.ts";
import { type Participant, SmallWorld } from "../test-world.ts";

interface Asker extends Participant {
  readonly gates: GateFace;
}

function world() {
  const small = new SmallWorld({ gates: new TableMachine(gateParts) });
  const join = (name: string): Asker => {
    const participant = small.join(name);
    return Object.assign(participant, { gates: gateFace(participant.client, "gates") });
  };
  const during = small.during.bind(small);
  const done: string[] = [];
  /** An action that takes this long by its client's clock. */
  const action = (asker: Asker, ms: number) => async (): Promise<string> => {
    done.push(asker.client.proposer);
    await new Promise<void>((resolve) => asker.clock.after(ms, resolve));
    return `by ${asker.client.proposer}`;
  };
  return { small, join, during, done, action };
}

describe("an action behind a gate", () => {
  it("S21: is run by one client, and the others wait for its receipt", async () => {
    const { join, during, done, action } = world();
    const askers = ["ann", "bob", "cyd"].map(join);
    const calls = askers.map((asker) => asker.gates.once("refund:17", { cents: 5 }, action(asker, 3000)));
    const outcomes = await during(4000, Promise.all(calls));
    expect(done).toEqual(["ann"]);
    expect(outcomes.map(({ kind }) => kind)).toEqual(["ran", "alreadyRan", "alreadyRan"]);
    for (const outcome of outcomes) expect(outcome).toMatchObject({ receipt: "by ann", by: "ann" });
  });

  it("S22: runs only with its first arguments, whatever the order of their keys", async () => {
    const { join, during, action } = world();
    const ann = join("ann");
    const once = (args: { cents: number; to: string }) => ann.gates.once("refund:17", args, action(ann, 1));
    expect(await during(100, once({ cents: 5, to: "bob" }))).toMatchObject({ kind: "ran" });
    expect(await during(100, once({ to: "bob", cents: 5 }))).toMatchObject({ kind: "alreadyRan" });
    expect(await during(100, once({ to: "bob", cents: 6 }))).toMatchObject({ kind: "argumentsDiffer" });
  });

  it("S23: is in doubt for others while the client that runs it is paused, and done once that client is back", async () => {
    const { small, join, during, done, action } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    const first = ann.gates.once("refund:17", {}, action(ann, 100));
    await small.pass(50);
    ann.isStopped = true;
    const second = await during(
      15_000,
      bob.gates.once("refund:17", {}, action(bob, 1), { timeoutMs: 15_000 }),
    );
    expect(second).toMatchObject({ kind: "inDoubt", by: "ann" });
    ann.isStopped = false;
    expect(await during(1000, first)).toMatchObject({ kind: "ran" });
    expect(await during(100, bob.gates.once("refund:17", {}, action(bob, 1)))).toMatchObject({
      kind: "alreadyRan",
    });
    expect(done).toEqual(["ann"]);
  });

  it("S23: is not in doubt while it runs longer than its ttl", async () => {
    const { small, join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    let isLost: boolean | undefined;
    const waits = bob.gates.once(
      "release",
      "v43",
      async (_, lease) => {
        await new Promise<void>((resolve) => bob.clock.after(30_000, resolve));
        isLost = lease.signal.aborted;
      },
      { approvers: ["ann"], timeoutMs: 120_000 },
    );
    await small.pass(60_000);
    expect(await during(100, ann.gates.approve("release", "v43"))).toBe(true);
    await small.pass(25_000);
    expect(await during(100, ann.gates.get("release"))).toMatchObject({ kind: "running", by: "bob" });
    await small.pass(10_000);
    expect(await waits).toMatchObject({ kind: "ran" });
    expect(isLost).toBe(false);
  });

  it("S21: does not start if the answer that allows it came too late", async () => {
    const { small, join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    const ran: string[] = [];
    await during(100, ann.gates.forget("another"));
    const late = ann.gates.once("refund:17", 42, () => void ran.push("ann"), { timeoutMs: 120_000 });
    // Its request has arrived, but it gets the answer only after a person has settled the gate and another client has
    // run the action.
    await small.pass(0);
    ann.clock.tick();
    ann.isStopped = true;
    await small.pass(11_000);
    const doubt = await during(100, bob.gates.get("refund:17"));
    assert(doubt?.kind === "inDoubt", "the gate is in doubt");
    expect(await during(100, bob.gates.resolve("refund:17", doubt.token, "notRun"))).toBe(true);
    await during(
      100,
      bob.gates.once("refund:17", 42, () => void ran.push("bob")),
    );
    ann.isStopped = false;
    await small.pass(100);
    expect(await late).toMatchObject({ kind: "alreadyRan", by: "bob" });
    expect(ran).toEqual(["bob"]);
  });

  it("S23: runs after all if its answer came too late and nobody has settled the doubt", async () => {
    const { small, join, during, action } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    await during(50, ann.gates.forget("another"));
    const late = ann.gates.once("refund", 1, action(ann, 1), { ttlMs: 200 });
    ann.clock.tick();
    ann.isStopped = true;
    await small.pass(300);
    ann.wake();
    expect(await during(300, late)).toMatchObject({ kind: "ran" });
    expect(await during(50, bob.gates.get("refund"))).toMatchObject({ kind: "ran" });
  });

  it("is free at once if the client that was entering leaves", async () => {
    const { join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    // Open the session first, or the request would not leave before the abort.
    await during(100, ann.gates.forget("another"));
    const change = new AbortController();
    const leaves = ann.gates.once("refund:17", 42, () => "paid", { signal: change.signal });
    const left = leaves.catch(async () => ann.client.closeGracefully());
    ann.clock.tick();
    change.abort();
    await during(100, left);
    expect(
      await during(
        100,
        bob.gates.once("refund:17", 42, () => "paid"),
      ),
    ).toMatchObject({ kind: "ran" });
  });

  it("is in doubt after an error, but not after NothingDone", async () => {
    const { join, during, action } = world();
    const ann = join("ann");
    const failing = (error: Error) => ann.gates.once("refund:17", {}, async () => Promise.reject(error));
    await expect(during(100, failing(new NothingDone("the card was refused")))).rejects.toThrow(
      "the card was refused",
    );
    expect(await during(100, ann.gates.get("refund:17"))).toBeUndefined();
    await expect(during(100, failing(new Error("the line broke")))).rejects.toThrow("the line broke");
    const gate = await during(100, ann.gates.get("refund:17"));
    assert(gate?.kind === "inDoubt", "it failed in the middle");
    expect(gate.because).toBe("the line broke");
    expect(await during(100, ann.gates.resolve("refund:17", gate.token - 1, "notRun"))).toBe(false);
    expect(await during(100, ann.gates.resolve("refund:17", gate.token, "notRun"))).toBe(true);
    expect(await during(100, ann.gates.once("refund:17", {}, action(ann, 1)))).toMatchObject({ kind: "ran" });
  });

  it("pitfall 27: never reports notDone once the action has begun, whatever it rejects with", async () => {
    const { small, join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    const paid: string[] = [];
    // Rejects with the signal's reason, as `fetch` does.
    const cutOff = ann.gates.once("refund:17", {}, async (_, { signal }) => {
      paid.push("17");
      await new Promise((_resolve, reject) => {
        signal.addEventListener("abort", () => reject(signal.reason as Error));
      });
    });
    const lost = cutOff.catch((error: unknown) => error);
    await small.pass(100);
    ann.connection.cut();
    await small.pass(60_000);
    expect(paid).toEqual(["17"]);
    expect(await lost).toMatchObject({ code: "LEASE_LOST", outcome: "unknown" });

    // Only its last step certainly did nothing.
    const noRoom = new QuorateError("OVERLOADED", "No room.", {
      outcome: "notDone",
      hint: "Nothing happened.",
    });
    const half = bob.gates.once("refund:18", {}, async () => {
      paid.push("18");
      throw noRoom;
    });
    await expect(during(100, half)).rejects.toMatchObject({
      code: "OVERLOADED",
      message: "No room.",
      outcome: "unknown",
      hint: /gates\.resolve/,
      cause: noRoom,
    });
  });

  it("is in doubt if its receipt is not JSON, since the action has run", async () => {
    const { join, during } = world();
    const ann = join("ann");
    const call = ann.gates.once("refund:17", {}, async () => new Date(0) as unknown as string);
    await expect(during(100, call)).rejects.toMatchObject({ code: "BAD_VALUE", outcome: "unknown" });
    expect(await during(100, ann.gates.get("refund:17"))).toMatchObject({ kind: "inDoubt" });
  });

  it("is in doubt at once if its receipt is too large, so that others need not wait", async () => {
    const { join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    const call = ann.gates.once("report", {}, () => "x".repeat(2_000_000));
    await expect(during(100, call)).rejects.toMatchObject({ code: "TOO_LARGE", outcome: "unknown" });
    expect(
      await during(
        100,
        bob.gates.once("report", {}, () => "again"),
      ),
    ).toMatchObject({ kind: "inDoubt" });
  });

  it.each([
    ["returns", () => "paid"],
    ["throws", async () => Promise.reject(new Error("the line broke"))],
    ["returns too much", () => "x".repeat(2_000_000)],
  ])("loses its lease once it %s", async (_, end) => {
    const { join, during } = world();
    let signal: AbortSignal | undefined;
    const call = join("ann").gates.once("refund:17", {}, async (_args, lease) => {
      signal = lease.signal;
      return end();
    });
    await during(100, Promise.allSettled([call]));
    expect(signal?.aborted).toBe(true);
  });

  it("S23: tells its caller if another run was allowed while it was paused", async () => {
    const { small, join, during, action } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    const first = ann.gates.once("refund:17", {}, action(ann, 100));
    await small.pass(50);
    ann.isStopped = true;
    await during(11_000, bob.gates.once("refund:17", {}, action(bob, 1), { look: async () => "notRun" }));
    ann.wake();
    await expect(during(1000, first)).rejects.toMatchObject({ code: "LEASE_LOST", outcome: "unknown" });
  });

  it.each(["CLOSED", "DENIED"] as const)(
    "reports %s if that is why its receipt is not kept",
    async (code) => {
      const { join, during } = world();
      const ann = join("ann");
      const call = ann.gates.once("refund:17", {}, () => {
        vi.spyOn(ann.client.session, "run").mockRejectedValueOnce(notDone(code, "No.", ""));
      });
      await expect(during(100, call)).rejects.toMatchObject({ code, outcome: "unknown" });
    },
  );

  it("S44: waits quietly under a rule, and does not undo a later caller's correction", async () => {
    const { small, join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    await during(100, ann.gates.setRule({ gates: "refund:*", approvers: ["eve"], needed: 1 }));
    const first = ann.gates.once("refund:17", 420, () => "paid");
    await small.pass(100);
    const before = small.state.applied;
    await small.pass(5000);
    expect(small.state.applied).toBe(before);
    const second = bob.gates.once("refund:17", 42, () => "paid", { whenAsked: "return" });
    expect(await during(200, second)).toMatchObject({ kind: "asked" });
    expect(await during(100, bob.gates.get("refund:17"))).toMatchObject({ approvals: { args: 42 } });
    expect(await first).toMatchObject({ kind: "argumentsDiffer" });
  });

  it("says whether a caller stopped waiting for it because of its timeout or its signal", async () => {
    const { small, join, during, action } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    void ann.gates.once("refund:17", {}, action(ann, 5000));
    const late = bob.gates.once("refund:17", {}, action(bob, 1), { timeoutMs: 200 });
    await expect(during(300, late)).rejects.toThrow("is being run by ann");
    const change = new AbortController();
    small.after(200, () => change.abort());
    const aborted = bob.gates.once("refund:17", {}, action(bob, 1), { signal: change.signal });
    await expect(during(300, aborted)).rejects.toMatchObject({ code: "ABORTED" });
  });

  it("S44: does not run for a caller that waits for approval, if its request is forgotten", async () => {
    const { small, join, during, done, action } = world();
    const [ann, bob, eve] = [join("ann"), join("bob"), join("eve")];
    await during(100, ann.gates.once("pay", 5, action(ann, 1), { approvers: ["eve"], whenAsked: "return" }));
    const waiting = bob.gates.once("pay", 5, action(bob, 1)).catch((error: unknown) => error);
    await small.pass(100);
    expect(await during(100, eve.gates.forget("pay"))).toBe(true);
    expect(await during(100, waiting)).toMatchObject({ code: "REJECTED", outcome: "notDone" });
    expect(done).toEqual([]);
  });

  it("lets a watch begin right behind the answer that ended a wait", async () => {
    const { small, join, during, action } = world();
    const askers = ["ann", "bob"].map(join);
    await during(4000, Promise.all(askers.map((asker) => asker.gates.once("pay", 5, action(asker, 3000)))));
    expect(askers[1]!.client.lastSeen.since(-Infinity)).toBe(small.state.applied);
  });

  it("gives the receipt that `look` has found, even after the call's timeout", async () => {
    const { join, during } = world();
    const ann = join("ann");
    const fail = async (): Promise<string> => Promise.reject(new Error("no answer"));
    await expect(during(100, ann.gates.once("pay", 5, fail))).rejects.toThrow("no answer");
    const look = async (): Promise<{ ran: string }> =>
      new Promise((resolve) => void ann.clock.after(2000, () => resolve({ ran: "paid" })));
    const outcome = await during(3000, ann.gates.once("pay", 5, fail, { look, timeoutMs: 1000 }));
    expect(outcome).toEqual({ kind: "alreadyRan", receipt: "paid", by: "ann" });
  });

  it("refuses other approvers than those of the first call", async () => {
    const { small, join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    const first = ann.gates.once("release", 43, () => "out", { approvers: ["bob"] });
    await small.pass(100);
    const other = bob.gates.once("release", 43, () => "out", { approvers: ["cyd"] });
    await expect(during(100, other)).rejects.toMatchObject({ code: "BAD_OPTION", message: /1 of bob/ });
    await during(100, bob.gates.approve("release", 43));
    expect(await during(100, first)).toMatchObject({ kind: "ran" });
  });

  it("stores its receipt even if the group is unreachable for 30 seconds when it ends", async () => {
    const { small, join, during, action } = world();
    const ann = join("ann");
    const call = ann.gates.once("refund:17", {}, action(ann, 1000));
    await small.pass(100);
    ann.connection.cut();
    await small.pass(30_000);
    ann.connection.mend();
    expect(await during(5000, call)).toMatchObject({ kind: "ran", receipt: "by ann" });
  });

  it("waits for its approvers, and they approve exactly the arguments that they saw", async () => {
    const { small, join, during, done, action } = world();
    const [ann, eve] = [join("ann"), join("eve")];
    const ask = (timeoutMs: number) =>
      ann.gates.once("release", { version: 43 }, action(ann, 1), {
        approvers: ["eve", "fay"],
        needed: 1,
        timeoutMs,
      });
    const late = await during(
      2000,
      ask(1000).catch((error: unknown) => error),
    );
    expect(late).toMatchObject({
      code: "TIMEOUT",
      outcome: "notDone",
      message: /1 more to approve, of eve, fay/,
    });
    const call = ask(10_000);
    await small.pass(100);
    await expect(during(100, eve.gates.approve("release", { version: 44 }))).rejects.toMatchObject({
      code: "BAD_OPTION",
    });
    expect(done).toEqual([]);
    expect(await during(100, eve.gates.approve("release", { version: 43 }))).toBe(true);
    expect(await during(100, call)).toMatchObject({ kind: "ran" });
  });

  it("is listed, and can be forgotten", async () => {
    const { join, during, action } = world();
    const ann = join("ann");
    await during(100, ann.gates.once("refund:17", {}, action(ann, 1)));
    const [gate] = await during(100, ann.gates.list());
    assert(gate !== undefined, "there is one");
    expect(gate).toMatchObject({ name: "refund:17", kind: "ran", by: "ann", receipt: "by ann" });
    expect(await during(100, ann.gates.forget("refund:17"))).toBe(true);
    expect(await during(100, ann.gates.list())).toEqual([]);
  });
});

describe("a request for approval", () => {
  const asking = { approvers: ["eve"], whenAsked: "return" } as const;

  it("S44: is not approved for another run, nor refused for other arguments", async () => {
    const { join, during, action } = world();
    const [ann, eve] = [join("ann"), join("eve")];
    const ask = async () => (await during(50, ann.gates.once("refund", 5, action(ann, 1), asking))).kind;
    await ask();
    await expect(during(50, eve.gates.approve("refund", 5, { runs: 1 }))).rejects.toThrow("another run");
    expect(await during(50, eve.gates.refuse("refund", "too much", { args: 6 }))).toBe(false);
    expect(await ask()).toBe("asked");
    expect(await during(50, eve.gates.refuse("refund", "too much", { args: 5 }))).toBe(true);
    expect(await ask()).toBe("refused");
  });

  it("is yielded by a watch if it still waits, whether it came before or after the watch", async () => {
    const { join, during, action } = world();
    const [ann, eve] = [join("ann"), join("eve")];
    const ask = async (name: string) => during(50, ann.gates.once(name, 5, action(ann, 1), asking));
    await ask("approved");
    await ask("before");
    await during(50, eve.gates.approve("approved", 5));
    const watch = eve.gates.watch()[Symbol.asyncIterator]();
    expect(await during(100, watch.next())).toMatchObject({ value: { name: "before", args: 5, by: "ann" } });
    await ask("after");
    expect(await during(100, watch.next())).toMatchObject({ value: { name: "after", missing: ["eve"] } });

    // Two wait now, but an aborted watch tells no more.
    const end = new AbortController();
    const aborted = eve.gates.watch({ signal: end.signal })[Symbol.asyncIterator]();
    expect(await during(100, aborted.next())).toMatchObject({ done: false });
    end.abort();
    expect(await during(100, aborted.next())).toMatchObject({ done: true });
  });

  it("is all that `whenAsked: return` does not wait for", async () => {
    const { join, during, action } = world();
    const calls = [join("ann"), join("bob")].map(async (asker) =>
      asker.gates.once("refund", 5, action(asker, 100), { whenAsked: "return" }),
    );
    expect(await during(300, Promise.all(calls))).toMatchObject([{ kind: "ran" }, { kind: "alreadyRan" }]);
  });
});

describe("a caller that is told that nothing was done leaves no doubt", () => {
  async function askedByAnn() {
    const { small, join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    await during(
      100,
      ann.gates.once("earlier", 1, () => 1),
    );
    const outcome = ann.gates.once("refund", 1, () => 1).catch((error: QuorateError) => error.outcome);
    ann.clock.tick();
    const results = async () => [
      await outcome,
      (
        await during(
          12_000,
          bob.gates.once("refund", 1, () => 1),
        )
      ).kind,
    ];
    return { small, ann, results };
  }

  it("if it closes", async () => {
    const { small, ann, results } = await askedByAnn();
    await small.during(100, ann.client.closeGracefully());
    expect(await results()).toEqual(["notDone", "ran"]);
  });

  it("if there is no leader for longer than its timeouts", async () => {
    const { small, ann, results } = await askedByAnn();
    ann.connection.cut();
    const refusing = vi.spyOn(ann.connection, "propose").mockImplementation((commands) => {
      for (const entry of commands)
        ann.connection.refused(entrySession(entry, 0), entrySequence(entry, 0), { kind: "notLeader" });
    });
    await small.pass(12_000);
    refusing.mockRestore();
    ann.connection.mend();
    await small.pass(100);
    expect(await results()).toEqual(["notDone", "ran"]);
  });
});

it("a watch ends if the cluster is replaced while its reader handles the requests that waited", async () => {
  const { small, join, during } = world();
  const { gates, connection } = join("ann");
  const asking = { approvers: ["eve"], whenAsked: "return" } as const;
  await during(
    100,
    gates.once("refund", 1, () => {}, asking),
  );
  const requests = gates.watch()[Symbol.asyncIterator]();
  await during(100, requests.next());
  connection.clusterChanged();
  const late = small.pass(100);
  await expect(Promise.race([requests.next(), late])).rejects.toMatchObject({ code: "COMPACTED" });
});

it("a watch just ends if its handle is closed while its reader handles the requests that waited", async () => {
  const { join, during } = world();
  const { gates, client } = join("ann");
  await during(
    100,
    gates.once("refund", 1, () => {}, { approvers: ["eve"], whenAsked: "return" }),
  );
  const requests = gates.watch()[Symbol.asyncIterator]();
  await during(100, requests.next());
  client.close();
  expect(await requests.next()).toMatchObject({ done: true });
});

it("NothingDone frees the gate after an outage of any length", async () => {
  const { small, join, during } = world();
  const ann = join("ann");
  const failing = ann.gates.once("refund", 1, () => {
    ann.connection.loseLeader();
    throw new NothingDone();
  });
  await expect(during(5500, failing)).rejects.toThrow(NothingDone);
  ann.connection.mend();
  await small.pass(100);
  expect(await during(100, ann.gates.get("refund"))).toBeUndefined();
});

it.each([false, true])(
  "NothingDone is confirmed only if nobody has settled the run: %s",
  async (isSettled) => {
    const { join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    const error = new NothingDone();
    const failing = ann.gates.once("refund", 1, async (_, { token }) => {
      ann.isStopped = true;
      await new Promise<void>((resolve) => bob.clock.after(12_000, resolve));
      if (isSettled) await bob.gates.resolve("refund", token, { ran: "by hand" });
      ann.isStopped = false;
      await new Promise<void>((resolve) => bob.clock.after(100, resolve));
      throw error;
    });
    await expect(during(13_000, failing)).rejects.toBe(error);
    expect((await during(100, bob.gates.get("refund")))?.kind).toBe(isSettled ? "ran" : undefined);
    expect(unconfirmed.has(error)).toBe(isSettled);
  },
);

it("a client that closes just as it is let through a gate runs the action or withdraws", async () => {
  for (let ticks = 0; ticks < 10; ticks += 1) {
    const { join, during } = world();
    const [ann, bob] = [join("ann"), join("bob")];
    const closeSoon = async (): Promise<void> => {
      await ann.gates.forget("other");
      for (let tick = 0; tick < ticks; tick += 1) await Promise.resolve();
      await ann.client.closeGracefully();
    };
    await during(200, Promise.allSettled([closeSoon(), ann.gates.once("refund", 1, () => 1)]));
    expect((await during(150, bob.gates.get("refund")))?.kind, `${ticks} ticks`).not.toBe("running");
    ann.clock.advance(6000);
    expect(ann.clock.timers, `${ticks} ticks`).toBe(0);
  }
});

it("a dead run is shown as in doubt, although the group's clock is far ahead of ours", async () => {
  const { small, join, during, action } = world();
  const ann = join("ann");
  small.setClockForward(Date.now());
  void ann.gates.once("refund:17", {}, action(ann, 1000), { ttlMs: 300 });
  await small.pass(100);
  ann.isStopped = true;
  await small.pass(400);
  expect(await during(100, join("bob").gates.list())).toMatchObject([{ kind: "inDoubt" }]);
});

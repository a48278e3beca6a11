/** Goal: people and programs come to one outcome. Method: real handles and state in simulated time. */
import { describe, expect, it, vi } from "vitest";
import { motionParts, TableMachine } from "../../state/index.ts";
import { motionFace, type MotionFace, type ChoiceMotion } from "./motion-face.ts";
import { clockTickMs } from "../keep-alive.ts";
import { SmallWorld, type Participant } from "../test-world.ts";

const motion: ChoiceMotion = {
  question: "Merge 17?",
  choices: ["merge", "reject", "later"],
  voters: ["ann", "bob", "cyd"],
};

interface Voter extends Participant {
  readonly motions: MotionFace;
}

function world() {
  const small = new SmallWorld({ motions: new TableMachine(motionParts) });
  const join = (name: string): Voter => {
    const participant = small.join(name);
    return Object.assign(participant, { motions: motionFace(participant.client, "motions") });
  };
  return { small, join, during: small.during.bind(small) };
}

describe("a motion", () => {
  it("resolves all `outcome` calls as soon as it is decided", async () => {
    const { join, during } = world();
    const voters = ["ann", "bob", "cyd"].map(join);
    const [ann, bob, cyd] = voters as [Voter, Voter, Voter];
    expect(await during(100, ann.motions.open("merge:17", motion))).toEqual({ kind: "open" });
    const outcomes = Promise.all(voters.map((voter) => voter.motions.outcome("merge:17")));
    await during(100, ann.motions.cast("merge:17", { choice: "merge" }, { reason: "it works" }));
    expect(await during(100, cyd.motions.list({ mine: true }))).toHaveLength(1);
    await during(100, bob.motions.cast("merge:17", { choice: "merge" }));
    for (const outcome of await during(100, outcomes)) expect(outcome).toMatchObject({ choice: "merge" });
    expect(await during(100, cyd.motions.list({ mine: true }))).toEqual([]);
    const { ballots } = (await during(100, cyd.motions.get("merge:17")))!;
    expect(ballots?.[0]).toEqual({ voter: "ann", ballot: { choice: "merge" }, reason: "it works" });
  });

  it("counts a ballot whose reason is empty", async () => {
    const { join, during } = world();
    const { motions } = join("ann");
    await during(100, motions.open("merge:17", motion));
    const answer = await during(100, motions.cast("merge:17", { choice: "reject" }, { reason: "" }));
    expect(answer).toEqual({ kind: "counted" });
  });

  it("closes at its deadline, even if nobody votes", async () => {
    const { join, during } = world();
    const ann = join("ann");
    await during(100, ann.motions.open("merge:17", { ...motion, closesInMs: 5000 }));
    const outcome = await during(8000, ann.motions.outcome("merge:17"));
    expect(outcome).toMatchObject({ kind: "undecided", why: "quorum", missing: ["ann", "bob", "cyd"] });
  });

  it("is shown as closed after its deadline, although the group's clock is far ahead of ours", async () => {
    const { small, join, during } = world();
    const { motions } = join("ann");
    small.setClockForward(Date.now());
    await during(100, motions.open("merge:17", { ...motion, closesInMs: 1000 }));
    expect(await during(2000, motions.list({ mine: true }))).toHaveLength(1);
    expect(await during(100, motions.get("merge:17"))).toMatchObject({ outcome: { kind: "undecided" } });
  });

  it("does not give a waiting caller the outcome of another question under its name", async () => {
    const { join, during } = world();
    const [ann, bob] = [join("ann").motions, join("bob").motions];
    const alone = { ...motion, voters: ["ann"] };
    await during(100, ann.open("merge", alone));
    const waited = bob.outcome("merge").catch((error: unknown) => error);
    await during(100, bob.get("merge"));
    const steps = [
      ann.cast("merge", { choice: "reject" }),
      ann.forget("merge"),
      ann.open("merge", { ...alone, question: "Merge 18?" }),
      ann.cast("merge", { choice: "merge" }),
    ];
    await during(100, Promise.all(steps));
    expect(await during(100, waited)).toMatchObject({ code: "BAD_OPTION", message: /was forgotten/ });
  });

  it("is not changed by an aborted wait for its outcome", async () => {
    const { join, during } = world();
    const [ann, ending] = [join("ann"), new AbortController()];
    await during(100, ann.motions.open("merge:17", motion));
    const outcome = ann.motions.outcome("merge:17", { signal: ending.signal });
    ann.clock.tick();
    ending.abort();
    await expect(outcome).rejects.toMatchObject({ code: "ABORTED", outcome: "notDone" });
  });

  it("tells all callers of a client at once that its deadline has passed", async () => {
    const { small, join, during } = world();
    const { motions } = join("ann");
    await during(100, motions.open("merge:17", { ...motion, closesInMs: 3000 }));
    const ends = [1, 2, 3].map(async () => motions.outcome("merge:17").then(() => small.nowMs));
    const times = await during(8000, Promise.all(ends));
    expect(Math.max(...times) - Math.min(...times)).toBeLessThan(100);
  });

  it("is read rarely by a caller that waits, and without its ballots", async () => {
    const { small, join, during } = world();
    const { motions } = join("ann");
    await during(100, motions.open("merge:17", { ...motion, closesInMs: 19_000, sealed: false }));
    await during(100, motions.cast("merge:17", { choice: "merge" }));
    using apply = vi.spyOn(TableMachine.prototype, "apply");
    const startedMs = small.nowMs;
    const endedMs = await during(
      20_000,
      motions.outcome("merge:17").then(() => small.nowMs),
    );
    expect(endedMs - startedMs).toBeLessThan(19_100);
    const looks = apply.mock.results.filter(({ value }) => value !== null);
    expect(looks.map(({ value }) => "ballots" in value)).toEqual([false, false, false]);
    // The ticks between them.
    expect(apply.mock.calls.length).toBeGreaterThanOrEqual(19_000 / clockTickMs);
  });

  it("shuffles the choices for each voter, the same way each time", async () => {
    const { join, during } = world();
    const names = Array.from({ length: 12 }, (_, at) => `voter ${at}`);
    const voters = names.map(join);
    await during(100, voters[0]!.motions.open("merge:17", { ...motion, voters: names }));
    const seen = async (): Promise<string[]> =>
      Promise.all(voters.map(async (voter) => String((await voter.motions.get("merge:17"))?.choices)));
    const orders = await during(100, seen());
    expect(new Set(orders).size).toBeGreaterThan(2);
    expect(await during(100, seen())).toEqual(orders);
  });

  it("is streamed as it opens, gets ballots and closes", async () => {
    const { small, join, during } = world();
    const ann = join("ann");
    const missing: (readonly string[])[] = [];
    const reading = (async () => {
      for await (const state of ann.motions.watch()) {
        missing.push(state.missing);
        if (state.outcome !== undefined) return;
      }
    })();
    await small.pass(100);
    await during(100, ann.motions.open("merge:17", { ...motion, voters: { ann: 2, bob: 1 } }));
    await during(100, ann.motions.cast("merge:17", { choice: "later" }));
    await during(1000, reading);
    expect(missing).toEqual([["ann", "bob"], ["bob"]]);
  });

  it("is read once for all ballots that a stream is behind", async () => {
    const { join, during } = world();
    const ann = join("ann");
    for (const name of ["merge:17", "merge:18"]) await during(100, ann.motions.open(name, motion));
    await during(100, ann.motions.cast("merge:17", { choice: "later" }));
    const states = ann.motions.watch({ from: 1 })[Symbol.asyncIterator]();
    for (const name of ["merge:18", "merge:17"])
      expect((await during(100, states.next())).value).toMatchObject({ name });
    await during(100, states.return!());
  });

  it("is streamed from the call of `watch`, until the reader leaves a pending `next`", async () => {
    const { small, join, during } = world();
    const ann = join("ann");
    const reached: number[] = [];
    const states = ann.motions.watch({ onProgress: (from) => reached.push(from) })[Symbol.asyncIterator]();
    await during(100, ann.motions.open("merge:17", motion));
    expect((await during(100, states.next())).value).toMatchObject({ name: "merge:17" });
    expect(reached).toHaveLength(1);
    const pending = states.next();
    await small.pass(100);
    await during(100, states.return!());
    expect((await pending).done).toBe(true);
  });

  it("that was not streamed before the handle closed does not count as progress", async () => {
    const { join, during } = world();
    const ann = join("ann");
    for (const name of ["merge:17", "merge:18"]) await during(100, ann.motions.open(name, motion));
    const reached: number[] = [];
    const read = async (): Promise<void> => {
      for await (const _ of ann.motions.watch({ from: 1, onProgress: (from) => reached.push(from) }))
        ann.client.close();
    };
    await during(1000, read());
    expect(reached).toEqual([]);
  });

  it("is streamed until the watch's signal aborts, which ends the loop without an error", async () => {
    const { join, during } = world();
    const ann = join("ann");
    for (const name of ["merge:17", "merge:18"]) await during(100, ann.motions.open(name, motion));
    const ending = new AbortController();
    const names: string[] = [];
    const read = async (): Promise<void> => {
      for await (const { name } of ann.motions.watch({ from: 1, signal: ending.signal })) {
        names.push(name);
        ending.abort();
      }
    };
    await during(100, read());
    expect(names).toEqual(["merge:17"]);
  });

  it.each([
    [{ choices: ["merge"] }, "a vote needs at least two choices"],
    [{ rule: "loudest" }, "rule is none of majority, unanimity"],
    [{ rule: { atLeast: [0.66, 1] } }, "atLeast takes a share like [2, 3]"],
    [{ voters: [] }, "a vote needs at least one voter"],
    [{ voters: "ann" }, "voters is not a list"],
    [{ voters: { ann: 0.5 } }, "the weight of ann has to be a whole number"],
    [{ quorum: 9 }, "the quorum has to be a whole number from 1 to 3"],
    [{ closesInMs: 0 }, "closesInMs is not a whole number"],
    [{ sealed: "true" }, 'sealed is "true"'],
    [{ signed: 1 }, "signed is 1"],
    [{ votres: ["ann"] }, "There is no option"],
  ])("is refused with %j", async (changes, message) => {
    const { join } = world();
    const opened = join("ann").motions.open("merge:17", { ...motion, ...changes } as ChoiceMotion);
    await expect(opened).rejects.toThrow(message);
  });
});

import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { decisionStates, progressStates, type DecisionState, type ProgressState } from "../core/decision.ts";
import { QuorateError, type ErrorOutcome } from "../core/errors.ts";
import { LogDecision } from "./decision.ts";

interface Controlled {
  readonly decision: LogDecision<string>;
  /** An agent reports a state. */
  readonly see: (state: ProgressState) => void;
  readonly decide: (value: string) => void;
  readonly fail: (error: unknown) => void;
}

function controlled(): Controlled {
  const hooks: Partial<Omit<Controlled, "decision">> = {};
  const decision = new LogDecision("id-1", (see) => {
    Object.assign(hooks, { see });
    return new Promise<string>((decide, fail) => Object.assign(hooks, { decide, fail }));
  });
  const { see, decide, fail } = hooks;
  if (see === undefined || decide === undefined || fail === undefined)
    throw new Error("it is proposed at once");
  return { decision, see, decide, fail };
}

async function collect(states: AsyncIterable<DecisionState>): Promise<DecisionState[]> {
  const seen: DecisionState[] = [];
  for await (const state of states) seen.push(state);
  return seen;
}

function error(code: "TIMEOUT" | "OVERLOADED", outcome: ErrorOutcome): QuorateError {
  return new QuorateError(code, "It failed.", { outcome, hint: "" });
}

const whole: DecisionState[] = ["pending", "proposed", "commit", "decided"];

describe("the states of a decision", () => {
  test("are reported as soon as they are observed", async () => {
    const { decision, see, decide } = controlled();
    const states = decision.states();
    expect(await states.next()).toEqual({ done: false, value: "pending" });
    for (const state of progressStates) {
      const next = states.next();
      see(state);
      expect(await next).toEqual({ done: false, value: state });
      expect(decision.state).toBe(state);
    }
    const last = states.next();
    decide("v");
    expect(await last).toEqual({ done: false, value: "decided" });
    expect(await states.next()).toEqual({ done: true, value: undefined });
    expect(decision.state).toBe("decided");
    expect(await decision.result()).toBe("v");
  });

  test("that were not observed are left out: the answer alone shows that it is decided", async () => {
    const { decision, see, decide } = controlled();
    see("prepare");
    decide("v");
    expect(await collect(decision.states())).toEqual(["pending", "prepare", "decided"]);
    const unseen = controlled();
    unseen.decide("v");
    expect(await collect(unseen.decision.states())).toEqual(["pending", "decided"]);
  });

  test("never go back and never repeat, whatever retries and other agents report", async () => {
    await fc.assert(
      fc.property(fc.array(fc.constantFrom(...progressStates), { maxLength: 12 }), async (reported) => {
        const { decision, see, decide } = controlled();
        const early = collect(decision.states());
        for (const state of reported) see(state);
        decide("v");
        const seen = await early;
        const ranks = seen.map((state) => decisionStates.indexOf(state));
        expect(ranks).toEqual([...new Set(ranks)].toSorted((a, b) => a - b));
        expect(seen.at(-1)).toBe("decided");
        for (const state of seen.slice(1, -1)) expect(reported).toContain(state);
      }),
      { numRuns: 200 },
    );
  });

  test("are the same for several readers; a late one gets the earlier states first", async () => {
    const { decision, see, decide } = controlled();
    const early = [collect(decision.states()), collect(decision.states())];
    see("proposed");
    await Promise.resolve();
    const late = decision.states();
    expect((await late.next()).value).toBe("pending");
    expect((await late.next()).value).toBe("proposed");
    const next = late.next();
    see("commit");
    expect((await next).value).toBe("commit");
    decide("v");
    expect(await Promise.all(early)).toEqual([whole, whole]);
    expect(await collect(late)).toEqual(["decided"]);
    expect(await collect(decision.states())).toEqual(whole);
  });

  test("begin again in a second loop", async () => {
    const { decision, decide } = controlled();
    const states = decision.states();
    decide("v");
    expect(await collect(states)).toEqual(["pending", "decided"]);
    expect(await collect(states)).toEqual(["pending", "decided"]);
  });

  test("end with the answer: later reports are ignored", async () => {
    const { decision, see, decide, fail } = controlled();
    decide("v");
    await decision.result();
    see("commit");
    expect(await collect(decision.states())).toEqual(["pending", "decided"]);
    fail(new Error("too late"));
    const lost = controlled();
    lost.see("prepare");
    lost.fail(error("TIMEOUT", "unknown"));
    await expect(collect(lost.decision.states())).rejects.toMatchObject({ code: "TIMEOUT" });
    lost.see("commit");
    expect(lost.decision.state).toBe("prepare");
  });

  test("end with `rejected` after a notDone error, whatever states came before", async () => {
    const { decision, see, fail } = controlled();
    for (const state of progressStates) see(state);
    fail(error("OVERLOADED", "notDone"));
    expect(await collect(decision.states())).toEqual(["pending", ...progressStates, "rejected"]);
  });

  test("end with `rejected` if the proposal was certainly not decided", async () => {
    const { decision, fail } = controlled();
    const states = collect(decision.states());
    fail(error("OVERLOADED", "notDone"));
    expect(await states).toEqual(["pending", "rejected"]);
    expect(decision.state).toBe("rejected");
    await expect(decision.result()).rejects.toMatchObject({ code: "OVERLOADED" });
  });

  test("end with the error if the outcome is unknown", async () => {
    const { decision, fail } = controlled();
    const states = collect(decision.states());
    fail(error("TIMEOUT", "unknown"));
    await expect(states).rejects.toMatchObject({ code: "TIMEOUT", outcome: "unknown" });
    expect(decision.state).toBe("pending");
    await expect(collect(decision.states())).rejects.toMatchObject({ code: "TIMEOUT" });
  });

  test("cause no unhandled rejection if nothing reads the decision", async () => {
    const unhandled: unknown[] = [];
    const note = (reason: unknown): void => void unhandled.push(reason);
    process.on("unhandledRejection", note);
    const { fail } = controlled();
    fail(error("TIMEOUT", "unknown"));
    await new Promise((resolve) => setImmediate(resolve));
    process.off("unhandledRejection", note);
    expect(unhandled).toEqual([]);
  });
});

/**
 * Goal: an action behind a gate runs at most once, whichever process dies and whenever. Method: kills processes at each step between the
 * grant and the receipt; a file records what they really did.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../src/index.ts";
import { Child } from "../support/child.ts";
import { ProcessCluster } from "../support/process-cluster.ts";
import { temporaryFolder } from "../support/runtime.ts";

async function world() {
  const folder = temporaryFolder();
  const cluster = await new ProcessCluster().start();
  const agents = cluster.members.map(({ address }) => address);
  const host = await connect({ agents, name: "next" });
  onTestFinished(async () => host.close());
  const file = (gate: string): string => join(folder, gate);
  /** The name of the process behind each run of the action. */
  const done = (gate: string): string[] => {
    return existsSync(file(gate)) ? readFileSync(file(gate), "utf8").trim().split("\n") : [];
  };
  const start = async (name: string, gate: string, dying = ""): Promise<Child> => {
    const child = new Child("./run-gate.ts", name, JSON.stringify(agents), gate, file(gate), dying);
    await child.line();
    return child;
  };
  return { gates: host.group().state.gates, done, start };
}

/** The moment at which a process dies, and the allowed answers for the next caller. */
const steps = {
  asked: ["ran", "inDoubt"],
  "let through": ["inDoubt"],
  done: ["inDoubt"],
  "receipt sent": ["inDoubt", "alreadyRan"],
  "receipt kept": ["alreadyRan"],
} as const;

test("S21, S23: whenever a process dies, the action is not repeated until the doubt is settled", async () => {
  const { gates, done, start } = await world();
  const dies = async ([step, answers]: [string, readonly string[]]): Promise<void> => {
    const first = await start("first", step, step);
    const isGone = new Promise((resolve) => {
      first.process.once("exit", (_, signal) => resolve(signal));
    });
    first.say("go");
    expect(await isGone).toBe("SIGKILL");
    const before = done(step);
    const ask = async () => {
      const run = (): void => void before.push("next");
      return gates.once(step, "args", run, { timeoutMs: 20_000 });
    };
    const answer = await ask();
    expect(answers).toContain(answer.kind);
    const isDone = before.length > 0;
    const isResolved =
      answer.kind === "inDoubt" &&
      (await gates.resolve(step, answer.token, isDone ? { ran: "seen" } : "notRun"));
    expect(isResolved).toBe(answer.kind === "inDoubt");
    expect((await ask()).kind).toBe(isDone ? "alreadyRan" : "ran");
    expect((await ask()).kind).toBe("alreadyRan");
    expect(before).toHaveLength(1);
  };
  await Promise.all(Object.entries(steps).map(dies));
}, 60_000);

test("S21: of twelve processes that request it at once, one runs it, and all get the result", async () => {
  const { done, start } = await world();
  const names = Array.from({ length: 12 }, (_, at) => `asker_${at}`);
  const askers = await Promise.all(names.map(async (name) => start(name, "refund")));
  for (const asker of askers) asker.say("go");
  const told = await Promise.all(askers.map(async (asker) => asker.line()));
  expect(told.toSorted()).toEqual([...names.slice(1).map(() => "alreadyRan"), "ran"]);
  expect(done("refund")).toEqual([names[told.indexOf("ran")]]);
}, 60_000);

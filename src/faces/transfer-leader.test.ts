/** Goal: a transfer that runs out of time says whether it may still happen. Method: a gateway with fixed answers, in simulated time. */
import { expect, test } from "vitest";
import { agentId } from "../core/ids.ts";
import { deniedError } from "../net/gateway.ts";
import { SmallWorld } from "./test-world.ts";
import { transferLeadership } from "./transfer-leader.ts";

const busy = { kind: "busy", because: "transfer" };
const notReady = { kind: "notReady", agents: ["b"] };
const denied = deniedError("No.");

test.each([
  ["busy with another client's order", busy, busy, { code: "BUSY", outcome: "notDone" }],
  ["without its successor", { kind: "accepted" }, notReady, { code: "NOT_READY", outcome: "unknown" }],
  [
    "busy after an order whose answer was lost",
    { kind: "lost" },
    busy,
    { code: "TIMEOUT", outcome: "unknown" },
  ],
  ["since the order is denied", { kind: "lost", denied }, busy, { code: "DENIED", outcome: "notDone" }],
  ["since no successor is ready", notReady, notReady, { code: "NOT_READY", outcome: "notDone" }],
  ["busy with our own order", { kind: "accepted" }, busy, { code: "TIMEOUT", outcome: "unknown" }],
])("the leader stays %s", async (_, first, later, error) => {
  const world = new SmallWorld({});
  const { client, connection } = world.join("ann");
  const answers = [first];
  type Done = (result: object) => void;
  const reply = (done: Done, result: object): (() => void) => {
    world.after(1, () => done(result));
    return () => {};
  };
  Object.assign(connection, {
    refreshStatus: (done: Done) => reply(done, { kind: "status", status: { leader: "a" } }),
    order: (_order: object, done: Done) => reply(done, answers.shift() ?? later),
  });
  const transfer = transferLeadership(client, agentId("b"), { timeoutMs: 500, signal: undefined });
  await expect(world.during(600, transfer)).rejects.toMatchObject(error);
});

/** Goal: all writes have the same default timeout. Method: real handles in simulated time, and a group that is slow to answer. */
import { expect, it, vi } from "vitest";
import { LogHandle } from "./log-face.ts";
import type { Call } from "./options.ts";
import { standardState, type BuiltInState } from "./state-kinds.ts";
import { settle } from "./test-clock.ts";
import { SmallWorld } from "./test-world.ts";

const about = { subject: { name: "build", sha256: "0".repeat(64) }, says: "clean" };
const writes: Record<string, (log: LogHandle<BuiltInState>, call?: Call) => Promise<unknown>> = {
  put: async ({ state }, call) => state.map.put("k", 1, call),
  enqueue: async ({ state }, call) => state.queues.enqueue("mail", 1, call),
  approve: async ({ state }, call) => state.gates.approve("refund", 1, call),
  refuse: async ({ state }, call) => state.gates.refuse("refund", "no", call),
  cast: async ({ state }, call) => state.motions.cast("merge", { choice: "yes" }, call),
  affirm: async ({ state }, call) => state.statements.affirm(about, call),
  grant: async ({ access }, call) => access.grant("ci", "read", call),
};

it.each(Object.entries(writes))(
  "only without timeoutMs, %s waits while earlier writes are answered",
  async (_, write) => {
    const small = new SmallWorld({});
    const { client, clock, connection } = small.join("ann");
    const log = new LogHandle<BuiltInState>({
      client,
      name: "small",
      mechanism: "raft",
      kinds: standardState,
      isMember: false,
    });
    await small.during(50, log.propose("opens the session"));
    const earlier = log.propose("earlier");
    await small.pass(1);
    vi.spyOn(connection, "propose").mockImplementation(() => {});
    const failed: string[] = [];
    write(log).catch(() => failed.push("default"));
    write(log, { timeoutMs: 5000 }).catch(() => failed.push("given"));
    const deadlineMs = clock.nowMs() + 5000;
    await small.during(50, earlier);
    clock.advance(deadlineMs + 1 - clock.nowMs());
    await settle();
    expect(failed).toEqual(["given"]);
  },
);

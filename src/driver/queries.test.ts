/** Queries to the state: local ones, and linearizable ones that wait for the core. */
import { describe, expect, it, vi } from "vitest";
import { emptyBytes } from "../core/bytes.ts";
import type { Ticket } from "../core/ids.ts";
import type { AppliedState, QueryAnswer } from "./hosted.ts";
import { Queries } from "./queries.ts";
import { peer, World } from "./test-world.ts";
import type { Clock } from "./world.ts";

describe("queries", () => {
  const ask = (world: World, at: "linearizable" | "local", answers: QueryAnswer[]) =>
    world.group.query(Uint8Array.of(42), at, (answer) => answers.push(answer));

  it("D10: a local one is answered in the next turn, from the applied state", () => {
    const world = new World().host();
    world.settle();
    const answers: QueryAnswer[] = [];
    ask(world, "local", answers);
    expect(answers).toEqual([]);
    world.turn();
    expect(answers).toEqual([{ kind: "reply", bytes: Uint8Array.of(42, 0) }]);
  });

  it("D10: one ticket covers all queries of a turn; they are answered once the core confirms it, not before", () => {
    const world = new World().host();
    world.settle();
    world.core.onRead = () => ({ kind: "ticket", ticket: 5 as Ticket });
    const answers: QueryAnswer[] = [];
    ask(world, "linearizable", answers);
    ask(world, "linearizable", answers);
    world.turn();
    ask(world, "linearizable", answers);
    world.turn();
    expect(world.core.heard).toEqual(["read", "read"]);
    expect(answers).toEqual([]);
    world.core.onReceive = (_, out) => out.events.push({ kind: "readable", ticket: 5 as Ticket });
    world.say("confirmed");
    world.turn();
    expect(answers).toHaveLength(3);
  });

  it("D10: large replies take several turns; a later query does not wait for them, and closing refuses the rest", () => {
    const world = new World().host();
    world.settle();
    vi.spyOn(world.state, "query").mockReturnValue(new Uint8Array(300_000));
    const [answers, later]: [QueryAnswer[], QueryAnswer[]] = [[], []];
    for (let count = 0; count < 10; count++) ask(world, "local", answers);
    world.turn();
    world.turn();
    expect(answers).toHaveLength(4);
    ask(world, "local", later);
    world.turn();
    expect([answers.length, later.length]).toEqual([6, 1]);
    world.group.close();
    world.settle();
    expect(answers.filter(({ kind }) => kind === "refused")).toHaveLength(4);
  });

  it("D10: cancelled ones cost the state nothing, and later ones don't wait for them", () => {
    const world = new World().host();
    world.settle();
    const query = vi.spyOn(world.state, "query").mockReturnValue(new Uint8Array(300_000));
    const answers: QueryAnswer[] = [];
    const cancels = Array.from({ length: 100 }, () => ask(world, "local", answers));
    world.turn();
    for (const cancel of cancels.slice(0, -1)) cancel?.();
    world.turn();
    expect([query.mock.calls.length, answers.length]).toEqual([3, 3]);
    ask(world, "linearizable", answers)?.();
    world.group.close();
    world.settle();
    expect(answers).toHaveLength(3);
  });

  it("D10: slow queries take several turns, so that heartbeats go on", () => {
    const world = new World().host();
    world.settle();
    vi.spyOn(world.state, "query").mockImplementation(() => {
      world.time += 1000;
      return emptyBytes;
    });
    const answers: QueryAnswer[] = [];
    for (let count = 0; count < 30; count++) ask(world, "local", answers);
    const counts = [1, 2, 3, 4].map(() => {
      world.turn();
      return answers.length;
    });
    expect(counts).toEqual([8, 16, 24, 30]);
  });

  it("any number of queries can join a ticket", () => {
    const queries = new Queries({} as AppliedState, {} as Clock);
    let refused = 0;
    const done = (): void => void (refused += 1);
    for (const count of [1, 300_000]) {
      for (let left = count; left > 0; left--) queries.add(emptyBytes, "linearizable", done);
      queries.ticketed(5 as Ticket);
    }
    queries.refuseAll({ kind: "notLeader" });
    expect(refused).toBe(300_001);
  });

  it("pitfall 11: D19: a read gives the core the current time, not that of the turn's start", () => {
    const world = new World().host();
    world.settle();
    ask(world, "linearizable", []);
    world.core.onReceive = () => {
      world.time += 500;
    };
    world.say("something that takes long");
    world.turn();
    expect(world.core.readAt).toBe(world.time);
  });

  it("D10: a core may confirm the ticket within the call", () => {
    const world = new World().host();
    world.settle();
    world.core.onRead = (out) => {
      out.events.push({ kind: "readable", ticket: 1 as Ticket });
      return { kind: "ticket", ticket: 1 as Ticket };
    };
    const answers: QueryAnswer[] = [];
    ask(world, "linearizable", answers);
    world.turn();
    expect(answers).toHaveLength(1);
  });

  it("D10: refusals reach the caller: at once, later, or because the group closes", () => {
    const world = new World().host();
    world.settle();
    const answers: QueryAnswer[] = [];
    ask(world, "linearizable", answers);
    world.turn();
    expect(answers).toEqual([{ kind: "refused", refusal: { kind: "notLeader" } }]);
    world.core.onRead = () => ({ kind: "ticket", ticket: 2 as Ticket });
    ask(world, "linearizable", answers);
    world.turn();
    world.core.onReceive = (_, out) =>
      out.events.push({
        kind: "readRefused",
        ticket: 2 as Ticket,
        refusal: { kind: "notLeader", leader: peer },
      });
    world.say("stepped down");
    world.turn();
    expect(answers[1]).toEqual({ kind: "refused", refusal: { kind: "notLeader", leader: peer } });
    ask(world, "linearizable", answers);
    ask(world, "local", answers);
    world.group.close();
    ask(world, "local", answers);
    expect(answers).toHaveLength(2);
    world.settle();
    expect(answers.slice(2)).toEqual(
      Array.from({ length: 3 }, () => ({ kind: "refused", refusal: { kind: "closed" } })),
    );
  });
});

/** How commands reach a core, and how callers hear of refused ones. */
import { describe, expect, it } from "vitest";
import { entryHeaderBytes, entrySequence } from "../core/entry.ts";
import { logIndex, term } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { command, runOf, self, World } from "./test-world.ts";

describe("proposals", () => {
  it("D7: all waiting commands are proposed in one call, in order", () => {
    const world = new World().host();
    world.settle();
    const sequences: number[] = [];
    world.core.onPropose = (commands) => {
      for (const each of commands) sequences.push(entrySequence(each, 0));
      return { kind: "accepted", count: commands.length };
    };
    for (let sequence = 1; sequence <= 10; sequence++)
      world.group.propose([command(sequence)], { onlyAsLeader: false });
    world.turn();
    expect(world.core.heard).toEqual(["propose 10"]);
    expect(sequences).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
  });

  it("D7: a turn takes a limited number of commands, in order, and the next turns take the rest", () => {
    const world = new World().host();
    world.settle();
    const turnMax = limits.commandsPerTurnMax;
    const sequences: number[] = [];
    world.core.onPropose = (commands) => {
      sequences.push(...commands.map((bytes) => entrySequence(bytes, 0)));
      return { kind: "accepted", count: commands.length };
    };
    const all = Array.from({ length: 2 * turnMax + 1 }, (_, at) => at + 1);
    world.group.propose(
      all.map((sequence) => command(sequence)),
      { onlyAsLeader: false },
    );
    world.turn();
    expect(world.core.heard).toEqual([`propose ${turnMax}`]);
    world.settle();
    expect(world.core.heard).toEqual([`propose ${turnMax}`, `propose ${turnMax}`, "propose 1"]);
    expect(sequences).toEqual(all);
  });

  it("D7: more bytes than a batch may have are proposed in several calls, and end the turn", () => {
    const world = new World().host();
    world.settle();
    const half = limits.batchBytesMax / 2;
    world.group.propose([command(1, 10), command(2, half), command(3, half), command(4, 10)], {
      onlyAsLeader: false,
    });
    world.turn();
    expect(world.core.heard).toEqual(["propose 2", "propose 1"]);
    world.turn();
    expect(world.core.heard).toEqual(["propose 2", "propose 1", "propose 1"]);
  });

  it("pitfall 29: D59: a leader holds large commands back until earlier ones are applied", () => {
    const world = new World().host();
    const hear = (onReceive: typeof world.core.onReceive): void => {
      world.core.onReceive = onReceive;
      world.told.length = 0;
      world.say("news");
      world.settle();
    };
    hear((_, out) => out.events.push({ kind: "role", role: "leader", term: term(1), leader: self }));
    const status = world.core.status();
    let last = 0;
    world.core.status = () => ({ ...status, last: logIndex(last) });
    world.core.onPropose = ({ length: count }) => {
      last += count;
      return { kind: "accepted", count };
    };
    const large = command(1, limits.entryBytesMax - entryHeaderBytes);
    for (let count = 0; count < 33; count++) world.group.propose([large], { onlyAsLeader: false });
    world.group.propose([command(1)], { onlyAsLeader: false });
    world.settle();
    const refusals = (): string[] => world.told.filter((line) => line.startsWith("refused"));
    expect([last, refusals()]).toEqual([4, ["refused 7/1 overloaded"]]);
    hear((_, out) => out.commits.push({ run: runOf(1, 2), digestAfter: false }));
    expect(last).toBe(6);
    hear((_, out) => out.events.push({ kind: "role", role: "follower", term: term(2) }));
    expect([last, refusals()]).toEqual([6, Array.from({ length: 27 }, () => "refused 7/1 notLeader")]);
    world.group.propose([command(1)], { onlyAsLeader: false });
    world.settle();
    expect(last, "later commands are forwarded again").toBe(7);
  });

  it("D8: a refused batch is refused command by command; an accepted part is not", () => {
    const world = new World().host();
    world.settle();
    let room = 2;
    world.core.onPropose = (commands) => {
      if (room === 0) return { kind: "overloaded", inFlight: 2, inFlightMax: 2 };
      const count = Math.min(room, commands.length);
      room -= count;
      return { kind: "accepted", count };
    };
    world.group.propose([command(1), command(2), command(3), command(4)], { onlyAsLeader: false });
    world.turn();
    expect(world.told).toEqual(["refused 7/3 overloaded", "refused 7/4 overloaded"]);
  });

  it("D8: a follower refuses commands for the leader only, and forwards the rest", () => {
    const world = new World().host();
    world.settle();
    world.group.propose([command(1)], { onlyAsLeader: true });
    world.group.propose([command(2)], { onlyAsLeader: false });
    world.turn();
    expect(world.told).toEqual(["refused 7/1 notLeader"]);
    expect(world.core.heard).toEqual(["propose 1"]);
  });

  it("D8: a leader with a full disk proposes nothing; a follower still forwards", () => {
    const world = new World().host();
    world.settle();
    world.journal.diskFull = true;
    world.group.propose([command(1)], { onlyAsLeader: false });
    world.turn();
    expect(world.told).toEqual([]);
    expect(world.core.heard).toEqual(["propose 1"]);
    world.core.onReceive = (_, out) =>
      out.events.push({ kind: "role", role: "leader", term: term(1), leader: self });
    world.say("elected");
    world.turn();
    world.told.length = 0;
    world.core.heard.length = 0;
    world.group.propose([command(2)], { onlyAsLeader: false });
    world.turn();
    expect(world.told).toEqual(["refused 7/2 diskFull"]);
    expect(world.core.heard).toEqual([]);
  });

  it("a core hears that the disk is full, so that it can avoid leading", () => {
    const world = new World().host();
    const rooms: string[] = [];
    Object.assign(world.core, { noteDisk: (room: string) => rooms.push(room) });
    for (const isFull of [true, false]) {
      world.journal.diskFull = isFull;
      world.say("a heartbeat");
      world.settle();
      expect(rooms.at(-1)).toBe(isFull ? "full" : "free");
    }
  });

  it("the refusal of a forwarded command is passed on", () => {
    const world = new World().host();
    world.settle();
    world.core.onReceive = (_, out) =>
      out.events.push({
        kind: "refused",
        commands: [
          { session: 7, sequence: 9 },
          { session: 8, sequence: 1 },
        ],
        refusal: { kind: "overloaded", inFlight: 1, inFlightMax: 1 },
      });
    world.say("forwardRefused");
    world.turn();
    expect(world.told).toEqual(["refused 7/9 overloaded", "refused 8/1 overloaded"]);
  });
});

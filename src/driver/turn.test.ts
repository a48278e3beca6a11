/** What one turn does, and in which order. */
import { describe, expect, it } from "vitest";
import { emptyBytes } from "../core/bytes.ts";
import { agentId, groupName, never, term, type Micros, type Ticket } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { membersOf } from "../core/members.ts";
import { command, hello, main, peer, promise, runOf, self, World } from "./test-world.ts";

describe("a turn", () => {
  it("pitfall 19: D1: inputs never run inside the call that brings them; one turn takes all that wait, in order", () => {
    const world = new World().host();
    world.settle();
    world.say("one");
    world.say("two");
    world.driver.linkChanged(peer, false);
    expect(world.core.heard).toEqual([]);
    expect(world.soon).toHaveLength(1);
    world.turn();
    expect(world.core.heard).toEqual(["receive one", "receive two", "link b down"]);
    expect(world.soon).toHaveLength(0);
  });

  it("D2: the effects of all inputs of a turn go to the disk at once, then to the peers; only then are commits applied", () => {
    const world = new World().host();
    world.settle();
    const handedOver: string[] = [];
    const note = (to: string, count: number): void =>
      void handedOver.push(`${count} to the ${to}, ${world.state.log.length} applied`);
    world.journal.flushed = () => note("disk", world.journal.records.length);
    world.flushed = () => note("peers", world.sent.length);
    world.core.onReceive = (text, out) => {
      out.records.push({ text });
      out.sends.push(hello(text));
      out.commits.push({ run: runOf(Number(text), Number(text)), digestAfter: false });
    };
    world.core.onApplied = (through, out) => out.sends.push(hello(`applied ${through}`));
    for (const text of ["1", "2", "3"]) world.say(text);
    world.turn();
    expect(handedOver).toEqual([
      "3 to the disk, 0 applied",
      "3 to the peers, 0 applied",
      "3 to the disk, 3 applied",
      "6 to the peers, 3 applied",
    ]);
  });

  it("D2: messages for newly durable records and requests of users don't wait for commits either", () => {
    const world = new World().host();
    world.settle();
    world.core.onReceive = (text, out) => {
      out.records.push({ text });
      out.sendsOnceDurable.push(promise("kept"));
    };
    world.say("an entry");
    world.settle();
    world.core.onDurable = (_, out) => out.commits.push({ run: runOf(1, 1), digestAfter: false });
    world.core.heard.length = 0;
    world.synced();
    world.group.campaign();
    world.group.propose([command(1)], { onlyAsLeader: false });
    world.group.query(Uint8Array.of(1), "linearizable", () => {});
    const handedOver: string[][] = [];
    world.flushed = () => handedOver.push([...world.sent, ...world.core.heard]);
    world.turn();
    const first = ["b: kept", "durable 1", "campaign", "propose 1", "read"];
    expect(handedOver).toEqual([first, [...first, "applied 1"]]);
  });

  it("D1: takes inputs up to its limit, and the rest in the next turn", () => {
    const world = new World().host();
    world.settle();
    for (let count = 0; count < limits.inputsPerTurnMax + 2; count++) world.say("x");
    world.turn();
    expect(world.core.heard).toHaveLength(limits.inputsPerTurnMax);
    world.turn();
    expect(world.core.heard).toHaveLength(limits.inputsPerTurnMax + 2);
  });

  it("R102: the queued messages of a replaced agent are dropped, and no others", () => {
    const world = new World().host();
    world.settle();
    world.say("one");
    world.driver.receive(agentId("replaced"), main, { kind: "hello", text: "late" });
    world.say("two");
    world.driver.dropInputsOf(agentId("replaced"));
    world.turn();
    expect(world.core.heard).toEqual(["receive one", "receive two"]);
  });

  it("D1: a proposal reaches the core in the next turn, not inside the call", () => {
    const world = new World().host();
    world.settle();
    world.core.onReceive = (_, out) =>
      out.events.push({ kind: "role", role: "leader", term: term(1), leader: self });
    world.say("elected");
    world.turn();
    world.group.propose([command(1)], { onlyAsLeader: true });
    expect(world.core.heard).toEqual(["receive elected"]);
    world.turn();
    expect(world.core.heard).toEqual(["receive elected", "propose 1"]);
  });

  it("tells the observer of new members and of a new role", () => {
    const world = new World().host();
    world.settle();
    world.core.onReceive = (_, out) => {
      out.events.push({ kind: "members", members: membersOf([self, peer]) });
      out.events.push({ kind: "role", role: "follower", term: term(1), leader: peer });
    };
    world.say("joined");
    world.turn();
    expect(world.told).toEqual(["members a b", "status follower b"]);
  });

  it("drops a message for a group that is not hosted here", () => {
    const world = new World().host();
    world.settle();
    world.driver.receive(peer, groupName("other"), { kind: "hello", text: "?" });
    expect(world.soon).toHaveLength(0);
  });
});

describe("many groups with slow state machines", () => {
  /** Each entry and each query takes 20 ms, and notes the number of its group. */
  function slowGroups() {
    const world = new World();
    const served: number[] = [];
    const groups = [0, 1, 2].map((number) => {
      const step = (): Uint8Array => {
        world.time += 20_000;
        served.push(number);
        return emptyBytes;
      };
      const state = Object.assign(new World().state, { apply: step, query: step });
      const group = world.driver.host({ ...world.hosting, name: groupName(`g${number}`), state });
      const say = (): void => world.driver.receive(peer, groupName(`g${number}`), { kind: "hello" });
      return { group, core: world.core, say };
    });
    world.settle();
    const servedInTurn = (): number[] => {
      world.turn();
      return served.splice(0);
    };
    return { world, groups, servedInTurn };
  }

  it("D61: take turns to apply, even if the first one is always busy", () => {
    const { groups, servedInTurn } = slowGroups();
    for (const { core, say } of groups) {
      core.onReceive = (_, out) => out.commits.push({ run: runOf(1, 2), digestAfter: false });
      say();
    }
    expect(Array.from({ length: 7 }, servedInTurn)).toEqual([[0], [1], [2], [0], [1], [2], []]);
  });

  it("D61: don't all answer their confirmed queries in one turn", () => {
    const { world, groups, servedInTurn } = slowGroups();
    const ticket = 5 as Ticket;
    for (const { group, core } of groups) {
      core.onRead = () => ({ kind: "ticket", ticket });
      core.onReceive = (_, out) => out.events.push({ kind: "readable", ticket });
      group.query(emptyBytes, "linearizable", () => {});
    }
    world.settle();
    for (const { say } of groups) say();
    expect(Array.from({ length: 3 }, servedInTurn)).toEqual([[0, 1], [2], []]);
  });

  it("D61: a group that waits for its turn is still woken at its deadline", () => {
    const { world, groups, servedInTurn } = slowGroups();
    const [busy, , waiting] = groups;
    waiting!.core.deadline = never;
    waiting!.say();
    world.settle();
    busy!.core.onReceive = (_, out) => out.commits.push({ run: runOf(1, 1), digestAfter: false });
    waiting!.core.onReceive = () => void (waiting!.core.deadline = (world.time + 1) as Micros);
    for (const { say } of groups) say();
    expect(servedInTurn()).toEqual([0]);
    waiting!.core.heard.length = 0;
    world.turn();
    expect(waiting!.core.heard).toEqual(["wake 20000"]);
  });
});

/** Orders to the leader (membership changes and transfers): each reaches the core once, and its caller gets the result. */
import { describe, expect, it } from "vitest";
import type { PeerStatus } from "../core/boundary.ts";
import { agentId, logIndex, type AgentId, type Micros } from "../core/ids.ts";
import { membersOf } from "../core/members.ts";
import type { WireVersion } from "../core/wire-version.ts";
import type { Order, OrderResult } from "./orders.ts";
import { command, World } from "./test-world.ts";

const add: Order = { kind: "members", change: { steps: [{ kind: "voter", id: agentId("d") }] } };
const handOver: Order = { kind: "transfer", to: agentId("b") };

function given(world: World, ...orders: Order[]): OrderResult[] {
  const results: OrderResult[] = [];
  for (const order of orders) world.group.order(order, (result) => results.push(result));
  return results;
}

describe("orders", () => {
  it("D17: reach the core in order, before waiting proposals, and never inside the call", () => {
    const world = new World().host();
    world.settle();
    world.group.propose([command(1, 1)], { onlyAsLeader: false });
    const results = given(world, add, handOver);
    expect(results).toEqual([]);
    expect(world.core.heard).toEqual([]);
    world.settle();
    expect(world.core.heard).toEqual(["voter d", "transfer to b", "propose 1"]);
    expect(results).toEqual([{ kind: "notLeader" }, { kind: "notLeader" }]);
    world.settle();
    expect(results).toHaveLength(2);
  });

  it("D17: return their result after the core's effects were carried out", () => {
    const world = new World().host();
    world.settle();
    world.core.onOrder = (out) => {
      out.records.push({ text: "members" });
      return { kind: "accepted" };
    };
    let recordsThen = -1;
    world.group.order(add, ({ kind }) => {
      recordsThen = kind === "accepted" ? world.journal.records.length : -2;
    });
    world.settle();
    expect(recordsThen).toBe(1);
  });

  it("D17: are refused as closed if the group is closed before or after", () => {
    const world = new World().host();
    world.settle();
    const results = given(world, add);
    world.group.close();
    const late = given(world, handOver);
    expect([...results, ...late]).toEqual([]);
    world.settle();
    expect([...results, ...late]).toEqual([{ kind: "closed" }, { kind: "closed" }]);
    expect(world.core.heard).toEqual([]);
  });
});

describe("orders that a member's wire version does not support", () => {
  const [a, b, c, d] = ["a", "b", "c", "d"].map((name) => agentId(name)) as [
    AgentId,
    AgentId,
    AgentId,
    AgentId,
  ];
  const toAnybody: Order = { kind: "transfer", to: undefined };

  /** A leader of a, b and c, where c has more of the log. */
  function leading(...versions: [AgentId, WireVersion][]): World {
    const world = new World().host();
    world.settle();
    world.core.onOrder = () => ({ kind: "accepted" });
    const peer = (id: AgentId, matched: number): PeerStatus => {
      return { id, matched: logIndex(matched), mode: "replicate", heardAt: 0 as Micros };
    };
    world.core.reported = { role: "leader", members: membersOf([a, b, c]), peers: [peer(b, 3), peer(c, 7)] };
    for (const [id, version] of versions) world.versions.set(id, version);
    return world;
  }

  it("D18: members don't change while a member, or a new one, uses an earlier version", () => {
    for (const tooOld of [b, d]) {
      const world = leading([b, 2], [c, 2], [d, 2], [tooOld, 1]);
      const results = given(world, add);
      world.settle();
      expect(results).toEqual([{ kind: "notReady", agents: [tooOld] }]);
      expect(world.core.heard).toEqual([]);
    }
  });

  it("D18: a member with an unknown version does not prevent the change", () => {
    const world = leading([b, 2]);
    const results = given(world, add);
    world.settle();
    expect(results).toEqual([{ kind: "accepted" }]);
    expect(world.core.heard).toEqual(["voter d"]);
  });

  it("D18: leadership is transferred only to a member with the new version, and to the best of these", () => {
    const world = leading([b, 2], [c, 1]);
    const results = given(world, { kind: "transfer", to: c }, toAnybody, { kind: "transfer", to: b });
    world.settle();
    expect(results).toEqual([{ kind: "notReady", agents: [c] }, { kind: "accepted" }, { kind: "accepted" }]);
    expect(world.core.heard).toEqual(["transfer to b", "transfer to b"]);
  });

  it("D18: a learner is not chosen, however much of the log it has", () => {
    const world = leading([b, 1], [c, 2]);
    world.core.reported = { ...world.core.reported, members: membersOf([a, b], [c]) };
    const results = given(world, toAnybody);
    world.settle();
    expect(results).toEqual([{ kind: "notReady", agents: [b] }]);
  });

  it("D18: once the log has set the rules, a new member must know such entries", () => {
    const world = leading([d, 2]);
    Object.assign(world.state, { rules: { inForce: { number: 2, kinds: new Map() } } });
    const results = given(world, add);
    world.settle();
    expect(results).toEqual([{ kind: "notReady", agents: [d] }]);
  });

  it("D18: without such a member there is no transfer", () => {
    const world = leading([b, 1], [c, 1]);
    const results = given(world, toAnybody);
    world.settle();
    expect(results).toEqual([{ kind: "notReady", agents: [b, c] }]);
  });

  it("D18: if all members have the newest version, the core chooses", () => {
    const world = leading([b, 2], [c, 2]);
    given(world, toAnybody);
    world.settle();
    expect(world.core.heard).toEqual(["transfer to anybody"]);
  });

  it("D18: a member that is not leader answers `notLeader`", () => {
    const world = leading([b, 1]);
    world.core.reported = {};
    world.core.onOrder = () => ({ kind: "notLeader" });
    const results = given(world, add);
    world.settle();
    expect(results).toEqual([{ kind: "notLeader" }]);
  });
});

/** Goal: each message reaches every serf agent once, and dies out. Method: agents that pass on what they should. */
import { describe, expect, test } from "vitest";
import { agentId, type Address } from "../../core/ids.ts";
import { encodeText } from "../../core/text.ts";
import type { Note } from "../../gossip/messages.ts";
import { bodyOf } from "./memberlist.ts";
import { encodeSerf, type Query, type UserEvent } from "./serf.ts";
import { SerfBroadcasts } from "./serf-broadcasts.ts";

/** Delivers messages until none is left. */
class Fleet {
  readonly agents = ["a", "b", "c", "d"].map((name) => new SerfBroadcasts(agentId(name), { name }));
  readonly heard: string[] = [];
  told = 0;

  spread(from: SerfBroadcasts, note: Note): void {
    const waiting = [{ from, note }];
    for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) {
      for (const agent of this.agents) {
        if (agent === next.from) continue;
        this.told += 1;
        const { forward, message } = agent.hear(next.note.bytes);
        if (forward !== undefined) waiting.push({ from: agent, note: forward });
        if (message !== undefined && "name" in message)
          this.heard.push(`${agent.tags["name"]} ${message.name}`);
      }
    }
  }
}

const payload = encodeText("v42");
const leave = (time: number, name: string) => encodeSerf({ kind: "leave", time, member: agentId(name) });

function aQuery(talk: SerfBroadcasts, filters: Query["filters"] = []): Note {
  const asker = "127.0.0.1:7946" as Address;
  return talk.query({ id: 1, asker, filters, wantsReceipt: false, timeoutMs: 100, name: "load", payload })
    .note;
}

describe("in a fleet", () => {
  test("an event reaches each other agent once, and dies out", () => {
    const fleet = new Fleet();
    const [first] = fleet.agents;
    fleet.spread(first!, first!.event("deploy", payload)!);
    expect(fleet.heard.toSorted()).toEqual(["b deploy", "c deploy", "d deploy"]);
    expect(fleet.told, "each passes it on once").toBe(4 * 3);
  });

  test("the same event can be sent again", () => {
    const fleet = new Fleet();
    const [first] = fleet.agents;
    for (let time = 1; time <= 3; time++) fleet.spread(first!, first!.event("deploy", payload)!);
    expect(fleet.heard).toHaveLength(3 * 3);
  });

  test("a query reaches only agents that pass its filters, though all pass it on", () => {
    const fleet = new Fleet();
    const [first] = fleet.agents;
    fleet.spread(first!, aQuery(first!, [{ by: "tag", tag: "name", expression: "^[cd]$" }]));
    expect(fleet.heard.toSorted()).toEqual(["c load", "d load"]);
    expect(fleet.told).toBe(4 * 3);
  });
});

describe("one agent", () => {
  const talk = () => new SerfBroadcasts(agentId("me"), { role: "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa!" });

  test("contradicts a claim that it has left, unless it is leaving", () => {
    const me = talk();
    const answer = me.hear(leave(7, "me")).forward;
    expect(answer?.bytes).toEqual(encodeSerf({ kind: "join", time: 8, member: agentId("me") }));
    me.announce("leave");
    expect(me.hear(leave(20, "me")).forward).toBeUndefined();
  });

  test("outdates the leave of its earlier life that a peer's state shows, once", () => {
    const me = talk();
    const state = (time: number) => bodyOf(2, { StatusLTimes: { me: time, b: 50 } });
    me.announce("join");
    expect(me.refute(state(1))).toBeUndefined();
    // Serf repeats that leave with the time 8.
    expect(me.refute(state(7))?.bytes).toEqual(encodeSerf({ kind: "join", time: 9, member: agentId("me") }));
    expect(me.refute(state(9))).toBeUndefined();
    me.announce("leave");
    expect(me.refute(state(20))).toBeUndefined();
  });

  test("passes on only the latest claim that a member joined or left", () => {
    const me = talk();
    expect(me.hear(leave(7, "b")).forward).toBeDefined();
    expect(me.hasLeft(agentId("b"))).toBe(true);
    expect(me.hear(leave(7, "b")).forward).toBeUndefined();
    expect(me.hear(leave(6, "b")).forward).toBeUndefined();
    me.hear(encodeSerf({ kind: "join", time: 8, member: agentId("b") }));
    expect(me.hasLeft(agentId("b"))).toBe(false);
  });

  test("treats messages that are too old to remember as seen", () => {
    const me = talk();
    const event = (time: number): UserEvent => ({ kind: "event", time, name: "deploy", payload });
    expect(me.hear(encodeSerf(event(1000))).message).toBeDefined();
    expect(me.hear(encodeSerf(event(900))).message, "late, but not too late").toBeDefined();
    expect(me.hear(encodeSerf(event(400))).message, "too old to remember").toBeUndefined();
  });

  test("tells a new agent the past events, once", () => {
    const [me, other] = [talk(), talk()];
    me.event("deploy", payload);
    me.event("restart", payload);
    expect(other.merge(me.state()).map(({ name }) => name)).toEqual(["deploy", "restart"]);
    expect(other.merge(me.state())).toEqual([]);
    // Its next event has a later time: otherwise other agents would ignore it.
    expect(me.hear(other.event("next", payload)!.bytes).message).toMatchObject({ time: 3 });
  });

  test("keeps past events intact if the program reuses their bytes", () => {
    const [me, other, bytes] = [talk(), talk(), Buffer.from("v42")];
    other.hear(me.event("deploy", bytes)!.bytes);
    bytes.fill(0);
    expect(other.merge(me.state())).toEqual([]);
  });

  test("refuses an event that is too long to spread", () => {
    const [me, other] = [talk(), talk()];
    expect(me.event("deploy", new Uint8Array(1300))).toBeUndefined();
    expect(other.merge(me.state())).toEqual([]);
  });

  test("matches an absent tag as empty, even if objects inherit its name", () => {
    const other = new SerfBroadcasts(agentId("other"), {});
    const passes = (expression: string): boolean =>
      talk().hear(aQuery(other, [{ by: "tag", tag: "constructor", expression }]).bytes).message !== undefined;
    expect([passes("."), passes("^$")]).toEqual([false, true]);
  });

  test("takes escaped punctuation as Go does", () => {
    const other = new SerfBroadcasts(agentId("other"), {});
    const passes = (expression: string): boolean =>
      talk().hear(aQuery(other, [{ by: "tag", tag: "role", expression }]).bytes).message !== undefined;
    expect([String.raw`a\!$`, String.raw`^\w+[\-\!]`, String.raw`a\.`].map(passes)).toEqual([
      true,
      true,
      false,
    ]);
  });

  test("stops regular expressions that take forever", () => {
    const me = talk();
    const other = new SerfBroadcasts(agentId("other"), {});
    for (const expression of ["^(a+)+$", `${".?".repeat(60)}#`, "(", "[^"]) {
      expect(me.hear(aQuery(other, [{ by: "tag", tag: "role", expression }]).bytes).message).toBeUndefined();
    }
    expect(
      me.hear(aQuery(other, [{ by: "tag", tag: "role", expression: "(?i)^(A+)?!$" }]).bytes).message,
    ).toBeDefined();
  });
});

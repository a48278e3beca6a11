/** Promises are sent only once their records are durable; other messages are sent at once. */
import { describe, expect, it } from "vitest";
import { recordNumber } from "../core/ids.ts";
import { hello, main, peer, promise, World } from "./test-world.ts";

describe("promises", () => {
  it("D3: are sent only once every record pushed before them is durable, in order; messages are sent at once", () => {
    const world = new World().host();
    world.settle();
    world.core.onReceive = (text, out) => {
      out.records.push({ text });
      out.sendsOnceDurable.push(promise(`promise ${text}`));
      out.sends.push(hello(`message ${text}`));
    };
    world.say("1");
    world.say("2");
    world.turn();
    expect(world.sent).toEqual(["b: message 1", "b: message 2"]);
    world.journal.callbacks.onDurable(main, recordNumber(1));
    world.turn();
    expect(world.sent.slice(2)).toEqual(["b: promise 1"]);
    world.journal.callbacks.onDurable(main, recordNumber(2));
    world.turn();
    expect(world.sent.slice(3)).toEqual(["b: promise 2"]);
  });

  it("D3: a closed group is hosted again only once its last records are durable", () => {
    const world = new World().host();
    world.settle();
    world.core.onReceive = (text, out) => out.records.push({ text });
    world.say("1");
    world.say("2");
    world.turn();
    world.group.close();
    world.journal.callbacks.onDurable(main, recordNumber(1));
    expect(() => world.host()).toThrow("not on disk yet");
    world.journal.callbacks.onDurable(main, recordNumber(2));
    expect(() => world.host()).not.toThrow();
  });

  it("that answer a link change leave without waiting for another input", () => {
    const world = new World().host();
    world.settle();
    world.core.onLinkChanged = (out) => out.sendsOnceDurable.push(promise("again"));
    world.driver.linkChanged(peer, true);
    world.turn();
    expect(world.sent).toEqual(["b: again"]);
  });

  it("D3: without a record of their own still wait for those in flight", () => {
    const world = new World().host();
    world.settle();
    world.core.onReceive = (text, out) => {
      if (text === "record") out.records.push({ text });
      out.sendsOnceDurable.push(promise(text));
    };
    world.say("record");
    world.say("repeated");
    world.turn();
    expect(world.sent).toEqual([]);
    world.journal.callbacks.onDurable(main, recordNumber(1));
    world.turn();
    expect(world.sent).toEqual(["b: record", "b: repeated"]);
  });

  it("D3: are sent at once if no record is in flight", () => {
    const world = new World().host();
    world.settle();
    world.core.onReceive = (text, out) => out.sendsOnceDurable.push(promise(text));
    world.say("no");
    world.turn();
    expect(world.sent).toEqual(["b: no"]);
  });

  it("D4: are sent before the core hears what is durable, and it hears that once", () => {
    const world = new World().host();
    world.settle();
    world.core.onReceive = (text, out) => {
      out.records.push({ text });
      out.sendsOnceDurable.push(promise(text));
    };
    world.say("1");
    world.turn();
    world.core.onDurable = (_, out) => out.sends.push(hello("heard"));
    const { callbacks } = world.journal;
    callbacks.onDurable(main, recordNumber(1));
    expect(world.core.heard).toEqual(["receive 1"]);
    world.turn();
    world.turn();
    expect(world.core.heard).toEqual(["receive 1", "durable 1"]);
    expect(world.sent).toEqual(["b: 1", "b: heard"]);
  });

  it("D3: do not wait for recovered records, which are durable", () => {
    const world = new World({
      prepare: (journal) => {
        journal.records.push(new TextEncoder().encode("old"));
      },
    }).host();
    expect(world.core.recovered).toEqual(["old"]);
    world.settle();
    world.core.onReceive = (text, out) => out.sendsOnceDurable.push(promise(text));
    world.say("kept");
    world.turn();
    expect(world.sent).toEqual(["b: kept"]);
  });
});

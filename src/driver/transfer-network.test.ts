/**
 * Goal: whatever happens to messages, links and agents, a snapshot arrives in the end and equals the sender's, and neither
 * side keeps more files than allowed. Method: two agents whose messages are randomly delivered, repeated, reordered and
 * lost, while both restart and the sender takes more snapshots.
 */
import { deepEqual, ok } from "node:assert/strict";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { agentId, type Micros } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { Prng } from "../core/prng.ts";
import { World, WorldDisk } from "./test-world.ts";
import type { TransferMessage } from "./transfer-messages.ts";

const sender = agentId("sender");
const receiver = agentId("receiver");

interface Letter {
  readonly to: "sender" | "receiver";
  readonly message: TransferMessage;
}

class Pair {
  readonly #disks = { sender: new WorldDisk(), receiver: new WorldDisk() };
  readonly #prng: Prng;
  sender: World;
  receiver: World;
  letters: Letter[] = [];
  time = 0;
  taken = 0;

  constructor(seed: number) {
    this.#prng = new Prng(seed);
    this.sender = this.#start("sender");
    this.receiver = this.#start("receiver");
    this.take();
  }

  #start(who: "sender" | "receiver", before?: World): World {
    const self = who === "sender" ? sender : receiver;
    const options = { self, snapshots: this.#disks[who], snapshotLogBytes: 1e9 };
    const world = new World({ ...options, base: before?.core.base });
    world.time = this.time;
    world.host();
    world.core.deadline = 1e15 as Micros;
    world.settle();
    return world;
  }

  restart(who: "sender" | "receiver"): void {
    this[who] = this.#start(who, this[who]);
    this.#gather();
  }

  /** The sender applies more entries and takes another snapshot. */
  take(): void {
    this.taken += 10;
    this.sender.apply(this.taken);
    this.sender.state.contents = Uint8Array.from({ length: 200 }, () => this.#prng.between(0, 255));
    this.sender.group.takeSnapshot(() => {});
    this.sender.settle();
    this.sender.sync();
    this.#gather();
  }

  /** The sender's core offers its newest snapshot, unless the receiver has it. */
  want(): void {
    if (this.receiver.group.applied >= this.taken) return;
    this.sender.transfer(receiver, this.taken);
    this.#gather();
  }

  deliver(at: number, how: "once" | "twice" | "never"): void {
    const letter = this.letters[at % this.letters.length];
    if (letter === undefined) return;
    if (how !== "twice") this.letters.splice(this.letters.indexOf(letter), 1);
    if (how === "never") return;
    const world = this[letter.to];
    world.hear(letter.message, letter.to === "sender" ? receiver : sender);
    this.#gather();
  }

  relink(): void {
    this.letters = [];
    this.sender.driver.linkChanged(receiver, true);
    this.receiver.driver.linkChanged(sender, true);
    this.sender.settle();
    this.receiver.settle();
    this.#gather();
  }

  pass(micros: number): void {
    this.time += micros;
    this.sender.advance(this.time);
    this.receiver.advance(this.time);
    this.#gather();
  }

  #gather(): void {
    if (this.receiver.journal.records.length > 0) this.receiver.sync();
    for (const message of this.sender.said()) this.letters.push({ to: "receiver", message });
    for (const message of this.receiver.said()) this.letters.push({ to: "sender", message });
    this.check();
  }

  check(): void {
    deepEqual([...this.sender.failures, ...this.receiver.failures], []);
    deepEqual(
      this.receiver.told.filter((word) => word.startsWith("failed")),
      [],
    );
    // The sender may have its base and the file in transfer, the receiver its base and the partial file.
    ok(this.sender.files().length <= 2, "the sender keeps at most two files");
    ok(this.receiver.files().length <= 2, "the receiver keeps at most two files");
    // Messages in flight are limited by the requests, which are repeated once a second.
    ok(this.letters.length < 400, "messages do not pile up");
  }
}

const step = fc.oneof(
  {
    weight: 20,
    arbitrary: fc.record({
      kind: fc.constant("deliver" as const),
      at: fc.nat(20),
      how: fc.constantFrom(
        "once" as const,
        "once" as const,
        "once" as const,
        "twice" as const,
        "never" as const,
      ),
    }),
  },
  { weight: 4, arbitrary: fc.record({ kind: fc.constant("pass" as const), millis: fc.nat(3000) }) },
  { weight: 3, arbitrary: fc.constant({ kind: "want" as const }) },
  { weight: 1, arbitrary: fc.constant({ kind: "take" as const }) },
  { weight: 1, arbitrary: fc.constant({ kind: "relink" as const }) },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant("restart" as const),
      who: fc.constantFrom("sender" as const, "receiver" as const),
    }),
  },
);

describe("a snapshot between two agents", () => {
  it("D35, D37: arrives in the end over any network, and equals the sender's", async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 120 }), fc.nat(), (steps, seed) => {
        const pair = new Pair(seed);
        for (const now of steps) {
          if (now.kind === "deliver") pair.deliver(now.at, now.how);
          else if (now.kind === "pass") pair.pass(now.millis * 1000);
          else if (now.kind === "restart") pair.restart(now.who);
          else pair[now.kind]();
        }
        // From now on there are no faults: it must arrive within the sender's timeout and a few rounds.
        const rounds = (2 * limits.transferSilenceMsMax) / limits.transferAnswerMsMax;
        for (let round = 0; round < rounds && pair.receiver.group.applied < pair.taken; round++) {
          pair.want();
          while (pair.letters.length > 0) pair.deliver(0, "once");
          pair.pass(limits.transferAnswerMsMax * 1000);
        }
        expect(pair.receiver.group.applied).toBe(pair.taken);
        expect(pair.receiver.state.contents).toEqual(pair.sender.state.contents);
      }),
      { numRuns: 40 },
    );
  });

  it("D35: continues where it was: if half of it has arrived, no piece is sent again", () => {
    for (const who of ["sender", "receiver"] as const) {
      const pair = new Pair(1);
      const arrived: number[] = [];
      const deliverNext = (): void => {
        const { message } = pair.letters[0]!;
        if (message.kind === "snapshotPiece") arrived.push(message.number);
        pair.deliver(0, "once");
      };
      pair.want();
      while (arrived.length < 10) deliverNext();
      pair.letters = [];
      pair.restart(who);
      pair.pass(limits.transferAnswerMsMax * 1000);
      pair.want();
      while (pair.letters.length > 0) deliverNext();
      expect(pair.receiver.group.applied).toBe(10);
      expect(Math.min(...arrived.slice(10)), `after a restart of the ${who}`).toBe(10);
    }
  });
});

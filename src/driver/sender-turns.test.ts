/** Goal: liars can't keep a member from getting a snapshot. Method: two of them speak before a correct peer, which sends a piece a second. */
import { expect, test } from "vitest";
import { agentId, logIndex, type Micros } from "../core/ids.ts";
import { SenderTurns } from "./sender-turns.ts";
import { peer, World } from "./test-world.ts";
import type { OfferedSnapshot, SnapshotOffer, TransferMessage } from "./transfer-messages.ts";

function started(): World {
  const world = new World({
    hashSnapshot: () => ({ add: () => {}, finish: () => new Uint8Array(32) }),
  }).host();
  world.core.deadline = 1e12 as Micros;
  world.settle();
  return world;
}

const offer = (snapshot: OfferedSnapshot): TransferMessage => ({ kind: "snapshotOffer", snapshot });
const gone = ({ index, contents }: OfferedSnapshot): TransferMessage => ({
  kind: "snapshotGone",
  index,
  contents,
});

test.each(["stall", "abort"])("D60: a snapshot arrives although liars %s its transfer", (how) => {
  const [sender, receiver] = [started(), started()];
  sender.apply(10);
  sender.state.contents = new Uint8Array(92);
  sender.group.takeSnapshot(() => {});
  sender.settle();
  sender.transfer(peer, 10);
  const { snapshot } = sender.said()[0] as SnapshotOffer;
  const fake = { ...snapshot, contents: 1 };
  const lies =
    how === "stall" ? [gone(fake), offer(fake)] : [offer(snapshot), gone(snapshot), offer(fake), gone(fake)];
  const pieces: TransferMessage[] = [];
  for (let second = 1; second < 300 && receiver.core.base === undefined; second++) {
    receiver.advance(second * 1e6);
    for (const liar of ["x", "y"]) for (const lie of lies) receiver.hear(lie, agentId(liar));
    for (const message of [offer(snapshot), ...pieces.splice(0, 1)]) receiver.hear(message);
    for (const { to, message } of receiver.transfers.splice(0)) if (to === peer) sender.hear(message);
    pieces.push(...sender.said());
  }
  expect([receiver.core.base?.index, receiver.failures]).toEqual([10, []]);
});

/** Who has the turn in each second, if the peers offer in this order. */
function turnsOf(
  turns: SenderTurns,
  from: number,
  seconds: number,
  base: number,
  transfer: "active" | "none",
): string {
  return Array.from({ length: seconds }, (_, second) => {
    const now = ((from + second) * 1e6) as Micros;
    return ["x", "y", "z"].filter((id) => turns.admits(agentId(id), now, logIndex(base), transfer)).at(-1);
  }).join("");
}

test("D60: each peer gets a turn, turns double in each round, and start short again with a new base", () => {
  const turns = new SenderTurns();
  expect(turnsOf(turns, 0, 26, 1, "none")).toBe("xxyyzzxxxxyyyyzzzzxxxxxxxx");
  expect(turnsOf(turns, 26, 6, 2, "none")).toBe("xxyyzz");
});

test("D60: a turn lasts longer while its transfer is active", () => {
  expect(turnsOf(new SenderTurns(), 0, 33, 1, "active")).toBe(`${"x".repeat(32)}y`);
});

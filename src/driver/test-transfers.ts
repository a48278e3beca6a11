/** A sender with a snapshot, and short forms of what it says. */
import { assert } from "../core/assert.ts";
import { agentId, type Micros } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { peer, World } from "./test-world.ts";
import type {
  OfferedSnapshot,
  SnapshotOffer,
  SnapshotPieceMessage,
  TransferMessage,
} from "./transfer-messages.ts";

export const third = agentId("c");
export const answerMicros = limits.transferAnswerMsMax * 1000;
export const silenceMicros = limits.transferSilenceMsMax * 1000;

/** An agent whose base is a snapshot of ten entries, in ten pieces of ten bytes. */
export function sender(index = 10): World {
  const world = new World({ snapshotLogBytes: 1e9 }).host();
  world.core.deadline = 1e12 as Micros;
  world.settle();
  take(world, index);
  return world;
}

export function take(world: World, index: number): void {
  world.apply(index);
  world.state.contents = new Uint8Array(92).fill(index);
  world.group.takeSnapshot(() => {});
  world.settle();
  world.sync();
  assert(world.core.base?.index === index, "the snapshot is the base");
}

export function offerOf(world: World, index = 10): OfferedSnapshot {
  world.transfer(peer, index);
  const [offer] = world.said() as SnapshotOffer[];
  return offer!.snapshot;
}

export const ask = (offer: OfferedSnapshot, first: number, count: number): TransferMessage => ({
  kind: "snapshotAsk",
  index: offer.index,
  contents: offer.contents,
  first,
  count,
});

export function piecesOf(world: World, offer: OfferedSnapshot): SnapshotPieceMessage[] {
  const pieces: SnapshotPieceMessage[] = [];
  for (let first = 0; first < 10; first += 4) {
    world.hear(ask(offer, first, 4));
    pieces.push(...(world.said() as SnapshotPieceMessage[]));
  }
  return pieces;
}

export const short = (messages: readonly TransferMessage[]): string[] =>
  messages.map((message) => {
    switch (message.kind) {
      case "snapshotOffer":
        return `offer ${message.snapshot.index}`;
      case "snapshotAsk":
        return `ask ${message.index}: ${message.first} + ${message.count}`;
      case "snapshotPiece":
        return `piece ${message.index}: ${message.number}`;
      case "snapshotGone":
        return `gone ${message.index}`;
      case "snapshotEnded":
        return `${message.outcome} ${message.index}`;
    }
  });
export const sentWords = (world: World): string[] =>
  world.core.heard.filter((word) => word.startsWith("sent"));
export const arrivedWords = (world: World): string[] =>
  world.core.heard.filter((word) => word.startsWith("arrived"));

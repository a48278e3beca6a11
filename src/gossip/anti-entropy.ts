/**
 * Anti-entropy: two agents find the ledgers in which they differ, and send each other what is missing. It starts when an agent
 * joins, or a ping shows another hash of all versions. No step keeps any state: if a message is lost, the next ping starts over.
 */
import { limits, type Address, type Prng } from "../core/index.ts";
import { deltaBytes, encodeGossip } from "./codec.ts";
import type { Delta, Version } from "./ledger.ts";
import type { Compare, Deltas, Versions } from "./messages.ts";
import type { Values } from "./values.ts";
import { childrenOf, isLeaf } from "./version-tree.ts";
import type { Sender } from "./sender.ts";

export class AntiEntropy {
  readonly #values: Values;
  readonly #sender: Sender;
  readonly #random: Prng;

  constructor(values: Values, sender: Sender, random: Prng) {
    this.#values = values;
    this.#sender = sender;
    this.#random = random;
  }

  /** The peer may have another hash than we have. */
  begin(to: Address): void {
    this.#descend(to, [0]);
  }

  /** Descends below nodes whose hashes differ. For leaves, sends our versions. */
  compare(from: Address, { hashes }: Compare): void {
    const { tree } = this.#values.ledgers;
    const differing = hashes.filter(({ node, hash }) => tree.hashOf(node) !== hash).map(({ node }) => node);
    this.#descend(
      from,
      differing.filter((node) => !isLeaf(node)),
    );
    this.#tellVersions(from, differing.filter(isLeaf), "wantsAnswer");
  }

  /** Sends what the peer lacks, and asks for what we lack. */
  versions(from: Address, { leaves, versions, wantsAnswer }: Versions): void {
    const { ledgers } = this.#values;
    const theirs = new Map(versions.map((version) => [nameOf(version), version]));
    const own = leaves.filter(isLeaf).flatMap((leaf) => ledgers.inLeaf(leaf));
    const lacking: Delta[] = [];
    for (const ledger of own) {
      const there = theirs.get(nameOf(ledger));
      if ((there?.through ?? 0) < ledger.through || (there?.floor ?? 0) < ledger.floor) {
        lacking.push(ledger.since(there?.through ?? 0));
      }
    }
    this.give(from, lacking, "unasked");
    const isMissing = versions.some((version) => {
      const here = ledgers.get(version);
      return version.through > (here?.through ?? 0) || version.floor > (here?.floor ?? 0);
    });
    if (wantsAnswer && isMissing) this.#tellVersions(from, leaves, "answer");
  }

  /** Sends as many deltas as one message holds. They are shuffled, so that each gets its turn. */
  give(to: Address, lacking: readonly Delta[], why: "unasked" | "forReceipt"): void {
    const deltas: Delta[] = [];
    let byteLength = 0;
    for (const delta of this.#random.shuffled(lacking)) {
      const more = deltaBytes(delta);
      if (deltas.length > 0 && byteLength + more > limits.deltasBytesMax) break;
      deltas.push(delta);
      byteLength += more;
    }
    if (deltas.length === 0) return;
    const message: Deltas = { kind: "deltas", deltas, wantsReceipt: why === "forReceipt" };
    this.#sender.send(to, message, byteLength <= limits.newsBytesMax ? this.#sender.channelTo(to) : "stream");
  }

  #descend(to: Address, nodes: readonly number[]): void {
    const { tree } = this.#values.ledgers;
    const hashes = nodes.flatMap(childrenOf).map((node) => ({ node, hash: tree.hashOf(node) }));
    if (hashes.length === 0) return;
    this.#say(to, { kind: "compare", hashes });
  }

  #tellVersions(to: Address, leaves: readonly number[], why: "wantsAnswer" | "answer"): void {
    if (leaves.length === 0) return;
    const versions: Version[] = leaves
      .flatMap((leaf) => this.#values.ledgers.inLeaf(leaf))
      .map(({ writer, generation, through, floor }) => ({ writer, generation, through, floor }));
    this.#say(to, { kind: "versions", leaves, versions, wantsAnswer: why === "wantsAnswer" });
  }

  #say(to: Address, message: Compare | Versions): void {
    const isShort = encodeGossip(message).length <= limits.newsBytesMax;
    this.#sender.send(to, message, isShort ? this.#sender.channelTo(to) : "stream");
  }
}

function nameOf({ writer, generation }: Pick<Version, "writer" | "generation">): string {
  return `${writer} ${generation}`;
}

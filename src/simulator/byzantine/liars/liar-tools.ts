/** What a liar can use: its own key, all messages that the liars have received, and their common plan. */
import { unreachable } from "../../../core/assert.ts";
import type { AgentId, Sequence } from "../../../core/ids.ts";
import type { Prng } from "../../../core/prng.ts";
import { encodeNewView, encodeViewChange } from "../../../pbft/fields.ts";
import type { NewView, ReplicaIndex, Request, ViewChange } from "../../../pbft/messages.ts";
import { PbftState } from "../../../pbft/state.ts";

import { commandOf, type ByzantineGroup } from "../group.ts";
import type { GroupMessage } from "../member.ts";

const heardMax = 200;

/** All liars of a run cooperate, which is the worst case. */
export class Collusion {
  /** Messages that liars have received, with the newest last. */
  readonly heard: GroupMessage[] = [];
  /** Members that get other messages than the rest. */
  deceived: ReadonlySet<AgentId>;
  /** By digest of a batch: the digest of the batch that the deceived members get instead. */
  readonly variants: Map<string, Uint8Array> = new Map();

  constructor(deceived: readonly AgentId[]) {
    this.deceived = new Set(deceived);
  }

  hear(message: GroupMessage): void {
    this.heard.push(message);
    if (this.heard.length > heardMax) this.heard.shift();
  }

  /** The received messages of one kind. */
  of<Kind extends GroupMessage["kind"]>(kind: Kind): Extract<GroupMessage, { kind: Kind }>[] {
    return this.heard.filter(
      (message): message is Extract<GroupMessage, { kind: Kind }> => message.kind === kind,
    );
  }
}

export class LiarTools {
  readonly id: AgentId;
  readonly place: ReplicaIndex;
  readonly prng: Prng;
  readonly collusion: Collusion;
  /** Only knows the members, and signs for this liar. */
  readonly state: PbftState;
  readonly #group: ByzantineGroup;
  #nextLie = 1;

  constructor(group: ByzantineGroup, id: AgentId, collusion: Collusion) {
    this.#group = group;
    this.id = id;
    this.prng = group.prng.fork();
    this.collusion = collusion;
    this.state = new PbftState(group.optionsOf(id, this.prng));
    this.place = this.state.place;
  }

  get others(): readonly AgentId[] {
    return this.#group.names.filter((name) => name !== this.id);
  }

  /** The correct wall-clock time. */
  get wall(): number {
    return this.#group.wall;
  }

  /** Sends a message of its own, maybe later. */
  send(to: AgentId, message: GroupMessage, afterMicros = 0): void {
    this.#group.sendAsLiar(this.id, to, message, afterMicros);
  }

  /** A new command that only this liar requests. */
  invented(number: number = this.state.nextNumber): Request {
    const command = commandOf(`lie of ${this.id} ${this.#nextLie}`, this.#nextLie);
    this.#nextLie += 1;
    this.state.nextNumber = number + 1;
    return this.state.signRequest(number, command);
  }

  signedRequest(request: Request): Request {
    if (request.proposer !== this.place) return request;
    return this.state.signRequest(request.number, request.commands);
  }

  /** Signs the changed message again if it has the sender's signature. */
  signed(message: GroupMessage): GroupMessage {
    const { state } = this;
    if (message.kind === "request") return { ...message, request: this.signedRequest(message.request) };
    if (!("signature" in message)) return message;
    switch (message.kind) {
      case "prePrepare": {
        const { view, sequence, batch } = message;
        return {
          ...message,
          signature: state.sign("prePrepare", view, sequence, state.digests.ofBatch(batch)),
        };
      }
      case "prepare":
      case "commit": {
        const { kind, view, sequence, digest } = message;
        return { ...message, signature: state.sign(kind, view, sequence, digest) };
      }
      case "checkpoint":
      case "snapshot": {
        const { kind, sequence, digest } = message;
        return { ...message, signature: state.sign(kind, 0, sequence, digest) };
      }
      case "viewChange":
        return this.signedChange(message);
      case "newView":
        return this.signedNewView(message);
      default:
        return unreachable(message);
    }
  }

  signedChange(change: ViewChange): ViewChange {
    const digest = this.state.cryptography.hash([encodeViewChange(change)]);
    const signature = this.state.sign("viewChange", change.view, change.stable.sequence, digest);
    return { ...change, signature };
  }

  signedNewView(message: NewView): NewView {
    const digest = this.state.cryptography.hash([encodeNewView(message)]);
    const stable = Math.max(0, ...message.changes.map(({ change }) => change.stable.sequence)) as Sequence;
    return { ...message, signature: this.state.sign("newView", message.view, stable, digest) };
  }
}

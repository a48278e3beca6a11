/** Real members of a PBFT group take the steps of the model, `spec/pbft.qnt`. */
import { present, type Micros, type Now } from "../../../src/core/index.ts";
import type { ReplicaIndex, PreparedProof } from "../../../src/pbft/messages.ts";
import type {
  Choice,
  Decision,
  MemberStep,
  MemberView,
  Said,
  State,
} from "../../../tools/spec/pbft-traces.mjs";
import { TestMember, type AnyMessage as Message } from "../../../src/pbft/test-member.ts";
import { status } from "../../../src/pbft/test-messages.ts";
import { Dictionary, type Told, wall } from "./dictionary.ts";

/** The kinds of messages that bind their sender. The model leaves out all others. */
const promises: ReadonlySet<string> = new Set<Told["kind"]>([
  "prePrepare",
  "prepare",
  "commit",
  "checkpoint",
  "viewChange",
  "newView",
]);

type Choices = Readonly<Record<number, Choice>>;

/** The model has no clocks, and its messages may arrive at any time. So the wall clock stands still, and no batch gets too old. */
class TimelessMember extends TestMember {
  override get now(): Now {
    return { ...super.now, wall: wall as Micros };
  }
}

export class ModelledMembers {
  readonly #dictionary = new Dictionary();
  readonly #members = new Map<string, TestMember>();

  /** Takes a step. Returns the new messages that the member sends. */
  take({ id, step: { tag, value }, said }: MemberStep): readonly Said[] {
    const member = this.#members.get(id) ?? this.#begin(id);
    member.clearSent();
    member.timeMs = this.#dictionary.timeMs;
    if (tag === "Hear") member.receive(this.#dictionary.placeOf(value.from), this.#dictionary.write(value));
    else if (tag === "Learn") this.#learn(member, value);
    else if (tag === "Leave") leave(member);
    else if (member.records.length > 0) member.restart();
    else member.wake();
    member.settle();
    this.#answer(member);
    this.#supply(member, said.filter(({ word }) => word.tag === "PrePrepare").length);
    this.#dictionary.timeMs = member.timeMs;
    return this.#news(member).map((news) => this.#dictionary.read(member.place, news, this.#log(member)));
  }

  #begin(id: string): TestMember {
    const { words } = this.#dictionary;
    const limits = { checkpointSequences: 1, snapshotLogBytes: 2 ** 30 };
    const member = new TimelessMember({ messages: words, place: this.#dictionary.placeOf(id), limits });
    this.#members.set(id, member);
    return member;
  }

  #news(member: TestMember): readonly Told[] {
    const messages = new Set(member.sent.map(({ message }) => message));
    return [...messages].filter(
      (message): message is Told => isPromise(message) && this.#dictionary.isNew(message),
    );
  }

  #learn(member: TestMember, { number, choice: { view, batch: name } }: Decision): void {
    const { words } = this.#dictionary;
    const signers: readonly ReplicaIndex[] = words.places.slice(1);
    const decision = words.decision(number, this.#dictionary.batch(number, name), signers, view);
    member.receive(member.others[0]!, { kind: "decisions", decisions: [decision] });
  }

  /** No batch is ever missing in the model, so we answer each request for one at once. */
  #answer(member: TestMember): void {
    for (const { sequence, digest } of member.sentOf("batchRequest")) {
      const batch = this.#dictionary.batch(sequence, this.#dictionary.nameOf(sequence, digest));
      member.receive(member.others[0]!, { kind: "batchAnswer", sequence, batch });
    }
  }

  /** The model's primary always has something to propose. We give the real one as many commands. */
  #supply(member: TestMember, count: number): void {
    const proposed = (): number => this.#news(member).filter(({ kind }) => kind === "prePrepare").length;
    for (let wanted = count - proposed(); wanted > 0; wanted--) {
      member.propose("a command");
      member.settle();
    }
  }

  view(id: string): MemberView {
    const member = present(this.#members.get(id), "it has taken a step");
    const { view, stable, role } = member.core;
    const { digests } = this.#dictionary.words;
    const accepted = member.recordsOf("accepted").map((record) => {
      return { ...record, digest: digests.ofBatch(record.batch) };
    });
    const prepared = member.recordsOf("prepared").map(({ proof }) => proof);
    return {
      view,
      isActive: role !== "candidate",
      accepted: this.#choices(accepted, stable),
      prepared: this.#choices(prepared, stable),
      log: this.#log(member),
      stable,
    };
  }

  /** The last choice for each sequence number after the stable checkpoint. */
  #choices(said: readonly Pick<PreparedProof, "sequence" | "view" | "digest">[], stable: number): Choices {
    const newest = new Map(said.map((choice) => [choice.sequence, choice]));
    const choices: Record<number, Choice> = {};
    for (const { sequence, view, digest } of newest.values()) {
      if (sequence > stable) choices[sequence] = { view, batch: this.#dictionary.nameOf(sequence, digest) };
    }
    return choices;
  }

  #log(member: TestMember): State {
    const { digests } = this.#dictionary.words;
    return member
      .recordsOf("executed")
      .map(({ decision: { sequence, batch } }) => this.#dictionary.nameOf(sequence, digests.ofBatch(batch)));
  }
}

function isPromise(message: Message): message is Told {
  return promises.has(message.kind);
}

/** Forces a view change. A primary resigns, a backup times out while a peer complains too, and a candidate just times out. */
function leave(member: TestMember): void {
  const { core } = member;
  const { view, role } = core;
  if (role === "leader") member.step((primary, now, out) => primary.transferLeadership(undefined, now, out));
  if (role === "follower") {
    member.propose("a command");
    member.receive(member.others[0]!, status({ view, complains: true }));
  }
  while (core.view === view) member.advance(Math.max(1, core.deadline / 1000 - member.timeMs));
}

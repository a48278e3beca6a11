/** Adapts real cores to the steps and messages of the models. */
import { isDeepStrictEqual } from "node:util";
import { assert, present, truncateRun, type LogIndex, type Run, type Term } from "../../src/core/index.ts";
import { entriesOf, type TestAgent } from "../../src/log/cluster/test-agent.ts";
import {
  TestCluster,
  type ClusterOptions,
  type Envelope,
  type Word,
} from "../../src/log/cluster/test-cluster.ts";
import type { Entry, Message, Piece, Place, Variant, View } from "../../tools/spec/traces.mjs";
import type { Cores } from "./replay.ts";

export class ModelledGroup implements Cores {
  readonly #cluster: TestCluster;
  /** Every message ever sent: any of them may arrive at any time. */
  readonly #messages: { readonly message: Message; readonly envelope: Envelope }[] = [];
  #said: Message[] = [];
  /** What candidates have asked others for, by their tickets. The model's answers repeat the question instead. */
  readonly #questions = new Map<string, Place>();

  constructor(options: Pick<ClusterOptions, "quorums">) {
    this.#cluster = new TestCluster(options);
    // In the model a group is there from the start. A core writes its first record when it is woken.
    for (const agent of this.#cluster.agents) {
      this.#cluster.wake(agent);
      this.#cluster.sync(agent);
    }
    this.#cluster.onSent = (envelope) => {
      const message = this.#messageOf(envelope);
      if (message === undefined) return;
      this.#messages.push({ message, envelope });
      this.#said.push(message);
    };
  }

  take(id: string, step: Variant): void {
    const agent = this.#agent(id);
    this.#take(agent, step);
    // The models have no journal, so a core's reads from it complete at once.
    while (agent.loads.length > 0) this.#cluster.load(agent);
  }

  #take(agent: TestAgent, { tag, value }: Variant): void {
    const cluster = this.#cluster;
    switch (tag) {
      case "Campaign":
        this.#campaign(agent);
        return;
      case "Receive":
        cluster.deliver(present(this.#find(value as Message), "a message that arrives was sent"));
        return;
      case "Sync":
        cluster.sync(agent);
        return;
      case "Propose":
        assert(cluster.propose(agent, String(value)).kind === "accepted", "a leader takes commands");
        return;
      case "Send":
        this.#send(agent, value as Message);
        return;
      case "Crash":
        cluster.crash(agent, value === true ? agent.records.length - agent.durable : 0);
        return;
      case "Restart":
        cluster.restart(agent);
        return;
      default:
        assert(false, "the model has no other steps");
    }
  }

  view(id: string): View {
    const agent = this.#agent(id);
    const { core, down: isDown } = agent;
    const { term, votedFor = "" } = isDown ? agent.durableHardState : core;
    const role = isDown ? "follower" : core.role;
    return {
      isUp: !isDown,
      role: `${role.slice(0, 1).toUpperCase()}${role.slice(1)}`,
      term,
      votedFor,
      // From the journal. `model.test.ts` checks that the core has the same log (R20).
      log: agent.log.map(entryOf),
      decided: isDown ? 0 : core.commitIndex,
    };
  }

  said(): readonly Message[] {
    const said = this.#said;
    this.#said = [];
    return said;
  }

  #agent(id: string): TestAgent {
    return present(
      this.#cluster.agents.find((agent) => agent.id === id),
      "the cluster has the members of the model",
    );
  }

  /**
   * The model has no pre-vote, and its voters vote although they hear a leader. Real cores do so only in a transfer of leadership, so we
   * send the candidate that request. Its term, vote and log, and the answers of the others, are the same either way.
   */
  #campaign(agent: TestAgent): void {
    const { leader, term } = agent.core;
    const other = this.#cluster.agents.find((one) => one !== agent);
    const from = leader ?? present(other, "nobody is alone").id;
    this.#cluster.tell(agent, from, { kind: "campaignNow", term });
  }

  #find(wanted: Message): Envelope | undefined {
    return this.#messages.find(({ message }) => isDeepStrictEqual(message, wanted))?.envelope;
  }

  /** The model's leader may send any piece of its log. If the real one has not sent it, we build the message. */
  #send(agent: TestAgent, message: Message): void {
    if (this.#find(message) !== undefined) return;
    const { before, decided, entries } = message.word.value as Piece;
    const first = (before.index + 1) as LogIndex;
    const last = (before.index + entries.length) as LogIndex;
    const run = this.#cluster.readJournal(agent, first, Number.POSITIVE_INFINITY);
    const envelope: Envelope = {
      from: agent.id,
      to: this.#agent(message.to).id,
      channel: "stream",
      message: {
        kind: "append",
        term: agent.core.term,
        prevIndex: before.index as LogIndex,
        prevTerm: before.term as Term,
        commit: decided as LogIndex,
        runs: run === undefined || last < first ? [] : [truncateRun(run, last)],
      },
    };
    assert(
      isDeepStrictEqual(this.#messageOf(envelope), message),
      "the leader has what it sends in the model",
    );
    this.#messages.push({ message, envelope });
  }

  #messageOf({ from, to, message }: Envelope): Message | undefined {
    if (!("term" in message)) return undefined;
    const { term } = message;
    let question: Place | undefined;
    if (message.kind === "suffixRequest") {
      this.#questions.set(`${from} ${term} ${message.ticket}`, placeOf(message.index, message.indexTerm));
    } else if (message.kind === "suffix") {
      question = this.#questions.get(`${to} ${term} ${message.ticket}`);
    }
    const wordOf = words[message.kind] as WordOf<Word["kind"]> | undefined;
    return wordOf && { from, term, to, word: wordOf(message, question) };
  }
}

type WordOf<Kind extends Word["kind"]> = (
  message: Extract<Word, { readonly kind: Kind }>,
  question: Place | undefined,
) => Variant;

/** Translates the kinds of messages that the models have. */
const words: { readonly [Kind in Word["kind"]]?: WordOf<Kind> } = {
  append: (message) => ({ tag: "Append", value: pieceOf(message, message.commit) }),
  appendMatched: ({ matched }) => ({ tag: "Matched", value: matched }),
  appendRejected: ({ prevIndex }) => ({ tag: "Rejected", value: prevIndex }),
  voteRequest: ({ lastIndex, lastTerm }) => election("VoteRequest", placeOf(lastIndex, lastTerm)),
  voteAnswer: ({ granted }) => election("VoteAnswer", granted),
  prepare: () => election("Prepare", []),
  promised: ({ granted, end }) =>
    granted ? election("Promised", placeOf(end.index, end.term)) : election("Refused", []),
  suffixRequest: ({ index, indexTerm }) => election("Fetch", placeOf(index, indexTerm)),
  suffix: (message, question) => election("Fetched", { asked: question, piece: pieceOf(message, 0) }),
};

function election(tag: string, value: unknown): Variant {
  return { tag: "Election", value: { tag, value } };
}

/** The fields are in the models' order, since messages are compared as JSON text. */
function placeOf(index: number, term: number): Place {
  return { index, term };
}

function pieceOf(
  message: { readonly prevIndex: LogIndex; readonly prevTerm: Term; readonly runs: readonly Run[] },
  decided: number,
): Piece {
  const { prevIndex, prevTerm, runs } = message;
  const entries = runs.flatMap(entriesOf).map(entryOf);
  return { before: placeOf(prevIndex, prevTerm), decided, entries };
}

/** Values are numbers; a leader's own entry has none, which is 0. */
function entryOf({ term, text }: { readonly term: number; readonly text: string }): Entry {
  return { term, value: Number(text) };
}

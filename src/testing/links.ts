/**
 * Acceptance tests for links between agents. Links may lose and delay messages: the protocols tolerate that.
 * They must keep the order within a channel. They must not repeat a message, change it or its sender, or deliver it while an
 * agent is inside a call that sends.
 * Agents keep the bytes that they get, so links must not use that memory again.
 */
import {
  type AgentId,
  agentId,
  ByteReader,
  ByteWriter,
  type Channel,
  emptyBytes,
  equalBytes,
  type GroupName,
  groupName,
  type Prng,
} from "../core/index.ts";
import { limits } from "../core/limits.ts";
import type { MessageCodec, Network } from "../driver/index.ts";
import type { NetworkEvents } from "../runtime/index.ts";
import { demand, eventually, forSeeds, pause, type TestFunction } from "./cases.ts";
import { inParts, noise } from "./damage.ts";

/** An agent to connect with the others. */
export interface LinkedAgent {
  readonly id: AgentId;
  /** The agent is a member of this group. */
  readonly group: GroupName;
  /** Encodes and decodes the group's messages. */
  readonly codec: MessageCodec;
  /** Call these when a message arrives or a link goes up or down. */
  readonly events: NetworkEvents;
}

/** One agent's side of the links. */
export interface LinkEnd {
  readonly network: Network;
  /** Disconnects the agent. Idempotent. */
  close(): void | Promise<void>;
}

/** The links to test. */
export interface LinkSubject {
  /**
   * Connects every agent with every other. Resolves to one end per agent, in the same order. The links may take a while
   * to come up.
   */
  readonly connect: (agents: readonly LinkedAgent[]) => Promise<readonly LinkEnd[]>;
  /** Seed of the random values. Default 1. */
  readonly seed?: number;
}

interface TestMessage {
  readonly number: number;
  readonly bytes: Uint8Array;
}

const group = groupName("acceptance");
/** Without `lazy`, which a later message may replace, and `datagram`, which only gossip uses. */
const channels: readonly Channel[] = ["urgent", "stream", "bulk"];

const codec: MessageCodec = {
  encodeMessage: (message) => {
    const { number, bytes } = message as TestMessage;
    return { head: new ByteWriter().uint32(number).finish(), tail: inParts(bytes) };
  },
  decodeMessage: (head, tail): TestMessage => {
    const reader = new ByteReader(head);
    const number = reader.uint32();
    reader.end();
    // Like the codecs of the mechanisms, it keeps the tail without a copy.
    return { number, bytes: tail };
  },
};

interface ReceivedMessage extends TestMessage {
  readonly from: AgentId;
}

/** A test agent that records what it receives. */
class TestAgent implements LinkedAgent {
  readonly id: AgentId;
  readonly group: GroupName = group;
  readonly codec: MessageCodec = codec;
  readonly received: ReceivedMessage[] = [];
  readonly heard: AgentId[] = [];
  /** The peers to which its links are up. */
  readonly linked = new Set<AgentId>();
  readonly #sending: { yes: boolean };
  calledInsideSend = false;
  end: LinkEnd | undefined;

  constructor(number: number, sending: { yes: boolean }) {
    this.id = agentId(`agent_${number}`);
    this.#sending = sending;
  }

  readonly events: NetworkEvents = {
    receive: (from, to, message) => {
      this.calledInsideSend ||= this.#sending.yes;
      const { number, bytes } = message as TestMessage;
      if (to === group) this.received.push({ from, number, bytes });
    },
    linkChanged: (peer, up) => {
      this.calledInsideSend ||= this.#sending.yes;
      if (up) this.linked.add(peer);
      else this.linked.delete(peer);
    },
    heard: (peer) => {
      this.calledInsideSend ||= this.#sending.yes;
      this.heard.push(peer);
    },
  };

  get network(): Network {
    if (this.end === undefined) throw new Error(`connect() returned no end for ${this.id}`);
    return this.end.network;
  }
}

class TestNetwork {
  readonly agents: readonly TestAgent[];
  readonly #sending = { yes: false };

  constructor(count: number) {
    this.agents = Array.from({ length: count }, (_, at) => new TestAgent(at + 1, this.#sending));
  }

  async connect(subject: LinkSubject): Promise<void> {
    const ends = await subject.connect(this.agents);
    for (const [at, agent] of this.agents.entries()) agent.end = ends[at];
    const all = this.agents.length - 1;
    await eventually(
      () => this.agents.every(({ linked }) => linked.size === all),
      "every agent is linked with every other",
    );
  }

  send(from: TestAgent, to: AgentId, channel: Channel, ...messages: readonly TestMessage[]): void {
    this.turn(from, (network) => {
      for (const message of messages) network.send(to, group, channel, message);
    });
  }

  /** Sends and flushes. Nothing may arrive meanwhile. */
  turn({ network }: TestAgent, send: (network: Network) => void): void {
    this.#sending.yes = true;
    try {
      send(network);
      network.flush();
    } finally {
      this.#sending.yes = false;
    }
  }

  /** Sends the message again until it arrives. So it may arrive several times. */
  async arrives(
    from: TestAgent,
    to: TestAgent,
    message: TestMessage,
    channel: Channel = "stream",
  ): Promise<void> {
    const isThere = (): boolean => to.received.some(({ number }) => number === message.number);
    for (let tries = 0; tries < triesMax && !isThere(); tries++) {
      this.send(from, to.id, channel, message);
      for (let waited = 0; waited < retryMs && !isThere(); waited++) await pause(1);
    }
    demand(isThere(), `a message on ${channel} does not arrive, however often it is sent`);
  }

  async close(): Promise<void> {
    for (const { end } of this.agents) await end?.close();
    demand(
      !this.agents.some(({ calledInsideSend }) => calledInsideSend),
      "a message or event arrives inside a call that sends",
    );
  }
}

const triesMax = 20;
const retryMs = 500;

/** Registers the acceptance tests of links between agents. */
export function runLinkTests(test: TestFunction, subject: LinkSubject): void {
  for (const [title, run] of Object.entries(linkTests)) {
    test(title, async () => {
      const net = new TestNetwork(3);
      try {
        await net.connect(subject);
        await forSeeds({ ...subject, seeds: 1 }, (prng) => run(net, prng));
      } finally {
        await net.close();
      }
    });
  }
}

const linkTests: Readonly<Record<string, (net: TestNetwork, prng: Prng) => Promise<void>>> = {
  "a message arrives unchanged, with its sender, and only where it was sent": async (net, prng) => {
    const [one, other, third] = threeOf(net);
    const sent: (readonly [from: TestAgent, to: TestAgent, channel: Channel, bytes: Uint8Array])[] = [];
    for (const channel of [...channels, "lazy"] as const)
      sent.push([one, other, channel, noise(prng, 1000)], [other, one, channel, noise(prng, 1000)]);
    for (const [number, [from, to, channel, bytes]] of sent.entries())
      await net.arrives(from, to, { number, bytes: bytes.slice() }, channel);
    for (const [at, [from, to, channel, bytes]] of sent.entries()) {
      const arrived = to.received.find(({ number }) => number === at);
      const isSame = arrived !== undefined && arrived.from === from.id && equalBytes(arrived.bytes, bytes);
      demand(isSame, `a message on ${channel} arrives changed, changes later, or has another sender`);
    }
    demand(third.received.length === 0, "a message reaches an agent to which it was not sent");
  },

  "messages of one channel arrive in order, and none twice": async (net, prng) => {
    const [one, other] = threeOf(net);
    let number = 0;
    const sent = new Map<number, Channel>();
    for (let turns = 0; turns < 100; turns++) {
      const channel = prng.pick(channels);
      const messages = Array.from({ length: prng.between(1, 20) }, () => ({
        number: ++number,
        bytes: noise(prng),
      }));
      for (const message of messages) sent.set(message.number, channel);
      net.send(one, other.id, channel, ...messages);
      if (prng.chance(0.3)) await pause(0);
    }
    for (const channel of channels)
      await net.arrives(one, other, { number: ++number, bytes: noise(prng) }, channel);
    for (const channel of channels) {
      const numbers = other.received
        .map((message) => message.number)
        .filter((each) => sent.get(each) === channel);
      demand(areRising(numbers), `messages on ${channel} arrive out of order, or again`);
      demand(numbers.length > 0, `nothing arrives on ${channel}`);
    }
  },

  "one message may go to several agents": async (net, prng) => {
    const [one, ...others] = threeOf(net);
    const message = { number: 7, bytes: noise(prng) };
    for (const other of others) await net.arrives(one, other, message);
    for (const { received } of others) {
      demand(
        equalBytes(received[0]?.bytes ?? new Uint8Array(0), message.bytes),
        "one of several agents gets another message",
      );
    }
  },

  "the messages of one turn keep their own receivers and bytes": async (net, prng) => {
    const [one, other, third] = threeOf(net);
    const receiverOf = (number: number): TestAgent => (number % 2 === 0 ? other : third);
    const sent = Array.from({ length: 40 }, (_, number) => (number === 0 ? emptyBytes : noise(prng)));
    net.turn(one, (network) => {
      for (const [number, bytes] of sent.entries())
        network.send(receiverOf(number).id, group, "stream", { number, bytes });
    });
    for (const [number, bytes] of sent.slice(0, 2).entries())
      await net.arrives(one, receiverOf(number), { number, bytes });
    for (const agent of [other, third]) {
      for (const { number, bytes } of agent.received) {
        demand(agent === receiverOf(number), "a message reaches the receiver of another one of its turn");
        demand(equalBytes(bytes, sent[number]!), "a message is changed by another one of its turn");
      }
    }
  },

  "a large message arrives": async (net, prng) => {
    const [one, other] = threeOf(net);
    const large = new Uint8Array(limits.entryBytesMax + 100).map(
      (_, at) => (at * 31 + prng.between(0, 1)) & 0xff,
    );
    // Several, so that links which reuse a large buffer overwrite the first.
    for (const [number, channel] of (["stream", "bulk", "stream", "bulk"] as const).entries())
      await net.arrives(one, other, { number, bytes: large.subarray(number) }, channel);
    demand(
      other.received.every(({ number, bytes }) => equalBytes(bytes, large.subarray(number))),
      "a large message arrives changed, or changes later",
    );
  },

  "after a flood, which may lose messages, the next message arrives": async (net) => {
    const [one, other] = threeOf(net);
    const bytes = new Uint8Array(10_000);
    for (let number = 1; number <= 5000; number++) net.send(one, other.id, "stream", { number, bytes });
    await net.arrives(one, other, { number: 10_000, bytes });
    const numbers = other.received.map(({ number }) => number);
    // Leave out our own retries of the last message.
    while (numbers.at(-2) === 10_000 && numbers.at(-1) === 10_000) numbers.pop();
    demand(areRising(numbers), "messages of a flood arrive out of order, or again");
  },

  "a message to an unknown agent or group is dropped without harm": async (net, prng) => {
    const [one, other] = threeOf(net);
    const message = { number: 1, bytes: noise(prng) };
    net.send(one, agentId("nobody"), "stream", message);
    net.turn(one, (network) => network.send(other.id, groupName("unknown"), "stream", message));
    await net.arrives(one, other, { number: 2, bytes: noise(prng) });
    demand(
      other.received.every(({ number }) => number === 2),
      "a message to another group arrives in this one",
    );
  },

  "a pulse is heard": async (net) => {
    const [one, other] = threeOf(net);
    for (let tries = 0; tries < triesMax && other.heard.length === 0; tries++) {
      net.turn(one, (network) => network.pulse(other.id));
      await pause(retryMs / 10);
    }
    demand(other.heard[0] === one.id, "a pulse is not heard");
  },

  "the remaining agents learn that one has disconnected": async (net, prng) => {
    const [one, other, third] = threeOf(net);
    await other.end?.close();
    await other.end?.close();
    await eventually(
      () => !one.linked.has(other.id) && !third.linked.has(other.id),
      "the others learn that one has disconnected",
    );
    net.send(one, other.id, "stream", { number: 1, bytes: noise(prng) });
    await net.arrives(one, third, { number: 2, bytes: noise(prng) });
    demand(one.linked.has(third.id), "the remaining agents are no longer linked");
  },
};

function areRising(numbers: readonly number[]): boolean {
  return numbers.every((number, at) => at === 0 || number > (numbers[at - 1] ?? 0));
}

function threeOf({ agents }: TestNetwork): readonly [TestAgent, TestAgent, TestAgent] {
  return agents as unknown as readonly [TestAgent, TestAgent, TestAgent];
}

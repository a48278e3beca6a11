/**
 * Runs the suite on our two kinds of links, and shows that each of its tests fails for links with the matching flaw.
 */
import { describe, expect, it, test } from "vitest";
import { FakeAgent } from "../../test/support/fake-agent.ts";
import { freePort } from "../../test/support/runtime.ts";
import { skipTime } from "../../test/support/skip-time.ts";
import { type AgentId, concatBytes, type Encoded, wireVersionMax } from "../core/index.ts";
import type { Network } from "../driver/index.ts";
import { LoopScheduler, MemoryNetwork, type NetworkEvents } from "../runtime/index.ts";
import { type LinkEnd, type LinkSubject, runLinkTests } from "./links.ts";
import { failures, withFlaw } from "./test-failures.ts";

const inMemory: LinkSubject = {
  connect: async (agents) => {
    const network = new MemoryNetwork();
    return agents.map(({ id, events }) => {
      const port = network.join(id, new LoopScheduler(), events);
      return { network: port, close: () => port.close() };
    });
  },
};

describe("links in memory", () => {
  runLinkTests(test, inMemory);
});

describe("links over TCP", () => {
  runLinkTests(test, {
    connect: async (agents) => {
      const ports: Record<string, number> = {};
      for (const { id } of agents) ports[id] = await freePort();
      const ends = agents.map(({ id, group, codec, events }) => {
        const agent = new FakeAgent(id, ports[id]!, ports, undefined, undefined, { events });
        agent.network.register(group, codec);
        return agent;
      });
      for (const agent of ends) await agent.start();
      return ends.map((agent) => ({ network: agent.network, close: async () => agent.close() }));
    },
  });
});

interface Flaw {
  readonly events?: (events: NetworkEvents) => Partial<NetworkEvents>;
  readonly network?: (network: Network) => Partial<Network>;
  /** A side effect of closing one end. */
  readonly closing?: (ends: readonly LinkEnd[]) => void;
}

/** Changes every message on its way. */
const changing = (change: (bytes: Uint8Array, number: number) => Uint8Array): Flaw => ({
  events: (sound) => ({
    receive: (from, group, message) => {
      const { number, bytes } = message as { number: number; bytes: Uint8Array };
      sound.receive(from, group, { number, bytes: change(bytes, number) });
    },
  }),
});

/** For each test of the suite, the flaw that must fail it. */
const flaws: Readonly<Record<string, Flaw>> = {
  "a message arrives unchanged, with its sender, and only where it was sent": {
    events: (sound) => ({
      receive: (_from, group, message) => sound.receive("agent_3" as AgentId, group, message),
    }),
  },
  "messages of one channel arrive in order, and none twice": {
    network: (network) => ({
      send: (to, group, channel, message) => {
        network.send(to, group, channel, message);
        network.send(to, group, channel, message);
      },
    }),
  },
  "one message may go to several agents": {
    network: (network) => {
      const sent = new Set<object>();
      return {
        send: (to, group, channel, message) => {
          const isFirst = !sent.has(message);
          sent.add(message);
          network.send(to, group, channel, isFirst ? message : { ...message, bytes: new Uint8Array(1) });
        },
      };
    },
  },
  "the messages of one turn keep their own receivers and bytes": {
    network: (network) => {
      const receivers: Parameters<Network["send"]>[0][] = [];
      return {
        send: (to, ...rest) => {
          receivers.push(to);
          network.send(receivers[0]!, ...rest);
        },
        flush: () => {
          receivers.length = 0;
          network.flush();
        },
      };
    },
  },
  "a large message arrives": changing((bytes) => bytes.subarray(0, 65_536)),
  "after a flood, which may lose messages, the next message arrives": {
    events: (sound) => {
      let first: object | undefined;
      return {
        receive: (from, group, message) => {
          first ??= message;
          sound.receive(from, group, message);
          if ((message as { number: number }).number === 1000) sound.receive(from, group, first);
        },
      };
    },
  },
  "a message to an unknown agent or group is dropped without harm": {
    network: (network) => ({
      send: (to, group, channel, message) => {
        if (network.versionOf(to as AgentId) === undefined || to === "nobody")
          throw new Error("who is that?");
        network.send(to, group, channel, message);
      },
    }),
  },
  "a pulse is heard": { events: (sound) => ({ heard: () => sound.heard("agent_3" as AgentId) }) },
  "the remaining agents learn that one has disconnected": {
    closing: (ends) => void ends[2]?.close(),
  },
};

async function failedBy({ events, network, closing }: Flaw, only?: string): Promise<string[]> {
  const subject: LinkSubject = {
    connect: async (agents) => {
      const flawed = agents.map((agent) => ({
        ...agent,
        events: withFlaw(agent.events, events?.(agent.events) ?? {}),
      }));
      const ends = await inMemory.connect(flawed);
      return ends.map((end) => ({
        network: withFlaw(end.network, network?.(end.network) ?? {}),
        close: () => {
          closing?.(ends);
          return end.close();
        },
      }));
    },
  };
  return failures((collect) => runLinkTests(collect, subject), only);
}

describe("a link with a flaw fails the test for that flaw", () => {
  it("none without a flaw", async () => {
    expect(await failedBy({})).toEqual([]);
  });

  it.each(Object.entries(flaws))("%s", async (title, flaw) => {
    // With this flaw the suite runs into its timeout of ten seconds.
    if (flaw.closing !== undefined) skipTime(10_000, 10_000, 10_000);
    expect(await failedBy(flaw, title)).toContain(title);
  });

  it("links that deliver a pulse inside the call that sends it", async () => {
    const connect: LinkSubject["connect"] = async (agents) =>
      (await inMemory.connect(agents)).map((end, at) => {
        const pulse = (to: AgentId): void => agents.find(({ id }) => id === to)!.events.heard(agents[at]!.id);
        return { ...end, network: withFlaw(end.network, { pulse }) };
      });
    const title = "a pulse is heard";
    expect(await failures((collect) => runLinkTests(collect, { connect }), title)).toEqual([title]);
  });

  const memory = new Uint8Array(1000);
  it.each<[string, (encoded: Encoded, from: AgentId) => Uint8Array]>([
    ["only the first part of a tail", ({ tail }) => concatBytes(tail.slice(0, 1))],
    [
      "a tail only from the agent that dialled",
      ({ tail }, from) => concatBytes(from === "agent_1" ? tail : []),
    ],
    [
      "tails in memory that they use again",
      ({ tail }) => {
        memory.set(concatBytes(tail));
        return memory.subarray(0, concatBytes(tail).length);
      },
    ],
  ])("links that deliver %s", async (_, tailOf) => {
    const connect: LinkSubject["connect"] = async (agents) =>
      inMemory.connect(
        agents.map(({ codec, events, ...agent }) => {
          const receive: NetworkEvents["receive"] = (from, group, message) => {
            const encoded = codec.encodeMessage(message, wireVersionMax)!;
            events.receive(
              from,
              group,
              codec.decodeMessage(encoded.head, tailOf(encoded, from), wireVersionMax),
            );
          };
          return { ...agent, codec, events: withFlaw(events, { receive }) };
        }),
      );
    const failed = await failures((collect) =>
      runLinkTests((title, run) => title.includes("unchanged") && collect(title, run), { connect }),
    );
    expect(failed).toHaveLength(1);
  });

  it("each test of the suite has a flaw that fails it", () => {
    const titles: string[] = [];
    runLinkTests((title) => titles.push(title), inMemory);
    expect(Object.keys(flaws)).toEqual(titles);
  });
});

describe("links so slow that a message arrives together with the suite's retry of it", () => {
  const late = (events: NetworkEvents): NetworkEvents => {
    const held: Parameters<NetworkEvents["receive"]>[] = [];
    return withFlaw(events, {
      receive: (...arrival) => {
        const isRetry = held.at(-1)?.[2] === arrival[2];
        held.push(arrival);
        if (isRetry) for (const each of held.splice(0)) events.receive(...each);
      },
    });
  };
  runLinkTests((title, run) => /flood|unknown/.test(title) && test(`pass: ${title}`, run), {
    connect: async (agents) =>
      inMemory.connect(agents.map((agent) => ({ ...agent, events: late(agent.events) }))),
  });
});

/**
 * Goal: three agents keep deciding, whatever a fourth one does. Method: the three run in their own processes. The fourth runs in this one, with
 * its own key and real links, and sends whatever the test wants.
 */
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import type { GroupName } from "../../src/core/ids.ts";
import type { Encoded } from "../../src/core/boundary.ts";
import type { MessageCodec } from "../../src/driver/transfer-messages.ts";
import type { Commit, PbftMessage, PbftPromise, Prepare, Status } from "../../src/pbft/messages.ts";
import { statement } from "../../src/pbft/statements.ts";
import { AgentRuntime, type SpeaksThrough } from "../../src/agent/agent.ts";
import { evidenceFilesIn } from "../../src/files/evidence-folder.ts";
import { verifyEvidence } from "../../src/agent/proofs/evidence.ts";
import { verificationContext, encodeSigners, rosterOf } from "../../src/proofs/roster.ts";
import { stockMachines } from "../../src/platform/stock-machines.ts";
import { decidedValues } from "../support/commands.ts";
import { Load, ProcessCluster } from "../support/process-cluster.ts";
import { until } from "../support/runtime.ts";
import { nodeVerifier } from "../../src/platform/cryptography.ts";

const group = "main" as GroupName;

/** Bytes that its links send unchanged. */
class Raw {
  readonly bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }
}

type Vote = Prepare | Commit;
/** What it sends instead of a vote, and instead of a status if it lies about that, too. */
interface Lie {
  readonly votes: (vote: Vote, sign: (vote: Vote) => Vote) => readonly object[];
  readonly status?: (status: Status) => Status;
}

function isVote(message: object): message is Vote {
  const { kind } = message as PbftMessage | PbftPromise;
  return kind === "prepare" || kind === "commit";
}

const otherDigest = new Uint8Array(32).fill(9);

const honest: Lie = { votes: (vote) => [vote] };

const lies: Readonly<Record<string, Lie>> = {
  "invalid signatures": { votes: (vote) => [{ ...vote, signature: randomBytes(64) }] },
  "two votes for each number": { votes: (vote, sign) => [vote, sign({ ...vote, digest: otherDigest })] },
  "votes for far numbers and views": {
    votes: (vote, sign) => [
      sign({ ...vote, sequence: (vote.sequence + 1_000_000) as Vote["sequence"] }),
      sign({ ...vote, view: (vote.view + 1_000_000) as Vote["view"] }),
    ],
  },
  "a flood": { votes: (vote) => Array.from({ length: 500 }, () => vote) },
  "large requests without a valid signature": {
    votes: () =>
      Array.from({ length: 5 }, (_, number) => ({
        kind: "request",
        request: { proposer: 3, number, commands: randomBytes(500_000), signature: randomBytes(64) },
      })),
  },
  garbage: { votes: () => [new Raw(randomBytes(300))] },
  // A correct member may join its view change, and then the others have to follow.
  "complaints without end": {
    votes: (vote) => [vote],
    status: (status) => ({ ...status, complains: true, asks: true }),
  },
  silence: { votes: () => [] },
};

/** Follows the group with a normal core, but sends its messages through the current lie. */
class Liar {
  lie: Lie = honest;
  readonly #keys: ReadonlyMap<string, Uint8Array>;

  constructor(keys: ReadonlyMap<string, Uint8Array>) {
    this.#keys = keys;
  }

  readonly speaksThrough: SpeaksThrough = (network, { cluster, signer }) => {
    const court = verificationContext(nodeVerifier, rosterOf(cluster, group, this.#keys));
    const sign = (vote: Vote): Vote => {
      const { kind, view, sequence, digest } = vote;
      return { ...vote, signature: signer.sign(statement(court.group, kind, view, sequence, digest)) };
    };
    return {
      send: (to, name, channel, message) => {
        const { votes, status = (same) => same } = this.lie;
        const { kind } = message as PbftMessage;
        const said = isVote(message)
          ? votes(message, sign)
          : [kind === "status" ? status(message as Status) : message];
        for (const each of said) network.send(to, name, channel, each);
      },
      pulse: (to) => network.pulse(to),
      versionOf: (to) => network.versionOf(to),
      flush: () => network.flush(),
      register: (name, codec) => network.register?.(name, withRaw(codec)),
    };
  };
}

function withRaw(codec: MessageCodec): MessageCodec {
  return {
    encodeMessage: (message, version): Encoded | undefined =>
      message instanceof Raw ? { head: message.bytes, tail: [] } : codec.encodeMessage(message, version),
    decodeMessage: (head, tail, version) => codec.decodeMessage(head, tail, version),
  };
}

test(
  "three agents keep deciding while a fourth lies, floods them and sends garbage",
  { timeout: 120_000 },
  async () => {
    const cluster = await new ProcessCluster({ mechanism: "pbft", count: 4 }).start();
    const correct = cluster.members.slice(0, 3);
    const last = cluster.member("agent_4");
    await last.child.kill("SIGKILL");
    const { keys, members: peers } = cluster;
    const liar = new Liar(keys);
    const agent = await AgentRuntime.start({
      id: last.id,
      dataDir: cluster.folder(last),
      listen: last.address,
      peers,
      groups: [
        { name: group, mechanism: "pbft", members: [...keys.keys()], keys, machines: stockMachines() },
      ],
      speaksThrough: liar.speaksThrough,
    });
    onTestFinished(async () => agent.close());
    await until(() => agent.links.every(({ up }) => up), "the liar has its links");

    const load = new Load("goes on", await cluster.session(correct[0]));
    for (const [name, lie] of Object.entries(lies)) {
      const before = load.acknowledged.length;
      liar.lie = lie;
      await until(() => load.acknowledged.length > before + 50, `they keep deciding despite ${name}`, 30_000);
    }
    await load.stop();

    const logs = await Promise.all(
      correct.map(async (member) => decidedValues((await cluster.session(member)).gateway, load.last)),
    );
    for (const values of logs) expect(values).toEqual(logs[0]);
    expect(logs[0]?.toSorted()).toEqual(load.acknowledged.toSorted());

    const members = encodeSigners(rosterOf(agent.cluster, group, keys));
    const files = correct.flatMap((member) => evidenceFilesIn(cluster.folder(member)));
    expect(files.length).toBeGreaterThan(0);
    for (const file of files) {
      expect(verifyEvidence(readFileSync(file), { members })).toMatchObject({
        kind: "valid",
        accused: "agent_4",
      });
    }
  },
);

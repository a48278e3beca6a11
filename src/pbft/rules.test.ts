/**
 * Goal: a faulty member can't switch the group to rules that one member does not support. Method: a primary proposes
 * new rules to one real member, with incomplete or wrong proofs.
 */
import { describe, expect, test } from "vitest";
import {
  ByteWriter,
  encodeCommand,
  decodeKnownRules,
  encodeKnownRules,
  entryPayload,
  writeRules,
  type KnownRules,
  type Sequence,
  type WireVersion,
} from "../core/index.ts";
import { nullBatch } from "./batches.ts";
import { pbftCodec } from "./codec.ts";
import type { ReplicaIndex, Request } from "./messages.ts";
import { type AnyMessage, TestMember } from "./test-member.ts";
import type { MessageFactory } from "./test-messages.ts";

const rules = { number: 2, kinds: new Map([["map", 2]]) };
const knowing = (number: number, newest: number, ...lost: readonly string[]): KnownRules => ({
  number,
  kinds: new Map([["map", { oldest: 1, newest }]]),
  lost,
});

/** The rules that `named` supports, signed by `signer`. */
interface Word {
  readonly named: ReplicaIndex;
  readonly signer?: ReplicaIndex;
  readonly known?: KnownRules;
}

function requestWith(messages: MessageFactory, proof: readonly Word[]): Request {
  const payload = new ByteWriter();
  writeRules(payload, rules);
  payload.uint8(proof.length);
  for (const { named, signer = named, known = knowing(2, 2) } of proof) {
    const bytes = encodeKnownRules(known);
    const signature = messages.sign(signer, "rules", 0, 0, messages.hash(bytes));
    payload.text(messages.names[named]!).bytes(bytes).bytes(signature);
  }
  const entry = encodeCommand({ kind: "rules", session: 0, sequence: 0, unsettled: 0 }, payload.finish());
  const unsigned = { ...messages.request(0, "x"), commands: entry };
  const digest = messages.digests.ofRequest({ ...unsigned });
  return { ...unsigned, signature: messages.sign(0, "request", 0, unsigned.number, digest) };
}

const all = [0, 1, 2, 3].map((named) => ({ named }));

describe("an entry with new rules", () => {
  test("is not sent to a peer whose wire version lacks it", () => {
    const { messages } = TestMember.woken();
    const carriers = (request: Request): AnyMessage[] => {
      const batch = { ...nullBatch, requests: [request] };
      return [
        { kind: "request", request },
        messages.prePrepare(1, batch),
        { kind: "batchAnswer", sequence: 1 as Sequence, batch },
        { kind: "decisions", decisions: [messages.decision(1, batch, [0, 2, 3])] },
      ];
    };
    const sentOf = (request: Request, version: WireVersion): number =>
      carriers(request).filter((message) => pbftCodec.encodeMessage(message, version)).length;
    expect(sentOf(requestWith(messages, all), 2)).toBe(0);
    expect(sentOf(requestWith(messages, all), 3)).toBe(4);
    expect(sentOf(messages.request(0, "x"), 2)).toBe(4);
  });

  const accepts = (proof: readonly Word[]): boolean => {
    const member = TestMember.woken();
    const batch = member.batch([requestWith(member.messages, proof)]);
    member.receive(0, member.messages.prePrepare(1, batch));
    const isAccepted = member.sentOf("prepare").length > 0;
    // The host is notified before the entry is on disk.
    expect(member.events.some(({ kind }) => kind === "rules")).toBe(isAccepted);
    return isAccepted;
  };

  test("pitfall 72: B19: needs the signatures of all members", () => {
    expect(accepts(all)).toBe(true);
    for (const missing of [0, 1, 2, 3]) {
      expect(accepts(all.filter(({ named }) => named !== missing))).toBe(false);
    }
  });

  test("B19: lends its signatures to no other kind of entry, and is neither cut short nor extended", () => {
    const member = TestMember.woken();
    const request = requestWith(member.messages, all);
    const payload = entryPayload(request.commands, 0);
    for (const [kind, bytes] of [
      ["members", payload],
      ["rules", payload.subarray(0, -1)],
      ["rules", Uint8Array.of(...payload, 0)],
    ] as const) {
      const commands = encodeCommand({ kind, session: 0, sequence: 0, unsettled: 0 }, bytes);
      member.receive(0, member.messages.prePrepare(1, member.batch([{ ...request, commands }])));
    }
    expect(member.sentOf("prepare")).toEqual([]);
  });

  test("B19: may lack up to f members that all others report as lost", () => {
    const without = (...lost: readonly string[]): Word[] =>
      all
        .filter(({ named }) => !lost.includes(`m${named + 1}`))
        .map(({ named }) => ({ named, known: knowing(2, 2, ...lost) }));
    expect(accepts(without("m4"))).toBe(true);
    expect(accepts([...without("m4").slice(1), { named: 0 }])).toBe(false);
    expect(accepts(without("m3", "m4"))).toBe(false);
  });

  test("B19: is rejected if a member appears twice, signs for another one, or does not support the rules", () => {
    expect(accepts([...all.slice(1), { named: 1 }])).toBe(false);
    expect(accepts([...all.slice(1), { named: 0, signer: 1 }])).toBe(false);
    expect(accepts([...all.slice(1), { named: 0, known: knowing(1, 2) }])).toBe(false);
    expect(accepts([...all.slice(1), { named: 0, known: knowing(2, 1) }])).toBe(false);
  });
});

test("B19: a primary proposes no rules with a liar's wrong signature or oversized answer", () => {
  const proposes = (last: Word): boolean => {
    const member = TestMember.woken({ place: 0 });
    const payload = entryPayload(requestWith(member.messages, [...all.slice(0, 3), last]).commands, 0);
    const isAccepted =
      member.step((core, now, out) => core.changeRules(payload, now, out)).kind === "accepted";
    expect(member.recordsOf("accepted")).toHaveLength(isAccepted ? 1 : 0);
    return isAccepted;
  };
  const answers = [
    { named: 3 },
    { named: 3, signer: 2 },
    { named: 3, known: knowing(2, 2, ...Array.from({ length: 20 }, () => "x".repeat(60_000))) },
  ];
  expect(answers.map(proposes)).toEqual([true, false, false]);
});

test("an answer with an overlong name is malformed, since the leader repeats the names", () => {
  const kinds = new Map([["x".repeat(256), { oldest: 1, newest: 1 }]]);
  expect(() => decodeKnownRules(encodeKnownRules({ number: 2, kinds }))).toThrow("too long a name");
});

/** Each check with a message that violates it, and a similar one that does not. */
import { expect, it } from "vitest";
import { agentId, logIndex, term, type Micros } from "../../core/ids.ts";
import type { SimulatedMessage } from "../tracing/message-facts.ts";
import { MessageWatch } from "./message-watch.ts";

const clock = { now: 0, monotonic: () => clock.now as Micros, turnMicros: 0 };
const end = { index: logIndex(7), term: term(2) };
const watchOf = (removedAt?: typeof end): MessageWatch =>
  new MessageWatch({ name: agentId("a"), clock, mirror: { oldestVotableLog: () => end, removedAt } }, 1000);
const beat = (inTerm: number) =>
  ({ kind: "heartbeat", term: term(inTerm), commit: logIndex(0), round: 1 }) as const;
const support: SimulatedMessage = { kind: "preVoteAnswer", term: term(4), granted: true };

it("a pre-vote request does not change the voter's term", () => {
  const watch = watchOf();
  watch.beforeInput({ kind: "preVoteRequest", term: term(4), lastIndex: logIndex(0), lastTerm: term(0) }, 3);
  watch.afterInput(3);
  expect(() => watch.afterInput(4)).toThrow("a pre-vote request moves a from term 3 to 4");
});

it("an agent that hears a leader rejects pre-votes until the leader has been silent for an election timeout", () => {
  const watch = watchOf();
  clock.now = 5000;
  watch.beforeInput(beat(3), 3);
  clock.now = 5999;
  expect(() => watch.sent(support, 3)).toThrow("999 µs after");
  watch.sent({ ...support, granted: false }, 3);
  watch.sent(support, 4);
  clock.now = 6000;
  watch.sent(support, 3);
});

it("an agent that has heard no leader may grant a pre-vote at any time", () => {
  clock.now = 1;
  watchOf().sent(support, 0);
});

it("a leader of an earlier term does not count", () => {
  const watch = watchOf();
  watch.beforeInput(beat(2), 3);
  expect(watch.isOfPastTerm).toBe(true);
  watch.sent(support, 3);
  for (const inTerm of [3, 2]) watch.beforeInput(beat(inTerm), 3);
  expect(() => watch.sent(support, 3)).toThrow("the leader of term 3");
  watch.beforeInput(undefined, 3);
  expect(watch.isOfPastTerm).toBe(false);
});

it("an agent rejects pre-votes for a log older than its own", () => {
  const preVote = (lastIndex: number, lastTerm: number): void => {
    const watch = watchOf();
    const request = { term: term(4), lastIndex: logIndex(lastIndex), lastTerm: term(lastTerm) };
    watch.beforeInput({ kind: "preVoteRequest", ...request }, 3);
    watch.sent(support, 3);
  };
  expect(() => preVote(6, 2)).toThrow(
    "a, with entry 7 of term 2, would vote for a log that ends with 6 of term 2",
  );
  expect(() => preVote(9, 1)).toThrow("ends with 9 of term 1");
  preVote(7, 2);
  preVote(1, 3);
});

it("an agent that rejoins sends only in later terms, and campaigns only with its removal in its log", () => {
  const watch = watchOf(end);
  expect(() => watch.sent(support, 2)).toThrow("sends preVoteAnswer in term 2");
  watch.sent(support, 3);
  const request = { kind: "preVoteRequest", term: term(4), lastTerm: term(2) } as const;
  expect(() => watch.sent({ ...request, lastIndex: logIndex(6) }, 3)).toThrow("sends preVoteRequest");
  watch.sent({ ...request, lastIndex: logIndex(7) }, 3);
});

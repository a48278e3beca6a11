import assert from "node:assert/strict";
import { expect, test } from "vitest";
import { FakeGroup } from "../../test/support/fake-group.ts";
import { Notes, until } from "../../test/support/runtime.ts";
import { encodeCommand } from "../core/entry.ts";
import type { QuorateError } from "../core/errors.ts";
import type { AgentId, GroupName, LogIndex, Term } from "../core/ids.ts";
import { systemClock } from "../platform/clock.ts";
import { describeContradiction } from "../net/contradiction.ts";
import type { GatewayListener } from "../net/gateway.ts";
import { GroupHub } from "./group-hub.ts";
import { GroupReporter } from "./group-reporter.ts";
import type { HostingOptions } from "./hosting-options.ts";
import { LocalGateway } from "./local-gateway.ts";
import { LoopScheduler } from "../platform/scheduler.ts";

const scheduler = new LoopScheduler();

test("a stopped member closes its in-process gateways and refuses reads, but still reports its status", async () => {
  const group = new FakeGroup();
  const hub = new GroupHub("main" as GroupName, systemClock, scheduler);
  group.observer = hub;
  hub.attach(group);
  group.apply(5, 1, Uint8Array.of(1));
  const heard: (QuorateError | undefined)[] = [];
  const listen = (): void => {
    const listener = { closed: (error) => void heard.push(error) } as Partial<GatewayListener>;
    new LocalGateway(hub, scheduler).listen(listener as GatewayListener);
  };
  listen();
  group.stop();
  listen();
  const results: string[] = [];
  hub.entries(1, ({ kind }) => results.push(kind));
  hub.changes(new Uint8Array(0), 1, ({ kind }) => results.push(kind));
  hub.query(Uint8Array.of(9), "local", ({ kind }) => results.push(kind));
  await until(() => heard.length === 2 && results.length > 0, "all hear of it");
  expect(heard.map((error) => error?.code)).toEqual(["DIVERGED", "DIVERGED"]);
  expect([results, group.queries]).toEqual([["refused"], []]);
  expect(hub.status()?.contradiction).toEqual(group.contradiction);
});

test("a member whose state diverged answers nobody, until it leads or restores the leader's snapshot", () => {
  const group = new FakeGroup();
  const hub = new GroupHub("main" as GroupName, systemClock, scheduler);
  group.observer = hub;
  hub.attach(group);
  const answers: number[] = [];
  const nothing = (): void => {};
  const client = {
    client: "agent",
    answered: (_session: number, sequence: number) => void answers.push(sequence),
    refused: nothing,
    progressed: nothing,
    interrupted: nothing,
    statusChanged: nothing,
    closed: nothing,
  };
  hub.subscribe(client);
  const call = (sequence: number): void => {
    hub.propose(client, [
      encodeCommand({ kind: "command", session: 5, sequence, unsettled: 1 }, new Uint8Array(3)),
    ]);
    group.apply(5, sequence, Uint8Array.of(1));
    hub.query(Uint8Array.of(sequence), "local", nothing);
  };
  const asked = (): number[] => group.queries.map(({ question }) => question[0] ?? 0);
  call(1);
  group.diverge();
  call(2);
  expect([hub.problem?.code, answers, asked()]).toEqual(["DIVERGED", [1], [1]]);
  expect(hub.problem?.message).toContain(
    "the state of agent_1 is not that of the others, after the same entries up to 1",
  );
  // If states differ, the leader's counts.
  group.lead("leader", "agent_1", 2);
  call(3);
  expect([hub.problem, answers, asked()]).toEqual([undefined, [1, 3], [1, 3]]);
  group.lead("follower", "agent_2", 3);
  expect(hub.problem?.code).toBe("DIVERGED");
  group.restore(9);
  expect(hub.problem).toBeUndefined();
});

test("R107: during the replay of a state that differed, a read barrier waits, and a local query is refused", async () => {
  const group = new FakeGroup();
  const status = { ...group.status(), divergedBefore: 8 as LogIndex };
  group.status = () => status;
  const hub = new GroupHub("main" as GroupName, systemClock, scheduler);
  hub.attach(group);
  const results: unknown[] = [];
  hub.catchUp((isCurrent) => void results.push(isCurrent));
  hub.query(Uint8Array.of(9), "local", ({ kind }) => results.push(kind));
  await until(() => results.length > 0, "the local query ends");
  expect([results, group.queries.length]).toEqual([["refused"], 1]);
});

test("a member that can't store that its state differs goes on, with a warning", () => {
  const logger = new Notes();
  const memory = { noteDiverged: () => assert.fail("no space left") };
  const options = { self: "a", logger, memory } as unknown as HostingOptions;
  new GroupReporter("main" as GroupName, options).diverged(8, Uint8Array.of(1));
  expect(logger.lines.at(-1)).toMatch(/a restart will not know .* no space left/);
});

test("a contradiction names both entries by term, and by time if it is known", () => {
  const place = { from: "b" as AgentId, term: 3 as Term, decided: { term: 2 as Term, index: 9 as LogIndex } };
  const own = { term: 2 as Term, time: Date.UTC(2026, 0, 2) * 1000 };
  const entries = { kind: "entry", index: 4 as LogIndex, own, theirs: { term: 3 as Term } } as const;
  expect(describeContradiction("a", { ...place, ...entries })).toBe(
    "b, in term 3, has another entry 4 (of term 3) than a (of term 2, written 2026-01-02T00:00:00.000Z); a knows what was decided up to entry 9",
  );
});

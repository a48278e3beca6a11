/**
 * Goal: a client can neither forge its identity nor use another client's session. Method: a hub with a real state and a fake
 * group, and clients that write their own commands.
 */
import { setImmediate as turn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { FakeGroup } from "../../test/support/fake-group.ts";
import { StateLog } from "../../test/support/state-log.ts";
import { decodeText, encodeCommand, encodeText, entryPayload, type EntryKind } from "../core/index.ts";
import type { GroupName } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { systemClock } from "../platform/clock.ts";
import { LoopScheduler } from "../platform/scheduler.ts";
import { clientIds } from "../state/access.ts";
import { accessMachine } from "../state/grants.ts";
import { callBytes, decodeAnswer } from "../state/index.ts";
import { TableMachine } from "../state/table.ts";
import { ifAllowed } from "./answers.ts";
import { ClientGuard } from "./client-guard.ts";
import { whyRequestDenied, whySessionDenied } from "./group-guard.ts";
import { GroupHub } from "./group-hub.ts";
import { LocalGateway } from "./local-gateway.ts";

/** Session 1 is the agent's. Eve may only read, and sends what she likes. */
function setUp(role = "read") {
  const scheduler = new LoopScheduler();
  onTestFinished(() => scheduler.close());
  const log = new StateLog();
  log.append("openSession", 77, 0, encodeText("agent"));
  log.command(1, 1, callBytes("grant", { name: "eve", role }), { machine: accessMachine });
  const proposed: Uint8Array[] = [];
  const group = Object.assign(new FakeGroup("main", "a"), {
    applied: log.state.applied,
    propose: (commands: readonly Uint8Array[]) => void proposed.push(...commands),
  });
  group.query = (_question, _at, done) =>
    void setImmediate(() => done({ kind: "reply", bytes: new Uint8Array(9) }));
  const hub = new GroupHub("main" as GroupName, systemClock, scheduler);
  hub.attach(group, log.state.access);
  const heard: string[] = [];
  const nothing = (): void => {};
  const eve = {
    client: "certificate eve",
    answered: (session: number, _: number, answer: Uint8Array) =>
      void heard.push(`${session} ${decodeAnswer(answer).kind}`),
    refused: (session: number, _: number, { kind }: { kind: string }) =>
      void heard.push(`${session} ${kind}`),
    progressed: nothing,
    interrupted: nothing,
    statusChanged: nothing,
    closed: nothing,
  };
  hub.subscribe(eve);
  const send = async (...commands: (readonly [EntryKind, number, number])[]): Promise<void> => {
    const forged = encodeText("agent");
    hub.propose(
      eve,
      commands.map(([kind, session, sequence]) =>
        encodeCommand({ kind, session, sequence, unsettled: 1 }, forged),
      ),
    );
    await turn();
    await turn();
  };
  return { log, hub, group, scheduler, proposed, heard, send };
}

test("S37: the agent writes who opens a session, whatever the client wrote there", async () => {
  const { proposed, send } = setUp();
  await send(["openSession", 5, 0], ["openSession", 5, 0], ["openSession", 6, 3]);
  const clients = proposed.map((command) => decodeText(entryPayload(command, 0)));
  expect(clients).toEqual(["certificate eve", "certificate eve", "certificate eve"]);
});

test("S37: commands in the session of another client never enter the log", async () => {
  const { proposed, heard, send } = setUp();
  await send(["command", 1, 2], ["command", 1, 1], ["openSession", 1, 0], ["closeSession", 1, 0]);
  expect(proposed).toHaveLength(1);
  expect(heard).toEqual(["1 sessionExpired", "1 sessionExpired", "1 sessionExpired"]);
});

test("S37: an agent that is behind takes no command of a session that it does not know yet", async () => {
  const { proposed, heard, send } = setUp();
  await send(["command", 3, 1]);
  expect([proposed, heard]).toEqual([[], ["3 notReady"]]);
});

test("S37: a nonce that is the number of a session brings none of its answers", async () => {
  const { log, hub, heard, send } = setUp();
  await send(["openSession", 1, 0]);
  const answer = log.commandBytes(1, 2, callBytes("grant", { name: "x", role: "read" }), {
    machine: accessMachine,
  });
  hub.applied(log.entries.at(-1)!, 0, answer);
  expect(heard).toEqual([]);
});

test("S37: an admin may repeat a command of another client's session, but send no new one", async () => {
  const { proposed, heard, send } = setUp("admin");
  await send(["command", 1, 1], ["command", 1, 2], ["closeSession", 1, 1]);
  expect([proposed.length, heard]).toEqual([1, ["1 sessionExpired", "1 sessionExpired"]]);
});

test("a client without a role gets no session", async () => {
  const { hub, proposed, heard, send } = setUp("none");
  await send(["openSession", 5, 0]);
  expect([proposed, heard]).toEqual([[], ["5 rejected"]]);
  expect(whySessionDenied(hub.access, "certificate eve")).toMatch(/eve has the role none\.$/);
});

test("S39: another group's token can't wait for the log of a group that is under repair", () => {
  const clients = [clientIds.token("0".repeat(64), "eve"), clientIds.certificate("bob"), clientIds.local];
  const denied = clients.map((client) => whyRequestDenied(undefined, client, "entries", 1) !== undefined);
  expect(denied).toEqual([true, false, false]);
});

test("a request waits for a role that was just granted elsewhere, unless it is cancelled", async () => {
  const { log, hub } = setUp("none");
  const events: string[] = [];
  const ask = (name: string) =>
    ifAllowed(
      hub,
      "certificate eve",
      "entries",
      { from: 1 },
      () => void events.push(name),
      (why) => events.push(why),
    );
  ask("kept");
  ask("cancelled")?.();
  log.command(1, 2, callBytes("grant", { name: "eve", role: "read" }), { machine: accessMachine });
  await turn();
  expect(events).toEqual(["kept"]);
});

test("an agent that can't be sure of the roles gives no order for a client", () => {
  const { hub, group, scheduler } = setUp("admin");
  group.query = (_question, _at, done) => done({ kind: "refused", refusal: { kind: "notLeader" } });
  const [order, done] = [vi.spyOn(group, "order"), vi.fn<(result: unknown) => void>()];
  new LocalGateway(hub, scheduler, "certificate eve").order({ kind: "transfer", to: undefined }, done);
  expect([order.mock.calls, done.mock.calls]).toEqual([[], [[{ kind: "notLeader" }]]]);
});

test.each([
  ["a", true, "a", clientIds.agent],
  ["a", true, "b", clientIds.local],
  ["a", true, undefined, clientIds.local],
  ["a", false, "a", clientIds.certificate("a")],
  ["stranger", true, "stranger", clientIds.certificate("stranger")],
])("the certificate of %s (of an agent: %s) that claims to be %s is %s", (name, isAgent, asAgent, client) => {
  const guard = new ClientGuard({ hubs: () => [], isAgent: (id) => id === "a" || id === "b" });
  expect(guard.identify({ where: "", party: { name, isAgent } }, { asAgent })).toBe(client);
});

test("a new agent's certificate gets in without a role, and a client's does not", async () => {
  const { hub } = setUp("none");
  const guard = new ClientGuard({ hubs: () => [hub], isAgent: () => false });
  guard.review(hub);
  const enter = (isAgent: boolean) => guard.identify({ where: "", party: { name: "eve", isAgent } }, {});
  expect(enter(true)).toBe(clientIds.certificate("eve"));
  expect(await enter(false)).toMatchObject({ code: "DENIED" });
});

test("an agent that may be behind does not deny a certificate", async () => {
  const { hub, group, log } = setUp("none");
  const guard = new ClientGuard({ hubs: () => [hub], isAgent: () => false });
  guard.review(hub);
  const enter = async () => guard.identify({ where: "", party: { name: "eve", isAgent: false } }, {});
  const catchingUp = enter();
  group.query = (_question, _at, done) => done({ kind: "refused", refusal: { kind: "notLeader" } });
  expect(await enter()).toMatchObject({ code: "NO_QUORUM" });
  log.command(1, 2, callBytes("grant", { name: "eve", role: "read" }), { machine: accessMachine });
  expect(await catchingUp).toBe(clientIds.certificate("eve"));
});

test("new clients cost a group that does not know them no query, and have the roles of strangers there", () => {
  const { hub, log } = setUp();
  const grantOthers = (sequence: number, role: string): void =>
    void log.command(1, sequence, callBytes("grant", { name: "@others", role }), { machine: accessMachine });
  grantOthers(2, "write");
  const guard = new ClientGuard({ hubs: () => [hub], isAgent: () => false });
  guard.review(hub);
  const closed: string[] = [];
  const visit = (name: string): unknown[] => [
    log.state.access.ownerOf(`hash-${name}`),
    ...[clientIds.token(`hash-${name}`, name), clientIds.certificate(name)].map((client) => {
      guard.watch(client, () => closed.push(client));
      return guard.whyAgentUseDenied(client, "admin");
    }),
  ];
  visit("ann");
  using query = vi.spyOn(TableMachine.prototype, "query");
  expect(visit("bob")).toEqual([
    undefined,
    expect.stringContaining("bob has the role none"),
    expect.stringContaining("bob has the role write"),
  ]);
  expect(query).not.toHaveBeenCalled();
  expect(visit("eve")[2]).toContain("eve has the role read");
  grantOthers(3, "read");
  guard.review(hub);
  expect(closed).toEqual(["certificate ann", "certificate bob"]);
});

test("among many groups without roles, the last opened and those that are behind are asked before a denial", async () => {
  const asked = new Set<number>();
  const hubs = Array.from({ length: 100 }, (_, at) => ({
    isBehind: at === 50,
    catchesUp: async () => asked.add(at).has(at),
  }));
  const guard = new ClientGuard({ hubs: () => hubs as unknown as GroupHub[], isAgent: () => false });
  expect(await guard.identify({ where: "" }, { token: new Uint8Array(32) })).toMatchObject({
    code: "DENIED",
  });
  expect([asked.has(50), asked.has(99), asked.size]).toEqual([true, true, 16]);
});

test("a client hears that a group is silent before its handshake times out", async () => {
  const catchesUp = vi.fn<GroupHub["catchesUp"]>().mockResolvedValue(false);
  const guard = new ClientGuard({ hubs: () => [{ catchesUp } as unknown as GroupHub], isAgent: () => false });
  const refusal = await guard.identify({ where: "" }, { token: new Uint8Array(32) });
  expect(refusal).toMatchObject({ code: "NO_QUORUM" });
  expect(catchesUp.mock.lastCall?.[0]).toBeLessThan(limits.handshakeMsMax);
});

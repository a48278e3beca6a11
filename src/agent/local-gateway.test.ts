/** The gateway of a member that is still starting: it talks to a hub without a group, then moves to the group's own. */
import { expect, test, vi } from "vitest";
import { FakeGroup } from "../../test/support/fake-group.ts";
import { encodeCommand } from "../core/entry.ts";
import type { GroupName } from "../core/ids.ts";
import type { HostedGroup } from "../driver/hosted.ts";
import { systemClock } from "../platform/clock.ts";
import { LoopScheduler } from "../platform/scheduler.ts";
import { clientIds } from "../state/access.ts";
import { ReplicatedState } from "../state/replicated.ts";
import { GroupHub } from "./group-hub.ts";
import { LocalGateway } from "./local-gateway.ts";

const scheduler = new LoopScheduler();
const command = encodeCommand({ kind: "command", session: 1, sequence: 1, unsettled: 1 }, new Uint8Array(2));
const newHub = (): GroupHub => new GroupHub("main" as GroupName, systemClock, scheduler);
const turn = async (): Promise<void> =>
  new Promise((resolve) => void setImmediate(() => setImmediate(resolve)));

function starting(): { gateway: LocalGateway; told: string[]; group: FakeGroup; hub: GroupHub } {
  const gateway = new LocalGateway(newHub(), scheduler);
  const told: string[] = [];
  gateway.listen({
    answered: () => told.push("answered"),
    refused: () => told.push("refused"),
    progressed: () => told.push("progressed"),
    interrupted: () => told.push("interrupted"),
    statusChanged: () => told.push("status"),
    closed: () => told.push("closed"),
  });
  const group = new FakeGroup();
  const hub = newHub();
  group.observer = hub;
  hub.attach(group);
  return { gateway, told, group, hub };
}

test("callers ask again, and repeat their commands, once the group has come up", async () => {
  const { gateway, told, group, hub } = starting();
  const got: string[] = [];
  gateway.propose([command]);
  gateway.entries(1, ({ kind }) => got.push(kind));
  gateway.entries(1, ({ kind }) => got.push(kind))();
  // Without a group, nobody knows where its log ends.
  gateway.now(({ kind }) => got.push(kind));
  await turn();
  expect(got).toEqual(["lost"]);
  expect(gateway.status()).toBeUndefined();
  gateway.moveTo(hub);
  expect(got).toEqual(["lost", "lost"]);
  expect(told).toEqual(["status", "interrupted"]);
  expect(group.proposals).toEqual([]);
  gateway.propose([command]);
  group.apply(1, 1, Uint8Array.of(1));
  expect(told.at(-1)).toBe("answered");
});

test("D10: the group hears that a caller has cancelled its query", () => {
  const { gateway, group, hub } = starting();
  const cancel = vi.fn<() => void>();
  vi.spyOn(group as HostedGroup, "query").mockReturnValue(cancel);
  gateway.moveTo(hub);
  gateway.query(new Uint8Array(1), "local", () => {})();
  expect(cancel).toHaveBeenCalledOnce();
});

test("a gateway that was closed before does not move", async () => {
  const { gateway, told, hub } = starting();
  gateway.close();
  gateway.moveTo(hub);
  await turn();
  expect(told).toEqual(["closed"]);
});

test.each([
  ["waits", 1],
  ["cancels", 0],
  ["closes", 0],
])("a caller that %s while its role is checked gives %i orders", async (action, count) => {
  const { group, hub } = starting();
  hub.attach(group, new ReplicatedState({}).access);
  const gateway = new LocalGateway(hub, scheduler, clientIds.local);
  const cancel = gateway.order({ kind: "transfer", to: undefined }, () => {});
  if (action === "cancels") cancel();
  if (action === "closes") gateway.close();
  await turn();
  group.queries[0]!.done({ kind: "reply", bytes: new Uint8Array() });
  expect(group.orders).toHaveLength(count);
});

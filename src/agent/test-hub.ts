/** A hub over a fake group. */
import { FakeGroup } from "../../test/support/fake-group.ts";
import { encodeCommand } from "../core/entry.ts";
import type { QuorateError } from "../core/errors.ts";
import type { GroupName } from "../core/ids.ts";
import type { Clock, Scheduler } from "../driver/world.ts";
import { systemClock } from "../platform/clock.ts";
import { GroupHub } from "./group-hub.ts";
import type { Subscriber } from "./subscribers.ts";
import { LoopScheduler } from "../platform/scheduler.ts";

export const scheduler = new LoopScheduler();
export const turn = async (): Promise<void> =>
  new Promise((resolve) => void setImmediate(() => setImmediate(resolve)));
export const answer = Uint8Array.of(1, 2, 3);
export const question = Uint8Array.of(9);

export function command(session: number, sequence: number): Uint8Array {
  return encodeCommand({ kind: "command", session, sequence, unsettled: 1 }, new Uint8Array(2));
}

export class Listener implements Subscriber {
  readonly client = "agent";
  readonly log: string[] = [];
  answered(session: number, sequence: number, bytes: Uint8Array): void {
    this.log.push(`answered ${session}/${sequence} ${bytes.byteLength}`);
  }
  refused(session: number, sequence: number, refusal: { kind: string }): void {
    this.log.push(`refused ${session}/${sequence} ${refusal.kind}`);
  }
  progressed(session: number, sequence: number, state: string): void {
    this.log.push(`${state} ${session}/${sequence}`);
  }
  interrupted(): void {
    this.log.push("interrupted");
  }
  statusChanged(): void {
    this.log.push("status");
  }
  closed(error?: QuorateError): void {
    this.log.push(`closed ${error?.code ?? ""}`);
  }
}

export function hosted(clock: Clock = systemClock, tasks: Scheduler = scheduler) {
  const group = new FakeGroup();
  const hub = new GroupHub("main" as GroupName, clock, tasks);
  group.observer = hub;
  hub.attach(group);
  return { group, hub };
}

export function withListener(): { group: FakeGroup; hub: GroupHub; listener: Listener; leave: () => void } {
  const { group, hub } = hosted();
  const listener = new Listener();
  return { group, hub, listener, leave: hub.subscribe(listener) };
}

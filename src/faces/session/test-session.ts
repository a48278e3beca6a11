/** A session client over a gateway and a clock that the test drives. */
import type { ProgressState } from "../../core/decision.ts";
import { checkCall, type Call } from "../options.ts";
import { writeBytes } from "./pending-command.ts";
import { LastSeen } from "./last-seen.ts";
import { SessionClient, type SessionOptions } from "./session-client.ts";
import { Waiters } from "../waiters.ts";
import { FakeClock } from "../test-clock.ts";
import { FakeGateway, type Applied } from "../test-gateway.ts";

export interface World {
  readonly clock: FakeClock;
  readonly gateway: FakeGateway;
  readonly session: SessionClient;
  readonly waiters: Waiters;
}

export function world(limits: Partial<SessionOptions> = {}, seed?: number): World {
  const clock = new FakeClock(seed);
  const gateway = new FakeGateway();
  const waiters = new Waiters(clock);
  const lastSeen = new LastSeen();
  const parts = { gateway, clock, waiters, lastSeen, newRequestId: () => clock.unique() };
  const session = new SessionClient({ ...parts, proposer: "ann", ...limits });
  gateway.listen({
    answered: (...told) => session.answered(...told),
    refused: (...told) => session.refused(...told),
    progressed: (...told) => session.progressed(...told),
    interrupted: () => session.interrupted(),
    statusChanged: () => {},
    closed: (error) => session.close(error),
  });
  return { clock, gateway, session, waiters };
}

/** A client whose session is open and has no unanswered commands. */
export async function opened(limits: Partial<SessionOptions> = {}): Promise<World> {
  const ready = world(limits);
  const first = run(ready, "first");
  ready.clock.tick();
  ready.gateway.deliver();
  ready.clock.tick();
  ready.gateway.deliver();
  await first;
  ready.gateway.applied.length = 0;
  ready.gateway.proposals = 0;
  return ready;
}

export function run({ session }: World, text: string, call?: Call, machine = "m"): Promise<string> {
  const bytes = new TextEncoder().encode(text);
  return session.run(
    { machine, write: writeBytes, decode: (answer) => new TextDecoder().decode(answer) },
    bytes,
    checkCall(call),
  );
}

export function runAsLeader({ session }: World, text: string, call?: Call): Promise<boolean> {
  const bytes = new TextEncoder().encode(text);
  return session.run(
    { machine: "m", write: writeBytes, decode: () => true, unlessLeader: { value: false } },
    bytes,
    checkCall(call),
  );
}

/** A call that observes its progress; `seen` collects the reported states. */
export function runTracked(
  { session }: World,
  text: string,
  call?: Call,
): { readonly answer: Promise<string>; readonly seen: ProgressState[] } {
  const seen: ProgressState[] = [];
  const command = {
    machine: "m",
    write: writeBytes,
    decode: (answer: Uint8Array) => new TextDecoder().decode(answer),
    progressed: (state: ProgressState) => void seen.push(state),
  };
  return { answer: session.run(command, new TextEncoder().encode(text), checkCall(call)), seen };
}

export const texts = (applied: readonly Applied[]): string[] => applied.map(({ text }) => text);

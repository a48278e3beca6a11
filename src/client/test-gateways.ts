/** Clients for the tests of gateways to other agents. */
import { createServer } from "node:net";
import { onTestFinished } from "vitest";
import type { FakeGroup } from "../../test/support/fake-group.ts";
import { freePort } from "../../test/support/runtime.ts";
import { encodeCommand } from "../core/entry.ts";
import { ClientPool, type ClientOptions } from "./client-pool.ts";
import type { Gateway } from "../net/gateway.ts";

export const answer = Uint8Array.of(1, 2, 3);
export const question = Uint8Array.of(9);

export function command(session: number, sequence: number, payloadBytes = 2): Uint8Array {
  return encodeCommand(
    { kind: sequence === 0 ? "openSession" : "command", session, sequence, unsettled: 1 },
    new Uint8Array(payloadBytes),
  );
}

export function client(options: ClientOptions): {
  pool: ClientPool;
  gateway: ReturnType<ClientPool["gateway"]>;
  log: string[];
} {
  const pool = new ClientPool(options);
  onTestFinished(() => pool.close());
  const gateway = pool.gateway("main");
  return { pool, gateway, log: listen(gateway) };
}

export function listen(gateway: Gateway): string[] {
  const log: string[] = [];
  gateway.listen({
    answered: (session, sequence, bytes) => log.push(`answered ${session}/${sequence} ${bytes.byteLength}`),
    refused: (session, sequence, { kind }) => log.push(`refused ${session}/${sequence} ${kind}`),
    progressed: (session, sequence, state) => log.push(`${state} ${session}/${sequence}`),
    interrupted: () => log.push("interrupted"),
    statusChanged: (status) => log.push(`status ${status.self} ${status.role} ${status.term}`),
    closed: (error) => log.push(`closed ${error?.code ?? ""}`),
  });
  return log;
}

export function leads(groups: readonly FakeGroup[], leader: number, term = 1): void {
  const id = groups[leader]?.self;
  for (const [position, group] of groups.entries())
    group.lead(position === leader ? "leader" : "follower", id, term);
}

/** Accepts connections and never answers, like a suspended process. */
export async function silentServer(): Promise<{ readonly address: string; dials: number }> {
  const port = await freePort();
  const silent = { address: `127.0.0.1:${port}`, dials: 0 };
  const server = createServer(() => (silent.dials += 1));
  onTestFinished(() => void server.close());
  await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
  return silent;
}

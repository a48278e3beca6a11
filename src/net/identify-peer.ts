/** Asks the agent at an address for its name and its public key. */
import type { QuorateError } from "../core/errors.ts";
import type { Address, AgentId } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { dialAddress, type HostPort } from "../platform/address.ts";
import { controllerUnder } from "../platform/signals.ts";
import { noSource } from "./connection.ts";
import { dial } from "./dial.ts";
import type { Welcome } from "./handshake.ts";
import type { Credentials } from "./tls/credentials.ts";

/** Who asks. */
export interface Asker {
  readonly self: AgentId;
  readonly cluster: Uint8Array;
  readonly credentials?: Credentials | undefined;
}

/** `expected`: the agent that should be there; empty: any. Resolves to the reason if it does not answer, or once `signal` aborts. */
export async function identifyPeer(
  { self, cluster, credentials }: Asker,
  to: HostPort,
  expected: AgentId | "",
  signal?: AbortSignal,
): Promise<Welcome | QuorateError> {
  const over = controllerUnder(signal);
  return new Promise<Welcome | QuorateError>((resolve) => {
    const connection = dial({
      to,
      credentials,
      // We ask as a client: an agent that does not know us yet would refuse us as a peer.
      hello: { role: "client", cluster, from: self, to: expected },
      source: noSource,
      frameBytesMax: limits.handshakeBytesMax,
      welcomed: (welcome, opened) => {
        resolve(welcome);
        opened.close("the agent is identified");
        return { frame: () => {}, closed: () => {} };
      },
      failed: resolve,
    });
    const giveUp = (): void => connection.close("we stopped waiting");
    if (over.signal.aborted) giveUp();
    else over.signal.addEventListener("abort", giveUp);
  }).finally(() => over.abort());
}

/** The public keys of the agents that answer at these addresses before `signal` aborts. */
export async function askForKeys(
  asker: Asker,
  agents: ReadonlyMap<AgentId, Address>,
  signal?: AbortSignal,
): Promise<ReadonlyMap<AgentId, Uint8Array>> {
  const keys = new Map<AgentId, Uint8Array>();
  const ask = async ([id, address]: readonly [AgentId, Address]): Promise<void> => {
    const told = await identifyPeer(asker, dialAddress(address, `address of ${id}`), id, signal);
    if ("key" in told) keys.set(id, told.key);
  };
  await Promise.all([...agents].map(ask));
  return keys;
}

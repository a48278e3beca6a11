/** Where to find agents. */
import type { Credentials } from "../../net/tls/credentials.ts";

/** How to find one agent. */
export interface AgentPlace {
  /** Undefined if only its address is known. */
  readonly id: string | undefined;
  /** The address that people are shown. */
  readonly address: string;
  /** The address or socket path to connect to. */
  readonly target: string;
  /** Keys for connections by address. */
  readonly credentials: Credentials | undefined;
  /** Whether it seems to run. */
  readonly isLikely: boolean;
  /** Undefined if only its address is known. */
  readonly dataFolder: string | undefined;
  /** Why it can't run. Empty if nothing is known. */
  readonly note: string;
  /** The cluster that lists this address, if the user did not give it. Another one may have got the port since. */
  readonly listedBy?: Uint8Array | undefined;
}

/** What a client needs to connect to the agents. */
export interface Reach {
  readonly agents: readonly string[];
  readonly credentials: Credentials | undefined;
  readonly listedBy?: Uint8Array | undefined;
}

export function reachThrough(places: readonly AgentPlace[]): Reach {
  const listedBy = places.find((place) => place.listedBy !== undefined)?.listedBy;
  return { agents: places.map(({ target }) => target), credentials: places[0]?.credentials, listedBy };
}

/** For an agent whose data is not here. */
export function remotePlace(
  id: string | undefined,
  address: string,
  credentials: Credentials | undefined,
): AgentPlace {
  return { id, address, target: address, credentials, isLikely: true, dataFolder: undefined, note: "" };
}

/** An agent's listen, advertise and join addresses. They are validated before anything is opened. */
import { badOption } from "../core/arguments.ts";
import { agentId, type AgentId } from "../core/ids.ts";
import {
  dialAddress,
  formatAddress,
  isEverywhere,
  parseAddress,
  requireReach,
  type HostPort,
} from "../platform/address.ts";

export const defaultListen = "127.0.0.1:7400";

export interface PlaceOptions {
  /** `host:port`. Default `127.0.0.1:7400`; port 0 stands for any free one, and `0.0.0.0` or `[::]` for every interface. */
  readonly listen?: string | undefined;
  /** The address that others dial, if it differs: in a container, behind NAT, or on every interface. Port 0: the bound port. */
  readonly advertise?: string | undefined;
  /** Addresses of other agents, whose ids need not be known. Retried until they answer. May include this agent's own. */
  readonly join?: readonly string[] | undefined;
  /** Other agents whose ids are known. */
  readonly peers?: readonly { readonly id: string; readonly address: string }[] | undefined;
}

export interface Places {
  readonly listen: HostPort;
  readonly advertise: HostPort | undefined;
  readonly peers: ReadonlyMap<AgentId, HostPort>;
  readonly join: readonly HostPort[];
}

/** Throws `BAD_NAME` and `BAD_OPTION`, and `DENIED` for an address beyond this machine without keys. */
export function checkPlaces(self: AgentId, options: PlaceOptions, credentials: object | undefined): Places {
  const listen = parseAddress(options.listen ?? defaultListen, "listen address");
  requireReach(listen, credentials, "listen address");
  const advertise =
    options.advertise === undefined ? undefined : parseAddress(options.advertise, "address to advertise");
  if (isEverywhere(advertise ?? listen)) {
    throw badOption(
      `${formatAddress(advertise ?? listen)} stands for every interface, and others can't reach an agent there.`,
      "Say where they do: `advertise`, or --advertise, with this machine's address or name.",
    );
  }
  if (advertise !== undefined) requireReach(advertise, credentials, "address to advertise");
  const peers = checkPeers(self, advertise ?? listen, options, credentials);
  return { listen, advertise, peers, join: checkJoin(advertise ?? listen, peers, options, credentials) };
}

/** The advertised address of an agent that has bound `port`. */
export function reachedAt({ listen, advertise }: Places, port: number): string {
  const { host, port: wanted } = advertise ?? { host: listen.host, port: 0 };
  return formatAddress({ host, port: wanted === 0 ? port : wanted });
}

/** Throws `BAD_OPTION` where a peer is named twice, or two agents would listen at one address. */
function checkPeers(
  self: AgentId,
  own: HostPort,
  options: PlaceOptions,
  credentials: object | undefined,
): ReadonlyMap<AgentId, HostPort> {
  const peers = new Map<AgentId, HostPort>();
  const takenBy = new Map(own.port === 0 ? [] : [[formatAddress(own), self]]);
  for (const { id, address } of options.peers ?? []) {
    const peer = agentId(id);
    // The list may name the whole cluster, so skip this agent.
    if (peer === self) continue;
    if (peers.has(peer)) {
      throw badOption(`The peer ${peer} is named twice.`, "Name each peer once, with one address.");
    }
    const at = withinReach(address, `address of ${peer}`, credentials);
    const other = takenBy.get(formatAddress(at));
    if (other !== undefined) {
      throw badOption(
        `The agents ${other} and ${peer} have the same address ${formatAddress(at)}.`,
        "Give each the address where it listens.",
      );
    }
    takenBy.set(formatAddress(at), peer);
    peers.set(peer, at);
  }
  return peers;
}

/** The join addresses, without this agent's own and those of named peers. */
function checkJoin(
  own: HostPort,
  peers: ReadonlyMap<AgentId, HostPort>,
  { join = [] }: PlaceOptions,
  credentials: object | undefined,
): HostPort[] {
  const searched = new Map(
    join.map((address) => {
      const at = withinReach(address, "address to join", credentials);
      return [formatAddress(at), at];
    }),
  );
  for (const at of [own, ...peers.values()]) searched.delete(formatAddress(at));
  return [...searched.values()];
}

function withinReach(address: string, what: string, credentials: object | undefined): HostPort {
  const at = dialAddress(address, what);
  requireReach(at, credentials, what);
  return at;
}

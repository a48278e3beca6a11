/** Finds out who an agent's clients are, and closes the connections of those that lose a right (S39). */
import { notDone, type QuorateError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import { utf8Length } from "../core/text.ts";
import { type Cancel, deniedError } from "../net/gateway.ts";
import type { Visitor } from "../net/tls/entrance.ts";
import { hashOfToken } from "../net/token.ts";
import {
  allows,
  type ClientId,
  clientIds,
  deniedStart,
  defaultRights,
  whyDenied,
  proofOf,
  type Rights,
} from "../state/access.ts";
import { type ClientRole, otherCertificates } from "../state/grants.ts";
import type { GroupHub } from "./group-hub.ts";

export interface ClientGuardOptions {
  readonly hubs: () => readonly GroupHub[];
  /** Whether this is the id of this agent or of one that it knows. */
  readonly isAgent: (name: string) => boolean;
  /** Whether a group besides those `asked` may have roles that this agent is yet to load. */
  readonly awaitsGroup?: (asked: ReadonlySet<GroupHub>) => boolean;
  /** Clients that prove no name are admins here, whatever the groups have decided. */
  readonly localAdmin?: boolean | undefined;
}

/** What a client says of itself. */
export interface Introduction {
  readonly token?: Uint8Array | undefined;
  /** The agent that it claims to be. Set only if it also knows the cluster's id, as agents do. */
  readonly asAgent?: string | undefined;
}

interface Guest {
  readonly client: ClientId;
  readonly roleIn: (hub: GroupHub) => Role;
  readonly close: () => void;
  readonly had: Map<GroupHub, Role>;
}

type Role = Pick<Rights, "role" | "prefixes">;

/** Before a denial we ask the groups with roles, and at most this many others: there may be thousands. */
const otherGroupsMax = 16;
/** Shorter than a handshake, so that the client still gets our refusal. */
const catchUpMsMax = limits.handshakeMsMax - 1000;
const anyCertificate = clientIds.certificate(otherCertificates);

/**
 * What an agent calls itself as a client of another. Not its id: a program may have the same name by chance, such as that of its
 * host. An id of 64 characters leaves no room for the `@`.
 */
export function clientNameOf(agent: string): string {
  return agent.length < 64 ? `@${agent}` : agent;
}

/** The reverse of {@link clientNameOf}; undefined for the name of any other client. */
export function agentNamed(client: string): string | undefined {
  const agent = client.replace(/^@/, "");
  return clientNameOf(agent) === client ? agent : undefined;
}

export class ClientGuard {
  readonly #options: ClientGuardOptions;
  readonly #guests = new Set<Guest>();
  readonly #withGrants = new Map<string, GroupHub>();

  constructor(options: ClientGuardOptions) {
    this.#options = options;
  }

  /** Who the client is, or why it may not come in. Takes a round of messages only before we deny a token or certificate. */
  identify(
    visitor: Visitor,
    { token, asAgent }: Introduction,
  ): ClientId | QuorateError | Promise<ClientId | QuorateError> {
    const { party, objection } = visitor;
    if (token !== undefined && (objection === undefined || visitor.needsToken === true)) {
      const hash = hashOfToken(token);
      return this.#admit("the token", "is unknown or revoked", (hubs) => ownerOf(hash, hubs));
    }
    if (objection !== undefined) return refused(objection);
    const { isAgent, localAdmin, hubs } = this.#options;
    if (party === undefined || (party.isAgent && isAgent(party.name))) {
      const isOne =
        asAgent !== undefined && isAgent(asAgent) && (party === undefined || party.name === asAgent);
      // Programs read an agent's keys from its folder, so those keys prove no more than the socket in that folder does.
      return isOne || localAdmin === true ? clientIds.agent : clientIds.local;
    }
    const client = clientIds.certificate(party.name);
    if (utf8Length(client) > limits.clientIdBytesMax) return refused("the certificate's name is too long");
    // A new agent needs the status in order to join, and a status needs no role.
    if (party.isAgent || this.#groups.length === 0) return client;
    const roleIn = rolesOf(client);
    return this.#admit(`the certificate of ${party.name}`, "has no role", () =>
      hubs().some((hub) => roleIn(hub).role !== "none") ? client : undefined,
    );
  }

  /**
   * Why the client may not use what belongs to no group: shared values and metrics. A token needs the role in its own group, other
   * clients in every group, even a failed one.
   */
  whyAgentUseDenied(client: ClientId, role: ClientRole): string | undefined {
    const proof = proofOf(client);
    const lacksToken = proof?.tokenHash === undefined;
    const all = Array.from(lacksToken ? this.#withGrants.values() : this.#groups, rolesOf(client));
    const isEnough = (rights: Role): boolean => allows(rights, { role });
    const deciding = lacksToken
      ? all.find((rights) => !isEnough(rights))
      : (all.find(isEnough) ?? all.find((rights) => rights.role !== "none") ?? defaultRights(client));
    return deciding && whyDenied({ ...deciding, ...proof }, { role });
  }

  /** Calls `close` once a group takes a right from the client, before this agent answers from any later state. */
  watch(client: ClientId, close: () => void): Cancel {
    const guest: Guest = { client, roleIn: rolesOf(client), close, had: new Map() };
    const byDefault = defaultRights(client);
    for (const hub of this.#groups) {
      const now = guest.roleIn(hub);
      // `review` assumes the default, so a token needs no entry for the many groups where it has no role.
      if (now.role !== byDefault.role) guest.had.set(hub, now);
    }
    this.#guests.add(guest);
    return () => this.#guests.delete(guest);
  }

  /** The roles of this group may have changed. */
  review(hub: GroupHub): void {
    if (hub.access?.hasGrants !== true) return;
    this.#withGrants.set(hub.name, hub);
    for (const guest of this.#guests) {
      const { role, prefixes } = guest.had.get(hub) ?? defaultRights(guest.client);
      const now = guest.roleIn(hub);
      guest.had.set(hub, now);
      if (allows(now, { role, names: prefixes })) continue;
      this.#guests.delete(guest);
      guest.close();
    }
  }

  /** The running groups that have decided on roles. */
  get #groups(): readonly GroupHub[] {
    return [...this.#withGrants.values()].filter((hub) => !hub.isClosed);
  }

  /**
   * Catches up before it denies: the role may have been granted through another agent, and a denied client gives up for good.
   * `find`: the client, if these groups let it in.
   */
  #admit(
    proof: string,
    fault: string,
    find: (hubs: readonly GroupHub[]) => ClientId | undefined,
  ): ClientId | Promise<ClientId | QuorateError> {
    const lookFurther = async (): Promise<ClientId | QuorateError> => {
      const asked = new Set([...this.#groups, ...this.#othersToAsk()]);
      const hubs = [...asked];
      const lacksGroup = hubs.length === 0 || this.#options.awaitsGroup?.(asked) === true;
      const areCurrent = await Promise.all(hubs.map(async (hub) => hub.catchesUp(catchUpMsMax)));
      // A group that we did not ask may have got its first role meanwhile.
      const client = find([...this.#groups, ...hubs]);
      if (client !== undefined) return client;
      if (lacksGroup)
        return notDone("NOT_READY", `it has no group yet that could know ${proof}`, "Try again in a moment.");
      if (areCurrent.every(Boolean)) return deniedError(`${deniedStart}${proof} ${fault}.`);
      return notDone(
        "NO_QUORUM",
        `it knows no role for ${proof}, and can't ask the others`,
        "Try again when a majority of the agents runs.",
      );
    };
    return find(this.#groups) ?? lookFurther();
  }

  /** The groups that are most likely to have their first role on its way: those with entries to apply, then the last opened. */
  #othersToAsk(): readonly GroupHub[] {
    const others = this.#options.hubs().filter((hub) => hub.access?.hasGrants !== true);
    const byLikelihood = new Set([...others.filter((hub) => hub.isBehind), ...others.toReversed()]);
    return [...byLikelihood].slice(0, otherGroupsMax);
  }
}

function ownerOf(hash: string, hubs: readonly GroupHub[]): ClientId | undefined {
  const [name] = hubs.flatMap((hub) => hub.access?.ownerOf(hash) ?? []);
  return name === undefined ? undefined : clientIds.token(hash, name);
}

/**
 * Finds the client's role in any group. All clients that a group does not know have the same role there, so we ask for that of a stand-in,
 * which the group has cached. After a failover, hundreds of clients would otherwise query a thousand groups each.
 */
function rolesOf(client: ClientId): (hub: GroupHub) => Role {
  const { name, tokenHash } = proofOf(client) ?? {};
  const key = tokenHash ?? name;
  const standIn = tokenHash === undefined ? anyCertificate : clientIds.stranger;
  return ({ access }) =>
    access?.rightsOf(key === undefined || access.mayKnow(key) ? client : standIn) ?? defaultRights(client);
}

function refused(why: string): QuorateError {
  return notDone(
    "DENIED",
    why,
    "An admin can give you a certificate (`quorate keys`) or a token (`quorate access`).",
  );
}

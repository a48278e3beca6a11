/**
 * Decides what a client may do in a group (S36 to S39), by the grants of `grants.ts`.
 *
 * The client's agent authenticates it, and writes its identity into the entry that opens the client's session. So the
 * state judges each command at its place in the log, and all agents refuse the same ones, however far behind one of them is.
 */
import { unlessMalformed } from "../core/errors.ts";
import { type ApplyContext, decodeText, equalBytes, limits, MalformedError } from "../core/index.ts";
import type { Json } from "../core/json.ts";
import { callBytes, callCodec, noSuchCall } from "./calls.ts";
import { decodeQuestion, encodeQuestion, type EnvelopeCursor } from "./envelope.ts";
import { Fields } from "./fields.ts";
import {
  accessMachine,
  type ClientRole,
  clientRoles,
  type Grant,
  localClients,
  otherCertificates,
} from "./grants.ts";
import type { Machines, NamedMachine } from "./machines.ts";
import { isPersonal, type Need, needOfCommand, needOfQuestion, needOfWatch } from "./needs.ts";
import { TableMachine } from "./table.ts";
import type { TokenOwner } from "./logins.ts";

/**
 * Who a client is: `agent` (an agent, or the program that hosts it), `local`, `certificate NAME`, or `token HASH NAME`. Empty for
 * sessions that were opened through an earlier program. Part of the log's format.
 */
export type ClientId = string;

export const clientIds = {
  agent: "agent",
  local: "local",
  certificate: (name: string): ClientId => `certificate ${name}`,
  token: (hash: string, name: string): ClientId => `token ${hash} ${name}`,
  /** A browser that has yet to sign in. No grant can have its name, so it has no role. */
  stranger: "token none @stranger",
} as const;

/** Empty if the bytes are not a valid client id, which only a faulty agent would write. */
export function clientIn(payload: Uint8Array): ClientId {
  try {
    return payload.length <= limits.clientIdBytesMax ? decodeText(payload) : "";
  } catch {
    return "";
  }
}

/** The name that a client has proven, and with which token, if any. */
export function proofOf(
  client: ClientId,
): { readonly name: string; readonly tokenHash?: string } | undefined {
  const [, tokenHash, name] = /^(?:certificate|token (\S+)) (.*)$/s.exec(client) ?? [];
  return name === undefined ? undefined : { name, ...(tokenHash !== undefined && { tokenHash }) };
}

export interface Rights extends Pick<Grant, "role" | "prefixes"> {
  /** The name that the client has proven. */
  readonly name?: string;
  /** The name of the grant that these rights come from, even if that grant does not exist yet. */
  readonly from?: string;
}

const allRights: Rights = { role: "admin" };
/** Size of the cache of clients' rights. Each change of grants clears it. */
const knownMax = 4096;
/** Up to this many grants are quick to list after each change. */
const listedMax = 256;

/** How refusals begin. They are ordinary rejections, so that programs of earlier releases understand them. */
export const deniedStart = "The group denies this: ";

/** Whether these rights are enough. */
export function allows({ role, prefixes }: Rights, need: Need): boolean {
  if (clientRoles.indexOf(role) < clientRoles.indexOf(need.role)) return false;
  if (prefixes === undefined || need.role === "none") return true;
  return need.names?.every((name) => prefixes.some((prefix) => name.startsWith(prefix))) === true;
}

/** The rights of a client in a group that has granted nothing. */
export function defaultRights(client: ClientId): Rights {
  return rightsUnder(client, () => undefined);
}

/** `browser`: the name under which the client's token is signed in, if it is a browser's. */
function rightsUnder(
  client: ClientId,
  grantOf: (name: string) => Grant | undefined,
  browser?: string,
): Rights {
  if (client === clientIds.agent) return allRights;
  const proof = proofOf(client);
  if (proof === undefined) return { ...allRights, ...limitsOf(grantOf(localClients)), from: localClients };
  const { name, tokenHash } = proof;
  const own = name.startsWith("@") ? undefined : grantOf(name);
  if (own === undefined && tokenHash === undefined)
    return { ...allRights, ...limitsOf(grantOf(otherCertificates)), name, from: otherCertificates };
  const isProven = own?.tokenHash === tokenHash || browser === name;
  return { role: "none", ...limitsOf(isProven ? own : undefined), name, from: name };
}

function limitsOf(grant: Grant | undefined): Partial<Rights> {
  return grant === undefined ? {} : { role: grant.role, ...(grant.prefixes && { prefixes: grant.prefixes }) };
}

/** Why these rights are not enough; undefined if they are. Replicated state: don't change the words. */
export function whyDenied(rights: Rights, need: Need): string | undefined {
  if (allows(rights, need)) return undefined;
  const { name = localClients, role, prefixes = [] } = rights;
  if (!allows({ role }, need))
    return `${deniedStart}${name} has the role ${role}, and this needs ${need.role}.`;
  return `${deniedStart}${name} may only use what begins with ${prefixes.map((each) => JSON.stringify(each)).join(" or ")}.`;
}

export class Access {
  /** Rises whenever rights may have changed. */
  revision = 0;
  readonly #machines: Machines;
  readonly #grants: NamedMachine;
  readonly #known = new Map<ClientId, Rights>();
  /** The names and token hashes of all grants. `unknown` if there are many, or if browsers have tokens too. */
  #listed: ReadonlySet<string> | "unknown" | undefined;
  /** Undefined if it is not open. */
  readonly session: (number: number) => { readonly client: ClientId; readonly last: number } | undefined;

  constructor(machines: Machines, session: Access["session"]) {
    this.#machines = machines;
    this.#grants = machines.named(accessMachine)!;
    this.session = session;
  }

  /** Whether the group has roles, so that sessions record their clients. False under the first rules. */
  get isAvailable(): boolean {
    return this.#grants.version > 0;
  }

  /** The group has decided on a role, or denied a command. */
  get hasGrants(): boolean {
    return this.#grants.isUsed;
  }

  changed(): void {
    this.revision += 1;
    this.#known.clear();
    this.#listed = undefined;
  }

  /** False if no grant has this name or token hash. Much quicker than a query, for agents that ask thousands of groups. */
  mayKnow(nameOrHash: string): boolean {
    this.#listed ??= this.#list();
    return this.#listed === "unknown" || this.#listed.has(nameOrHash);
  }

  #list(): ReadonlySet<string> | "unknown" {
    const { grants, next } = this.#ask<{ grants: Grant[]; next?: string }>("list", { rows: listedMax }) ?? {};
    const isAll = grants !== undefined && next === undefined;
    if (!isAll || grants.some(({ browsers }) => browsers !== undefined)) return "unknown";
    return new Set(grants.flatMap(({ name, tokenHash = name }) => [name, tokenHash]));
  }

  rightsOf(client: ClientId): Rights {
    let rights = this.#known.get(client);
    if (rights === undefined) {
      const owner = this.#ask<TokenOwner>("owner", { tokenHash: proofOf(client)?.tokenHash ?? null });
      rights = rightsUnder(
        client,
        (name) => this.#ask<Grant>("get", { name }),
        owner?.isBrowser && owner.name,
      );
      if (this.#known.size >= knownMax) this.#known.clear();
      this.#known.set(client, rights);
    }
    return rights;
  }

  /** The name to which the token with this hash belongs. */
  ownerOf(tokenHash: string): string | undefined {
    return this.mayKnow(tokenHash) ? this.#ask<TokenOwner>("owner", { tokenHash })?.name : undefined;
  }

  /** Remembers that the command of this entry is denied. */
  addDenial({ index, time }: Pick<ApplyContext, "index" | "time">): void {
    // Rules without this kind leave it out of snapshots, so it must stay unused.
    if (!this.isAvailable) return;
    // Omit the proposer's name, which may not be valid text.
    this.#grants.machine.apply(
      { name: "deny", argument: {} },
      { index, time, proposer: "", random: () => 0 },
    );
    this.#grants.isUsed = true;
  }

  wasDenied(index: number): boolean {
    return this.hasGrants && this.#ask("denied", { index }) === true;
  }

  /** The first index from which on we know which commands were denied. */
  get readableFrom(): number {
    return this.#ask("readableFrom", {}) ?? 1;
  }

  /** Why the client may not run this command; undefined if it may. The command ends at `end`. Throws `MalformedError`. */
  whyCommandDenied(
    client: ClientId,
    named: NamedMachine,
    bytes: Uint8Array,
    envelope: EnvelopeCursor,
    end: number,
  ): string | undefined {
    if (client === clientIds.agent) return undefined;
    const rights = this.rightsOf(client);
    const { machine } = named;
    if (named === this.#grants) return whyGrantDenied(rights, bytes.subarray(envelope.command, end));
    // An unauthenticated admin could create a token for any name, so it may act under any name.
    if (rights.role === "admin" && rights.name === undefined) return undefined;
    if (isPersonal(machine, bytes, envelope.command)) {
      const claimed = decodeText(bytes, envelope.proposer, envelope.proposerEnd);
      const proven = rights.name ?? "no name";
      if (claimed !== rights.name)
        return `${deniedStart}approvals, ballots and statements need a proven name, and this client proves ${proven}, not ${claimed}.`;
    }
    if (machine instanceof TableMachine && machine.isForAdmins(bytes.subarray(envelope.command, end)))
      return whyDenied(rights, { role: "admin" });
    if (allows(rights, writeAnything)) return undefined;
    return whyDenied(rights, needOfCommand(machine, bytes.subarray(envelope.command, end)));
  }

  /** Why the client may not ask this question, or watch with this filter. */
  whyReadDenied(client: ClientId, kind: "question" | "filter", bytes: Uint8Array): string | undefined {
    const rights = this.rightsOf(client);
    if (allows(rights, readAnything)) return undefined;
    // The empty question reveals only the applied index.
    if (kind === "question" && (bytes.length === 1 || isWhoAmI(bytes))) return undefined;
    try {
      const { machine: name, question } = decodeQuestion(bytes);
      const machine = name === accessMachine ? undefined : this.#machines.named(name)?.machine;
      const needOf = kind === "question" ? needOfQuestion : needOfWatch;
      return whyDenied(rights, machine === undefined ? readAnything : needOf(machine, question));
    } catch (thrown) {
      if (thrown instanceof MalformedError) return whyDenied(rights, readAnything);
      throw thrown;
    }
  }

  #ask<T>(name: string, argument: Json): T | undefined {
    if (!this.hasGrants) return undefined;
    // A certificate of another authority may have a name that no grant can have.
    return unlessMalformed(() => this.#grants.machine.query({ name, argument }) as T | null) ?? undefined;
  }
}

/** Encoded at its first use: at import, an old Node would fail here before we could say which version we need. */
let whoAmI: Uint8Array | undefined;

/** Whether a client asks for its own rights. Only its agent knows who asks: see {@link questionOf}. */
function isWhoAmI(question: Uint8Array): boolean {
  whoAmI ??= encodeQuestion(accessMachine, callBytes("me", {}));
  return equalBytes(question, whoAmI);
}

/** Rewrites `me` into a query for this client's rights. Other questions pass unchanged. */
export function questionOf(client: ClientId, question: Uint8Array): Uint8Array {
  return isWhoAmI(question) ? encodeQuestion(accessMachine, callBytes("rights", { client })) : question;
}

const readAnything: Need = { role: "read" };
const writeAnything: Need = { role: "write" };

/** No client may demote itself. So at least one admin remains that is known to be able to connect (S38). */
function whyGrantDenied(rights: Rights, command: Uint8Array): string | undefined {
  const { name: called, argument } = callCodec.decode(command);
  const fields = new Fields(argument);
  const name = fields.name("name");
  const isLogin = called === "invite" || called === "signOutAll";
  const isOwnLogin = isLogin && name === rights.name && rights.role !== "none";
  const objection = isOwnLogin ? undefined : whyDenied(rights, { role: "admin" });
  if (objection !== undefined || isLogin) return objection;
  if (called !== "grant") throw new MalformedError(noSuchCall);
  const staysAdmin = fields.value("role") === ("admin" satisfies ClientRole);
  if (
    (name !== rights.name && name !== rights.from) ||
    (staysAdmin && fields.value("tokenHash") === undefined)
  )
    return undefined;
  return `${deniedStart}this would shut out the client that asks. Another admin can change ${name}.`;
}

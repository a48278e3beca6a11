/** The handle of a group's roles. */
import { randomBytes } from "node:crypto";
import { badOption, isList, isRecord, shown } from "../core/arguments.ts";
import { checkToken, hashOfToken, newToken, tokenBytes } from "../net/token.ts";
import { accessMachine, type ClientRole, expectationOf, type Grant } from "../state/grants.ts";
import type { GroupClient } from "./group-client.ts";
import { callChecks, checkCall, checkName, checkRead, optional, writeChecker } from "./options.ts";
import type { Call, CheckedCall, Checks, ReadCall } from "./options.ts";
import { type Details, TableClient } from "./table-client.ts";

/** Options of `grant` and `newToken`. */
export interface GrantOptions extends Call {
  /** Limits the role to keys, leases, gates, queues and motions with one of these prefixes. Not for `admin`. */
  readonly prefixes?: readonly string[] | undefined;
  /** Rejects with `REJECTED` unless the name still has this role and these prefixes, as `list` gave them. `null`: it has no grant. */
  readonly expected?: Pick<Grant, "role" | "prefixes"> | null | undefined;
}

/** What `me` resolves to. */
export type OwnRights = Pick<Grant, "role" | "prefixes"> & { readonly name?: string };

/**
 * The roles of a group's clients. By default, clients with a certificate and unauthenticated clients are admins. Two names are
 * special: `@local` for all unauthenticated clients, `@others` for all certificates without a grant of their own.
 *
 * Only an admin can change roles, and it can't demote itself. Calls that are not allowed reject with `DENIED`.
 */
export interface AccessFace {
  /** Sets the role of a name: for its token if it has one, else for its certificates. Resolves to the previous grant. */
  grant(name: string, role: ClientRole, options?: GrantOptions): Promise<Grant | undefined>;
  /**
   * Creates a token for a name. It replaces the name's previous token or its certificates, and can't be looked up later. Each call
   * makes a new token, so this ignores `requestId`.
   */
  newToken(name: string, role: Exclude<ClientRole, "none">, options?: GrantOptions): Promise<string>;
  /**
   * Creates a login code that signs one browser in under a name, valid for five minutes. It replaces the name's previous code.
   * The name needs a grant. Only an admin or that name's own client may call this. Ignores `requestId`.
   */
  newLogin(name: string, call?: Call): Promise<string>;
  /** Signs all of a name's browsers out, and revokes its login code. */
  signOut(name: string, call?: Call): Promise<void>;
  /** Takes all rights from a name, and closes its connections. Its token stays invalid. Resolves to the previous grant. */
  revoke(name: string, call?: Call): Promise<Grant | undefined>;
  /** This client's own role, and its authenticated name, if any. Every client may ask. */
  me(call?: ReadCall): Promise<OwnRights>;
  /** All grants, sorted by name. */
  list(call?: ReadCall): Promise<readonly Grant[]>;
}

const checkGrant = writeChecker("a grant", '{ prefixes: ["jobs/"] }', {
  ...callChecks,
  prefixes: optional((prefixes) => {
    if (isList(prefixes)) return prefixes.map((prefix) => checkName("prefix", prefix));
    throw badOption(`prefixes is ${shown(prefixes)}.`, 'Give a list of texts, like ["jobs/"].');
  }),
  expected: optional((expected) => {
    if (expected === null || (isRecord(expected) && typeof expected["role"] === "string"))
      return expectationOf(expected as Grant | null);
    throw badOption(`expected is ${shown(expected)}.`, "Give a grant from list(), or null for none.");
  }),
} satisfies Checks<GrantOptions>);

/** A token in the place of a name would stay valid, and all readers would find it in the log. */
function unlessToken(name: string): string {
  if (typeof name !== "string" || tokenBytes(name) === undefined) return name;
  throw badOption(
    "The name is a token.",
    "Give the name that it belongs to. With the token in QUORATE_ACCESS_TOKEN, `quorate access me` prints that.",
  );
}

export function accessFace(client: GroupClient): AccessFace {
  const table = new TableClient<Grant>(client, accessMachine, { of: "grant" });
  const change = async (command: string, name: string, details: Details, call: CheckedCall) =>
    (await table.change<Grant | null>(command, unlessToken(name), details, call)) ?? undefined;
  const grant = async (
    name: string,
    role: ClientRole,
    options: GrantOptions | undefined,
    proof: { readonly tokenHash?: string } = {},
  ): Promise<Grant | undefined> => {
    const { prefixes, expected, ...call } = checkGrant(options);
    const details = {
      role: String(role),
      ...(prefixes !== undefined && { prefixes }),
      ...(expected !== undefined && { expected }),
      ...proof,
    };
    // A repeat by request id would get the first answer, and our new token would not be stored.
    const requestId = proof.tokenHash === undefined ? call.requestId : "";
    return change("grant", name, details, { ...call, requestId });
  };
  return {
    grant: async (name, role, options) => grant(name, role, options),
    newToken: async (name, role, options) => {
      const token = newToken();
      await grant(name, role, options, { tokenHash: hashOfToken(checkToken(token, "The token")) });
      return token;
    },
    newLogin: async (name, call) => {
      const code = randomBytes(16).toString("base64url");
      const codeHash = hashOfToken(Buffer.from(code));
      await change("invite", name, { codeHash }, { ...checkCall(call), requestId: "" });
      return code;
    },
    signOut: async (name, call) => {
      await change("signOutAll", name, {}, checkCall(call));
    },
    revoke: async (name, call) => change("grant", name, { role: "none" }, checkCall(call)),
    me: async (call) => table.ask("me", {}, checkRead(call)),
    list: async (call) => table.list(checkRead(call)),
  };
}

/** The handle of a group's roles. */
import { randomBytes } from "node:crypto";
import { badOption, isList, shown } from "../core/arguments.ts";
import { checkToken, hashOfToken, newToken } from "../net/token.ts";
import { accessMachine, type ClientRole, type Grant } from "../state/grants.ts";
import type { GroupClient } from "./group-client.ts";
import { callChecks, checkCall, checker, checkName, checkRead, optional } from "./options.ts";
import type { Call, Checks, ReadCall } from "./options.ts";
import { TableClient } from "./table-client.ts";

/** Options of `grant` and `newToken`. */
export interface GrantOptions extends Call {
  /** The role holds only for keys, leases, gates, queues and motions whose names begin with one of these. Not for `admin`. */
  readonly prefixes?: readonly string[] | undefined;
}

/** What `me` resolves to. */
export type OwnRights = Pick<Grant, "role" | "prefixes"> & { readonly name?: string };

/**
 * Who may do what in a group. Certificates and clients without a proof are admins until the group decides otherwise. Two names are
 * special: `@local` for all clients without a proof, `@others` for all certificates that have no grant of their own.
 *
 * Only an admin changes roles, and never takes its own. Other calls reject with `DENIED`.
 */
export interface AccessFace {
  /** Sets the role of a name: of its token if it has one, else of its certificates. Resolves to the grant before. */
  grant(name: string, role: ClientRole, options?: GrantOptions): Promise<Grant | undefined>;
  /** Makes a token for a name, in place of its earlier token or its certificates. Nobody can look the token up later. */
  newToken(name: string, role: Exclude<ClientRole, "none">, options?: GrantOptions): Promise<string>;
  /**
   * Makes the code of a link that signs one browser in under a name, within five minutes. It replaces the name's earlier code. The name
   * needs a grant; only an admin or that name's own client may ask.
   */
  newLogin(name: string, call?: Call): Promise<string>;
  /** Signs all of a name's browsers out, and ends its link. */
  signOut(name: string, call?: Call): Promise<void>;
  /** Takes all rights from a name, and closes its connections. Its token ends for good. Resolves to the grant before. */
  revoke(name: string, call?: Call): Promise<Grant | undefined>;
  /** This client's own role, and the name that it has proven, if any. Every client may ask. */
  me(call?: ReadCall): Promise<OwnRights>;
  /** All grants, sorted by name. */
  list(call?: ReadCall): Promise<readonly Grant[]>;
}

const checkGrant = checker("a grant", '{ prefixes: ["jobs/"] }', {
  ...callChecks,
  prefixes: optional((prefixes) => {
    if (isList(prefixes)) return prefixes.map((prefix) => checkName("prefix", prefix));
    throw badOption(`prefixes is ${shown(prefixes)}.`, 'Give a list of texts, like ["jobs/"].');
  }),
} satisfies Checks<GrantOptions>);

export function accessFace(client: GroupClient): AccessFace {
  const table = new TableClient<Grant>(client, accessMachine, { of: "grant" });
  const grant = async (
    name: string,
    role: ClientRole,
    options: GrantOptions | undefined,
    proof: { readonly tokenHash?: string } = {},
  ): Promise<Grant | undefined> => {
    const { prefixes, ...call } = checkGrant(options);
    const details = { role: String(role), ...(prefixes !== undefined && { prefixes }), ...proof };
    return (await table.change<Grant | null>("grant", name, details, call)) ?? undefined;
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
      await table.change("invite", name, { codeHash: hashOfToken(Buffer.from(code)) }, checkCall(call));
      return code;
    },
    signOut: async (name, call) => void (await table.change("signOutAll", name, {}, checkCall(call))),
    revoke: async (name, call) =>
      (await table.change<Grant | null>("grant", name, { role: "none" }, checkCall(call))) ?? undefined,
    me: async (call) => table.ask("me", {}, checkRead(call)),
    list: async (call) => table.list(checkRead(call)),
  };
}

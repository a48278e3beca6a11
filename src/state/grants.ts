/**
 * The machine that every group has for its roles: who may read, write or administer. `access.ts` enforces them.
 *
 * A name belongs either to a token or to the certificates that carry it. We store only a token's hash, because the log and
 * backups may be read by others.
 */
import { limits, MalformedError } from "../core/index.ts";
import { canonicalJson, type Json } from "../core/json.ts";
import type { Fields } from "./fields.ts";
import type { Table, TableMachineParts } from "./table.ts";
import { addDenial, denialsIn, wasDenied } from "./denials.ts";
import {
  browsersOf,
  invite,
  isInvited,
  keepOnly,
  signIn,
  signOut,
  tokenKey,
  type TokenOwner,
} from "./logins.ts";

/** The machine's name among the kinds of state. */
export const accessMachine = "@access";

/** Each includes those before it. */
export const clientRoles = ["none", "read", "write", "admin"] as const;

/** `read` sees the state, `write` also changes it, `admin` also changes members and roles. */
export type ClientRole = (typeof clientRoles)[number];

/** Stands for all clients that prove no name: those on the Unix socket, and on the port of an agent without keys. */
export const localClients = "@local";
/** Stands for all certificates whose name has no grant of its own. */
export const otherCertificates = "@others";

/** What a group allows one name. */
export type Grant = {
  readonly name: string;
  readonly role: ClientRole;
  /** Limits the role to keys and names with one of these prefixes. Absent: no limit. */
  readonly prefixes?: readonly string[];
  /** SHA-256 of the name's token, in hexadecimal digits. Absent: a certificate proves the name. */
  readonly tokenHash?: string;
  /** In lists: how many browsers are signed in under the name, if any. */
  readonly browsers?: number;
};

/** What this machine needs from the rest of the state. */
export interface GrantContext {
  /** Who opened a session that is still open. */
  clientOf(session: number): string | undefined;
  rightsOf(client: string): Json;
}

export function grantParts(state: GrantContext): TableMachineParts {
  return {
    version: 1,
    since: [2],
    commands: {
      grant,
      invite: (table, fields, context) => {
        const name = fields.name("name");
        const { role = "none" } = table.get<Grant>(grantKey(name)) ?? {};
        if (role === "none" || name.startsWith("@")) throw new MalformedError(`${name} ${noOwnRole}`);
        invite(table, name, fields, context);
        return null;
      },
      signOutAll: (table, fields) => {
        keepOnly(table, fields.name("name"), []);
        return null;
      },
      // Only agents send these two, for a browser that has shown its code or token.
      signIn,
      signOut,
      // Not for clients: the state applies it in place of a command that it denies.
      deny: (table, _fields, context) => {
        addDenial(table, context);
        return null;
      },
    },
    queries: {
      fill: (table) => (table.size - denialsIn(table).count) / limits.grantRowsMax,
      get: (table, fields) => table.get<Grant>(grantKey(fields.name("name"))) ?? null,
      list: (table, fields) => {
        const { rows, next } = table.page<Grant>(grantKey(""), fields);
        return { grants: rows.map(({ value }) => ({ ...value, ...browsersOf(table, value.name) })), ...next };
      },
      owner: (table, fields) => table.get<TokenOwner>(tokenKey(fields.name("tokenHash"))) ?? null,
      isInvited,
      denied: (table, fields) => wasDenied(table, fields.integer("index", 1, Number.MAX_SAFE_INTEGER)),
      readableFrom: (table) => denialsIn(table).forgottenThrough + 1,
      rights: (_table, fields) => {
        const client = fields.value("client");
        return typeof client === "string" ? state.rightsOf(client) : null;
      },
      client: (_table, fields) =>
        state.clientOf(fields.integer("session", 1, Number.MAX_SAFE_INTEGER)) ?? null,
    },
  };
}

export const grantsAreFull: string = `there are ${limits.grantRowsMax} grants and tokens already`;
export const noOwnRole = "has no role of its own";
export const grantHasChanged = "the name has another grant than expected";

/** The field `expected` of a command that may replace only this grant. */
export function expectationOf(one: Pick<Grant, "role" | "prefixes"> | null): Json {
  return one && { role: one.role, prefixes: one.prefixes ?? [] };
}

/**
 * Sets a name's role, and returns the previous grant. The name's token and browsers stay, unless there is a new token or the
 * role is `none`.
 */
function grant(table: Table, fields: Fields): Json {
  const wanted = readGrant(fields);
  const { name, role, tokenHash: newHash } = wanted;
  if (newHash !== undefined && table.get(tokenKey(newHash)) !== undefined)
    throw new MalformedError("this token is in use");
  const before = table.get<Grant>(grantKey(name));
  const expected = fields.value("expected");
  if (expected !== undefined && canonicalJson(expected) !== canonicalJson(expectationOf(before ?? null)))
    throw new MalformedError(grantHasChanged);
  // A full table must not prevent a revocation, or a lower role for all others.
  const isNew = before === undefined && role !== "none" && !name.startsWith("@");
  if (isNew && table.size - denialsIn(table).count >= limits.grantRowsMax)
    throw new MalformedError(grantsAreFull);
  const tokenHash = role === "none" ? undefined : (newHash ?? before?.tokenHash);
  if (before?.tokenHash !== undefined && before.tokenHash !== tokenHash)
    table.delete(tokenKey(before.tokenHash));
  if (newHash !== undefined) table.set(tokenKey(newHash), { name } satisfies TokenOwner);
  if (newHash !== undefined || role === "none") keepOnly(table, name, []);
  table.set(grantKey(name), { ...wanted, tokenHash });
  return before ?? null;
}

function readGrant(fields: Fields): Grant {
  const name = fields.name("name");
  const role = clientRoles.find((each) => each === fields.value("role"));
  const prefixes = readPrefixes(fields);
  if (role === undefined) throw new MalformedError(`role is none of ${clientRoles.join(", ")}`);
  if (prefixes !== undefined && role !== "read" && role !== "write")
    throw new MalformedError("only the roles read and write can be limited to prefixes");
  if (name.startsWith("@") && name !== localClients && name !== otherCertificates)
    throw new MalformedError(`only ${localClients} and ${otherCertificates} begin with @`);
  const withoutToken = { name, role, ...(prefixes !== undefined && { prefixes }) };
  if (fields.value("tokenHash") === undefined) return withoutToken;
  if (name.startsWith("@") || role === "none")
    throw new MalformedError("a token needs a name of its own and a role");
  return { ...withoutToken, tokenHash: fields.name("tokenHash") };
}

function readPrefixes(fields: Fields): readonly string[] | undefined {
  const given = fields.value("prefixes");
  if (given === undefined) return undefined;
  if (!Array.isArray(given) || given.length === 0 || given.length > limits.grantPrefixesMax)
    throw new MalformedError(`prefixes are not a list of 1 to ${limits.grantPrefixesMax} texts`);
  return given.map((prefix) => fields.checkedName("a prefix", prefix as Json));
}

function grantKey(name: string): string {
  return `grant ${name}`;
}

/**
 * Browsers that are signed in under a name (S46). A link carries a code, which a browser trades for a token of its own. We store only the
 * hashes of both.
 */
import { limits } from "../core/index.ts";
import type { Json } from "../core/json.ts";
import type { Fields } from "./fields.ts";
import type { Table, TableContext } from "./table.ts";

export type TokenOwner = { readonly name: string; readonly isBrowser?: true };

interface Logins {
  /** The newest link, until it is used. `untilMs` is in logged time, which goes on while agents are down. */
  readonly code?: { readonly hash: string; readonly untilMs: number };
  /** Oldest first. */
  readonly tokenHashes: readonly string[];
}

export function invite(table: Table, name: string, fields: Fields, { time }: TableContext): void {
  const code = { hash: fields.name("codeHash"), untilMs: time + limits.loginLinkMsMax };
  table.set(loginsKey(name), { ...loginsOf(table, name), code } satisfies Logins);
}

/** Agents check this before they propose `signIn`, so that strangers can't fill the log. */
export function isInvited(table: Table, fields: Fields): boolean {
  return loginsOf(table, fields.name("name")).code?.hash === fields.name("codeHash");
}

export function signIn(table: Table, fields: Fields, { time }: TableContext): Json {
  const name = fields.name("name");
  const tokenHash = fields.name("tokenHash");
  if (!isInvited(table, fields)) return false;
  const { code, tokenHashes } = loginsOf(table, name);
  const isInTime = time < code!.untilMs;
  if (isInTime) table.set(tokenKey(tokenHash), { name, isBrowser: true } satisfies TokenOwner);
  keepOnly(table, name, [...tokenHashes, ...(isInTime ? [tokenHash] : [])].slice(-limits.browsersPerNameMax));
  return isInTime;
}

export function signOut(table: Table, fields: Fields): Json {
  const tokenHash = fields.name("tokenHash");
  const { name, isBrowser } = table.get<TokenOwner>(tokenKey(tokenHash)) ?? {};
  if (name === undefined || isBrowser !== true) return false;
  keepOnly(
    table,
    name,
    loginsOf(table, name).tokenHashes.filter((hash) => hash !== tokenHash),
  );
  return true;
}

/** Signs out this name's browsers except those in `tokenHashes`, and revokes its login code. */
export function keepOnly(table: Table, name: string, tokenHashes: readonly string[]): void {
  for (const hash of loginsOf(table, name).tokenHashes)
    if (!tokenHashes.includes(hash)) table.delete(tokenKey(hash));
  if (tokenHashes.length > 0) table.set(loginsKey(name), { tokenHashes } satisfies Logins);
  else table.delete(loginsKey(name));
}

export function browsersOf(table: Table, name: string): { readonly browsers?: number } {
  const browsers = loginsOf(table, name).tokenHashes.length;
  return browsers === 0 ? {} : { browsers };
}

export function tokenKey(hash: string): string {
  return `token ${hash}`;
}

function loginsOf(table: Table, name: string): Logins {
  return table.get<Logins>(loginsKey(name)) ?? { tokenHashes: [] };
}

function loginsKey(name: string): string {
  return `logins ${name}`;
}

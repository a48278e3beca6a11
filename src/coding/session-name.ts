/**
 * Gives each session of a coding agent a short name, like `claude-2`, which its hooks and its MCP server share. The name is the area
 * `session:claude-2`. Both hold it as one client, whose areas never conflict, so it is free once both have let go.
 */
import { createHash } from "node:crypto";
import { hostname } from "node:os";

import { notDone } from "../core/errors.ts";
import { sessionAreas } from "../faces/who.ts";
import { processExists } from "../platform/process-exists.ts";
import type { AreaHolder } from "../state/areas.ts";

const attemptsMax = 100;

export interface SessionId {
  /** Like `claude`. */
  readonly kind: string;
  /** The id that its host gave it. */
  readonly id: string;
  readonly side: "hooks" | "server";
  /** The process of a host that runs only one session at a time, and gives it a new id at `/clear`. */
  readonly pid: number | undefined;
}

export interface NameTaker<Held> {
  list(): Promise<readonly AreaHolder[]>;
  /** Takes the area as the client `key`. Resolves to undefined if another client has it. */
  take(key: string, area: string, intent: string): Promise<Held | undefined>;
}

export function sessionKey({ kind, id }: SessionId): string {
  return `session-${createHash("sha256").update(`${kind} ${id}`).digest("hex").slice(0, 16)}`;
}

/** The leases with which that side holds this name, oldest first. */
export function nameLeases(
  holders: readonly AreaHolder[],
  name: string,
  side: SessionId["side"],
): readonly AreaHolder[] {
  return holders.filter(({ areas, intent }) => areas[0] === sessionAreas + name && intent?.startsWith(side));
}

/** The session's name if it has one, or else the lowest free number. */
export async function takeName<Held>(
  session: SessionId,
  taker: NameTaker<Held>,
): Promise<{ readonly name: string; readonly held: Held }> {
  const { kind, side, pid } = session;
  const startOf = (of: SessionId["side"]): string => `${of} of ${hostname()}:`;
  const intentOf = (of: SessionId["side"]): string => (pid === undefined ? of : startOf(of) + pid);
  // A session may be resumed in a second terminal while its first process goes on.
  const isOfOtherProcess = ({ intent = "" }: AreaHolder): boolean =>
    pid !== undefined &&
    intent !== intentOf(side) &&
    intent.startsWith(startOf(side)) &&
    processExists(Number(intent.slice(startOf(side).length)));
  // Hooks and the MCP server of one process share a name. Two servers don't: one process may run those of several sessions.
  const links =
    pid === undefined ? [] : [intentOf("hooks"), ...(side === "hooks" ? [intentOf("server")] : [])];
  const [prefix, key] = [`${sessionAreas}${kind}-`, sessionKey(session)];
  for (let attempt = 0; attempt < attemptsMax; attempt += 1) {
    // oxlint-disable-next-line no-await-in-loop -- another session was faster
    const named = (await taker.list()).filter(({ areas }) => areas[0]!.startsWith(prefix));
    const others = new Set(named.filter(isOfOtherProcess).map(({ areas }) => areas[0]));
    const own =
      named.find(({ intent = "" }) => links.includes(intent)) ??
      named.find(({ holder, areas }) => holder === key && !others.has(areas[0]));
    let number = 1;
    while (named.some(({ areas }) => areas[0] === `${prefix}${number}`)) number += 1;
    const area = own?.areas[0] ?? `${prefix}${number}`;
    // oxlint-disable-next-line no-await-in-loop -- the same
    const held = await taker.take(own?.holder ?? key, area, intentOf(side));
    if (held !== undefined) return { name: area.slice(sessionAreas.length), held };
  }
  throw notDone(
    "BUSY",
    "This session gets no name.",
    `See who holds ${sessionAreas} with: quorate who ${sessionAreas}`,
  );
}

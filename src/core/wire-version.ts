/**
 * Versions of the wire protocol between agents and clients. A connection uses the highest that both sides support (`hello` and
 * `welcome`, docs/wire.md). This program also speaks the older versions, so a cluster can be upgraded one agent at a time.
 *
 * The additions of each version are listed beside its codec: `log/additions.ts` and `driver/*-messages.ts` for messages,
 * `net/frame.ts` for frames. We never send a peer what its version does not have.
 */
import { badOption, shown } from "./arguments.ts";

export type WireVersion = 1 | 2 | 3;

export const wireVersionMin: WireVersion = 1;
export const wireVersionMax: WireVersion = 3;

/** Throws `BAD_OPTION` if this program does not support the version. Undefined means that none was given. */
export function checkWireVersion(version: unknown): WireVersion | undefined {
  if (version === undefined) return undefined;
  if (version === 1 || version === 2 || version === 3) return version;
  throw badOption(
    `wireVersionMax is ${shown(version)}.`,
    `Give a version of the wire from ${wireVersionMin} to ${wireVersionMax}, or leave it out.`,
  );
}

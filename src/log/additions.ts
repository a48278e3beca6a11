/**
 * Additions to the wire format since version 1: messages (`message`), fields (`message.field`), refusals (`refusal.kind`) and
 * entries (`entry.kind`). `candidacy` stands for all requests of candidates. `docs/wire.md` has the same table, and a test compares them.
 *
 * For a peer with an older version, we do not send messages that it does not know; they count as lost. We leave out unknown
 * fields, and replace unknown refusals. An append with an entry of an unknown kind is not sent, so that peer stops before the
 * entry until it is upgraded.
 *
 * Codecs write and read an added field only if `has(version, "message.field")`.
 */
import type { WireVersion } from "../core/index.ts";

export const addedIn = {
  "refusal.badChange": 2,
  "refusal.notReady": 2,
  "refusal.busy.election": 2,
  "order.ifMembers": 3,
  "entry.members": 2,
  "entry.rules": 3,
  campaignNow: 2,
  "voteRequest.transfer": 2,
  "heartbeat.nextPriority": 2,
  "heartbeat.heldFrom": 2,
  "heartbeatAnswer.priority": 2,
  "heartbeatAnswer.pledge": 2,
  "heartbeatAnswer.checkpoint": 3,
  hibernate: 2,
  hibernating: 2,
  wakeUp: 2,
  ballotRequest: 2,
  ballotAnswer: 2,
  prepare: 2,
  promised: 2,
  suffixRequest: 2,
  suffix: 2,
  "candidacy.base": 3,
} as const;

export type Addition = keyof typeof addedIn;

const versions: Readonly<Record<string, WireVersion | undefined>> = addedIn;

/** Whether that version has the addition. */
export function has(version: WireVersion, addition: Addition): boolean {
  return version >= addedIn[addition];
}

/** Whether that version has this kind of message. */
export function hasMessage(version: WireVersion, kind: string): boolean {
  return version >= (versions[kind] ?? 1);
}

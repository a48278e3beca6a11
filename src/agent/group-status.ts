/** Converts the driver's status of a group into the one that clients see. */
import type { HostedGroup, HostedStatus } from "../driver/hosted.ts";
import type { GroupStatus, RulesReport, StatusForm } from "../net/gateway.ts";
import { oneLine } from "../platform/one-line.ts";
import { startOfText } from "../core/text.ts";

export function statusOf(hosted: HostedGroup, loggedMicros: number, form?: StatusForm): GroupStatus {
  const status = hosted.status();
  const { members, snapshotFailure } = status;
  return {
    mechanism: status.mechanism,
    group: hosted.name,
    self: status.self,
    role: status.role,
    term: status.term,
    ...(status.leader === undefined ? {} : { leader: status.leader }),
    ...(status.successor === undefined ? {} : { successor: status.successor }),
    members: members.voters,
    ...(members.outgoing.length === 0 ? {} : { outgoing: members.outgoing }),
    learners: members.learners,
    ...(members.next.length === 0 ? {} : { next: members.next }),
    ...(members.quorums === undefined ? {} : { quorums: members.quorums }),
    last: status.last,
    committed: status.committed,
    applied: status.applied,
    ...(loggedMicros > 0 && { loggedMs: Math.floor(loggedMicros / 1000) }),
    hibernating: status.hibernating,
    electionPriority: status.electionPriority,
    ...(status.holdsLease && { holdsLease: true as const }),
    ...(status.base === 0 ? {} : { base: { index: status.base, bytes: status.baseBytes } }),
    lagMs: Math.round(status.lagMs),
    digest: form === "brief" ? "" : Buffer.from(hosted.digest()).toString("hex"),
    diskFull: status.diskFull,
    // A user's state machine may throw any text, and a status must stay small.
    ...(snapshotFailure !== undefined && { snapshotFailure: oneLine(startOfText(snapshotFailure, 300)) }),
    ...(status.contradiction !== undefined && { contradiction: status.contradiction }),
    peers: status.peers.map(({ id, matched, mode, objectsAt }) => ({
      id,
      matched,
      mode,
      ...(objectsAt !== undefined && { objectsAt }),
    })),
    ...(status.standings !== undefined && { standings: status.standings }),
    ...(status.rules !== undefined && { rules: rulesReport(status.rules) }),
    ...(status.divergedAt !== undefined && { divergedAt: status.divergedAt }),
  };
}

function rulesReport({ number, kinds, waitsFor }: NonNullable<HostedStatus["rules"]>): RulesReport {
  return {
    number,
    ...(kinds !== undefined && { kinds: Object.fromEntries(kinds) }),
    ...(waitsFor.length > 0 && { waitsFor }),
  };
}

/** Operations that a pbft group does not support: why, and what to do instead. */
import { usageFailure } from "./failure.ts";

type Operation = "init" | "join" | "restore" | "backup" | "recover" | "electionPriority" | "leaseReads";

const refusals: Readonly<Record<Operation, readonly [why: string, toDo: string]>> = {
  init: [
    "With pbft every agent needs the others' keys from the start, and a key is created with its folder.",
    "Create all folders at once: `quorate up --mechanism pbft --agents 4`, or `quorate init a=10.0.0.1:7400 …` with every agent.",
  ],
  join: [
    "The members of a pbft group can't change.",
    "Create another group with the members that you want: quorate up --mechanism pbft --agents 7 --data another.",
  ],
  restore: [
    "A pbft group can't start from a backup: none of its members has signed that state.",
    "Restore it into a raft or paxos group, or start empty and write the data that you need.",
  ],
  backup: [
    "A pbft group has no backups: one agent's copy would prove nothing.",
    "Every agent has all of the data on its disk. To prove a decision elsewhere, use a certificate: quorate cert get.",
  ],
  recover: [
    "With pbft no agent can continue alone: its decisions would lack the other members' signatures.",
    "Start the others again with their latest data folders. If these are lost for good, create another group.",
  ],
  electionPriority: [
    "With pbft there are no election priorities: the members lead in turn.",
    "Leave out --election-priority. To change the leader: quorate transfer.",
  ],
  leaseReads: [
    "With pbft a leader can't answer reads alone: it may lie.",
    "Leave out --lease-reads: a read asks as many members as it needs.",
  ],
};

/** Throws if `mechanism` is `pbft`. */
export function refuseWithPbft(order: Operation, mechanism: string | undefined): void {
  if (mechanism === "pbft") throw usageFailure(...refusals[order]);
}

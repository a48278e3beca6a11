/** Reads a group's decided log for its users: entries and their certificates. A read waits until its entry is applied and on disk. */
import type { QuorateError } from "../core/errors.ts";
import { logIndex, type LogIndex } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { HostedGroup } from "../driver/hosted.ts";
import type { Cancel, CertificateAnswer } from "../net/gateway.ts";
import type { Access } from "../state/access.ts";
import type { LongPolls } from "./long-polls.ts";
import type { GroupProofs } from "./proofs/group-proofs.ts";

export type LocalEntries =
  | { readonly kind: "entries"; readonly bytes: Uint8Array; readonly withoutEffect: readonly LogIndex[] }
  | { readonly kind: "compacted"; readonly earliest: number };

/** What `GroupHub` knows of the group. */
interface GroupView {
  readonly appliedIndex: number;
  readonly access: Access | undefined;
  readonly proofs: GroupProofs | undefined;
  readonly problem: QuorateError | undefined;
}

/** Polling interval for an applied entry that is not on disk yet. */
const recordCheckMs = 5;

export class LogReads {
  readonly #group: GroupView;
  readonly #hosted: () => HostedGroup | undefined;
  readonly #polls: LongPolls;

  constructor(group: GroupView, hosted: () => HostedGroup | undefined, polls: LongPolls) {
    this.#group = group;
    this.#hosted = hosted;
    this.#polls = polls;
  }

  entries(from: number, done: (entries: LocalEntries) => void): Cancel {
    const first = Math.max(from, 1);
    return this.#polls.add((isSliceUsedUp) => {
      const { appliedIndex, access, problem } = this.#group;
      const readable = problem === undefined ? this.#hosted() : undefined;
      const isDue = first <= appliedIndex && readable !== undefined;
      if (isDue && isSliceUsedUp()) return false;
      const earliest = access?.readableFrom ?? 1;
      const found =
        earliest > first
          ? { kind: "compacted", earliest }
          : readable?.entries(logIndex(first), limits.appendBytesMax);
      if (found === undefined) {
        if (isDue) this.#polls.checkWithin(recordCheckMs);
        return false;
      }
      if ("kind" in found) done({ kind: "compacted", earliest: found.earliest });
      else done({ kind: "entries", bytes: found.bytes, withoutEffect: found.withoutEffect });
      return true;
    });
  }

  certificate(index: number, done: (answer: CertificateAnswer) => void): Cancel {
    return this.#polls.add((isSliceUsedUp) => {
      const { appliedIndex, access, proofs } = this.#group;
      if (index <= appliedIndex && isSliceUsedUp()) return false;
      const earliest = access?.readableFrom ?? 0;
      const held = proofs && this.#hosted()?.recordAt(logIndex(Math.max(index, 1)));
      if (proofs === undefined) done({ kind: "unsigned" });
      else if (held === undefined) {
        if (index <= appliedIndex) this.#polls.checkWithin(recordCheckMs);
        return false;
      } else if (held.kind === "compacted") done(held);
      // The members signed the entry, but it was denied, so it is not a decision.
      else if (access?.wasDenied(index) === true) done({ kind: "noCommand" });
      else if (Math.max(index, 1) < earliest) done({ kind: "compacted", earliest });
      else {
        const bytes = proofs.certificateOf(held.record, logIndex(index));
        done(bytes === undefined ? { kind: "noCommand" } : { kind: "certificate", bytes });
      }
      return true;
    });
  }
}

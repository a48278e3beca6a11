/** Stands in for a machine whose code is not available: only keeps its part of a snapshot. */
import { type AnyStateMachine, type Codec, equalBytes, MalformedError, runToEnd } from "../core/index.ts";
import { unlessMalformed } from "../core/errors.ts";
import { fixedHashKey } from "./keyed-hash.ts";
import { readRecords } from "./records.ts";
import type { MachineDigest } from "./state-snapshot.ts";
import { decodeAnswer } from "./answers.ts";

const refusal = "the program of this machine is not here";
const refuse = (): never => {
  throw new MalformedError(refusal);
};
const nothing: Codec<never> = { write: refuse, decode: refuse };

/** Whether an entry with this answer was for a machine that the state lacks, or has only a stand-in for. */
export function lackedMachine(bytes: Uint8Array): boolean {
  const answer = bytes.length === 0 ? undefined : decodeAnswer(bytes);
  return answer?.kind === "unknownMachine" || (answer?.kind === "rejected" && answer.message === refusal);
}

/** `digest`: as the snapshot states it, because we can't compute it. */
export function unknownMachine({
  version,
  digest,
}: Pick<MachineDigest, "version" | "digest">): AnyStateMachine {
  let kept: readonly Uint8Array[] = [];
  let current = digest;
  return {
    version,
    commands: nothing,
    answers: nothing,
    questions: nothing,
    replies: nothing,
    apply: refuse,
    query: refuse,
    snapshot: () => kept,
    *restoring(pieces) {
      const read: Uint8Array[] = [];
      for (const piece of pieces) {
        read.push(piece.slice());
        yield;
      }
      return { digest, install: () => void ([kept, current] = [read, digest]) };
    },
    // All built-in kinds store records, whatever their names. The digest proves that this is one of them.
    moveTo(index) {
      const records = unlessMalformed(() => runToEnd(readRecords(kept, fixedHashKey)));
      if (records === undefined || !equalBytes(records.digest(), current)) return;
      records.moveTo(index);
      kept = [...records.snapshot()];
      current = records.digest();
    },
    digest: () => current,
  };
}

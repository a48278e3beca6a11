/**
 * Callers that retry an earlier command by the request id of its error (`@session.sequence`). Unless we have the answer
 * already, we propose the command under that same session and sequence, whether the session is ours or another client's:
 * the session table then returns the first answer, or applies the command now.
 */
import type { ProgressState } from "../../core/decision.ts";
import { writeCommandHeader } from "../../core/entry.ts";
import { limits } from "../../core/limits.ts";
import { requestIdOf } from "../call.ts";
import type { PendingCommand } from "./pending-command.ts";
import type { SessionWindow } from "./session-window.ts";

const uint32Max = 0xffff_ffff;

interface RetriedCommand {
  readonly entry: Uint8Array;
  waiting: PendingCommand[];
  /** The first sequence of our own session that was sent after it. */
  sentBefore: number;
}

export class RetriedCommands {
  readonly #late = new Map<string, Uint8Array>();
  #lateBytes = 0;
  readonly #asked = new Map<string, RetriedCommand>();

  get isWaiting(): boolean {
    return this.#asked.size > 0;
  }

  /** Whether a caller wants to observe the progress of its command. */
  get isTracked(): boolean {
    for (const { waiting } of this.#asked.values()) if (waiting.some((one) => one.isTracked)) return true;
    return false;
  }

  progressed(session: number, sequence: number, state: ProgressState): void {
    if (this.#asked.size === 0) return;
    for (const one of this.#asked.get(requestIdOf(session, sequence))?.waiting ?? []) one.progressed(state);
  }

  /** Keeps an answer whose caller has left, for a later retry. Copies the bytes. */
  keepLate(session: number, sequence: number, answer: Uint8Array): void {
    this.#late.set(requestIdOf(session, sequence), answer.slice());
    this.#lateBytes += answer.length;
    for (const [requestId, oldest] of this.#late) {
      if (this.#late.size <= limits.lateAnswersMax && this.#lateBytes <= limits.sessionAnswersBytesMax)
        return;
      this.#late.delete(requestId);
      this.#lateBytes -= oldest.length;
    }
  }

  late(requestId: string): Uint8Array | undefined {
    return this.#late.get(requestId);
  }

  /** Waits for the answer to that sequence. Returns the entry to propose. */
  retry(pending: PendingCommand, session: number, sequence: number, sentBefore: number): Uint8Array {
    const asked = this.#asked.get(pending.requestId);
    if (asked !== undefined) {
      asked.waiting = asked.waiting.filter((one) => !one.settled);
      asked.waiting.push(pending);
      return asked.entry;
    }
    // Declare every sequence up to this one unsettled, so that the session table forgets no answer: the session's own
    // client may still need them.
    const unsettled = Math.min(sequence, uint32Max);
    const { entry } = pending;
    writeCommandHeader(entry, { kind: "command", session, sequence, unsettled });
    this.#asked.set(pending.requestId, { entry, waiting: [pending], sentBefore });
    return entry;
  }

  /** Removes and returns the callers that wait for this answer. */
  take(session: number, sequence: number): readonly PendingCommand[] {
    return this.#take(requestIdOf(session, sequence));
  }

  takeWhere(isOver: (requestId: string) => boolean): PendingCommand[] {
    return [...this.#asked.keys()].filter(isOver).flatMap((requestId) => this.#take(requestId));
  }

  #take(requestId: string): PendingCommand[] {
    const waiting = this.#asked.get(requestId)?.waiting ?? [];
    this.#asked.delete(requestId);
    return waiting.filter((one) => !one.settled);
  }

  callerLeft(pending: PendingCommand): void {
    const asked = this.#asked.get(pending.requestId);
    if (asked?.waiting.every((one) => one.settled) === true) this.#asked.delete(pending.requestId);
  }

  /** The entries to send again, because a later command was answered first. */
  overtaken({ lowest, next }: SessionWindow<PendingCommand>): Uint8Array[] {
    // A sequence above `next` is of a session that we have lost.
    const lost = [...this.#asked.values()].filter(
      ({ sentBefore }) => sentBefore < lowest || sentBefore > next,
    );
    for (const one of lost) one.sentBefore = next;
    return lost.map((one) => one.entry);
  }

  entries(): Uint8Array[] {
    return [...this.#asked.values()].map((one) => one.entry);
  }

  /** Removes and returns all callers that wait. */
  clear(): PendingCommand[] {
    return this.takeWhere(() => true);
  }
}

/**
 * Lets the connections of one group take turns with large commands. The excess waits in their sockets, where it costs nothing.
 * Otherwise the leader would refuse it, and reading the clients' retries would delay its heartbeats. Small commands of other
 * connections, such as renewals, don't wait here.
 */
import { entrySequence, entrySession } from "../../core/entry.ts";
import { limits } from "../../core/limits.ts";

/**
 * For all groups together. Twice what a client may have unanswered in one (`unsettledBytesMax`), so that a lone client of one
 * group never waits.
 */
const bytesMax = 2 * limits.inFlightBytesMax;
const largeBytesMin = 16 * 1024;
/** A connection may have one command of this size in flight without waiting: all its other calls would wait, too. */
const modestBytesMax = 128 * 1024;
/** Longer than a commit takes on a slow disk. */
const lostMs = 3000;

/** Makes a connection propose its waiting commands. Also identifies that connection. */
type Resume = () => void;

export class LargeCommands {
  /** By session and sequence. */
  readonly #inFlight = new Map<string, { readonly owner: Resume; readonly byteLength: number }>();
  #byteLength = 0;
  readonly #line = new Set<Resume>();
  #hasTurn: Resume | undefined;
  #timer: NodeJS.Timeout | undefined;
  readonly #busy: Set<LargeCommands>;

  /** `busy`: those of the agent's groups that have bytes in flight. */
  constructor(busy: Set<LargeCommands>) {
    this.#busy = busy;
  }

  /** False: the command must wait until `owner` is called. */
  admits(command: Uint8Array, owner: Resume): boolean {
    if (command.length < largeBytesMin) return true;
    const isCrowded = this.#isFull || (this.#line.size > 0 && owner !== this.#hasTurn);
    if (isCrowded && (command.length > modestBytesMax || this.#hasInFlight(owner))) {
      this.#line.add(owner);
      this.#startLossTimer();
      return false;
    }
    const key = `${entrySession(command, 0)} ${entrySequence(command, 0)}`;
    // Commands that skip the line don't count, or many of them would starve it.
    const counted = isCrowded ? 0 : command.length;
    // A client may resend a command. Its copies add up, and one answer releases them all.
    this.#inFlight.set(key, { owner, byteLength: counted + (this.#inFlight.get(key)?.byteLength ?? 0) });
    this.#count(counted);
    return true;
  }

  /** A command of any size was answered or refused. */
  settled(session: number, sequence: number): void {
    if (this.#inFlight.size > 0) this.#release(`${session} ${sequence}`);
  }

  /** The commands of this connection may never be answered. */
  forget(owner: Resume): void {
    for (const [key, command] of this.#inFlight) if (command.owner === owner) this.#release(key);
  }

  /** Busy groups get equal shares, and at least one command each. With one line for all, a slow group would hold up the others. */
  get #isFull(): boolean {
    return this.#byteLength * this.#busy.size >= bytesMax;
  }

  #count(byteLength: number): void {
    this.#byteLength += byteLength;
    if (this.#byteLength > 0) this.#busy.add(this);
    else if (this.#busy.delete(this) && this.#busy.size > 0) setImmediate(() => this.#offerShare());
  }

  /** This group is idle, so the others' shares grow. Wake them: a stuck group would not notice, and its connections serve others too. */
  #offerShare(): void {
    for (const other of this.#busy) if (!other.#isFull) other.#giveTurns();
  }

  #hasInFlight(owner: Resume): boolean {
    for (const command of this.#inFlight.values()) if (command.owner === owner) return true;
    return false;
  }

  #release(key: string): void {
    const command = this.#inFlight.get(key);
    if (command === undefined) return;
    this.#inFlight.delete(key);
    this.#count(-command.byteLength);
    // Later, because the group is in the middle of its turn.
    if (this.#line.size > 0 && command.byteLength > 0) setImmediate(() => this.#giveTurns());
  }

  #giveTurns(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    for (const resume of this.#line) {
      if (this.#isFull) break;
      this.#line.delete(resume);
      this.#hasTurn = resume;
      resume();
    }
    this.#hasTurn = undefined;
    if (this.#line.size > 0) this.#startLossTimer();
  }

  /** A forwarded command can be lost without notice. So we stop counting if nothing is answered for a while. */
  #startLossTimer(): void {
    this.#timer ??= setTimeout(() => {
      this.#inFlight.clear();
      this.#count(-this.#byteLength);
      this.#giveTurns();
    }, lostMs).unref();
  }
}

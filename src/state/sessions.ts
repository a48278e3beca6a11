/**
 * Exactly-once commands (Ongaro, "Consensus: Bridging Theory and Practice", 2014, section 6.3). Every command has a
 * session and a sequence number, and this table keeps the answers that each session may still ask for. Sessions and
 * bytes are limited. The log alone decides what is dropped, so all agents drop the same.
 */
import {
  assert,
  encodeText,
  limits,
  MalformedError,
  writeUint32,
  writeUint53,
  Queue,
} from "../core/index.ts";
import { list, struct, uint32, uint53, type Layout } from "../log/layout.ts";
import { answerLayout } from "./answers.ts";
import { emptyHash, toSeed, hashRange, HashSum } from "./hash.ts";

/** Overhead of keeping one answer, so that many small ones are limited, too. */
export const answerOverheadBytes = 128;

/** Bytes of answers that may stay unhashed until the next digest. Hashing this much takes a millisecond or two. */
const unhashedBytesMax = 1024 * 1024;

/** An open session. Its answers are consecutive and end with the answer to sequence `last`. */
export interface Session {
  /** Index of the entry that opened it. */
  readonly number: number;
  readonly nonce: number;
  /** Who opened it (`access.ts`). */
  readonly client: string;
  /** Stands for `client` in the digest; 0 if that is empty. */
  readonly clientHash: number;
  /** The last sequence that took effect. Invariant: `answers.count <= last`. */
  last: number;
  /** Index of its last entry of any kind. */
  lastIndex: number;
  readonly answers: Queue<Uint8Array>;
  answersBytes: number;
  /** Answers up to this sequence are in the digest. Later ones may be dropped without ever being hashed. */
  hashedThrough: number;
  /** The session itself, without its answers, is in the digest and has not changed since. */
  isSummed: boolean;
  /** Neighbours in the list by `lastIndex`. */
  previous: Session | undefined;
  next: Session | undefined;
}

export interface FrozenSession {
  readonly number: number;
  readonly nonce: number;
  readonly client: string;
  readonly last: number;
  readonly lastIndex: number;
  readonly answers: readonly Uint8Array[];
}

const headBytes = 36;

export class Sessions {
  readonly #byNumber = new Map<number, Session>();
  readonly #byNonce = new Map<number, Session>();
  #leastRecent: Session | undefined;
  #mostRecent: Session | undefined;
  #answersBytes = 0;
  /**
   * The sum behind the digest: of sessions with `isSummed`, and of kept answers up to each session's `hashedThrough`.
   */
  readonly #sum = new HashSum();
  /** Bytes of all answers since the last complete digest, including those dropped meanwhile. */
  #unhashedBytes = 0;
  readonly #hash = emptyHash();
  readonly #scratch = new Uint8Array(headBytes);

  get count(): number {
    return this.#byNumber.size;
  }

  /**
   * Opens a session at this entry and returns its number. A repeated nonce means a repeated request, and gets the same
   * number.
   */
  open(nonce: number, index: number, client = ""): number {
    const open = this.#byNonce.get(nonce);
    if (open !== undefined) {
      this.touch(open, index);
      return open.number;
    }
    if (this.#byNumber.size >= limits.sessionsMax) {
      assert(this.#leastRecent !== undefined, "a full table is not empty");
      this.close(this.#leastRecent);
    }
    this.#insert({ number: index, nonce, client, last: 0, lastIndex: index });
    return index;
  }

  find(number: number): Session | undefined {
    return this.#byNumber.get(number);
  }

  touch(session: Session, index: number): void {
    assert(index > session.lastIndex, "a session's entries come in the order of the log");
    this.#takeFromSum(session);
    session.lastIndex = index;
    if (this.#mostRecent === session) return;
    this.#unlink(session);
    this.#link(session);
  }

  /** Keeps the answer to the session's next sequence. The session will ask only for the last `unsettled` answers. */
  addAnswer(session: Session, answer: Uint8Array, unsettled: number): void {
    assert(session === this.#mostRecent, "`touch` comes before `addAnswer`");
    this.#takeFromSum(session);
    session.last += 1;
    this.#keep(session, answer);
    const kept = Math.min(unsettled, limits.sessionUnsettledMax);
    while (session.answers.count > kept) this.#forgetOldest(session);
    while (session.answersBytes > limits.sessionAnswersBytesMax && session.answers.count > 1) {
      this.#forgetOldest(session);
    }
    while (this.#answersBytes > limits.answersBytesMax && this.#leastRecent !== session) {
      assert(this.#leastRecent !== undefined, "answers that are kept belong to a session");
      this.close(this.#leastRecent);
    }
    this.#boundUnhashed();
  }

  /** The first answer to this sequence; undefined if it is no longer kept. */
  answerOf(session: Session, sequence: number): Uint8Array | undefined {
    assert(sequence <= session.last, "only what took effect has an answer");
    const place = session.answers.count - 1 - (session.last - sequence);
    return place < 0 ? undefined : session.answers.at(place);
  }

  close(session: Session): void {
    this.#takeFromSum(session);
    while (session.answers.count > 0) this.#forgetOldest(session);
    this.#unlink(session);
    this.#byNumber.delete(session.number);
    this.#byNonce.delete(session.nonce);
  }

  /** 16 bytes, equal exactly if the tables are equal. Takes time in proportion to the changes since the last call. */
  digest(): Uint8Array {
    // A session that changes moves to the end of the list, so we can stop at the first unchanged one.
    for (let session = this.#mostRecent; session?.isSummed === false; session = session.previous) {
      this.#hashNewest(session);
      this.#hashHead(session);
      this.#sum.add(this.#hash);
      session.isSummed = true;
    }
    this.#unhashedBytes = 0;
    return this.#sum.toBytes();
  }

  /** All sessions, from the least to the most recently used. The log decides that order, too. */
  freeze(): FrozenSession[] {
    const frozen: FrozenSession[] = [];
    for (let session = this.#leastRecent; session !== undefined; session = session.next) {
      const { number, nonce, client, last, lastIndex } = session;
      frozen.push({ number, nonce, client, last, lastIndex, answers: session.answers.toArray() });
    }
    return frozen;
  }

  /** Appends a session from a snapshot. Throws {@link MalformedError} if no valid table could contain it. */
  restore(frozen: FrozenSession): void {
    const { number, nonce, last, lastIndex, answers } = frozen;
    if (number < 1 || number > lastIndex) throw new MalformedError("a session is used before it is opened");
    if (lastIndex <= (this.#mostRecent?.lastIndex ?? 0))
      throw new MalformedError("sessions are out of order");
    if (this.#byNumber.has(number) || this.#byNonce.has(nonce))
      throw new MalformedError("a session is there twice");
    if (this.#byNumber.size >= limits.sessionsMax) throw new MalformedError("there are too many sessions");
    if (answers.length > Math.min(last, limits.sessionUnsettledMax)) {
      throw new MalformedError("a session has more answers than it can have");
    }
    const session = this.#insert(frozen);
    for (const answer of answers) this.#keep(session, answer);
    this.#boundUnhashed();
    if (!this.#isBounded()) throw new MalformedError("sessions hold too many bytes");
  }

  /** The newest answer is always kept, even if it alone exceeds the limit. */
  #isBounded(): boolean {
    const isAll = ({ answers, answersBytes }: Session): boolean =>
      answers.count === 1 && answersBytes === this.#answersBytes;
    return this.#answersBytes <= limits.answersBytesMax || [...this.#byNumber.values()].some(isAll);
  }

  /** Takes time in proportion to the answers. */
  checkInvariants(): void {
    let answersBytes = 0;
    let count = 0;
    let before: Session | undefined;
    for (let session = this.#leastRecent; session !== undefined; session = session.next) {
      assert(session.previous === before, "the list of sessions is doubly linked");
      assert(
        before === undefined || before.lastIndex < session.lastIndex,
        "S6: sessions are in the order of the log",
      );
      assert(session.answers.count <= session.last, "S4: answers are of sequences that took effect");
      assert(this.#byNumber.get(session.number) === session, "a session is found by its number");
      assert(this.#byNonce.get(session.nonce) === session, "a session is found by its nonce");
      answersBytes += session.answersBytes;
      count += 1;
      before = session;
    }
    assert(before === this.#mostRecent, "the list ends with the most recently used session");
    assert(count === this.#byNumber.size && count === this.#byNonce.size, "every session is listed");
    assert(count <= limits.sessionsMax, "S6: the table is bounded in sessions");
    assert(answersBytes === this.#answersBytes, "the bytes of answers are counted correctly");
    assert(this.#isBounded(), "S6: the table is bounded in bytes");
  }

  /** Adds a session as the most recently used, without answers. */
  #insert({ number, nonce, client, last, lastIndex }: Omit<FrozenSession, "answers">): Session {
    const clientBytes = encodeText(client);
    hashRange(clientBytes, 0, clientBytes.length, this.#hash, 0);
    const session: Session = {
      number,
      nonce,
      client,
      clientHash: client === "" ? 0 : this.#hash.a,
      last,
      lastIndex,
      answers: new Queue(),
      answersBytes: 0,
      hashedThrough: 0,
      isSummed: false,
      previous: undefined,
      next: undefined,
    };
    this.#byNumber.set(number, session);
    this.#byNonce.set(nonce, session);
    this.#link(session);
    return session;
  }

  #forgetOldest(session: Session): void {
    const sequence = session.last - session.answers.count + 1;
    const answer = session.answers.take();
    if (sequence <= session.hashedThrough) {
      this.#hashAnswer(session, sequence, answer);
      this.#sum.subtract(this.#hash);
    }
    this.#countBytes(session, -answer.length - answerOverheadBytes);
  }

  #keep(session: Session, answer: Uint8Array): void {
    const byteLength = answer.length + answerOverheadBytes;
    session.answers.push(answer);
    this.#unhashedBytes += byteLength;
    this.#countBytes(session, byteLength);
  }

  /** Call before the session changes. */
  #takeFromSum(session: Session): void {
    if (!session.isSummed) return;
    this.#hashHead(session);
    this.#sum.subtract(this.#hash);
    session.isSummed = false;
  }

  #hashHead(session: Session): void {
    writeUint53(this.#scratch, 0, session.number);
    writeUint53(this.#scratch, 8, session.nonce);
    writeUint53(this.#scratch, 16, session.last);
    writeUint53(this.#scratch, 24, session.lastIndex);
    writeUint32(this.#scratch, 32, session.answers.count);
    hashRange(this.#scratch, 0, headBytes, this.#hash, session.clientHash);
  }

  /** Adds this session's new answers to the sum, except those that were dropped meanwhile. */
  #hashNewest(session: Session): void {
    const { answers, last } = session;
    const forgotten = last - answers.count;
    for (let sequence = Math.max(session.hashedThrough, forgotten) + 1; sequence <= last; sequence++) {
      this.#hashAnswer(session, sequence, answers.at(sequence - forgotten - 1));
      this.#sum.add(this.#hash);
    }
    session.hashedThrough = last;
  }

  #boundUnhashed(): void {
    if (this.#unhashedBytes <= unhashedBytesMax) return;
    this.#unhashedBytes = 0;
    for (let session = this.#leastRecent; session !== undefined; session = session.next) {
      this.#hashNewest(session);
    }
  }

  #hashAnswer(session: Session, sequence: number, answer: Uint8Array): void {
    hashRange(answer, 0, answer.length, this.#hash, toSeed(session.number), toSeed(sequence));
  }

  #countBytes(session: Session, byteLength: number): void {
    session.answersBytes += byteLength;
    this.#answersBytes += byteLength;
  }

  #link(session: Session): void {
    session.previous = this.#mostRecent;
    session.next = undefined;
    if (this.#mostRecent === undefined) this.#leastRecent = session;
    else this.#mostRecent.next = session;
    this.#mostRecent = session;
  }

  #unlink(session: Session): void {
    if (session.previous === undefined) this.#leastRecent = session.next;
    else session.previous.next = session.next;
    if (session.next === undefined) this.#mostRecent = session.previous;
    else session.next.previous = session.previous;
  }
}

export const sessionLayout: Layout<FrozenSession> = struct({
  number: uint53,
  nonce: uint53,
  last: uint53,
  lastIndex: uint53,
  answers: list(answerLayout, limits.sessionUnsettledMax, uint32),
  // Left out if it is empty, as in the first release.
  client: {
    write: (client, head) => client === "" || head.text(client),
    read: (head) => (head.remaining === 0 ? "" : head.text()),
  },
});

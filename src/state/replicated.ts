/**
 * Applies a group's decided entries to its sessions, request ids and named machines. All agents that applied the same
 * entries have the same state. Invalid entries get an answer, too. It throws (`DATA_VERSION`) only for rules or kinds
 * that this program lacks, and for a migration that fails. SPEC.md has the invariants.
 */
import { unlessMalformed } from "../core/errors.ts";
import {
  type AnyStateMachine,
  assert,
  ByteReader,
  type Changes,
  decodeText,
  emptyBytes,
  entryHeaderBytes,
  entryIndex,
  entryKind,
  entryLength,
  entryPayload,
  entrySequence,
  entrySession,
  entryUnsettled,
  equalBytes,
  type KnownRules,
  knowsRules,
  limits,
  MalformedError,
  partOf,
  QuorateError,
  readRules,
  type RestoredState,
  type Rules,
  type RulesView,
  runToEnd,
  type Steps,
  thrownMessage,
  unreachable,
  unknownKinds,
} from "../core/index.ts";
import { decode } from "../log/layout.ts";
import { Access, clientIn } from "./access.ts";
import {
  answerHeadBytes,
  answerIndex,
  AnswerWriter,
  answerStatuses,
  encodeAnswer,
  encodeNumberAnswer,
  encodeRejection,
} from "./answers.ts";
import { EntryContext, loggedMs } from "./entry-context.ts";
import { decodeQuestion, EnvelopeCursor, questionStart } from "./envelope.ts";
import { accessMachine, grantParts } from "./grants.ts";
import { emptyHash, hashRange, hashView } from "./hash.ts";
import { commandAt, Machines, type NamedMachine, rangeOf } from "./machines.ts";
import { PieceReader } from "./pieces.ts";
import { proposalsMachine } from "./proposals.ts";
import { idIsTaken, RequestIds, requestLayout, type RequestRecord } from "./request-ids.ts";
import { sessionLayout, Sessions } from "./sessions.ts";
import { SkippedEntries } from "./skipped.ts";
import {
  type MachineDigest,
  machineHead,
  machinePieces,
  readHead,
  type SnapshotHead,
  snapshotParts,
  stateDigest,
} from "./state-snapshot.ts";
import { TableMachine } from "./table.ts";

/** Which of the kinds that the log names must be among a state's machines. `none` is for tools that read only some of them. */
export type Needs = "all" | "used" | "none";

interface ExpectedState {
  readonly index: number;
  readonly digest: Uint8Array;
}

/**
 * Small answers share arrays of this length, because an array for each costs more than its contents. Larger ones get
 * their own, so that keeping one does not keep the others.
 */
const answersBytes = 1024;
const sharedAnswerBytesMax = 64;
const repliesBytes = 16 * 1024;

export class ReplicatedState {
  /** Kept for released programs. `rules` says which versions are in force. */
  readonly version: number = 1;
  /** What each client may do, as of the last applied entry. */
  readonly access: Access;
  /**
   * A kind of state that this program lacks, but the log has a command for it (D56). A snapshot of ours would lose that command.
   */
  lackedKind: string | undefined;
  /** A restored or recovered group continues beyond this index (S32). Watches from before it get `compacted`, also for unused machines. */
  unreachedIndex = 0;
  readonly #machines: Machines;
  readonly #needs: Needs;
  /** Unknown kinds that got commands before any rules named the kinds. If rules name one later, those commands had an effect. */
  readonly #skippedKinds = new Set<string>();
  #applied = 0;
  #sessions = new Sessions();
  #requestIds = new RequestIds();
  #skipped = new SkippedEntries();
  /** The entry that ended the first rules. Members remember different skipped entries before it, so snapshots omit them. */
  #firstRulesEnd = 0;
  /** Separate from `#skipped`: many declined commands would push the repeats out of it. */
  #declined = new SkippedEntries();
  readonly #cursor = new EnvelopeCursor();
  readonly #context: EntryContext;
  readonly #hash = emptyHash();
  readonly #answers = new AnswerWriter(answersBytes);
  readonly #replies = new AnswerWriter(repliesBytes);
  /** The view of the run that is being applied, shared by its entries. */
  #view: DataView = new DataView(new ArrayBuffer(0));

  /**
   * `machines`: by name, in their initial states. The name "" is reserved for plain decided values, `@access` for roles.
   * `rules`: the number of the rules that the group started with. Released programs give none, and their logs began with the first.
   */
  constructor(machines: Readonly<Record<string, AnyStateMachine>> = {}, rules = 1, needs: Needs = "all") {
    this.#needs = needs;
    assert(!Object.hasOwn(machines, ""), "the machine without a name is the group's own");
    const proposals = proposalsMachine((id) => this.#requestIds.learn(id));
    const grants = grantParts({
      clientOf: (session) => this.#sessions.find(session)?.client,
      rightsOf: (client) => {
        const { from: _, ...rights } = this.access.rightsOf(client);
        return rights;
      },
    });
    const own = { "": proposals, [accessMachine]: new TableMachine(grants) };
    this.#machines = new Machines({ ...machines, ...own }, { number: rules });
    this.#context = new EntryContext(this.#machines);
    this.access = new Access(this.#machines, (session) => this.#sessions.find(session));
  }

  /** The rules in force after the last applied entry, and the rules that this program supports. */
  get rules(): RulesView {
    return this.#machines;
  }

  get applied(): number {
    return this.#applied;
  }

  /**
   * Applies the entry at `offset`. Entries must come in log order, each once. Returns the answer envelope
   * (`decodeAnswer`), or no bytes for entries that nobody proposed. Keeps no reference to the bytes.
   */
  apply(bytes: Uint8Array, offset: number): Uint8Array {
    const index = entryIndex(bytes, offset);
    assert(index === this.#applied + 1, "S1: entries are applied in the order of the log, each once");
    this.#applied = index;
    const kind = entryKind(bytes, offset);
    switch (kind) {
      case "command":
        return this.#command(bytes, offset, index);
      case "openSession":
        return this.#openSession(entrySession(bytes, offset), entryPayload(bytes, offset), index);
      case "closeSession":
        return this.#closeSession(entrySession(bytes, offset), index);
      case "noop":
      case "forcedMembers":
        this.#machines.clockWasSet(loggedMs(bytes, offset));
        return emptyBytes;
      case "members":
      case "checkpoint":
        return emptyBytes;
      case "rules":
        this.#applyRules(entryPayload(bytes, offset), index);
        return emptyBytes;
      default:
        return unreachable(kind);
    }
  }

  /**
   * Whether an applied entry took effect. False for repeats, and for entries that came too late,
   * came out of order or were rejected. Only the last `limits.skippedEntriesMax` of these are remembered, and none from
   * the first rules after a `restore`; for all others this returns true, unless a role denied them.
   */
  tookEffect(index: number): boolean {
    return !this.#skipped.has(index) && !this.access.wasDenied(index);
  }

  /** Whether a machine turned the command down. Remembered within the same limits as in `tookEffect`. */
  wasDeclined(index: number): boolean {
    return this.#declined.has(index);
  }

  /**
   * Answers a question (`encodeQuestion`) with an answer envelope: `answered` at the applied index, or the reason why
   * not.
   */
  query(question: Uint8Array): Uint8Array {
    try {
      const start = questionStart(question);
      // A machine that the group's rules do not include yet is empty, and can be read.
      const named =
        this.#machines.find(question, 1, start) ?? this.#machines.named(decodeText(question, 1, start));
      if (named === undefined) return encodeAnswer("unknownMachine", this.#applied);
      const { machine } = named;
      const reply: unknown = machine.query(machine.questions.decode(partOf(question, start)));
      const writer = this.#replies.begin("answered", this.#applied);
      machine.replies.write(reply, writer);
      if (writer.byteLength > answerHeadBytes + limits.replyBytesMax) {
        throw new MalformedError(
          `the reply is larger than ${limits.replyBytesMax} bytes: ask for it in parts`,
        );
      }
      return writer.cut();
    } catch (thrown) {
      return encodeRejection(this.#applied, thrown);
    }
  }

  /**
   * The changes of one machine from index `from` on. `filter` is an envelope like that of a question. An invalid
   * filter, or one for a machine without changes, matches nothing.
   */
  changes(filter: Uint8Array, from: number, changesMax: number): Changes {
    try {
      const { machine: name, question: inner } = decodeQuestion(filter);
      const changes = this.#machines.named(name)?.machine.changes?.(inner, from, changesMax);
      const isBeforeMove = from > 1 && from <= this.unreachedIndex && this.unreachedIndex <= this.#applied;
      if (changes?.kind === "changes" && isBeforeMove)
        return { kind: "compacted", earliest: this.unreachedIndex + 1 };
      if (changes !== undefined) return changes;
    } catch (thrown) {
      if (!(thrown instanceof MalformedError)) throw thrown;
    }
    return { kind: "changes", changes: [], through: Math.max(from - 1, 0) };
  }

  /** A snapshot of the current state, in parts of any length. Later entries do not affect it. */
  snapshot(): Iterable<Uint8Array> {
    return snapshotParts({
      applied: this.#applied,
      digest: this.digest(),
      skipped: this.#skipped.after(this.#firstRulesEnd),
      sessions: this.#sessions.freeze(),
      requests: this.#requestIds.freeze(),
      rules: this.#machines.inForce,
      // Call `snapshot` immediately, not when the parts are read: it freezes the machine.
      machines: this.#machines.included.map((named) => ({
        ...digestOfMachine(named),
        pieces: named.machine.snapshot(),
      })),
    });
  }

  /**
   * Replaces the whole state with that of a snapshot, in short steps. The old state stays in use until the last step. A
   * machine that is not in the snapshot returns to its initial state. A step throws `MalformedError`, and leaves the
   * old state, if the pieces are not a complete snapshot of these machines or not of the `expected` state.
   */
  *restoring(pieces: Iterable<Uint8Array>, expected?: ExpectedState): Steps<void> {
    const reader = new PieceReader(pieces);
    const head = readHead(reader);
    if (expected !== undefined) {
      const isIt = head.applied === expected.index && equalBytes(head.digest, expected.digest);
      if (!isIt) throw new MalformedError("a snapshot of another state than it is taken for");
    }
    const sessions = new Sessions();
    for (let count = 0; count < head.sessions; count++) {
      sessions.restore(decode(sessionLayout, reader.frame()));
      if (reader.shouldPause()) yield;
    }
    const requestIds = new RequestIds();
    for (let count = 0; count < head.requestIds; count++) {
      requestIds.restore(decode(requestLayout, reader.frame()));
      if (reader.shouldPause()) yield;
    }
    this.#requireRules(head.rules, head.applied);
    const { restored, used } = yield* this.#restoringMachines(reader, head, sessions, requestIds);
    for (const machine of restored) machine.install();
    this.#machines.useRestored(head.rules, used);
    this.#applied = head.applied;
    this.#sessions = sessions;
    this.#requestIds = requestIds;
    this.#skipped = new SkippedEntries();
    for (const index of head.skipped) this.#skipped.add(index);
    this.#declined = new SkippedEntries();
    this.lackedKind = undefined;
    this.access.changed();
  }

  /** Like `restoring`, in one step. */
  restore(pieces: Iterable<Uint8Array>, expected?: ExpectedState): void {
    runToEnd(this.restoring(pieces, expected));
  }

  /**
   * Continues with the same state from a later index. Versions stay. The indexes in between are never used, and no
   * history reaches back to them.
   */
  moveTo(index: number): void {
    assert(index >= this.#applied, "S32: a state never goes back to an index that was used");
    this.#applied = index;
    for (const { machine } of this.#machines.included) machine.moveTo?.(index);
  }

  /**
   * Copies the named machines from a later state of the same group, with the request ids that were used for them and
   * for plain values. Request ids of other machines are left out, because their effects are not in this state.
   */
  copyMachinesFrom(later: ReplicatedState, names: readonly string[]): void {
    const { number, kinds } = later.rules.inForce;
    // The placeholder for a user's machine can't migrate its data, so it keeps its version.
    const versions = [...(kinds ?? [])].map(
      ([name, version]) =>
        [name, Math.min(version, this.#machines.named(name)?.machine.version ?? version)] as const,
    );
    if (kinds !== undefined) this.#machines.follow({ number, kinds: new Map(versions) });
    for (const { name, machine, isUsed } of later.#machines.included) {
      const own = names.includes(name) ? this.#machines.named(name) : undefined;
      if (own === undefined) continue;
      runToEnd(own.machine.restoring(machine.snapshot())).install();
      own.isUsed ||= isUsed;
    }
    const requestIds = new RequestIds();
    for (const record of later.#requestIds.freeze()) {
      const isSettled = record.machine === "" || names.includes(record.machine);
      if (isSettled || answerIndex(record.answer) <= this.#applied) requestIds.restore(record);
    }
    this.#requestIds = requestIds;
    this.#applied = later.#applied;
  }

  /** 16 bytes, equal exactly if the rules, the applied index, the sessions, the request ids and all machines are equal. */
  digest(): Uint8Array {
    const machines = this.#machines.included.map((named) => digestOfMachine(named));
    return stateDigest(this.rules.inForce, this.#applied, this.#sessions, this.#requestIds, machines);
  }

  checkInvariants(): void {
    this.#sessions.checkInvariants();
  }

  // ── rules ──

  /** Ignores invalid rules, those older than the ones in force, and the first rules, whose snapshots can't record a change. */
  #applyRules(payload: Uint8Array, index: number): void {
    const rules = unlessMalformed(() => readRules(new ByteReader(payload)));
    if (rules?.kinds === undefined || rules.number < Math.max(2, this.rules.inForce.number)) return;
    this.#requireRules(rules, index);
    if (this.rules.inForce.number === 1) this.#firstRulesEnd = index;
    this.#machines.follow(rules);
  }

  /** Throws `DATA_VERSION` unless we can follow these rules. `used`: a kind that is in use. */
  #requireRules({ number, kinds }: Rules, index: number, used?: string): void {
    const { known } = this.#machines;
    // We stop recording once the set is full, so then any kind may have been skipped.
    const isFull = this.#skippedKinds.size === limits.kindsOfStateMax;
    const needed = [...(kinds ?? [])].filter(
      ([name]) =>
        this.#needs === "all" ||
        (this.#needs === "used" &&
          (known.kinds.has(name) || name === used || isFull || this.#skippedKinds.has(name))),
    );
    const unknown = unknownRules(known, { number, kinds: new Map(needed) }, index);
    if (unknown !== undefined) throw unknown;
  }

  #noteUnknown(kind: string | undefined, index: number): void {
    const { inForce, known } = this.rules;
    this.#requireRules(inForce, index, kind);
    if (kind !== undefined && inForce.kinds === undefined && this.#skippedKinds.size < limits.kindsOfStateMax)
      this.#skippedKinds.add(kind);
    // The first release also logged commands for kinds that nobody had. Once rules list the kinds, a command for another kind has no
    // effect on any member, so our snapshot loses nothing.
    if (inForce.number === 1 || inForce.kinds !== undefined) return;
    if (kind !== undefined && !known.kinds.has(kind)) this.lackedKind = kind;
  }

  // ── entries ──

  /** `payload`: who the client is. The first release ignores it. */
  #openSession(nonce: number, payload: Uint8Array, index: number): Uint8Array {
    const number = this.#sessions.open(nonce, index, this.access.isAvailable ? clientIn(payload) : "");
    if (number !== index) this.#skipped.add(index);
    return encodeNumberAnswer("answered", number, number);
  }

  #closeSession(number: number, index: number): Uint8Array {
    const session = this.#sessions.find(number);
    if (session === undefined) return this.#skip(index, encodeAnswer("sessionExpired", index));
    this.#sessions.close(session);
    return encodeAnswer("answered", index);
  }

  #command(bytes: Uint8Array, offset: number, index: number): Uint8Array {
    const session = this.#sessions.find(entrySession(bytes, offset));
    if (session === undefined)
      return this.#skipUnjudged(bytes, offset, encodeAnswer("sessionExpired", index));
    if (session.client === "" && this.access.hasGrants) {
      // We don't know whose session this is, so its client has to open a new one (S37).
      this.#sessions.close(session);
      return this.#skipUnjudged(bytes, offset, encodeAnswer("sessionExpired", index));
    }
    this.#sessions.touch(session, index);
    const sequence = entrySequence(bytes, offset);
    const expected = session.last + 1;
    if (sequence > expected)
      return this.#skipUnjudged(bytes, offset, encodeNumberAnswer("outOfOrder", index, expected));
    if (sequence < expected) {
      const first = this.#sessions.answerOf(session, sequence);
      return this.#skipUnjudged(bytes, offset, first ?? encodeAnswer("forgotten", index));
    }
    const answer = this.#execute(bytes, offset, index, session.client);
    this.#sessions.addAnswer(session, answer, entryUnsettled(bytes, offset));
    return answer;
  }

  /** Skips a command that never reached the role check. It may copy a denied one, so we deny it unless its role allows it (S36). */
  #skipUnjudged(bytes: Uint8Array, offset: number, answer: Uint8Array): Uint8Array {
    const index = entryIndex(bytes, offset);
    if (this.access.hasGrants && !this.#isAllowed(bytes, offset))
      this.access.addDenial({ index, time: loggedMs(bytes, offset) });
    return this.#skip(index, answer);
  }

  #isAllowed(bytes: Uint8Array, offset: number): boolean {
    const client = this.#sessions.find(entrySession(bytes, offset))?.client;
    const cursor = this.#cursor;
    const end = offset + entryLength(bytes, offset);
    if (!cursor.read(bytes, offset + entryHeaderBytes, end)) return false;
    const named = this.#machines.find(bytes, cursor.machine, cursor.machineEnd);
    if (client === undefined || named === undefined) return false;
    try {
      return this.access.whyCommandDenied(client, named, bytes, cursor, end) === undefined;
    } catch {
      return false;
    }
  }

  /** Records that the entry had no effect, and returns the answer. */
  #skip(index: number, answer: Uint8Array): Uint8Array {
    this.#skipped.add(index);
    return answer;
  }

  #execute(bytes: Uint8Array, offset: number, index: number, client: string): Uint8Array {
    const cursor = this.#cursor;
    const end = offset + entryLength(bytes, offset);
    if (!cursor.read(bytes, offset + entryHeaderBytes, end)) {
      return this.#skip(index, encodeRejection(index, "The command has no whole envelope."));
    }
    const named = this.#machines.find(bytes, cursor.machine, cursor.machineEnd);
    if (named === undefined) {
      this.#noteUnknown(this.#machines.kindOf(bytes.subarray(offset, end)), index);
      return this.#skip(index, encodeAnswer("unknownMachine", index));
    }
    this.#context.setEntry(bytes, offset, index, cursor.proposer, cursor.proposerEnd);
    this.#context.client = client;
    let requestId = "";
    try {
      // First, so that a refused client neither uses up a request id nor learns its answer.
      const objection = this.access.whyCommandDenied(client, named, bytes, cursor, end);
      if (objection !== undefined) {
        this.access.addDenial(this.#context);
        return this.#skip(index, encodeRejection(index, objection));
      }
      if (cursor.requestId < cursor.requestIdEnd)
        requestId = decodeText(bytes, cursor.requestId, cursor.requestIdEnd);
    } catch (thrown) {
      return this.#skip(index, encodeRejection(index, thrown));
    }
    if (requestId === "") return this.#run(named, bytes, cursor.command, end, index);
    return this.#runWithRequestId(named, bytes.subarray(cursor.command, end), index, requestId);
  }

  #runWithRequestId(named: NamedMachine, command: Uint8Array, index: number, id: string): Uint8Array {
    hashRange(named.nameBytes, 0, named.nameBytes.length, this.#hash, 0);
    const seed = this.#hash.a;
    const from = command.byteOffset;
    hashView(this.#viewOf(command.buffer), from, from + command.length, this.#hash, seed);
    const first = this.#requestIds.find(id);
    if (first !== undefined) {
      const { a, b, c, d } = first.commandHash;
      if (a === this.#hash.a && b === this.#hash.b && c === this.#hash.c && d === this.#hash.d) {
        return this.#skip(index, first.answer);
      }
      const message = `The request id ${JSON.stringify(id)} ${idIsTaken}`;
      return this.#skip(index, encodeRejection(index, message));
    }
    const commandHash = { ...this.#hash };
    const answer = this.#run(named, command, 0, command.length, index);
    const record: RequestRecord = { id, machine: named.name, commandHash, answer };
    const keepsValues = named.name === "" && answer[0] === answerStatuses.answered;
    this.#requestIds.remember(keepsValues ? Object.assign(record, { command: command.slice() }) : record);
    return answer;
  }

  #viewOf(buffer: ArrayBufferLike): DataView {
    if (this.#view.buffer !== buffer) this.#view = new DataView(buffer);
    return this.#view;
  }

  #run(named: NamedMachine, bytes: Uint8Array, from: number, to: number, index: number): Uint8Array {
    const { machine } = named;
    try {
      const command = commandAt(named, bytes, from, to);
      const answer: unknown = machine.apply(command, this.#context);
      named.isUsed = true;
      if (machine.isDeclined?.(answer, command) === true) this.#declined.add(index);
      if (named.name === accessMachine) this.access.changed();
      const writer = this.#answers.begin("answered", index);
      machine.answers.write(answer, writer);
      return writer.byteLength > sharedAnswerBytesMax ? writer.finish().slice() : writer.cut();
    } catch (thrown) {
      // Every agent throws the same, so the command is rejected and the group continues.
      return this.#skip(index, encodeRejection(index, thrown));
    }
  }

  // ── restore ──

  /** Reads all machines before any is replaced, so that a failure changes nothing. */
  *#restoringMachines(
    reader: PieceReader,
    head: SnapshotHead,
    sessions: Sessions,
    requestIds: RequestIds,
  ): Steps<{ readonly restored: readonly RestoredState[]; readonly used: ReadonlyMap<string, number> }> {
    const found: MachineDigest[] = [];
    let restoringName: string | undefined;
    try {
      const missing = new Set(this.#machines.all);
      const restored: RestoredState[] = [];
      for (let count = 0; count < head.machines; count++) {
        const recorded = decode(machineHead, reader.frame());
        const named = this.#machines.named(recorded.name);
        if (named === undefined) this.#requireRules(head.rules, head.applied, recorded.name);
        if (named === undefined)
          throw new MalformedError(
            `a snapshot holds a machine that this group does not have: ${recorded.name}`,
          );
        if (!missing.delete(named)) throw new MalformedError("a snapshot holds a machine twice");
        found.push(recorded);
        restoringName = recorded.name;
        const pieces = machinePieces(reader);
        const state = yield* named.machine.restoring(pieces);
        for (const _ of pieces) throw new MalformedError("a machine left a part of its snapshot unread");
        // A state that another version wrote was migrated, so its digest has changed.
        const isMigrated =
          recorded.version < rangeOf(named.machine).oldest || recorded.version > named.machine.version;
        if (!isMigrated && !equalBytes(state.digest, recorded.digest)) {
          throw new MalformedError("a machine's state does not have the digest that the snapshot says");
        }
        restored.push(state);
      }
      reader.end();
      if (!equalBytes(stateDigest(head.rules, head.applied, sessions, requestIds, found), head.digest)) {
        throw new MalformedError("a snapshot's state does not have the digest that it says");
      }
      for (const { name, machine, initialSnapshot } of missing) {
        restoringName = name;
        restored.push(yield* machine.restoring(initialSnapshot));
      }
      return { restored, used: new Map(found.map(({ name, version }) => [name, version])) };
    } catch (thrown) {
      const isLacked = thrown instanceof QuorateError && thrown.code === "DATA_VERSION";
      if (thrown instanceof MalformedError || isLacked) throw thrown;
      throw new MalformedError(
        `the machine ${JSON.stringify(restoringName)} did not take its part of the snapshot: ${thrownMessage(thrown)}`,
        { cause: thrown },
      );
    }
  }
}

function digestOfMachine({ name, version, machine }: NamedMachine): MachineDigest {
  return { name, version, digest: machine.digest() };
}

/** The error if this program does not support the rules after that index: it would compute a different state. */
function unknownRules(known: KnownRules, rules: Rules, index: number): QuorateError | undefined {
  if (knowsRules(known, rules)) return undefined;
  const kinds = unknownKinds(known, rules.kinds);
  const what =
    rules.number > known.number
      ? `rules ${rules.number}, and this program knows ${known.number}`
      : `kinds of state that this program does not have, or not in that version: ${kinds.join(", ")}`;
  return new QuorateError("DATA_VERSION", `From entry ${index} on the group follows ${what}.`, {
    outcome: "notDone",
    hint: "Start this agent with the program that the other members run, or a later one. Its data folder is whole.",
  });
}

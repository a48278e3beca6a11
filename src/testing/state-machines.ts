/**
 * Acceptance tests for state machines. A machine that breaks one of these rules lets the members' states diverge, which
 * may show only after the next change of leader. `docs/testing.md` shows how to run them.
 */
import {
  type AnyStateMachine,
  type ApplyContext,
  type Codec,
  encodeWith,
  equalBytes,
  type MachineChange,
  MalformedError,
  Prng,
  runToEnd,
  shown,
  type StateMachine,
} from "../core/index.ts";
import { isPlainSnapshot, plainVersion } from "../state/define-machine.ts";
import { rangeOf } from "../state/machines.ts";
import { queryWritesMessage } from "../state/undo.ts";
import { inOtherEnvironments } from "./other-environment.ts";
import { demand, forSeeds, type Seeds, type TestFunction } from "./cases.ts";
import { flipped, joined, noise, recut } from "./damage.ts";

/** The state machine to test. */
export interface StateMachineSubject<Command, Answer, Question, Reply> extends Seeds {
  /** Creates a machine in its initial state. */
  readonly create: () => StateMachine<Command, Answer, Question, Reply>;
  /**
   * Returns a random command. Use few keys and small numbers, so that commands affect each other, and include some that
   * the machine rejects.
   */
  readonly command: (prng: Prng) => Command;
  /** Returns a random query. */
  readonly question: (prng: Prng) => Question;
  /** For a machine that can be watched: a filter that matches some of its changes. */
  readonly filter?: Uint8Array;
  /** Number of commands per seed. Default 200. */
  readonly commands?: number;
}

const indexGapMax = 3;
const timeStepMsMax = 5000;
/** Average number of commands between two jumps of the logged time. */
const jumpEvery = 8;
/** A question and a digest may each read the whole state. With more of them after a restore, test runners would time out. */
const restoredStepsMax = 20;

type Subject = StateMachineSubject<unknown, unknown, unknown, unknown>;

/** A command, and a question to ask after it. */
interface Step {
  readonly command: Uint8Array;
  readonly question: Uint8Array;
  readonly random32: number;
}

interface StepResult {
  readonly answer: Uint8Array | string;
  readonly digest: Uint8Array;
  readonly reply: Uint8Array | string;
}

const outsideHint =
  "Does it use a clock, random numbers, the locale, the time zone, or a variable or object outside its state?";
const snapshotHint = "If the machine is deterministic, its snapshot or `install` misses a part of the state.";

/** A machine that gets its commands as bytes, as from a log. */
class TestReplica {
  readonly machine: StateMachine<unknown, unknown, unknown, unknown>;
  readonly #subject: Subject;
  #index = 0;
  #time = Date.UTC(2026, 0);

  constructor(subject: Subject) {
    this.#subject = subject;
    this.machine = subject.create();
    demand("apply" in this.machine, "`create` gives no `StateMachine`: pass a definition to `machineFrom`");
  }

  /** A random command. */
  command(prng: Prng): Uint8Array {
    return encodeWith(this.machine.commands, this.#subject.command(prng));
  }

  /** A random question. */
  question(prng: Prng): Uint8Array {
    return encodeWith(this.machine.questions, this.#subject.question(prng));
  }

  /** Random steps. */
  steps(count: number, prng: Prng): readonly Step[] {
    return Array.from({ length: count }, () => ({
      command: this.command(prng),
      question: this.question(prng),
      random32: prng.uint32(),
    }));
  }

  run(steps: readonly Step[]): readonly StepResult[] {
    return steps.map(({ command, question, random32 }) => {
      this.mayJump(random32);
      const answer = this.apply(command.slice(), random32);
      return { answer, digest: this.digest(), reply: this.ask(question) };
    });
  }

  /** How the results of two runs of these steps first differ, in words. */
  difference(
    steps: readonly Step[],
    own: readonly StepResult[],
    other: readonly StepResult[],
  ): string | undefined {
    for (const [at, { command, question }] of steps.entries()) {
      const named = (): string => `command ${at + 1}, ${described(this.machine.commands, command)}`;
      if (!isSame(own[at]!.answer, other[at]!.answer)) return `in their answer to ${named()}`;
      if (!equalBytes(own[at]!.digest, other[at]!.digest)) return `in state after ${named()}`;
      if (!isSame(own[at]!.reply, other[at]!.reply))
        return `in their answer to the question ${described(this.machine.questions, question)} after ${named()}`;
    }
    return undefined;
  }

  get index(): number {
    return this.#index;
  }

  /** The answer as bytes, or the reason of a rejection as text. */
  apply(command: Uint8Array, random32: number): Uint8Array | string {
    this.#index += 1 + (random32 % indexGapMax);
    this.#time += random32 % timeStepMsMax;
    const random = new Prng(this.#index);
    const context: ApplyContext = {
      index: this.#index,
      proposer: random32 % 2 === 0 ? "ann" : "bob",
      time: this.#time,
      random: () => random.unit(),
    };
    const { machine } = this;
    const decoded = machine.commands.decode(command);
    try {
      return encodeWith(machine.answers, machine.apply(decoded, context));
    } catch (refusal) {
      return refusalText(refusal);
    }
  }

  /** Sometimes lets the logged time jump, as after a change of leader or of its clock. */
  mayJump(random32: number): void {
    if (random32 % jumpEvery !== 0) return;
    this.#time += random32;
    this.machine.clockWasSet?.(this.#time);
  }

  ask(question: Uint8Array): Uint8Array | string {
    const { machine } = this;
    try {
      return encodeWith(machine.replies, machine.query(machine.questions.decode(question)));
    } catch (refusal) {
      return refusalText(refusal);
    }
  }

  /** Restores another replica's snapshot. */
  restore(pieces: Iterable<Uint8Array>, from: TestReplica): void {
    const restored = runToEnd(this.machine.restoring(pieces));
    restored.install();
    demand(
      equalBytes(restored.digest, this.digest()),
      "`restoring` gives another digest than the installed state has. Does `install` replace all of the old state?",
    );
    this.#index = from.#index;
    this.#time = from.#time;
  }

  digest(): Uint8Array {
    return new Uint8Array(this.machine.digest());
  }

  /** Whether `machineFrom` writes its snapshots. */
  get isPlain(): boolean {
    const whole = joined(this.machine.snapshot());
    return isPlainSnapshot(whole, whole.length);
  }

  /** Returns a function that says what has changed since. */
  mark(): () => "nothing" | "digest" | "onlySnapshot" {
    const digest = this.digest();
    const snapshot = joined(this.machine.snapshot());
    return () => {
      if (!equalBytes(digest, this.digest())) return "digest";
      return equalBytes(snapshot, joined(this.machine.snapshot())) ? "nothing" : "onlySnapshot";
    };
  }
}

/**
 * Registers the acceptance tests of a `StateMachine`. To test one made by `defineMachine`, create it with
 * `machineFrom(definition)`.
 *
 * ```ts
 * import { test } from "node:test";
 * runStateMachineTests(test, { create: () => new Stock(), command: (prng) => …, question: (prng) => … });
 * ```
 */
export function runStateMachineTests<Command, Answer, Question, Reply>(
  test: TestFunction,
  subject: StateMachineSubject<Command, Answer, Question, Reply>,
): void {
  const { filter, commands = 200 } = subject;
  const tests = filter === undefined ? machineTests : { ...machineTests, ...changesTest(filter) };
  for (const [title, run] of Object.entries(tests))
    test(title, async () => forSeeds(subject, (prng) => run(subject, prng, commands)));
  // Otherwise the tests above have seen only the initial state.
  test("some commands are accepted", async () => {
    let answer: Uint8Array | string = "none";
    await forSeeds(subject, (prng) => {
      const replica = new TestReplica(subject);
      for (let count = 0; count < commands && typeof answer === "string"; count++)
        answer = replica.apply(replica.command(prng), prng.uint32());
    });
    demand(typeof answer !== "string", `no command was accepted; the last one was ${answer}`);
  });
}

/** A replica that has applied some commands. */
function replicaAfter(commands: number, subject: Subject, prng: Prng): TestReplica {
  const replica = new TestReplica(subject);
  for (let count = 0; count < commands; count++) replica.apply(replica.command(prng), prng.uint32());
  return replica;
}

type MachineTests = Readonly<Record<string, (subject: Subject, prng: Prng, commands: number) => void>>;

const machineTests: MachineTests = {
  "answers depend only on commands, not on clocks, random numbers or the machine": (
    subject,
    prng,
    commands,
  ) => {
    const here = new TestReplica(subject);
    const steps = here.steps(commands, prng);
    const own = here.run(steps);
    for (const other of inOtherEnvironments(() => new TestReplica(subject).run(steps))) {
      const how = here.difference(steps, own, other);
      demand(how === undefined, `two agents differ ${how}. ${outsideHint}`);
    }
  },

  "older versions, and the change to the newest, give every agent the same state": (
    subject,
    prng,
    commands,
  ) => {
    const here = new TestReplica(subject);
    const { oldest, newest } = rangeOf(here.machine);
    if (oldest === newest) return;
    demand(here.machine.follow !== undefined, "the machine has `versionAt`, but no `follow`");
    const steps = here.steps(commands, prng);
    const runOn = (
      replica: TestReplica,
    ): readonly [before: readonly StepResult[], after: Uint8Array | string] => {
      replica.machine.follow?.(oldest);
      const before = replica.run(steps);
      try {
        replica.machine.follow?.(newest);
        return [before, replica.digest()];
      } catch {
        // The commands are meant for the newest version, so the oldest may have made a state that can't be migrated.
        return [before, "failed"];
      }
    };
    const own = runOn(here);
    for (const other of inOtherEnvironments(() => runOn(new TestReplica(subject)))) {
      const how = here.difference(steps, own[0], other[0]);
      demand(how === undefined, `under version ${oldest}, two agents differ ${how}. ${outsideHint}`);
      demand(isSame(own[1], other[1]), `two agents differ in state after the change to version ${newest}`);
    }
  },

  "a refused command changes nothing": (subject, prng, commands) => {
    const replica = new TestReplica(subject);
    for (let count = 1; count <= commands; count++) {
      const changes = replica.mark();
      const command = replica.command(prng);
      const answer = replica.apply(command, prng.uint32());
      if (typeof answer !== "string") continue;
      const changed = changes();
      if (changed === "nothing") continue;
      // The rollback of `defineMachine` may reorder keys. Its digest covers all else.
      const isReordered = changed === "onlySnapshot" && replica.isPlain;
      demand(
        isReordered,
        `command ${count}, ${described(replica.machine.commands, command)}, was ${answer}, and has changed the state`,
      );
    }
  },

  "a question changes nothing": (subject, prng, commands) => {
    const replica = replicaAfter(commands, subject, prng);
    const changes = replica.mark();
    for (let count = 1; count <= commands; count++) {
      const question = replica.question(prng);
      const reply = replica.ask(question);
      // `defineMachine` keeps the state as it is, but every caller of this query would get the error.
      if (reply === `refused: ${queryWritesMessage}`)
        demand(
          false,
          `the question ${described(replica.machine.questions, question)} tries to change the state`,
        );
      demand(isSame(reply, replica.ask(question)), "the same question has another answer the second time");
    }
    demand(changes() === "nothing", "a question has changed the state");
  },

  "the digest tells different states apart": (subject, prng, commands) => {
    const replica = new TestReplica(subject);
    /** Digests by snapshot: equal snapshots mean equal states, which must have equal digests. */
    const digests = new Map<string, string>();
    for (let count = 1; count <= commands; count++) {
      const state = Buffer.from(joined(replica.machine.snapshot())).toString("latin1");
      const digest = replica.digest().join();
      demand(
        digests.getOrInsert(state, digest) === digest,
        "two equal snapshots have different digests: does the snapshot lack a part of the state?",
      );
      replica.apply(replica.command(prng), prng.uint32());
    }
    if (digests.size < 2) return;
    demand(new Set(digests.values()).size > 1, "every state has the same digest");
  },

  "a snapshot restores the state, however it is cut into pieces": (subject, prng, commands) => {
    const replica = replicaAfter(commands, subject, prng);
    if (prng.chance(0.5)) replica.mayJump(0);
    const copy = new TestReplica(subject);
    // Restore into a machine that has a state already: none of it may remain.
    const earlier = copy.command(prng);
    copy.apply(earlier.slice(), 0);
    // A group's snapshot also holds the machines that have had no command yet.
    const unused = new TestReplica(subject);
    copy.restore(unused.machine.snapshot(), unused);
    demand(equalBytes(copy.digest(), unused.digest()), "the restored initial state has another digest");
    copy.apply(earlier, 0);
    copy.restore(recut(joined(replica.machine.snapshot()), prng), replica);
    demand(equalBytes(copy.digest(), replica.digest()), "a restored state has another digest");
    const steps = replica.steps(Math.min(commands, restoredStepsMax), prng);
    // Ask first: a command may overwrite what the snapshot lacks.
    const other = steps.find(({ question }) => !isSame(replica.ask(question), copy.ask(question)));
    const how =
      other === undefined
        ? replica.difference(steps, replica.run(steps), copy.run(steps))
        : `in their answer to the question ${described(copy.machine.questions, other.question)}`;
    demand(how === undefined, `a restored state and its original differ ${how}. ${snapshotHint}`);
    for (let count = steps.length + 1; count <= commands; count++) {
      const [command, random32] = [replica.command(prng), prng.uint32()];
      demand(
        isSame(replica.apply(command, random32), copy.apply(command, random32)),
        `a restored state answers command ${count} after it differently. ${snapshotHint}`,
      );
    }
    demand(equalBytes(copy.digest(), replica.digest()), "a restored state differs after the same commands");
  },

  "a snapshot does not change after it was taken": (subject, prng, commands) => {
    const replica = replicaAfter(commands, subject, prng);
    const whole = joined(replica.machine.snapshot());
    const digest = replica.digest();
    const pieces = replica.machine.snapshot();
    const read: Uint8Array[] = [];
    for (let count = 0; count < commands; count++) replica.apply(replica.command(prng), prng.uint32());
    for (const piece of pieces) {
      // Readers keep pieces without a copy, so the machine must not reuse their memory.
      read.push(piece);
      replica.apply(replica.command(prng), prng.uint32());
    }
    const copy = new TestReplica(subject);
    copy.restore(read, replica);
    const isFrozen = equalBytes(copy.digest(), digest) && equalBytes(joined(read), whole);
    demand(isFrozen, "a snapshot contains commands that were applied after it was taken");
  },

  "a damaged snapshot is rejected or has another digest, and does not change the state": (
    subject,
    prng,
    commands,
  ) => {
    const replica = replicaAfter(commands, subject, prng);
    const whole = joined(replica.machine.snapshot());
    const copy = replicaAfter(commands, subject, prng);
    const before = copy.digest();
    const { isPlain } = replica;
    for (let count = 0; count < 50 && whole.length > 0; count++) {
      const isCut = prng.chance(0.3);
      const damaged = isCut ? whole.slice(0, prng.between(0, whole.length - 1)) : flipped(whole, prng);
      // With another version number it is a valid snapshot of that version. Checksums catch that.
      if (!isCut && isPlain && !equalBytes(plainVersion(damaged), plainVersion(whole))) continue;
      let digest: Uint8Array | undefined;
      try {
        digest = runToEnd(copy.machine.restoring([damaged])).digest;
      } catch (thrown) {
        demand(
          thrown instanceof MalformedError,
          `a damaged snapshot throws ${shown(thrown)}, not a MalformedError`,
        );
      }
      demand(equalBytes(copy.digest(), before), "a snapshot that was only read has changed the state");
      if (digest === undefined || !equalBytes(digest, replica.digest())) continue;
      // Other bytes may mean the same state, like another last digit of a fraction.
      const restored = new TestReplica(subject);
      restored.restore([damaged], replica);
      demand(
        equalBytes(joined(restored.machine.snapshot()), whole),
        `a ${isCut ? "cut" : "changed"} snapshot is accepted as intact. Does the digest cover the whole state?`,
      );
    }
  },

  "every codec decodes what it has encoded": (subject, prng, commands) => {
    const replica = replicaAfter(commands, subject, prng);
    const { machine } = replica;
    for (let count = 0; count < commands; count++) {
      demandRoundTrip(machine.commands, replica.command(prng), "command");
      demandRoundTrip(machine.questions, replica.question(prng), "question");
      const answer = replica.apply(replica.command(prng), prng.uint32());
      if (typeof answer !== "string") demandRoundTrip(machine.answers, answer, "answer");
      const reply = replica.ask(replica.question(prng));
      if (typeof reply !== "string") demandRoundTrip(machine.replies, reply, "reply");
    }
  },

  "invalid bytes are rejected with a MalformedError": (subject, prng, commands) => {
    const replica = new TestReplica(subject);
    const { machine } = replica;
    for (let count = 0; count < commands; count++) {
      for (const [codec, bytes] of [
        [machine.commands, replica.command(prng)],
        [machine.questions, replica.question(prng)],
      ] as const) {
        const nonsense = prng.chance(0.5) || bytes.length === 0 ? noise(prng) : flipped(bytes, prng);
        try {
          codec.decode(nonsense);
        } catch (thrown) {
          demand(
            thrown instanceof MalformedError,
            `invalid bytes throw ${shown(thrown)}, not a MalformedError`,
          );
        }
      }
    }
  },
};

/** For a machine that can be watched. */
function changesTest(filter: Uint8Array): MachineTests {
  return {
    "changes are the same whatever the limit per request": (subject, prng, commands) => {
      const { machine, index } = replicaAfter(commands, subject, prng);
      const all = changesOf(machine, filter, commands + 1);
      for (const [at, change] of all.entries()) {
        const before = all[at - 1]?.index ?? 0;
        demand(
          change.index >= before && change.index <= index,
          "changes are not in the order of the commands that made them",
        );
      }
      for (const few of [1, 7]) {
        const again = changesOf(machine, filter, few);
        const isSameAgain =
          again.length === all.length &&
          again.every((change, at) => equalBytes(change.bytes, all[at]!.bytes));
        demand(isSameAgain, `reading ${few} changes at a time gives others than reading all at once`);
      }
    },

    "after `moveTo`, earlier changes are reported as compacted": (subject, prng) => {
      const { machine, index } = replicaAfter(10, subject, prng);
      if (machine.moveTo === undefined) return;
      const later = index + prng.between(1, 1000);
      machine.moveTo(later);
      const result = machine.changes?.(filter, later, 1);
      demand(result?.kind === "compacted", "`changes` continues from an index before `moveTo`");
    },
  };
}

/** A command or question, short enough for a message. */
function described(codec: Codec<unknown>, bytes: Uint8Array): string {
  const decoded = codec.decode(bytes);
  const text = JSON.stringify(decoded, (_, part: unknown) =>
    typeof part === "bigint" || part instanceof Uint8Array ? String(part) : part,
  ) as string | undefined;
  return (text ?? shown(decoded)).slice(0, 200);
}

function refusalText(thrown: unknown): string {
  return `refused: ${thrown instanceof Error ? thrown.message : shown(thrown)}`;
}

function isSame(one: Uint8Array | string, other: Uint8Array | string): boolean {
  if (typeof one === "string" || typeof other === "string") return one === other;
  return equalBytes(one, other);
}

function demandRoundTrip<T>(codec: Codec<T>, bytes: Uint8Array, what: string): void {
  const again = encodeWith(codec, codec.decode(bytes));
  demand(equalBytes(again, bytes), `the ${what} has other bytes after decoding and encoding it`);
  if (codec.decodeAt === undefined) return;
  const amid = joined([Uint8Array.of(0xff), bytes, Uint8Array.of(0xff)]);
  const read = encodeWith(codec, codec.decodeAt(amid, 1, 1 + bytes.length));
  demand(equalBytes(read, bytes), `decodeAt reads another ${what} than decode`);
}

/** All changes that the machine still has, read in pages. */
function changesOf(
  machine: Pick<AnyStateMachine, "changes">,
  filter: Uint8Array,
  changesMax: number,
): MachineChange[] {
  const found: MachineChange[] = [];
  for (let from = 1; ;) {
    const result = machine.changes?.(filter, from, changesMax);
    demand(result !== undefined, "the test has a `filter`, but the machine has no `changes`");
    if (result.kind === "compacted") {
      demand(result.earliest > from, "`changes` answers `compacted`, but `earliest` is not above `from`");
      from = result.earliest;
    } else {
      // Changes of one index are never split, so the last index may exceed the limit.
      const lastIndex = result.changes.at(-1)?.index;
      const before = result.changes.filter(({ index }) => index !== lastIndex);
      demand(
        result.changes.length <= changesMax || before.length < changesMax,
        "there are more changes than were asked for",
      );
      found.push(...result.changes);
      if (result.through < from) return found;
      from = result.through + 1;
    }
  }
}

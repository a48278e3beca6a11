/**
 * How a group switches to newer rules (`core/rules.ts`). Each member tells the leader which rules it can follow. Once all
 * have answered on their current connections, the leader logs the newest rules that they have in common. Until then,
 * commands that need newer ones are refused before they enter the log. In an unused group the leader asks only if newer
 * rules are possible, since there may be thousands of hibernating groups.
 */
import type { LogStatus, Refusal } from "../core/boundary.ts";
import { ByteWriter } from "../core/bytes.ts";
import { notDone, type QuorateError } from "../core/errors.ts";
import { microsFromMs, never, type AgentId, type Micros } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { allMembers } from "../core/members.ts";
import {
  noVersion,
  encodeKnownRules,
  knowsRules,
  newestForAll,
  writeRules,
  type KindOfState,
  type KnownRules,
  type Rules,
  type RulesView,
} from "../core/rules.ts";
import type { WireVersion } from "../core/wire-version.ts";
import type { GroupRunner } from "./group.ts";
import { rulesAddedIn, type RulesKnown, type RulesMessage, type RulesNews } from "./rules-messages.ts";

/**
 * How long a leader waits for connected members that have not answered. Only the first use of a kind of state waits: it would
 * lock out a member that lacks the kind and is just slow to say so.
 */
const answerMicros = microsFromMs(2000);
/** Messages about a pending change are repeated after this time, since they may get lost. */
const repeatMicros = microsFromMs(10_000);
/** Retry delay: a core refuses new rules until its first entry as leader is committed, and during a leadership transfer. */
const refusedMicros = microsFromMs(100);

export interface RulesHost {
  readonly self: AgentId;
  readonly rules: RulesView;
  /** Members that an operator has declared lost. */
  readonly lost: readonly AgentId[];
  /** Members may be Byzantine, so a single member's claim is not trusted. */
  readonly mayLie: boolean;
  /** See `HostOptions.namesKinds`. */
  readonly namesKinds?: boolean | undefined;
  now(): Micros;
  status(): Pick<LogStatus, "role" | "leader" | "members">;
  versionOf(peer: AgentId): WireVersion | undefined;
  sign(known: Uint8Array): Uint8Array;
  send(to: AgentId, message: RulesMessage): void;
  /** Has the core log an entry that sets these rules. */
  change(payload: Uint8Array): void;
  /** Has the core order a read, so that it notices a leader that is gone. */
  probeLeader(): void;
  /** This agent's program can't take part in the group any more. */
  failed(error: QuorateError): void;
}

type News = Omit<RulesNews, "kind">;

/** Undefined if the group's core or state can't switch rules. */
export function rulesOf(
  group: GroupRunner,
  effects: Pick<RulesHost, "change" | "failed">,
): GroupRules | undefined {
  const { core, options } = group;
  const { network, self, now } = group.host;
  const rules = core.changeRules && options.state.rules;
  if (rules === undefined || rules.known.kinds.size > limits.kindsOfStateMax) return undefined;
  return new GroupRules({
    self,
    rules,
    lost: options.lost ?? [],
    namesKinds: options.namesKinds,
    mayLie: options.hashSnapshot !== undefined,
    now: () => now.monotonic,
    status: () => core.status(),
    versionOf: (peer) => network.versionOf(peer),
    sign: (known) => core.signRules?.(known) ?? new Uint8Array(),
    send: (to, message) => network.send(to, group.name, "stream", message),
    probeLeader: () => void group.query(new Uint8Array(), "linearizable", () => {}),
    ...effects,
  });
}

export class GroupRules {
  readonly #host: RulesHost;
  readonly #own: KnownRules;
  readonly #ownBytes: Uint8Array;
  /** At the leader: the answers of the others on their current connections. */
  readonly #answers = new Map<AgentId, RulesKnown>();
  /** The last result of the current leader; undefined: none yet. */
  #news: News | undefined;
  #leader: AgentId | undefined;
  /** Whether we exchanged the known rules since the current leader was elected. */
  #hasExchanged = false;
  /** When this leader stops waiting for connected members. */
  #answersDueAt: Micros = never;
  #repeatAt: Micros = never;
  /** The rules entry that we logged should be applied by then. */
  #changingUntil = 0 as Micros;
  /** All commands for this agent's kinds may enter the log. Only this class changes it. */
  isOpen = false;
  #lastInForce: Rules;
  #switchDueAt: number | undefined;
  /** Whether we have refused a command since the last repetition. */
  #hasRefused = false;

  constructor(host: RulesHost) {
    this.#host = host;
    this.#own = host.lost.length === 0 ? host.rules.known : { ...host.rules.known, lost: host.lost };
    this.#ownBytes = encodeKnownRules(this.#own);
    this.#lastInForce = host.rules.inForce;
    this.#updateIsOpen();
  }

  get deadline(): Micros {
    return Math.min(this.#answersDueAt, this.#repeatAt) as Micros;
  }

  /** `waitsFor`: members that keep the group from following newer rules. */
  get status(): Rules & { readonly waitsFor: readonly AgentId[] } {
    return { ...this.#host.rules.inForce, waitsFor: this.#news?.waitsFor ?? [] };
  }

  // ── admission of commands ──

  /** Returns the commands that may enter the log; `refuse` gets the others. */
  admitted(
    commands: readonly Uint8Array[],
    refuse: (command: Uint8Array, refusal: Refusal) => void,
  ): readonly Uint8Array[] {
    const { rules } = this.#host;
    if (this.isOpen && !commands.some((command) => rules.lacksKindOf(command))) return commands;
    if (!this.#hasExchanged) this.#ask();
    // Our message or the leader's result may get lost.
    if (this.#news === undefined && this.#repeatAt === never)
      this.#repeatAt = (this.#host.now() + answerMicros) as Micros;
    return commands.flatMap((command) => {
      const admitted = this.#admit(command);
      if (admitted instanceof Uint8Array) return admitted;
      this.#hasRefused = true;
      refuse(command, admitted);
      return [];
    });
  }

  /**
   * Returns the command to log, or a refusal. A refusal without agents means that we wait for new rules, or for the leader to report which
   * members have that kind of state. A command for a kind that this agent lacks must have no effect anywhere, also
   * not when a program that has the kind replays it.
   */
  #admit(command: Uint8Array): Uint8Array | Refusal {
    const { rules } = this.#host;
    const name = rules.kindOf(command);
    if (name === undefined) return command;
    const refusal = this.#refusal(name);
    if (refusal !== undefined) return refusal;
    return rules.all.some((kind) => kind.name === name) ? command : rules.withoutEffect(command);
  }

  #refusal(name: string): Refusal | undefined {
    if (this.#mustNameKinds) return { kind: "notReady", agents: [] };
    const kind = this.#host.rules.all.find((each) => each.name === name);
    if (kind !== undefined && this.#isAvailable(kind)) return undefined;
    const { missing, waitsFor = this.#oldLeader() } = this.#news ?? {};
    const without = missing?.get(name) ?? (kind?.version === noVersion ? waitsFor : undefined);
    const isUnknown = kind !== undefined && (missing === undefined || this.#waitsForSwitch(kind));
    if (without === undefined && !isUnknown) return undefined;
    return { kind: "notReady", agents: without ?? [] };
  }

  /** A custom machine begins with its oldest version. If all members know a newer one, its first command waits a moment for that. */
  #waitsForSwitch(kind: KindOfState): boolean {
    if (!this.#isBeforeSwitch(kind) || this.#news?.waitsFor.length !== 0) return false;
    // Limit the wait: if the leader itself lacks the newer version, it reports no missing member and never switches.
    this.#switchDueAt ??= this.#host.now() + answerMicros;
    return this.#host.now() < this.#switchDueAt;
  }

  #isBeforeSwitch({ name, version, isUsed }: KindOfState): boolean {
    return !isUsed && version < (this.#own.kinds.get(name)?.newest ?? noVersion);
  }

  /** A leader of the first release sends no news, so a command that waited for them would hold up its session. */
  #oldLeader(): readonly AgentId[] {
    const leader = this.#leader;
    const isOld = leader !== undefined && (this.#host.versionOf(leader) ?? rulesAddedIn) < rulesAddedIn;
    return isOld ? [leader] : [];
  }

  /** Under the first rules, every kind that an agent was started with exists, as in the first release. */
  #isAvailable({ name, version, isStandard, isUsed }: KindOfState): boolean {
    const isAssumed = isStandard && this.#news?.missing.has(name) !== true;
    return version !== noVersion && (isAssumed || isUsed || this.#host.rules.inForce.number === 1);
  }

  #updateIsOpen(): void {
    const { all, inForce } = this.#host.rules;
    const haveAllTheSame = inForce.number === 1 || this.#news?.missing.size === 0;
    this.isOpen =
      haveAllTheSame &&
      !this.#mustNameKinds &&
      all.every((kind) => kind.version !== noVersion && !this.#isBeforeSwitch(kind));
  }

  get #mustNameKinds(): boolean {
    const { namesKinds, rules } = this.#host;
    return (
      namesKinds === true && (rules.inForce.kinds === undefined || !knowsRules(rules.known, rules.inForce))
    );
  }

  // ── events ──

  /** There is another leader, none, or a new term of the same one. */
  leaderChanged(leader: AgentId | undefined): void {
    this.#leader = leader;
    this.#answers.clear();
    this.#news = undefined;
    this.#answersDueAt = never;
    this.#repeatAt = never;
    this.#changingUntil = 0 as Micros;
    this.#hasExchanged = false;
    const isUsed = this.#host.rules.all.some((kind) => kind.isUsed);
    if (isUsed || this.#mustNameKinds || this.#knowsNewer() || this.#host.lost.length > 0) this.#ask();
    this.#updateIsOpen();
  }

  #ask(): void {
    const host = this.#host;
    const { self } = host;
    if (this.#possibleLeaders().length === 0) return;
    this.#hasExchanged = true;
    if (this.#leader !== self) {
      this.#sendKnown();
      return;
    }
    this.#answersDueAt = (host.now() + answerMicros) as Micros;
    for (const id of allMembers(host.status().members)) {
      if (id !== self && !this.#answers.has(id)) host.send(id, { kind: "rulesAsked" });
    }
    this.#evaluate();
  }

  linkChanged(peer: AgentId, up: boolean): void {
    if (!up) this.#answers.delete(peer);
    if (!this.#hasExchanged) return;
    if (this.#leader === this.#host.self) {
      if (up) this.#host.send(peer, { kind: "rulesAsked" });
      this.#evaluate();
    } else if (up && peer === this.#leader) this.#sendKnown();
  }

  /**
   * Newer rules may have waited only for a member that was just removed. The leader checks again after a delay: a member with an
   * earlier program can't read the entry with newer rules, so it might miss its removal and could not rejoin after a repair.
   */
  membersChanged(): void {
    if (this.#hasExchanged && this.#leader === this.#host.self)
      this.#repeatAt = Math.min(this.#repeatAt, this.#host.now() + repeatMicros) as Micros;
  }

  receive(from: AgentId, message: RulesMessage): void {
    if (message.kind === "rulesKnown") {
      if (this.#leader !== this.#host.self) return;
      this.#answers.set(from, message);
      if (!this.#hasExchanged) this.#ask();
      this.#evaluate(from);
    } else if (this.#possibleLeaders().includes(from)) {
      if (message.kind === "rulesNews") this.#handleNews(message);
      else this.#ask();
    }
  }

  /** The core did not log the new rules. Without another try soon, commands that need them would be refused for seconds. */
  changeRefused(): void {
    this.#changingUntil = 0 as Micros;
    this.#repeatAt = (this.#host.now() + refusedMicros) as Micros;
  }

  /** Called after entries were applied, which may have set new rules. */
  afterApply(): void {
    const { inForce } = this.#host.rules;
    if (inForce === this.#lastInForce) return;
    this.#lastInForce = inForce;
    this.#changingUntil = 0 as Micros;
    if (this.#hasExchanged || this.#mustNameKinds) this.#ask();
    this.#updateIsOpen();
  }

  wake(): void {
    const now = this.#host.now();
    if (this.#answersDueAt <= now) this.#answersDueAt = never;
    else if (this.#repeatAt > now) return;
    this.#repeatAt = never;
    if (this.#leader === this.#host.self) this.#evaluate();
    else this.#sendKnown();
    // PBFT has no heartbeats. If we refuse all commands for lack of news, nothing else would replace a dead primary.
    if (this.#host.mayLie && this.#hasRefused && this.#news === undefined) this.#host.probeLeader();
    this.#hasRefused = false;
  }

  // ── as a member ──

  /** A PBFT member that left its view alone knows no leader until the next view change, which may never come. So it talks to all. */
  #possibleLeaders(): readonly AgentId[] {
    if (this.#leader !== undefined) return [this.#leader];
    return this.#host.mayLie ? [...allMembers(this.#host.status().members)] : [];
  }

  #sendKnown(): void {
    const leaders = this.#possibleLeaders().filter((id) => id !== this.#host.self);
    if (leaders.length === 0) return;
    const bytes = this.#ownBytes;
    const signature = this.#host.sign(bytes);
    for (const id of leaders) this.#host.send(id, { kind: "rulesKnown", bytes, known: this.#own, signature });
    this.#repeatAt = this.#knowsNewer() ? ((this.#host.now() + repeatMicros) as Micros) : never;
  }

  /** Whether this program knows newer rules than those in force. */
  #knowsNewer(): boolean {
    const { known } = this.#host.rules;
    return this.#isNewer(newestForAll([known]));
  }

  #isNewer({ number, kinds }: Rules): boolean {
    const { inForce, all } = this.#host.rules;
    return (
      number > inForce.number ||
      all.some(
        ({ name, version, versionByRules = version }) => (kinds?.get(name) ?? noVersion) > versionByRules,
      )
    );
  }

  #handleNews(news: RulesNews): void {
    const { rules, mayLie } = this.#host;
    const unknown = news.inUse.filter((name) => !rules.known.kinds.has(name));
    if (unknown.length > 0 && !mayLie) this.#host.failed(missingKinds(unknown));
    this.#news = news;
    this.#updateIsOpen();
  }

  // ── as the leader ──

  /** Computes the result of the answers. `asker`: a member that has just answered and waits for the result. */
  #evaluate(asker?: AgentId): void {
    const { self, rules } = this.#host;
    const members = [...allMembers(this.#host.status().members)].filter((id) => id !== self);
    const others = members.filter((id) => !this.#isLost(id, members));
    const silent = others.filter((id) => !this.#answers.has(id));
    const isThere = (id: AgentId): boolean => (this.#host.versionOf(id) ?? 0) >= rulesAddedIn;
    if (this.#answersDueAt !== never && silent.some(isThere)) return;
    this.#answersDueAt = never;
    const known = new Map([[self, rules.known]]);
    for (const id of others) {
      const answer = this.#answers.get(id);
      if (answer !== undefined) known.set(id, answer.known);
    }
    const canFollowNewer = (id: AgentId): boolean => {
      const theirs = known.get(id);
      return theirs !== undefined && this.#isNewer(newestForAll([rules.known, theirs]));
    };
    const haveAll = (name: string): boolean => [...known.values()].every(({ kinds }) => kinds.has(name));
    const news = {
      missing: this.#missing(known),
      waitsFor: this.#knowsNewer() ? others.filter((id) => !canFollowNewer(id)) : [],
      inUse: rules.all.flatMap(({ name, isUsed, isStandard }) =>
        isUsed && !(isStandard && haveAll(name)) ? [name] : [],
      ),
    };
    const isOther = this.#news === undefined || !isSameNews(this.#news, news);
    this.#news = news;
    this.#updateIsOpen();
    for (const id of others) {
      if (this.#answers.has(id) && (isOther || id === asker))
        this.#host.send(id, { kind: "rulesNews", ...news });
    }
    if (silent.length === 0) this.#maybeChange(known, news.missing);
  }

  /** Unused kinds of state that some member lacks. */
  #missing(known: ReadonlyMap<AgentId, KnownRules>): ReadonlyMap<string, readonly AgentId[]> {
    const { rules } = this.#host;
    const names = new Set([...known.values()].flatMap(({ kinds }) => [...kinds.keys()]));
    const missing = new Map<string, readonly AgentId[]>();
    for (const name of names) {
      if (rules.all.some((kind) => kind.name === name && kind.isUsed)) continue;
      const without = [...known].flatMap(([id, { kinds }]) => (kinds.has(name) ? [] : [id]));
      if (without.length > 0) missing.set(name, without.toSorted());
    }
    return missing;
  }

  /** The member has not answered, and is declared lost on all other members. */
  #isLost(id: AgentId, members: readonly AgentId[]): boolean {
    const { lost } = this.#host;
    if (!lost.includes(id) || this.#answers.has(id)) return false;
    const rest = members.filter((member) => !lost.includes(member));
    return rest.every((member) => this.#answers.get(member)?.known.lost?.includes(id) === true);
  }

  /** Called once all members have answered. */
  #maybeChange(known: ReadonlyMap<AgentId, KnownRules>, missing: News["missing"]): void {
    const { rules, self } = this.#host;
    const target = newestForAll([...known.values()]);
    // Only a liar answers with the first rules, and states would ignore the entry.
    if (target.number < 2) return;
    const now = this.#host.now();
    // If the members have different kinds of state, log those that all have.
    const mustLogCommonKinds =
      rules.inForce.number > 1 && rules.inForce.kinds === undefined && missing.size > 0;
    if (!(this.#isNewer(target) || mustLogCommonKinds || this.#mustNameKinds) || now < this.#changingUntil)
      return;
    this.#changingUntil = (now + repeatMicros) as Micros;
    this.#repeatAt = this.#changingUntil;
    const payload = new ByteWriter();
    writeRules(payload, target);
    if (this.#host.mayLie) {
      const own = { bytes: this.#ownBytes, signature: this.#host.sign(this.#ownBytes) };
      payload.uint8(known.size);
      for (const id of known.keys()) {
        const { bytes, signature } = id === self ? own : this.#answers.get(id)!;
        payload.text(id).bytes(bytes).bytes(signature);
      }
    }
    this.#host.change(payload.finish());
  }
}

function isSameNews(one: News, other: News): boolean {
  const text = ({ missing, waitsFor, inUse }: News): string =>
    JSON.stringify([[...missing], waitsFor, inUse]);
  return text(one) === text(other);
}

function missingKinds(names: readonly string[]): QuorateError {
  return notDone(
    "DATA_VERSION",
    `The group uses state that this agent does not have: ${names.join(", ")}.`,
    "Start this agent with the program that the other members run. Its data folder is whole.",
  );
}

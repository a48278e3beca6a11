/**
 * One hosted group and its users in this process: client connections and this program's handles. It routes each applied entry's
 * answer to its proposer, announces leader changes, and passes each other call to the part that serves it. It uses only callbacks, so
 * that an answer needs no allocation.
 */
import type { Refusal } from "../core/boundary.ts";
import type { ProgressState } from "../core/decision.ts";
import {
  encodeCommand,
  entryIndex,
  entryLength,
  entryPayload,
  entrySequence,
  entrySession,
  entryTime,
  entryTerm,
  isMembersEntry,
} from "../core/entry.ts";
import type { QuorateError } from "../core/errors.ts";
import { logIndex, type AgentId, type GroupName, type LogIndex } from "../core/ids.ts";
import type { Changes } from "../core/machine.ts";
import { allMembers, type Members } from "../core/members.ts";
import type {
  GroupObserver,
  HostedGroup,
  ContradictionEvent,
  ProposeOptions,
  QueryAnswer,
  SnapshotNews,
} from "../driver/hosted.ts";
import type { Order, OrderResult } from "../driver/orders.ts";
import type { Clock, Scheduler } from "../driver/world.ts";
import type { ReadAt } from "../net/requests.ts";
import { campaignCheckMs, startCampaign } from "./campaign.ts";
import { CommitTimes } from "./commit-times.ts";
import { GroupBackups, type BackupResult } from "./group-backups.ts";
import { decodeAnchor, decodeMembers } from "../log/fields.ts";
import type { LogEnd } from "../log/messages.ts";
import { GroupOrders } from "./group-orders.ts";
import { problemOf } from "../net/contradiction.ts";
import {
  anyQuestion,
  type CampaignResult,
  type Cancel,
  type CertificateAnswer,
  type GroupStatus,
  type StatusForm,
  type OrderOutcome,
} from "../net/gateway.ts";
import type { HubServices, Reporter } from "./hub-services.ts";
import { type LocalEntries, LogReads } from "./log-reads.ts";
import { LongPolls } from "./long-polls.ts";
import { statusOf } from "./group-status.ts";
import type { GroupProofs } from "./proofs/group-proofs.ts";
import type { Access } from "../state/access.ts";
import {
  foreignSession,
  isOpening,
  whySessionDenied,
  openingFor,
  routeOf,
  routeOfCommand,
} from "./group-guard.ts";
import { encodeRejection } from "../state/answers.ts";
import { inMs } from "../platform/clock.ts";
import type { StockKind } from "../platform/stock-machines.ts";
import { isForRecord } from "./proofs/seals.ts";
import { clientOf, type Subscriber, Subscribers } from "./subscribers.ts";

export class GroupHub implements GroupObserver {
  readonly name: GroupName;
  /** The kind of each state, by its name. Undefined for custom machines. */
  readonly kinds: ReadonlyMap<string, StockKind | undefined>;
  readonly commitTimes: CommitTimes = new CommitTimes();
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #services: HubServices;
  readonly #reporter: Reporter;
  readonly #subscribers: Subscribers;
  readonly #polls: LongPolls;
  readonly #log: LogReads;
  readonly #backups = new GroupBackups();
  readonly #orders: GroupOrders;
  #hosted: HostedGroup | undefined;
  #access: Access | undefined;
  #accessRevision = 0;
  #problem: QuorateError | undefined;
  /** Its state differed before a restart, and the replay has yet to tell whether it still does (R107). */
  #isSuspect = false;
  #lastBefore = Number.POSITIVE_INFINITY;
  /** The last leader that we knew of. It stays while there is none. */
  #led: { readonly leader: AgentId; readonly term: number } | undefined;
  #owesInterrupt = false;
  #leaderChanges = 0;
  #hasOneMember = false;
  #closed = false;
  /** The logged time of the last applied entry; 0 before the first. */
  #loggedMicros = 0;

  /** Programs written for the first release pass one object as both `services` and `reporter`. */
  constructor(
    name: GroupName,
    clock: Clock,
    scheduler: Scheduler,
    services: HubServices & Reporter = {},
    reporter: Reporter = services,
  ) {
    this.name = name;
    this.kinds = services.kinds ?? new Map();
    this.#clock = clock;
    this.#scheduler = scheduler;
    this.#services = services;
    this.#reporter = reporter;
    this.#subscribers = new Subscribers(scheduler, (route) => this.#hosted?.untrack(route));
    this.#polls = new LongPolls(clock, scheduler, () => this.#readable);
    this.#log = new LogReads(this, () => this.#hosted, this.#polls);
    const current = (): HostedGroup | undefined => (this.#closed ? undefined : this.#hosted);
    this.#orders = new GroupOrders(current, scheduler, services);
  }

  /** The driver has brought the group up. */
  attach(hosted: HostedGroup, access?: Access): void {
    this.#hosted = hosted;
    this.#access = access;
    this.#accessChanged();
    const { members, committed, decidedMembers, last } = hosted.status();
    this.#lastBefore = last;
    this.#updateProblem();
    this.#reporter.decided?.(committed, decidedMembers);
    this.#noteMembers(members);
  }

  /** Cheap, unlike `status`. */
  get leader(): AgentId | undefined {
    return this.#hosted?.leader;
  }

  /** The newest that this agent knows of. Undefined until the group is up. */
  get members(): Members | undefined {
    return this.#hosted?.status().members;
  }

  /** Learners count, too. Cheap, unlike `members`. */
  get hasOneMember(): boolean {
    return this.#hasOneMember;
  }

  /** Whether this agent is among the members that it knows to be decided. Undefined until the group is up. */
  get isMember(): boolean | undefined {
    const status = this.#hosted?.status();
    return status && allMembers(status.decidedMembers).has(status.self);
  }

  /** Each client's rights, as of this agent's applied index. Undefined until the group is up. */
  get access(): Access | undefined {
    return this.#access;
  }

  get proofs(): GroupProofs | undefined {
    return this.#services.proofs;
  }

  get isClosed(): boolean {
    return this.#closed;
  }

  get appliedIndex(): number {
    return this.#hosted?.applied ?? 0;
  }

  /** Its log has entries that are not applied yet. */
  get isBehind(): boolean {
    return this.#hosted?.isBehind === true;
  }

  /** The number of new leaders and terms since the group started here, including the first. */
  get leaderChanges(): number {
    return this.#leaderChanges;
  }

  /** When a client last read a backup to its end, in milliseconds since 1970. */
  get backedUpAtMs(): number | undefined {
    return this.#backups.lastAtMs;
  }

  /** Why this member does not answer; undefined where it does. */
  get problem(): QuorateError | undefined {
    return this.#problem;
  }

  /** The last entry that is applied and, except with PBFT, durable here. Undefined if it is only in a snapshot. */
  decidedEnd(): LogEnd | undefined {
    const index = Math.min(this.appliedIndex, this.#hosted?.status().durable ?? 0);
    const found = index > 0 ? this.#hosted?.entries(logIndex(index), 1) : undefined;
    if (found === undefined || "kind" in found) return undefined;
    return { index: found.first, term: entryTerm(found.bytes, 0) };
  }

  /** The last log index when the group started here; Infinity until then. Entries up to it predate all current users. */
  get lastBefore(): number {
    return this.#lastBefore;
  }

  // ── events from the driver ──

  get pausesApplying(): boolean {
    return this.#polls.pausesApplying;
  }

  applied(bytes: Uint8Array, offset: number, answer: Uint8Array): void {
    if (isMembersEntry(bytes, offset))
      this.#reporter.decided?.(entryIndex(bytes, offset), decodeMembers(entryPayload(bytes, offset)));
    this.#loggedMicros = entryTime(bytes, offset);
    this.#polls.applied(entryLength(bytes, offset));
    if (answer.length === 0) return;
    if (this.#access !== undefined && this.#access.revision !== this.#accessRevision) this.#accessChanged();
    const session = entrySession(bytes, offset);
    const sequence = entrySequence(bytes, offset);
    this.commitTimes.applied(session, sequence, this.#clock);
    const routes = this.#subscribers.on(routeOf(session, sequence));
    if (routes === undefined || this.#problem !== undefined) return;
    for (const subscriber of routes) subscriber.answered(session, sequence, answer);
    // A session is opened under a nonce, which is of no use after that.
    if (sequence === 0) this.#subscribers.forget(routeOf(session, sequence));
  }

  #accessChanged(): void {
    this.#accessRevision = this.#access?.revision ?? 0;
    this.#services.accessChanged?.();
  }

  refused(session: number, sequence: number, refusal: Refusal): void {
    const routes = this.#subscribers.on(routeOf(session, sequence));
    for (const subscriber of routes ?? []) subscriber.refused(session, sequence, refusal);
  }

  progressed(session: number, sequence: number, state: ProgressState): void {
    for (const subscriber of this.#subscribers.on(routeOf(session, sequence)) ?? [])
      subscriber.progressed(session, sequence, state);
  }

  statusChanged(): void {
    const status = this.#hosted?.status();
    if (status === undefined || this.#closed) return;
    // A state that differs from the leader's matters only while another agent leads.
    if (status.divergedAt !== undefined) this.#updateProblem();
    // Synchronously: a campaign must see every role that this agent takes.
    this.#polls.check();
    const { leader, term } = status;
    const isNewLeader = leader !== undefined && (leader !== this.#led?.leader || term !== this.#led.term);
    if (isNewLeader) {
      this.#led = { leader, term };
      this.#leaderChanges += 1;
      this.#reporter.led?.(leader, term);
      this.advanceWatchers();
    }
    this.#subscribers.statusChanged();
    if (isNewLeader || this.#owesInterrupt) this.interrupt();
  }

  membersChanged(members: Members): void {
    this.#noteMembers(members);
    this.#tellStatus();
  }

  #noteMembers(members: Members): void {
    this.#hasOneMember = allMembers(members).size === 1;
    this.#reporter.members?.(members);
  }

  /** The restored state may include unanswered commands. Their proposers retry, and get the stored answers. */
  restored(): void {
    this.#accessChanged();
    this.#updateProblem();
    this.#reporter.converged?.();
    this.#polls.checkSoon();
    for (const subscriber of this.#subscribers.all()) subscriber.interrupted();
  }

  /** Tells all users that their unanswered commands may be lost. Waits for a leader: early resends only turn "not done" into "unknown". */
  interrupt(): void {
    this.#owesInterrupt = this.leader === undefined;
    if (!this.#owesInterrupt) for (const subscriber of this.#subscribers.all()) subscriber.interrupted();
  }

  /** A PBFT member notices that it is cut off only if it waits for a decision, and its watchers ask for none. So we ask for one. */
  linkLost(): void {
    if (!this.#polls.isEmpty && this.#hosted?.status().mechanism === "pbft") this.catchUp(() => {});
  }

  snapshotNews(news: SnapshotNews): void {
    this.#reporter.snapshot?.(news);
    // The next snapshot needs a later entry, and the group may be idle. This one has no effect: there is no session 0.
    const header = { kind: "closeSession", session: 0, sequence: 1, unsettled: 1 } as const;
    if (news.kind === "damaged" && news.index === this.appliedIndex)
      this.#hosted?.propose([encodeCommand(header, new Uint8Array())], { onlyAsLeader: false });
    if (news.kind !== "received") return;
    const { index, anchor } = news.snapshot;
    const decided = decodeAnchor(anchor);
    if (decided !== undefined) this.#reporter.decided?.(index, decided.members);
  }

  rulesComing(): void {
    this.#reporter.rulesComing?.();
  }

  failed(error: QuorateError): void {
    this.#reporter.failed?.(error);
    this.close(error);
  }

  lied(accused: AgentId, evidence: Uint8Array): void {
    if (this.proofs !== undefined) this.#reporter.lied?.(this.proofs.lied(accused, evidence));
    this.#tellStatus();
  }

  diverged(index: LogIndex): void {
    this.#updateProblem();
    this.#reporter.diverged?.(index, this.#hosted?.status().divergedDigest);
    this.#tellStatus();
  }

  converged(): void {
    this.#updateProblem();
    this.#reporter.converged?.();
    this.#tellStatus();
  }

  contradicted(event: ContradictionEvent): void {
    this.#updateProblem();
    this.#reporter.contradicted?.(event);
    this.#tellStatus();
  }

  #tellStatus(): void {
    for (const subscriber of this.#subscribers.all()) subscriber.statusChanged();
  }

  // ── calls from users ──

  subscribe(subscriber: Subscriber): Cancel {
    this.#subscribers.add(subscriber);
    return () => this.#subscribers.delete(subscriber);
  }

  propose(
    subscriber: Subscriber,
    commands: readonly Uint8Array[],
    options: Partial<ProposeOptions> = {},
  ): void {
    if (!this.#subscribers.has(subscriber) || this.#hosted === undefined || this.#closed) return;
    const admitted: Uint8Array[] = [];
    let before: number | undefined;
    for (const given of commands) {
      const isOpen = isOpening(given);
      const command = isOpen ? openingFor(clientOf(subscriber), given) : given;
      const route = routeOfCommand(command);
      if (
        isOpen
          ? this.#defersOpening(subscriber, command, options)
          : this.#rejectsForeignSession(subscriber, command)
      )
        continue;
      if (route !== before) this.#subscribers.route(route, subscriber);
      before = route;
      admitted.push(command);
    }
    const { onlyAsLeader = false, tracked = false, isWholeBatch = false } = options;
    if (admitted.length === 0) return;
    this.commitTimes.proposed(admitted[0]!, this.#clock);
    this.#hosted.propose(admitted, { onlyAsLeader, tracked, isWholeBatch });
  }

  /** Holds back a session request from a client without a role until we have caught up: it may just have been granted one. */
  #defersOpening(subscriber: Subscriber, opening: Uint8Array, options: Partial<ProposeOptions>): boolean {
    if (whySessionDenied(this.#access, clientOf(subscriber)) === undefined) return false;
    this.catchUp(() => {
      const why = whySessionDenied(this.#access, clientOf(subscriber));
      if (why === undefined) this.propose(subscriber, [opening], options);
      else subscriber.answered(entrySession(opening, 0), 0, encodeRejection(this.appliedIndex, why));
    });
    return true;
  }

  /** Turns down a command in a session that is not the subscriber's. */
  #rejectsForeignSession(subscriber: Subscriber, command: Uint8Array): boolean {
    const result =
      this.#access && foreignSession(this.#access, clientOf(subscriber), command, this.appliedIndex);
    if (result === undefined) return false;
    const session = entrySession(command, 0);
    const sequence = entrySequence(command, 0);
    this.#scheduler.soon(() => {
      if (result instanceof Uint8Array) subscriber.answered(session, sequence, result);
      else subscriber.refused(session, sequence, result);
    });
    return true;
  }

  /**
   * A read barrier: calls back once this agent has applied all acknowledged writes, or with false if it can't be sure.
   * Returns a function that cancels the wait, or what `done` has started.
   */
  catchUp(done: (isCurrent: boolean) => Cancel | void): Cancel {
    let isCancelled = false;
    let cancel: Cancel | void;
    this.query(anyQuestion, "linearizable", ({ kind }) => {
      if (!isCancelled) cancel = done(kind === "reply");
    });
    return () => {
      isCancelled = true;
      cancel?.();
    };
  }

  /** Like `catchUp`, but false after `timeoutMs`. A pbft group without a quorum may never answer. */
  async catchesUp(timeoutMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const cancel = this.#scheduler.at(inMs(this.#clock, timeoutMs), () => resolve(false));
      this.catchUp((isCurrent) => {
        cancel();
        resolve(isCurrent);
      });
    });
  }

  query(
    question: Uint8Array,
    at: "linearizable" | "local",
    done: (answer: QueryAnswer) => void,
  ): Cancel | void {
    const hosted = this.#readable;
    const { seal, isCurrent } = this.#services;
    if (hosted === undefined || this.#closed) return this.#refuse(done);
    if ((this.#isSuspect && at === "local") || isCurrent?.() === false)
      return this.#refuse(done, "notLeader");
    // A linearizable query waits for the replay, which may find that the state still differs.
    const settle: typeof done = this.#isSuspect
      ? (answer) =>
          done(this.#problem === undefined ? answer : { kind: "refused", refusal: { kind: "closed" } })
      : done;
    if (seal === undefined || !isForRecord(question)) return hosted.query(question, at, settle);
    return hosted.query(question, at, (answer) =>
      settle(answer.kind === "reply" ? { ...answer, bytes: seal(question, answer.bytes) } : answer),
    );
  }

  /** Undefined if its state may differ from the group's. */
  get #readable(): HostedGroup | undefined {
    return this.#problem === undefined ? this.#hosted : undefined;
  }

  #updateProblem(): void {
    this.#isSuspect = this.#hosted?.status().divergedBefore !== undefined;
    const status = this.status("brief");
    this.#problem = status && problemOf(status);
  }

  /**
   * Answers asynchronously, once there is a change or the history at `from` is compacted. If only other keys change, it answers
   * without changes after a while: otherwise the caller might later ask another agent for a compacted index.
   * `ChangesWanted` explains the callbacks.
   */
  changes(
    filter: Uint8Array,
    from: number,
    done: (changes: Changes) => void,
    passed?: (through: number) => void,
    cancelled?: (through: number) => void,
  ): Cancel {
    return this.#polls.watch({ filter, from, done, passed, cancelled });
  }

  /** Call it before watchers leave: their next agent, or this one after a restart, may lack the last second's history. */
  advanceWatchers(): void {
    this.#polls.advanceWatchers();
  }

  /** Answers once an entry at `from` is applied; never synchronously. */
  entries(from: number, done: (entries: LocalEntries) => void): Cancel {
    return this.#log.entries(from, done);
  }

  /** Answers once the entry at `index` is applied, and its record on disk; never synchronously. */
  certificate(index: number, done: (answer: CertificateAnswer) => void): Cancel {
    return this.#log.certificate(index, done);
  }

  #refuse(
    done: (result: { readonly kind: "refused"; readonly refusal: Refusal }) => void,
    kind: "closed" | "notLeader" = "closed",
  ): Cancel {
    this.#scheduler.soon(() => done({ kind: "refused", refusal: { kind } }));
    return () => {};
  }

  /** Campaigns, and says whether this agent leads when that is over. Never synchronously. */
  campaign(done: (result: CampaignResult) => void): Cancel {
    const hosted = this.#hosted;
    if (hosted === undefined || this.#closed) return this.#refuse(done);
    const check = startCampaign(hosted, this.#clock, done);
    this.#scheduler.at(inMs(this.#clock, campaignCheckMs), () => this.#polls.checkSoon());
    return this.#polls.add(check, () => done({ kind: "lost" }));
  }

  /** Gives an order to the group; `notLeader` if this agent does not lead it. `done` is called later. */
  order(order: Order, done: (result: OrderResult) => void): void {
    this.#orders.give(order, done);
  }

  /** Like `order`, but forwards to the leader. */
  orderAnywhere(order: Order, done: (result: OrderOutcome) => void): void {
    this.#orders.giveAnywhere(order, done);
  }

  /**
   * Opens a snapshot for reading. It holds all acknowledged writes, or with `local` what is applied here. Never answers
   * synchronously.
   */
  backUp(at: ReadAt, done: (result: BackupResult) => void): Cancel {
    const hosted = at === "local" ? this.#hosted : this.#readable;
    if (hosted === undefined || this.#closed) return this.#refuse(done);
    const mustWait = (this.#isSuspect && at !== "local") || this.#services.isCurrent?.() === false;
    if (mustWait) return this.#refuse(done, "notLeader");
    return this.#backups.open(hosted, at, done);
  }

  /** See `HostedGroup.hurrySnapshot`. */
  hurrySnapshot(done: () => void): boolean {
    return this.#hosted?.hurrySnapshot?.(done) === true;
  }

  status(form?: StatusForm): GroupStatus | undefined {
    return this.#hosted === undefined || this.#closed
      ? undefined
      : statusOf(this.#hosted, this.#loggedMicros, form);
  }

  /** Stops hosting the group. Idempotent. */
  close(error?: QuorateError): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#hosted?.close();
    this.#services.closed?.(error);
    this.#polls.close();
    this.#subscribers.close(error);
  }
}

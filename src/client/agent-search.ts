/**
 * Chooses the agent through which a client uses one group. It follows the leader, unless it is pinned, and moves on if its agent is
 * lost, may hang, or knows no leader. It leaves an agent that is still there only for one that has answered.
 *
 * An agent whose pong is overdue may hang, but its link may also just be slow, and a move would begin each upload anew. So we only
 * watch the status of another agent meanwhile, and move once that has a later term, or the link has timed out.
 */
import { notDone, QuorateError } from "../core/errors.ts";
import type { AgentId, GroupName } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { StatusReport } from "../net/client-wire.ts";
import { problemOf } from "../net/contradiction.ts";
import { foreignAgent, unreachableAgent } from "../net/dial.ts";
import { hasWorkingLeader, takesPart, type Cancel } from "../net/gateway.ts";
import { ReconnectDelays } from "../net/reconnect-delays.ts";
import { deniedStart } from "../state/access.ts";
import type { ClientLink, LinkFailure, LinkUser } from "./client-link.ts";
import type { ClientPool, LinkWatcher } from "./client-pool.ts";
import { ClusterChoice } from "./cluster-choice.ts";

/** Retry delay if the leader can't be reached. */
const leaderRetryMs = 1000;
/** If an agent is silent for this long, we try the next one. The timeout doubles with each round. */
const answerTimeoutMsMin = 300;
/** But we wait for this many round trips: TCP, TLS, the handshake and the status take one each. */
const answerRoundTrips = 5;
/** Caps that wait: we may overestimate the round trip, and a call needs time left for the next agent. */
const linkMsMax = 2500;
/** An election is usually over within this time. If not, this agent may be cut off from the others. */
const leaderlessMsMax = 1000;
/** The same for a leader that has stepped down. It may have lost its quorum, and then the others have elected already. */
const steppedDownMsMax = 300;

export interface SearchUser extends Pick<LinkUser, "answered" | "refused" | "progressed"> {
  /** This link is used from now on. The one before is still open. */
  moved(link: ClientLink): void;
  /** A report of the agent in use. `before`: its last one, if there was any. */
  reported(report: StatusReport, before: StatusReport | undefined): void;
  /** No agent is in use any more. The search goes on. */
  lost(): void;
  /** An agent denies this client, and no other one has let it in. */
  denied(error: QuorateError): void;
}

/** An agent that we use or try. */
interface Contact {
  readonly target: string;
  link: ClientLink | undefined;
  /** The search, as the link knows it. */
  readonly user: LinkUser;
  report: StatusReport | undefined;
  readonly leave: Cancel[];
}

export class AgentSearch {
  readonly #pool: ClientPool;
  readonly #group: GroupName;
  readonly #user: SearchUser;
  readonly #backOff: ReconnectDelays;
  readonly #cluster: ClusterChoice;
  /** The agent in use. It has answered. */
  #current: Contact | undefined;
  /** Being tried: the first agent, the next one after a loss, or the leader. */
  #candidate: Contact | undefined;
  #tried = 0;
  #retry: NodeJS.Timeout | undefined;
  #answerTimer: NodeJS.Timeout | undefined;
  #answerTimeoutMs = answerTimeoutMsMin;
  /** Set while the agent in use knows no leader: until when we wait for its election, on `performance.now()`. */
  #electionEndMs: number | undefined;
  #problem: QuorateError | undefined;
  /** Why each address that is down could not be reached, since we last had an agent. */
  readonly #outages = new Map<string, QuorateError>();
  /** A denial in this round. It counts only at the round's end: an agent that does not host the group does not know its tokens. */
  #denial: QuorateError | undefined;
  /** Of the agent in use, or of the last one. */
  #lastReport: StatusReport | undefined;
  #closed = false;

  /** Begins in the next turn. */
  constructor(pool: ClientPool, group: GroupName, user: SearchUser) {
    this.#pool = pool;
    this.#group = group;
    this.#user = user;
    this.#cluster = new ClusterChoice(pool);
    this.#backOff = new ReconnectDelays(pool.retryMsMax);
    setImmediate(() => this.#seek());
  }

  /** The link to the agent in use. */
  get link(): ClientLink | undefined {
    return this.#current?.link;
  }

  /** The last report that it has pushed. */
  get report(): StatusReport | undefined {
    return this.#current?.report;
  }

  /** The leader, while we are connecting to it to leave the agent in use. */
  get nextLeader(): AgentId | undefined {
    const isMoving = this.#candidate !== undefined && this.#candidate.target === this.#leaderTarget;
    return isMoving ? (this.report?.status?.leader as AgentId) : undefined;
  }

  /** Why there is no agent, or why the one in use does not answer. */
  get problem(): QuorateError | undefined {
    const current = this.#current;
    if (current === undefined) return this.#problem;
    return current.report?.status && problemOf(current.report.status);
  }

  /** The agent in use can't serve the group. */
  giveUp(failure: LinkFailure): void {
    const contact = this.#current;
    if (contact !== undefined) this.#drop(contact, withoutGroup(this.#group, contact.target, failure));
  }

  close(): void {
    this.#closed = true;
    clearTimeout(this.#retry);
    this.#leaveCandidate();
    if (this.#current !== undefined) leave(this.#current);
    this.#current = undefined;
  }

  /** Tries the next agent that may be better, unless an attempt is in progress. Pauses after a round without success. */
  #seek(): void {
    clearTimeout(this.#retry);
    const targets = this.#closed || this.#candidate !== undefined ? undefined : this.#betterTargets();
    if (targets === undefined) return;
    const target = targets[this.#tried];
    this.#tried = target === undefined ? 0 : this.#tried + 1;
    if (target !== undefined) return this.#try(target);
    if (this.#current === undefined && this.#denial !== undefined) return this.#user.denied(this.#denial);
    if (this.#current === undefined) this.#cluster.roundFailed();
    this.#denial = undefined;
    this.#retry = setTimeout(() => this.#seek(), this.#pauseMs());
  }

  /** Addresses that may be better than the agent in use. Undefined if there is no reason to search. */
  #betterTargets(): readonly string[] | undefined {
    const targets = this.#pool.targets(this.#cluster.own);
    const current = this.#current;
    const first = this.#cluster.own === undefined ? this.#pool.found : undefined;
    if (current === undefined)
      return this.#membersFirst(targets).toSorted((a, b) => Number(b === first) - Number(a === first));
    if (this.#pool.pin) return undefined;
    const others = targets.filter((target) => target !== current.target);
    if (this.#mayHang) return this.#membersFirst(others);
    if (this.#electionEndMs !== undefined)
      return this.#electionEndMs > performance.now() ? [] : this.#membersFirst(others);
    const target = this.#leaderTarget;
    return target === undefined || target === current.target ? undefined : [target];
  }

  /** Each removed agent whose machine is off costs a timeout. We keep those, because our report may be outdated. */
  #membersFirst(targets: readonly string[]): readonly string[] {
    const last = this.#lastChoices;
    return targets.toSorted((a, b) => Number(last.has(a)) - Number(last.has(b)));
  }

  get #lastChoices(): ReadonlySet<string> {
    const status = this.#pool.pin ? undefined : this.#lastReport?.status;
    return status === undefined ? new Set() : this.#pool.outsiders(status, this.#cluster.own);
  }

  /** The address of the leader, if the agent in use follows one. */
  get #leaderTarget(): string | undefined {
    const { leader, self } = this.report?.status ?? {};
    return leader === undefined || leader === self
      ? undefined
      : this.#pool.addressOf(leader, this.#cluster.own);
  }

  /** Whether to leave the agent in use for this candidate. */
  #isBetter(candidate: Contact): boolean {
    const status = candidate.report?.status;
    if (this.#current === undefined) return true;
    if (!hasWorkingLeader(status)) return false;
    if (this.#electionEndMs !== undefined || candidate.target === this.#leaderTarget) return true;
    return this.#mayHang && status!.term > this.report!.status!.term;
  }

  #pauseMs(): number {
    const leftMs = (this.#electionEndMs ?? 0) - performance.now();
    if (this.#current !== undefined && leftMs > 0) return leftMs;
    if (this.#needsAgent) this.#answerTimeoutMs = Math.min(this.#answerTimeoutMs * 2, limits.handshakeMsMax);
    return this.#current === undefined ? this.#backOff.next() : leaderRetryMs;
  }

  /** We have no agent, or only one that knows no leader. */
  get #needsAgent(): boolean {
    return this.#current === undefined || this.#electionEndMs !== undefined;
  }

  get #mayHang(): boolean {
    return this.#current?.link?.isOverdue === true;
  }

  #try(target: string): void {
    const user: LinkUser = {
      group: this.#group,
      answered: (session, sequence, answer) => this.#user.answered(session, sequence, answer),
      refused: (session, sequence, refusal) => this.#user.refused(session, sequence, refusal),
      progressed: (session, sequence, state) => this.#user.progressed(session, sequence, state),
      reported: (report) => this.#reported(contact, report),
      groupFailed: (failure) => this.#drop(contact, withoutGroup(this.#group, target, failure)),
      overdueChanged: () => contact === this.#current && this.#overdueChanged(),
    };
    const contact: Contact = { target, user, link: undefined, report: undefined, leave: [] };
    this.#candidate = contact;
    const watcher: LinkWatcher = {
      opened: (link) => this.#opened(contact, link),
      lost: (error) => {
        if (error.code === "OVERLOADED") this.#cluster.skippedEarly();
        if (error.message.startsWith(deniedStart) && !this.#isOutsider(target)) this.#denial = error;
        this.#drop(contact, this.#withOutages(target, error));
      },
    };
    const begin = (): void => {
      this.#startAnswerTimer(contact);
      contact.leave.push(this.#pool.watch(target, watcher, this.#cluster));
    };
    const turn = this.#pool.turnToDial(target);
    if (turn === undefined) begin();
    else void turn.then(() => contact === this.#candidate && begin());
  }

  /** `DENIED` ends a caller's wait. One agent's expired keys must not do that while agents that served us are only down. */
  #withOutages(target: string, error: QuorateError): QuorateError {
    if (error.code === "CANNOT_CONNECT") this.#outages.set(target, error);
    else this.#outages.delete(target);
    const [outage] = this.#outages.values();
    if (error.code !== "DENIED" || outage === undefined || this.#lastReport === undefined) return error;
    return notDone(outage.code, `${outage.message} ${error.message}`, error.hint, error);
  }

  /** Whether the last agent in use has named this address as that of an agent outside the group. */
  #isOutsider(target: string): boolean {
    const { agents = [], status } = this.#lastReport ?? {};
    const agent = agents.find(({ address }) => address === target);
    return agent !== undefined && status !== undefined && !takesPart({ ...status, self: agent.id });
  }

  /**
   * A suspended process accepts connections but never answers. So we skip a silent candidate if another one may do better. We wait for one
   * that has done half of a TLS handshake: a crowd that dropped those would keep the agents busy with new ones. Keeping silent handshakes as well
   * would serve a crowd a third sooner, but a proxy may have lost them.
   */
  #startAnswerTimer(contact: Contact): void {
    const linkMs = Math.min(Math.round(answerRoundTrips * this.#pool.roundTripMs), linkMsMax);
    const timeoutMs = Math.max(this.#answerTimeoutMs, linkMs);
    this.#answerTimer = setTimeout(() => {
      const hasChoice = this.#needsAgent
        ? this.#pool.targets(this.#cluster.own).length > 1
        : contact.report === undefined && this.#betterTargets()?.[this.#tried] !== undefined;
      if (!hasChoice || this.#pool.isJustSecured(contact.target)) return this.#startAnswerTimer(contact);
      if (this.#answerTimeoutMs < limits.clientSilenceMsMax) this.#cluster.skippedEarly();
      const why = `nothing came back within ${timeoutMs} ms`;
      this.#drop(contact, unreachableAgent(contact.target, why));
    }, timeoutMs);
  }

  #leaveCandidate(): void {
    clearTimeout(this.#answerTimer);
    if (this.#candidate !== undefined) leave(this.#candidate);
    this.#candidate = undefined;
  }

  #opened(contact: Contact, link: ClientLink): void {
    if (!this.#cluster.admits(link.cluster))
      return this.#drop(contact, this.#problem ?? foreignAgent(contact.target));
    contact.link = link;
    contact.leave.push(link.use(contact.user), link.subscribe(contact.user));
  }

  #reported(contact: Contact, report: StatusReport): void {
    if (this.#closed) return;
    this.#pool.learn(report, contact.link?.cluster);
    const { status } = report;
    const stopped = status && problemOf(status);
    if (!this.#pool.pin && (status === undefined || !takesPart(status) || stopped !== undefined)) {
      this.#drop(contact, stopped ?? (status ? noMember : noStatus)(this.#group, report.agent));
      return;
    }
    const before = contact === this.#candidate ? undefined : contact.report;
    contact.report = report;
    if (contact === this.#candidate) {
      if (this.#isBetter(contact)) this.#settle(contact);
      else if (!this.#mayHang) this.#drop(contact);
    }
    if (contact !== this.#current) return;
    this.#lastReport = report;
    this.#user.reported(report, before);
    const hasLed = before?.status?.role === "leader";
    this.#follow(hasWorkingLeader(status), hasLed ? steppedDownMsMax : leaderlessMsMax);
  }

  /** Continues or stops the search for a better agent, depending on the current agent's report. */
  #follow(knowsLeader: boolean, electionMs: number): void {
    if (knowsLeader) {
      this.#tried = 0;
      this.#answerTimeoutMs = answerTimeoutMsMin;
    }
    this.#electionEndMs = knowsLeader ? undefined : (this.#electionEndMs ?? performance.now() + electionMs);
    this.#reconsider();
  }

  /** Leaves a candidate that is no longer of use, and goes on. */
  #reconsider(): void {
    const candidate = this.#candidate?.target;
    if (candidate !== undefined && this.#betterTargets()?.includes(candidate) !== true)
      this.#leaveCandidate();
    this.#seek();
  }

  #overdueChanged(): void {
    this.#tried = 0;
    this.#reconsider();
  }

  /** The candidate has answered: it is used from now on. */
  #settle(contact: Contact): void {
    const link = contact.link;
    if (link === undefined) return;
    const before = this.#current;
    this.#candidate = undefined;
    this.#current = contact;
    this.#tried = 0;
    clearTimeout(this.#answerTimer);
    this.#answerTimeoutMs = answerTimeoutMsMin;
    this.#problem = undefined;
    this.#denial = undefined;
    this.#outages.clear();
    this.#backOff.reset();
    this.#cluster.settled(link.cluster);
    this.#user.moved(link);
    if (before !== undefined) leave(before);
  }

  /** Stops using or trying this agent. `because` is the error that callers get while there is no other. */
  #drop(contact: Contact, because: QuorateError | undefined = this.#problem): void {
    if (this.#closed) return;
    // Callers need to know what is wrong with the members.
    if (this.#problem === undefined || !this.#lastChoices.has(contact.target)) this.#problem = because;
    leave(contact);
    if (contact === this.#candidate) this.#leaveCandidate();
    if (contact === this.#current) {
      this.#current = undefined;
      // We start again with the first address, not with the lost agent: the others know sooner who leads now.
      this.#tried = 0;
      this.#user.lost();
      const watched = this.#candidate;
      if (watched?.report !== undefined) this.#reported(watched, watched.report);
    }
    setImmediate(() => this.#seek());
  }
}

function noMember(group: GroupName, agent: string): QuorateError {
  return new QuorateError("GROUP_MISMATCH", `Agent ${agent} is not a member of the group ${group}.`, {
    outcome: "notDone",
    hint: "It was removed, or waits to be taken in (`quorate members add`): connect to one of the members.",
  });
}

function noStatus(group: GroupName, agent: string): QuorateError {
  return notDone(
    "GROUP_MISMATCH",
    `Agent ${agent} does not serve the group ${group} at the moment.`,
    "It may wait for the others to repair its journal: see its log, and `quorate doctor`.",
  );
}

function withoutGroup(group: GroupName, target: string, failure: LinkFailure): QuorateError {
  if (failure === "notInVersion") {
    return new QuorateError("PROTOCOL", `The agent at ${target} is too old to be asked that.`, {
      outcome: "notDone",
      hint: "Upgrade it; docs/operations.md says how, one agent at a time.",
    });
  }
  const what = failure === "closed" ? "no longer hosts" : "does not host";
  return new QuorateError("GROUP_MISMATCH", `The agent at ${target} ${what} a group ${group}.`, {
    outcome: "notDone",
    hint: `Check the group's name, and that the agents that host it are running: quorate status --group ${group}`,
  });
}

function leave(contact: Contact): void {
  for (const step of contact.leave.splice(0).reverse()) step();
  contact.link = undefined;
}

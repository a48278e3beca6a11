/** Changes of a group's members: checks the request, and repeats it until the change is decided. */
import { badOption, isList, readEntries, shown } from "../core/arguments.ts";
import type { Refusal } from "../core/boundary.ts";
import { QuorateError } from "../core/errors.ts";
import { agentId, type Address, type AgentId } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { MemberChange, MemberFault, MemberStep } from "../core/members.ts";
import { dialAddress, formatAddress } from "../platform/address.ts";
import type { Cancel } from "../net/gateway.ts";
import { MemberOrder } from "../client/member-order.ts";
import { tooOldError, unansweredError } from "./call.ts";
import {
  checker,
  checkSignal,
  checkTimeoutMs,
  optional,
  type Call,
  type CheckedWait,
  type Checks,
} from "./options.ts";
import type { Attempt } from "./session/attempts.ts";
import type { GroupClient } from "./group-client.ts";

/** An agent's new role: `voter` (once it has caught up), `learner`, or `removed`. */
export type MemberRole = MemberStep["kind"];

/** The new role of each agent, by agent id. */
export type MemberRoles = Readonly<Record<string, MemberRole>>;

/** Options of `changeMembers`. */
export interface MemberOptions extends Pick<Call, "signal" | "timeoutMs"> {
  /** Addresses of new members as `host:port`, by agent id. */
  readonly addresses?: Readonly<Record<string, string>> | undefined;
  /**
   * Make the change only if these agents are members and are not leaving; otherwise reject with `REJECTED`. A change that is
   * already planned or done succeeds, and so does replacing a voter whose plain removal still waits. Agents that speak wire version 2 ignore this.
   */
  readonly ifMembers?: readonly string[] | undefined;
}

export interface CheckedChange {
  readonly change: MemberChange;
  readonly wait: CheckedWait;
}

const roles: readonly MemberRole[] = ["voter", "learner", "removed"];

const addressesLike = '{ addresses: { d: "127.0.0.1:7404" } }';

const checkOptions = checker("changeMembers", addressesLike, {
  addresses: checkAddresses,
  ifMembers: optional(checkIfMembers),
  signal: checkSignal,
  timeoutMs: checkTimeoutMs,
} satisfies Checks<MemberOptions>);

/** Throws `BAD_NAME` and `BAD_OPTION`. */
export function checkMemberChange(wanted: unknown, options: MemberOptions | undefined): CheckedChange {
  const { addresses, ifMembers, ...wait } = checkOptions(options);
  const steps = readEntries("The members", wanted, '{ d: "voter", a: "removed" }').map(
    ([id, role]): MemberStep => ({ id: agentId(id), kind: checkRole(id, role) }),
  );
  if (steps.length === 0)
    throw badOption("No member is named.", 'Give the new role of each agent, like { d: "voter" }.');
  const named = Math.max(steps.length, ifMembers?.length ?? 0);
  if (named > limits.votersMax + limits.learnersMax)
    throw badOption(`These are ${named} members.`, "Name no more than a group may have.");
  return { change: { steps, addresses, ifMembers }, wait };
}

function checkIfMembers(ids: unknown): readonly AgentId[] {
  if (isList(ids)) return Array.from(ids, (id) => agentId(id as string));
  throw badOption(`ifMembers is ${shown(ids)}.`, 'Give a list of agents, like ["a"].');
}

function checkAddresses(addresses: unknown): ReadonlyMap<AgentId, Address> {
  if (addresses === undefined) return new Map();
  const entries = readEntries("The addresses", addresses, addressesLike);
  return new Map(entries.map(([id, address]) => [agentId(id), checkAddress(id, address)]));
}

function checkRole(id: string, role: unknown): MemberRole {
  const known = roles.find((one) => one === role);
  if (known !== undefined) return known;
  throw badOption(`${id} is to become ${shown(role)}.`, `Give one of: ${roles.join(", ")}.`);
}

function checkAddress(id: string, address: unknown): Address {
  if (typeof address !== "string") {
    throw badOption(`The address of ${id} is ${shown(address)}.`, 'Give a text like "127.0.0.1:7404".');
  }
  return formatAddress(dialAddress(address, `address of ${id}`)) as Address;
}

/**
 * Resolves once every named agent has its new role and that is decided. Rejects with `BAD_OPTION` if the change is not
 * allowed, and with `TIMEOUT` or `NO_QUORUM` if it took too long. A change that has begun continues in the background.
 */
export function changeMembers(
  { gateway, questions }: GroupClient,
  { change, wait }: CheckedChange,
): Promise<void> {
  const order = new MemberOrder(gateway, change);
  const start = (attempt: Attempt<void>): Cancel => {
    attempt.hasBegun = () => order.mayHaveBegun;
    attempt.whenLate = () => lateError(attempt.refusal, order);
    return order.attempt((step) => {
      if (step.kind === "decided") attempt.succeed();
      else if (step.kind === "denied") attempt.fail(step.error);
      else if (step.kind === "takenBack") attempt.fail(takenBackError());
      else if (step.kind === "tooOld") attempt.fail(tooOldError("leader", "to change members"));
      else if (step.refusal?.kind === "badChange") attempt.fail(faultError(step.refusal.fault, order));
      else attempt.again(step.refusal);
    });
  };
  return questions.attempt(start, wait);
}

const faults: Readonly<Record<Exclude<MemberFault, "notMember">, readonly [message: string, hint: string]>> =
  {
    joint: ["Another change of members is under way.", "Wait until it is done."],
    noVoters: ["The group would have no voter left.", "Leave at least one, or close the group everywhere."],
    tooManyVoters: [
      `A group has at most ${limits.votersMax} voters.`,
      "Make the others learners: they replicate the log and don't slow decisions down.",
    ],
    tooManyLearners: [`A group has at most ${limits.learnersMax} learners.`, "Let the others be clients."],
    fixed: [
      "The members of a pbft group can't be changed.",
      "Create another group with the members that you want.",
    ],
    beyondReach: [
      "One of these agents is on another machine, and they have no keys.",
      "Agents on different machines need keys: see `quorate keys`.",
    ],
  };

function faultError(fault: MemberFault, { mayHaveBegun }: MemberOrder): QuorateError {
  if (fault !== "notMember") return badOption(...faults[fault]);
  return new QuorateError(
    "REJECTED",
    "An agent that this change needs as a member has left, or is leaving.",
    {
      outcome: mayHaveBegun ? "unknown" : "notDone",
      hint: "Another change of members came first. See `quorate members` before you ask again.",
    },
  );
}

function takenBackError(): QuorateError {
  return new QuorateError("REJECTED", "A later change of members has taken this one back.", {
    outcome: "unknown",
    hint: "Parts of it may have taken effect. See `quorate members` before you ask again.",
  });
}

function lateError(refusal: Refusal | undefined, { isAccepted, mayHaveBegun }: MemberOrder): QuorateError {
  if (isAccepted) {
    return new QuorateError("TIMEOUT", "The change of members has begun but is not finished yet.", {
      outcome: "unknown",
      hint: "It goes on by itself once the newcomers run, can be reached and have caught up. Ask again to wait for it. To take it back, name the newcomers `removed`, and those that were to leave `voter`.",
    });
  }
  if (mayHaveBegun) return unansweredError("TIMEOUT", "unknown");
  return new QuorateError("NO_QUORUM", `The change of members could not begin in time${because(refusal)}.`, {
    outcome: "notDone",
    hint: "Start the members that are missing, upgrade those of an earlier version, or wait until a leader is found, and try again.",
  });
}

function because(refusal: Refusal | undefined): string {
  if (refusal?.kind === "notReady")
    return `: members that it needs don't answer, or run an earlier version (${refusal.agents.join(", ")})`;
  if (refusal?.kind === "busy")
    return `: the leader is busy with ${refusal.because === "memberChange" ? "another change" : `its ${refusal.because}`}`;
  return refusal?.kind === "notLeader" ? ": no leader is known" : "";
}

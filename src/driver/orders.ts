/**
 * Requests to a leader other than proposals: membership changes and leadership transfers. They are rare, so the core gets
 * them one by one.
 */
import { unreachable } from "../core/assert.ts";
import type { Now, Outbox, Refusal } from "../core/boundary.ts";
import type { AgentId } from "../core/ids.ts";
import { allMembers, type MemberChange } from "../core/members.ts";
import type { WireVersion } from "../core/wire-version.ts";
import type { GroupRunner } from "./group.ts";
import type { LogProtocol } from "./hosted.ts";
import { lacksLoggedRules } from "./rules-messages.ts";

export type Order =
  | { readonly kind: "members"; readonly change: MemberChange }
  /** To that voter, or to the best one. */
  | { readonly kind: "transfer"; readonly to: AgentId | undefined };

/** Accepted: it has begun, and the status shows the outcome. Later leaders continue a change of members, but not a transfer. */
export type OrderResult = { readonly kind: "accepted" } | Refusal;

/** The wire version that added membership changes and leadership transfers. */
const ordersAddedIn: WireVersion = 2;

/**
 * Gives the core an order. Refuses it if a member concerned uses a wire version that is too old: it could not follow the log after a membership
 * change, or not learn that it should lead. Members with an unknown version count as upgraded.
 */
export function giveOrder(group: GroupRunner, order: Order, now: Now, out: Outbox<LogProtocol>): OrderResult {
  const { core, host, options } = group;
  const { role, members, peers } = core.status();
  const isTooOld = (id: AgentId): boolean => {
    const version = host.network.versionOf(id);
    if (role !== "leader" || version === undefined) return false;
    return version < ordersAddedIn || lacksLoggedRules(options.state.rules, version);
  };
  switch (order.kind) {
    case "members": {
      const concerned = new Set([...allMembers(members), ...order.change.steps.map(({ id }) => id)]);
      const tooOld = [...concerned].filter(isTooOld);
      if (tooOld.length > 0) return { kind: "notReady", agents: tooOld };
      return core.changeMembers(order.change, now, out);
    }
    case "transfer": {
      const tooOld = members.voters.filter(isTooOld);
      let { to } = order;
      if (to === undefined && tooOld.length > 0) {
        // Choose here, because the core would choose among all voters.
        const [best] = peers
          .filter(({ id }) => members.voters.includes(id) && !tooOld.includes(id))
          .toSorted((a, b) => b.matched - a.matched);
        if (best === undefined) return { kind: "notReady", agents: tooOld };
        to = best.id;
      }
      if (to !== undefined && tooOld.includes(to)) return { kind: "notReady", agents: [to] };
      return core.transferLeadership(to, now, out);
    }
    default:
      return unreachable(order);
  }
}

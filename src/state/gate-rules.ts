/** Rules of gates: an admin says who must approve the actions with certain names, and callers can't ask for less (S43). */
import { limits, MalformedError } from "../core/index.ts";
import { canonicalJson, type Json } from "../core/json.ts";
import type { Fields } from "./fields.ts";
import type { Table, TableContext } from "./table.ts";
import { type Policy, readPolicy } from "../attestation/policy.ts";

/** Who must approve the actions behind some gates. */
export type GateRule = {
  /** A gate's name, or a prefix followed by `*`, like `refund:*`. If several rules match, the longest wins. */
  readonly gates: string;
  readonly approvers: readonly string[];
  readonly needed: number;
};

/** Requires statements instead of approvals: they must affirm `says` for the hash in the action's arguments, and meet `policy`. */
export type CertificateRule = Pick<GateRule, "gates"> & { readonly says: string; readonly policy: Policy };

/** `index`: the log index at which the rule was set. */
export type StoredRule = (GateRule | CertificateRule) & { readonly index: number };
export type ApprovalRule = Extract<StoredRule, GateRule>;

/** The patterns of all rules, so that a command reads only the rule that matches. */
interface Patterns {
  readonly all: readonly string[];
}

const patternsKey = "rules";

export function rulesIn(table: Table): readonly StoredRule[] {
  return patternsIn(table).map((pattern) => table.get<StoredRule>(ruleKey(pattern))!);
}

export function fitsGate(pattern: string, name: string): boolean {
  return pattern.endsWith("*") ? name.startsWith(pattern.slice(0, -1)) : name === pattern;
}

export function ruleFor(table: Table, name: string): StoredRule | undefined {
  const fitting = patternsIn(table).filter((pattern) => fitsGate(pattern, name));
  // An exact name wins over the same name with a star.
  const rank = (pattern: string): number => pattern.length + (pattern.endsWith("*") ? 0 : 2);
  const [longest] = fitting.toSorted((a, b) => rank(b) - rank(a));
  return longest === undefined ? undefined : table.get(ruleKey(longest));
}

export function setRule(table: Table, fields: Fields, { index }: TableContext): Json {
  const gates = fields.name("name");
  if (gates.slice(0, -1).includes("*")) throw new MalformedError("a rule may have a * only at its end");
  const wanted =
    fields.value("policy") === undefined
      ? readApprovers(fields)
      : { says: fields.name("says"), policy: readPolicy(fields.value("policy")) };
  const before = table.get<StoredRule>(ruleKey(gates));
  // A change voids approvals and unproven statements, so setting the same rule again must be a no-op.
  if (before !== undefined && isSameRule(before, { gates, ...wanted })) return null;
  if (before === undefined) {
    const all = [...patternsIn(table), gates].toSorted();
    if (all.length > limits.gateRulesMax)
      throw new MalformedError(`there are ${limits.gateRulesMax} rules already: remove some`);
    table.set(patternsKey, { all } satisfies Patterns);
  }
  table.set(ruleKey(gates), { gates, ...wanted, index } satisfies StoredRule);
  return null;
}

export function isSameRule(one: GateRule | CertificateRule, other: GateRule | CertificateRule): boolean {
  if ("needed" in one) return "needed" in other && isAsStrict(one, other) && isAsStrict(other, one);
  return (
    "policy" in other && one.says === other.says && canonicalJson(one.policy) === canonicalJson(other.policy)
  );
}

/** Gates that have asked under the rule keep waiting for its approvers. */
export function removeRule(table: Table, fields: Fields): Json {
  const gates = fields.name("name");
  const all = patternsIn(table);
  if (!all.includes(gates)) return false;
  table.set(patternsKey, { all: all.filter((pattern) => pattern !== gates) } satisfies Patterns);
  table.delete(ruleKey(gates));
  return true;
}

export type Approvers = Omit<GateRule, "gates">;

export function readApprovers(fields: Fields): Approvers {
  const given = fields.value("approvers");
  if (!Array.isArray(given) || given.length > limits.approversMax)
    throw new MalformedError(`approvers are not a list of up to ${limits.approversMax} names`);
  const approvers = [...new Set(given.map((name) => fields.checkedName("approvers", name as Json)))];
  return { approvers, needed: fields.integer("needed", 1, approvers.length) };
}

/** Whether all approvals that are enough for `policy` are enough for `other`, too. */
export function isAsStrict(policy: Approvers, other: Approvers): boolean {
  return policy.needed >= other.needed && policy.approvers.every((name) => other.approvers.includes(name));
}

/** Whether `policy` needs more approvals from the same approvers. With fewer approvers, a caller could bypass a strict one. */
export function needsMore(policy: Approvers, rule: Approvers): boolean {
  return (
    policy.needed > rule.needed &&
    policy.approvers.length === rule.approvers.length &&
    isAsStrict(policy, rule)
  );
}

function patternsIn(table: Table): readonly string[] {
  return table.get<Patterns>(patternsKey)?.all ?? [];
}

function ruleKey(pattern: string): string {
  return `rule ${pattern}`;
}

/** Gates that run on statements instead of approvals, and the receipts that prove who allowed an action. */
import { judge, standOf, type StoredWord, subjectOfArguments, type Verdict } from "../attestation/verdict.ts";
import { canonicalJson } from "../core/json.ts";
import type { Fields } from "./fields.ts";
import { type Certified, find } from "./gate-rows.ts";
import type { RecordReply } from "./sealed-records.ts";
import { statementsMachine } from "./statements.ts";
import type { Table, TableClock, TableContext } from "./table.ts";

/**
 * Judges the statements as of this entry, so a revocation takes effect at once. Ignores the caller's own statement, and
 * unauthenticated ones from before the rule was set, unless they deny: the receipt must show that. Throws `MalformedError`.
 */
export function certify(
  table: Table,
  context: TableContext,
  { args, says, policy }: Pick<Certified, "args" | "says" | "policy">,
  caller: string,
  ruleIndex: number,
): { readonly verdict: Verdict; readonly certified: Certified } {
  const question = { name: says, sha256: subjectOfArguments(args), policy };
  const words = (context.ask(statementsMachine, "words", question) ?? []) as readonly StoredWord[];
  const counts = ({ by, unprovenAt = Infinity }: StoredWord): boolean =>
    by !== caller && unprovenAt > ruleIndex;
  const statements = words.filter(
    (word) => counts(word) || standOf(table.verifierOf, word, context.time).stands === "denies",
  );
  const asOf = { index: context.index, timeMs: context.time };
  const verdict = judge(table.verifierOf, policy, statements, asOf.timeMs);
  return { verdict, certified: { args, says, policy, asOf, statements } };
}

const whyNone = {
  open: "has not run",
  running: "is running at the moment",
  inDoubt: "may or may not have run",
} as const;

/** `none`: why the gate has no receipt, as the end of a sentence about it. */
export function receiptRecord(table: Table, fields: Fields, clock: TableClock): RecordReply<string> {
  const name = fields.name("name");
  const row = find(table, name, clock);
  if (row === undefined) return { none: whyNone.open };
  if (row.phase.kind !== "ran") return { none: whyNone[row.phase.kind] };
  const { hash, by, since, certified, phase } = row;
  const approvals = certified === undefined ? (row.ranUnder ?? row.approvals) : undefined;
  const { args, ...statements } = certified ?? { args: approvals?.args };
  if (args === undefined || (certified === undefined && approvals?.used === undefined))
    return { none: "ran without approvals, or before its group kept who gave them" };
  const predicate = {
    arguments: canonicalJson(args),
    ...(approvals?.asker && { asker: approvals.asker }),
    ...(approvals?.used && {
      approvers: approvals.from,
      needed: approvals.needed,
      approvals: approvals.used,
    }),
    ...(approvals?.rule && { rule: approvals.rule.gates }),
    ...(certified && { certified: statements }),
    runner: row.runner ?? { name: by, isProven: false },
    finishedAtMs: since,
    result: phase.receipt,
    ...(phase.resolvedBy !== undefined && {
      resolver: { name: phase.resolvedBy, isProven: phase.isResolverProven === true },
    }),
  };
  return { record: { subject: { name, sha256: hash }, type: "receipt", predicate } };
}

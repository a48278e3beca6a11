/**
 * Statements: clients affirm or deny something about a thing, and sign it. We keep each name's latest statement (its "word")
 * for each subject and `says`, and evaluate policies against them. SPEC.md has the invariants (S47 to S49).
 */
import { contentOf, hashIn, readSigned, type SignedEnvelope, textIn } from "../attestation/dsse.ts";
import { type LastWord, withWord, wordOf } from "../attestation/numbered.ts";
import { namesIn, readPolicy } from "../attestation/policy.ts";
import { idOf, judge, readStatement, type StoredWord, type Verdict } from "../attestation/verdict.ts";
import { limits, MalformedError } from "../core/index.ts";
import type { Json } from "../core/json.ts";
import type { Fields } from "./fields.ts";
import { recordQuery, type RecordReply } from "./sealed-records.ts";
import type { Table, TableContext, TableMachineParts } from "./table.ts";
import { proofOf } from "./access.ts";

/** An entry of the log, and its logged time in milliseconds since 1970. */
export type AsOf = { readonly index: number; readonly timeMs: number };
export type Explanation = Verdict & { readonly asOf: AsOf };

/** `stale`: the name already has a statement with this higher number. */
export type AttestAnswer =
  | { readonly kind: "stored" | "revoked" | "contradicts"; readonly id: string }
  | { readonly kind: "stale"; readonly number: number };

/** The name under which gates and motions look for this machine. */
export const statementsMachine = "statements";

export const statementParts: TableMachineParts = {
  version: 1,
  since: [2],
  commands: { attest, revoke, addKey, look },
  declines: { attest: ["stale"], revoke: [false] },
  queries: {
    fill: (table) => table.size / limits.statementRowsMax,
    explain,
    words: wordsOf,
    objectionToKey: (table, fields) => objectionToKey(table, fields.name("by"), fields.name("key")) ?? null,
    [recordQuery]: (table, fields) =>
      fields.value("policy") === undefined ? keysRecord(table) : record(table, fields),
  },
  // Roles are checked against `name`, which holds the statement's `says`. Commands without it touch only the client's own rows.
  namesOf: (_table, fields) => (fields.value("name") === undefined ? [] : [fields.name("name")]),
};

/** Checks the signature in a command, and that it is made in the sender's name. Throws `MalformedError`. */
export function ownWord(table: Table, fields: Fields, proposer: string): LastWord {
  if (JSON.stringify(fields.value("signed") ?? null).length > limits.signedCharactersMax)
    throw new MalformedError(`what is signed may have ${limits.signedCharactersMax} characters`);
  const word = wordOf(readSigned(table.verifierOf, fields.value("signed")));
  if (word.by !== proposer) throw new MalformedError(`it is signed in another name than ${proposer}`);
  return word;
}

function attest(table: Table, fields: Fields, context: TableContext): Json {
  const word = ownWord(table, fields, context.proposer);
  const signed = word.signed[0]!;
  const { subject, says } = readStatement(contentOf(signed.envelope));
  if (says !== fields.name("name")) throw new MalformedError("name is not what the statement says");
  const objection = objectionToKey(table, word.by, signed.key);
  if (objection !== undefined) throw new MalformedError(objection);
  const key = wordKey(subject.sha256, says, word.by);
  const stored = table.get<StoredWord>(key);
  // A full table still allows revoking a statement, and replacing it if its signing key is known: neither adds a row.
  if (stored === undefined || table.get(ownerKey(signed.key)) === undefined) requireRoom(table);
  // Otherwise somebody who used the name before its first key could block it with a high number.
  const before = stored !== undefined && counts(table, stored) ? stored : undefined;
  if (before !== undefined && word.number < before.number)
    return { kind: "stale", number: before.number } satisfies AttestAnswer;
  const after: StoredWord = withWord(before, word);
  const id = idOf(table.verifierOf, signed);
  if (after !== before) {
    if (stored !== undefined) table.delete(idKey(idOf(table.verifierOf, stored.signed[0]!)));
    if (after === word) table.set(idKey(id), { key });
    table.set(key, { ...after, ...(proofOf(context.client) === undefined && { unprovenAt: context.index }) });
    table.set(ownerKey(signed.key), { by: word.by });
    advance(table, context);
  }
  const kind = after.signed.length > 1 ? "contradicts" : after.revoked === undefined ? "stored" : "revoked";
  return { kind, id } satisfies AttestAnswer;
}

/** The statement stays, so that neither it nor an earlier one can be replayed. */
function revoke(table: Table, fields: Fields, context: TableContext): Json {
  const revoked = textIn("reason", fields.value("reason"));
  if (revoked.length > limits.rejectionCharactersMax)
    throw new MalformedError(`a reason has up to ${limits.rejectionCharactersMax} characters`);
  const { key } = table.get<{ readonly key: string }>(idKey(hashIn(fields.value("id")))) ?? {};
  const word = key === undefined ? undefined : table.get<StoredWord>(key);
  if (key === undefined || word?.by !== context.proposer || word.revoked !== undefined) return false;
  table.set(key, { ...word, revoked });
  advance(table, context);
  return true;
}

/** Registers a key of the sender. From then on only this key signs for it. What its earlier registered keys have signed stays valid. */
function addKey(table: Table, fields: Fields, context: TableContext): Json {
  const { by, signed } = ownWord(table, fields, context.proposer);
  const [{ key, envelope }] = signed as [SignedEnvelope];
  if (contentOf(envelope).type !== "key") throw new MalformedError("it does not name a key");
  if ((table.get<Owner>(ownerKey(key))?.by ?? by) !== by) throw new MalformedError(takenKey);
  const keys = registeredKeys(table, by);
  if (keys.at(-1) === key) return null;
  if (keys.includes(key)) throw new MalformedError("a key that was replaced stays so");
  if (keys.length >= limits.keysPerNameMax)
    throw new MalformedError(`${by} has ${limits.keysPerNameMax} keys already`);
  // A full table must not keep a leaked key in use.
  if (keys.length === 0) requireRoom(table);
  table.set(ownerKey(key), { by });
  table.set(keysKey(by), { keys: [...keys, key] });
  return advance(table, context);
}

interface Owner {
  readonly by: string;
}

const takenKey = "this key belongs to another name";

function objectionToKey(table: Table, by: string, key: string): string | undefined {
  if ((table.get<Owner>(ownerKey(key))?.by ?? by) !== by) return takenKey;
  return (registeredKeys(table, by).at(-1) ?? key) === key
    ? undefined
    : `${by} has registered another key: sign with that`;
}

function registeredKeys(table: Table, by: string): readonly string[] {
  return table.get<{ readonly keys: readonly string[] }>(keysKey(by))?.keys ?? [];
}

export const statementsAreFull = "there are as many statements as the limits allow: see statementRowsMax";

function requireRoom(table: Table): void {
  if (table.size >= limits.statementRowsMax) throw new MalformedError(statementsAreFull);
}

/** Advances the time as of which verdicts hold. With a policy, it answers as `explain` does. */
function look(table: Table, fields: Fields, context: TableContext): Json {
  const asOf = { index: context.index, timeMs: context.time };
  const answer = fields.value("policy") === undefined ? null : explainAt(table, fields, asOf);
  advance(table, context);
  return answer;
}

/** Verdicts hold as of the last entry recorded here. The machine's own time would not do: it may jump without an entry. */
function advance(table: Table, { index, time }: TableContext): null {
  table.set(asOfKey, { index, timeMs: time } satisfies AsOf);
  return null;
}

/** Once a name has registered a key, statements under unregistered keys do not count. */
function counts(table: Table, { by, signed }: LastWord): boolean {
  const keys = registeredKeys(table, by);
  return keys.length === 0 || signed.every(({ key }) => keys.includes(key));
}

/** The statements of the names in a policy. */
function wordsOf(table: Table, fields: Fields): readonly StoredWord[] {
  const [sha256, says] = [hashIn(fields.value("sha256")), fields.name("name")];
  return namesIn(readPolicy(fields.value("policy"))).flatMap((by) => {
    const word = table.get<StoredWord>(wordKey(sha256, says, by));
    return word !== undefined && counts(table, word) ? [word] : [];
  });
}

function explain(table: Table, fields: Fields): Explanation {
  return explainAt(table, fields, table.get<AsOf>(asOfKey) ?? { index: 0, timeMs: 0 });
}

function explainAt(table: Table, fields: Fields, asOf: AsOf): Explanation {
  const policy = readPolicy(fields.value("policy"));
  return { ...judge(table.verifierOf, policy, wordsOf(table, fields), asOf.timeMs), asOf };
}

function record(table: Table, fields: Fields): RecordReply<Explanation> {
  const explanation = explain(table, fields);
  if (explanation.needed > 0) return { none: explanation };
  const subject = {
    name: textIn("subject", fields.value("subject")),
    sha256: hashIn(fields.value("sha256")),
  };
  const policy = readPolicy(fields.value("policy"));
  const predicate = {
    says: fields.name("name"),
    policy,
    asOf: explanation.asOf,
    statements: wordsOf(table, fields),
  };
  return { record: { subject, type: "statements", predicate } };
}

function keysRecord(table: Table): RecordReply<never> {
  const rows = table.rows<{ readonly keys: readonly string[] }>(keysKey(""), limits.statementRowsMax);
  return {
    clients: Object.fromEntries(rows.map(({ key, value }) => [key.slice(keysKey("").length), value.keys])),
  };
}

const asOfKey = "as of";

function wordKey(sha256: string, says: string, by: string): string {
  return `word ${sha256}${says}\0${by}`;
}

function idKey(id: string): string {
  return `id ${id}`;
}

function ownerKey(key: string): string {
  return `owner ${key}`;
}

function keysKey(by: string): string {
  return `keys ${by}`;
}

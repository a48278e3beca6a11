/** Signed ballots, and the record of a motion that has them. */
import { type StatementContent, contentOf, sha256Of, type Subject } from "../attestation/dsse.ts";
import { type LastWord, withWord } from "../attestation/numbered.ts";
import { encodeText, MalformedError } from "../core/index.ts";
import { canonicalJson } from "../core/json.ts";
import { Fields } from "./fields.ts";
import { type Asked, type GivenBallot, readGivenBallot } from "./motion-fields.ts";
import { type AsOf, ownWord, statementsMachine } from "./statements.ts";
import type { Table, TableContext } from "./table.ts";

/**
 * The text whose hash ballots refer to. It includes the opening entry, so a ballot can't be replayed on a later motion of the
 * same name.
 */
export function motionText(name: string, asked: Asked, opened: AsOf): string {
  return canonicalJson({ name, ...asked, opened });
}

export function motionHash(table: Table, text: string): string {
  return sha256Of(table.verifierOf, encodeText(text));
}

export function ballotContent(
  subject: Subject,
  { voter, ...given }: GivenBallot,
  number: number,
): StatementContent {
  return { subject, type: "ballot", predicate: { ...given, by: voter, number } };
}

/** Two different ballots with one number are an abstention. Throws `MalformedError`. */
export function ballotOf({ by: voter, signed }: LastWord): GivenBallot {
  if (signed.length > 1)
    return { voter, ballot: { abstain: true }, reason: "signed two different ballots with one number" };
  return readGivenBallot(new Fields(contentOf(signed[0]!.envelope).predicate), voter);
}

/** The ballot in a command, and what the voter's stored ballot would become with it. Stores nothing. Throws `MalformedError`. */
export function readSignedBallot(
  table: Table,
  fields: Fields,
  context: TableContext,
  { name, sha256 }: Subject,
): { readonly sent: LastWord; readonly last: LastWord } {
  const sent = ownWord(table, fields, context.proposer);
  const { key, envelope } = sent.signed[0]!;
  const { type, subject } = contentOf(envelope);
  if (type !== "ballot" || subject.sha256 !== sha256)
    throw new MalformedError("it is no ballot on this motion");
  const objection = context.ask(statementsMachine, "objectionToKey", { by: sent.by, key });
  if (typeof objection === "string") throw new MalformedError(objection);
  const words = signedBallots(table, name);
  if (words.some(({ by, signed }) => by !== sent.by && signed.some((other) => other.key === key)))
    throw new MalformedError("another voter has signed with this key");
  return {
    sent,
    last: withWord(
      words.find(({ by }) => by === sent.by),
      sent,
    ),
  };
}

export function signedBallots(table: Table, motion: string): readonly LastWord[] {
  return table.rows<LastWord>(ballotKey(motion, ""), Number.POSITIVE_INFINITY).map(({ value }) => value);
}

export function ballotKey(motion: string, voter: string): string {
  return `signed ${motion}\0${voter}`;
}

/** What machines give an agent to sign. `agent/proofs/seals.ts` turns it into a certificate. */
import { type StatementContent, type Envelope, sign, type SigningKey } from "../attestation/dsse.ts";
import type { Json } from "../core/json.ts";

/** The query that returns a record. Agents never sign the replies of a user's own machine. */
export const recordQuery = "@record";

/** `none`: why there is nothing to certify. `clients`: the registered keys by name, to which the agent adds those of the agents. */
export type RecordReply<None extends Json> =
  | { readonly record: StatementContent }
  | { readonly none: None }
  | { readonly clients: Readonly<Record<string, readonly string[]>> };

/** Makes the certificate: the record with its cluster and group, signed by an agent. */
export function seal(
  record: StatementContent,
  from: { readonly cluster: string; readonly group: string },
  key: SigningKey,
): Envelope {
  return sign({ ...record, predicate: { ...record.predicate, ...from } }, key).envelope;
}

/** What machines give an agent to sign. `agent/proofs/seals.ts` turns it into a certificate. */
import type { Content } from "../attestation/dsse.ts";
import type { Json } from "../core/json.ts";

/** The query for it. No machine of a user can have its replies signed. */
export const recordQuery = "@record";

/** `none`: why there is nothing to certify. `clients`: the registered keys by name, to which the agent adds those of the agents. */
export type RecordReply<None extends Json> =
  | { readonly record: Content }
  | { readonly none: None }
  | { readonly clients: Readonly<Record<string, readonly string[]>> };

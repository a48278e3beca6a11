/** Shared by the handles of statements, motions and gates: signing, and fetching records that an agent has signed. */
import { randomInt } from "node:crypto";
import { type StatementContent, sign, type SignedEnvelope } from "../attestation/dsse.ts";
import { encodeText } from "../core/text.ts";
import type { Json } from "../core/json.ts";
import { recordQuery } from "../state/sealed-records.ts";
import type { GroupClient } from "./group-client.ts";
import type { CheckedRead } from "./options.ts";
import type { Details, TableClient } from "./table-client.ts";

const numbersPerMs = 1000;

/**
 * Signs the content with a number above all earlier ones of this name, and sends it. Numbers are the time plus a random part,
 * so that two processes with the same name do not seem to equivocate.
 */
export async function sendNumbered<Answer extends { readonly kind: string }>(
  client: GroupClient,
  content: (number: number) => StatementContent,
  send: (signed: SignedEnvelope) => Promise<Answer | { readonly kind: "stale"; readonly number: number }>,
): Promise<Answer> {
  for (;;) {
    client.lastNumber = Math.max(client.lastNumber + 1, Date.now() * numbersPerMs) + randomInt(numbersPerMs);
    const answer = await send(sign(content(client.lastNumber), client.signer));
    if (!("number" in answer)) return answer;
    client.lastNumber = Math.max(client.lastNumber, answer.number);
  }
}

/** Fetches a machine's record as a file, or the reason why there is none. */
export async function fetchFile<None>(
  table: TableClient,
  details: Details,
  read: CheckedRead,
): Promise<{ readonly bytes: Uint8Array } | { readonly none: None }> {
  const reply = await table.ask<{ readonly file: Json } | { readonly none: None }>(
    recordQuery,
    details,
    read,
  );
  return "none" in reply ? reply : { bytes: encodeText(`${JSON.stringify(reply.file, undefined, 2)}\n`) };
}

/** Checks that a member never contradicts itself, also across restarts. */
import { concatBytes } from "../core/index.ts";
import { pbftCodec } from "./codec.ts";
import type { AnyMessage, TestMember } from "./test-member.ts";

const bytesOf = (message: AnyMessage): string => {
  const { head, tail } = pbftCodec.encodeMessage(message, 2)!;
  return String(concatBytes([head, ...tail]));
};

/** The kind, view and number of a signed message of this member. Undefined for unsigned messages and forwarded view changes. */
function subjectOf({ messages, place }: TestMember, message: AnyMessage): string | undefined {
  if (!("signature" in message)) return undefined;
  // Members forward the view change of a primary that resigns.
  if (message.kind === "viewChange" && !messages.isChangeOf(place, message)) return undefined;
  const view = "view" in message ? message.view : "any";
  const sequence = "sequence" in message ? message.sequence : "any";
  return `${message.kind} ${view} ${sequence}`;
}

/** All binding messages by subject. Fails if two of them contradict. */
export function promisesOf(member: TestMember, known: Map<string, string> = new Map()): Map<string, string> {
  for (const { message } of member.sent) {
    const matter = subjectOf(member, message);
    if (matter === undefined) continue;
    const bytes = bytesOf(message);
    if (bytes !== (known.get(matter) ?? bytes)) throw new Error(`two different messages of ${matter}`);
    known.set(matter, bytes);
  }
  return known;
}

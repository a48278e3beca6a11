/**
 * Rule changes (`core/rules.ts`). A faulty member must not switch the group to rules that a correct member does not
 * support, because that one could not continue. So each member that is not lost signs, in the entry, the rules that it
 * supports.
 *
 * ```
 * payload   the rules, [u8 members], then for each: [name] [bytes: supported rules] [bytes: signature]
 * ```
 */
import {
  ByteReader,
  decodeKnownRules,
  entryLength,
  isRulesEntry,
  knowsRules,
  MalformedError,
  readRules,
  type AgentId,
} from "../core/index.ts";
import type { Batch } from "./messages.ts";
import type { PbftState } from "./state.ts";

export function signRules(state: PbftState, known: Uint8Array): Uint8Array {
  return state.sign("rules", 0, 0, state.cryptography.hash([known]));
}

/**
 * Whether every member signed that it supports the rules (B19). Up to f may be missing, if all others report them as lost.
 */
export function areSigned(state: PbftState, payload: Uint8Array): boolean {
  try {
    const reader = new ByteReader(payload);
    const rules = readRules(reader);
    const places = new Set<number>();
    const lost: (readonly string[])[] = [];
    for (let left = reader.uint8(); left > 0; left--) {
      const place = state.placeOf(reader.text() as AgentId);
      const known = reader.bytes();
      const digest = state.cryptography.hash([known]);
      const isSigned = state.isSigned(place, "rules", 0, 0, digest, reader.bytes());
      const said = decodeKnownRules(known);
      if (!isSigned || !knowsRules(said, rules)) return false;
      places.add(place);
      lost.push(said.lost ?? []);
    }
    reader.end();
    const missing = state.members.filter((_, place) => !places.has(place));
    return (
      missing.length <= state.quorum.faulty &&
      missing.every(({ id }) => lost.every((ids) => ids.includes(id)))
    );
  } catch (error) {
    if (error instanceof MalformedError) return false;
    throw error;
  }
}

export function bringsRules({ requests }: Pick<Batch, "requests">): boolean {
  return requests.some(({ commands }) => {
    for (let offset = 0; offset < commands.length; offset += entryLength(commands, offset)) {
      if (isRulesEntry(commands, offset)) return true;
    }
    return false;
  });
}

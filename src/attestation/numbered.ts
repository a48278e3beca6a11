/**
 * Statements and ballots carry a number, so that their signers can change their minds. For each name, the highest number
 * counts. If two differ and share that number, neither counts, and both are kept as proof of equivocation (S48).
 */
import type { VerifierOf } from "../core/cryptography.ts";
import { MalformedError } from "../core/index.ts";
import type { Json } from "../core/json.ts";
import {
  type StatementContent,
  contentOf,
  listIn,
  objectIn,
  readSigned,
  type SignedEnvelope,
  textIn,
  wholeIn,
} from "./dsse.ts";

/** The latest statement or ballot of one name. `signed` has two if they contradict each other. */
export type LastWord = {
  readonly by: string;
  readonly number: number;
  readonly signed: readonly SignedEnvelope[];
};

/** The name and the number in what was signed. Throws `MalformedError`. */
export function wordOf(signed: SignedEnvelope): LastWord {
  const { by, number } = contentOf(signed.envelope).predicate;
  return { by: textIn("by", by), number: wholeIn("number", number), signed: [signed] };
}

/** Merges `word` into what is known of its name. Returns `before` itself if nothing changes. */
export function withWord(before: LastWord | undefined, word: LastWord): LastWord {
  if (before === undefined || word.number > before.number) return word;
  const isRepeat = before.signed.some(
    ({ envelope }) => envelope.payload === word.signed[0]!.envelope.payload,
  );
  if (word.number < before.number || isRepeat || before.signed.length > 1) return before;
  return { ...word, signed: [...before.signed, ...word.signed] };
}

/**
 * Checks the statements or ballots in a certificate: their signatures, `isMeant`, that no name occurs twice, and that no key
 * signs for two names. Throws `MalformedError`.
 */
export function readWords(
  verifierOf: VerifierOf,
  given: readonly Json[],
  isMeant: (content: StatementContent) => boolean,
): readonly LastWord[] {
  const owners = new Map<string, string>();
  const words = given.map((each) => {
    const all = listIn("signed", objectIn("an entry", each)["signed"], 2).map((one) =>
      readSigned(verifierOf, one),
    );
    const [first, second] = all.map(wordOf);
    if (first === undefined || !all.every(({ envelope }) => isMeant(contentOf(envelope))))
      throw new MalformedError("it has something signed that is about something else");
    const word = second === undefined ? first : withWord(first, second);
    // Otherwise anybody could accuse an honest signer with two of its statements.
    if (word.signed.length < all.length || (second !== undefined && second.by !== first.by))
      throw new MalformedError(`it accuses ${first.by} with two that don't contradict each other`);
    for (const { key } of all) {
      if ((owners.get(key) ?? word.by) !== word.by)
        throw new MalformedError("it counts one key for two names");
      owners.set(key, word.by);
    }
    return word;
  });
  if (new Set(words.map(({ by }) => by)).size < words.length)
    throw new MalformedError("it counts a name twice");
  return words;
}

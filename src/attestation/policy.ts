/** Policies: whose affirmations are enough. On a line: `2 of ann, bob, (1 of clamav, yara)`. */
import { limits, MalformedError } from "../core/index.ts";
import type { Json } from "../core/json.ts";
import { listIn, objectIn, strictJson } from "./dsse.ts";
import { encodeText } from "../core/text.ts";

/** Met if at least `atLeast` of these names and inner policies are. Each name may occur once. */
export type Policy = { readonly atLeast: number; readonly of: readonly (string | Policy)[] };

const depthMax = 4;

/** Reads a policy that is data, JSON, or a line. Throws `MalformedError`. */
export function readPolicy(given: Json | undefined): Policy {
  const line = typeof given === "string" ? given.trim() : undefined;
  const policy = checked(
    line === undefined ? given : line.startsWith("{") ? strictJson(encodeText(line)) : parsed(line),
    1,
  );
  const names = namesIn(policy);
  if (names.length > limits.policyNamesMax)
    throw new MalformedError(`a policy has at most ${limits.policyNamesMax} names`);
  const twice = names.find((name, at) => names.indexOf(name) !== at);
  if (twice !== undefined) throw new MalformedError(`the policy names ${twice} twice`);
  return policy;
}

function checked(given: Json | undefined, depth: number): Policy {
  if (depth > depthMax) throw new MalformedError(`a policy is nested at most ${depthMax} deep`);
  const { atLeast, of } = objectIn("the policy", given);
  const parts = listIn("of", of, limits.policyNamesMax).map((part) =>
    typeof part === "string" && part !== "" && part.length <= limits.nameBytesMax
      ? part
      : checked(part, depth + 1),
  );
  if (!Number.isInteger(atLeast) || Number(atLeast) < 1 || Number(atLeast) > parts.length)
    throw new MalformedError(`a policy of ${parts.length} can't ask for ${JSON.stringify(atLeast)}`);
  return { atLeast: Number(atLeast), of: parts };
}

/** A list without a count asks for all. */
function parsed(line: string): Policy {
  const words = line
    .split(/([(),;])/)
    .map((word) => word.trim())
    .filter((word) => word !== "");
  const wrong = (): MalformedError =>
    new MalformedError('the policy is not like "2 of ann, bob, (1 of cyd, dee)"');
  const list = (depth: number): Policy => {
    if (depth > depthMax) throw new MalformedError(`a policy is nested at most ${depthMax} deep`);
    const [head, count = "all", first] = /^(\d+|all|any)\s+of(?:\s+(.*))?$/is.exec(words[0] ?? "") ?? [];
    if (head !== undefined) words.splice(0, 1, ...(first === undefined ? [] : [first]));
    const of: (string | Policy)[] = [];
    do {
      const word = words.shift() ?? ")";
      // With white space, it is most likely a missing comma or bracket. JSON can have such names.
      if (/^[),;]$|\s/.test(word)) throw wrong();
      of.push(word === "(" ? list(depth + 1) : word);
      if (word === "(" && words.shift() !== ")") throw wrong();
    } while (/^[,;]$/.test(words[0] ?? "") && words.shift() !== undefined);
    return { atLeast: { all: of.length, any: 1 }[count.toLowerCase()] ?? Number(count), of };
  };
  const policy = list(1);
  if (words.length > 0) throw wrong();
  return policy;
}

export function policyText({ atLeast, of }: Policy): string {
  return `${atLeast} of ${of.map((part) => (typeof part === "string" ? part : `(${policyText(part)})`)).join(", ")}`;
}

export function namesIn({ of }: Policy): readonly string[] {
  return of.flatMap((part) => (typeof part === "string" ? [part] : namesIn(part)));
}

/** The part of the policy that `affirmers` leave unmet; undefined if they meet it. */
export function remainder({ atLeast, of }: Policy, affirmers: ReadonlySet<string>): Policy | undefined {
  const open = of.flatMap((part) =>
    typeof part === "string" ? (affirmers.has(part) ? [] : part) : (remainder(part, affirmers) ?? []),
  );
  const left = atLeast - (of.length - open.length);
  return left > 0 ? { atLeast: left, of: open } : undefined;
}

/** The fewest affirmations that meet it. */
export function fewestFor({ atLeast, of }: Policy): number {
  const counts = of.map((part) => (typeof part === "string" ? 1 : fewestFor(part))).toSorted((a, b) => a - b);
  return counts.slice(0, atLeast).reduce((sum, count) => sum + count, 0);
}

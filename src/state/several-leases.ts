/** `acquire` and `release` with lists of `names` and `claims`: they do what one command for each lease would (S52). */
import { limits, MalformedError } from "../core/index.ts";
import type { Fields } from "./fields.ts";

interface Answer {
  readonly kind: string;
  readonly token?: number;
  readonly place?: number;
}

/** The answer for one of the leases. The usual ones are numbers, which gained 9 % of the locks in one run: 0 is `released`, any other the token of place 0. */
export type ShortAnswer<Full extends Answer = Answer> = number | Full;

/** `name` wins, here and in the check of roles. Otherwise a client could show one name and use another. */
export function isForSeveral(fields: Fields): boolean {
  return fields.value("name") === undefined && fields.value("names") !== undefined;
}

export function leaseNames(fields: Fields): readonly string[] {
  return isForSeveral(fields) ? fields.names("names", limits.leasesPerCommandMax) : [fields.name("name")];
}

/** Checks both lists before it changes anything. The names must differ, because a waiter's turn is the command's index. */
export function forEachLease<Full extends Answer>(
  fields: Fields,
  run: (name: string, claim: string) => Full,
): ShortAnswer<Full>[] {
  const names = leaseNames(fields);
  const claims = fields.names("claims", limits.leasesPerCommandMax);
  if (claims.length !== names.length) throw new MalformedError("names and claims differ in number");
  if (new Set(names).size < names.length) throw new MalformedError("names has a name twice");
  return names.map((name, at) => shortAnswer(run(name, claims[at]!)));
}

function shortAnswer<Full extends Answer>(answer: Full): ShortAnswer<Full> {
  if (answer.kind === "released") return 0;
  return answer.kind === "held" && answer.place === 0 ? answer.token! : answer;
}

export function fullAnswer(short: ShortAnswer): Answer {
  if (typeof short !== "number") return short;
  return short === 0 ? { kind: "released" } : { kind: "held", token: short, place: 0 };
}

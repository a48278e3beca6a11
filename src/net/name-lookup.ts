/**
 * Looks names up one at a time. Node looks them up in the four threads that also write the journal, and each lookup may take many seconds
 * while no name server answers: without this, a few missing peers would keep an agent from its disk.
 */
import dns, { type LookupAddress, type LookupOptions } from "node:dns";
import type { LookupFunction } from "node:net";

type LookupResult = LookupAddress | LookupAddress[];

/** For the `lookup` option of a socket. */
export function inTurn(
  lookup: (host: string, options: LookupOptions) => Promise<LookupResult>,
): LookupFunction {
  const underWay = new Map<string, Promise<LookupResult>>();
  let last: Promise<unknown> = Promise.resolve();
  return (host, options, done) => {
    const question = JSON.stringify([host, options]);
    // Calls that ask again for a name share the answer, so that the queue is never longer than the list of names.
    const answer = underWay.getOrInsertComputed(question, () => {
      const asked = last.then(async () => lookup(host, options));
      last = asked.catch(() => {}).then(() => underWay.delete(question));
      return asked;
    });
    answer.then(
      (found) => (Array.isArray(found) ? done(null, found) : done(null, found.address, found.family)),
      (error: NodeJS.ErrnoException) => done(error, ""),
    );
  };
}

export const lookUp: LookupFunction = inTurn(async (host, options) => dns.promises.lookup(host, options));

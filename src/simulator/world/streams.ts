/** All randomness of a run comes from its seed. Each subject has its own generator, so that shrinking can change one without the others. */
import { Prng } from "../../core/prng.ts";

const subjects = ["world", "neighbour", "holders", "misfortunes", "features", "terms"] as const;

export function streamOf(seed: number, subject: (typeof subjects)[number]): Prng {
  let prng = new Prng(seed);
  for (let forks = subjects.indexOf(subject); forks >= 0; forks--) prng = prng.fork();
  return prng;
}

/** The probabilities behind a plan. Each is exact for its model: `chances.test.ts` checks them by enumeration. */

/** `errorRate`: each voter's share of wrong answers. `together`: the correlation of two voters' errors, from 0 to 1. */
export interface Voters {
  readonly voters: number;
  readonly errorRate: number;
  readonly together: number;
}

/** Keeps rates away from 0 and 1, where they would give 0 / 0. */
const margin = 1e-12;

/**
 * The logarithm of the chance that exactly 0, 1, … all voters err. This is the beta-binomial distribution, and with `together: 0` the
 * binomial one. We use logarithms because the chances underflow with hundreds of voters.
 */
function logChancesOfErrors({ voters, errorRate, together }: Voters): readonly number[] {
  const rate = Math.min(Math.max(errorRate, margin), 1 - margin);
  const alone = Math.max(1 - together, margin);
  const weight = (share: number, earlier: number): number => Math.log(share * alone + earlier * together);
  const logs = [0];
  for (let at = 0; at < voters; at++) logs[0]! += weight(1 - rate, at) - weight(1, at);
  for (let errors = 0; errors < voters; errors++) {
    const orders = Math.log((voters - errors) / (errors + 1));
    logs.push(logs[errors]! + orders + weight(rate, errors) - weight(1 - rate, voters - errors - 1));
  }
  return logs;
}

/** The chance that at least `count` of the voters err. */
export function atLeastErr(count: number, voters: Voters): number {
  return logChancesOfErrors(voters)
    .slice(count)
    .reduce((sum, log) => sum + Math.exp(log), 0);
}

/** The likelihood ratio of a good proposal to a bad one, for each number of yeses from 0. */
export function oddsByYeses(voters: Voters): readonly number[] {
  const logs = logChancesOfErrors(voters);
  return logs.map((log, yeses) => Math.exp(logs[voters.voters - yeses]! - log));
}

/**
 * Like `oddsByYeses`, if `liars` further voters say yes to bad proposals and no to good ones. The first value stands for all counts that
 * the liars reach alone, and the last for all from the number of honest voters on. We pool counts whose odds would fall, because a
 * threshold can't accept the lower count and reject the higher.
 */
export function oddsAmongLiars(honest: Voters, liars: number): readonly number[] {
  const logs = logChancesOfErrors(honest);
  const pools: { good: number; bad: number; size: number }[] = [];
  for (let yeses = liars; yeses <= honest.voters; yeses++) {
    const [noes, errors] = [honest.voters - yeses, yeses - liars];
    let pool = {
      good: logSum(logs.slice(noes, errors === 0 ? undefined : noes + 1)),
      bad: logSum(logs.slice(errors, noes === 0 ? undefined : errors + 1)),
      size: 1,
    };
    while (pools.length > 0 && pools.at(-1)!.good - pools.at(-1)!.bad > pool.good - pool.bad) {
      const { good, bad, size } = pools.pop()!;
      pool = { good: logSum([good, pool.good]), bad: logSum([bad, pool.bad]), size: size + pool.size };
    }
    pools.push(pool);
  }
  return pools.flatMap(({ good, bad, size }) => Array.from({ length: size }, () => Math.exp(good - bad)));
}

function logSum(logs: readonly number[]): number {
  const most = Math.max(...logs);
  return most + Math.log(logs.reduce((sum, log) => sum + Math.exp(log - most), 0));
}

/** The chance that fewer than `quorum` of the members are up, if each is down for this share of the time, independently. */
export function noQuorum(members: number, quorum: number, downShare: number): number {
  return atLeastErr(members - quorum + 1, { voters: members, errorRate: downShare, together: 0 });
}

/**
 * The chance that `read` random members have none of a write that has reached `written` of them (Bailis and others, "Probabilistically
 * Bounded Staleness for Practical Partial Quorums", 2012).
 */
export function missesWrite(members: number, written: number, read: number): number {
  let chance = 1;
  for (let at = 0; at < read; at++) chance *= Math.max(0, members - written - at) / (members - at);
  return chance;
}

/**
 * Goal: the checks of the simulator see bugs, and docs/track-record.md says so of each that is planted. Method: some that are seen
 * soon are planted here, in whole clusters as any seed draws them; `npm run mutants` does the same with all of them.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { mutants } from "../../tools/planted/bugs.mjs";
import { changedSource, swarmProgram } from "../../tools/planted/planting.mjs";
import { playSeeds } from "../../tools/planted/swarm.mjs";
import { plantedRows, trackRecord } from "../../tools/planted/track-record.mjs";
import { plantedBugs } from "../soak/planted.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));
const seedsMax = 100;
const timeoutMs = 120_000;

/** Each with the checks that may see it first, and the seed that we try first. An outdated seed only costs time. */
const seenSoon: readonly (readonly [bug: string, checks: readonly string[], seed: number])[] = [
  ["votes are asked for before the own vote is on disk", ["promiseDurability"], 1],
  ["the vote is forgotten at a restart", ["recovery"], 2],
  ["a vote that is out counts as a yes", ["electionQuorum", "noCrash"], 1],
  ["a vote goes to any log", ["upToDateVote"], 2],
  ["one voter too few commits", ["commitDurability"], 1],
  ["entries of any term are decided by counting", ["ownTerm"], 24],
  ["a confirmed read is answered before the state is there", ["linearizable"], 24],
  ["any answer is a pledge", ["leaseIsExclusive"], 12],
  ["a voter that hears a leader votes for another one", ["leaderIsBacked"], 5],
  ["a repeat runs again", ["exactlyOnce"], 2],
  ["random numbers are not the entry's own", ["sameContext"], 1],
  ["a snapshot has the newest configuration", ["snapshotMembers", "noCrash"], 4],
  ["answers to heartbeats ask about no lost append", ["convergence"], 11],
  ["a gate in doubt opens by itself", ["runsOnce"], 20],
  ["the last client in line gets the lease first", ["lineIsKept"], 6],
  ["a task that no worker has begun has used up an attempt", ["attemptsAreBegun"], 2],
  ["promises leave before they are on disk", ["provenSteps"], 2],
  ["a restart begins with the first request number again", ["oneWord", "noCrash"], 4],
  ["a read is answered as soon as it is ordered", ["linearizable"], 5],
  ["the view change timeout never grows", ["convergence"], 23],
  ["one member alone has the others change the view", ["viewIsKept"], 16],
  ["the new-view message is not repeated for members that missed it", ["convergence"], 29],
  ["a restart is told apart by its incarnation alone", ["claimsOnlyRise"], 3],
  ["what is known already is told again", ["newsEnd"], 1],
];

describe("planted bugs", () => {
  it.concurrent.each(seenSoon)(
    "%s: chance finds it",
    async (name, checks, seed) => {
      const mutant = mutants.find(({ bug }) => bug === name);
      expect(mutant, "tools/planted/bugs has it").toBeDefined();
      const program = await swarmProgram(mutant);
      const options = { workers: 1, mechanism: mutant?.mechanism };
      let found = await playSeeds(program, { ...options, first: seed, seedsMax: 1 });
      // Another check may see the bug at an earlier seed.
      for (let first = 1; first <= seedsMax && !checks.includes(found?.invariant ?? "");) {
        found = await playSeeds(program, { ...options, first, seedsMax: seedsMax - first + 1 });
        first = (found?.seed ?? seedsMax) + 1;
      }
      if (found !== undefined && found.seed !== seed)
        process.stdout.write(`${name}: its seed is now ${found.seed}\n`);
      expect(checks, `${found?.detail}`).toContain(found?.invariant);
    },
    timeoutMs,
  );

  it("have a place in the code, and a name of their own", () => {
    for (const mutant of [...mutants, ...Object.values(plantedBugs)])
      expect(changedSource(mutant), `${mutant.bug}, in ${mutant.file}`).toBeDefined();
    expect(new Set(mutants.map(({ bug }) => bug)).size).toBe(mutants.length);
  });

  it("are all in docs/track-record.md, and no others: `npm run mutants -- --write` puts them there", () => {
    const document = readFileSync(join(root, trackRecord), "utf8");
    expect([...plantedRows(document).keys()]).toEqual(mutants.map(({ bug }) => bug));
  });
});

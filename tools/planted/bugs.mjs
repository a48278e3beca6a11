/**
 * Known bugs of other libraries, as changes of our code (docs/pitfalls.md). `npm run planted` plants each one and checks that its unit test fails.
 * `npm run mutants` checks that the simulator finds it with random seeds.
 */
import { accessBugs } from "./bugs/access.mjs";
import { approvalBugs } from "./bugs/approvals.mjs";
import { diskBugs } from "./bugs/disk.mjs";
import { flowBugs } from "./bugs/flow.mjs";
import { gossipStateBugs } from "./bugs/gossip-state.mjs";
import { gossipBugs } from "./bugs/gossip.mjs";
import { areaBugs } from "./bugs/areas.mjs";
import { holderBugs } from "./bugs/holders.mjs";
import { leaseBugs } from "./bugs/leases.mjs";
import { logBugs } from "./bugs/log.mjs";
import { memberBugs } from "./bugs/members.mjs";
import { electionBugs } from "./bugs/elections.mjs";
import { paxosBugs } from "./bugs/paxos.mjs";
import { pbftBugs } from "./bugs/pbft.mjs";
import { rulesBugs } from "./bugs/rules.mjs";
import { viewBugs } from "./bugs/pbft-views.mjs";
import { signatureBugs } from "./bugs/signatures.mjs";
import { snapshotBugs } from "./bugs/snapshots.mjs";
import { stateBugs } from "./bugs/state.mjs";
import { seenByScenarios } from "./bugs/scenarios.mjs";
import { statementBugs } from "./bugs/statements.mjs";
import { databaseBugs } from "./bugs/database.mjs";

/**
 * @typedef {object} PlantedBug
 * @property {number} pitfall Its number in docs/pitfalls.md.
 * @property {string} bug What the code does wrong, in a few words.
 * @property {string} file The file that is changed.
 * @property {string} text The original text, which occurs once in the file.
 * @property {string} becomes The text with the bug.
 * @property {"raft" | "paxos" | "pbft" | "gossip"} [mechanism] The only mechanism with this bug. By default Raft and Multi-Paxos have it, and we test Raft.
 * @property {string} [unseen] Why no simulated cluster can show it.
 * @property {string} test The file of the test that must fail.
 * @property {string} title The test's title, without those of its groups.
 */

/** @type {readonly PlantedBug[]} */
const bugs = [
  ...logBugs,
  ...electionBugs,
  ...leaseBugs,
  ...memberBugs,
  ...snapshotBugs,
  ...flowBugs,
  ...diskBugs,
  ...stateBugs,
  ...paxosBugs,
  ...pbftBugs,
  ...viewBugs,
  ...gossipBugs,
  ...gossipStateBugs,
  ...signatureBugs,
  ...rulesBugs,
  ...accessBugs,
  ...approvalBugs,
  ...statementBugs,
  ...databaseBugs,
  ...areaBugs,
  ...holderBugs,
];

/** @type {readonly PlantedBug[]} */
export const plantedBugs = [...bugs, ...seenByScenarios(bugs)].toSorted((a, b) => a.pitfall - b.pitfall);

/** All distinct bugs, without repeats for several tests. @type {readonly PlantedBug[]} */
export const mutants = [
  ...new Map(plantedBugs.map((one) => [`${one.file}\n${one.text}\n${one.becomes}`, one])).values(),
];

/**
 * Selects bugs by the number of their pitfall or by words in their name. Without words, selects all.
 * @param {readonly PlantedBug[]} among
 * @param {readonly string[]} words
 * @returns {readonly PlantedBug[]}
 */
export function called(among, words) {
  if (words.length === 0) return among;
  return among.filter(({ pitfall, bug }) =>
    words.some((word) => (/^\d+$/.test(word) ? Number(word) === pitfall : bug.includes(word))),
  );
}

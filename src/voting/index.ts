/** Voting: ballots in, an outcome out. */
export {
  ballotError,
  electorateError,
  namedRules,
  placesOf,
  questionError,
  usualQuorum,
  type Ballot,
  type Choice,
  type Electorate,
  type Question,
  type Rule,
} from "./ballots.ts";
export { isDecided, outcomeOf, type Outcome } from "./outcome.ts";
export type { Scale } from "./scale.ts";
export { worthOfVotes, type PastVote, type Worth } from "./worth.ts";

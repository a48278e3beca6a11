/** Reads by lease: pitfall 11. */
const leases = "src/log/cluster/lease.test.ts";
const pledges = "src/log/cluster/pledges.test.ts";
const unseen = "simulated holders are not the real ones";

/** @type {readonly import("../bugs.mjs").PlantedBug[]} */
export const leaseBugs = [
  {
    pitfall: 11,
    bug: "the whole of a pledge counts, however fast the voter's clock",
    file: "src/log/lease.ts",
    text: "(pledge * (100 - limits.clockDriftPercentMax)) / 100",
    becomes: "pledge + 0 * limits.clockDriftPercentMax",
    test: leases,
    title:
      "pitfall 11: R44: lasts from when the round was sent until the pledges end, less the allowed clock drift",
  },
  {
    pitfall: 11,
    bug: "a lease is counted from the answer",
    file: "src/log/lease.ts",
    text: "peer.pledge = { from: left, duration };",
    becomes:
      "peer.pledge = { from: { monotonic: peer.heardAt, wall: (left.wall + peer.heardAt - left.monotonic) as Micros }, duration };",
    test: leases,
    title: "pitfall 11: R44: is not extended by late answers",
  },
  {
    pitfall: 11,
    bug: "any answer is a pledge",
    file: "src/log/lease.ts",
    text: "{ round, pledge }: HeartbeatAnswer",
    becomes: "{ round, pledge = state.electionTimeoutMin }: HeartbeatAnswer",
    test: leases,
    title:
      "pitfall 11: R44: counts only voters that pledged, and for as long as they said; agents of earlier versions never do",
  },
  {
    pitfall: 11,
    bug: "a lease is of use before an own entry is decided",
    file: "src/log/lease.ts",
    text: "commitIndex >= firstIndex",
    becomes: "firstIndex > 0",
    test: leases,
    title:
      "pitfall 11: R14: start once the leader's first entry is committed: others may know of newer voters before",
  },
  {
    pitfall: 11,
    bug: "a lease outlives the transfer to a successor",
    file: "src/log/transfer.ts",
    text: "  leading.lease.isRevoked = true;\n",
    becomes: "",
    test: leases,
    title:
      "pitfall 11: R44: before a successor is asked to campaign, for the whole term, since its voters break their pledges",
  },
  {
    pitfall: 11,
    bug: "only the monotonic clock is looked at",
    file: "src/log/lease.ts",
    text: "from.wall <= wall && wall < from.wall + duration",
    becomes: "from.wall + wall > 0",
    test: leases,
    title: "pitfall 11: R44: by either clock, in case the monotonic clock of a suspended machine stood still",
  },
  {
    pitfall: 11,
    bug: "a voter's pledge ends with the term",
    file: "src/log/transitions.ts",
    text: "  becomeFollower(state, undefined);\n}\n\n/** Follows",
    becomes:
      "  state.pledgedUntil = state.now.monotonic;\n  becomeFollower(state, undefined);\n}\n\n/** Follows",
    unseen: "while enough votes are pledged nobody becomes a candidate, so no voter hears of a later term",
    test: pledges,
    title: "pitfall 11: R43: for all terms, even after its own term has changed",
  },
  {
    pitfall: 11,
    bug: "a restart forgets that the vote is pledged",
    file: "src/log/lease.ts",
    text: "  state.pledgedUntil = state.earlierPledgeEnds;\n",
    becomes: "",
    test: pledges,
    title: "pitfall 11: R43: the voter waits for the length of its earlier pledges, and then votes",
  },
  {
    pitfall: 11,
    bug: "a voter pledges before its disk knows",
    file: "src/log/lease.ts",
    text: "pledge <= state.pledge && state.pledgeRecord <= state.pending.durableRecord",
    becomes: "pledge <= state.pledge",
    test: pledges,
    title: "pitfall 11: R43: nothing before the length of its pledges is durable",
  },
  {
    pitfall: 11,
    bug: "a core is asked with the time of when the turn began",
    file: "src/driver/group.ts",
    text: "    this.host.readClock();\n",
    becomes: "",
    unseen: "no time passes within a turn there",
    test: "src/driver/queries.test.ts",
    title: "pitfall 11: D19: a read gives the core the current time, not that of the turn's start",
  },
  {
    pitfall: 11,
    bug: "a lease has no end",
    file: "src/log/lease.ts",
    text: "monotonic < from.monotonic + duration && from.wall <= wall && wall < from.wall + duration",
    becomes: "from.monotonic + duration + monotonic + wall > 0",
    test: "src/simulator/scenarios.test.ts",
    title:
      "pitfall 11: a leader that reads by lease answers no stale reads, although voters restart, links break and its machine is suspended",
  },
  {
    pitfall: 11,
    bug: "no time passes while the machine sleeps",
    file: "src/platform/face-clock.ts",
    text: "if (sleptMs > uptimeStepMs) this.#sleptMs += sleptMs;",
    becomes: "",
    unseen,
    test: "src/platform/face-clock.test.ts",
    title:
      "pitfall 11: advances while the machine sleeps, although the monotonic clock stops; rounding adds nothing",
  },
  {
    pitfall: 11,
    bug: "a holder that has only the lease's signal hears late that the machine slept",
    file: "src/faces/keep-alive.ts",
    text: "const checkIntervalMs = 500;",
    becomes: "const checkIntervalMs = 60_000;",
    unseen,
    test: "src/faces/leases/lease-face.test.ts",
    title:
      "pitfall 11: S19: is reported as lost as soon as the machine wakes, and by its signal within a second",
  },
  {
    pitfall: 11,
    bug: "a holder that slept goes on though another one had its lease meanwhile",
    file: "src/faces/leases/held-lease.ts",
    text: "if (news.place === place) return true;",
    becomes: "",
    unseen,
    test: "src/faces/leases/lease-face.test.ts",
    title: "pitfall 11: can be regained after a sleep if no other client held it meanwhile",
  },
  {
    pitfall: 11,
    bug: "a waiter counts its time from the answer to the renewal of its place",
    file: "src/faces/leases/line-renewals.ts",
    text: "renewal.place.askedAtMs = askedAtMs;",
    becomes: "renewal.place.askedAtMs = claim.table.client.clock.passedMs();",
    unseen,
    test: "src/faces/leases/lease-line.test.ts",
    title: "S19: count a grant's time from when the renewal of their places was sent",
  },
];

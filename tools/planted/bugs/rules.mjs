/** Members with different versions of the rules: pitfall 72. */
const unseen =
  "the agents of a simulated cluster run one program: what differs are the versions that they speak";

/** @type {readonly import("../bugs.mjs").PlantedBug[]} */
export const rulesBugs = [
  {
    pitfall: 72,
    bug: "a command is applied by the newest rules that a program knows",
    file: "src/state/machines.ts",
    text: "if (named.version !== noVersion) switchVersion(named);",
    becomes: "",
    unseen,
    test: "src/state/rules.test.ts",
    title:
      "pitfall 72: S29: is applied by the rules of its index: at once, when the log is read again, and behind a snapshot",
  },
  {
    pitfall: 72,
    bug: "newer rules begin with whom the leader has heard",
    file: "src/driver/rules.ts",
    text: "if (silent.length === 0) this.#maybeChange(",
    becomes: "if (this.#answers.size > 0) this.#maybeChange(",
    unseen,
    test: "src/driver/rules.test.ts",
    title: "pitfall 72: D55: come into the log once every member has said that it can follow them",
  },
  {
    pitfall: 72,
    bug: "commands wait for the news of a dead primary, which nothing replaces",
    file: "src/driver/rules.ts",
    text: "this.#hasRefused = true;",
    becomes: "",
    unseen: "simulated PBFT members have no driver",
    test: "src/driver/rules.test.ts",
    title: "D56: a PBFT member probes a primary whose news a command waits for in vain",
  },
  {
    pitfall: 72,
    bug: "newer rules wait for a member that left its view alone",
    file: "src/driver/rules.ts",
    text: "[...allMembers(this.#host.status().members)] : [];",
    becomes: "[] : [];",
    unseen: "simulated PBFT members have no driver",
    test: "src/driver/rules.test.ts",
    title: "D55: holds up no newer rules if it has restarted",
  },
  {
    pitfall: 72,
    bug: "what a member said counts for ever",
    file: "src/driver/rules.ts",
    text: "if (!up) this.#answers.delete(peer);",
    becomes: "if (!up) return;",
    unseen,
    test: "src/driver/rules.test.ts",
    title:
      "pitfall 72: D55: wait for a member that reconnects with an earlier program: its old answer does not count",
  },
  {
    pitfall: 72,
    bug: "a quorum speaks for all members",
    file: "src/pbft/rules.ts",
    text: "missing.every(({ id }) => lost.every((ids) => ids.includes(id)))",
    becomes: "true",
    unseen,
    test: "src/pbft/rules.test.ts",
    title: "pitfall 72: B19: needs the signatures of all members",
  },
  {
    pitfall: 72,
    bug: "a command for a missing machine is logged as it is",
    file: "src/driver/rules.ts",
    text: "rules.lacksKindOf(command)",
    becomes: "false",
    unseen: "simulated agents all have the same machines",
    test: "src/api/lacking-machine.test.ts",
    title: "D56: a command that was refused for lack of its machine has no effect once the machine is there",
  },
  {
    pitfall: 72,
    bug: "a snapshot drops the commands of a missing machine",
    file: "src/driver/snapshots.ts",
    text: "loss !== undefined",
    becomes: "false",
    unseen: "simulated agents all have the same machines",
    test: "src/api/lacking-machine.test.ts",
    title: "D58: an agent that lacks a used machine says so, and keeps its commands",
  },
];

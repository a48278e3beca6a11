/** Roles of clients: pitfall 74. */
const inState = { pitfall: 74, unseen: "simulated clients have no roles", test: "src/state/access.test.ts" };
const atAgent = { ...inState, test: "src/agent/group-guard.test.ts" };
const atIndex =
  "pitfall 74: S36: take effect only with the role that holds at their index, also after a snapshot";
const outside =
  "S36: of a role with prefixes are denied for other keys, and for machines whose keys are unknown";

/** @type {readonly import("../bugs.mjs").PlantedBug[]} */
export const accessBugs = [
  {
    ...inState,
    bug: "rights are remembered after a revocation",
    file: "src/state/replicated.ts",
    text: "if (named.name === accessMachine) this.access.changed();",
    becomes: "",
    title: atIndex,
  },
  {
    ...inState,
    bug: "any token of a name has that name's role",
    file: "src/state/access.ts",
    text: "own?.tokenHash === tokenHash",
    becomes: "true",
    title: atIndex,
  },
  {
    ...inState,
    bug: "a snapshot forgets whose a session is",
    file: "src/state/sessions.ts",
    text: "frozen.push({ number, nonce, client,",
    becomes: 'frozen.push({ number, nonce, client: "",',
    title: atIndex,
  },
  {
    ...inState,
    bug: "a transaction may compare any key",
    file: "src/state/needs.ts",
    text: "...command.compares.map(({ key }) => decodeText(key)), ",
    becomes: "",
    title: outside,
  },
  {
    ...inState,
    bug: "only the start of a range is checked",
    file: "src/state/needs.ts",
    text: "[from.slice(0, same)]",
    becomes: "[from]",
    title: "S39: of a role with prefixes see nothing outside of them",
  },
  {
    ...inState,
    bug: "an approval counts for the name that the client gives",
    file: "src/state/access.ts",
    text: "claimed !== rights.name",
    becomes: "false",
    title: "S36: count in gates only for the proven name",
  },
  {
    ...inState,
    bug: "the last admin may shut itself out",
    file: "src/state/access.ts",
    text: "name !== rights.from",
    becomes: "true",
    title: "S38: never take the role of the admin who sends them",
  },
  {
    ...inState,
    bug: "a restored state takes denied commands for decisions",
    file: "src/state/replicated.ts",
    text: "this.access.addDenial(this.#context);",
    becomes: "",
    title: "S36: that were denied stay without effect for readers of the log, also after a restore",
  },
  {
    ...atAgent,
    bug: "a client says itself who it is",
    file: "src/agent/group-hub.ts",
    text: "isOpen ? openingFor(clientOf(subscriber), given) : given",
    becomes: "given",
    title: "S37: the agent writes who opens a session, whatever the client wrote there",
  },
  {
    ...atAgent,
    bug: "an agent that is behind passes on commands of any session",
    file: "src/agent/group-guard.ts",
    text: "number > applied",
    becomes: "false",
    title: "S37: an agent that is behind takes no command of a session that it does not know yet",
  },
  {
    ...inState,
    bug: "a watch goes on after its role is revoked",
    file: "src/agent/client-guard.ts",
    text: "guest.close();",
    becomes: "",
    test: "src/api/access.test.ts",
    title: "S39: a revocation ends what the client waits for, and it does not get in again",
  },
  {
    ...inState,
    bug: "a group's list of names and tokens misses later grants",
    file: "src/state/access.ts",
    text: "this.#listed = undefined;",
    becomes: "",
    test: "src/state/access.test.ts",
    title: "know each token as soon as it is granted, however many there are",
  },
];

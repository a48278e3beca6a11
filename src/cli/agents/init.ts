import type { Command } from "commander";

import { agentId, groupDefault } from "../../core/ids.ts";
import { limits } from "../../core/limits.ts";
import { shellQuoted } from "../../core/shell-quoted.ts";
import { dialAddress, isEverywhere, isLoopback, parseAddress, requireReach } from "../../platform/address.ts";
import { type AgentAddress, foundingText, type GroupChoice } from "../../files/cluster-file.ts";
import {
  clusterIdFrom,
  clusterIdText,
  isOfAnotherFounding,
  newClusterIdFor,
} from "../../files/cluster-id.ts";
import { checkQuorums } from "../../driver/group-options.ts";
import { agentCredentials, type Credentials } from "../../net/tls/credentials.ts";
import { writeGroupsToJoin } from "../../agent/groups-to-join.ts";
import { remotePlace } from "../../client/diagnosis/agent-place.ts";
import { type AgentFolder, createAgentFolder, createClusterFolder } from "../cluster/cluster-folder.ts";
import { requireVacant } from "../../files/new-folder.ts";
import { fileToJoin } from "../cluster/newcomers.ts";
import type { CommandContext } from "../context.ts";
import { usageFailure } from "../failure.ts";
import { copyKeys, makeMissingKeys } from "../keys/key-folder.ts";
import { aboutAuthority } from "../keys/keys.ts";
import { refuseWithPbft } from "../not-with-pbft.ts";
import {
  addressFrom,
  groupChoice,
  namedAddress,
  newCommand,
  repeatedOption,
  withGroupChoice,
} from "../options.ts";
import { groupList, groupsToJoin } from "../other-groups.ts";
import { type BackupToRestore, backupToRestore, gatesFromOption, programLines } from "../data/restore.ts";

interface InitOptions extends GroupChoice {
  readonly id?: string;
  readonly listen?: string;
  readonly peer: readonly string[];
  readonly data: string;
  readonly cluster?: string;
  readonly join?: string;
  readonly from?: string;
  readonly gatesFrom?: string;
  readonly keys?: string;
}

type GivenOptions = Omit<InitOptions, "data"> & { readonly data?: string };

/** Options for a single agent. */
interface OwnOptions extends InitOptions {
  readonly id: string;
  readonly listen: string;
}

export function initCommand(context: CommandContext): Command {
  const command = newCommand("init", "create data folders for agents on several machines", [
    "quorate init a=10.0.0.1:7400 b=10.0.0.2:7400 c=10.0.0.3:7400 --data fleet",
    "quorate init --id d --listen 10.0.0.4:7400 --join 10.0.0.1:7400 --keys keys/d.pem --data d",
    "quorate init --id a --listen 127.0.0.1:7400 --peer b=127.0.0.1:7401 --peer c=127.0.0.1:7402 --data a",
    "quorate init --id b --listen 127.0.0.1:7401 --peer a=127.0.0.1:7400 --peer c=127.0.0.1:7402 --data b \\",
    "             --cluster <what the one before printed>",
  ])
    .argument("[agents...]", "all agents of a new cluster, each as id=host:port: creates a folder for each")
    .option("--id <name>", "name of the agent, to create just one")
    .option("--listen <host:port>", "its address", addressFrom)
    .addOption(repeatedOption("--peer <id=host:port>", "another agent of the cluster; repeat it for each"))
    .option("--data <folder>", "the folder to create")
    .option("--cluster <id>", "its cluster, the same for all its agents (default: a new one)")
    .option(
      "--join <host:port>",
      "join the cluster of the agent there; then run: quorate members add",
      addressFrom,
    )
    .option(
      "--keys <path>",
      "for several machines: this agent's file from `quorate keys`, or the folder with all (default for a whole cluster: keys, created if missing)",
    )
    .option("--from <backup>", "start from a backup, the same one for all agents of the cluster")
    .option(...gatesFromOption);
  return context.act(withGroupChoice(command), async (agents: readonly string[], given: GivenOptions) => {
    const { data } = given;
    if (data === undefined) {
      throw usageFailure(
        "The folder to create is not named.",
        "Name it with --data. For agents on this machine alone, run quorate up instead.",
      );
    }
    const options: InitOptions = { ...given, data };
    const { id, listen } = options;
    if (options.gatesFrom !== undefined && options.from === undefined)
      throw usageFailure("--gates-from needs a backup.", "Name it with --from.");
    if (agents.length > 0) return initCluster(agents.map(agentFrom), options, context);
    if (id !== undefined && listen !== undefined) return initOne({ ...options, id, listen }, context);
    throw usageFailure(
      "No agent is named.",
      "Name all agents of a new cluster, like a=10.0.0.1:7400 b=10.0.0.2:7400, or one with --id and --listen.",
    );
  });
}

/** Creates the folders of all founding members, each ready to be moved to its machine. */
async function initCluster(
  agents: readonly AgentAddress[],
  options: InitOptions,
  context: CommandContext,
): Promise<void> {
  const { data, id, listen, peer, cluster, join: through, from, gatesFrom } = options;
  if ([id, listen, cluster, through].some((given) => given !== undefined) || peer.length > 0) {
    throw usageFailure(
      "These options are for a single agent, but all agents of a cluster are named.",
      "Leave out --id, --listen, --peer, --cluster and --join, or the list of agents.",
    );
  }
  if (from !== undefined) refuseWithPbft("restore", options.mechanism);
  checkAgents(agents);
  requireVacant(data);
  // Check before we make keys. If we failed later, a second run would not print the advice to keep the new authority safe.
  checkQuorums(options.mechanism ?? "raft", agents.length, options);
  const restored = from === undefined ? undefined : await backupToRestore(from, gatesFrom, context);
  const isBeyond = agents.some(({ address }) => !isLoopback(parseAddress(address).host));
  const keyFolder = options.keys ?? (isBeyond ? "keys" : undefined);
  const names = agents.map((agent) => agent.id);
  const hostsOf = (name: string): string[] =>
    agents.filter((agent) => agent.id === name).map(({ address }) => parseAddress(address).host);
  const made = keyFolder === undefined ? undefined : await makeMissingKeys(keyFolder, names, hostsOf);
  const places = await createClusterFolder(data, agents, {
    choice: groupChoice(options),
    fill: async (dataFolder, file, agent) => {
      if (keyFolder !== undefined) copyKeys(agentCredentials(keyFolder, agent), dataFolder);
      await restored?.fill(dataFolder, file, agent);
    },
  });
  context.result({ data, agents, keys: keyFolder }, [
    ...places.map(({ id: agent, address, dataFolder }) => `${dataFolder} is for ${agent}, at ${address}`),
    ...(restored?.warnings ?? []),
    ...startLines(places, isBeyond ? "elsewhere" : "here", restored),
    ...(keyFolder === undefined
      ? ["They have no keys, and need none on this machine. To practise with keys, add --keys keys."]
      : []),
    ...(made?.newAuthority === undefined ? [] : [aboutAuthority(made.newAuthority)]),
  ]);
}

function startLines(
  made: readonly AgentFolder[],
  where: "here" | "elsewhere",
  restored: BackupToRestore | undefined,
): readonly string[] {
  const isHere = where === "here";
  const move = "Move (don't copy) each folder to its machine, into a folder .quorate.";
  const places = isHere ? made : made.map((place) => ({ ...place, dataFolder: `.quorate/${place.id}` }));
  if (restored?.needsProgram === true)
    return [...(isHere ? [] : [move]), ...programLines(restored.report, places)];
  return [
    isHere ? "Start each in a terminal of its own:" : `${move} Then run there:`,
    `  quorate agent --data ${shellQuoted(places[0]!.dataFolder)}`,
  ];
}

async function initOne(options: OwnOptions, context: CommandContext): Promise<void> {
  const credentials =
    options.keys === undefined ? undefined : agentCredentials(options.keys, agentId(options.id));
  if (options.join !== undefined) return initJoining(options, options.join, credentials, context);
  refuseWithPbft("init", options.mechanism);
  const agents = [{ id: agentId(options.id), address: options.listen }, ...options.peer.map(agentFrom)]
    // Every agent's file has the same order.
    .toSorted((a, b) => (a.id < b.id ? -1 : 1));
  checkAddress(options.listen);
  for (const { address } of agents) requireReach(parseAddress(address), credentials, "address");
  checkAgents(agents);
  const given = options.cluster === undefined ? undefined : clusterFrom(options.cluster);
  const choice = groupChoice(options);
  checkQuorums(choice?.mechanism ?? "raft", agents.length, options);
  const { data, from, gatesFrom } = options;
  const restored = from === undefined ? undefined : await backupToRestore(from, gatesFrom, context);
  const digest = restored && (restored.report.laterDigest ?? restored.report.snapshot.digest);
  const founding = foundingText({ agents, ...choice }, digest);
  const cluster = given ?? newClusterIdFor(founding);
  // Running founders can't tell that they differ, and would lose or contradict each other's decisions.
  if (isOfAnotherFounding(cluster, founding)) {
    const own = `${agents.map((agent) => agent.id).join(", ")}${flagsOf(options)}`;
    throw usageFailure(
      `The first agent of this cluster was created with other agents or options than this one: ${own}.`,
      "Give all founders the same agents, --mechanism, quorums, --from and --gates-from. To add an agent to a running cluster, use --join instead.",
    );
  }
  await createAgentFolder(data, options.id, { cluster, agents, ...choice }, async (dataFolder, ...about) => {
    if (credentials !== undefined) copyKeys(credentials, dataFolder);
    await restored?.fill(dataFolder, ...about);
  });
  const id = clusterIdText(cluster);
  const self = { id: options.id, address: options.listen, dataFolder: data };
  context.result({ id: options.id, data, cluster: id, agents }, [
    `${data} is the data folder of ${options.id}, cluster ${id}.`,
    ...(restored?.warnings ?? []),
    ...(agents.length > 1 && options.cluster === undefined
      ? [`Create the others with --cluster ${id}${flagsOf(options)}`]
      : []),
    ...(restored?.needsProgram === true
      ? programLines(restored.report, [self], agents)
      : ["Start it:", `  quorate agent --data ${shellQuoted(data)}`]),
  ]);
}

/** All founding members need the same options. Those without the backup would found an empty group. */
function flagsOf({ mechanism, replicationQuorum, electionQuorum, from, gatesFrom }: InitOptions): string {
  const flags = {
    mechanism,
    "replication-quorum": replicationQuorum,
    "election-quorum": electionQuorum,
    from,
    "gates-from": gatesFrom,
  };
  return Object.entries(flags)
    .map(([name, value]) => (value === undefined ? "" : ` --${name} ${shellQuoted(String(value))}`))
    .join("");
}

/** Creates an agent that joins later: it takes the cluster and its members from a running agent. */
async function initJoining(
  options: OwnOptions,
  through: string,
  credentials: Credentials | undefined,
  context: CommandContext,
): Promise<void> {
  if (
    options.peer.length > 0 ||
    [options.cluster, options.from, groupChoice(options)].some((given) => given !== undefined)
  ) {
    throw usageFailure(
      "An agent that joins gets the cluster, its members and their state from the others.",
      "Leave out --peer, --cluster, --from and the options for a new group; or leave out --join to create one.",
    );
  }
  const self = { id: agentId(options.id), address: options.listen };
  checkAddress(self.address);
  requireReach(parseAddress(self.address), credentials, "address");
  requireReach(dialAddress(through, "address to join"), credentials, "address to join");
  const { file, groups } = await fileToJoin({ agents: [through], credentials }, [self]);
  const toJoin = await groupsToJoin(groups, [remotePlace(undefined, through, credentials)]);
  await createAgentFolder(options.data, self.id, file, async (dataFolder) => {
    if (credentials !== undefined) copyKeys(credentials, dataFolder);
    writeGroupsToJoin(dataFolder, file.cluster, toJoin(self.id));
  });
  const cluster = clusterIdText(file.cluster);
  const others = groups.filter((name) => name !== groupDefault);
  context.result({ id: self.id, data: options.data, cluster, agents: file.agents, groups }, [
    `${options.data} is the data folder of ${self.id}, which joins cluster ${cluster}. Start it:`,
    `  quorate agent --data ${shellQuoted(options.data)}`,
    "Then add it to the group; if that has roles, with an admin's keys or token:",
    `  quorate members add ${self.id}=${self.address} --agent ${through}${credentials === undefined ? "" : ` --keys ${shellQuoted(credentials.path)}`}`,
    ...(others.length === 0
      ? []
      : [
          `The cluster also has ${groupList(others)}. To take part there, start it with your program instead,`,
          "and add it to each group: --group NAME.",
        ]),
  ]);
}

function agentFrom(text: string): AgentAddress {
  const agent = namedAddress(text, "Write it like b=127.0.0.1:7401.");
  checkAddress(agent.address);
  return agent;
}

/** The other agents need this address to connect: port 0 and 0.0.0.0 don't work. */
function checkAddress(address: string): void {
  const at = parseAddress(address);
  if (isEverywhere(at)) {
    throw usageFailure(
      `Others can't reach an agent at ${address}.`,
      `Give the address at which they reach it. To listen on every interface: quorate agent --listen ${address}`,
    );
  }
  if (at.port > 0) return;
  throw usageFailure(`The address ${address} has no fixed port.`, "Give each agent a fixed port.");
}

function checkAgents(agents: readonly AgentAddress[]): void {
  const ids = agents.map(({ id }) => id);
  const twice = ids.find((id, at) => ids.indexOf(id) !== at);
  if (twice !== undefined)
    throw usageFailure(
      `The agent ${twice} is named twice.`,
      "Name each agent once. --peer is only for the others.",
    );
  const addresses = agents.map(({ address }) => address);
  const shared = addresses.find((address, at) => addresses.indexOf(address) !== at);
  if (shared !== undefined)
    throw usageFailure(`Two agents have the address ${shared}.`, "Give each the address where it listens.");
  if (ids.length > limits.votersMax) {
    throw usageFailure(
      `These are ${ids.length} agents, but a group has at most ${limits.votersMax} voting members.`,
      "Name fewer; any number of programs can use them as clients.",
    );
  }
}

function clusterFrom(text: string): Uint8Array {
  try {
    return clusterIdFrom(text);
  } catch {
    throw usageFailure(
      `${JSON.stringify(text)} is not the id of a cluster.`,
      "It has 32 hexadecimal digits, and the first `quorate init` prints it.",
    );
  }
}

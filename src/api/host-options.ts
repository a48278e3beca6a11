/** Options of `Agent`, `connect` and `group`. All are checked here, before anything is opened. */
import { resolve } from "node:path";
import { badOption, isList, readOptions, shown, type OptionList } from "../core/arguments.ts";
import { QuorateError } from "../core/errors.ts";
import { agentId, type AgentId } from "../core/ids.ts";
import { isWellFormed } from "../core/text.ts";
import { checkWireVersion, type WireVersion } from "../core/wire-version.ts";
import type { AgentOptions as RuntimeOptions } from "../agent/agent.ts";
import {
  checkMembers,
  checkQuorums,
  checkTuning,
  hostedMechanisms,
  type GroupTuning,
  type HostedMechanism,
  type QuorumOptions,
} from "../driver/group-options.ts";
import { checkGossip, type GossipTuning } from "../agent/gossip/tuning.ts";
import { clusterIdFrom, clusterIdPattern } from "../files/cluster-id.ts";
import type { Logger } from "../platform/logger.ts";
import { Credentials } from "../net/tls/credentials.ts";
import {
  asGiven,
  checker,
  checkFlag,
  checkSignal,
  checkTimeoutMs,
  firstGiven,
  optional,
  type Call,
  type CheckedWait,
  type Checks,
} from "../faces/options.ts";
import { checkKinds, type StateKinds } from "../faces/state-kinds.ts";
import type { Mechanism } from "../faces/types.ts";
import { checkToken, tokenOfEnvironment } from "../net/token.ts";
import { readSigningKey } from "../files/signing-key.ts";
import type { Signer } from "../platform/cryptography.ts";
import { isDatabaseUrl } from "../database/url.ts";

/** How to open a group: second argument of `group`. */
export interface GroupSpec<M extends Mechanism = Mechanism, S = StateKinds> extends QuorumOptions {
  readonly mechanism: M;
  /**
   * The ids of the agents that found the group as its voters. An agent that does not host the group yet needs them, or
   * `joining: true`. Once the group exists, only `changeMembers` changes its members.
   */
  readonly members?: readonly string[] | undefined;
  /**
   * Join a group that already exists. The agent waits until it is added (`changeMembers` or `quorate members add`),
   * then learns the members from the others. Default false.
   */
  readonly joining?: boolean | undefined;
  /**
   * Replicated state machines by name. Give the same to every member and client. On an agent, only the first call for a group
   * starts them: later calls get handles, and add none.
   */
  readonly state?: S | undefined;
}

/** Options of `Agent.start`. */
export interface AgentOptions extends GroupTuning {
  readonly id: string;
  /** The agent's data folder, created once by `Agent.init` or `quorate init`; or a URL with `postgres://` or `etcd://` (`docs/database.md`). */
  readonly dataDir: string;
  /**
   * Address to listen on, as `host:port`. Default `127.0.0.1:7400`. Port 0 takes any free port, host `0.0.0.0` listens
   * on every interface.
   */
  readonly listen?: string | undefined;
  /**
   * Address that other agents use, if it differs from `listen`: for example when the agent runs in a container or
   * listens on every interface.
   */
  readonly advertise?: string | undefined;
  /**
   * This agent's TLS keys, made by `quorate keys`: its key file, or a folder that holds one file per agent. With keys,
   * all connections use TLS. An agent that listens beyond this machine must have them. Default: `keys.pem` in the data
   * folder, if it exists.
   */
  readonly keys?: string | undefined;
  /**
   * Addresses of other agents of the cluster; their ids need not be known. The agent contacts them until one answers,
   * and learns about the rest. You can give all agents the same list: an agent skips its own address.
   */
  readonly join?: readonly string[] | undefined;
  /** Other agents of the cluster whose ids are known. */
  readonly peers?: readonly { readonly id: string; readonly address: string }[] | undefined;
  /** Start only if the data folder belongs to this cluster: the id that `Agent.init` returned. */
  readonly cluster?: string | undefined;
  /**
   * Gossip settings, the same for all agents of the cluster. Agents find each other by gossip; `false` turns it off.
   */
  readonly gossip?: GossipTuning | false | undefined;
  /**
   * The highest wire protocol version to use. During an upgrade, set it to the old version until all agents run the new
   * program: until then no agent does anything that older ones do not understand. Default: the newest.
   */
  readonly wireVersionMax?: WireVersion | undefined;
  /** Receives log messages. Default: none are written. Errors that the logger throws are ignored. */
  readonly logger?: Logger | undefined;
  /**
   * Called when the agent has stopped for good, because its disk failed, its data folder was removed or taken over, or an
   * invariant was broken. End the process then.
   */
  readonly onFatal?: ((error: Error) => void) | undefined;
}

/** Options of `Agent.init`. */
export interface AgentInit {
  readonly id: string;
  readonly dataDir: string;
  /** Id of the cluster that the agent belongs to. Default: a new cluster. */
  readonly cluster?: string | undefined;
}

/** Options of {@link connect}. */
export interface ConnectOptions extends Pick<Call, "signal"> {
  /** Agents to connect to: `host:port` addresses or paths of Unix sockets. Default: the agents in `data`. */
  readonly agents?: readonly string[] | undefined;
  /**
   * The folder of `quorate up`, one agent's data folder, or the URL of one in a database. Default: the one that the environment variable
   * `QUORATE_DATA` names, or the nearest `.quorate/`, here or in a parent folder.
   */
  readonly data?: string | undefined;
  /**
   * How long to wait for an agent, also for one that starts later, in milliseconds. Without it, `connect` rejects at
   * once if no agent runs, and after 5,000 ms if none answers.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * This client's TLS keys, a file made by `quorate keys`; needed if the agents have keys. Default, if `agents` is not
   * given: the keys in `data`.
   */
  readonly keys?: string | undefined;
  /**
   * A token from `quorate access token`, which proves this client's name and role. With it, `keys` may be just the authority's
   * certificate. Default: `QUORATE_ACCESS_TOKEN`; empty: none.
   */
  readonly token?: string | undefined;
  /**
   * The file with which this client signs statements and ballots, from `quorate attest key`. Default: `QUORATE_SIGNING_KEY`, or else a key
   * that lasts as long as the handle.
   */
  readonly signingKey?: string | undefined;
  /** Name of this client, recorded with each command that it proposes. Default: a random one. */
  readonly name?: string | undefined;
  /**
   * Accept only agents of this cluster: its id, as `quorate doctor` shows it. Default: the cluster of the first agent that answers, and
   * another one at the given addresses once all of its agents are gone.
   */
  readonly cluster?: string | undefined;
  /** Stay connected to the first agent that answers, instead of moving to the leader. Default false. */
  readonly pin?: boolean | undefined;
}

type PeerAddress = NonNullable<RuntimeOptions["peers"]>[number];

const peerParts: OptionList<PeerAddress> = {
  of: "a peer",
  noun: "part",
  like: '{ id: "b", address: "127.0.0.1:7401" }',
  names: { id: true, address: true },
};

const agentLike = '{ id: "a", dataDir: "./data" }';

const checkStart = checker("Agent.start", agentLike, {
  id: agentId,
  dataDir: checkData,
  listen: optional(checkAddress),
  advertise: optional(checkAddress),
  keys: optional(checkKeys),
  join: optional((join) => checkAddresses(join, "addresses to join")),
  peers: optional(checkPeers),
  cluster: optional(checkCluster),
  gossip: optional(checkGossip),
  wireVersionMax: checkWireVersion,
  logger: checkLogger,
  onFatal: optional(checkOnFatal),
  // These depend on each other.
  electionTimeoutMs: asGiven,
  heartbeatMs: asGiven,
  electionPriority: asGiven,
  leaseReads: asGiven,
} satisfies Checks<AgentOptions>);

/** Throws `BAD_NAME` and `BAD_OPTION`. */
export function checkAgentOptions(options: AgentOptions): RuntimeOptions {
  const checked = checkStart(options);
  return { ...checked, ...checkTuning(checked) };
}

export interface CheckedInit {
  readonly id: AgentId;
  readonly dataDir: string;
  readonly cluster: Uint8Array | undefined;
}

/** Throws `BAD_NAME` and `BAD_OPTION`. */
export const checkInit: (options: AgentInit) => CheckedInit = checker("Agent.init", agentLike, {
  id: agentId,
  dataDir: checkFolder,
  cluster: optional(checkCluster),
} satisfies Checks<AgentInit>);

export interface CheckedConnect extends CheckedWait {
  readonly agents: readonly string[] | undefined;
  readonly data: string | undefined;
  readonly keys: Credentials | undefined;
  readonly token: Uint8Array | undefined;
  readonly signingKey: Signer | undefined;
  readonly name: string | undefined;
  readonly cluster: Uint8Array | undefined;
  readonly pin: boolean;
}

const checkEachOfConnect = checker("connect", '{ agents: ["127.0.0.1:7400"] }', {
  agents: optional(checkAddresses),
  data: optional(checkData),
  keys: optional(checkKeys),
  token: (token, name) =>
    token === undefined ? tokenOfEnvironment() : token === "" ? undefined : checkToken(token, name),
  signingKey: (path = process.env["QUORATE_SIGNING_KEY"] ?? "") => {
    if (typeof path === "string") return path === "" ? undefined : readSigningKey(path);
    throw badOption(`signingKey is ${shown(path)}.`, "Give the path of a file.");
  },
  name: optional(checkClientName),
  cluster: optional(checkCluster),
  pin: checkFlag,
  signal: checkSignal,
  timeoutMs: checkTimeoutMs,
} satisfies Checks<ConnectOptions>);

/** Throws `BAD_NAME` and `BAD_OPTION`. */
export function checkConnect(options: ConnectOptions): CheckedConnect {
  const { keys, ...checked } = checkEachOfConnect(options);
  return {
    ...checked,
    keys: keys === undefined ? undefined : new Credentials(keys, undefined, checked.token),
  };
}

/** A group that gossips. All agents take part, so it has no list of members. */
export interface CheckedGossip {
  readonly mechanism: "gossip";
  readonly kinds: StateKinds;
}

/** A group that keeps a log. */
export interface CheckedSpec {
  readonly mechanism: HostedMechanism;
  readonly members: readonly AgentId[] | undefined;
  readonly joining: boolean;
  readonly kinds: StateKinds;
  readonly quorums: QuorumOptions | undefined;
}

const checkGroup = checker("a group", '{ mechanism: "raft", members: ["a", "b", "c"] }', {
  mechanism: checkMechanism,
  members: optional(checkMembers),
  joining: optional(checkFlag),
  state: asGiven,
  replicationQuorum: asGiven,
  electionQuorum: asGiven,
} satisfies Checks<GroupSpec>);

/** Throws `UNKNOWN_MECHANISM`, `BAD_NAME` and `BAD_OPTION`. */
export function checkSpec(spec: GroupSpec<Mechanism, unknown>): CheckedSpec | CheckedGossip {
  const { mechanism, state, ...others } = checkGroup(spec);
  if (mechanism === "gossip") {
    const other = firstGiven(others);
    if (other === undefined) return { mechanism, kinds: checkKinds(mechanism, state) };
    throw badOption(
      `The option ${other} is not for gossip.`,
      "All agents take part in gossip: give only a name and, if needed, `state`.",
    );
  }
  const { members, joining = false, replicationQuorum, electionQuorum } = others;
  if (joining && members !== undefined) {
    throw badOption(
      "Both `members` and `joining` are given.",
      "Give `members` on founders, and `joining: true` on agents that join later.",
    );
  }
  if (members === undefined && (replicationQuorum ?? electionQuorum) !== undefined) {
    throw badOption(
      "Quorums are given without members.",
      "Only founders choose quorums; agents that join learn them.",
    );
  }
  const quorums = members && checkQuorums(mechanism, members.length, others);
  return { mechanism, members, joining, kinds: checkKinds(mechanism, state), quorums };
}

/**
 * The absolute path, so that it names the same folder if the process changes its working directory. Throws
 * `BAD_OPTION`.
 */
export function checkFolder(path: unknown, name: string): string {
  if (isDatabaseUrl(path))
    throw badOption(
      `${name} is a URL here, and must be a path.`,
      "Only Agent.start and connect take a database. The first replica creates the folder there.",
    );
  if (typeof path === "string" && path !== "" && !path.includes("\0")) return resolve(path);
  throw badOption(`${name} is ${shown(path)}.`, 'Give the path of a folder as text, like "./data".');
}

function checkData(data: unknown, name: string): string {
  return isDatabaseUrl(data) ? data : checkFolder(data, name);
}

function checkKeys(keys: unknown): string {
  if (typeof keys === "string" && keys !== "" && !keys.includes("\0")) return resolve(keys);
  throw badOption(`keys is ${shown(keys)}.`, 'Give the path of a file as text, like "./keys/a.pem".');
}

/** Throws `BAD_OPTION`. */
export function checkLogger(logger: unknown): Logger | undefined {
  if (logger === undefined || isLogger(logger)) return logger;
  throw badOption(
    `logger is ${shown(logger)}, which does not have what a logger needs.`,
    "Give an object with the methods info, warn and error, like console.",
  );
}

function checkOnFatal(onFatal: unknown): (error: Error) => void {
  if (typeof onFatal === "function") return onFatal as (error: Error) => void;
  throw badOption(`onFatal is ${shown(onFatal)}.`, "Give a function that takes the error, or leave it out.");
}

function isLogger(logger: unknown): logger is Logger {
  try {
    const { info, warn, error } = logger as Partial<Logger>;
    return [info, warn, error].every((method) => typeof method === "function");
  } catch {
    return false;
  }
}

function checkPeers(peers: unknown): readonly PeerAddress[] {
  if (!isList(peers)) {
    throw badOption(`The peers are ${shown(peers)}, not a list.`, `Give a list of ${peerParts.like}.`);
  }
  return Array.from(peers, (peer) => {
    const given = readOptions(peerParts, peer);
    const id = agentId(given.id);
    return { id, address: checkAddress(given.address, `The address of ${id}`) };
  });
}

function checkAddresses(addresses: unknown, what: string): readonly string[] {
  if (!isList(addresses)) {
    throw badOption(
      `The ${what} are ${shown(addresses)}, not a list.`,
      'Give a list of addresses: ["127.0.0.1:7400"].',
    );
  }
  return Array.from(addresses, (address) => checkAddress(address, `One of the ${what}`));
}

/** Checks only that it is a text. Whether it is a valid address is checked where it is used. */
function checkAddress(address: unknown, what: string): string {
  if (typeof address === "string") return address;
  throw badOption(`${what} is ${shown(address)}.`, 'Give a text like "127.0.0.1:7400".');
}

function checkCluster(cluster: unknown): Uint8Array {
  if (typeof cluster === "string" && clusterIdPattern.test(cluster)) return clusterIdFrom(cluster);
  throw badOption(
    `cluster is ${shown(cluster)}.`,
    "Give the id that Agent.init gave, or that `quorate doctor` shows: 32 hexadecimal digits in lower case.",
  );
}

/** The name is stored in the log with each command of the client, and in the agents' log messages. */
function checkClientName(name: unknown): string {
  const fits = typeof name === "string" && name !== "" && name.length <= 64 && isWellFormed(name);
  if (fits) return name;
  throw new QuorateError("BAD_NAME", `${shown(name)} is not a name for a client.`, {
    outcome: "notDone",
    hint: "Use 1 to 64 characters of text, or leave it out.",
  });
}

/** Throws `UNKNOWN_MECHANISM`, with a hint that lists the built-in ones. */
export function checkMechanism(name: unknown): Mechanism {
  const known: readonly Mechanism[] = [...hostedMechanisms, "gossip"];
  const found = known.find((mechanism) => mechanism === name);
  if (found !== undefined) return found;
  const names = `Built in: ${known.join(", ")}. createConsensus also knows voting and attestation.`;
  if (typeof name !== "string") {
    throw unknownMechanism(
      `The mechanism is ${shown(name)}, not a name.`,
      `Name it first, as in createConsensus("raft", "a", ["b", "c"]) or group("main", { mechanism: "raft" }). ${names}`,
    );
  }
  if (name === "voting" || name === "attestation") {
    const kind = name === "voting" ? "motions" : "statements";
    throw unknownMechanism(
      `Here, ${name} is a kind of state, not a mechanism.`,
      `Use raft with state: { ${kind}: ${kind}() }.`,
    );
  }
  throw unknownMechanism(`There is no mechanism ${shown(name)}.`, names);
}

function unknownMechanism(message: string, hint: string): QuorateError {
  return new QuorateError("UNKNOWN_MECHANISM", message, { outcome: "notDone", hint });
}

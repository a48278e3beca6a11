/**
 * Verifies peers by their public keys. A member's key exists only in its data folder. A peer with a known name and another
 * key has lost its folder, and with it its promises. It is rejected until every group that had it as a member has removed
 * it; then it may join again as a new member.
 *
 * The groups define the right keys: the configuration that adds a member includes its key. So an agent need not have seen
 * the old or the new peer before. Only founders are identified by the first key that they show.
 *
 * That first key is made durable before we trust its owner. Configurations of groups are written a moment later, several at
 * once. After a crash in between, a group reports its decisions again when it is opened.
 */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { emptyBytes, equalBytes } from "../core/bytes.ts";
import { notDone, type QuorateError } from "../core/errors.ts";
import { type AgentId, groupDefault, type GroupName, type LogIndex } from "../core/ids.ts";
import { allMembers, type Members } from "../core/members.ts";
import { checkFormat, corrupt, publicKeyText, readJsonFile, writeJsonFile } from "./cluster-file.ts";

const fileName = "peers.json";
const format = 1;

/** The members in a group's newest committed configuration, and its index. */
interface KnownGroup {
  readonly index: number;
  /** The key that each member was added with; undefined for founders, which show their key to each agent themselves. */
  readonly members: ReadonlyMap<AgentId, Uint8Array | undefined>;
  /** The members that don't vote, or are about to stop. Empty in files of earlier programs. */
  readonly learners: readonly AgentId[];
}

export interface PeerKeysOptions {
  /** Runs a task after the current work. */
  readonly schedule: (task: () => void) => void;
  /** Writing the groups' configurations failed. The next change tries again. */
  readonly failed: (error: unknown) => void;
  /** A peer was accepted with a key that is now known to be wrong: close its connections. */
  readonly revoked: (peer: AgentId) => void;
  /** A peer was rejected because of its key. */
  readonly refused: (peer: AgentId) => void;
}

export class PeerKeys {
  readonly #path: string;
  readonly #options: PeerKeysOptions;
  /** The first key shown by each peer whose key no group has defined. */
  readonly #firstKeys: Map<AgentId, Uint8Array>;
  /** The key with which each peer was last accepted by this process. */
  readonly #admitted = new Map<AgentId, Uint8Array | undefined>();
  readonly #groups: Map<string, KnownGroup>;
  /** The members of all configurations that this process has seen. */
  readonly #everMembers = new Set<AgentId>();
  /** Where each peer was at our last link. Only `recover` reads them: a folder of `Agent.init` has no other record of the founders' addresses. */
  readonly #addresses: Map<AgentId, string>;
  readonly #flush = (): void => this.flush();
  /** Whether there are changes that are not on disk. */
  #isStale = false;
  #isScheduled = false;
  #timer: NodeJS.Timeout | undefined;

  /** Throws `DATA_CORRUPT` and `DATA_VERSION`. */
  constructor(dataFolder: string, options: PeerKeysOptions) {
    this.#options = options;
    this.#path = join(dataFolder, fileName);
    const { keys, groups, addresses } = readPeers(this.#path);
    this.#addresses = addresses;
    this.#firstKeys = keys;
    this.#groups = groups;
  }

  /**
   * Accepts a peer, or returns an error. If no group has defined its key, the first one that it shows is stored durably
   * before the peer is trusted. Throws if this fails; then the key is not remembered.
   */
  admit(peer: AgentId, key: Uint8Array | undefined): QuorateError | undefined {
    const objection = this.objection(peer, key);
    if (objection !== undefined) return objection;
    const stated = this.#keysInGroups(peer);
    const isStated = stated.length > 0 && !stated.includes(undefined);
    if (key !== undefined && !isStated && !this.#firstKeys.has(peer)) this.#keep(peer, key);
    this.#admitted.set(peer, key);
    return undefined;
  }

  /** Undefined if we have never met the peer, and no group has defined its key. */
  keyOf(peer: AgentId): Uint8Array | undefined {
    return this.#admitted.get(peer) ?? this.requiredKeyOf(peer);
  }

  /** Undefined if we would accept any key. */
  requiredKeyOf(peer: AgentId): Uint8Array | undefined {
    return this.addedKeyOf(peer) ?? this.#firstKeys.get(peer);
  }

  /** The key with which a group has added this agent; undefined for a founder. */
  addedKeyOf(agent: AgentId): Uint8Array | undefined {
    return this.#keysInGroups(agent).find((key) => key !== undefined);
  }

  /** How many members the group was last known to have; may be 0 for a sole founder, or in a folder of the first release. */
  memberCountOf(group: GroupName): number {
    return this.#groups.get(group)?.members.size ?? 0;
  }

  isSoleVoter(agent: AgentId, group: GroupName): boolean {
    const voters = votersOf(this.#groups.get(group));
    return voters?.size === 1 && voters.has(agent);
  }

  /** Whether the peer was a member, and no group has it any more. */
  wasRemoved(peer: AgentId): boolean {
    return this.#everMembers.has(peer) && !this.#isMember(peer);
  }

  /** Checks a peer's key without storing it. Returns an error if it is wrong. */
  objection(peer: AgentId, key: Uint8Array | undefined): QuorateError | undefined {
    if (this.#isConsistent(peer, key)) return undefined;
    this.#options.refused(peer);
    const groups = [...this.#groups].filter(([, { members }]) => members.has(peer)).map(([name]) => name);
    return anotherKey(peer, groups);
  }

  /** A group has committed a configuration. After a restart the same ones are reported again, which changes nothing. */
  decided(group: GroupName, index: LogIndex, members: Members): void {
    for (const id of allMembers(members)) this.#everMembers.add(id);
    const before = this.#groups.get(group);
    if (before !== undefined && before.index >= index) return;
    const now = new Map([...allMembers(members)].map((id) => [id, members.keys.get(id)]));
    const learners = [...now.keys()].filter((id) => !members.voters.includes(id));
    this.#groups.set(group, { index, members: now, learners });
    if (before === undefined && members.keys.size === 0) return this.#founded(now.size);
    if (before !== undefined && areSame(before.members, now) && before.learners.join() === learners.join())
      return;
    for (const id of new Set([...(before?.members.keys() ?? []), ...now.keys()])) this.#recheck(id);
    this.#writeSoon();
  }

  linkedAt(peer: AgentId, address: string): void {
    if (this.#addresses.get(peer) === address) return;
    this.#addresses.set(peer, address);
    if (this.#isMember(peer)) this.#writeSoon();
  }

  #isMember(peer: AgentId): boolean {
    return this.#keysInGroups(peer).length > 0;
  }

  #writeSoon(): void {
    this.#isStale = true;
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#options.schedule(this.#flush);
  }

  /**
   * Like `decided`, for a configuration that another agent reports. An added member never becomes a founder again, so we ignore one that
   * says so: it is of a second history, and would make us forget that member's key (R106).
   */
  heard(group: GroupName, index: LogIndex, members: Members): void {
    const known = this.#groups.get(group)?.members;
    const isFounderAgain = (id: AgentId): boolean => known?.get(id) !== undefined && !members.keys.has(id);
    if (![...allMembers(members)].some(isFounderAgain)) this.decided(group, index, members);
  }

  /**
   * A group must keep its founders' keys after a restart, also before the program has opened it again. Each write covers all
   * groups, so we delay it by a millisecond per group: programs create thousands in a row. A group of one
   * matters only beside others, whose members can't repair it.
   */
  #founded(founders: number): void {
    if (founders <= 1 && !existsSync(this.#path)) return;
    this.#isStale = true;
    this.#timer ??= setTimeout(this.#flush, this.#groups.size).unref();
  }

  /** Writes pending changes. */
  flush(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#isScheduled = false;
    if (!this.#isStale) return;
    try {
      this.#write();
    } catch (error) {
      this.#options.failed(error);
    }
  }

  /** Cancels the delayed write. Call `flush` first if the folder is still ours. */
  close(): void {
    clearTimeout(this.#timer);
  }

  /** Called when a group's configuration has changed for that peer. */
  #recheck(peer: AgentId): void {
    if (!this.#keysInGroups(peer).includes(undefined)) this.#firstKeys.delete(peer);
    if (!this.#admitted.has(peer) || this.#isConsistent(peer, this.#admitted.get(peer))) return;
    this.#admitted.delete(peer);
    this.#options.revoked(peer);
  }

  /**
   * Whether the key contradicts nothing that is known. Programs of the first version show none, and no configuration has a
   * key for them.
   */
  #isConsistent(peer: AgentId, key: Uint8Array | undefined): boolean {
    const isIt = (known: Uint8Array): boolean => key !== undefined && equalBytes(known, key);
    const first = this.#firstKeys.get(peer);
    if (first !== undefined && key !== undefined && !isIt(first)) return false;
    return this.#keysInGroups(peer).every((stated) => stated === undefined || isIt(stated));
  }

  /** The peer's key in each group that it belongs to; undefined if it is a founder. */
  #keysInGroups(peer: AgentId): (Uint8Array | undefined)[] {
    const keys: (Uint8Array | undefined)[] = [];
    for (const { members } of this.#groups.values()) if (members.has(peer)) keys.push(members.get(peer));
    return keys;
  }

  #keep(peer: AgentId, key: Uint8Array): void {
    this.#firstKeys.set(peer, key.slice());
    try {
      this.#write();
    } catch (error) {
      this.#firstKeys.delete(peer);
      throw error;
    }
  }

  #write(): void {
    const keys = Object.fromEntries([...this.#firstKeys].map(([id, key]) => [id, publicKeyText(key)]));
    const groups = Object.fromEntries([...this.#groups].map(([name, group]) => [name, written(group)]));
    const addresses = Object.fromEntries([...this.#addresses].filter(([id]) => this.#isMember(id)));
    writeJsonFile(this.#path, { format, keys, groups, addresses });
    this.#isStale = false;
  }
}

interface Peers {
  readonly keys: Map<AgentId, Uint8Array>;
  readonly groups: Map<string, KnownGroup>;
  readonly addresses: Map<AgentId, string>;
}

/** Empty if the file does not exist. Throws `DATA_CORRUPT` and `DATA_VERSION`. */
function readPeers(path: string): Peers {
  const peers: Peers = { keys: new Map(), groups: new Map(), addresses: new Map() };
  if (!existsSync(path)) return peers;
  const value = readJsonFile(path, "list of peers");
  checkFormat(path, value["format"], format);
  try {
    for (const [id, key] of Object.entries(value["keys"] as Record<string, string>))
      peers.keys.set(id as AgentId, bytesOf(key));
    for (const [name, group] of Object.entries(value["groups"] as Record<string, WrittenGroup>))
      peers.groups.set(name, read(group));
    for (const [id, address] of Object.entries(value["addresses"] ?? {}))
      peers.addresses.set(id as AgentId, String(address));
    return peers;
  } catch (cause) {
    throw corrupt(path, cause);
  }
}

/**
 * A group's members in the newest configuration that one of these data folders has recorded. Undefined if none has; then the
 * group may still have its founders. Skips damaged files: the other agents can go on. Throws `DATA_VERSION`.
 */
export function membersAfterChanges(
  dataFolders: readonly string[],
  group: string,
): ReadonlySet<string> | undefined {
  const newest = newestKnown(dataFolders, group);
  return newest && new Set(newest.members.keys());
}

/** Like {@link membersAfterChanges}, without the learners. */
export function votersAfterChanges(
  dataFolders: readonly string[],
  group: string,
): ReadonlySet<string> | undefined {
  return votersOf(newestKnown(dataFolders, group));
}

function votersOf(group: KnownGroup | undefined): ReadonlySet<AgentId> | undefined {
  return group && new Set([...group.members.keys()].filter((id) => !group.learners.includes(id)));
}

/** The peers that the folder's agent would refuse with these keys. Throws `DATA_CORRUPT` and `DATA_VERSION`. */
export function refusedPeers(dataFolder: string, keys: ReadonlyMap<AgentId, Uint8Array>): readonly string[] {
  const known = new PeerKeys(dataFolder, { schedule() {}, failed() {}, revoked() {}, refused() {} });
  return [...keys.keys()].filter((id) => known.objection(id, keys.get(id)) !== undefined);
}

/** Throws `DATA_CORRUPT` and `DATA_VERSION`, as the agent's start would. */
export function checkPeersFile(dataFolder: string): void {
  readPeers(join(dataFolder, fileName));
}

/** Where the folder's agent last had a link to each peer. Empty if the file is damaged. Throws `DATA_VERSION`. */
export function lastAddresses(dataFolder: string): ReadonlyMap<AgentId, string> {
  return unlessDamaged(dataFolder)?.addresses ?? new Map();
}

function newestKnown(dataFolders: readonly string[], group: string): KnownGroup | undefined {
  const known = dataFolders.flatMap((path) => unlessDamaged(path)?.groups.get(group) ?? []);
  return known.toSorted((a, b) => b.index - a.index)[0];
}

function unlessDamaged(dataFolder: string): Peers | undefined {
  try {
    return readPeers(join(dataFolder, fileName));
  } catch (error) {
    if ((error as QuorateError).code === "DATA_CORRUPT") return undefined;
    throw error;
  }
}

/** The format in the file: founders have null instead of a key. */
interface WrittenGroup {
  readonly index: number;
  readonly members: Readonly<Record<string, string | null>>;
  readonly learners?: readonly AgentId[];
}

function written({ index, members, learners }: KnownGroup): WrittenGroup {
  const entries = [...members].map(([id, key]) => [id, key === undefined ? null : publicKeyText(key)]);
  return {
    index,
    members: Object.fromEntries(entries) as WrittenGroup["members"],
    ...(learners.length > 0 && { learners }),
  };
}

function read({ index, members, learners = [] }: WrittenGroup): KnownGroup {
  const entries = Object.entries(members).map(
    ([id, key]) => [id as AgentId, key === null ? undefined : bytesOf(key)] as const,
  );
  return { index, members: new Map(entries), learners: [...learners] };
}

const bytesOf = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, "base64url"));

function areSame(before: KnownGroup["members"], now: KnownGroup["members"]): boolean {
  const isSame = ([id, key]: readonly [AgentId, Uint8Array | undefined]): boolean =>
    before.has(id) && equalBytes(before.get(id) ?? emptyBytes, key ?? emptyBytes);
  return before.size === now.size && [...now].every(isSame);
}

/** Called when the folder's agent leaves its cluster: agents with the same names are new peers there. */
export function forgetPeers(dataFolder: string): void {
  rmSync(join(dataFolder, fileName), { force: true });
}

function anotherKey(peer: AgentId, groups: readonly string[]): QuorateError {
  const anew = `${peer} has another key than before: its data folder was made anew`;
  if (groups.length === 0) {
    return notDone(
      "DENIED",
      `${anew}. Gossip goes on, and no group with a log is known to have ${peer}.`,
      "Before it joins such a group, put the old folder back as it last was, or give it another name.",
    );
  }
  const remove = groups.every((group) => group === groupDefault)
    ? `\`quorate members remove ${peer}\``
    : `\`quorate members remove ${peer} --group NAME\` for each of its groups`;
  return notDone(
    "DENIED",
    `${anew}, and it has forgotten what it promised. Its groups, open or not, include ${groups.slice(0, 5).join(", ")}.`,
    `Put the old folder back as it last was. Where it is lost: ${remove}, then have it join again (\`quorate init --join\`, \`quorate members add\`).`,
  );
}

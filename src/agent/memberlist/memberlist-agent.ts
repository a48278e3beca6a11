/** An agent in a fleet of Go's memberlist, as in serf or alertmanager: our gossip core with their wire format. */
import { badOption, isList, isRecord, shown } from "../../core/arguments.ts";
import { notDone, QuorateError } from "../../core/errors.ts";
import { utf8Length } from "../../core/text.ts";
import { isAgentId, type Address, type AgentId } from "../../core/ids.ts";
import {
  cardOf,
  gossipProfiles,
  type Card,
  type Gossip,
  type GossipEvent,
  type GossipProfile,
  type MemberChange,
  type Status,
} from "../../gossip/index.ts";
import { checkGossip } from "../gossip/tuning.ts";
import { addressOf } from "./endpoint.ts";
import { Envelope, labelBytesMax } from "./envelope.ts";
import {
  metadataOf,
  newsBytes,
  noteBytesMax,
  noteOf,
  tagsBytesMax,
  tagsOf,
  type ProtocolVersions,
} from "./memberlist.ts";
import { isKey, Keyring } from "./seal.ts";
import type { FullState } from "./tcp-messages.ts";
import type { Note } from "../../gossip/messages.ts";
import { formatAddress, ipBytes, isEverywhere, parseAddress } from "../../platform/address.ts";
import { systemClock } from "../../platform/clock.ts";
import { GossipHost } from "../gossip/gossip-host.ts";
import { silentLogger, withoutErrors, type Logger } from "../../platform/logger.ts";
import { LoopScheduler } from "../../platform/scheduler.ts";
import { MemberlistWire, type MemberlistCounts } from "./memberlist-wire.ts";

export interface MemberlistOptions {
  /** Unique in the fleet, and valid as an agent id. */
  readonly name: string;
  /** Host and port for UDP and TCP. Port 0: any free one. */
  readonly listen: string;
  /** Where peers reach this agent, if not where it listens. */
  readonly advertise?: string | undefined;
  /** Addresses of some members. They are asked until one answers. */
  readonly join?: readonly string[] | undefined;
  /** The fleet's keys, of 16, 24 or 32 bytes. The first encrypts, all decrypt. Default: no encryption. */
  readonly keys?: readonly Uint8Array[] | undefined;
  /** The fleet's label, if it has one. */
  readonly label?: string | undefined;
  /** Timeouts, as in memberlist. Default: `lan`. */
  readonly profile?: GossipProfile | undefined;
  readonly logger?: Logger | undefined;
  /** Simulates packet loss in tests: whether the next datagram, in or out, is lost. */
  readonly isLost?: (() => boolean) | undefined;
}

/** Does nothing, and announces the versions of alertmanager. */
const noProgram: MemberlistProgram = {
  versions: [1, 5, 2, 0, 0, 0],
  tags: new Uint8Array(0),
  heard: () => {},
  membersChanged: () => {},
  state: () => new Uint8Array(0),
  merge: () => {},
};

/** The program that uses memberlist, with messages and state of its own. */
export interface MemberlistProgram {
  readonly versions: ProtocolVersions;
  /** This agent's metadata, at most `tagsBytesMax` bytes. */
  readonly tags: Uint8Array;
  /** Receives a message from another agent's program. Throws `MalformedError`. */
  readonly heard: (message: Uint8Array) => void;
  readonly membersChanged: (changes: readonly MemberChange[]) => void;
  /** The program's state for push/pull exchanges. */
  readonly state: () => Uint8Array;
  readonly merge: (state: Uint8Array) => void;
}

export interface MemberlistMember {
  readonly name: AgentId;
  readonly address: string;
  readonly status: Status;
  /** The member's metadata, in its program's format. */
  readonly tags: Uint8Array;
}

/** How long leaving may take: once for queued messages, and once for the announcement. */
const leaveMsMax = 2000;

export class MemberlistAgent {
  /** Where peers reach this agent. */
  readonly address: string;
  /** Undefined if the fleet does not encrypt. */
  readonly keyring: Keyring | undefined;
  readonly #program: MemberlistProgram;
  readonly #wire: MemberlistWire;
  readonly #host: GossipHost;
  readonly #scheduler: LoopScheduler;
  readonly #logger: Logger;

  private constructor(parts: {
    wire: MemberlistWire;
    host: GossipHost;
    scheduler: LoopScheduler;
    keyring: Keyring | undefined;
    program: MemberlistProgram;
    logger: Logger;
  }) {
    this.address = parts.host.core.membership.card.address;
    this.keyring = parts.keyring;
    this.#program = parts.program;
    this.#wire = parts.wire;
    this.#host = parts.host;
    this.#scheduler = parts.scheduler;
    this.#logger = parts.logger;
  }

  /** Resolves once the agent listens; see also {@link joined}. Throws `BAD_OPTION`, `TOO_LARGE` and `ADDRESS_IN_USE`. */
  static async start(
    options: MemberlistOptions,
    program: MemberlistProgram = noProgram,
  ): Promise<MemberlistAgent> {
    const { self, keys, label, at, advertised, seeds } = readSettings(options);
    const metadata = checkedMetadata(program.versions, program.tags);
    const keyring = keys.length > 0 ? new Keyring(keys) : undefined;
    const scheduler = new LoopScheduler();
    const logger = withoutErrors(options.logger ?? silentLogger);
    const wire = new MemberlistWire({
      envelope: new Envelope(label, keyring),
      isLost: options.isLost,
      received: (from, message) => host.receive(from, message),
      state: () => stateOf(host, program),
      programState: ({ programState }) => program.merge(programState),
      self: () => host.core.membership.card,
      cardOf: (member) => {
        const state = host.core.membership.roster.get(member);
        return state && cardOf(state);
      },
    });
    const listening = await wire.listen(at);
    const host: GossipHost = new GossipHost({
      self,
      address: ownAddress((advertised ?? listening).host, advertised?.port || listening.port),
      // memberlist has only the incarnation. After a restart, peers tell the agent which one it has to exceed.
      generation: 0,
      metadata,
      timings: gossipProfiles[options.profile ?? "lan"],
      seeds,
      bytesOf: newsBytes,
      clock: systemClock,
      scheduler,
      wire,
      onEvent: (event) => agent.#handleEvent(event),
    });
    const agent = new MemberlistAgent({ wire, host, scheduler, keyring, program, logger });
    // memberlist starts with incarnation 1, and ignores 0. This raises ours to 1.
    agent.describe(program.tags);
    return agent;
  }

  get counts(): MemberlistCounts {
    return this.#wire.counts;
  }

  /** All known members, this agent included. */
  get members(): readonly MemberlistMember[] {
    const { membership } = this.#host.core;
    const self = memberOf(membership.card, membership.isLeaving ? "left" : "alive");
    return [self, ...membership.roster.all().map((state) => memberOf(cardOf(state), state.kind))];
  }

  /**
   * Resolves once the agent knows another member, and all seeds have answered or had their time: the first to answer may be as new as
   * this agent. Throws `CANNOT_CONNECT` if it knows no member after the timeout, but keeps trying.
   */
  async joined(timeoutMs = 10_000): Promise<void> {
    const { core } = this.#host;
    const knowsOthers = (): boolean => core.membership.thereCount > 1;
    await this.#host.until(() => knowsOthers() && !core.isJoining(systemClock.monotonic()), timeoutMs);
    if (knowsOthers()) return;
    throw new QuorateError("CANNOT_CONNECT", "No member of the fleet has answered.", {
      outcome: "unknown",
      hint: "Check the addresses, and that the fleet has the same label and keys. Only members named with letters, digits, dots, - and _ count. The agent keeps trying.",
    });
  }

  /** Spreads a message to all members. Ignored if it is longer than `noteBytesMax`. */
  tell(note: Note): void {
    if (note.bytes.length > noteBytesMax) return;
    this.#host.act((core, now, out) => core.note(note, now, out));
  }

  /** Sends a datagram to a known member only: otherwise a stranger could aim this agent at others. */
  send(to: Address, bytes: Uint8Array): void {
    if (!this.#host.core.membership.roster.all().some((state) => cardOf(state).address === to)) return;
    if (bytes.length < this.#wire.bodyBytesMax)
      this.#wire.send(to, { kind: "news", news: [noteOf(bytes)] }, "datagram");
    else
      this.#logger.error(`a message to ${to} is dropped: ${bytes.length} bytes are too long for a datagram`);
  }

  /** Replaces this agent's metadata, of at most `tagsBytesMax` bytes. Throws `TOO_LARGE`. */
  describe(tags: Uint8Array): void {
    const metadata = checkedMetadata(this.#program.versions, tags);
    this.#host.act((core, now, out) => core.describe(metadata, now, out));
  }

  /** Waits until queued messages are sent, announces that the agent leaves, and stops it. */
  async leave(): Promise<void> {
    const isToldAll = (core: Gossip): boolean =>
      core.membership.thereCount === 1 || core.convergence(systemClock.monotonic()).rumours === 0;
    await this.#host.until(isToldAll, leaveMsMax);
    this.#host.act((core, now, out) => core.leave(now, out));
    await this.#host.until(({ hasLeft }) => hasLeft, leaveMsMax);
    this.close();
  }

  /** Stops without an announcement, so peers have to detect it. Idempotent. */
  close(): void {
    this.#host.close();
    this.#wire.close();
    this.#scheduler.close();
  }

  /** Another member uses this agent's name, so peers can't tell the two apart. `where`: its address, if known. */
  nameTaken(where = ""): void {
    const { member } = this.#host.core.membership.card;
    this.#logger.error(
      `another member has the name of this one, ${member}${where}: stop one of them, or give it another name`,
    );
  }

  #handleEvent(event: GossipEvent): void {
    if (event.kind === "members") this.#program.membersChanged(event.changes);
    if (event.kind === "nameTaken") this.nameTaken(`, at ${event.address}`);
    if (event.kind === "note") this.#wire.ignoreMalformed(() => this.#program.heard(event.note.bytes));
  }
}

/** Checks all options before a port is taken. */
function readSettings(options: MemberlistOptions) {
  requireOptions(options);
  const { name, listen, advertise, profile, label = "", keys = [], join = [] } = options;
  checkGossip({ profile: profile ?? undefined });
  if (!isAgentId(name)) {
    throw badOption(`No agent can be called ${shown(name)}.`, "Use 1 to 64 letters, digits, dots, - and _.");
  }
  if (typeof label !== "string" || utf8Length(label) > labelBytesMax) {
    throw badOption(
      `The fleet's label is ${shown(label)}.`,
      `Give a text of at most ${labelBytesMax} bytes.`,
    );
  }
  for (const [option, list] of Object.entries({ keys, join })) {
    if (!isList(list)) throw badOption(`${option} is not a list.`, "Give an array, also for a single one.");
  }
  if (!keys.every((key) => key instanceof Uint8Array && isKey(key))) {
    throw badOption(
      "A key is not bytes of a length that AES has.",
      "Give 16, 24 or 32 bytes; serf has them in base 64.",
    );
  }
  const at = parseAddress(listen);
  const advertised = advertise === undefined ? undefined : parseAddress(advertise);
  if (
    isEverywhere(advertised ?? at) ||
    (advertised !== undefined && ipBytes(advertised.host) === undefined)
  ) {
    throw badOption(
      "Peers can't reach this agent at that address.",
      "Give an IP address and port that they can reach as `advertise`.",
    );
  }
  const seeds = join.map((seed) => formatAddress(parseAddress(seed)) as Address);
  return { self: name, keys, label, at, advertised, seeds };
}

function checkedMetadata(versions: ProtocolVersions, tags: Uint8Array): Uint8Array {
  if (tags.length > tagsBytesMax) throw tooLarge("A member's set of tags", tagsBytesMax);
  return metadataOf(versions, tags);
}

export function tooLarge(what: string, bytesMax: number): QuorateError {
  return notDone(
    "TOO_LARGE",
    `${what} takes more than ${bytesMax} bytes.`,
    "Send less, or a reference to the data.",
  );
}

/** Our address in the spelling that peers send back. Otherwise we would take our own card for a rival with our name. */
function ownAddress(host: string, port: number): Address {
  const bytes = ipBytes(host);
  return bytes === undefined ? (formatAddress({ host, port }) as Address) : addressOf({ host: bytes, port });
}

function stateOf({ core }: GossipHost, program: MemberlistProgram): Omit<FullState, "kind"> {
  const { membership } = core;
  const known = membership.share(systemClock.monotonic());
  return {
    exchange: { kind: "exchange", from: membership.card, wantsAnswer: true, ...known },
    isJoining: membership.thereCount === 1,
    programState: program.state(),
  };
}

function memberOf(card: Card, status: Status): MemberlistMember {
  return { name: card.member, address: card.address, status, tags: tagsOf(card) };
}

/** Throws `BAD_OPTION`. */
export function requireOptions(options: unknown): void {
  if (!isRecord(options))
    throw badOption(`The options are ${shown(options)}.`, "Give an object with `name` and `listen`.");
}

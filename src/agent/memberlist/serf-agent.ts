/** An agent in a fleet of serf agents, with tags, user events and queries. */
import { badOption, isList, readEntries, shown } from "../../core/arguments.ts";
import { decodeText, encodeText } from "../../core/text.ts";
import type { Address, AgentId } from "../../core/ids.ts";
import type { MemberChange, Status } from "../../gossip/index.ts";
import type { Note } from "../../gossip/messages.ts";
import { noteBytesMax } from "./memberlist.ts";
import { SerfBroadcasts } from "./serf-broadcasts.ts";
import {
  decodeTags,
  encodeKeyAnswer,
  encodeMember,
  encodeTags,
  readKeyRequest,
  serfVersions,
  type Answer,
  type Query,
  type Tags,
  type UserEvent,
} from "./serf.ts";
import { describeError, silentLogger, withoutErrors } from "../../platform/logger.ts";
import { Timer } from "../../platform/timer.ts";
import { MemberlistAgent, requireOptions, tooLarge, type MemberlistOptions } from "./memberlist-agent.ts";
import type { MemberlistCounts } from "./memberlist-wire.ts";

export type SerfReply = Uint8Array | string | undefined;

export interface SerfOptions extends MemberlistOptions {
  readonly tags?: Tags | undefined;
  /** Members have joined, left or changed. {@link SerfAgent.members} has their current state. */
  readonly onMembers?: ((names: readonly string[]) => void) | undefined;
  readonly onEvent?: ((name: string, payload: Uint8Array) => void) | undefined;
  /** Returns this agent's answer to a query; undefined for none. */
  readonly onQuery?: ((name: string, payload: Uint8Array) => SerfReply | Promise<SerfReply>) | undefined;
}

export interface SerfMember {
  readonly name: string;
  readonly address: string;
  readonly status: Status;
  readonly tags: Tags;
}

export interface SerfAnswer {
  readonly from: string;
  readonly payload: Uint8Array;
}

export interface AskOptions {
  /** How long to wait for answers. Default as in serf: 3.2 seconds, and more with more than nine members. */
  readonly timeoutMs?: number | undefined;
  /** Ask only these members, and return as soon as all of them have answered. Default: all. */
  readonly names?: readonly string[] | undefined;
  /** Ask only members whose tags match these regular expressions. */
  readonly tags?: Tags | undefined;
}

/** Prefix of serf's internal queries. */
const ownPrefix = "_serf_";
const keyQueries = {
  "_serf_install-key": "install",
  "_serf_use-key": "use",
  "_serf_remove-key": "remove",
} as const;
const conflictQuery = "_serf_conflict";
const askMs = 3200;
const uint32Range = 0x1_0000_0000;

export class SerfAgent {
  readonly #options: SerfOptions;
  readonly #broadcasts: SerfBroadcasts;
  readonly #agent: MemberlistAgent;
  /** By time and id. */
  readonly #openQueries = new Map<string, { hear(answer: Answer): void; end(): void }>();
  #isClosed = false;

  private constructor(options: SerfOptions, broadcasts: SerfBroadcasts, agent: MemberlistAgent) {
    this.#options = options;
    this.#broadcasts = broadcasts;
    this.#agent = agent;
  }

  /** Resolves once the agent listens. Throws `BAD_OPTION` and `ADDRESS_IN_USE`. */
  static async start(options: SerfOptions): Promise<SerfAgent> {
    requireOptions(options);
    const tags = checkTags(options.tags);
    const broadcasts = new SerfBroadcasts(options.name as AgentId, tags);
    const agent = await MemberlistAgent.start(options, {
      versions: serfVersions,
      tags: encodeTags(tags),
      heard: (message) => serf.#receive(message),
      membersChanged: (changes) => serf.#handleMembers(changes),
      state: () => broadcasts.state(),
      merge: (state) => serf.#merge(state),
    });
    const serf = new SerfAgent(options, broadcasts, agent);
    agent.tell(broadcasts.announce("join"));
    return serf;
  }

  get address(): string {
    return this.#agent.address;
  }

  get counts(): MemberlistCounts {
    return this.#agent.counts;
  }

  /** All known members, this agent included. */
  get members(): readonly SerfMember[] {
    return this.#agent.members.map(({ name, address, status, tags }) => {
      const hasLeft = status === "dead" && this.#broadcasts.hasLeft(name);
      return { name, address, status: hasLeft ? "left" : status, tags: decodeTags(tags) };
    });
  }

  /** Resolves once the agent knows another member, and all seeds have answered or had their time. Throws `CANNOT_CONNECT` after the timeout, but keeps trying. */
  async joined(timeoutMs?: number): Promise<void> {
    return this.#agent.joined(timeoutMs);
  }

  /** Sends a user event to all members. Throws `TOO_LARGE`. */
  event(name: string, payload: Uint8Array | string = ""): void {
    this.#tell(this.#broadcasts.event(checkName(name), bytesOf(payload)));
  }

  /** Sends a query to all other members, and returns the answers that arrive in time. Throws `TOO_LARGE`. */
  async ask(
    name: string,
    payload: Uint8Array | string = "",
    options: AskOptions = {},
  ): Promise<readonly SerfAnswer[]> {
    const { names } = options;
    if (names !== undefined && !isList(names))
      throw badOption("names is not a list.", 'Give one like ["web-1"].');
    const tags = checkTags(options.tags);
    const memberCount = this.#agent.members.length;
    const timeoutMs = options.timeoutMs ?? askMs * Math.ceil(Math.log10(memberCount + 1));
    if (!(timeoutMs >= 0))
      throw badOption(`timeoutMs can't be ${shown(timeoutMs)}.`, "Give a number of milliseconds, like 3000.");
    const { query, note } = this.#broadcasts.query({
      id: Math.floor(Math.random() * uint32Range),
      asker: this.address as Address,
      filters: [
        ...(names === undefined ? [] : [{ by: "name" as const, names: names.map(checkName) }]),
        ...Object.entries(tags).map(([tag, expression]) => ({ by: "tag" as const, tag, expression })),
      ],
      wantsReceipt: false,
      timeoutMs,
      name: checkName(name),
      payload: bytesOf(payload),
    });
    this.#tell(note);
    const answers = new Map<string, SerfAnswer>();
    const hasAll = (): boolean =>
      names?.every((asked) => answers.has(asked) || asked === this.#options.name) === true;
    if (this.#isClosed || hasAll()) return [];
    const key = keyOf(query);
    await new Promise<void>((resolve) => {
      const timer = new Timer(timeoutMs, resolve).ref();
      const end = (): void => {
        timer.clear();
        resolve();
      };
      const hear = ({ from, payload: answer }: Answer): void => {
        answers.set(from, { from, payload: answer });
        if (hasAll()) end();
      };
      this.#openQueries.set(key, { hear, end });
    });
    this.#openQueries.delete(key);
    return [...answers.values()];
  }

  /** Replaces this agent's tags. Throws `TOO_LARGE`. */
  describe(tags: Tags): void {
    const texts = checkTags(tags);
    this.#agent.describe(encodeTags(texts));
    this.#broadcasts.tags = texts;
  }

  /** Announces that this agent leaves, and stops it. */
  async leave(): Promise<void> {
    this.#agent.tell(this.#broadcasts.announce("leave"));
    await this.#agent.leave();
    this.close();
  }

  /** Stops without an announcement, so peers take the agent for failed. Open queries return the answers so far. Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.#agent.close();
    for (const query of this.#openQueries.values()) query.end();
  }

  #tell(note: Note | undefined): void {
    if (note === undefined || note.bytes.length > noteBytesMax)
      throw tooLarge("What all members are to hear", noteBytesMax);
    this.#agent.tell(note);
  }

  #receive(bytes: Uint8Array): void {
    const { forward, message } = this.#broadcasts.hear(bytes);
    if (forward !== undefined) this.#agent.tell(forward);
    if (message?.kind === "leave") this.#handleLeave(message.member);
    if (message?.kind === "event") this.#handleUserEvent(message);
    if (message?.kind === "query") this.#handleQuery(message);
    if (message?.kind === "answer" && !message.isReceipt)
      this.#openQueries.get(keyOf(message))?.hear(message);
  }

  #merge(state: Uint8Array): void {
    for (const event of this.#broadcasts.merge(state)) this.#handleUserEvent(event);
    const join = this.#broadcasts.refute(state);
    if (join !== undefined) this.#agent.tell(join);
  }

  #handleMembers(changes: readonly MemberChange[]): void {
    for (const { change, card } of changes) if (change === "joined") this.#broadcasts.joined(card.member);
    this.#reportMembers(changes.map(({ card }) => card.member));
  }

  /** `serf force-leave` turns a dead member into one that has left. For memberlist, nothing changes. */
  #handleLeave(member: AgentId): void {
    if (this.#agent.members.some(({ name, status }) => name === member && status === "dead"))
      this.#reportMembers([member]);
  }

  #reportMembers(names: readonly string[]): void {
    void this.#callUser("a change of members", () => this.#options.onMembers?.(names));
  }

  #handleUserEvent({ name, payload }: UserEvent): void {
    void this.#callUser(`the event ${name}`, () => this.#options.onEvent?.(name, payload));
  }

  #handleQuery(query: Query): void {
    const { name, payload } = query;
    const answer = (reply: SerfReply): void => {
      if (reply !== undefined) this.#agent.send(query.asker, this.#broadcasts.answer(query, bytesOf(reply)));
    };
    if (query.wantsReceipt) this.#agent.send(query.asker, this.#broadcasts.receipt(query));
    if (name === conflictQuery) answer(this.#answerConflict(decodeText(payload)));
    else if (name.startsWith(ownPrefix)) answer(this.#changeKeys(query));
    else
      void this.#callUser(`the query ${name}`, async () =>
        answer(await this.#options.onQuery?.(name, payload)),
      );
  }

  /** Logs an error of the user's function, which must not stop the agent. */
  async #callUser(about: string, action: () => unknown): Promise<void> {
    try {
      await action();
    } catch (error) {
      const logger = withoutErrors(this.#options.logger ?? silentLogger);
      logger.error(`serf: ${about} was not handled: ${describeError(error)}`);
    }
  }

  /** Two members use that name. Each asks where others know it, and serf stops the one that loses the vote. */
  #answerConflict(name: string): Uint8Array | undefined {
    if (name === this.#options.name) {
      this.#agent.nameTaken();
      return undefined;
    }
    const member = this.#agent.members.find((one) => one.name === name);
    return member && encodeMember(member.name, member.address as Address);
  }

  /** An operator changes the keys of the whole fleet, or lists them. */
  #changeKeys({ name, payload }: Query): Uint8Array | undefined {
    const { keyring } = this.#agent;
    const change = keyQueries[name as keyof typeof keyQueries];
    if (change === undefined && name !== "_serf_list-keys") return undefined;
    if (keyring === undefined) return encodeKeyAnswer("this agent does not encrypt");
    const isDone = change === undefined || keyring[change](readKeyRequest(payload));
    const keys = change === undefined ? keyring.keys.map((key) => Buffer.from(key).toString("base64")) : [];
    return encodeKeyAnswer(isDone ? "" : `this agent can't ${change} that key`, keys);
  }
}

function keyOf({ time, id }: { readonly time: number; readonly id: number }): string {
  return `${time} ${id}`;
}

function bytesOf(payload: Uint8Array | string): Uint8Array {
  if (typeof payload === "string") return encodeText(payload);
  if (payload instanceof Uint8Array) return payload;
  throw badOption(
    `A payload is a text or bytes, not ${shown(payload)}.`,
    "Use JSON.stringify for other values.",
  );
}

/** Members can't read a message or a state that has another type in place of a text. */
function checkName(name: unknown): string {
  if (typeof name === "string") return name;
  if (name instanceof Uint8Array) return Buffer.from(name).toString();
  throw badOption(`A name is a text, not ${shown(name)}.`, 'Give one like "deploy".');
}

/** A copy with texts. Members drop all tags, or a whole query, if one is not a text, such as `port: 8080` from JavaScript. */
function checkTags(tags: unknown): Tags {
  const texts = readEntries("The tags", tags || {}, '{ role: "web" }').map(([name, value = ""]) => {
    if (typeof value === "string" || typeof value === "number" || typeof value === "boolean")
      return [name, String(value)] as const;
    if (value instanceof Uint8Array) return [name, Buffer.from(value).toString()] as const;
    throw badOption(`The tag ${shown(name)} is ${shown(value)}.`, "Give a text.");
  });
  return Object.fromEntries(texts);
}

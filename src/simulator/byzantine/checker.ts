/** Checks what the correct members of a PBFT group apply, execute and read. */
import { assert } from "../../core/assert.ts";
import { decodeText } from "../../core/text.ts";
import { equalBytes } from "../../core/bytes.ts";
import { entryKind, entryLength, entryPayload } from "../../core/entry.ts";
import type { AgentId, LogIndex, Ticket } from "../../core/ids.ts";
import type { Request } from "../../pbft/messages.ts";
import { Violation } from "../violation.ts";
import type { ClockWatch } from "./clock-watch.ts";
import type { Member } from "./member.ts";

interface OpenCommand {
  readonly name: string;
  readonly member: Member;
  /** A member that restarts forgets its requests. */
  readonly life: number;
}

export class Checker {
  readonly #liars: Pick<ReadonlySet<AgentId>, "has">;
  readonly #clock: ClockWatch;
  /** The log of the correct members. */
  readonly #log: Uint8Array[] = [];
  /** When each command was proposed, in real time. */
  readonly #proposed = new Map<string, number>();
  /** Commands that liars have signed as their own requests. */
  readonly #ofLiars = new Set<string>();
  readonly #appliedAt = new Map<string, number>();
  #openCommands: OpenCommand[] = [];
  /** Length of the log when each open read began. */
  readonly #reads = new Map<string, number>();
  readonly #readable = new Set<string>();
  readonly #refused = new Set<string>();

  constructor(liars: Pick<ReadonlySet<AgentId>, "has">, clock: ClockWatch) {
    this.#liars = liars;
    this.#clock = clock;
  }

  /** Number of entries that a correct member has applied. */
  get length(): number {
    return this.#log.length;
  }

  // ── requests and reads ──

  proposed(name: string, at: number): void {
    this.#proposed.set(name, at);
  }

  /** The member has accepted the command, so the group must execute it. */
  accepted(name: string, member: Member): void {
    this.#openCommands.push({ name, member, life: member.life });
  }

  /** Liars may request any command, and repeat it. */
  askedByLiar({ commands }: Request): void {
    for (let offset = 0; offset < commands.length; offset += entryLength(commands, offset)) {
      this.#ofLiars.add(decodeText(entryPayload(commands, offset)));
    }
  }

  /** Commands of correct members that are not executed yet. */
  openCommands(): readonly string[] {
    this.#openCommands = this.#openCommands.filter(
      ({ name, member, life }) =>
        !this.#appliedAt.has(name) && member.life === life && !this.#liars.has(member.id),
    );
    return this.#openCommands.map(({ name, member }) => `${name} of ${member.id}`);
  }

  asked(member: Member, ticket: Ticket): void {
    this.#reads.set(readName(member, ticket), this.length);
    // The core may have answered in the same step that gave us the ticket.
    if (this.isReadable(member, ticket)) this.readable(member, ticket);
  }

  readable(member: Member, ticket: Ticket): void {
    const name = readName(member, ticket);
    const length = this.#reads.get(name);
    assert(!this.#refused.has(name), "a refused read is not answered later");
    this.#readable.add(name);
    if (length === undefined || this.#liars.has(member.id) || member.applied >= length) return;
    throw new Violation(
      "linearizable",
      `${member.id} reads at ${member.applied}, but the log had ${length} entries before the read`,
    );
  }

  isReadable(member: Member, ticket: Ticket): boolean {
    return this.#readable.has(readName(member, ticket));
  }

  refused(member: Member, ticket: Ticket): void {
    this.#refused.add(readName(member, ticket));
  }

  isRefused(member: Member, ticket: Ticket): boolean {
    return this.#refused.has(readName(member, ticket));
  }

  // ── applied entries ──

  applied({ id }: Member, index: LogIndex, entry: Uint8Array): void {
    if (this.#liars.has(id)) return;
    const known = this.#log[index - 1];
    if (known !== undefined) {
      if (equalBytes(known, entry)) return;
      throw new Violation("stateMachineSafety", `${id} has another entry at ${index} than another member`);
    }
    if (index !== this.length + 1) throw new Violation("stateMachineSafety", `${id} skips to ${index}`);
    this.#log.push(entry);
    const name = entryKind(entry, 0) === "command" ? decodeText(entryPayload(entry, 0)) : undefined;
    this.#clock.applied(index, entry, name === undefined ? undefined : this.#proposed.get(name));
    if (name !== undefined) this.#checkCommand(index, name);
  }

  #checkCommand(index: number, name: string): void {
    const isOfLiar = this.#ofLiars.has(name);
    if (!isOfLiar && !this.#proposed.has(name))
      throw new Violation("validity", `no client proposed "${name}", which is at ${index}`);
    const before = this.#appliedAt.get(name);
    if (before !== undefined && !isOfLiar)
      throw new Violation("exactlyOnce", `"${name}" is at ${before} and at ${index}`);
    this.#appliedAt.set(name, index);
  }
}

function readName({ id, life }: Member, ticket: Ticket): string {
  return `${id} ${life} ${ticket}`;
}

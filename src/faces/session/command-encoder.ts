import { ByteWriter, emptyBytes } from "../../core/bytes.ts";
import { entryHeaderBytes, writeCommandHeader } from "../../core/entry.ts";
import { encodeText } from "../../core/text.ts";
import { encodeCommandEnvelope } from "../../state/index.ts";
import type { Command } from "./pending-command.ts";

/**
 * Commands are written into shared buffers of this size: a buffer for each costs several times as much. All clients share them, too,
 * since applications may open a group for each request.
 */
const writer = new ByteWriter(64 * 1024);

type Encodable<Content> = Pick<Command<unknown, Content>, "machine" | "write">;

const filler: Encodable<undefined> = { machine: "", write: () => {} };

/**
 * Encodes one client's commands, except for the header, which is written when the command gets its place in a session.
 * The part in front of the request id is encoded once per state machine.
 */
export class CommandEncoder {
  readonly #proposer: string;
  readonly #prefixes = new Map<string, Uint8Array>();

  constructor(proposer: string) {
    this.#proposer = proposer;
  }

  /**
   * Returns an entry whose header is zero. Throws what `write` throws, and `BAD_NAME` or `TOO_LARGE` for a name that
   * can't be used.
   */
  encode<Content>(command: Encodable<Content>, content: Content, requestId: string): Uint8Array {
    const prefix = this.#prefix(command.machine);
    const id = requestId === "" ? emptyBytes : encodeText(requestId);
    // An earlier `write` may have thrown halfway.
    writer.drop();
    writer.zeros(entryHeaderBytes).raw(prefix).uint8(id.length).raw(id);
    command.write(writer, content);
    return writer.cut();
  }

  /**
   * A command that fills a sequence number and changes nothing: the group's own state machine rejects an empty list of
   * values.
   */
  filler(): Uint8Array {
    return this.encode(filler, undefined, "");
  }

  /** A filler with its header, under a sequence that the session never reaches. */
  probe(session: number, sequence: number): Uint8Array {
    const entry = this.filler();
    writeCommandHeader(entry, { kind: "command", session, sequence, unsettled: 1 });
    return entry;
  }

  #prefix(machine: string): Uint8Array {
    const known = this.#prefixes.get(machine);
    if (known !== undefined) return known;
    const envelope = { proposer: this.#proposer, machine, requestId: "", command: emptyBytes };
    // Without the last byte, the length of the request id.
    const prefix = encodeCommandEnvelope(envelope).subarray(0, -1);
    this.#prefixes.set(machine, prefix);
    return prefix;
  }
}

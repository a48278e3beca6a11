/**
 * Envelopes around the bytes of a machine's commands and questions.
 *
 * ```
 * command   [u8 length][proposer] [u8 length][machine] [u8 length][request id, may be empty] [command bytes]
 * question  [u8 length][machine] [question bytes]          (also for the filter of a watch)
 * ```
 * Names are UTF-8. The machine "" belongs to the group itself: plain decided values, and the results of request ids.
 */
import {
  ByteWriter,
  decodeText,
  encodeText,
  isWellFormed,
  limits,
  MalformedError,
  QuorateError,
} from "../core/index.ts";

const nameBytesMax = 255;

export interface CommandEnvelope {
  readonly proposer: string;
  readonly machine: string;
  /** Empty if there is none. A repeated id gets the first answer again. */
  readonly requestId: string;
  readonly command: Uint8Array;
}

/** Encodes the payload of a `command` entry. Throws `BAD_NAME` or `TOO_LARGE` if a name is not text or too long. */
export function encodeCommandEnvelope(envelope: CommandEnvelope): Uint8Array {
  const writer = new ByteWriter();
  writeName(writer, "proposer", envelope.proposer, nameBytesMax);
  writeName(writer, "machine", envelope.machine, nameBytesMax);
  writeName(writer, "request id", envelope.requestId, limits.requestIdBytesMax);
  return writer.raw(envelope.command).finish();
}

/**
 * Decodes a whole envelope; the hot path uses {@link EnvelopeCursor}. Throws {@link MalformedError}. The command is a
 * view.
 */
export function decodeCommandEnvelope(payload: Uint8Array): CommandEnvelope {
  const cursor = new EnvelopeCursor();
  if (!cursor.read(payload, 0, payload.length)) throw new MalformedError("a command has no whole envelope");
  return {
    proposer: decodeText(payload, cursor.proposer, cursor.proposerEnd),
    machine: decodeText(payload, cursor.machine, cursor.machineEnd),
    requestId: decodeText(payload, cursor.requestId, cursor.requestIdEnd),
    command: payload.subarray(cursor.command),
  };
}

/** Encodes a question, or a watch's filter, for the named machine. */
export function encodeQuestion(machine: string, question: Uint8Array): Uint8Array {
  const writer = new ByteWriter();
  writeName(writer, "machine", machine, nameBytesMax);
  return writer.raw(question).finish();
}

/** Throws {@link MalformedError}. The question is a view. */
export function decodeQuestion(bytes: Uint8Array): { machine: string; question: Uint8Array } {
  const start = questionStart(bytes);
  return { machine: decodeText(bytes, 1, start), question: bytes.subarray(start) };
}

/** Offset of the machine's question. The machine's name is before it, from byte 1 on. Throws {@link MalformedError}. */
export function questionStart(bytes: Uint8Array): number {
  const length = bytes[0];
  if (length === undefined || 1 + length > bytes.length) {
    throw new MalformedError("a question has no whole envelope");
  }
  return 1 + length;
}

/**
 * Offsets of the parts of an envelope. Reused for every command, so that the hot path allocates nothing for parts that
 * it does not need.
 */
export class EnvelopeCursor {
  proposer = 0;
  proposerEnd = 0;
  machine = 0;
  machineEnd = 0;
  requestId = 0;
  requestIdEnd = 0;
  command = 0;

  /** Returns false if the envelope is incomplete, or the request id is too long. */
  read(bytes: Uint8Array, from: number, to: number): boolean {
    if (from >= to) return false;
    this.proposer = from + 1;
    this.proposerEnd = this.proposer + bytes[from]!;
    if (this.proposerEnd >= to) return false;
    this.machine = this.proposerEnd + 1;
    this.machineEnd = this.machine + bytes[this.proposerEnd]!;
    if (this.machineEnd >= to) return false;
    this.requestId = this.machineEnd + 1;
    this.requestIdEnd = this.requestId + bytes[this.machineEnd]!;
    this.command = this.requestIdEnd;
    return this.requestIdEnd <= to && this.requestIdEnd - this.requestId <= limits.requestIdBytesMax;
  }
}

function writeName(writer: ByteWriter, what: string, name: string, bytesMax: number): void {
  if (!isWellFormed(name)) {
    throw new QuorateError("BAD_NAME", `The ${what} ${JSON.stringify(name)} is not well-formed text.`, {
      outcome: "notDone",
      hint: "Leave out half surrogate pairs.",
    });
  }
  const bytes = encodeText(name);
  if (bytes.length > bytesMax) {
    throw new QuorateError("TOO_LARGE", `The ${what} takes ${bytes.length} bytes; the most is ${bytesMax}.`, {
      outcome: "notDone",
      hint: `Choose a ${what} of at most ${bytesMax} bytes in UTF-8.`,
    });
  }
  writer.uint8(bytes.length).raw(bytes);
}

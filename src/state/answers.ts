/**
 * The answer to an entry, as bytes that are the same on every agent: `[u8 status][u53 index][bytes]`. `index` is the
 * entry at which the command took effect; for a repeated command, that of the first time.
 */
import {
  ByteWriter,
  decodeText,
  emptyBytes,
  encodeText,
  MalformedError,
  partOf,
  readUint53,
  unreachable,
  limits,
} from "../core/index.ts";
import { bytes as bytesLayout, checked, type Layout } from "../log/layout.ts";

/** Disk and wire format: never change a number. */
export const answerStatuses = {
  /** The command took effect; the bytes are the machine's answer. */
  answered: 0,
  /** No such session is open. It was never opened, or closed, or dropped as the least recently used. */
  sessionExpired: 1,
  /** An earlier command of the session is missing: the client must send them again in order. */
  outOfOrder: 2,
  /** The machine rejected the command, or it was malformed. The state is unchanged. */
  rejected: 3,
  unknownMachine: 4,
  /** The command took effect earlier, but its answer is no longer kept. */
  forgotten: 5,
} as const;

export type AnswerStatus = keyof typeof answerStatuses;

export type Answer =
  | { readonly kind: "answered"; readonly index: number; readonly bytes: Uint8Array }
  | { readonly kind: "sessionExpired"; readonly index: number }
  | {
      readonly kind: "outOfOrder";
      readonly index: number;
      /** The sequence that the session expects next. */ readonly expected: number;
    }
  | { readonly kind: "rejected"; readonly index: number; readonly message: string }
  | { readonly kind: "unknownMachine"; readonly index: number }
  | { readonly kind: "forgotten"; readonly index: number };

export const answerHeadBytes = 9;
const statusNames = Object.keys(answerStatuses) as readonly AnswerStatus[];

/** Writes answers into shared arrays of about `sharedBytes`. */
export class AnswerWriter {
  readonly #sharedBytes: number;
  #writer: ByteWriter;

  constructor(sharedBytes: number) {
    this.#sharedBytes = sharedBytes;
    this.#writer = new ByteWriter(sharedBytes);
  }

  /** Starts an answer with its head, and returns the writer for the body. */
  begin(status: AnswerStatus, index: number): ByteWriter {
    this.#writer.drop();
    // Shrink again after a large answer.
    if (this.#writer.capacity > 4 * this.#sharedBytes) this.#writer = new ByteWriter(this.#sharedBytes);
    return this.#writer.uint8(answerStatuses[status]).uint53(index);
  }
}

export function encodeAnswer(status: AnswerStatus, index: number, body: Uint8Array = emptyBytes): Uint8Array {
  return new ByteWriter().uint8(answerStatuses[status]).uint53(index).raw(body).finish();
}

/** An answer whose body is a number: a new session, or the expected sequence. */
export function encodeNumberAnswer(status: AnswerStatus, index: number, number: number): Uint8Array {
  return encodeAnswer(status, index, new ByteWriter().uint53(number).finish());
}

/** Throws {@link MalformedError} if the bytes are not an answer. The machine's answer in it is a `partOf` the bytes. */
export function decodeAnswer(bytes: Uint8Array): Answer {
  if (bytes.length < answerHeadBytes) throw new MalformedError("an answer ends in its head");
  const kind = statusNames[bytes[0]!];
  if (kind === undefined) throw new MalformedError("an answer of an unknown status");
  const index = readUint53(bytes, 1);
  const body = partOf(bytes, answerHeadBytes);
  switch (kind) {
    case "answered":
      return { kind, index, bytes: body };
    case "rejected":
      return { kind, index, message: decodeText(body) };
    case "outOfOrder":
      if (body.length !== 8) throw new MalformedError("an answer's expected sequence has 8 bytes");
      return { kind, index, expected: readUint53(body, 0) };
    case "sessionExpired":
    case "unknownMachine":
    case "forgotten":
      if (body.length !== 0) throw new MalformedError("bytes left over behind an answer");
      return { kind, index };
    default:
      return unreachable(kind);
  }
}

/** A whole answer inside another structure. */
export const answerLayout: Layout<Uint8Array> = checked(bytesLayout, decodeAnswer);

export function answerIndex(bytes: Uint8Array): number {
  return readUint53(bytes, 1);
}

/**
 * The wording of these errors differs between engine versions, but all replicas must give the same answer. So we keep
 * only the name.
 */
const engineErrors: readonly (abstract new (...args: never[]) => Error)[] = [
  TypeError,
  RangeError,
  ReferenceError,
  SyntaxError,
  EvalError,
  URIError,
];

/** A `rejected` answer for anything that a machine throws: the same bytes on every agent, with a limited length. */
export function encodeRejection(index: number, thrown: unknown): Uint8Array {
  return encodeAnswer("rejected", index, encodeText(describe(thrown)));
}

function describe(thrown: unknown): string {
  if (typeof thrown === "string") return thrown.slice(0, limits.rejectionCharactersMax);
  try {
    if (!(thrown instanceof Error)) return "The machine threw something that is not an error.";
    for (const engineError of engineErrors) {
      if (thrown instanceof engineError) return `The machine threw a ${engineError.name}.`;
    }
    return String(thrown.message).slice(0, limits.rejectionCharactersMax);
  } catch {
    // A getter or `toString` threw.
    return "The machine threw an error without a readable message.";
  }
}

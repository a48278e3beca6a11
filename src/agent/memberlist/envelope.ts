/** What memberlist wraps around messages: the fleet's label, which keeps separate fleets apart, and encryption. */
import { assert } from "../../core/assert.ts";
import { concatBytes, equalBytes } from "../../core/bytes.ts";
import { MalformedError } from "../../core/errors.ts";
import { encodeText } from "../../core/text.ts";
import { kinds } from "./memberlist.ts";
import { sealBytes, type Keyring } from "./seal.ts";

const lengthBytes = 4;
/** Go allows 255 bytes. With this limit, the longest rumour still fits into a datagram. */
export const labelBytesMax = 64;

export type StreamSide = "question" | "answer";

export class Envelope {
  readonly #label: Uint8Array;
  /** The label with its prefix; empty if the fleet has none. */
  readonly #head: Uint8Array;
  readonly #keyring: Keyring | undefined;

  constructor(label = "", keyring?: Keyring) {
    this.#label = encodeText(label);
    assert(this.#label.length <= labelBytesMax, "a label is within its limit");
    this.#head = concatBytes(
      label === "" ? [] : [Uint8Array.of(kinds.labelled, this.#label.length), this.#label],
    );
    this.#keyring = keyring;
  }

  /** Overhead in each datagram. */
  get byteLength(): number {
    return this.#head.length + (this.#keyring === undefined ? 0 : sealBytes);
  }

  packet(body: Uint8Array): Uint8Array {
    return concatBytes([this.#head, this.#keyring?.seal(body, this.#label) ?? body]);
  }

  /** Throws {@link MalformedError} on a packet of another fleet. */
  openPacket(packet: Uint8Array): Uint8Array {
    const content = this.#withoutLabel(packet);
    return this.#keyring?.open(content, this.#label) ?? content;
  }

  /** Only the side that connects sends the label. The key authenticates it on both sides. */
  stream(body: Uint8Array, as: StreamSide = "question"): Uint8Array {
    const head = as === "question" ? [this.#head] : [];
    if (this.#keyring === undefined) return concatBytes([...head, body]);
    const front = new Uint8Array(1 + lengthBytes);
    front[0] = kinds.encrypted;
    new DataView(front.buffer).setUint32(1, body.length + sealBytes);
    return concatBytes([...head, front, this.#keyring.seal(body, concatBytes([front, this.#label]))]);
  }

  /** Throws {@link MalformedError} on a message of another fleet. */
  openStream(message: Uint8Array, as: StreamSide = "question"): Uint8Array {
    // Our first release labels its answers, too.
    const isBare = as === "answer" && message[0] !== kinds.labelled;
    const content = isBare ? message : this.#withoutLabel(message);
    if (this.#keyring === undefined) return content;
    if (content[0] !== kinds.encrypted) throw new MalformedError("a stream is not encrypted");
    const front = content.subarray(0, 1 + lengthBytes);
    return this.#keyring.open(content.subarray(front.length), concatBytes([front, this.#label]));
  }

  #withoutLabel(bytes: Uint8Array): Uint8Array {
    const head = bytes[0] === kinds.labelled ? bytes.subarray(0, 2 + (bytes[1] ?? 0)) : bytes.subarray(0, 0);
    if (!equalBytes(head, this.#head)) throw new MalformedError("the message is from another fleet");
    return bytes.subarray(head.length);
  }
}

/**
 * Gossip over UDP, only within one machine, since it is not encrypted. Each datagram has a header in front of the
 * message:
 *
 * ```text
 *   u8   version of this layout, 1
 *   u32  tag of the fleet, so that datagrams of other clusters are ignored
 *   u53  number, higher than in every earlier datagram of the sender
 *   u32  CRC-32 of everything else
 * ```
 */
import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { isIP } from "node:net";
import { readUint32, writeUint32, writeUint53 } from "../../core/bytes.ts";
import { unlessMalformed } from "../../core/errors.ts";
import type { Address } from "../../core/ids.ts";
import { limits } from "../../core/limits.ts";
import { decodeGossip, encodeGossip, type GossipMessage } from "../../gossip/index.ts";
import { formatAddress, isReachable, parseAddress, type HostPort } from "../../platform/address.ts";
import { checksumRange } from "../../platform/checksum.ts";
import { describeError, type Logger } from "../../platform/logger.ts";

const layoutVersion = 1;
const at = { version: 0, tag: 1, number: 5, checksum: 13, message: 17 } as const;

export interface DatagramsOptions {
  /** The cluster's id. */
  readonly fleet: Uint8Array;
  readonly logger: Logger;
  readonly received: (from: Address, message: GossipMessage) => void;
}

export class Datagrams {
  readonly #options: DatagramsOptions;
  readonly #tag: number;
  #socket: Socket | undefined;
  /** The socket can't send to addresses of the other family. */
  #isIPv6 = false;
  /** Older versions drop a number that they have seen. It starts from the wall clock, so that it keeps rising after a restart. */
  #number = Date.now() * 1000;

  constructor(options: DatagramsOptions) {
    this.#options = options;
    this.#tag = checksumRange(options.fleet, 0, options.fleet.length);
  }

  /** False if another program uses the port. Then everything goes over streams. */
  async listen({ host, port }: HostPort): Promise<boolean> {
    // Not `isIPv6`, which takes 7 ms to compile its pattern.
    this.#isIPv6 = isIP(host) === 6;
    const socket = createSocket(this.#isIPv6 ? "udp6" : "udp4");
    const { logger, received } = this.#options;
    try {
      await once(socket.bind({ address: host, port, exclusive: true }), "listening");
    } catch (error) {
      logger.warn(`gossip goes over TCP alone, since its UDP port is not free: ${describeError(error)}`);
      socket.close();
      return false;
    }
    socket.on("error", (error) => logger.warn(`gossip: ${describeError(error)}`));
    socket.on("message", (bytes, { address, port: from }) => {
      const message = this.#messageIn(bytes);
      if (message !== undefined) received(formatAddress({ host: address, port: from }) as Address, message);
    });
    this.#socket = socket;
    return true;
  }

  /** False if the message is too long, there is no socket, or the socket can't reach the address. */
  send(to: Address, message: GossipMessage): boolean {
    const socket = this.#socket;
    // Peers may claim any address, and datagrams are not encrypted.
    if (socket === undefined || !isReachable(to, undefined)) return false;
    const target = parseAddress(to);
    if ((isIP(target.host) === 6) !== this.#isIPv6) return false;
    const encoded = encodeGossip(message);
    const length = at.message + encoded.length;
    if (length > limits.datagramBytesMax) return false;
    const bytes = new Uint8Array(length);
    bytes[at.version] = layoutVersion;
    writeUint32(bytes, at.tag, this.#tag);
    this.#number += 1;
    writeUint53(bytes, at.number, this.#number);
    bytes.set(encoded, at.message);
    writeUint32(bytes, at.checksum, checksumOf(bytes));
    // An error means that the kernel's buffer was full, or that there is no route: the datagram is lost.
    socket.send(bytes, target.port, target.host, () => {});
    return true;
  }

  /** Idempotent. Queued datagrams are still sent, such as this agent's leave message. */
  close(): void {
    const socket = this.#socket;
    this.#socket = undefined;
    socket?.removeAllListeners("message");
    // Node sends in the next tick.
    process.nextTick(() => socket?.close());
  }

  /** Undefined for a datagram to ignore. That is not logged, since anyone can send datagrams here. */
  #messageIn(bytes: Uint8Array): GossipMessage | undefined {
    if (bytes.length <= at.message || bytes[at.version] !== layoutVersion) return undefined;
    if (readUint32(bytes, at.tag) !== this.#tag || readUint32(bytes, at.checksum) !== checksumOf(bytes)) {
      return undefined;
    }
    const message = new Uint8Array(bytes.buffer, bytes.byteOffset + at.message, bytes.length - at.message);
    return unlessMalformed(() => decodeGossip(message));
  }
}

function checksumOf(bytes: Uint8Array): number {
  return checksumRange(bytes, at.message, bytes.length, checksumRange(bytes, 0, at.checksum));
}

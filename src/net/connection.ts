/**
 * One socket and the frames on it. Data to send waits in a source (a peer's queues, a client's answers) and is handed over in gathered
 * writes. At most 256 KiB and one more frame are unsent at any time, so an urgent frame never waits behind more than that. Every
 * failure ends in one call of `closed`, with the reason: nothing is thrown or emitted.
 *
 * Reading with `onread` would gain 1 to 4 %, but each chunk would need a copy.
 */
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { MalformedError, QuorateError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import { encodeFrame, type Frame } from "./frame.ts";
import { FrameReader } from "./frame-reader.ts";
import { describeError } from "../platform/logger.ts";

/** What waits to be sent. */
export interface FrameSource {
  /** The next pieces, about `bytesMax` bytes but at least one frame; empty when there is nothing. */
  take(bytesMax: number): readonly Uint8Array[];
  /** The kernel has all bytes that `take` returned: their buffers may be reused. */
  left?(): void;
}

export interface ConnectionHandler {
  /** Throws `MalformedError` on an unexpected frame, which closes the connection. */
  frame(frame: Frame): void;
  /** Called once, always asynchronously. `malformed`: the other side broke the protocol. */
  closed(reason: string, malformed: boolean): void;
  /** The socket's send buffer is empty. */
  drained?(): void;
  /**
   * True: a ping of `keepAlive` is unanswered after an interval, and after twice the time that this link has needed of late. False:
   * something has arrived after that.
   */
  overdueChanged?(isOverdue: boolean): void;
}

/** We can't see pings while reading is paused, or while they wait behind much data. Then we send a pong at this interval. */
const pongIntervalMs = limits.clientSilenceMsMax / 3;
/** How long the other side has to read our last frame before we close the socket. */
const lingerMs = 1000;
/** The kernel probes a socket that was idle for this long. Agents don't ping clients, and a machine that vanishes closes nothing. */
export const tcpKeepAliveMs = 60_000;
/** Pieces up to this are copied together; larger ones go out beside them, all in one `writev`. */
const copiedBytesMax = 4096;

/** A slow pong counts this much less after each interval of `keepAlive`: at 300 ms, half after 20 s. */
const pongDecay = 0.99;

/** Sends only the connection's own frames. */
export const noSource: FrameSource = { take: () => [] };
const pingFrame = encodeFrame("ping", "", new Uint8Array(0)).parts[0] as Uint8Array;
const pongFrame = encodeFrame("pong", "", new Uint8Array(0)).parts[0] as Uint8Array;

export class Connection {
  readonly #socket: Socket;
  readonly #reader: FrameReader;
  #source: FrameSource = noSource;
  #handler: ConnectionHandler;
  #closed = false;
  #isGreeted = false;
  /** The chunk that is being read held a ping. */
  #wasPinged = false;
  #urgent: Uint8Array[] = [];
  #heardAtMs = performance.now();
  #wroteAtMs = this.#heardAtMs;
  /** When we sent the first ping since we last heard anything. */
  #pingedAtMs: number | undefined;
  /** The longest wait after a ping, of late. */
  #pongMs = 0;
  #isOverdue = false;
  #keepAlive: NodeJS.Timeout | undefined;
  #pongTimer: NodeJS.Timeout | undefined;
  /** The timeout of `expectData`. */
  #awaited: NodeJS.Timeout | undefined;
  /** Over TLS, the kernel has the bytes only some time after they were written. */
  readonly #written = (): void => {
    if (!this.#closed && this.#socket.writableLength === 0) this.#source.left?.();
  };
  readonly #take = (frame: Frame): boolean => this.#arrived(frame);

  constructor(socket: Socket, handler: ConnectionHandler, frameBytesMax: number) {
    this.#socket = socket;
    this.#handler = handler;
    this.#reader = new FrameReader(frameBytesMax);
    socket.setNoDelay(true);
    socket.setKeepAlive(true, tcpKeepAliveMs);
    socket.on("data", (bytes: Buffer) => this.#data(bytes));
    socket.on("drain", () => this.#drained());
    socket.on("error", (error) => this.close(describeError(error)));
    socket.on("end", () => this.close("the other side closed it"));
    socket.on("close", () => this.close("it was closed"));
  }

  get isClosed(): boolean {
    return this.#closed;
  }

  /** A frame is on its way in, and has not stood still for a second. */
  get isReceiving(): boolean {
    return this.#reader.isWithinFrame && performance.now() - this.#heardAtMs < 1000;
  }

  /** Bytes handed to the socket and not yet taken by the kernel. */
  get unsentBytes(): number {
    return this.#socket.writableLength;
  }

  /** Bytes that the kernel has taken. */
  get takenBytes(): number {
    return this.#socket.bytesWritten - this.#socket.writableLength;
  }

  /** Ends the handshake: switches to the handler, frame size limit and source for normal traffic. */
  use(handler: ConnectionHandler, frameBytesMax: number, source: FrameSource): void {
    this.#isGreeted = true;
    this.#handler = handler;
    this.#reader.frameBytesMax = frameBytesMax;
    this.#source = source;
  }

  /** Writes queued frames until the socket's buffer is full. */
  flush(): void {
    while (!this.#closed) {
      const room = limits.socketBufferBytesMax - this.#socket.writableLength;
      if (room <= 0) return;
      const urgent = this.#urgent;
      if (urgent.length > 0) this.#urgent = [];
      const pieces = urgent.length > 0 ? urgent : this.#source.take(room);
      if (pieces.length === 0) return;
      this.#write(pieces);
      this.#written();
    }
  }

  /** For the few frames of the connection itself: handshake, ping, pong. Overtakes queued frames. */
  sendAtOnce(parts: readonly Uint8Array[]): void {
    this.#urgent.push(...parts);
    this.flush();
  }

  /** Stops reading. We answer the other side's pings without reading them. */
  pause(): void {
    if (this.#closed) return;
    this.#socket.pause();
    this.#pongTimer ??= setInterval(() => this.#sendPong(), pongIntervalMs);
  }

  resume(): void {
    if (this.#closed) return;
    clearInterval(this.#pongTimer);
    this.#pongTimer = undefined;
    this.#socket.resume();
  }

  /**
   * Pings the other side at this interval, and closes the connection if nothing comes back in time. An idle process pays for each wake-up,
   * so all its connections ping at the same moments: at multiples of `everyMs`.
   */
  keepAlive(everyMs: number, silentMsMax: number): void {
    clearTimeout(this.#keepAlive);
    this.#heardAtMs = performance.now();
    let askedAtMs = this.#heardAtMs;
    const ask = (): void => {
      const nowMs = performance.now();
      // A late timer means that this process itself stood still: the other side then gets another chance.
      const stalled = nowMs - askedAtMs > everyMs * 2;
      askedAtMs = nowMs;
      if (stalled) this.#heardAtMs = Math.max(this.#heardAtMs, nowMs - everyMs);
      if (nowMs - this.#heardAtMs > silentMsMax) {
        this.close(`it was silent for ${silentMsMax} ms`);
        return;
      }
      this.#pongMs *= pongDecay;
      // If this process was busy, the pong may be waiting in the socket: `setImmediate` lets us read it first.
      if (this.#pingedAtMs !== undefined) setImmediate(() => this.#checkOverdue(nowMs));
      // 0.9 allows for inexact timers. With much less, both sides would ping.
      if (nowMs - this.#heardAtMs > everyMs * 0.9) {
        this.#pingedAtMs ??= nowMs;
        this.sendAtOnce([pingFrame]);
      }
      askLater();
    };
    const askLater = (): void => {
      const leftMs = everyMs - (performance.now() % everyMs);
      // Skip a multiple that is near: this timer may have fired just before it.
      this.#keepAlive = setTimeout(ask, leftMs < everyMs / 2 ? leftMs + everyMs : leftMs).unref();
    };
    askLater();
  }

  /**
   * Pings the other side, and closes the connection if nothing arrives in time. Connections that are often silent call this with
   * each message: then it pings once in that time, and not at all while nothing is sent.
   */
  expectData(withinMs: number): void {
    if (this.#closed || this.#awaited !== undefined) return;
    const askedAtMs = performance.now();
    const look = (): void => {
      this.#awaited = undefined;
      if (this.#heardAtMs < askedAtMs) this.close(`it was silent for ${withinMs} ms`);
    };
    // After a suspension the pong may be waiting in the socket: `setImmediate` lets us read it first.
    this.#awaited = setTimeout(() => setImmediate(look), withinMs).unref();
    this.sendAtOnce([pingFrame]);
  }

  /** Sends `parts` as the last bytes, then closes. */
  end(parts: readonly Uint8Array[], reason: string): void {
    if (this.#closed) return;
    this.#socket.end(Buffer.concat(parts));
    const timer = setTimeout(() => this.#socket.destroy(), lingerMs).unref();
    this.#socket.once("close", () => clearTimeout(timer));
    this.close(reason);
  }

  /** Idempotent. `closed` is called later, in a turn of its own. */
  close(reason: string, malformed = false): void {
    if (this.#closed) return;
    this.#closed = true;
    clearTimeout(this.#keepAlive);
    clearInterval(this.#pongTimer);
    clearTimeout(this.#awaited);
    this.#urgent = [];
    // After `end`, let the socket send its last bytes first.
    if (this.#socket.writableEnded) this.#socket.destroySoon();
    else this.#socket.destroy();
    const handler = this.#handler;
    setImmediate(() => handler.closed(reason, malformed));
  }

  #checkOverdue(nowMs: number): void {
    if (this.#closed || this.#isOverdue || nowMs - (this.#pingedAtMs ?? nowMs) <= 2 * this.#pongMs) return;
    this.#isOverdue = true;
    this.#handler.overdueChanged?.(true);
  }

  /** Any data counts as the answer. */
  #pingAnswered(pingedAtMs: number): void {
    this.#pongMs = Math.max(this.#pongMs, this.#heardAtMs - pingedAtMs);
    this.#pingedAtMs = undefined;
    if (!this.#isOverdue) return;
    this.#isOverdue = false;
    this.#handler.overdueChanged?.(false);
  }

  #data(bytes: Buffer): void {
    if (this.#closed) return;
    this.#heardAtMs = performance.now();
    if (this.#pingedAtMs !== undefined) this.#pingAnswered(this.#pingedAtMs);
    try {
      // Use a plain array: views of a Buffer are Buffers, which are slower and whose `slice` does not copy.
      const plain = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
      this.#reader.push(plain, this.#take);
      if (this.#wasPinged || this.#isOnlyListening(bytes)) this.#sendPong();
      this.#wasPinged = false;
    } catch (error) {
      // An invalid name (`QuorateError`) is malformed too. Any other error is our bug, not the other side's.
      if (!(error instanceof MalformedError || error instanceof QuorateError)) throw error;
      this.close(error.message, true);
    }
  }

  #arrived(frame: Frame): boolean {
    // A side that has not said hello may not ping, and one that sends a thousand pings without reading gets one answer.
    if (frame.kind === "ping" && this.#isGreeted) this.#wasPinged = true;
    else if (frame.kind !== "pong") this.#handler.frame(frame);
    return !this.#closed;
  }

  /** Whether data arrives, and we have written nothing for a while. A pong is not data: the two sides would never rest. */
  #isOnlyListening({ length }: Buffer): boolean {
    return (
      this.#heardAtMs - this.#wroteAtMs >= pongIntervalMs && length > pongFrame.length && this.#isGreeted
    );
  }

  /** Sends a pong, unless unsent data will prove that we are alive. */
  #sendPong(): void {
    if (this.#urgent.length === 0 && this.#socket.writableLength === 0) this.sendAtOnce([pongFrame]);
  }

  #drained(): void {
    this.flush();
    if (!this.#closed && this.#socket.writableLength === 0) this.#handler.drained?.();
  }

  #write(pieces: readonly Uint8Array[]): void {
    this.#wroteAtMs = performance.now();
    const socket = this.#socket;
    const chunks = pieces.length === 1 ? pieces : gather(pieces);
    const written = isSecure(socket) ? this.#written : undefined;
    if (chunks.length === 1) {
      socket.write(chunks[0] as Uint8Array, written);
      return;
    }
    socket.cork();
    for (const chunk of chunks) socket.write(chunk, written);
    socket.uncork();
  }
}

/** Unlike `instanceof`, this does not need `node:tls`, which most commands never load. */
export function isSecure(socket: Socket): socket is TLSSocket {
  return "encrypted" in socket;
}

/** Concatenates adjacent small pieces. Large ones are not copied. */
function gather(pieces: readonly Uint8Array[]): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  for (let first = 0; first < pieces.length;) {
    let total = 0;
    let next = first;
    while (next < pieces.length && pieces[next]!.length <= copiedBytesMax) {
      total += pieces[next]!.length;
      next += 1;
    }
    if (next - first > 1) chunks.push(Buffer.concat(pieces.slice(first, next), total));
    else {
      chunks.push(pieces[first] as Uint8Array);
      next = first + 1;
    }
    first = next;
  }
  return chunks;
}

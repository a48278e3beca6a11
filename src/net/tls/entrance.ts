/**
 * How connections begin at the port of an agent that has keys: with TLS and certificates on both sides. We let a side without TLS, or with
 * an untrusted certificate, say hello all the same, so that we can tell it why it is refused.
 */
import type { Socket } from "node:net";
import { createServer, type Server, type TlsOptions, type TLSSocket } from "node:tls";
import { limits } from "../../core/limits.ts";
import type { BrowserCertificate } from "./browser-certificate.ts";
import { dialledName, distrust, onlyWithKeys, partyAt, type Credentials, type Party } from "./credentials.ts";

/** Who dialled, as far as that is known before the first frame. */
export interface Visitor {
  /** For the log. */
  readonly where: string;
  /** The name in its certificate. Absent: it has shown no trusted one, came through the agent's folder, or the agents have no keys. */
  readonly party?: Party;
  /** Why it will be refused. */
  readonly objection?: string;
  /** It speaks TLS and has shown no certificate: with a token it may stay. */
  readonly needsToken?: boolean;
}

/**
 * A handshake takes some milliseconds of the event loop, and a thousand clients dial at once when their leader is gone. So we begin only
 * this many in one turn. Otherwise this agent would miss its heartbeats, and the next election would move all clients again.
 */
export const handshakesPerTurn = 4;

export class Entrance {
  readonly #credentials: Credentials;
  readonly #entered: (socket: Socket, visitor: Visitor) => void;
  readonly #server: Server;
  /** Sockets that have not finished the TLS handshake, by remote address. */
  readonly #waiting = new Map<string, { readonly socket: Socket; readonly timer: NodeJS.Timeout }>();
  /** Those of them that wait for their turn, with their first bytes. While we hold these, a socket notices that its client has left. */
  readonly #queued = new Map<Socket, Buffer>();
  #isScheduled = false;
  /** Sockets with a trusted certificate. */
  readonly #inside = new Set<Socket>();

  constructor(
    credentials: Credentials,
    entered: (socket: Socket, visitor: Visitor) => void,
    forBrowsers?: BrowserCertificate,
  ) {
    this.#credentials = credentials;
    this.#entered = entered;
    // We reject nothing here: a missing proof is an objection, which we report when we answer the hello.
    const options = { ...credentials.options, requestCert: true, rejectUnauthorized: false };
    // A server's default context ignores `allowPartialTrustChain`. A context chosen by SNI honours it,
    // so `dial` sends a server name.
    const SNICallback: TlsOptions["SNICallback"] = (name, give) =>
      give(null, (name === dialledName ? undefined : forBrowsers?.contextFor(name)) ?? credentials.context);
    this.#server = createServer({ ...options, SNICallback }, (socket) => this.#secured(socket));
    this.#server.on("tlsClientError", (_error, socket) => socket.destroy());
    credentials.onRenewed(() => {
      this.#server.setSecureContext(credentials.options);
      // The new keys may be there to shut out a holder of the old ones.
      this.close();
      for (const socket of this.#inside) socket.destroy();
    });
  }

  /** Calls `entered` later, or closes the socket. */
  take(socket: Socket): void {
    // First, since new keys close all connections that wait.
    this.#credentials.refresh();
    const where = placeOf(socket);
    const [oldest] = this.#waiting.values();
    if (this.#waiting.size >= limits.strangersMax) oldest?.socket.destroy();
    const timer = setTimeout(() => socket.destroy(), limits.handshakeMsMax).unref();
    this.#waiting.set(where, { socket, timer });
    socket.on("error", () => {});
    socket.once("close", () => {
      this.#queued.delete(socket);
      this.#forget(where, socket);
    });
    socket.once("readable", () => {
      const beginning = socket.read() as Buffer | null;
      if (beginning === null) return;
      if (isHandshake(beginning)) {
        this.#queued.set(socket, beginning);
        return this.#schedule();
      }
      socket.unshift(beginning);
      this.#enter(socket, { where, objection: onlyWithKeys });
    });
  }

  /** Closes the sockets that have not finished the TLS handshake. */
  close(): void {
    for (const { socket } of this.#waiting.values()) socket.destroy();
  }

  #schedule(): void {
    if (!this.#isScheduled) setImmediate(() => this.#beginHandshakes());
    this.#isScheduled = true;
  }

  /** The newest first: the oldest are about to give up, and if we began with them, a crowd would get nothing finished. */
  #beginHandshakes(): void {
    this.#isScheduled = false;
    if (this.#queued.size > handshakesPerTurn) this.#schedule();
    for (const [socket, beginning] of [...this.#queued].slice(-handshakesPerTurn)) {
      this.#queued.delete(socket);
      if (!socket.readable) continue;
      socket.unshift(beginning);
      this.#server.emit("connection", socket);
    }
  }

  #secured(socket: TLSSocket): void {
    const where = placeOf(socket);
    let party: Party | undefined;
    try {
      party = partyAt(socket);
    } catch {
      // Anybody can show any certificate here. One that Node can't read must not end the agent.
      return void socket.destroy();
    }
    if (socket.authorized && party !== undefined) {
      this.#inside.add(socket);
      socket.once("close", () => this.#inside.delete(socket));
      this.#enter(socket, { where, party });
      return;
    }
    if (party === undefined) {
      this.#enter(socket, { where, objection: "it needs a certificate or a token", needsToken: true });
      return;
    }
    const why = distrust(String(socket.authorizationError), "its clock");
    this.#enter(socket, { where, objection: `it does not trust the other side's certificate: ${why}` });
  }

  #enter(socket: Socket, visitor: Visitor): void {
    this.#forget(visitor.where);
    this.#entered(socket, visitor);
  }

  /** With `socket`, only if the entry still belongs to it. */
  #forget(where: string, socket?: Socket): void {
    const waiting = this.#waiting.get(where);
    if (waiting === undefined || (socket !== undefined && waiting.socket !== socket)) return;
    clearTimeout(waiting.timer);
    this.#waiting.delete(where);
  }
}

export function placeOf({ remoteAddress, remotePort }: Socket): string {
  return remoteAddress === undefined ? "a local socket" : `${remoteAddress}:${remotePort}`;
}

/** Whether a TLS handshake record begins. A hello can't begin like this: its length would exceed the limit. */
function isHandshake(bytes: Uint8Array): boolean {
  return bytes[0] === 0x16 && (bytes.length < 3 || (bytes[1] === 0x03 && bytes[2] !== 0));
}

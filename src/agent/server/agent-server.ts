/**
 * Accepts connections: one TCP port and one Unix socket, for peers and clients alike. Those that begin with HTTP go to `http`. On the
 * others, the first frame says who connects, and in which version. If that does not fit, we say why and close.
 */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { chmodSync, renameSync } from "node:fs";
import { createServer, type AddressInfo, type Server, type Socket } from "node:net";
import { dirname, join } from "node:path";
import { present } from "../../core/assert.ts";
import { equalBytes } from "../../core/bytes.ts";
import { MalformedError, QuorateError } from "../../core/errors.ts";
import type { AgentId } from "../../core/ids.ts";
import { limits } from "../../core/limits.ts";
import { rulesNumberMax } from "../../core/rules.ts";
import { wireVersionMax, wireVersionMin, type WireVersion } from "../../core/wire-version.ts";
import { formatAddress, requireReach, type HostPort } from "../../platform/address.ts";
import { BusyPoll } from "./busy-poll.ts";
import { ClientConnection, type ClientServices } from "./client-connection.ts";
import {
  Connection,
  type ConnectionHandler,
  type FrameSource,
  tcpKeepAliveMs,
} from "../../net/connection.ts";
import { encodeFrame } from "../../net/frame.ts";
import {
  commonVersion,
  decodeHello,
  encodeRefuse,
  encodeWelcome,
  type Hello,
  type Refuse,
} from "../../net/handshake.ts";
import { anyCluster, ofAnotherCluster } from "../../files/cluster-id.ts";
import { describeError, type Logger } from "../../platform/logger.ts";
import { tooManyFiles } from "../../platform/open-files.ts";
import { listenError } from "../../files/port-holder.ts";
import { Refusals } from "../../net/refusals.ts";
import { throughShortPath } from "../../files/socket-path.ts";
import type { TcpNetwork } from "../../net/tcp-network.ts";
import type { Credentials } from "../../net/tls/credentials.ts";
import { Entrance, placeOf, type Visitor } from "../../net/tls/entrance.ts";
import type { ClientId } from "../../state/access.ts";
import type { GroupHub } from "../group-hub.ts";
import { LargeCommands } from "./large-commands.ts";
import { agentNamed, type ClientGuard } from "../client-guard.ts";
import type { BrowserCertificate } from "../../net/tls/browser-certificate.ts";

export interface AgentServerOptions {
  readonly agent: AgentId;
  readonly cluster: Uint8Array;
  readonly network: TcpNetwork;
  /** With these, the port needs TLS: agents show a certificate, clients a certificate or a token. */
  readonly credentials?: Credentials | undefined;
  readonly forBrowsers?: BrowserCertificate | undefined;
  readonly clients: ClientServices;
  /** An agent of the same cluster wants to gossip over this connection. Absent: this agent does not gossip. */
  readonly gossip?: (
    connection: Connection,
    from: AgentId,
  ) => {
    readonly handler: ConnectionHandler;
    readonly source: FrameSource;
  };
  /** Takes the connections that start with HTTP. */
  readonly http?: ((socket: Socket, visitor: Visitor) => void) | undefined;
  /** Speak no version above this one. Default: the newest. */
  readonly wireVersionMax?: WireVersion;
  /** Whether it may keep the event loop awake for a busy caller. */
  readonly polls?: boolean | undefined;
  readonly logger: Logger;
}

export class AgentServer {
  readonly busyPoll: BusyPoll | undefined;
  readonly #options: AgentServerOptions;
  readonly #versionMax: WireVersion;
  readonly #servers: Server[] = [];
  /** The server of the Unix socket. */
  #local: Server | undefined;
  readonly #strangers = new Set<Pick<Connection, "close">>();
  /** Connections that speak HTTP. */
  readonly #http = new Set<Socket>();
  /** Each with its remote address. */
  readonly #clients = new Map<ClientConnection, string>();
  /** Authenticated parties have their own budget of log lines, so that strangers can't use it up. */
  readonly #refusals: { readonly members: Refusals; readonly strangers: Refusals };
  readonly #entrance: Entrance | undefined;
  readonly #largeCommands = new WeakMap<GroupHub, LargeCommands>();
  readonly #busyWithLarge = new Set<LargeCommands>();
  /** Bytes of decided answers that are buffered, for all clients together. */
  #heldBytes = 0;
  #lastProposer: ClientConnection | undefined;
  #closed = false;

  constructor(options: AgentServerOptions) {
    this.#options = options;
    this.busyPoll = options.polls === true ? new BusyPoll() : undefined;
    this.#versionMax = options.wireVersionMax ?? wireVersionMax;
    const { logger } = options;
    this.#refusals = { members: new Refusals(logger), strangers: new Refusals(logger) };
    const { credentials } = options;
    this.#entrance =
      credentials &&
      new Entrance(credentials, (socket, visitor) => this.#receive(socket, visitor), options.forBrowsers);
  }

  get clientCount(): number {
    return this.#clients.size;
  }

  get httpCount(): number {
    return this.#http.size;
  }

  /** Returns whether this client proposed last, too. Then it is probably the only busy one, and has nobody to share a sync with. */
  noteProposer(client: ClientConnection): boolean {
    const isSame = client === this.#lastProposer;
    this.#lastProposer = client;
    return isSame;
  }

  largeCommandsOf(hub: GroupHub): LargeCommands {
    return this.#largeCommands.getOrInsertComputed(hub, () => new LargeCommands(this.#busyWithLarge));
  }

  /** Rejects with `ADDRESS_IN_USE`, `DENIED` or `BAD_OPTION`. Resolves to the address with its actual port. */
  async listen({ host, port }: HostPort): Promise<string> {
    requireReach({ host, port }, this.#options.credentials, "listen address");
    const server = await this.#listen(
      (created) => created.listen({ host, port, exclusive: true, backlog: limits.strangersMax }),
      (socket) => {
        if (this.#entrance === undefined) this.#receive(socket, { where: placeOf(socket) });
        else this.#entrance.take(socket);
      },
      formatAddress({ host, port }),
      "Stop what listens there, or give this agent another port.",
    );
    const found = server.address() as AddressInfo;
    // Check the bound address too: a host name may resolve to one beyond loopback.
    requireReach({ host: found.address, port: found.port }, this.#options.credentials, "listen address");
    return formatAddress({ host, port: found.port });
  }

  /**
   * Listens on a Unix socket that only this user may use. The caller removes it after closing. Called again if the socket file
   * was deleted.
   */
  async listenAt(path: string): Promise<void> {
    // Bind a random name, then rename it: on close Node unlinks the bound name, and by then the usual one may be another
    // agent's.
    const isBoundThere = process.platform === "win32";
    const bound = isBoundThere ? path : join(dirname(path), randomBytes(4).toString("hex"));
    const before = this.#local;
    this.#local = await this.#listen(
      (created) => throughShortPath(bound, (short) => created.listen({ path: short, exclusive: true })),
      (socket) => this.#receive(socket, { where: placeOf(socket) }),
      path,
      "Another program has made a socket of that name; remove it if nothing uses it.",
    );
    if (isBoundThere) return;
    before?.close();
    chmodSync(bound, 0o600);
    renameSync(bound, path);
  }

  /** Stops listening and closes every connection of a client. Resolves when the ports are free. */
  async close(): Promise<void> {
    this.#closed = true;
    this.busyPoll?.stop();
    for (const refusals of Object.values(this.#refusals)) refusals.close();
    this.#entrance?.close();
    for (const stranger of this.#strangers) stranger.close("the agent closes");
    for (const socket of this.#http) socket.destroy();
    for (const client of this.#clients.keys()) client.close("the agent closes");
    const servers = this.#servers.splice(0);
    await Promise.all(servers.map(async (server) => new Promise((resolve) => server.close(resolve))));
  }

  /** `enter` takes each new connection. `what` and `hint`: for the error if it is not possible to listen there. */
  async #listen(
    start: (server: Server) => void,
    enter: (socket: Socket) => void,
    what: string,
    hint: string,
  ): Promise<Server> {
    const server = createServer({ noDelay: true }, (socket) => {
      const crowded = tooManyFiles(socket, "anybody");
      if (crowded !== undefined)
        this.#refusals.strangers.note("a connection", placeOf(socket), crowded.message);
      if (this.#closed || crowded !== undefined) turnAway(socket);
      else enter(socket);
    });
    start(server);
    await once(server, "listening").catch((cause: NodeJS.ErrnoException) => {
      throw listenError(cause, what, hint);
    });
    // There may be too many open files, for example. Clients try again.
    server.on("error", (error) => this.#options.logger.warn(`listening: ${describeError(error)}`));
    if (this.#closed) server.close();
    this.#servers.push(server);
    return server;
  }

  #receive(socket: Socket, visitor: Visitor): void {
    if (this.#closed) {
      turnAway(socket);
      return;
    }
    const stranger = { close: () => void socket.destroy() };
    this.#takeIn(stranger);
    socket.setTimeout(limits.handshakeMsMax, stranger.close);
    socket.on("error", stranger.close).once("close", () => this.#strangers.delete(stranger));
    const look = (): void => {
      // Null until two bytes have arrived. Reading and unshifting a single byte would fire `readable` in an endless loop.
      const beginning = socket.read(2) as Buffer | null;
      if (beginning === null) return void socket.once("readable", look);
      socket.unshift(beginning);
      socket.setTimeout(0, stranger.close);
      this.#strangers.delete(stranger);
      const { http } = this.#options;
      if (http === undefined || !isHttp(beginning)) return this.#awaitHello(socket, visitor);
      // A request may wait in silence for a day. Meanwhile a NAT would forget it, or its machine may vanish.
      socket.setKeepAlive(true, tcpKeepAliveMs);
      this.#http.add(socket);
      socket.once("close", () => this.#http.delete(socket));
      http(socket, visitor);
    };
    socket.once("readable", look);
  }

  #awaitHello(socket: Socket, visitor: Visitor): void {
    const done = (): void => {
      clearTimeout(timer);
      this.#strangers.delete(connection);
    };
    let isHeard = false;
    const stranger: ConnectionHandler = {
      frame: (frame) => {
        if (frame.kind !== "hello" || isHeard) throw new MalformedError("the first frame is not a hello");
        isHeard = true;
        const hello = decodeHello(frame.head);
        const greet = (client: ClientId | QuorateError | undefined): void => {
          done();
          if (!connection.isClosed) this.#greet(hello, client, connection, visitor);
        };
        // A client of another cluster is told so. If we denied its token instead, it would give up for good.
        const client =
          hello.role === "client" && this.#isMeantBy(hello)
            ? (tooManyFiles(socket, "client") ?? this.#identify(hello, visitor))
            : undefined;
        if (client instanceof Promise) void client.then(greet);
        else greet(client);
      },
      closed: (reason, malformed) => {
        done();
        if (malformed) this.#refusals.strangers.noteBroken("a connection", visitor.where, reason);
      },
    };
    const connection = new Connection(socket, stranger, limits.handshakeBytesMax);
    const timer = setTimeout(() => connection.close("it did not say hello", true), limits.handshakeMsMax);
    timer.unref();
    this.#takeIn(connection);
  }

  /** If there are too many, we close the oldest that has not said hello: an honest client says it within a moment. */
  #takeIn(stranger: Pick<Connection, "close">): void {
    const [oldest] = this.#strangers;
    if (this.#strangers.size >= limits.strangersMax) oldest?.close("others want to get in");
    this.#strangers.add(stranger);
  }

  #isMeantBy({ role, cluster }: Hello): boolean {
    return (
      equalBytes(cluster, this.#options.cluster) || (role === "client" && equalBytes(cluster, anyCluster))
    );
  }

  #identify({ key, from, cluster }: Hello, visitor: Visitor): ReturnType<ClientGuard["identify"]> {
    const asAgent = equalBytes(cluster, this.#options.cluster) ? agentNamed(from) : undefined;
    return this.#options.clients.clientGuard.identify(visitor, { token: key, asAgent });
  }

  /** `client`: who it is, or why it may not come in; undefined for an agent, or a client of another cluster. */
  #greet(
    hello: Hello,
    client: ClientId | QuorateError | undefined,
    connection: Connection,
    visitor: Visitor,
  ): void {
    const { agent, cluster, network } = this.#options;
    const version = client instanceof QuorateError ? client : this.#versionWith(hello, visitor);
    if (typeof version !== "number") {
      // Gossip dials every agent that it hears of, so such refusals are normal and not logged.
      if (hello.role !== "gossip") {
        const { members, strangers } = this.#refusals;
        const told = visitor.party === undefined ? strangers : members;
        told.note(hello.from || "a client", visitor.where, version.message);
      }
      connection.end(encodeFrame("refuse", "", encodeRefuse(version)).parts, "refused");
      return;
    }
    const welcome = encodeFrame(
      "welcome",
      "",
      encodeWelcome({
        version,
        cluster,
        agent,
        rules: rulesNumberMax,
        ...(network.key !== undefined && { key: network.key }),
      }),
    );
    connection.sendAtOnce(welcome.parts);
    if (typeof client === "string") this.#welcomeClient(connection, client, visitor.where, version);
    else {
      const { handler, source } =
        hello.role === "gossip"
          ? present(this.#options.gossip, "who can't gossip is refused")(connection, hello.from as AgentId)
          : network.accept(hello.from, hello.role as "control" | "bulk", connection, version);
      connection.use(handler, limits.frameBytesMax, source);
    }
  }

  /** The version to speak, or why it is refused. */
  #versionWith(hello: Hello, visitor: Visitor): WireVersion | Refuse {
    const version = commonVersion(hello, this.#versionMax);
    if (version !== undefined) return this.#refusal(hello, visitor) ?? version;
    const message = `this agent speaks versions ${wireVersionMin} to ${this.#versionMax} of the wire protocol, the other side ${hello.versionMin} to ${hello.versionMax}`;
    return { code: "PROTOCOL", message };
  }

  #refusal(hello: Hello, visitor: Visitor): Refuse | undefined {
    const { agent, network } = this.#options;
    const isClient = hello.role === "client";
    const unproven = isClient ? undefined : this.#unproven(hello, visitor);
    if (unproven !== undefined) return { code: "DENIED", message: unproven };
    // An agent that gossips need not share a group with this one yet.
    const isPeer = !isClient && hello.role !== "gossip";
    if (!this.#isMeantBy(hello)) return { code: "DENIED", message: `this agent ${ofAnotherCluster}` };
    if (hello.to !== "" && hello.to !== agent) {
      return { code: "DENIED", message: `this is agent ${agent}, not ${hello.to}` };
    }
    if (hello.role === "gossip" && this.#options.gossip === undefined) {
      return { code: "DENIED", message: "this agent does not gossip" };
    }
    if (isPeer && !network.awaits(hello.from)) {
      return { code: "DENIED", message: `this agent does not know ${hello.from} yet` };
    }
    const stranger = isPeer ? network.admit(hello.from as AgentId, hello) : undefined;
    if (stranger !== undefined)
      return { code: stranger.code, message: `${stranger.message} ${stranger.hint}` };
    if (isClient && this.#clients.size >= limits.clientConnectionsMax) {
      return { code: "OVERLOADED", message: `${limits.clientConnectionsMax} clients are connected already` };
    }
    return undefined;
  }

  /** The reason why another agent is not who it says, if this agent has keys. */
  #unproven({ from }: Hello, { party, objection }: Visitor): string | undefined {
    const isProven = party?.isAgent === true && party.name === from;
    if (this.#options.credentials === undefined || isProven) return objection;
    return objection ?? `the other side has no certificate of agent ${from}`;
  }

  #welcomeClient(connection: Connection, id: ClientId, where: string, version: WireVersion): void {
    const client = new ClientConnection(connection, id, version, this.#options.clients, this);
    this.#clients.set(client, where);
    connection.use(client, limits.clientFrameBytesMax, client);
  }

  // ── events from client connections ──

  /** The bytes buffered for a client changed by `byBytes`. */
  held(byBytes: number): void {
    this.#heldBytes += byBytes;
    if (this.#heldBytes <= limits.agentAnswersBytesMax) return;
    slowest(this.#clients.keys())?.giveUp(
      "too many clients do not read their answers, and this one has the largest backlog",
    );
  }

  gone(client: ClientConnection, reason: string, malformed: boolean): void {
    const where = this.#clients.get(client) ?? "";
    this.#clients.delete(client);
    if (client === this.#lastProposer) this.#lastProposer = undefined;
    if (malformed) this.#refusals.members.noteBroken("the connection of a client", where, reason);
  }
}

/** Two capital letters, as in GET. Read as a frame length, they would exceed the limit for a first frame. */
function isHttp([first = 0, second = 0]: Uint8Array): boolean {
  return [first, second].every((byte) => byte >= 0x41 && byte <= 0x5a);
}

function turnAway(socket: Socket): void {
  socket.on("error", () => {});
  socket.destroy();
}

/** The client with the most buffered bytes. */
function slowest(clients: Iterable<ClientConnection>): ClientConnection | undefined {
  let found: ClientConnection | undefined;
  for (const client of clients) {
    if (found === undefined || client.heldBytes > found.heldBytes) found = client;
  }
  return found;
}

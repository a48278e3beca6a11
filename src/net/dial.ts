/** Opens a connection to an agent and says hello: for agents and clients. */
import { connect, Socket } from "node:net";
import tls from "node:tls";
import { equalBytes } from "../core/bytes.ts";
import { MalformedError, notDone, QuorateError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import { wireVersionMax, wireVersionMin, type WireVersion } from "../core/wire-version.ts";
import { denied, isDenial } from "../files/access.ts";
import { beyondReach, formatAddress, isWithinReach, type HostPort } from "../platform/address.ts";
import { answerTimer } from "../platform/timer.ts";
import { Connection, isSecure, type ConnectionHandler, type FrameSource } from "./connection.ts";
import { encodeFrame, type Frame } from "./frame.ts";
import {
  decodeRefuse,
  decodeWelcome,
  encodeHello,
  welcomedVersion,
  type Hello,
  type Welcome,
} from "./handshake.ts";
import { anyCluster, ofAnotherCluster } from "../files/cluster-id.ts";
import { throughShortPath } from "../files/socket-path.ts";
import { lookUp } from "./name-lookup.ts";
import { dialledName, distrust, onlyWithKeys, partyAt, type Credentials } from "./tls/credentials.ts";
import { deniedStart } from "../state/access.ts";
import { deniedError } from "./gateway.ts";

export interface DialOptions {
  /** A Unix socket's path, or where an agent listens. */
  readonly to: string | HostPort;
  /** With credentials, TCP connections use TLS. Without, only this machine may be dialled. */
  readonly credentials?: Credentials | undefined;
  readonly hello: Omit<Hello, "versionMin" | "versionMax">;
  /** Speak no version above this one. Default: the newest. */
  readonly versionMax?: WireVersion;
  readonly source: FrameSource;
  readonly frameBytesMax: number;
  /** Called at most once, when the other side has answered our TLS handshake. */
  readonly secured?: () => void;
  /** Called at most once, when the other side said welcome; gives the handler for what follows. */
  readonly welcomed: (welcome: Welcome, connection: Connection, version: WireVersion) => ConnectionHandler;
  /** Called at most once, instead of `welcomed`: no agent answers there, or it refuses. */
  readonly failed: (error: QuorateError) => void;
}

/** Returns the connection, so that the attempt can be given up; neither callback comes from inside this call. */
export function dial(options: DialOptions): Connection {
  const { to, hello, versionMax = wireVersionMax } = options;
  const withVersions = { ...hello, versionMin: wireVersionMin, versionMax };
  const socket = socketTo(to, options.credentials);
  let failure: QuorateError | undefined;
  const fail = (error: QuorateError): void => {
    failure ??= error;
    connection.close(error.message);
  };
  const connection = new Connection(
    socket,
    {
      frame: (frame) => {
        timer.clear();
        try {
          greeted(frame, options, connection, socket);
        } catch (error) {
          fail(error instanceof QuorateError ? error : brokenGreeting(to, error));
        }
      },
      closed: (reason, malformed) => {
        timer.clear();
        options.failed(
          failure ??
            (malformed ? brokenGreeting(to, new MalformedError(reason)) : unreachableAgent(to, reason)),
        );
      },
    },
    limits.handshakeBytesMax,
  );
  const timer = answerTimer(limits.handshakeMsMax, () => {
    fail(unreachableAgent(to, `nothing came back within ${limits.handshakeMsMax} ms`));
  });
  timer.unref();
  const greet = (): void => connection.sendAtOnce(encodeFrame("hello", "", encodeHello(withVersions)).parts);
  socket.prependListener("error", (error: NodeJS.ErrnoException) => {
    const why = explainSocketError(to, socket, error);
    if (why !== undefined) fail(why);
  });
  if (typeof to !== "string" && !isSecure(socket)) keepWithinReach(socket, to, fail);
  if (isSecure(socket)) socket.once("secureConnect", greet).once("secureConnect", () => options.secured?.());
  else greet();
  return connection;
}

/** Explains a permission or TLS error; undefined for an ordinary connection failure. */
function explainSocketError(
  to: string | HostPort,
  socket: Socket,
  error: NodeJS.ErrnoException,
): QuorateError | undefined {
  if (error.code === "EPERM") {
    const hint =
      "Allow Unix sockets in the sandbox, run this outside of it, or use the tools of `quorate mcp`.";
    return notDone("DENIED", `A sandbox or firewall forbids connecting to ${target(to)}.`, hint, error);
  }
  // The socket belongs to another user's agent.
  if (typeof to === "string") return isDenial(error) ? denied(to, error) : undefined;
  return isSecure(socket) ? explainTlsError(target(to), error) : undefined;
}

/** Without keys we dial only this machine. Any name may resolve to a remote address, so we check the lookup too. */
function keepWithinReach(socket: Socket, to: HostPort, fail: (error: QuorateError) => void): void {
  const check = (host: string): void => {
    const at = { host, port: to.port };
    if (!isWithinReach(at, undefined)) fail(beyondReach(at, "address of an agent"));
  };
  check(to.host);
  socket.on("lookup", (_error: Error | null, host: string | undefined) => {
    if (host !== undefined) check(host);
  });
}

function socketAt(path: string): Socket {
  try {
    return throughShortPath(path, (short) => connect(short));
  } catch (error) {
    return new Socket().destroy(error as Error);
  }
}

function socketTo(to: string | HostPort, credentials: Credentials | undefined): Socket {
  if (typeof to === "string") return socketAt(to);
  const { host, port } = to;
  if (credentials === undefined)
    return isWithinReach(to, undefined) ? connect({ host, port, lookup: lookUp }) : new Socket();
  // An agent's identity is its name, not its host: `greeted` checks it against the welcome.
  const checkServerIdentity = (): undefined => undefined;
  // We set this explicitly. Otherwise NODE_TLS_REJECT_UNAUTHORIZED, set for another purpose, would turn the check off.
  const rejectUnauthorized = true;
  return tls.connect({
    host,
    port,
    lookup: lookUp,
    secureContext: credentials.context,
    checkServerIdentity,
    rejectUnauthorized,
    // The server needs a name to pick its context: see `Entrance`.
    servername: dialledName,
  });
}

export const closedBeforeTls = "closed the connection before the TLS handshake finished";

/** Explains a failed TLS handshake or a rejected certificate; undefined for a plain network error. */
function explainTlsError(where: string, error: NodeJS.ErrnoException): QuorateError | undefined {
  const isOfNetwork = error.syscall !== undefined || error.code?.startsWith("ERR_SOCKET") === true;
  // Node reports an `AggregateError` if all addresses of a host name fail.
  if (isOfNetwork || error instanceof AggregateError) return undefined;
  if (error.code === "ECONNRESET") {
    return notDone(
      "CANNOT_CONNECT",
      `The server at ${where} ${closedBeforeTls}.`,
      "If it is an agent, it has no keys, or is just ending. Start it with keys, or leave them out here.",
      error,
    );
  }
  if (error.code?.startsWith("ERR_SSL") === true) {
    return notDone(
      "PROTOCOL",
      `The server at ${where} does not speak TLS 1.3, as agents with keys do.`,
      "Check the address; another program may listen there.",
      error,
    );
  }
  const why = distrust(error.message, "the clock here");
  return notDone(
    "DENIED",
    `What answers at ${where} is not trusted: ${why}.`,
    "Both sides need keys of the same authority that have not ended (`quorate keys`), and a clock that is right.",
    error,
  );
}

const refusalHints: Readonly<Record<string, string>> = {
  NO_QUORUM: "Try again when a majority of the agents runs.",
  NOT_READY: "Try again in a moment.",
  OVERLOADED: "Close connections that you no longer need, or use another agent.",
};
const keysHint =
  "Give keys of the same authority with --keys; `quorate keys` makes them. With a token, give its authority.crt.";

/** Handles the first frame. Throws unless it is a welcome from the expected agent. */
function greeted(frame: Frame, options: DialOptions, connection: Connection, socket: Socket): void {
  const { to, hello, versionMax = wireVersionMax } = options;
  if (frame.kind === "refuse") {
    const { code, message } = decodeRefuse(frame.head);
    if (message.startsWith(deniedStart)) throw deniedError(message);
    throw notDone(
      code,
      `The agent at ${target(to)} refuses: ${message}`,
      (message === onlyWithKeys ? keysHint : refusalHints[code]) ??
        "Both sides have to belong to the same cluster, have keys of the same authority that have not ended, or none, and run versions that know each other.",
    );
  }
  if (frame.kind !== "welcome") throw new MalformedError("the first frame is not a welcome");
  const welcome = decodeWelcome(frame.head);
  const party = isSecure(socket) ? partyAt(socket) : undefined;
  if (party !== undefined && party.name !== welcome.agent) {
    throw foreign(to, `it says that it is ${welcome.agent}, with a certificate of ${party.name}`);
  }
  if (hello.to !== "" && welcome.agent !== hello.to) {
    throw foreign(to, `it is agent ${welcome.agent}, not ${hello.to}`);
  }
  if (!equalBytes(hello.cluster, anyCluster) && !equalBytes(hello.cluster, welcome.cluster)) {
    throw foreign(to, `it ${ofAnotherCluster}`);
  }
  const version = welcomedVersion(welcome, versionMax);
  connection.use(options.welcomed(welcome, connection, version), options.frameBytesMax, options.source);
}

function target(to: string | HostPort): string {
  return typeof to === "string" ? to : formatAddress(to);
}

/** The system's error codes for a failed connection, in words. */
const systemReasons: Readonly<Record<string, string>> = {
  ECONNREFUSED: "nothing listens there",
  EHOSTUNREACH: "no way leads there",
  ENETUNREACH: "no way leads there",
  ETIMEDOUT: "nothing came back",
  EPIPE: "it hung up, as it does while it stops or has too many clients",
  ENOTFOUND: "there is no such name",
  EAI_AGAIN: "names can't be looked up now",
};

/** A machine refuses a connection at once if no agent runs there. So silence has other causes. */
export const silenceHint =
  "Check the address and the network, and whether the agent is paused or overloaded: `quorate doctor`.";

export function unreachableAgent(to: string | HostPort, reason: string): QuorateError {
  const [code = ""] = /\bE[A-Z_]{4,}\b/.exec(reason) ?? [];
  const words = systemReasons[code];
  const why = words === undefined ? reason : `${words} (${code})`;
  const isSilent = /nothing came back|no way leads there|was silent/.test(why);
  return notDone(
    "CANNOT_CONNECT",
    `No agent answers at ${target(to)}: ${why}.`,
    isSilent ? silenceHint : "Start it, for example with `quorate up`, or check the address.",
  );
}

function brokenGreeting(to: string | HostPort, cause: unknown): QuorateError {
  const why = cause instanceof Error ? cause.message : String(cause);
  return notDone(
    "PROTOCOL",
    `What answers at ${target(to)} is not a Quorate agent: ${why}.`,
    "Check the address; another program may listen there.",
    cause,
  );
}

/** Unlike a refusal, this is worth a retry: our own agent may come back to that address. */
export function foreignAgent(to: string): QuorateError {
  return unreachableAgent(to, `it ${ofAnotherCluster}`);
}

function foreign(to: string | HostPort, why: string): QuorateError {
  return notDone(
    "DENIED",
    `The agent at ${target(to)} is not the one that is meant: ${why}.`,
    "Check the addresses in the cluster file.",
  );
}

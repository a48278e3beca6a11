/**
 * The first frames of every connection: the side that dials sends `hello`, the other answers `welcome`, or `refuse` and closes.
 * `docs/wire.md` has the layout.
 */
import { ByteReader, ByteWriter, equalBytes } from "../core/bytes.ts";
import { errorCodes, MalformedError, type Code } from "../core/errors.ts";
import { agentId, publicKeyBytes } from "../core/ids.ts";
import { encodeText } from "../core/text.ts";
import { wireVersionMin, type WireVersion } from "../core/wire-version.ts";
import { clusterIdBytes } from "../files/cluster-id.ts";

const wireMagic = encodeText("QUORATE\n");
/** `control` carries urgent messages and the log, `bulk` long transfers, `gossip` what is too large for a datagram. */
export type ConnectionRole = "control" | "bulk" | "client" | "gossip";

const roles: readonly (ConnectionRole | undefined)[] = [undefined, "control", "bulk", "client", "gossip"];

export interface Hello {
  readonly versionMin: number;
  readonly versionMax: number;
  readonly role: ConnectionRole;
  readonly cluster: Uint8Array;
  /** An agent's id; a client may leave it empty or give a name for the log. */
  readonly from: string;
  /** The agent that is meant to be there; empty: whichever. */
  readonly to: string;
  /** An agent's public key, which identifies it, or a client's token. Absent: it has none, or speaks only wire version 1. */
  readonly key?: Uint8Array;
  /** The newest rules that the agent's program knows (`core/rules.ts`); only with a key. Absent: the first ones. */
  readonly rules?: number;
}

export interface Welcome {
  readonly version: number;
  readonly cluster: Uint8Array;
  readonly agent: string;
  /** `key` and `rules` mean the same as in `Hello`. */
  readonly key?: Uint8Array;
  readonly rules?: number;
}

export interface Refuse {
  readonly code: Code;
  readonly message: string;
}

export function encodeHello(hello: Hello): Uint8Array {
  const writer = new ByteWriter()
    .raw(wireMagic)
    .uint16(hello.versionMin)
    .uint16(hello.versionMax)
    .uint8(roles.indexOf(hello.role))
    .raw(hello.cluster)
    .text(hello.from)
    .text(hello.to);
  return withProgram(writer, hello);
}

/** Who the agent is, and what its program knows. */
type Program = Pick<Hello, "key" | "rules">;

function withProgram(writer: ByteWriter, { key, rules }: Program): Uint8Array {
  if (key !== undefined) writer.bytes(key);
  if (key !== undefined && rules !== undefined) writer.uint16(rules);
  return writer.finish();
}

/** Reads the optional fields that are present. */
function programIn(reader: ByteReader): Program {
  if (reader.remaining < 4 + publicKeyBytes) return {};
  const key = reader.bytes().slice();
  if (key.length !== publicKeyBytes) throw new MalformedError("a public key has 32 bytes");
  return reader.remaining < 2 ? { key } : { key, rules: reader.uint16() };
}

/** Throws {@link MalformedError}. Fields behind the known ones are ignored: a later version may add some. */
export function decodeHello(head: Uint8Array): Hello {
  const reader = new ByteReader(head);
  if (!equalBytes(reader.raw(wireMagic.length), wireMagic)) {
    throw new MalformedError("the magic bytes are wrong");
  }
  const versionMin = reader.uint16();
  const versionMax = reader.uint16();
  const role = roles[reader.uint8()];
  if (role === undefined) throw new MalformedError("a connection for an unknown purpose");
  const cluster = reader.raw(clusterIdBytes).slice();
  const from = reader.text();
  const to = reader.text();
  if (from.length > 64 || to.length > 64) throw new MalformedError("a name is longer than 64 characters");
  if (role !== "client") agentId(from);
  return { versionMin, versionMax, role, cluster, from, to, ...programIn(reader) };
}

export function encodeWelcome(welcome: Welcome): Uint8Array {
  const writer = new ByteWriter().uint16(welcome.version).raw(welcome.cluster).text(welcome.agent);
  return withProgram(writer, welcome);
}

export function decodeWelcome(head: Uint8Array): Welcome {
  const reader = new ByteReader(head);
  const version = reader.uint16();
  const cluster = reader.raw(clusterIdBytes).slice();
  return { version, cluster, agent: agentId(reader.text()), ...programIn(reader) };
}

export function encodeRefuse(refuse: Refuse): Uint8Array {
  return new ByteWriter().text(refuse.code).text(refuse.message).finish();
}

export function decodeRefuse(head: Uint8Array): Refuse {
  const reader = new ByteReader(head);
  const code = reader.text();
  const message = reader.text();
  return { code: Object.hasOwn(errorCodes, code) ? (code as Code) : "PROTOCOL", message };
}

/** The highest version that both speak, where this side speaks none above `versionMax`; undefined where there is none. */
export function commonVersion(hello: Hello, versionMax: WireVersion): WireVersion | undefined {
  const version = Math.min(hello.versionMax, versionMax);
  return version >= Math.max(hello.versionMin, wireVersionMin) ? (version as WireVersion) : undefined;
}

/** The version that was welcomed. Throws {@link MalformedError} where it was not offered. */
export function welcomedVersion(welcome: Welcome, versionMax: WireVersion): WireVersion {
  const { version } = welcome;
  if (version < wireVersionMin || version > versionMax) {
    throw new MalformedError(`it answers in version ${version} of the wire protocol, which was not offered`);
  }
  return version as WireVersion;
}

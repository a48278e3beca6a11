/**
 * The datagrams of Go's memberlist, which serf and alertmanager use: converts our messages to its bytes, and back.
 *
 * memberlist has no generation, so it is always 0. It has no shared values. Each member announces its protocol versions,
 * and they are repeated in every claim about it: here they are the first bytes of the card's metadata.
 */
import { assert, unreachable } from "../../core/assert.ts";
import { concatBytes } from "../../core/bytes.ts";
import { crc32 } from "../../core/checksum.ts";
import { MalformedError } from "../../core/errors.ts";
import { isAgentId, type AgentId } from "../../core/ids.ts";
import { limits } from "../../core/limits.ts";
import type { Accusation, Card } from "../../gossip/claims.ts";
import type { GossipMessage, Note, Rumour } from "../../gossip/messages.ts";
import { addressOf, endpointOf } from "./endpoint.ts";
import { decompress } from "./lzw.ts";
import { pack, uint32Max, Unpacker, type GoStruct, type Packable } from "./msgpack.ts";

/** The first byte of each message on the wire. */
export const kinds = {
  ping: 0,
  pingRequest: 1,
  ack: 2,
  suspect: 3,
  alive: 4,
  dead: 5,
  exchange: 6,
  compound: 7,
  note: 8,
  compressed: 9,
  encrypted: 10,
  nack: 11,
  checked: 12,
  error: 13,
  labelled: 244,
} as const;

/** Protocol versions of memberlist (lowest, highest, current), and then of the program that uses it. */
export type ProtocolVersions = readonly [number, number, number, number, number, number];
const versionsBytes = 6;
/** The rest of the metadata is for the program. */
export const tagsBytesMax: number = limits.metadataBytesMax - versionsBytes;
/** The longest message of a program that still fits into one rumour. */
export const noteBytesMax: number = limits.newsBytesMax - 3;

const checksumBytes = 4;
const compoundPartsMax = 255;
/** A compound message may be compressed, and contain others. Real programs nest once. */
const nestingMax = 4;

export function metadataOf(versions: ProtocolVersions, tags: Uint8Array): Uint8Array {
  assert(tags.length <= tagsBytesMax, "a member's metadata is within its limit");
  return concatBytes([Uint8Array.from(versions), tags]);
}

/** The program's part of the metadata. */
export function tagsOf({ metadata }: Card): Uint8Array {
  return metadata.subarray(versionsBytes);
}

// ── writing ──

/**
 * The message as datagrams of at most `bytesMax` bytes. Empty if memberlist has no such message; longer parts are left
 * out. `cardOf` gives the address for a ping request, which memberlist needs beside the name.
 */
export function packetsOf(
  message: GossipMessage,
  bytesMax: number,
  cardOf: (member: AgentId) => Card | undefined,
): readonly Uint8Array[] {
  const question = questionBody(message, cardOf);
  const news = "news" in message ? message.news.flatMap((rumour) => rumourBody(rumour) ?? []) : [];
  const packets: Uint8Array[] = [];
  let parts: Uint8Array[] = [];
  let room = 0;
  for (const part of question === undefined ? news : [question, ...news]) {
    if (part.length > bytesMax) continue;
    if (part.length + 2 > room || parts.length === compoundPartsMax) {
      if (parts.length > 0) packets.push(compound(parts));
      parts = [];
      room = bytesMax - 2;
    }
    parts.push(part);
    room -= part.length + 2;
  }
  if (parts.length > 0) packets.push(compound(parts));
  return packets;
}

function compound(parts: readonly Uint8Array[]): Uint8Array {
  if (parts.length === 1) return parts[0]!;
  const lengths = parts.flatMap(({ length }) => [length >> 8, length & 0xff]);
  return concatBytes([Uint8Array.of(kinds.compound, parts.length, ...lengths), ...parts]);
}

/** Length of a rumour in a datagram. */
export function newsBytes(rumour: Rumour): number {
  return 2 + (rumourBody(rumour)?.length ?? 0);
}

export function bodyOf(kind: number, fields: Packable): Uint8Array {
  return concatBytes([Uint8Array.of(kind), pack(fields)]);
}

function questionBody(
  message: GossipMessage,
  cardOf: (member: AgentId) => Card | undefined,
): Uint8Array | undefined {
  switch (message.kind) {
    case "ping":
      return bodyOf(kinds.ping, { Node: message.to, SeqNo: message.sequence });
    case "ack":
      return bodyOf(kinds.ack, { Payload: undefined, SeqNo: message.sequence });
    case "nack":
      return bodyOf(kinds.nack, { SeqNo: message.sequence });
    case "pingRequest": {
      const card = cardOf(message.target);
      if (card === undefined) return undefined;
      const { host, port } = endpointOf(card.address);
      const { target, sequence } = message;
      return bodyOf(kinds.pingRequest, {
        Nack: true,
        Node: target,
        Port: port,
        SeqNo: sequence,
        Target: host,
      });
    }
    case "news":
    case "exchange":
    case "compare":
    case "versions":
    case "deltas":
    case "receipt":
      return undefined;
    default:
      return unreachable(message);
  }
}

function rumourBody(rumour: Rumour): Uint8Array | undefined {
  switch (rumour.kind) {
    case "alive": {
      const { Name, ...fields } = cardFields(rumour);
      return bodyOf(kinds.alive, { ...fields, Node: Name });
    }
    case "suspect":
      return bodyOf(kinds.suspect, accusationFields(rumour));
    case "dead":
      return bodyOf(kinds.dead, accusationFields(rumour));
    case "left":
      // In memberlist, a member that declares itself dead has left.
      return bodyOf(kinds.dead, accusationFields({ ...rumour, by: rumour.member }));
    case "note":
      return concatBytes([Uint8Array.of(kinds.note), rumour.bytes]);
    case "delta":
      return undefined;
    default:
      return unreachable(rumour);
  }
}

function accusationFields({ member, incarnation, by }: Accusation): Packable {
  return { From: by, Incarnation: incarnation, Node: member };
}

/** For an exchange. In a rumour, the name has another key. */
export function cardFields(card: Card): { readonly Name: string; readonly [name: string]: Packable } {
  const { host, port } = endpointOf(card.address);
  return {
    Addr: host,
    Incarnation: card.incarnation,
    Meta: tagsOf(card),
    Name: card.member,
    Port: port,
    Vsn: card.metadata.subarray(0, versionsBytes),
  };
}

// ── reading ──

/** The messages in a datagram, unwrapped. Throws {@link MalformedError}. */
export function bodiesOf(packet: Uint8Array, nesting = 0): readonly Uint8Array[] {
  if (nesting > nestingMax) throw new MalformedError("messages are nested too deeply");
  const content = packet.subarray(1);
  switch (packet[0]) {
    case kinds.checked: {
      if (content.length < checksumBytes) throw new MalformedError("a checksum is truncated");
      const body = content.subarray(checksumBytes);
      const expected = new DataView(content.buffer, content.byteOffset).getUint32(0);
      if (crc32(body) !== expected) throw new MalformedError("a checksum does not match");
      return bodiesOf(body, nesting + 1);
    }
    case kinds.compressed:
      return bodiesOf(decompressed(new Unpacker(content), limits.memberlistPacketBytesMax), nesting + 1);
    case kinds.compound:
      return partsOf(content).flatMap((part) => bodiesOf(part, nesting + 1));
    case undefined:
    default:
      return [packet];
  }
}

export function decompressed(content: Unpacker, bytesMax: number): Uint8Array {
  const fields = content.fields();
  if (fields.number("Algo") !== 0) throw new MalformedError("an unknown compression");
  return decompress(fields.bytes("Buf"), bytesMax);
}

function partsOf(content: Uint8Array): readonly Uint8Array[] {
  const count = content[0] ?? 0;
  let at = 1 + 2 * count;
  const parts: Uint8Array[] = [];
  for (let place = 0; place < count; place++) {
    const end = at + content[1 + 2 * place]! * 256 + content[2 + 2 * place]!;
    if (!(end <= content.length)) throw new MalformedError("a part of a compound message is truncated");
    parts.push(content.subarray(at, end));
    at = end;
  }
  return parts;
}

/** Throws {@link MalformedError}. */
export function readBody(body: Uint8Array): GossipMessage {
  const content = body.subarray(1);
  const kind = body[0];
  if (kind === kinds.note) return { kind: "news", news: [noteOf(content)] };
  const fields = new Unpacker(content).fields();
  switch (kind) {
    case kinds.ping:
      return {
        kind: "ping",
        sequence: sequenceOf(fields),
        to: nameOf(fields, "Node"),
        versions: 0,
        isOverStream: false,
        news: [],
      };
    case kinds.pingRequest:
      return { kind: "pingRequest", sequence: sequenceOf(fields), target: nameOf(fields, "Node"), news: [] };
    case kinds.ack:
      return { kind: "ack", sequence: sequenceOf(fields), news: [] };
    case kinds.nack:
      return { kind: "nack", sequence: sequenceOf(fields) };
    case kinds.alive:
      return { kind: "news", news: [readCard(fields, "Node")] };
    case kinds.suspect:
      return { kind: "news", news: [readAccusation("suspect", fields)] };
    case kinds.dead: {
      const claim = readAccusation("dead", fields);
      return { kind: "news", news: [claim.by === claim.member ? { ...claim, kind: "left" } : claim] };
    }
    case undefined:
    default:
      throw new MalformedError("an unknown kind of message");
  }
}

/** A message of the program. Only the program knows which message replaces an earlier one. */
export function noteOf(bytes: Uint8Array): Note {
  return { kind: "note", topic: "", bytes: bytes.slice() };
}

function sequenceOf(fields: GoStruct): number {
  return fields.number("SeqNo", uint32Max);
}

export function nameOf(fields: GoStruct, field: string): AgentId {
  const name = fields.text(field);
  if (!isAgentId(name)) throw new MalformedError("an invalid member name");
  return name;
}

export function readCard(fields: GoStruct, nameField: "Node" | "Name"): Card {
  const [versions, tags] = [fields.bytes("Vsn"), fields.bytes("Meta")];
  if (versions.length !== versionsBytes) throw new MalformedError("a member has no protocol versions");
  if (tags.length > limits.metadataBytesMax) throw new MalformedError("a member's metadata is too long");
  return {
    kind: "alive",
    member: nameOf(fields, nameField),
    generation: 0,
    incarnation: fields.number("Incarnation", uint32Max),
    address: addressOf({ host: fields.bytes("Addr"), port: fields.number("Port") }),
    metadata: concatBytes([versions, tags]),
  };
}

function readAccusation(kind: "suspect" | "dead", fields: GoStruct): Accusation {
  return {
    kind,
    member: nameOf(fields, "Node"),
    generation: 0,
    incarnation: fields.number("Incarnation", uint32Max),
    by: nameOf(fields, "From"),
  };
}

/** Layouts that several messages and records share. */
import { unlessMalformed } from "../core/errors.ts";
import { isAgentId } from "../core/ids.ts";
import {
  type ByteReader,
  isSound,
  limits,
  MalformedError,
  membersOf,
  publicKeyBytes,
  type Address,
  type AgentId,
  type LogIndex,
  type Members,
  type QuorumSizes,
  type Refusal,
  type Term,
  type Ticket,
  type WireVersion,
} from "../core/index.ts";
import { has } from "./additions.ts";
import {
  checked,
  decode,
  encode,
  fixedBytes,
  list,
  oneOf,
  struct,
  text,
  uint53,
  uint8,
  union,
  type FieldLayouts,
  type FieldWriter,
  type Layout,
} from "./layout.ts";

export const index = uint53 as Layout<LogIndex>;
export const term = uint53 as Layout<Term>;
export const ticket = uint53 as Layout<Ticket>;

export const agent: Layout<AgentId> = {
  write: (id, head) => head.text(id),
  read(head) {
    const id = head.text();
    if (!isAgentId(id)) throw new MalformedError("not a valid agent id");
    return id;
  },
};

// ── members ──

function agents(countMax: number): Layout<readonly AgentId[]> {
  return checked(list(agent, countMax, uint8), (ids) => {
    if (new Set(ids).size !== ids.length) throw new MalformedError("a member is named twice");
  });
}

/** `what`: for errors. */
export function byAgent<T>(what: string, layout: Layout<T>): Layout<ReadonlyMap<AgentId, T>> {
  return {
    write(values, head, tail) {
      head.uint8(values.size);
      for (const [id, value] of values) {
        agent.write(id, head, tail);
        layout.write(value, head, tail);
      }
    },
    read(head, tail) {
      const values = new Map<AgentId, T>();
      const count = head.uint8();
      while (values.size < count) {
        const id = agent.read(head, tail);
        if (values.has(id)) throw new MalformedError(`a member has two ${what}`);
        values.set(id, layout.read(head, tail));
      }
      return values;
    },
  };
}

export const address = text as Layout<Address>;

/** Undefined is written as two zeros. */
export const quorums: Layout<QuorumSizes | undefined> = {
  write: (sizes, head) => head.uint8(sizes?.replicationQuorum ?? 0).uint8(sizes?.electionQuorum ?? 0),
  read(head) {
    const sizes = { replicationQuorum: head.uint8(), electionQuorum: head.uint8() };
    return sizes.replicationQuorum > 0 || sizes.electionQuorum > 0 ? sizes : undefined;
  },
};

type Founders = Pick<Members, "voters" | "outgoing" | "learners">;

const founders: FieldLayouts<Founders> = {
  voters: agents(limits.votersMax),
  outgoing: agents(limits.votersMax),
  learners: agents(limits.learnersMax),
};

export const membersLayout: Layout<Members> = checked(
  struct<Members>({
    ...founders,
    next: agents(limits.votersMax),
    addresses: byAgent("addresses", address),
    keys: byAgent("keys", fixedBytes(publicKeyBytes)),
    quorums,
  }),
  (members) => {
    if (!isSound(members)) throw new MalformedError("inconsistent members");
  },
);

/** The format of the first version, when members did not change. */
export function readFoundingMembers(reader: ByteReader): Members {
  const { voters, outgoing, learners } = struct<Founders>(founders).read(reader, reader);
  return { ...membersOf(voters, learners), outgoing };
}

export function encodeMembers(members: Members): Uint8Array {
  return encode(membersLayout, members);
}

export function decodeMembers(payload: Uint8Array): Members {
  const members = decode(membersLayout, payload);
  if (members.voters.length === 0) throw new MalformedError("an entry without voters");
  return members;
}

/** Metadata of a snapshot's last entry. */
export interface Anchor {
  readonly term: Term;
  /** The logged time at the end of the log when the snapshot was taken, in microseconds. At least that of the entry. */
  readonly time: number;
  /** The members as of that entry. */
  readonly members: Members;
}

const anchorLayout: Layout<Anchor> = struct({ term, time: uint53, members: membersLayout });

export function encodeAnchor(anchor: Anchor): Uint8Array {
  return encode(anchorLayout, anchor);
}

/** Undefined: not a valid anchor. It may come from a peer's file. */
export function decodeAnchor(bytes: Uint8Array): Anchor | undefined {
  const anchor = unlessMalformed(() => decode(anchorLayout, bytes));
  return anchor !== undefined && anchor.term > 0 ? anchor : undefined;
}

// ── refusals ──

/** On the wire, a refusal that names the leader has a kind of its own. */
type WireRefusal =
  | Exclude<Refusal, { readonly kind: "notLeader" }>
  | { readonly kind: "notLeader" }
  | { readonly kind: "notLeaderButOther"; readonly leader: AgentId };

const memberFaults = [
  "joint",
  "noVoters",
  "tooManyVoters",
  "tooManyLearners",
  "fixed",
  "beyondReach",
  "notMember",
] as const;

const nothing: Layout<object> = struct({});

const wireRefusal: Layout<WireRefusal> = union("a refusal", {
  notLeader: [0, nothing],
  notLeaderButOther: [1, struct({ leader: agent })],
  overloaded: [2, struct({ inFlight: uint53, inFlightMax: uint53 })],
  busy: [3, struct({ because: oneOf("a reason", ["memberChange", "transfer", "election"]) })],
  diskFull: [4, nothing],
  closed: [5, nothing],
  badChange: [6, struct({ fault: oneOf("a fault", memberFaults) })],
  notReady: [7, struct({ agents: agents(limits.votersMax) })],
});

function hasRefusal(version: WireVersion, refusal: Refusal): boolean {
  const { kind } = refusal;
  return (
    (kind !== "badChange" || has(version, "refusal.badChange")) &&
    (kind !== "notReady" || has(version, "refusal.notReady")) &&
    (kind !== "busy" || refusal.because !== "election" || has(version, "refusal.busy.election"))
  );
}

function refusalForWire(refusal: Refusal, version: WireVersion): WireRefusal {
  // This also means that nothing was done, so the caller retries.
  if (!hasRefusal(version, refusal)) return { kind: "notLeader" };
  const { kind } = refusal;
  if (kind === "notLeader" && refusal.leader !== undefined)
    return { kind: "notLeaderButOther", leader: refusal.leader };
  // With learners or a joint configuration, there may be more names than readers accept.
  return kind === "notReady" ? { kind, agents: refusal.agents.slice(0, limits.votersMax) } : refusal;
}

export function writeRefusal(writer: FieldWriter, refusal: Refusal, version: WireVersion): void {
  wireRefusal.write(refusalForWire(refusal, version), writer, []);
}

export function readRefusal(reader: ByteReader, version: WireVersion): Refusal {
  const read = wireRefusal.read(reader, reader);
  const refusal: Refusal = read.kind === "notLeaderButOther" ? { ...read, kind: "notLeader" } : read;
  if (!hasRefusal(version, refusal)) throw new MalformedError("a refusal that its version does not have");
  return refusal;
}

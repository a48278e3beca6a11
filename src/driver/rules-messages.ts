/** Messages between members about the rules that they can follow. The drivers exchange them, not the cores. */
import type { AgentId } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { decodeKnownRules, type KnownRules, type RulesView } from "../core/rules.ts";
import type { WireVersion } from "../core/wire-version.ts";
import { agent } from "../log/fields.ts";
import { bytes, list, struct, text, type Kinds } from "../log/layout.ts";

/** To the leader: the rules that this member can follow. */
export interface RulesKnown {
  readonly kind: "rulesKnown";
  /** Encoded by `encodeKnownRules`; the signature covers these bytes. */
  readonly bytes: Uint8Array;
  readonly known: KnownRules;
  /** Empty where members trust each other. */
  readonly signature: Uint8Array;
}

/** From the leader: asks a member which rules it can follow. */
export interface RulesAsked {
  readonly kind: "rulesAsked";
}

/** From the leader: the result of all members' answers. */
export interface RulesNews {
  readonly kind: "rulesNews";
  /** Unused kinds of state, with the members that lack them. */
  readonly missing: ReadonlyMap<string, readonly AgentId[]>;
  /** Members that keep the group from following newer rules: they are disconnected, or run an earlier program. */
  readonly waitsFor: readonly AgentId[];
  /** Kinds of state in use. A member that lacks one can't take part. */
  readonly inUse: readonly string[];
}

export type RulesMessage = RulesKnown | RulesNews | RulesAsked;

/** The wire version that added these messages. Peers with an earlier one don't get them; they know only the first rules. */
export const rulesAddedIn: WireVersion = 3;

/** Whether an entry of the log has set the group's rules, and a peer of that version can't know such entries. */
export function lacksLoggedRules(rules: RulesView | undefined, version: WireVersion = rulesAddedIn): boolean {
  return rules?.inForce.kinds !== undefined && version < rulesAddedIn;
}

const agents = list(agent, limits.kindsOfStateMax);
const signed = struct<Pick<RulesKnown, "bytes" | "signature">>({ bytes, signature: bytes });
const lacking = list(struct<{ name: string; agents: readonly AgentId[] }>({ name: text, agents }), 0xffff);

/** The numbers are on the wire: never change one. */
export const rulesKinds: Kinds<RulesMessage> = {
  rulesKnown: [
    69,
    {
      write: (message, head, tail) => signed.write(message, head, tail),
      read(head, tail) {
        const read = signed.read(head, tail);
        return { ...read, known: decodeKnownRules(read.bytes) };
      },
    },
  ],
  rulesNews: [
    70,
    struct({
      missing: {
        write: (missing, head, tail) =>
          lacking.write(
            Array.from(missing, ([name, without]) => ({ name, agents: without })),
            head,
            tail,
          ),
        read: (head, tail) => new Map(lacking.read(head, tail).map((kind) => [kind.name, kind.agents])),
      },
      waitsFor: agents,
      inUse: list(text, limits.kindsOfStateMax),
    }),
  ],
  rulesAsked: [71, struct({})],
};

export function isRulesMessage(message: object): message is RulesMessage {
  return (message as RulesMessage).kind in rulesKinds;
}

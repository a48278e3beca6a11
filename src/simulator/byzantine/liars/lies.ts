/**
 * All lies, by name. A liar's core follows the protocol. Its lie then replaces each outgoing message, separately for each receiver, and may
 * add others. It only signs with its own key.
 */
import { emptyBytes } from "../../../core/bytes.ts";
import type { AgentId, Sequence, Term } from "../../../core/ids.ts";
import type { Batch, CheckpointProof, NewView, PrePrepare, Status } from "../../../pbft/messages.ts";
import { primaryOf } from "../../../pbft/state.ts";
import type { Lie } from "../group.ts";
import type { GroupMessage } from "../member.ts";
import { changeForger, newViewForger, otherBatches, otherNewView } from "./forgeries.ts";
import type { LiarTools } from "./liar-tools.ts";
import { mutated, otherBatch } from "./mutations.ts";

type MakeLie = (tools: LiarTools) => Lie;

const nothing: readonly GroupMessage[] = [];

const withheldKinds: readonly (readonly GroupMessage["kind"][])[] = [
  ["prePrepare"],
  ["prepare"],
  ["commit"],
  ["viewChange"],
  ["newView"],
  ["decisions"],
  ["checkpoint", "checkpointNews", "snapshot"],
];

function digestText(digest: Uint8Array): string {
  return digest.join();
}

/** As the primary, proposes changed batches, the same to all members, without further messages for them. */
function proposingInstead(tools: LiarTools, alter: (batch: Batch) => Batch): Lie {
  let last: { readonly from: PrePrepare; readonly said: GroupMessage } | undefined;
  return (message) => {
    if (message.kind !== "prePrepare") return [message];
    if (last?.from.batch !== message.batch || last.from.view !== message.view) {
      last = { from: message, said: tools.signed({ ...message, batch: alter(message.batch) }) };
    }
    return [last.said];
  };
}

/** Prepares and commits for a changed batch: the liar's core sends none for it. */
function votesFor({ view, sequence, batch }: PrePrepare, tools: LiarTools): readonly GroupMessage[] {
  const digest = tools.state.digests.ofBatch(batch);
  return (["prepare", "commit"] as const).map((kind) =>
    tools.signed({ kind, view, sequence, digest, signature: emptyBytes }),
  );
}

function unproven(proof: CheckpointProof): CheckpointProof {
  return { ...proof, signatures: proof.signatures.slice(1) };
}

export type LieName =
  | "keepsSilent"
  | "withholds"
  | "isSlow"
  | "starves"
  | "equivocates"
  | "votesTwice"
  | "signsBadly"
  | "mutates"
  | "talksNonsense"
  | "altersBatches"
  | "hurries"
  | "liesOfCheckpoints"
  | "wantsFarViews"
  | "forgesChanges"
  | "forgesNewViews"
  | "alwaysComplains"
  | "liesOfItself"
  | "forgesDecisions"
  | "replays"
  | "floods";

const lies: Readonly<Record<LieName, MakeLie>> = {
  // ── withheld messages ──

  keepsSilent: () => () => nothing,

  /** Withholds some kinds of messages from some members. */
  withholds: ({ prng, others }) => {
    const kinds = new Set(prng.shuffled(withheldKinds).slice(0, 3).flat());
    const victims = new Set(prng.shuffled(others).slice(0, prng.between(1, Math.max(1, others.length - 1))));
    return (message, to) => (victims.has(to) && kinds.has(message.kind) ? nothing : [message]);
  },

  /** Delays proposals by roughly the view change timeout. */
  isSlow: (tools) => {
    const delay = tools.prng.between(20_000, 400_000);
    return (message, to) => {
      if (message.kind !== "prePrepare" && message.kind !== "newView") return [message];
      tools.send(to, message, delay);
      return nothing;
    };
  },

  /** Never orders the requests of one member. */
  starves: (tools) => {
    const victim = tools.prng.between(0, tools.others.length);
    return proposingInstead(tools, (batch) => ({
      ...batch,
      requests: batch.requests.filter(({ proposer }) => proposer !== victim),
    }));
  },

  // ── changed messages ──

  /** Proposes two batches with the same sequence number. Half of the correct members get the second one, which all liars support there. */
  equivocates: (tools) => {
    const { collusion, state } = tools;
    const { variants } = collusion;
    return (message, to) => {
      if (message.kind === "prePrepare") {
        if (!collusion.deceived.has(to)) return [message, ...votesFor(message, tools)];
        const batch = { ...message.batch, time: message.batch.time + 1 };
        variants.set(digestText(state.digests.ofBatch(message.batch)), state.digests.ofBatch(batch));
        const other = { ...message, batch };
        return [tools.signed(other), ...votesFor(other, tools)];
      }
      if (!collusion.deceived.has(to)) return [message];
      if (message.kind !== "prepare" && message.kind !== "commit") return [message];
      const digest = variants.get(digestText(message.digest));
      return digest === undefined ? [message] : [tools.signed({ ...message, digest })];
    };
  },

  /** Sends two contradicting votes to all members. */
  votesTwice: (tools) => (message) =>
    message.kind === "prepare" || message.kind === "commit"
      ? tools.prng.shuffled([message, mutated(message, tools)])
      : [message],

  /** Some of its signatures are invalid. Such messages must not count as votes or as evidence. */
  signsBadly:
    ({ prng }) =>
    (message) => {
      if (!("signature" in message) || prng.chance(0.5)) return [message];
      return [{ ...message, signature: message.signature.map((byte, at) => (at === 5 ? byte ^ 1 : byte)) }];
    },

  mutates: (tools) => (message) => [tools.prng.chance(0.3) ? mutated(message, tools) : message],

  talksNonsense: (tools) => (message) =>
    tools.prng.chance(0.3) ? [mutated(message, tools, "wildly"), message] : [message],

  altersBatches: (tools) => proposingInstead(tools, (batch) => otherBatch(batch, tools)),

  /** Stamps each batch further ahead than the one before. Backups must refuse those too far ahead of their clocks. */
  hurries: (tools) => {
    let ahead = 0;
    return proposingInstead(tools, (batch) => {
      ahead += 9_900_000;
      return { ...batch, time: batch.time + ahead, setsClock: true };
    });
  },

  /** Votes for a wrong state, and shows checkpoints with too few signatures. */
  liesOfCheckpoints: (tools) => (message) => {
    if (message.kind === "checkpointNews") return [{ ...message, proof: unproven(message.proof) }];
    if (message.kind === "snapshotNews")
      return [{ ...message, proof: { ...message.proof, checkpoint: unproven(message.proof.checkpoint) } }];
    if (message.kind !== "checkpoint" && message.kind !== "snapshot") return [message];
    return [tools.signed({ ...message, digest: new Uint8Array(32).fill(3) })];
  },

  // ── views ──

  wantsFarViews: (tools) => (message) => {
    if (message.kind !== "status" && message.kind !== "viewChange") return [message];
    const further = tools.prng.pick([1, 2, 3, 1000, 2 ** 40, Number.MAX_SAFE_INTEGER]);
    const view = Math.min(message.view + further, Number.MAX_SAFE_INTEGER) as Term;
    const known = message.kind === "viewChange" ? message : tools.collusion.of("viewChange").at(-1);
    const change = known && tools.signedChange({ ...known, view });
    return change === undefined ? [message] : [message, change];
  },

  forgesChanges: (tools) => {
    const forge = changeForger(tools);
    return (message) => (message.kind === "viewChange" ? [forge(message)] : [message]);
  },

  forgesNewViews: (tools) => {
    const { prng } = tools;
    const forge = prng.pick([
      newViewForger(tools),
      newViewForger(tools),
      (message: NewView) => otherNewView(message, tools),
      undefined,
    ]);
    const saysMore = prng.chance(0.7);
    return (message) => {
      if (message.kind !== "newView" || primaryOf(tools.state, message.view) !== tools.place)
        return [message];
      const said = forge === undefined ? message : forge(message);
      if (!saysMore) return [said];
      return [said, ...otherBatches(said, tools).flatMap((other) => [other, ...votesFor(other, tools)])];
    };
  },

  alwaysComplains: () => (message) =>
    message.kind === "status" ? [{ ...message, complains: true }] : [message],

  // ── status and decisions ──

  liesOfItself: (tools) => (message) => {
    if (message.kind !== "status") return [message];
    const { prng } = tools;
    const off = (value: number): number => Math.max(0, value + prng.pick([-100, -1, 0, 1, 100]));
    const status: Status = {
      ...message,
      view: off(message.view) as Term,
      isActive: prng.chance(0.5),
      complains: prng.chance(0.5),
      stable: off(message.stable) as Sequence,
      executed: off(message.executed) as Sequence,
      asks: prng.chance(0.5),
    };
    return [status];
  },

  forgesDecisions: (tools) => (message) => {
    if (message.kind !== "decisions") return [message];
    const decisions = message.decisions.map((decision) =>
      tools.prng.chance(0.5) ? decision : { ...decision, batch: otherBatch(decision.batch, tools) },
    );
    return [{ ...message, decisions }];
  },

  /** Repeats old messages of any member as if they were new. Most have valid signatures, but must not count again. */
  replays: (tools) => (message) => {
    const { collusion, prng } = tools;
    if (message.kind === "prePrepare") {
      const old = collusion.of("request").map(({ request }) => request);
      const requests = [...message.batch.requests, ...prng.shuffled(old).slice(0, 2)];
      return [tools.signed({ ...message, batch: { ...message.batch, requests } })];
    }
    return collusion.heard.length > 0 && prng.chance(0.3) ? [prng.pick(collusion.heard), message] : [message];
  },

  /** Sends many requests of its own, with different contents under the same number. */
  floods: (tools) => {
    // Each request causes more messages of the liar, and so more requests. Without a limit the run would never end.
    let left = 100;
    return (message, to) => {
      const { prng, state } = tools;
      if (left === 0 || !prng.chance(0.1)) return [message];
      left -= 1;
      const number = state.nextNumber + prng.pick([0, 0, 0, 1, -1, 2000]);
      const request = prng.chance(0.2)
        ? tools.signedRequest({
            proposer: tools.place,
            number: 1,
            commands: emptyBytes,
            signature: emptyBytes,
          })
        : tools.invented(Math.max(1, number));
      tools.send(to, { kind: "request", request });
      return [message];
    };
  },
};

export const lieNames = Object.keys(lies) as readonly LieName[];

/** Uses one of the lies at a time, and sometimes switches. */
export function inTurn(tools: LiarTools, names: readonly LieName[], told: (name: LieName) => void): Lie {
  const choose = (): Lie => {
    const name = tools.prng.pick(names);
    told(name);
    return lies[name](tools);
  };
  let lie = choose();
  return (message: GroupMessage, to: AgentId) => {
    if (names.length > 1 && tools.prng.chance(0.005)) lie = choose();
    return lie(message, to);
  };
}

/** Selects the liars of a run and their lies. */
import { present } from "../../../core/assert.ts";
import { digestBytes } from "../../../core/cryptography.ts";
import type { AgentId, LogIndex } from "../../../core/ids.ts";
import type { Prng } from "../../../core/prng.ts";
import type { SnapshotProof } from "../../../pbft/messages.ts";
import type { ByzantineGroup } from "../group.ts";
import { stateOf, type TakenSnapshot } from "../member.ts";
import { cheapHash } from "../simulated-keys.ts";
import { LiarTools, Collusion } from "./liar-tools.ts";
import { inTurn, lieNames, type LieName } from "./lies.ts";

/** Lies with the most potential for damage are listed several times. */
const weightedLies: readonly LieName[] = [
  ...lieNames,
  ...(["forgesNewViews", "forgesNewViews", "forgesChanges", "forgesChanges", "forgesDecisions"] as const),
];

/** Makes `count` members liars. Without `names` some of them only lose their disk, have a twin or keep silent. */
export function selectLiars(
  group: ByzantineGroup,
  count: number,
  names: readonly LieName[] | undefined,
): void {
  const { prng } = group;
  // In half of the runs they are the first primaries.
  const mixed = prng.chance(0.5) ? prng.shuffled(group.names) : [...group.names];
  const honest = mixed.slice(count);
  const collusion = new Collusion(honest.slice(0, Math.ceil(honest.length / 2)));
  for (const id of mixed.slice(0, count)) {
    const kind =
      names === undefined
        ? prng.pick(["lies", "lies", "lies", "lies", "forgets", "twin", "silent"] as const)
        : "lies";
    if (kind === "forgets") loseDisks(group, id);
    else if (kind === "twin") addTwin(group, id);
    else if (kind === "silent") makeLiar(group, id, collusion, ["keepsSilent"]);
    else makeLiar(group, id, collusion, names ?? prng.shuffled(weightedLies).slice(0, prng.between(1, 4)));
  }
}

export function makeLiar(
  group: ByzantineGroup,
  id: AgentId,
  collusion: Collusion,
  names: readonly LieName[],
): void {
  group.trace?.write("lie", id);
  const tools = new LiarTools(group, id, collusion);
  const lie = inTurn(tools, names, (name) => group.note(`${id} ${name}`));
  let offered: SnapshotProof | undefined;
  group.liars.set(id, {
    lie: (message, to) => {
      if (message.kind === "snapshotNews") offered = message.proof;
      return lie(message, to);
    },
    hears: (message) => collusion.hear(message),
    forgeSnapshot: (taken, to) => {
      const forged = forgedSnapshot(taken, tools.prng);
      // A second offer has the forgery's hash, which no other member has signed.
      if (offered !== undefined && forged.collides)
        tools.send(to, { kind: "snapshotNews", proof: { ...offered, digest: cheapHash(forged.entries) } });
      return forged;
    },
  });
}

/** The member sometimes loses its disk without noticing, so it may contradict its earlier messages. */
function loseDisks(group: ByzantineGroup, id: AgentId): void {
  group.liars.set(id, {});
  const member = present(
    group.members.find((each) => each.id === id),
    "the liar is in the group",
  );
  const again = (): void => {
    group.events.after(group.prng.between(10_000, 2_000_000), () => {
      if (member.isLost) return;
      group.note(`${id} forgets everything`);
      member.loseDisk();
      member.start();
      again();
    });
  };
  again();
}

/** At any time, each other member only talks to one of the twins, and sometimes switches. */
function addTwin(group: ByzantineGroup, id: AgentId): void {
  const twin = group.addTwin(id);
  group.note(`${id} has a twin`);
  let withTwin = new Set<AgentId>();
  const choose = (): void => {
    withTwin = new Set(group.names.filter(() => group.prng.chance(0.5)));
    group.events.after(group.prng.between(10_000, 1_000_000), choose);
  };
  choose();
  // Another member may have a twin, too.
  const { isLinked } = group;
  group.isLinked = (from, to, message) => {
    if (!isLinked(from, to, message)) return false;
    if (to.id === id) return withTwin.has(from.id) === (to === twin);
    return from.id !== id || withTwin.has(to.id) === (from === twin);
  };
}

/** Sends another state for a proven checkpoint, or another checkpoint. It passes the digest check, so only the proof can reveal it. */
function forgedSnapshot(taken: TakenSnapshot, prng: Prng): TakenSnapshot {
  const { snapshot, entries } = taken;
  const fewer = entries.slice(0, -1);
  return prng.pick([
    taken,
    { snapshot, entries: entries.toReversed(), collides: true },
    { entries: entries.toReversed(), snapshot: { ...snapshot, digest: stateOf(entries.toReversed()) } },
    {
      entries: fewer,
      snapshot: { ...snapshot, index: (snapshot.index - 1) as LogIndex, digest: stateOf(fewer) },
    },
    { entries, snapshot: { ...snapshot, anchor: new Uint8Array(digestBytes) } },
    {
      entries,
      snapshot: { ...snapshot, anchor: snapshot.anchor.map((byte, at) => (at === 16 ? byte ^ 1 : byte)) },
    },
  ]);
}

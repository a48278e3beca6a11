/**
 * Twins (Bano, Sonnino, Chursin, Perelman, Li, Ching and Malkhi, "Twins: BFT Systems Made Robust", 2021): two correct processes with the same
 * name and key act as one faulty member. We try all ways to cut the links in each view. That covers conflicting proposals and votes, and lost
 * memory, without any code for lies. The paper also varies the leaders. PBFT fixes their order, so we vary who has the twin.
 */
import type { Term } from "../../core/ids.ts";
import { firstView } from "../../pbft/state.ts";
import { ByzantineGroup } from "./group.ts";
import type { Member, GroupMessage } from "./member.ts";
import { playGroup, type ByzantineResult } from "./play.ts";

/** Four members and one twin. */
const members = 4;
const processes = members + 1;
/** Duration of a view in simulated time. A successful view would never end by itself. */
const viewMicros = 20_000;
const askEveryMicros = 50_000;
/** Time for all members to enter the next view. */
const viewChangeMicros = 400_000;

export interface TwinSchedule {
  /** The place of the member that has a twin. */
  readonly twin: number;
  /** For each view a bit per process, with the twin's last. Processes with the same bit can reach each other in that view. In later views all can. */
  readonly sides: readonly number[];
}

/** All schedules for this many views, without equivalent ones. */
export function* twinSchedules(views: number): Generator<TwinSchedule> {
  const sidesMax = 2 ** (processes - 1);
  for (let twin = 0; twin < members; twin++) {
    for (let choice = 0; choice < sidesMax ** views; choice++) {
      const sides = Array.from(
        { length: views },
        (_, view) => Math.floor(choice / sidesMax ** view) % sidesMax,
      );
      const mirrored = sides.map((bits) => exchanged(bits, twin));
      if (isFirst(sides, mirrored)) yield { twin, sides };
    }
  }
}

/** The schedule with the twins exchanged, and with the last process on side 0. */
function exchanged(bits: number, twin: number): number {
  const original = (bits >> twin) & 1;
  const rest = bits & ~(1 << twin);
  return original === 0 ? rest : ~(rest | (1 << (processes - 1))) & (2 ** (processes - 1) - 1);
}

function isFirst(sides: readonly number[], others: readonly number[]): boolean {
  const at = sides.findIndex((bits, view) => bits !== others[view]);
  return at < 0 || sides[at]! < others[at]!;
}

export function playTwins(schedule: TwinSchedule, seed = 1): ByzantineResult {
  const { twin, sides } = schedule;
  const group = new ByzantineGroup({ seed, members, limits: { checkpointSequences: 2 }, delayMicros: 300 });
  group.addTwin(group.names[twin]!);
  const beganAt = new Map<Term, number>();
  group.isLinked = (from, to, message) => {
    const view = message !== undefined && "view" in message ? message.view : (from.core?.view ?? firstView);
    const bits = sides[view - firstView];
    if (bits === undefined) return true;
    const { now } = group.events;
    if (!beganAt.has(view)) beganAt.set(view, now);
    // The view's time is over. Anything without agreement so far must wait for a later view.
    if (now > beganAt.get(view)! + viewMicros) return message !== undefined && !isAgreement(message);
    const side = (member: Member): number => (bits >> group.members.indexOf(member)) & 1;
    return side(from) === side(to);
  };
  return playGroup(group, seed, () => {
    group.note(
      `${group.names[twin]} has a twin; sides by view: ${sides.map((bits) => bits.toString(2)).join(", ")}`,
    );
    for (let left = sides.length * viewChangeMicros; left > 0; left -= askEveryMicros) {
      group.propose(group.prng.pick(group.members));
      group.run(askEveryMicros);
    }
  });
}

function isAgreement({ kind }: GroupMessage): boolean {
  return kind === "prePrepare" || kind === "prepare" || kind === "commit" || kind === "decisions";
}

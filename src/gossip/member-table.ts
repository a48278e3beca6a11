/** All other members that one agent knows, with their states. */
import { type AgentId, type Prng } from "../core/index.ts";
import { isThere, type MemberState } from "./claims.ts";
import { Names } from "./names.ts";
import { RoundRobin } from "./round-robin.ts";

/** Random picks before we go through all places in random order. */
const triesMax = 8;

export class MemberTable {
  readonly #names: Names;
  /** Indexed by the number of the member's name ({@link Names}); undefined where this agent knows no such member. */
  readonly #places: (MemberState | undefined)[] = [];
  count: number = 0;
  /** Members that are alive or suspect. */
  thereCount: number = 0;

  constructor(names: Names = new Names()) {
    this.#names = names;
  }

  get(member: AgentId): MemberState | undefined {
    const place = this.#names.numberOf(member);
    return place === undefined ? undefined : this.#places[place];
  }

  set(state: MemberState): void {
    let place = this.#names.numberOf(state.member);
    const before = place === undefined ? undefined : this.#places[place];
    if (place === undefined || before === undefined) {
      place = this.#names.hold(state.member);
      // Fill up with undefined: engines read arrays with holes more slowly.
      while (this.#places.length <= place) this.#places.push(undefined);
      this.count += 1;
    } else if (isThere(before)) {
      this.thereCount -= 1;
    }
    if (isThere(state)) this.thereCount += 1;
    this.#places[place] = state;
  }

  forget(member: AgentId): void {
    const place = this.#names.numberOf(member);
    const before = place === undefined ? undefined : this.#places[place];
    if (place === undefined || before === undefined) return;
    if (isThere(before)) this.thereCount -= 1;
    this.count -= 1;
    this.#places[place] = undefined;
    this.#names.letGo(member);
  }

  all(): MemberState[] {
    return this.#places.filter((state) => state !== undefined);
  }

  /** {@link at} takes places below this one. */
  get placeCount(): number {
    return this.#places.length;
  }

  at(place: number): MemberState | undefined {
    return this.#places[place];
  }

  /** Up to `count` different members that fit, with equal probability; fewer if there are no more. */
  pick(count: number, random: Prng, fits: (state: MemberState) => boolean): MemberState[] {
    const picked: MemberState[] = [];
    const isFree = (state: MemberState | undefined): state is MemberState =>
      state !== undefined && !picked.includes(state) && fits(state);
    while (picked.length < count) {
      const found = this.#pickOne(random, isFree);
      if (found === undefined) return picked;
      picked.push(found);
    }
    return picked;
  }

  #pickOne(
    random: Prng,
    fits: (state: MemberState | undefined) => state is MemberState,
  ): MemberState | undefined {
    const places = this.#places;
    if (this.count === 0) return undefined;
    for (let tries = 0; tries < triesMax; tries++) {
      const state = places[random.between(0, places.length - 1)];
      if (fits(state)) return state;
    }
    // Taking the next member that fits would favour those after a gap.
    const rounds = new RoundRobin();
    for (let looked = 0; looked < places.length; looked++) {
      const state = places[rounds.next(places.length, random)];
      if (fits(state)) return state;
    }
    return undefined;
  }
}

/** The player: which run the page shows, and at which time. The link determines the run. */
import { Screening } from "../simulator/stories/index.js";
import { stories } from "./cluster-stories.js";

/** @typedef {import("../simulator/stories/index.js").Screenplay} Screenplay */

export const mechanisms = /** @type {const} */ ({
  raft: "Raft",
  paxos: "Multi-Paxos",
  pbft: "PBFT",
  gossip: "Gossip",
});
/** We play ahead, to know when the messages on their way arrive. */
const aheadMicros = 500_000;
/** Limits the simulation's work in one frame, so that the page stays responsive. */
const stepsPerFrame = 3000;
/** How much of a story is simulated in advance. The rest is simulated while it plays. */
const storyMicrosMax = 20_000_000;

const usualSpeed = 0.1;
const microsPerWord = 330_000;
/** The captions of a story are no longer true once a person has changed it. */
const ownCaption = 'say "This is your story now. Each button adds a line to it."';

export const player = {
  /** @type {readonly Screening[]} */
  screenings: [],
  link: new URLSearchParams(),
  /** In simulated microseconds. */
  time: 0,
  speed: usualSpeed,
  span: 1_000_000,
  isPlaying: false,
  /** A finite run is simulated to its end before it is shown. */
  isLoading: false,
  chosen: "",
  problem: "",
};

/** Loads the story or seed in the page's address, and rewinds. */
export function open() {
  const link = new URLSearchParams(location.hash.slice(1));
  const name = link.get("story") ?? (location.hash.length < 2 ? "majority" : undefined);
  const known = Object.entries(stories).find(([each]) => each === name)?.[1];
  if (known !== undefined) {
    link.delete("story");
    link.set("mechanism", known.mechanism);
    link.set("text", known.story);
  }
  if (load(link, 0)) rewind();
}

export function rewind() {
  const isWhole = hasEnd(player.link);
  const isCalm = matchMedia("(prefers-reduced-motion: reduce)").matches;
  Object.assign(player, {
    time: 0,
    isLoading: isWhole,
    isPlaying: !isWhole && !isCalm,
    span: isWhole ? 300_000 : 1_000_000,
  });
}

/** Whether it is a finite run, as in `quorate sim`, and not an open-ended story. @param {URLSearchParams} link */
export function hasEnd(link) {
  return link.has("ends") || !link.has("text");
}

/** Plays another link, and stays at this moment. @param {Record<string, string>} changes */
export function change(changes) {
  const link = new URLSearchParams({ ...Object.fromEntries(player.link), ...changes });
  if (load(link, player.time)) history.pushState(null, "", `#${link.toString()}`);
}

/** Adds a line to the story at this moment. @param {string} command */
export function act(command) {
  // After the last action the simulation may still be catching up, and the story would be cut before that action.
  player.screenings[0]?.playTo(player.time);
  const text = player.screenings[0]?.storyWith(player.time, command);
  if (text === undefined) return;
  change({ text: text.includes(ownCaption) ? text : `${text}\n${ownCaption}` });
  // The new line begins within a millisecond, so skip past that to show its effect.
  Object.assign(player, { time: player.time + 2000, isPlaying: true });
}

/** @param {number} time */
export function goTo(time) {
  const ends = player.screenings.map(({ end }) => end?.time ?? Infinity);
  player.time = Math.round(Math.max(0, Math.min(time, Math.max(...ends))));
  if (player.time < Math.round(time)) player.isPlaying = false;
}

/** Advances by `ms` of real time. Returns whether there is something new to show. @param {number} ms */
export function advance(ms) {
  const { screenings, isLoading, isPlaying } = player;
  const behind = screenings.filter(
    (each) => !each.playTo(isLoading ? Infinity : player.time + aheadMicros, stepsPerFrame),
  );
  // A violation's detail names the offending agent first.
  const [accused] =
    /\b(?:agent[-_]|[a-z])\d+\b/.exec(JSON.stringify(screenings[0]?.end?.["detail"] ?? "")) ?? [];
  if (isLoading && accused !== undefined && screenings[0]?.film.agents.has(accused)) player.chosen = accused;
  if (isLoading) Object.assign(player, { time: screenings[0]?.time, isLoading: behind.length > 0 });
  else if (isPlaying && behind.length === 0) goTo(player.time + 1000 * ms * speedToRead());
  return isLoading || isPlaying || behind.length > 0;
}

/** The chosen speed. At the usual one we slow down where a caption would go by too fast. */
function speedToRead() {
  const { screenings, time, speed } = player;
  const film = screenings[0]?.film;
  const [said, next] = [film?.before(time, 1, isCaption)[0], film?.after(time, isCaption)];
  if (speed !== usualSpeed || said === undefined || next === undefined) return speed;
  return Math.min(speed, (next.time - said.time) / (String(said["text"]).split(" ").length * microsPerWord));
}

/** @param {import("../simulator/stories/index.js").TraceLine} line */
export const isCaption = ({ name }) => name === "say";

/** False: the link is wrong, and `problem` says why. @param {URLSearchParams} link @param {number} time */
function load(link, time) {
  try {
    if (link.has("story")) throw new Error(`There is no story ${link.get("story")}.`);
    const names = Object.keys(mechanisms).filter((name) =>
      [name, "all"].includes(link.get("mechanism") ?? "raft"),
    );
    if (names.length === 0) throw new Error(`There is no mechanism ${link.get("mechanism")}.`);
    if (!["light", "storm", null].includes(link.get("profile")))
      throw new Error(`There is no profile ${link.get("profile")}.`);
    // A story's own mechanism wins over that of the link.
    const screenings = names
      .map((mechanism) => new Screening(screenplayOf(link, mechanism)))
      .filter(({ mechanism }, at) => names.length === 1 || mechanism === names[at]);
    for (const each of screenings) {
      while (!hasEnd(link) && each.toldAt === undefined && each.time < storyMicrosMax)
        each.playTo(each.time + 100_000);
      each.playTo(Math.min(time, storyMicrosMax));
    }
    const agents = [...(screenings[0]?.film.agents.keys() ?? [])];
    Object.assign(player, {
      link,
      screenings,
      problem: "",
      chosen: agents.includes(player.chosen) ? player.chosen : agents[0],
    });
    return true;
  } catch (error) {
    player.problem = error instanceof Error ? error.message : String(error);
    return false;
  }
}

/** @param {URLSearchParams} link @param {string} mechanism */
function screenplayOf(link, mechanism) {
  const number = (/** @type {string} */ name, /** @type {number} */ most, least = 0) => {
    const value = link.has(name) ? Number(link.get(name)) : undefined;
    if (
      value === undefined ||
      (value >= least && value <= most && (name === "seconds" || Number.isInteger(value)))
    )
      return value;
    throw new Error(
      `${name} has to be a ${name === "seconds" ? "" : "whole "}number from ${least} to ${most}.`,
    );
  };
  return /** @type {Screenplay} */ ({
    mechanism,
    seed: number("seed", Number.MAX_SAFE_INTEGER) ?? 1,
    story: link.get("text") ?? undefined,
    ends: link.has("ends"),
    plan: link.get("plan") ?? undefined,
    agents: number("agents", mechanism === "gossip" ? 100 : 7, 1),
    seconds: number("seconds", 3600),
    profile: link.get("profile") ?? undefined,
    liars: number("liars", 7),
    lies: link.get("lies")?.split(","),
  });
}

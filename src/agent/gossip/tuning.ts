/** The gossip options of an agent. */
import { badOption, readOptions, shown, type OptionList } from "../../core/arguments.ts";
import { gossipProfiles, type GossipProfile, type GossipTimings } from "../../gossip/timings.ts";

/** All agents of a fleet should use the same. */
export interface GossipTuning {
  /**
   * Timeouts for agents on one machine (`local`), in one data centre (`lan`), or across the internet (`wan`). Default:
   * `local` if the agent's address is on loopback, else `lan`.
   */
  readonly profile?: GossipProfile | undefined;
  /** Between two rounds of gossip. Default: 100 ms for `local`, 200 ms for `lan`, 500 ms for `wan`. */
  readonly intervalMs?: number | undefined;
  /** False: use TCP only, as agents with keys always do. Default: true. */
  readonly datagrams?: boolean | undefined;
}

const tuningOptions: OptionList<GossipTuning> = {
  of: "gossip",
  noun: "option",
  like: '{ profile: "lan" }',
  names: { profile: true, intervalMs: true, datagrams: true },
};

const intervalMsMax = 60_000;

/** Throws `BAD_OPTION`. */
export function checkGossip(tuning: unknown): GossipTuning | false {
  if (tuning === false) return false;
  const { profile, intervalMs, datagrams } = readOptions(tuningOptions, tuning as GossipTuning);
  if (profile !== undefined && !isProfile(profile)) {
    throw badOption(
      `There is no profile ${shown(profile)} for gossip.`,
      `The profiles are: ${Object.keys(gossipProfiles).join(", ")}.`,
    );
  }
  if (datagrams !== undefined && typeof datagrams !== "boolean") {
    throw badOption(`datagrams is ${shown(datagrams)}.`, "Give true or false, or leave it out.");
  }
  return { profile, intervalMs: checkIntervalMs(intervalMs), datagrams };
}

function isProfile(profile: unknown): profile is GossipProfile {
  return typeof profile === "string" && Object.hasOwn(gossipProfiles, profile);
}

/** Throws `BAD_OPTION`. */
export function checkIntervalMs(intervalMs: unknown): number | undefined {
  if (intervalMs === undefined) return undefined;
  if (typeof intervalMs === "number" && intervalMs >= 1 && intervalMs <= intervalMsMax) return intervalMs;
  throw badOption(
    `The interval of gossip is ${shown(intervalMs)}.`,
    `Give milliseconds from 1 to ${intervalMsMax}, or leave it out.`,
  );
}

export function timingsOf(
  { profile, intervalMs }: GossipTuning,
  byDefault: GossipProfile = "local",
): GossipTimings {
  const timings = gossipProfiles[profile ?? byDefault];
  return intervalMs === undefined ? timings : { ...timings, gossipIntervalMs: intervalMs };
}

/** Checks this machine and this program: versions and clocks. */
import { setTimeout } from "node:timers/promises";

import { wireVersionMax, wireVersionMin } from "../../core/wire-version.ts";
import { programVersion } from "../../platform/program-version.ts";
import { duration } from "../../platform/numbers.ts";
import { type Finding, Findings } from "../../client/diagnosis/findings.ts";

const of = "this machine";
const watchedMs = 200;
/** An adjusted wall clock (slewed) moves by less in `watchedMs`; one that is set jumps by more. */
const steppedMs = 20;
/** Shorter pauses just mean a busy machine. */
const stalledMs = 150;

export function programFindings(): readonly Finding[] {
  const found = new Findings(of);
  const what = `quorate ${programVersion} on Node ${process.versions.node}, ${process.platform} ${process.arch}; wire protocol versions ${wireVersionMin} to ${wireVersionMax}`;
  found.fine(what);
  return found.list;
}

/** How far both clocks moved while a timer of `watchedMs` ran. */
export interface ClockWatch {
  readonly wallMs: number;
  readonly monotonicMs: number;
}

export async function watchClocks(): Promise<ClockWatch> {
  const [wallMs, monotonicMs] = [Date.now(), performance.now()];
  await setTimeout(watchedMs);
  return { wallMs: Date.now() - wallMs, monotonicMs: performance.now() - monotonicMs };
}

export function clockFindings({ wallMs, monotonicMs }: ClockWatch): readonly Finding[] {
  const found = new Findings(of);
  const movedMs = Math.abs(wallMs - monotonicMs);
  if (movedMs > steppedMs) {
    found.warning(
      `the wall clock was moved by ${duration(movedMs)} during the check`,
      "Synchronise it gradually (chrony, systemd-timesyncd), and stop other programs from setting it.",
    );
  }
  const lateMs = monotonicMs - watchedMs;
  if (lateMs > stalledMs) {
    found.warning(
      `a timer was ${duration(lateMs)} late: the machine, or this process, was suspended or overloaded`,
      "Give the agents more CPU time: a leader that is suspended gets replaced.",
    );
  }
  if (found.list.length === 0) found.fine("the wall clock and the monotonic clock agree");
  return found.list;
}

import type { Command } from "commander";

import { limits } from "../core/limits.ts";
import type { LeaseState } from "../state/index.ts";
import { regain, type Lease } from "../faces/leases/held-lease.ts";
import type { LeaseFace, LeaseOptions } from "../faces/leases/lease-face.ts";
import { runsUnderAll, tokensAbove, within } from "../platform/within.ts";
import { runChild } from "./child.ts";
import { makeOutputBlocking } from "./child-streams.ts";
import { useGroup } from "./connection.ts";
import type { CommandContext } from "./context.ts";
import { interruption, lostFailure, refusal } from "./failure.ts";
import { type NamedOptions, newCommand, timeMs, wholeNumber, withCommands, withName } from "./options.ts";
import { explainSlowEnd, graceMsOf, Hold, ttlOption } from "./hold.ts";
import type { Paint } from "./terminal/colours.ts";
import { count, duration } from "../platform/numbers.ts";
import { tableLines } from "./terminal/table.ts";
import { shownText } from "./input/values.ts";

interface LockOptions extends NamedOptions {
  /** False: `--no-wait`. Undefined: no limit. */
  readonly wait?: number | false;
  readonly ttl: number;
  readonly places: number;
}

export function lockCommand(context: CommandContext): Command {
  const command = newCommand("lock", "run a command while holding a lease", [
    "quorate lock deploy -- ./deploy.sh production",
    "quorate lock deploy --no-wait -- ./deploy.sh    # exit code 1 if it is taken",
    "quorate lock gpu --places 2 -- python train.py  # two at a time",
    "quorate lock report -- sh -c 'curl -H \"Fencing-Token: $QUORATE_TOKEN\" …'",
  ])
    .usage("[options] <name> -- <command...>")
    .argument("<name>", "the lease")
    .argument("<command...>", "what to run; quorate ends with its exit code")
    .option("--wait <time>", "how long to wait for the lease (default: no limit)", timeMs)
    .option("--no-wait", "fail at once if the lease is taken")
    .addOption(ttlOption("it expires if this process is silent for this long", "10s"))
    .option("--places <number>", "how many can hold it at a time", wholeNumber(1, limits.leasePlacesMax), 1)
    .addHelpText(
      "after",
      `
The command gets QUORATE_LEASE, QUORATE_PLACE and QUORATE_TOKEN. The token is higher with each grant: let whatever the command
changes refuse a lower one than it has seen, since a process that was suspended may write late.
If the lease is lost, the command is ended, first with SIGTERM. After the machine slept, the command is suspended until the group
confirms that the lease was not given to another holder. If quorate itself is killed with kill -9, the command runs on
without the lease.`,
    );
  return useGroup(
    context,
    withName(command).hook("preAction", makeOutputBlocking),
    async ({ log }, name: string, program: readonly string[], options: LockOptions) => {
      const lease = await acquire(log.state.leases, name, options, context);
      using _ = explainSlowEnd("release the lease", context);
      const startedAtMs = performance.now();
      const held = new Hold(shownText(name), lease, regain, context);
      const { token, place } = lease;
      const exitCode = await runChild({
        command: program,
        environment: {
          ...within("lease", name, token),
          QUORATE_LEASE: name,
          QUORATE_TOKEN: String(token),
          QUORATE_PLACE: String(place),
        },
        until: { signal: held.signal, graceMs: graceMsOf(options.ttl) },
        suspender: held.suspender,
        remark: (text) => context.remark(text),
        output: context.json ? process.stderr : process.stdout,
      });
      const end = await held.settle(exitCode);
      const hint = "The command may be half done, or may have run beside another holder.";
      // After an interrupt, we don't wait for the group to confirm the lease. We then count it as lost, but may still hold it.
      if (end !== "lost" || context.interrupts.aborted) await held.current.release();
      if (end === "lost") throw lostFailure(held.signal, hint);
      if (end === "interrupted")
        throw interruption("Interrupted while the command was paused.", hint, "unknown");
      const heldMs = Math.round(performance.now() - startedAtMs);
      context.result({ lease: name, token, place, heldMs, exitCode }, []);
      return exitCode;
    },
  );
}

/** Takes the lease, or waits for it and says who holds it. */
async function acquire(
  leases: LeaseFace,
  name: string,
  { wait, ttl, places, timeout }: LockOptions,
  context: CommandContext,
): Promise<Lease> {
  const options: LeaseOptions = { ttlMs: ttl, places, signal: context.interrupts };
  const answer = await leases.tryAcquire(name, { ...options, timeoutMs: timeout });
  if (answer.kind === "held") return answer.lease;
  if (tokensAbove("lease", name).length > 0) {
    const { holders } = await leases.get(name, { timeoutMs: timeout, signal: context.interrupts });
    if (runsUnderAll(name, holders)) {
      throw refusal(
        "BUSY",
        `This command runs under the lease ${shownText(name)} itself, so it would wait for ever.`,
        "Leave out the inner `quorate lock`, or give it another name.",
      );
    }
  }
  const { holder, remainingMs } = answer;
  if (wait === false) {
    throw refusal(
      "BUSY",
      `${shownText(holder)} has the lease ${shownText(name)}.`,
      `It expires in ${duration(remainingMs)} unless it is renewed. Without --no-wait, this command waits for it.`,
    );
  }
  context.remark(`waits for ${shownText(name)}, held by ${shownText(holder)} …`);
  return leases.acquire(name, { ...options, timeoutMs: wait });
}

export function leasesCommand(context: CommandContext): Command {
  const command = newCommand("leases", "list leases; end the lease of a dead holder", [
    "quorate leases",
    "quorate leases end deploy 1797896796553   # the token identifies the holder",
  ]);
  return withCommands(command, [listCommand(context), endCommand(context)]);
}

function listCommand(context: CommandContext): Command {
  const command = newCommand("list", "list the held leases (the default)", ["quorate leases list --json"]);
  return useGroup(context, command, async ({ log, call }) => {
    const leases = await log.state.leases.list(call);
    context.result({ leases }, leaseLines(leases, context.printers.out.paint));
  });
}

export function leaseLines(leases: readonly LeaseState[], paint: Paint): readonly string[] {
  if (leases.length === 0) return ["No lease is held."];
  const rows = leases.flatMap(({ name, places, holders, waiting }) => {
    // The last lease has expired, and the next grant is about to be decided.
    if (holders.length === 0) return [[shownText(name), "(none)", "", "", "", count(waiting)]];
    return holders.map(({ holder, token, place, sinceMs, untilMs, heardAtMs = sinceMs }) => {
      // These are times of the group, whose clock may differ from ours.
      const nowMs = Math.min(Math.max(Date.now(), heardAtMs), untilMs);
      return [
        shownText(name) + (places === 1 ? "" : ` (${place + 1} of ${places})`),
        shownText(holder),
        String(token),
        duration(nowMs - sinceMs),
        duration(untilMs - nowMs),
        count(waiting),
      ];
    });
  });
  return tableLines(["lease", "holder", "token", "for", "ends in", "waiting"], rows, paint);
}

function endCommand(context: CommandContext): Command {
  const command = newCommand("end", "end a lease whose holder is known to be dead", [
    "quorate leases end deploy 1797896796553",
  ])
    .argument("<name>", "the lease")
    .argument("<token>", "the holder's token, as `quorate leases` shows it", wholeNumber(1));
  return useGroup(context, command, async ({ log, call }, name: string, token: number) => {
    if (!(await log.state.leases.evict(name, token, call))) {
      const what = `${shownText(name)} has no holder with that token.`;
      throw refusal("NO_SUCH_LEASE", what, "See: quorate leases");
    }
    context.result({ lease: name, token, ended: true }, [`${shownText(name)} is released.`]);
  });
}

/** `up`, `agent`, `restore` and `recover` for a data folder in a database. */
import { hostname } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";

import type { AgentOptions } from "../../agent/agent.ts";
import { Replica } from "../../agent/replica.ts";
import { QuorateError } from "../../core/errors.ts";
import { groupDefault, agentId } from "../../core/ids.ts";
import type { Engine, Head } from "../../database/engine.ts";
import { LocalCopy, memberId } from "../../database/local-copy.ts";
import { openEngine } from "../../database/url.ts";
import { leaseMs, offlineLeaseMs, Writer } from "../../database/writer.ts";
import { hasNoEntries, recoverByForce } from "../../files/recover.ts";
import { newClusterId } from "../../files/cluster-id.ts";
import { serveHttp } from "../../http/entry.ts";
import { stockMachines } from "../../platform/stock-machines.ts";
import type { Fill } from "../cluster/cluster-folder.ts";
import type { CommandContext } from "../context.ts";
import { interruption, refusal, usageFailure } from "../failure.ts";
import { untilInterrupted } from "../interrupts.ts";
import { hasFiles, restoring, wholeHead } from "../../database/watch.ts";

/** Throws for the first of these options that is given. */
export function refuseForDatabase(flags: Readonly<Record<string, unknown>>): void {
  const [flag] = Object.entries(flags).find(([, value]) => value !== undefined) ?? [];
  if (flag !== undefined)
    throw usageFailure(
      `${flag} is not for a data folder in a database.`,
      "Each command runs one replica of one member, in the foreground: see docs/database.md.",
    );
}

/** Runs a replica until it is told to stop. */
export async function runReplica(options: Omit<AgentOptions, "id">, context: CommandContext): Promise<void> {
  const failed = new AbortController();
  const id = `process-${process.pid}`;
  const main = () => ({ name: groupDefault, mechanism: "raft", machines: stockMachines() });
  const replica = await Replica.start(
    { ...options, id, http: serveHttp(), onFatal: (error) => failed.abort(error) },
    new Map([[groupDefault, main]]),
  );
  const { address, isActive } = replica;
  context.result({ event: "ready", id, address, pid: process.pid, active: isActive }, [
    `${context.printers.out.paint("green", "✔")} ${isActive ? "active" : "standing by"} at ${address}. Ctrl-C stops it.`,
    "Try: npx quorate put --data URL k v · the same command again for a standby",
  ]);
  await untilInterrupted(AbortSignal.any([failed.signal, context.interrupts]));
  await replica.close();
  failed.signal.throwIfAborted();
}

/** Creates a folder from a backup. Resolves to its name. */
export async function restoreToDatabase(url: string, fill: Fill, context: CommandContext): Promise<string> {
  return withEngine(url, async (engine, head) => {
    if (await hasFiles(engine, head))
      throw refusal(
        "DATA_EXISTS",
        `${engine.name} has a data folder already.`,
        "Name another one: add ?folder=NAME to the URL. Nothing was changed.",
      );
    using copy = await LocalCopy.open(engine);
    const cluster = newClusterId();
    copy.create(cluster);
    await fill(
      copy.path,
      { cluster, agents: [{ id: agentId(memberId), address: "127.0.0.1:7400" }] },
      memberId,
    );
    await asWriter(engine, head, { stopped: restoring }, context, async (writer) => copy.store(writer));
    return engine.name;
  });
}

/** Recovers a database that lost transactions. Continues at numbers that the lost ones can't have used (E6). */
export async function recoverDatabase(url: string, force: boolean, context: CommandContext): Promise<void> {
  await withEngine(url, async (engine, head) => {
    if (head === undefined)
      throw refusal("DATA_MISSING", `${engine.name} has no data folder.`, "Check the URL.");
    const found = `${engine.name} is at transaction ${head.number} of epoch ${head.epoch}${head.stopped === "" ? "" : `, and is stopped: ${head.stopped}`}.`;
    let isEmpty = !(await hasFiles(engine, head));
    if (force) {
      // If we are interrupted, the parts that we have stored must not count as files.
      await asWriter(engine, head, isEmpty ? { stopped: restoring } : {}, context, async (writer) => {
        isEmpty ||= !(await recoverEntries(writer));
        if (!isEmpty) return;
        using copy = await LocalCopy.open(engine);
        copy.create(newClusterId(undefined, true));
        await copy.store(writer);
      });
    }
    const next = force
      ? "It goes on from there. Start the replicas. Gates and tasks that were settled later are open again."
      : "Nothing was changed. If the database has lost transactions, stop all replicas and repeat this with --force.";
    context.result({ data: engine.name, epoch: head.epoch, stopped: head.stopped, changed: force }, [
      found,
      ...(isEmpty ? ["It has no entries: the group starts empty, and versions start again."] : []),
      next,
    ]);
  });
}

/** Replaces the files by recovered ones. False: they hold no entry, and stay as they are. */
async function recoverEntries(writer: Writer): Promise<boolean> {
  using copy = await LocalCopy.open(writer.engine);
  await copy.load(writer);
  try {
    await recoverByForce(copy.path, Date.now());
  } catch (error) {
    const isMissing = error instanceof QuorateError && error.code === "DATA_MISSING";
    if (isMissing && (await hasNoEntries(copy.path))) return false;
    throw error;
  }
  await copy.store(writer);
  return true;
}

async function withEngine<T>(
  url: string,
  use: (engine: Engine, head: Head | undefined) => Promise<T>,
): Promise<T> {
  const engine = await openEngine(url);
  try {
    return await use(engine, await wholeHead(engine));
  } finally {
    await engine.close();
  }
}

async function asWriter(
  engine: Engine,
  head: Head | undefined,
  fields: Partial<Head>,
  { printers, json, interrupts }: CommandContext,
  use: (writer: Writer) => Promise<void>,
): Promise<void> {
  const waitMs = head?.leaseMs ?? 0;
  if (waitMs > leaseMs && !json)
    printers.err.line(`Waiting ${Math.ceil(waitMs / 1000)} s for the lease of ${head?.replica} to end.`);
  await sleep(waitMs, undefined, { signal: interrupts }).catch(() => {
    throw interruption("Interrupted while waiting for the lease.", "Nothing was changed.");
  });
  // Above all earlier numbers: no folder has had a takeover per millisecond since 1970, or a transaction per microsecond.
  const numbers = {
    epoch: Math.max(Date.now(), (head?.epoch ?? 0) + 1),
    number: Math.max(Date.now() * 1000, (head?.number ?? 0) + 1),
  };
  const writer = await Writer.take(engine, head, {
    ...numbers,
    ...fields,
    replica: `a command at ${hostname()}`,
    leaseMs: offlineLeaseMs,
  });
  if (writer === undefined)
    throw refusal(
      "DATA_LOCKED",
      `A replica of ${engine.name} is active.`,
      "Stop all replicas first. Nothing was changed.",
    );
  try {
    await use(writer);
  } finally {
    await writer.release();
  }
}

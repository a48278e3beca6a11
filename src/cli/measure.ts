/** Measures round trips and syncs of running agents, without writing anything, and signatures on this machine. */
import { queryAgents } from "../client/diagnosis/query-agents.ts";
import { groupDefault, agentId } from "../core/ids.ts";
import type { Measured } from "../planner/index.ts";
import { newSigner, nodeVerifier } from "../platform/cryptography.ts";
import { openLog } from "./connection.ts";
import type { CommandContext } from "./context.ts";
import { refusal } from "./failure.ts";
import { type ConnectionOptions } from "./options.ts";
import { agentPlaces } from "./places.ts";
import { syncReport, type SyncReport } from "../files/sync-times.ts";

const measureMs = 700;

export async function measureAgents(options: ConnectionOptions, context: CommandContext): Promise<Measured> {
  await using group = await openLog(options, context);
  const { log, call } = group;
  const times = { local: [] as number[], linearizable: [] as number[] };
  for (const endsAt = performance.now() + measureMs; performance.now() < endsAt;) {
    for (const at of ["local", "linearizable"] as const) {
      const startedAt = performance.now();
      // oxlint-disable-next-line no-await-in-loop -- one at a time, so that they don't wait for each other
      await log.state.map.get("quorate plan", { ...call, at });
      times[at].push(performance.now() - startedAt);
    }
  }
  const views = await queryAgents(agentPlaces(options), options.timeout, { group: groupDefault });
  const syncs = views
    .flatMap(({ report }) => report?.syncs ?? [])
    .toSorted((a, b) => a.medianMs - b.medianMs);
  const sync = syncs[syncs.length >> 1];
  if (sync === undefined)
    throw refusal("NOT_READY", "No agent has timed a sync yet.", "Write something first.");
  // Drop the first half as JIT warm-up.
  const [own, far] = [times.local, times.linearizable].map((all) =>
    syncReport(Float64Array.from(all.slice(all.length >> 1))),
  ) as [SyncReport, SyncReport];
  // A linearizable read adds one round trip between agents. With one agent, or with PBFT's signatures, use our own round trip.
  const isSigned = views.some(({ groups }) => groups.get(groupDefault)?.mechanism === "pbft");
  const between = (of: "medianMs" | "p99Ms"): number =>
    isSigned ? own[of] : Math.max(own[of], far[of] - own[of]);
  return {
    roundTripMs: between("medianMs"),
    roundTripMsP99: between("p99Ms"),
    syncMs: sync.medianMs,
    syncMsP99: sync.p99Ms,
    verifyMs: verifyMs(),
  };
}

function verifyMs(): number {
  const [name, signer, message] = [agentId("any"), newSigner(), new Uint8Array(256)];
  const { verify } = nodeVerifier(new Map([[name, signer.publicKey]]));
  const signature = signer.sign(message);
  const times = Float64Array.from({ length: 50 }, () => {
    const startedAt = performance.now();
    verify(name, message, signature);
    return performance.now() - startedAt;
  });
  return syncReport(times).medianMs;
}

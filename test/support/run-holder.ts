/**
 * Acquires a lease again and again in its own process, and writes to a resource under it. The arguments are its name, the agents' addresses and the
 * address of the resource. It never checks the lease, but writes until the resource rejects its token. It reports all calls and answers for
 * `lease-history.ts`, and ends with SIGTERM.
 */
import { setTimeout as pause } from "node:timers/promises";
import { connect } from "../../src/index.ts";
import type { CheckedCall } from "../../src/faces/options.ts";
import { type IndexedAnswer, TableClient } from "../../src/faces/table-client.ts";
import type { Json, ReleaseAnswer, RenewAnswer } from "../../src/state/index.ts";
import { reportAnswer, reportCall } from "./lease-history.ts";

const [name = "", agents = "[]", resource = ""] = process.argv.slice(2);
const ttlMs = 1000;

/** Tokens of the held leases, by claim. */
const tokens = new Map<string, number>();
/** The claim of the latest acquisition. */
let newest = "";

type Claimed = (
  this: TableClient,
  command: string,
  argument: Json,
  call: CheckedCall,
) => Promise<IndexedAnswer<RenewAnswer | ReleaseAnswer>>;

// The client renews by itself. We only see its calls and their answers here.
const method = "commandWithClaim" satisfies keyof TableClient;
const claimed = Reflect.get(TableClient.prototype, method) as Claimed;
const recorded: Claimed = async function recorded(command, argument, call) {
  const { claim } = argument as { readonly claim: string };
  if (command === "acquire") newest = claim;
  const token = tokens.get(claim);
  if (token === undefined || (command !== "renew" && command !== "release"))
    return claimed.call(this, command, argument, call);
  const number = reportCall({ kind: command, lease: "deploy", token });
  const answered = await claimed.call(this, command, argument, call);
  reportAnswer(number, { kind: answered.answer.kind === "lost" ? "lost" : "done" });
  return answered;
};
Reflect.set(TableClient.prototype, method, recorded);

const host = await connect({ name, agents: JSON.parse(agents) as string[] });
const ending = new AbortController();
process.once("SIGTERM", () => ending.abort());
// The input ends when the test process is gone.
process.stdin.on("end", () => process.exit(0)).resume();
const { leases } = host.group().state;
for (let turn = 0; !ending.signal.aborted; turn++) {
  const number = reportCall({ kind: "acquire", lease: "deploy" });
  const lease = await leases
    .acquire("deploy", { ttlMs, timeoutMs: 60_000, signal: ending.signal })
    .catch((error: unknown) => {
      if (!ending.signal.aborted) throw error;
    });
  if (lease === undefined) break;
  tokens.set(newest, lease.token);
  reportAnswer(number, { kind: "granted", token: lease.token });
  // Every third lease is held for so long that it must be renewed.
  const writesMax = turn % 3 === 0 ? 50 : 4;
  for (let count = 0; count < writesMax; count++) {
    const headers = { "fencing-token": String(lease.token), "x-name": name };
    const { ok } = await fetch(resource, { method: "POST", headers });
    if (!ok) break;
    await pause(10);
  }
  await lease.release();
}
await host.close();
process.stdin.destroy();

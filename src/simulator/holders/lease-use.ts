/** Uses a lease: acquires it, waiting in line if it has one, works under it, renews it and releases it. */
import { present, unreachable } from "../../core/assert.ts";
import {
  type AcquireAnswer,
  type LeaseNews,
  leaseTopic,
  type ReleaseAnswer,
  type RenewAnswer,
  type StayAnswer,
} from "../../state/leases.ts";
import type { LeaseInput, LeaseOutput } from "../checking/lease.ts";
import type { ClientCalls } from "../clients/client-calls.ts";
import { Violation } from "../violation.ts";
import type { ObservedGrant, LeaseLedger } from "./lease-ledger.ts";
import { type HolderProcess, type Instant, type Coroutine, Tenure } from "./holder-process.ts";

/** Without a line, a client that finds the lease taken gives up. We also check such calls against a model (`checking/lease.ts`). */
const simulatedLeases = {
  lock: { places: 1, hasLine: false },
  turns: { places: 1, hasLine: true },
  seats: { places: 2, hasLine: true },
} as const;

type LeaseName = keyof typeof simulatedLeases;
export type Resource = LeaseName | "gate" | "task" | "vote" | "areas";

export interface LeaseUse {
  readonly process: HolderProcess;
  readonly lease: LeaseName;
  /** Unique. */
  readonly claim: string;
  /** The last claim of each process, in line or not. Undefined: this run has no `stay`. */
  readonly lastClaims: ReadonlyMap<HolderProcess, string> | undefined;
  readonly ledger: LeaseLedger;
  readonly calls: ClientCalls<LeaseInput, LeaseOutput>;
}

interface Grant {
  readonly token: number;
  readonly place: number;
  readonly askedAt: Instant;
  /** Since when it has kept its place in line without interruption, if at all. */
  readonly inLineSince: number | undefined;
}

type StayResult = readonly [answer: { readonly kind: "waiting" | "gone" }, index: number];

/** Delay between a check of the clock and the write that follows, and until the next check, as a share of the TTL. */
const workShare = 0.1;
/** Probability that the holder stops working at each check of its clock. */
const doneShare = 0.2;
/** Mean delay before it asks again, as a share of the TTL. */
const waitShare = 1 / 6;
/** Probability that a waiter asks again by `stay`. Below 1, because `stay` does not end an expired lease. */
const stayShare = 0.7;

export function* useLease(use: LeaseUse): Coroutine {
  const { process, lease, ledger } = use;
  const wantedAt = process.now().micros;
  process.doing = `waits for the lease ${lease}`;
  const grant = yield* acquire(use);
  if (grant === undefined) return;
  process.doing = `has the lease ${lease}`;
  const { token, place, askedAt, inLineSince } = grant;
  const tenure = new Tenure(process, askedAt);
  const holding: ObservedGrant = { lease, place, token, holder: process.name, tenure, wantedAt, inLineSince };
  yield* workUnder(process, ledger, holding, () => ask(use, "renew", { ttlMs: process.ttlMs }, token));
  yield* ask(use, "release", {}, token);
}

/** Writes to the protected resource for a while, and renews meanwhile. */
export function* workUnder(
  process: HolderProcess,
  ledger: LeaseLedger,
  holding: ObservedGrant,
  renew: Parameters<HolderProcess["keep"]>[2],
): Coroutine {
  ledger.granted(holding);
  process.run(process.keep(holding, ledger, renew));
  try {
    // It checks its clock and writes a moment later, without another check, even if it was stopped in between.
    while (holding.tenure.isCertain && !process.chance(doneShare)) {
      yield* process.work(workShare);
      ledger.write(holding);
      yield* process.pause(workShare);
    }
  } finally {
    ledger.released(holding);
  }
}

/**
 * A waiter keeps its place in line by asking again in time. If it is notified of a grant in between, the lease lasts only as long
 * as that place would have. Sometimes it gives up.
 */
function* acquire(use: LeaseUse): Coroutine<Grant | undefined> {
  const { process, lease, claim } = use;
  const { places, hasLine } = simulatedLeases[lease];
  const { ttlMs } = process;
  let inLine: Tenure | undefined;
  let since: number | undefined;
  for (;;) {
    let askedAt = process.now();
    const wanted = { ttlMs, places, waitMs: hasLine ? ttlMs : 0 };
    const stayed = inLine === undefined ? undefined : yield* stay(use);
    if (stayed?.[0].kind === "gone") askedAt = process.now();
    const [answer, index] =
      stayed?.[0].kind === "waiting" ? stayed : yield* ask<AcquireAnswer>(use, "acquire", wanted);
    const inLineSince = inLine?.isReliable === true ? since : undefined;
    if (answer.kind === "held") return { ...answer, askedAt, inLineSince };
    if (answer.kind === "busy") return undefined;
    if (answer.kind !== "waiting") throw new Error(`unexpected answer of a lease: ${answer.kind}`);
    if (stayed?.[0].kind === "gone" && inLineSince !== undefined)
      throw new Violation("lineIsKept", `${claim} is told too early that it has left the line for ${lease}`);
    since = inLineSince ?? process.now().micros;
    const place = new Tenure(process, askedAt);
    inLine = place;
    if (process.chance(0.03)) {
      yield* ask(use, "release", {});
      return undefined;
    }
    const news = yield* process.listen<LeaseNews>(waitShare, (tell) =>
      process.after(waitShare / 2, () =>
        process.nextMessage<LeaseNews>("leases", leaseTopic(lease, claim), index, (told) => {
          if (told.kind === "held" && place.isCertain) tell(told);
        }),
      ),
    );
    if (news !== undefined) return { ...news, askedAt, inLineSince: place.isReliable ? since : undefined };
  }
}

/** Sometimes renews the places of all processes in one command, as a host does for its callers. Undefined: not this time. */
function* stay({ process, lease, claim, lastClaims, ledger }: LeaseUse): Coroutine<StayResult | undefined> {
  if (lastClaims === undefined || !process.chance(stayShare)) return undefined;
  const argument = { name: lease, claims: [...lastClaims.values()], waitMs: process.ttlMs };
  const [{ gone }, index] = yield* process.ask<StayAnswer>("leases", "stay", argument);
  ledger.stays += 1;
  return [{ kind: gone.includes(claim) ? "gone" : "waiting" }, index];
}

/** Calls to a lease without a line are recorded in the form of the model. */
function* ask<Answer extends AcquireAnswer | RenewAnswer | ReleaseAnswer>(
  { process, lease, claim, calls }: LeaseUse,
  kind: "acquire" | "renew" | "release",
  details: Readonly<Record<string, number>>,
  token?: number,
): Coroutine<readonly [answer: Answer, index: number]> {
  const input = (): LeaseInput =>
    kind === "acquire"
      ? { kind, lease }
      : { kind, lease, token: present(token, "without a line, only a holder renews or releases") };
  const asked = simulatedLeases[lease].hasLine ? undefined : calls.begin(process.client.index + 1, input());
  const answered = yield* process.ask<Answer>("leases", kind, { name: lease, claim, ...details });
  if (asked !== undefined) calls.end(asked, outputOf(answered[0]));
  return answered;
}

function outputOf(answer: AcquireAnswer | RenewAnswer | ReleaseAnswer): LeaseOutput {
  switch (answer.kind) {
    case "held":
      return "token" in answer ? { kind: "granted", token: answer.token } : { kind: "done" };
    case "released":
      return { kind: "done" };
    case "lost":
      return { kind: "lost" };
    case "busy":
    case "waiting":
    case "otherPlaces":
    case "crowded":
      return { kind: "held" };
    default:
      return unreachable(answer);
  }
}

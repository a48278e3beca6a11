/** Uses areas that all overlap each other, so the ledger of leases can check them like one lock. */
import type { AreaAnswer } from "../../state/areas.ts";
import type { RenewAnswer } from "../../state/leases.ts";
import { type HolderProcess, renewalShare, type Coroutine, Tenure } from "./holder-process.ts";
import type { LeaseLedger } from "./lease-ledger.ts";
import { workUnder } from "./lease-use.ts";

export function* useAreas(process: HolderProcess, ledger: LeaseLedger, claim: string): Coroutine {
  const { ttlMs } = process;
  const areas = process.chance(0.3)
    ? ["src"]
    : process.chance(0.5)
      ? ["docs", "src/auth"]
      : ["src/auth/login.ts"];
  const wantedAt = process.now().micros;
  process.doing = `waits for ${areas.join(", ")}`;
  for (;;) {
    const askedAt = process.now();
    const [answer] = yield* process.ask<AreaAnswer>("areas", "acquire", {
      claim,
      areas,
      ttlMs,
      waitMs: ttlMs,
    });
    if (answer.kind === "held") {
      process.doing = `has ${areas.join(", ")}`;
      // We don't check the order of the line: a process may skip it if its earlier life still holds areas.
      const grant = { token: answer.token, place: 0, wantedAt, inLineSince: undefined };
      const holding = {
        ...grant,
        lease: "areas",
        holder: process.name,
        tenure: new Tenure(process, askedAt),
      };
      yield* workUnder(process, ledger, holding, () =>
        process.ask<RenewAnswer>("areas", "renew", { claim, ttlMs }),
      );
      break;
    }
    if (answer.kind !== "waiting") throw new Error(`unexpected answer of areas: ${answer.kind}`);
    yield* process.work(renewalShare);
  }
  yield* process.ask("areas", "release", { claim });
}

/**
 * Passes a gate: the process enters it, runs the action and reports that. It may end at any step. Another process then finds out whether
 * the action ran, which is only certain once the earlier process is gone.
 */
import { unreachable } from "../../core/assert.ts";
import type { Json } from "../../core/json.ts";
import type { EnterAnswer, GateHoldAnswer, ResolveAnswer } from "../../state/gates.ts";
import { Violation } from "../violation.ts";
import type { GatedActions } from "./gated-actions.ts";
import { type HolderProcess, renewalShare, type Coroutine, Tenure } from "./holder-process.ts";

/** Duration of the action, and of the step after it, as a share of the gate's TTL. */
const workShare = 0.2;
/** Delay before a process reports the outcome that it found, as a share of the TTL. Another one may have been faster. */
const answerShare = 0.6;

/** Ends when the process knows the action's outcome or has given up. `name`: prefix of its claims. */
export function* passGate(process: HolderProcess, actions: GatedActions, name: string): Coroutine {
  const gate = actions.current;
  const { ttlMs } = process;
  actions.entered(process.name, gate);
  try {
    for (let entries = 1; ; entries++) {
      process.doing = `waits at the gate ${gate}`;
      const claim = `${name}.${entries}`;
      const askedAt = process.now();
      const [answer] = yield* ask<EnterAnswer>(process, gate, "enter", { claim, hash: "the same", ttlMs });
      switch (answer.kind) {
        case "yours":
          if (yield* act(process, actions, gate, claim, new Tenure(process, askedAt))) return;
          yield* process.pause(renewalShare);
          break;
        case "running":
          yield* process.pause(renewalShare);
          break;
        case "inDoubt":
          yield* resolve(process, actions, gate, answer);
          break;
        case "alreadyRan":
          actions.reportedDone(gate, answer.receipt);
          return;
        case "asking":
        case "argumentsDiffer":
        case "approversDiffer":
        case "forgotten":
        case "showArguments":
        case "refused":
        case "uncertified":
          throw new Error(`unexpected answer of a gate: ${answer.kind}`);
        default:
          unreachable(answer);
      }
    }
  } finally {
    actions.left(process.name);
  }
}

/** Runs the action and reports the outcome. Returns false if it withdraws instead. */
function* act(
  process: HolderProcess,
  actions: GatedActions,
  gate: string,
  claim: string,
  tenure: Tenure,
): Coroutine<boolean> {
  // Withdraw after a late answer, as the real client does: others may already be in doubt. Sometimes withdraw by chance.
  if (!tenure.isCertain || process.chance(0.1)) {
    yield* ask(process, gate, "withdraw", { claim });
    return false;
  }
  process.doing = `has the gate ${gate}`;
  let isHolding = true;
  function* renew(): Coroutine {
    for (;;) {
      yield* process.pause(renewalShare);
      if (!isHolding) return;
      yield* ask(process, gate, "renew", { claim, ttlMs: process.ttlMs });
    }
  }
  process.run(renew());
  yield* process.work(workShare);
  const goesWrong = process.chance(0.1);
  if (!goesWrong || process.chance(0.5)) actions.run(gate, claim);
  yield* process.work(workShare);
  isHolding = false;
  if (goesWrong) {
    yield* ask(process, gate, "doubt", { claim, because: "it went wrong" });
    return true;
  }
  const [{ kind }] = yield* ask<GateHoldAnswer>(process, gate, "finish", { claim, receipt: claim });
  // Others wait for this report before they resolve the gate, so the claim must still hold.
  if (kind === "lost") throw new Violation("runsOnce", `${process.name} held the gate ${gate}, but lost it`);
  return true;
}

/** Finds out whether the action ran. While the earlier process still works on it, its outcome is open. */
function* resolve(
  process: HolderProcess,
  actions: GatedActions,
  gate: string,
  { by, token }: Extract<EnterAnswer, { readonly kind: "inDoubt" }>,
): Coroutine {
  if (by !== process.name && actions.isAt(by, gate)) {
    yield* process.pause(renewalShare);
    return;
  }
  const doer = actions.doer(gate);
  // A late answer that an earlier run did nothing must not open the gate (S23).
  if (doer !== undefined && token > 1) yield* ask(process, gate, "resolve", { token: token - 1 });
  yield* process.pause(answerShare);
  yield* ask<ResolveAnswer>(
    process,
    gate,
    "resolve",
    doer === undefined ? { token } : { token, receipt: doer },
  );
}

function ask<Answer>(
  process: HolderProcess,
  gate: string,
  call: string,
  details: Readonly<Record<string, Json>>,
): Coroutine<readonly [answer: Answer, index: number]> {
  return process.ask("gates", call, { name: gate, ...details });
}

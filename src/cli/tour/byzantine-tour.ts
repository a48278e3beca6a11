/**
 * The Byzantine tour: four agents decide by PBFT, and half-way the primary equivocates and then falls silent. It runs in its own process with
 * its own key and links, like the others. Everything shown is verified: the decisions on each honest agent, the evidence against the liar,
 * and the certificate of a decision.
 */
import { readFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";

import { assert, present } from "../../core/assert.ts";
import { groupDefault } from "../../core/ids.ts";
import { verifyCertificate } from "../../agent/proofs/certificate.ts";
import { verifyEvidence } from "../../agent/proofs/evidence.ts";
import { evidenceFilesIn } from "../../files/evidence-folder.ts";
import type { AgentProcess } from "../cluster/agent-process.ts";
import { connectThrough, connectTo, type OpenLog } from "../connection.ts";
import type { DecisionSender } from "../input/decision-sender.ts";
import { dataFolders } from "../places.ts";
import { membersFileNear } from "../proofs/members-file.ts";
import { agentsOnTour, catchUpMsMax, claim, type TourRun } from "./tour-run.ts";

/** The first primary of a new group. */
export const liarOnTour = "agent_1";
const checkIntervalMs = 20;

export async function byzantineTour(run: TourRun): Promise<void> {
  const { cluster } = run;
  const liar = present(cluster.agent(liarOnTour), "the liar is one of the agents");
  const others = cluster.agents.filter((agent) => agent !== liar);
  run.tellStart(`${agentsOnTour} agents by pbft, one of them a liar`, { liar: liarOnTour });
  // A client trusts its agent, so we connect to honest ones.
  const honest = others.map(({ address }) => address);
  await using log = await connectTo(honest, { pin: true });
  await run.nextLeader(log, 0);
  const from = (await run.newestIndex(log)) + 1;
  const first = present(others[0], "there are others");
  await run.decide(log, first, async (sender) => tellLie(run, liar, honest, log, sender));
  await run.checkAgents(others, log, from);
  // The members' keys, from an honest agent.
  const file = present(membersFileNear(first.dataFolder), "an agent has a cluster.json");
  const members = readFileSync(file);
  await showEvidence(run, members);
  await showCertificate(run, honest, members);
}

async function tellLie(
  run: TourRun,
  liar: AgentProcess,
  honest: readonly string[],
  log: OpenLog,
  sender: DecisionSender,
): Promise<true> {
  const { report, call } = run;
  run.tellHalf(sender);
  await haveItLead(run, log, honest);
  const { term } = log.log.status();
  const toldAtMs = performance.now();
  liar.lie();
  report.step({
    kind: "fault",
    left: `${liarOnTour} lies: two batches, one number`,
    right: "the leader; then it says nothing more",
    data: { step: "lied", agent: liarOnTour, pid: liar.pid },
  });
  const retried = sender.inFlight;
  // The rest of a short file may have sequence numbers already. One more write gives the liar a batch to lie about.
  const written = log.log.state.map.put("tour", "half", call);
  await Promise.all([run.nextLeader(log, term, toldAtMs, retried), written]);
  return true;
}

/** On a very busy machine, another member may lead by now. The members lead in turn, so we repeat the transfer. */
async function haveItLead(run: TourRun, log: OpenLog, honest: readonly string[]): Promise<void> {
  if (log.log.status().leader === liarOnTour) return;
  // Only the leader accepts a transfer, so this client must be free to switch to it.
  await using free = await connectTo(honest, { pin: false });
  let leader = "";
  while (leader !== liarOnTour) {
    // oxlint-disable-next-line no-await-in-loop -- one turn after the other
    leader = await free.log.transferLeadership(undefined, run.call);
  }
  await run.statusWhen(log, (status) => status.leader === liarOnTour);
}

async function showEvidence(run: TourRun, members: Uint8Array): Promise<void> {
  const { report } = run;
  const file = await evidenceFile(run);
  const verdict = verifyEvidence(readFileSync(file), { members });
  assert(verdict.kind === "valid", "an agent keeps no evidence that proves nothing");
  const { accused, did, said } = verdict;
  claim(accused === liarOnTour, `${accused} is accused of what ${liarOnTour} did.`);
  report.step({
    kind: "proof",
    left: `${accused} is proven to have lied`,
    right: "by what it signed itself",
    data: { step: "proven", accused, did, said, file },
  });
  for (const words of said) report.words(`    ${words}`);
}

async function evidenceFile({ folder, interrupts }: TourRun): Promise<string> {
  const endMs = performance.now() + catchUpMsMax;
  for (;;) {
    const [found] = dataFolders(folder).flatMap(evidenceFilesIn);
    if (found !== undefined) return found;
    claim(performance.now() < endMs, `No agent has evidence that ${liarOnTour} lied.`);
    // oxlint-disable-next-line no-await-in-loop -- one look after the other
    await setTimeout(checkIntervalMs, undefined, { signal: interrupts });
  }
}

/** Certifies the last decision. It was made without the liar, unless the file is so short that it was sent before the lie. */
async function showCertificate(run: TourRun, agents: readonly string[], members: Uint8Array): Promise<void> {
  const decision = present(run.decisions.at(-1), "a file holds a decision");
  // A token in the environment is for other agents.
  await using host = await connectThrough({ agents, credentials: undefined }, { ...run.call, token: "" });
  const bytes = await host.group(groupDefault, { mechanism: "pbft" }).certificateOf(decision.id, run.call);
  const verdict = verifyCertificate(bytes, { members });
  claim(verdict.kind === "valid", "The certificate of a decision does not hold.");
  claim(
    JSON.stringify(verdict.value) === JSON.stringify(decision.value),
    "The certificate is for another decision.",
  );
  const { signers, requestId } = verdict;
  run.report.step({
    kind: "proof",
    left: "the last decision has a certificate",
    right: `signed by ${signers.join(", ")}`,
    data: { step: "certified", signers, requestId },
  });
}

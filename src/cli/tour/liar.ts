import type { Command } from "commander";

import { groupDefault, type AgentId, agentId, groupName } from "../../core/ids.ts";
import type { Network } from "../../driver/world.ts";
import { Digests } from "../../pbft/batches.ts";
import type { PbftMessage, PbftPromise, PrePrepare } from "../../pbft/messages.ts";
import { statement } from "../../pbft/statements.ts";
import type { SpeaksThrough } from "../../agent/agent.ts";
import { nodeVerifier } from "../../platform/cryptography.ts";
import { verificationContext, rosterOf } from "../../proofs/roster.ts";
import { keysIn } from "../../files/cluster-file.ts";
import { runAgent } from "../agents/agent.ts";
import { requestIn } from "../cluster/agent-process.ts";
import { readAgentFolder } from "../cluster/cluster-folder.ts";
import type { CommandContext } from "../context.ts";
import { newCommand } from "../options.ts";

export function liarCommand(context: CommandContext): Command {
  const command = newCommand("liar", "internal: the lying agent of `quorate tour byzantine`").requiredOption(
    "--data <folder>",
    "its data folder",
  );
  return context.act(command, async ({ data }: { readonly data: string }) => {
    const { id, file } = readAgentFolder(data);
    const others = file.agents.map((agent) => agent.id).filter((other) => other !== agentId(id));
    const lie = new Equivocation(keysIn(file) ?? new Map(), others);
    process.on("message", (message: unknown) => {
      if (requestIn(message) === "lie") lie.begin();
    });
    return runAgent({ data, logLevel: "info", speaksThrough: lie.speaksThrough }, context);
  });
}

/**
 * A lying primary. It proposes two different batches under one sequence number, signs both, and sends them to different members; then it sends
 * nothing more. Otherwise it is a normal agent.
 */
class Equivocation {
  readonly #keys: ReadonlyMap<string, Uint8Array>;
  readonly #others: readonly AgentId[];
  #isWanted = false;
  #hasLied = false;

  /** `keys`: of all members, by name. `others`: all members but this one. */
  constructor(keys: ReadonlyMap<string, Uint8Array>, others: readonly AgentId[]) {
    this.#keys = keys;
    this.#others = others;
  }

  /** Equivocates with the next batch. */
  begin(): void {
    this.#isWanted = true;
  }

  readonly speaksThrough: SpeaksThrough = (network, { cluster, signer }) => {
    const verification = verificationContext(
      nodeVerifier,
      rosterOf(cluster, groupName(groupDefault), this.#keys),
    );
    const digests = new Digests(nodeVerifier(new Map()));
    const otherThan = (honest: PrePrepare): PrePrepare => {
      const { view, sequence } = honest;
      const batch = { ...honest.batch, time: honest.batch.time + 1 };
      const said = statement(verification.group, "prePrepare", view, sequence, digests.ofBatch(batch));
      return { ...honest, batch, signature: signer.sign(said) };
    };
    const send: Network["send"] = (to, group, channel, message) => {
      if (this.#hasLied) return;
      const said = message as PbftMessage | PbftPromise;
      if (!this.#isWanted || said.kind !== "prePrepare") {
        network.send(to, group, channel, message);
        return;
      }
      this.#hasLied = true;
      const other = otherThan(said);
      // To all members at once: this message may have been a retransmission to just one of them.
      for (const [at, id] of this.#others.entries())
        network.send(id, group, channel, at === 0 ? said : other);
    };
    return {
      send,
      pulse: (to) => network.pulse(to),
      versionOf: (to) => network.versionOf(to),
      flush: () => network.flush(),
      register: (group, codec) => network.register?.(group, codec),
      unregister: (group) => network.unregister?.(group),
    };
  };
}

/**
 * Goal: members with different kinds of state never give different answers, and a kind that is not in use delays
 * nothing. Method: groups of real agents in this process, over sockets; some have one more kind of state.
 */
import { afterAll, describe, expect, onTestFinished, test } from "vitest";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "./agent-face.ts";
import { map } from "../faces/state-kinds.ts";
import type { Mechanism } from "../faces/types.ts";
import { AgentRuntime } from "../agent/agent.ts";
import { newClusterId } from "../files/cluster-id.ts";
import { createDataFolder } from "../files/data-folder.ts";
import { mapMachine } from "../state/index.ts";
import { freePort, until } from "../../test/support/runtime.ts";

const folder = mkdtempSync(join(tmpdir(), "quorate-rules-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

type LogMechanism = Exclude<Mechanism, "gossip">;
const ids = ["a", "b", "c", "d"] as const;
/** On a busy machine, an election can take longer than the default timeout of a call. */
const patient = { timeoutMs: 20_000 };

class Group {
  readonly #mechanism: LogMechanism;
  readonly #path: string;
  readonly #ports = new Map<string, number>();
  readonly #keys = new Map<string, Uint8Array>();
  readonly agents = new Map<string, AgentRuntime>();

  constructor(mechanism: LogMechanism) {
    this.#mechanism = mechanism;
    this.#path = mkdtempSync(join(folder, `${mechanism}-`));
  }

  async begin(): Promise<this> {
    const cluster = newClusterId();
    for (const id of ids) {
      this.#keys.set(id, createDataFolder(join(this.#path, id), { agent: id, cluster }).publicKey);
      // oxlint-disable-next-line no-await-in-loop -- each port is free once the one before is known
      this.#ports.set(id, await freePort());
    }
    onTestFinished(async () => {
      await Promise.all([...this.agents.values()].map(async (one) => one.close()));
    });
    return this;
  }

  /** `kinds`: the names of its maps. */
  async start(id: string, kinds: readonly string[]): Promise<void> {
    await this.agents.get(id)?.close();
    const peers = [...this.#ports].filter(([other]) => other !== id);
    const agent = await AgentRuntime.start({
      id,
      dataDir: join(this.#path, id),
      listen: `127.0.0.1:${this.#ports.get(id)!}`,
      peers: peers.map(([other, port]) => ({ id: other, address: `127.0.0.1:${port}` })),
      gossip: false,
      groups: [
        {
          name: "main",
          mechanism: this.#mechanism,
          members: ids,
          keys: this.#keys,
          machines: Object.fromEntries(kinds.map((name) => [name, mapMachine()])),
        },
      ],
    });
    this.agents.set(id, agent);
  }

  digests(): string[] {
    return [...this.agents.values()].map((agent) => agent.hub("main")?.status()?.digest ?? "");
  }
}

describe.each(["raft", "paxos", "pbft"] as const)("with %s, one more kind of state", (mechanism) => {
  test(
    "on two of four agents changes nothing; it can be used once all have it",
    { timeout: 60_000 },
    async () => {
      const group = await new Group(mechanism).begin();
      for (const id of ids) await group.start(id, id < "c" ? ["map"] : ["map", "orders"]);
      await using host = await connect({ agents: [group.agents.get("d")!.address], ...patient });
      const { state } = host.group("main", {
        mechanism,
        state: { map: map<number>(), orders: map<number>() },
      });
      // More commands than between two checkpoints of PBFT.
      await Promise.all(Array.from({ length: 300 }, async (_, n) => state.map.put(`k${n % 7}`, n, patient)));
      await until(() => new Set(group.digests()).size === 1, "all agents have the same state");
      await expect(state.orders.put("o", 1, patient)).rejects.toMatchObject({
        code: "NOT_READY",
        outcome: "notDone",
        message: "The group can't do this yet: a, b do not support it.",
      });
      expect(await state.map.put("k", 1, patient)).toBeGreaterThan(0);
      for (const id of ["a", "b"]) await group.start(id, ["map", "orders"]);
      await expect
        .poll(async () => state.orders.put("o", 2).catch(() => 0), { timeout: 20_000 })
        .toBeGreaterThan(0);
      await until(() => new Set(group.digests()).size === 1, "all agents have the same state");
    },
  );
});

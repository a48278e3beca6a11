/** Agents in separate processes with their own folders, and clients that propose values. */
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import type { WireVersion } from "../../src/core/wire-version.ts";
import { orderAt } from "../../src/client/order-at.ts";
import { agentId, groupName } from "../../src/core/ids.ts";
import { ClientPool } from "../../src/client/client-pool.ts";
import type { GroupStatus } from "../../src/net/gateway.ts";
import { newClusterId } from "../../src/files/cluster-id.ts";
import { createDataFolder, readIdentity } from "../../src/files/data-folder.ts";
import { Child } from "./child.ts";
import { decidedValues, TestSession } from "./commands.ts";
import { freePort, temporaryFolder, until } from "./runtime.ts";

export interface ClusterOptions {
  /** Default raft. */
  readonly mechanism?: "raft" | "paxos" | "pbft";
  /** Default 3. */
  readonly count?: number;
  readonly electionTimeoutMs?: readonly [number, number];
  readonly snapshotLogBytes?: number;
  /** By agent; others have the default. */
  readonly electionPriorities?: Readonly<Record<string, number>>;
  readonly logHeldBytes?: number;
}

export interface Member {
  readonly id: string;
  readonly address: string;
  child: Child;
}

const pollMsMax = 1000;

export class ProcessCluster {
  readonly members: Member[] = [];
  readonly #folder = temporaryFolder();
  readonly #options: ClusterOptions;
  #agents = "";

  constructor(options: ClusterOptions = {}) {
    this.#options = options;
  }

  /** The agents' public keys. */
  get keys(): ReadonlyMap<string, Uint8Array> {
    return new Map(this.members.map((member) => [member.id, readIdentity(this.folder(member)).publicKey]));
  }

  /** An agent's data folder. */
  folder(member: Member): string {
    return join(this.#folder, member.id);
  }

  /** `wireVersionMax`: the newest wire version that they speak. */
  async start(wireVersionMax?: WireVersion): Promise<this> {
    const cluster = newClusterId();
    const agents: { id: string; address: string; publicKey: string }[] = [];
    for (let number = 1; number <= (this.#options.count ?? 3); number++) {
      const id = `agent_${number}`;
      const { publicKey } = createDataFolder(join(this.#folder, id), { agent: id, cluster });
      const key = Buffer.from(publicKey).toString("base64url");
      agents.push({ id, address: `127.0.0.1:${await freePort()}`, publicKey: key });
    }
    this.#agents = JSON.stringify(agents);
    for (const { id, address } of agents)
      this.members.push({ id, address, child: this.#spawn(id, wireVersionMax) });
    await Promise.all(this.members.map(isUp));
    return this;
  }

  member(id: string | undefined): Member {
    const member = this.members.find((one) => one.id === id);
    if (member === undefined) throw new Error(`there is no ${id}`);
    return member;
  }

  /** The leader, once the session knows one. On a busy machine, an election can happen at any time. */
  async leader({ gateway }: TestSession): Promise<Member> {
    let id: string | undefined;
    await until(() => (id = gateway.status()?.leader) !== undefined, "a leader is known");
    return this.member(id);
  }

  /** `own`: options for this run of this agent only. */
  async restart(member: Member, wireVersionMax?: WireVersion, own: ClusterOptions = {}): Promise<void> {
    member.child = this.#spawn(member.id, wireVersionMax, own);
    await isUp(member);
  }

  /** Makes an agent the leader, without waiting for an election timeout. */
  async elect(member: Member): Promise<void> {
    const { pool } = await ClientPool.connect({ agents: [member.address], pin: true });
    const gateway = pool.gateway("main");
    // Pre-votes that are sent before the agents are connected get no answer, and would last for an election timeout.
    const leads = async (): Promise<boolean> =>
      new Promise((resolve) => {
        const cancel = gateway.campaign((result) => end(result.kind === "over" && result.leading));
        const timer = setTimeout(() => end(false), pollMsMax);
        const end = (isLeading: boolean): void => {
          clearTimeout(timer);
          cancel();
          resolve(isLeading);
        };
      });
    await until(async () => {
      if (await leads()) return true;
      await this.#transferTo(member);
      return false;
    }, `${member.id} leads`);
    pool.close();
  }

  /** On a busy machine another agent may have won first, and no campaign deposes a healthy leader. */
  async #transferTo(member: Member): Promise<void> {
    const { leader } = await statusOf(member);
    if (leader === undefined || leader === member.id) return;
    const there = new ClientPool({ agents: [this.member(leader).address], pin: true });
    await new Promise((resolve) =>
      orderAt(there, groupName("main"), { kind: "transfer", to: agentId(member.id) }, resolve),
    );
  }

  /** `at`: connects to this agent only, otherwise to the leader. */
  async session(at?: Member): Promise<TestSession> {
    const agents = at === undefined ? this.members.map(({ address }) => address) : [at.address];
    const { pool } = await ClientPool.connect({ agents, pin: at !== undefined });
    onTestFinished(() => pool.close());
    return new TestSession(pool.gateway("main")).open();
  }

  #spawn(id: string, wireVersionMax?: WireVersion, own: ClusterOptions = {}): Child {
    const { electionPriorities = {}, count: _count, ...forAll } = { ...this.#options, ...own };
    const options = JSON.stringify({ wireVersionMax, electionPriority: electionPriorities[id], ...forAll });
    return new Child("./run-agent.ts", id, join(this.#folder, id), this.#agents, options);
  }
}

async function isUp({ child }: Member): Promise<void> {
  while ((await child.line()) !== "up");
}

/** Proposes values with several concurrent callers until it is stopped. */
export class Load {
  readonly acknowledged: string[] = [];
  last = 0;
  #stopped = false;
  #proposed = 0;
  readonly #callers: Promise<void>[];

  constructor(name: string, session: TestSession, callers = 8) {
    this.#callers = Array.from({ length: callers }, async () => this.#call(name, session));
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.all(this.#callers);
  }

  async #call(name: string, session: TestSession): Promise<void> {
    while (!this.#stopped) {
      this.#proposed += 1;
      const value = `${name} ${this.#proposed}`;
      const index = await session.decide(value);
      this.acknowledged.push(value);
      this.last = Math.max(this.last, index);
    }
  }
}

/** All agents must have exactly the acknowledged values, once and in the same order. */
export async function expectEverythingOnce(cluster: ProcessCluster, loads: readonly Load[]): Promise<void> {
  const last = Math.max(...loads.map((load) => load.last));
  const expected = loads.flatMap(({ acknowledged }) => acknowledged).toSorted();
  const logs: string[][] = [];
  for (const member of cluster.members) {
    const { gateway } = await cluster.session(member);
    logs.push(await decidedValues(gateway, last));
  }
  // Every proposed value was acknowledged in the end, so the logs have no others.
  for (const values of logs) expect(values.toSorted()).toEqual(expected);
  for (const values of logs) expect(values).toEqual(logs[0]);
}

export async function statusOf(member: Member): Promise<GroupStatus> {
  const { pool } = await ClientPool.connect({ agents: [member.address], pin: true });
  const gateway = pool.gateway("main");
  await until(() => gateway.status() !== undefined, `${member.id} has a status`);
  const status = gateway.status();
  pool.close();
  if (status === undefined) throw new Error(`${member.id} has no status`);
  return status;
}

/** Waits until both agents have applied the same index, at least `through`, and compares their states. */
export async function expectSameState(one: Member, other: Member, through: number): Promise<void> {
  let states: readonly GroupStatus[] = [];
  await until(async () => {
    states = await Promise.all([statusOf(one), statusOf(other)]);
    const [first, second] = states;
    return (first?.applied ?? 0) >= through && first?.applied === second?.applied;
  }, `${one.id} and ${other.id} have applied the same`);
  expect(states[0]?.digest).toBe(states[1]?.digest);
}

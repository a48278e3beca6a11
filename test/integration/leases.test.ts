/**
 * Goal: a resource protected by a lease and its tokens is never written by a former holder, whichever process is suspended or killed, and
 * all waiting clients get their turn. Method: holders in their own processes that keep writing after their lease ends, and a resource that
 * checks tokens. Afterwards the group's answers are compared with the model of a lease.
 */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../src/index.ts";
import { checkLinearizable, leaseModel, verdictLines, withExpiries } from "../../src/simulator/index.ts";
import { Child } from "../support/child.ts";
import { operationsOf } from "../support/lease-history.ts";
import { ProcessCluster } from "../support/process-cluster.ts";
import { until } from "../support/runtime.ts";

const names = ["ann", "bob", "cyd", "dan"] as const;
/** Slightly less than the 1000 ms that a holder is promised, because logged time is in whole milliseconds. */
const certainMs = 999;

interface Write {
  readonly name: string;
  readonly token: number;
}

/** Refuses tokens lower than the highest one it has seen. */
class Resource {
  readonly writes: Write[] = [];
  readonly refused: Write[] = [];
  address = "";

  async open(): Promise<this> {
    const server = createServer(({ headers }, response) => {
      const write = { name: String(headers["x-name"]), token: Number(headers["fencing-token"]) };
      const isValid = write.token >= (this.writes.at(-1)?.token ?? 0);
      (isValid ? this.writes : this.refused).push(write);
      response.writeHead(isValid ? 200 : 409).end();
    });
    await new Promise<void>((resolve) => {
      server.listen(0, "127.0.0.1", resolve);
    });
    onTestFinished(() => {
      server.closeAllConnections();
      server.close();
    });
    this.address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    return this;
  }

  /** Resolves once another holder than `name` has written. */
  async passesFrom(name: string): Promise<void> {
    const before = this.writes.length;
    const isPassed = (): boolean => this.writes.slice(before).some((write) => write.name !== name);
    await until(isPassed, `another holder writes after ${name}`, 20_000);
  }

  /** Resolves once each of them has had this many more turns. */
  async goesRound(who: readonly string[], turns: number): Promise<void> {
    const before = this.writes.length;
    const turnsOf = (name: string): number =>
      new Set(this.writes.slice(before).flatMap((write) => (write.name === name ? write.token : []))).size;
    await until(() => who.every((name) => turnsOf(name) >= turns), "each of them gets its turns", 20_000);
  }
}

test("S18 to S20: a resource that checks tokens is safe from holders that are suspended or killed", async () => {
  const cluster = await new ProcessCluster().start();
  const agents = cluster.members.map(({ address }) => address);
  const resource = await new Resource().open();
  const holders = new Map(
    names.map((name) => {
      return [name, new Child("./run-holder.ts", name, JSON.stringify(agents), resource.address)] as const;
    }),
  );
  const current = (): (typeof names)[number] => resource.writes.at(-1)!.name as (typeof names)[number];
  await resource.goesRound(names, 1);

  // Suspended during its work for longer than its lease: afterwards it continues as if it still held the lease.
  while (resource.refused.length === 0) {
    const name = current();
    holders.get(name)?.signal("SIGSTOP");
    await resource.passesFrom(name);
    holders.get(name)?.signal("SIGCONT");
    await resource.goesRound(names, 1);
  }

  const killed = current();
  await holders.get(killed)?.kill("SIGKILL");
  const survivors = names.filter((name) => name !== killed);
  await resource.goesRound(survivors, 1);

  const host = await connect({ agents });
  onTestFinished(async () => host.close());
  const group = host.group();
  await group.ready();
  const leader = cluster.member(group.status().leader);
  await leader.child.kill("SIGKILL");
  await resource.goesRound(survivors, 1);
  await cluster.restart(leader);
  await resource.goesRound(survivors, 1);

  const left = survivors.map((name) => holders.get(name)!);
  await Promise.all(left.map(async (holder) => holder.kill("SIGTERM")));
  expect(left.map(({ process }) => process.exitCode)).toEqual([0, 0, 0]);
  expect(await group.state.leases.list()).toEqual([]);

  const history = [...holders.values()].flatMap(({ said }, client) => operationsOf(client, said));
  const verdict = checkLinearizable(leaseModel, withExpiries(history, certainMs));
  expect(verdict.kind === "linearizable" ? "" : verdictLines(verdict).join("\n")).toBe("");
  expect(history.some(({ input, output }) => input.kind === "renew" && output?.kind === "done")).toBe(true);
  const owners = new Map(
    history.flatMap(({ client, output }) =>
      output?.kind === "granted" ? [[output.token, names[client]] as const] : [],
    ),
  );
  for (const { name, token } of resource.writes) expect(owners.get(token)).toBe(name);
}, 60_000);

/**
 * Goal: readers get every decided value once, from every index, although the log also holds repeats and commands out of
 * order. Method: a real agent whose log the test fills.
 */
import { join } from "node:path";
import { afterEach, describe, expect, test } from "vitest";
import { encodeCommand, entrySequence, entrySession } from "../core/entry.ts";
import { AgentRuntime } from "../agent/agent.ts";
import { ClientPool } from "../client/client-pool.ts";
import { createDataFolder } from "../files/data-folder.ts";
import { GroupClient } from "./group-client.ts";
import { LogHandle } from "./log-face.ts";
import type { AskingGateway } from "../net/asking-gateway.ts";
import {
  decodeAnswer,
  encodeCommandEnvelope,
  encodeProposal,
  type Answer,
  type Json,
} from "../state/index.ts";
import { temporaryFolder, until } from "../../test/support/runtime.ts";

type Found = readonly [index: number, value: Json];

const toClose: { close(): unknown }[] = [];

afterEach(async () => {
  for (const one of toClose.splice(0).toReversed()) await one.close();
});

async function startAgent(dataDir: string): Promise<AgentRuntime> {
  const groups = [{ name: "main", mechanism: "raft", members: ["a"] }];
  const agent = await AgentRuntime.start({ id: "a", dataDir, listen: "127.0.0.1:0", groups });
  toClose.push(agent);
  return agent;
}

/** Proposes commands one by one, each after the previous one is applied, so that the test controls the log. */
class Scribe {
  readonly #gateway: AskingGateway;
  #waits: { readonly key: string; readonly done: (answer: Answer) => void } | undefined;

  constructor(gateway: AskingGateway) {
    this.#gateway = gateway;
    gateway.listen({
      answered: (session, sequence, bytes) => {
        if (`${session}/${sequence}` === this.#waits?.key) this.#waits.done(decodeAnswer(bytes));
      },
      refused: (_session, _sequence, { kind }) => {
        throw new Error(`it leads, and refuses: ${kind}`);
      },
      progressed: () => {},
      interrupted: () => {},
      statusChanged: () => {},
      closed: () => {},
    });
  }

  async open(nonce: number): Promise<number> {
    const header = { kind: "openSession", session: nonce, sequence: 0, unsettled: 0 } as const;
    return (await this.#write(encodeCommand(header, new Uint8Array(0)))).index;
  }

  async close(session: number): Promise<Answer> {
    const header = { kind: "closeSession", session, sequence: 99, unsettled: 0 } as const;
    return this.#write(encodeCommand(header, new Uint8Array(0)));
  }

  /** Values to be decided all or none; an empty list is rejected. */
  async values(session: number, sequence: number, values: readonly Json[], requestId = ""): Promise<Answer> {
    const command = values.length === 0 ? new Uint8Array(0) : encodeProposal(values);
    const envelope = encodeCommandEnvelope({ proposer: "ann", machine: "", requestId, command });
    return this.#write(encodeCommand({ kind: "command", session, sequence, unsettled: 100 }, envelope));
  }

  async #write(command: Uint8Array): Promise<Answer> {
    return new Promise((done) => {
      this.#waits = { key: `${entrySession(command, 0)}/${entrySequence(command, 0)}`, done };
      this.#gateway.propose([command]);
    });
  }
}

/**
 * Writes every sequence of commands that network faults can cause. Returns the kinds of the answers, entry by entry.
 */
async function writeLog(gateway: AskingGateway): Promise<string[]> {
  const scribe = new Scribe(gateway);
  const one = await scribe.open(101);
  const two = await scribe.open(102);
  const answers = [
    await scribe.values(one, 1, ["a"]),
    await scribe.values(one, 1, ["a"]),
    await scribe.values(one, 3, ["c"]),
    await scribe.values(one, 2, ["b"]),
    await scribe.values(one, 1, ["a"]),
    await scribe.values(one, 2, ["b"]),
    await scribe.values(one, 3, ["c"]),
    await scribe.values(one, 4, ["d"], "refund"),
    await scribe.values(two, 1, ["d"], "refund"),
    await scribe.values(two, 2, ["other"], "refund"),
    await scribe.values(two, 3, ["e", "f"]),
    await scribe.values(two, 3, ["e", "f"]),
    await scribe.values(two, 4, []),
    await scribe.values(98_765, 1, ["of no session"]),
    await scribe.close(one),
    await scribe.values(one, 5, ["after the end"]),
  ];
  // Opening the session again does not affect its commands.
  expect(await scribe.open(102)).toBe(two);
  answers.push(await scribe.values(two, 5, ["z"]));
  return answers.map(({ kind }) => kind);
}

async function read(log: LogHandle<Record<string, never>>, from?: number): Promise<Found[]> {
  const found: Found[] = [];
  for await (const { index, value } of log.entries({ from })) {
    found.push([index, value]);
    if (value === "z") break;
  }
  return found;
}

/** Reads all values, then checks that reading from each index gives the same values from there on. */
async function readFromEverywhere(gateway: AskingGateway): Promise<Found[]> {
  const client = new GroupClient({ gateway, proposer: "reader" });
  toClose.push(client);
  const log = new LogHandle({ client, name: "main", mechanism: "raft", kinds: {}, isMember: false });
  const all = await read(log);
  const last = all.at(-1)?.[0] ?? 0;
  for (let from = 1; from <= last; from++) {
    expect(await read(log, from), `from ${from}`).toEqual(all.filter(([index]) => index >= from));
  }
  return all;
}

describe("a log with repeats and commands out of order", () => {
  test("S2, S5: yields every decided value once, from every index, locally and over a link, before and after a restart", async () => {
    const dataDir = join(temporaryFolder(), "a");
    createDataFolder(dataDir, { agent: "a" });
    const agent = await startAgent(dataDir);
    await until(() => agent.gateway("main").status()?.role === "leader", "it leads");
    const kinds = await writeLog(agent.gateway("main"));
    expect(kinds.filter((kind) => kind === "outOfOrder")).toHaveLength(1);
    expect(kinds.filter((kind) => kind === "rejected")).toHaveLength(2);
    expect(kinds.filter((kind) => kind === "sessionExpired")).toHaveLength(2);

    const inProcess = await readFromEverywhere(agent.gateway("main"));
    expect(inProcess.map(([, value]) => value)).toEqual(["a", "b", "c", "d", "e", "f", "z"]);
    const pool = new ClientPool({ agents: [agent.address] });
    toClose.push(pool);
    expect(await readFromEverywhere(pool.gateway("main"))).toEqual(inProcess);

    pool.close();
    await agent.close();
    const again = await startAgent(dataDir);
    expect(await readFromEverywhere(again.gateway("main"))).toEqual(inProcess);
  });
});

/** The output of commands with `--json`, and their exit codes: runs each as in a script, and records every key with the type of its value. */
import { writeFileSync } from "node:fs";
import type { Workplace } from "../cli/harness.ts";
import { freePort } from "../support/ports.ts";

type Json = Readonly<Record<string, unknown>>;

const node = process.execPath;
const stays = "console.log('held'); setInterval(() => {}, 1000)";

class Notes {
  readonly #place: Workplace;
  readonly #types = new Map<string, Set<string>>();
  readonly #codes = new Set<string>();

  constructor(place: Workplace) {
    this.#place = place;
  }

  /** Runs it, and records its output for `command`. Returns the first object. */
  async run(command: string, ...args: readonly string[]): Promise<Json> {
    const before = args.includes("--") ? args.indexOf("--") : args.length;
    const words = [...command.split(" "), ...args.slice(0, before), "--json", ...args.slice(before)];
    const { code, stdout, stderr } = await this.#place.run(words);
    return this.#note(command, code, stdout === "" ? stderr : stdout);
  }

  /** For a command that runs until Ctrl-C, which it gets once it has printed `until`. Only that line and the first are recorded: others vary. */
  async stream(command: string, until: RegExp, ...args: readonly string[]): Promise<void> {
    const running = this.#place.start([...command.split(" "), ...args, "--json"]);
    await running.shows(until);
    const lines = running.stdout.split("\n");
    const told = [lines[0], lines.find((line) => until.test(line))];
    this.#note(command, await running.end("SIGINT"), told.join("\n"));
  }

  #note(command: string, code: number | null, printed: string): Json {
    this.#codes.add(`quorate ${command} ends with ${code}`);
    const objects = printed
      .split("\n")
      .filter((line) => line.startsWith("{"))
      .map((line) => JSON.parse(line) as Json);
    for (const object of objects) this.#noteKeys(`quorate ${command} --json `, object);
    return objects[0] ?? {};
  }

  #noteKeys(path: string, of: object): void {
    for (const [key, value] of Object.entries(of) as [string, unknown][]) {
      const inner = Array.isArray(of) ? `${path}[]` : `${path}.${key}`;
      const type = Array.isArray(value) ? "array" : value === null ? "null" : typeof value;
      this.#types.set(inner, (this.#types.get(inner) ?? new Set()).add(type));
      if (typeof value === "object" && value !== null) this.#noteKeys(inner, value);
    }
  }

  lines(): string[] {
    const keys = Array.from(
      this.#types,
      ([path, types]) => `${path} (${[...types].toSorted().join(" or ")})`,
    );
    return [...this.#codes, ...keys];
  }
}

export async function offeredJson(place: Workplace): Promise<string[]> {
  const notes = new Notes(place);
  await notes.run("up --detach", "--agents", "3", "--port", String(await freePort(4)));
  await useKeys(notes);
  await useLeases(notes, place);
  await useGates(notes);
  await useQueues(notes);
  await useGossip(notes);
  await changeMembers(notes);
  await lookBehind(notes);
  await notes.run("up --detach", "--data", "four", "--mechanism", "pbft", "--agents", "4");
  await prove(notes);
  return notes.lines();
}

async function useKeys(notes: Notes): Promise<void> {
  const { version } = await notes.run("put", "k", "1");
  await notes.run("get", "k");
  await notes.run("get", "nothing");
  await notes.run("cas", "k", "0", "2");
  await notes.run("cas", "k", String(version), "2");
  await notes.run("transact", "--put", "x=1", "--delete", "k");
  await notes.run("transact", "--if", "x=0", "--put", "x=2");
  await notes.stream("watch", /"x"/, "x", "--from", "1");
  await notes.run("propose", "v", "--request-id", "order-17");
  await notes.run("propose", "w", "--request-id", "order-17");
  writeFileSync("decisions.jsonl", '{"id": "a", "value": 1}\n"b"\n');
  await notes.run("propose --file", "decisions.jsonl");
}

async function useLeases(notes: Notes, place: Workplace): Promise<void> {
  const holder = place.start(["lock", "deploy", "--", node, "-e", stays]);
  await holder.shows(/held/);
  await notes.run("lock", "deploy", "--no-wait", "--", node, "-e", "0");
  const { leases } = await notes.run("leases");
  const [
    {
      holders: [{ token }],
    },
  ] = leases as [{ holders: [{ token: number }] }];
  await notes.run("leases end", "deploy", String(token));
  await holder.end("SIGTERM");
  await notes.run("lock", "deploy", "--", node, "-e", "0");
}

async function useGates(notes: Notes): Promise<void> {
  for (const name of ["ran", "ran"]) await notes.run("once", name, "--", node, "-p", "1");
  await notes.run("once", "doubt", "--", node, "-e", "process.exit(1)");
  let gates: { name: string; token: number }[] = [];
  // On a busy machine, the wait can end before the request has reached the group.
  while (!gates.some(({ name }) => name === "asks")) {
    await notes.run("once", "asks", "--approver", "ann", "--wait", "100ms", "--", node, "-p", "1");
    gates = (await notes.run("gates"))["gates"] as typeof gates;
  }
  const doubt = gates.find(({ name }) => name === "doubt");
  await notes.run("gates approve", "asks", "--as", "ann");
  await notes.run("gates resolve", "doubt", String(doubt?.token), "--not-run");
  await notes.run("gates forget", "ran");
}

async function useQueues(notes: Notes): Promise<void> {
  const fail = ["--once", "--", node, "-e", "process.exit(1)"];
  await notes.run("queue enqueue", "mail", "x", "--key", "ann", "--attempts", "1");
  await notes.run("queue");
  await notes.run("queue work", "mail", ...fail);
  const { deadLetters } = await notes.run("queue dead", "mail");
  const [{ id }] = deadLetters as [{ id: number }];
  const { id: again } = await notes.run("queue retry", "mail", String(id));
  await notes.run("queue work", "mail", ...fail);
  await notes.run("queue remove", "mail", String(again));
  await notes.run("queue enqueue", "mail", "y");
  await notes.run("queue take", "mail");
}

async function useGossip(notes: Notes): Promise<void> {
  await notes.run("gossip set", "gpu0", "0.7", "--seen-by", "all");
  await notes.run("gossip get", "gpu0");
  await notes.run("gossip");
  await notes.stream("gossip watch", /gpu0/, "gpu");
  await notes.run("gossip delete", "gpu0");
}

async function changeMembers(notes: Notes): Promise<void> {
  await notes.run("members");
  await notes.run("members add", "agent_4");
  await notes.run("members demote", "agent_4");
  await notes.run("members promote", "agent_4");
  await notes.run("members remove", "agent_4");
  await notes.run("down", "agent_4");
  await notes.run("transfer");
}

async function lookBehind(notes: Notes): Promise<void> {
  await notes.run("status");
  await notes.run("doctor");
  await notes.run("backup", "group.backup");
  await notes.run("journal check");
  await notes.run("down");
  await notes.run("recover", "--data", ".quorate/agent_1");
  await notes.run("restore", "group.backup", "--data", "restored");
  await notes.stream("up", /"ready"/, "--data", "restored");
  await notes.stream("agent", /"address"/, "--data", "restored/agent_1");
  await notes.run("keys", "a");
  await notes.run("keys");
  await notes.run("init", "a=127.0.0.1:7400", "b=127.0.0.1:7401", "--data", "fleet");
}

async function prove(notes: Notes): Promise<void> {
  const at = ["--data", "four"];
  await notes.run("put", "model", "v42", ...at);
  await notes.run("cert get", "model", "--out", "model.cert", ...at);
  await notes.run("cert verify", "model.cert", "--members", "four/agent_1/cluster.json");
  await notes.run("evidence", ...at);
  await notes.run("status", ...at);
  await notes.run("down", ...at);
}

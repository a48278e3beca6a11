/** Serf, Alertmanager and Prometheus, as child processes on loopback. */
import { execFile, spawn, type ChildProcess } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { freePort } from "./ports.ts";
import { until } from "./runtime.ts";

const run = promisify(execFile);
/** Each question to serf starts a process, so we ask rarely. */
const serfPauseMs = 100;

abstract class Program {
  readonly #process: ChildProcess;
  #log = "";

  constructor(name: string, args: readonly string[]) {
    this.#process = spawn(name, args, { stdio: ["ignore", "pipe", "pipe"], timeout: 100_000 });
    for (const stream of [this.#process.stdout, this.#process.stderr]) {
      stream?.on("data", (text: Buffer) => (this.#log += text.toString()));
    }
  }

  get log(): string {
    return this.#log;
  }

  /** Kills the process without a goodbye to its peers, and waits until it is gone. */
  async kill(): Promise<void> {
    if (this.#process.exitCode !== null || this.#process.signalCode !== null) return;
    const gone = new Promise((resolve) => {
      this.#process.once("exit", resolve);
    });
    this.#process.kill("SIGKILL");
    await gone;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
  }
}

interface SerfView {
  readonly members: readonly { readonly name: string; readonly status: string; readonly tags: object }[];
}

export class Serf extends Program {
  readonly name: string;
  readonly address: string;
  readonly #control: string;

  private constructor(name: string, port: number, args: readonly string[]) {
    const [address, control] = [`127.0.0.1:${port}`, `127.0.0.1:${port + 1}`];
    super("serf", ["agent", `-node=${name}`, `-bind=${address}`, `-rpc-addr=${control}`, ...args]);
    this.name = name;
    this.address = address;
    this.#control = control;
  }

  /** Resolves once it has joined `other` or, without one, once it listens. */
  static async start(name: string, other?: Serf, args: readonly string[] = [], port?: number): Promise<Serf> {
    const joining = other === undefined ? [] : [`-join=${other.address}`];
    const serf = new Serf(name, port ?? (await freePort(2)), [...joining, ...args]);
    const countMin = other === undefined ? 1 : 2;
    const isThere = async (): Promise<boolean> => (await serf.statuses()).length >= countMin;
    await until(isThere, `${name} is there`, 20_000, serfPauseMs).catch((cause: unknown) => {
      throw new Error(`${name} did not start: ${serf.log}`, { cause });
    });
    return serf;
  }

  get port(): number {
    return Number(this.address.split(":")[1]);
  }

  /** The output of the program's own command for this agent. */
  async command(command: string, ...args: string[]): Promise<string> {
    const { stdout } = await run("serf", [command, `-rpc-addr=${this.#control}`, ...args]);
    return stdout;
  }

  /** The members and their statuses as seen by this agent; empty if it does not answer. */
  async statuses(): Promise<readonly string[]> {
    try {
      const view = JSON.parse(await this.command("members", "-format=json")) as SerfView;
      return view.members.map(({ name, status }) => `${name} ${status}`).toSorted();
    } catch {
      return [];
    }
  }

  /** Resolves once it sees this status. */
  async sees(status: string, timeoutMs = 20_000): Promise<void> {
    await until(
      async () => (await this.statuses()).includes(status),
      `${this.name} sees "${status}"`,
      timeoutMs,
      serfPauseMs,
    );
  }
}

export class Alertmanager extends Program {
  readonly address: string;
  readonly #api: string;
  readonly #folder: string;

  private constructor(port: number, folder: string) {
    const [address, api] = [`127.0.0.1:${port}`, `127.0.0.1:${port + 1}`];
    super("prometheus-alertmanager", [
      `--config.file=${join(folder, "config.yml")}`,
      `--storage.path=${join(folder, "data")}`,
      `--web.listen-address=${api}`,
      `--cluster.listen-address=${address}`,
      `--cluster.advertise-address=${address}`,
    ]);
    this.address = address;
    this.#api = `http://${api}/api/v2/status`;
    this.#folder = folder;
  }

  static async start(): Promise<Alertmanager> {
    const folder = mkdtempSync(join(tmpdir(), "q-alertmanager-"));
    mkdirSync(join(folder, "data"));
    writeFileSync(join(folder, "config.yml"), "route: { receiver: nobody }\nreceivers: [{ name: nobody }]\n");
    const program = new Alertmanager(await freePort(2), folder);
    await until(async () => (await program.peers()).length === 1, "the alertmanager is there", 20_000);
    return program;
  }

  /** Names of the members that it knows, itself included. */
  async peers(): Promise<readonly string[]> {
    try {
      const answer = await fetch(this.#api);
      const { cluster } = (await answer.json()) as { cluster: { peers?: readonly { name: string }[] } };
      return (cluster.peers ?? []).map(({ name }) => name);
    } catch {
      return [];
    }
  }

  override async kill(): Promise<void> {
    await super.kill();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

interface Found {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [atSeconds: number, value: string];
}

export class Prometheus extends Program {
  readonly #url: string;
  readonly #folder: string;

  private constructor(port: number, folder: string) {
    super("prometheus", [
      `--config.file=${join(folder, "prometheus.yml")}`,
      `--storage.tsdb.path=${join(folder, "data")}`,
      `--web.listen-address=127.0.0.1:${port}`,
    ]);
    this.#url = `http://127.0.0.1:${port}/api/v1`;
    this.#folder = folder;
  }

  /** Runs it with the settings in `examples`, except that it scrapes these addresses, twice a second. */
  static async start(examples: string, targets: readonly string[]): Promise<Prometheus> {
    const folder = mkdtempSync(join(tmpdir(), "q-prometheus-"));
    const settings = readFileSync(join(examples, "prometheus.yml"), "utf8")
      .replace(/targets: .*/, () => `targets: ${JSON.stringify(targets)}`)
      .replace(/scrape_interval: .*/, "scrape_interval: 500ms\n  evaluation_interval: 500ms")
      .replace("alerts.yml", () => join(examples, "alerts.yml"));
    writeFileSync(join(folder, "prometheus.yml"), settings);
    const program = new Prometheus(await freePort(), folder);
    const isThere = async (): Promise<boolean> => {
      const found = await program.query("min(count_over_time(up[1m]))").catch(() => []);
      return Number(found[0]?.value[1]) > 2;
    };
    await until(isThere, "prometheus has scraped each agent", 20_000).catch(async (error: unknown) => {
      await program[Symbol.asyncDispose]();
      throw new Error(program.log, { cause: error });
    });
    return program;
  }

  /** Rejects if the query is malformed. */
  async query(query: string): Promise<readonly Found[]> {
    return (await this.#ask<{ result: readonly Found[] }>(`query?query=${encodeURIComponent(query)}`)).result;
  }

  /** By alert: the error from evaluating its rule; empty if there was none. */
  async alerts(): Promise<Readonly<Record<string, string>>> {
    const { groups } = await this.#ask<{
      groups: readonly { rules: readonly { name: string; lastError?: string }[] }[];
    }>("rules");
    return Object.fromEntries(
      groups.flatMap(({ rules }) => rules.map((rule) => [rule.name, rule.lastError ?? ""])),
    );
  }

  async #ask<Data>(path: string): Promise<Data> {
    const answer = (await (await fetch(`${this.#url}/${path}`)).json()) as { data: Data; error?: string };
    if (answer.error !== undefined) throw new Error(answer.error);
    return answer.data;
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    await super[Symbol.asyncDispose]();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

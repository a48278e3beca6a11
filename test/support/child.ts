/** Child processes that run one of our scripts and write lines. Each is ended by its id after the test. */
import { spawn, type ChildProcess } from "node:child_process";
import { createInterface } from "node:readline";
import { onTestFailed, onTestFinished } from "vitest";
import { compiled } from "./compiled.ts";

const linesShown = 15;

export class Child {
  readonly process: ChildProcess;
  readonly pid: number;
  /** All lines that it has written. */
  readonly said: string[] = [];
  readonly errors: string[] = [];
  readonly #lines: string[] = [];
  readonly #readers: ((line: string) => void)[] = [];

  constructor(script: string, ...args: string[]) {
    this.process = spawn(process.execPath, [compiled(new URL(script, import.meta.url)), ...args], {
      stdio: ["pipe", "pipe", "pipe"],
    });
    this.pid = this.process.pid ?? 0;
    if (this.process.stdout !== null) {
      createInterface(this.process.stdout).on("line", (line) => {
        this.said.push(line);
        const reader = this.#readers.shift();
        if (reader === undefined) this.#lines.push(line);
        else reader(line);
      });
    }
    this.process.stderr?.on("data", (text: Buffer) => this.errors.push(text.toString()));
    onTestFinished(() => this.kill("SIGKILL"));
    onTestFailed(() => {
      const last = [...this.said.slice(-linesShown), ...this.errors].join("\n");
      process.stderr.write(`${script} ${args[0] ?? ""} (process ${this.pid}) wrote last:\n${last}\n`);
    });
  }

  /** The next line that the child writes. */
  async line(timeoutMs = 15_000): Promise<string> {
    const line = this.#lines.shift();
    if (line !== undefined) return line;
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        reject(new Error(`the child ${this.pid} wrote nothing in time; its errors: ${this.errors.join("")}`));
      }, timeoutMs);
      this.#readers.push((text) => {
        clearTimeout(timer);
        resolve(text);
      });
    });
  }

  say(line: string): void {
    this.process.stdin?.write(`${line}\n`);
  }

  signal(name: NodeJS.Signals): void {
    process.kill(this.pid, name);
  }

  /** Kills the child and waits until it is gone. */
  async kill(name: NodeJS.Signals): Promise<void> {
    if (this.process.exitCode !== null || this.process.signalCode !== null) return;
    const gone = new Promise((resolve) => {
      this.process.once("exit", resolve);
    });
    this.process.kill(name);
    await gone;
  }
}

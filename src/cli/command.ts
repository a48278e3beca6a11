/** Runs the `quorate` command in this process: signals, uncaught errors, output and exit code. */
import { writeFileSync } from "node:fs";

import { failureFrom, showFailure, showStack, exitCodes } from "./failure.ts";
import { dieOfCtrlCUnderShell, dieOfSignal, interruptSignal, killers, whenUnread } from "./interrupts.ts";
import { hasFlag } from "./options.ts";
import { run } from "./program.ts";
import { leaveTerminal, OwnJob } from "./terminal/job.ts";
import { type CommandIo, printersFor } from "./terminal/printer.ts";

/** After its program was killed, a command has this long to give back its task or lease. */
const giveBackMsMax = 3000;

/** Exits the process at the end. */
export function runInProcess(): void {
  finishPartialWrites(process.stdout);
  process.once("exit", leaveTerminal);
  let isOutputLost = false;
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    // EPIPE is no failure: the reader has seen enough (`quorate watch k | head -1`).
    if (error.code !== "EPIPE" && !isOutputLost) {
      isOutputLost = true;
      process.stderr.write(`quorate: the output can't be written (${error.message}).\n`);
    }
    // A command that must finish its work first has its own listener.
    if (process.stdout.listenerCount("error") === 1) exit(exitCodes.ok);
  });
  process.stderr.on("error", () => {});

  let hadCtrlC = false;
  let isCutShort = false;
  process.once("SIGINT", () => (hadCtrlC = true));
  const exit = (code: number): never => {
    // Last, after the listeners that clean up.
    if (hadCtrlC && code === exitCodes.interrupted) process.once("exit", dieOfCtrlCUnderShell);
    if (isCutShort && waitsForFile()) process.once("exit", dieOfSignal);
    process.exit(isOutputLost && code === exitCodes.ok ? exitCodes.unknown : code);
  };

  const cutShort = (): void => {
    if (isCutShort) return;
    isCutShort = true;
    // Agents that this process started end with it, because they watch their channel to it.
    if (killers.size === 0) exit(exitCodes.interrupted);
    for (const kill of killers) kill();
    setTimeout(() => exit(exitCodes.interrupted), giveBackMsMax);
  };
  const interrupts = interruptSignal(cutShort);

  const io: CommandIo = {
    out: process.stdout,
    err: process.stderr,
    environment: process.env,
    job: new OwnJob(),
    endIfUnread: () => whenUnread(process.stdout, cutShort),
  };

  // An error outside of any call: shown like every other error.
  process.on("uncaughtException", (error) => {
    const failure = failureFrom(error);
    const { err } = printersFor(io);
    showFailure(failure, err, hasFlag(process.argv, "--json"));
    showStack(error, err, process.env);
    process.exit(failure.exitCode);
  });

  void run(process.argv.slice(2), io, interrupts).then((own) => {
    const code = isCutShort ? exitCodes.interrupted : own;
    process.exitCode = code;
    // Exit explicitly, since open handles of a failed command could keep the process alive; but first flush stdout, which may be a pipe.
    process.stdout.on("error", () => {});
    void printersFor(io)
      .out.flushed()
      .then(() => exit(code));
  });
}

function waitsForFile(): boolean {
  return process.getActiveResourcesInfo().some((name) => name.startsWith("FSReq"));
}

/** If only a part of a text fits into a file, Node drops the rest and reports success. Writing the rest gives us the error. */
function finishPartialWrites(output: typeof process.stdout): void {
  if (Reflect.get(output, "_type") !== "fs") return;
  const write = (chunk: Buffer, _: unknown, done: (error?: Error) => void): void => {
    try {
      writeFileSync(output.fd, chunk);
    } catch (error) {
      return done(error as Error);
    }
    done();
  };
  Reflect.set(output, "_write", write);
}

/** The MCP server: serves the tools over stdio, and releases all that the session holds once its model is gone. */
import { randomUUID } from "node:crypto";
import { toJsonSchema } from "@valibot/to-json-schema";
import * as v from "valibot";

import type { Worktree } from "../coding/worktree.ts";
import { thrownMessage } from "../core/arguments.ts";
import { QuorateError } from "../core/errors.ts";
import { isTemporary, isUnreachable } from "../faces/call.ts";
import type { Task } from "../faces/queues/held-task.ts";
import { processExists } from "../platform/process-exists.ts";
import { programVersion } from "../platform/program-version.ts";
import { controllerUnder } from "../platform/signals.ts";
import { answerTimer } from "../platform/timer.ts";
import { capabilities, Chats } from "./chats.ts";
import { gateTools, voteTools } from "./decision-tools.ts";
import { LongAnswers } from "./long-answers.ts";
import { McpServer, serveStdio } from "./sdk.ts";
import { type Open, ToolSession } from "./session.ts";
import type { Tool } from "./tool.ts";
import { workTools } from "./work-tools.ts";

export interface McpOptions {
  readonly open: Open;
  /** Sessions are named by this and a number. */
  readonly kind: string;
  readonly tree: Worktree;
  readonly hasVotes: boolean;
  readonly waitMs: number;
  /** After this time without a tool call or hook, a session releases all that it holds. */
  readonly idleMs: number;
  readonly signal: AbortSignal;
}

const instructions =
  "Other agents work on this project at the same time. Call who before you plan, and take_area before you edit. If an area is taken, tell the user by whom, and choose other work.";

/** How often we check that the host, the model and the agent are still there. */
const checkMs = 1000;
/** After a longer time between two checks, the machine has slept, and the model was not idle. */
const sleepMsMin = 10_000;
/** How long a call may take beyond its wait. */
const answerMsMax = 5000;

type Input = Parameters<Tool["run"]>[0];

interface Answer {
  readonly text: string;
  readonly isError: boolean;
}

/** Runs the calls of one model. Connects only at the first call, so that listing the tools is fast. */
export class ToolRunner {
  readonly #options: McpOptions;
  readonly #runs = new Map<string, number>();
  readonly #lostTasks = new Map<number, Task>();
  #session: Promise<ToolSession> | undefined;
  /** The session, once it is open. */
  #opened: ToolSession | undefined;
  /** Resolves once all earlier sessions are closed. */
  #closed: Promise<void> | undefined;
  #id: string | undefined;
  #runningCount = 0;
  /** When the last call ended, or the last hook that we know of ran. */
  #activeAtMs = 0;
  #checkedAtMs = performance.now();
  /** What the model has lost and has not been told about yet. */
  #lost: string[] = [];

  /** `id`: the session id, if the host sends one with its calls. */
  constructor(options: McpOptions, id?: string) {
    this.#options = options;
    this.#id = id;
  }

  /** Answers in time, whatever the agent does. A call that takes longer goes on as a cancelled one. */
  async call(tool: Tool, input: Input, cancelled: AbortSignal): Promise<Answer> {
    const unheard = controllerUnder(cancelled);
    const limitMs = this.#options.waitMs + answerMsMax;
    const { text, isError } = await new Promise<Answer>((resolve, reject) => {
      const timer = answerTimer(limitMs, () => {
        resolve({ text: unanswered(tool, limitMs), isError: true });
        unheard.abort();
      });
      this.#run(tool, input, unheard.signal)
        .finally(() => timer.clear())
        .then(resolve, reject);
    });
    // We or the agent may have stood still while the call waited.
    this.#lost.push(...(this.#opened?.takeLost() ?? []));
    // The answer to a cancelled call is dropped, so the next one has to warn.
    if (cancelled.aborted || this.#lost.length === 0) return { text, isError };
    const lost = this.#lost.splice(0).join(", ");
    const advice =
      "Take areas and locks again before you go on. Never repeat an action; once_finish still takes its result.";
    return { text: `You no longer hold ${lost}: others may have it now. ${advice}\n${text}`, isError };
  }

  /** Restarts a dead agent while a call runs, and closes an idle session. */
  async check(): Promise<void> {
    const nowMs = performance.now();
    const gapMs = nowMs - this.#checkedAtMs;
    this.#checkedAtMs = nowMs;
    if (gapMs > sleepMsMin) this.#activeAtMs = Math.min(nowMs, this.#activeAtMs + gapMs);
    const session = await this.#session?.catch(() => undefined);
    if (session === undefined) return;
    // Don't wait for the call to fail: by then a receipt is lost, and leases have expired.
    if (this.#runningCount > 0) await this.#ensureAgent();
    if (!this.#isIdle()) return;
    // In an outage we can't tell, and the model may be at work.
    const assumedMs = (error: unknown): number => (isTemporary(error) || isUnreachable(error) ? 0 : Infinity);
    const silenceMs = await session.hookSilenceMs().catch(assumedMs);
    this.#activeAtMs = Math.max(this.#activeAtMs, performance.now() - silenceMs);
    if (this.#isIdle()) await this.close();
  }

  /** Also waits for earlier calls of `close`: the process may exit next. */
  async close(): Promise<void> {
    await (this.#closed = Promise.allSettled([this.#closed, this.#closeSession()]).then(() => {}));
  }

  async #closeSession(): Promise<void> {
    const opening = this.#session;
    this.#session = undefined;
    this.#opened = undefined;
    const session = await opening?.catch(() => undefined);
    this.#lost.push(...(session?.held ?? []));
    await session?.close();
  }

  async #run(tool: Tool, input: Input, cancelled: AbortSignal): Promise<Answer> {
    const { tree, waitMs } = this.#options;
    this.#runningCount += 1;
    try {
      const session = await this.#open(cancelled);
      this.#lost.push(...session.takeLost());
      const text = await tool.run(input, { session, tree, runs: this.#runs, waitMs, cancelled });
      return { text, isError: false };
    } catch (error) {
      return { text: await this.#explain(error, tool), isError: true };
    } finally {
      await this.#opened?.awaitRenewals();
      this.#runningCount -= 1;
      this.#activeAtMs = performance.now();
    }
  }

  async #explain(error: unknown, tool: Tool): Promise<string> {
    // An agent that can't start throws the `CommandFailure` of `cli`, which this folder may not import.
    const { failure } = Object(error) as { failure?: { code: string; message: string; hint: string } };
    if (failure?.code === "DATA_LOCKED")
      return `${failure.message} They may still be starting. Repeat the call. If that fails too, tell the user: ${failure.hint}`;
    if (failure !== undefined) return `${failure.message} Tell the user: ${failure.hint}`;
    if (!(error instanceof QuorateError)) return thrownMessage(error);
    return error.code === "CANNOT_CONNECT" && (await this.#ensureAgent())
      ? "Quorate had stopped, and runs again. Repeat the call."
      : `${error.message} ${hintFor(error, tool)}`;
  }

  /** Opening the group restarts its agent if that was stopped or killed. False if there is still none. */
  async #ensureAgent(): Promise<boolean> {
    const { open, kind } = this.#options;
    const opened = await open(kind).catch(() => undefined);
    await opened?.[Symbol.asyncDispose]();
    return opened !== undefined;
  }

  #isIdle(): boolean {
    return this.#runningCount === 0 && performance.now() - this.#activeAtMs >= this.#options.idleMs;
  }

  async #open(cancelled: AbortSignal): Promise<ToolSession> {
    const { open, kind } = this.#options;
    // Codex sends the session id with each call; Claude Code sets it in the environment.
    const inClaude = kind === "claude" ? process.env["CLAUDE_CODE_SESSION_ID"] : undefined;
    const id = (this.#id ??= inClaude ?? randomUUID());
    const pid = inClaude === undefined ? undefined : process.ppid;
    const opening = (this.#session ??= ToolSession.open(
      open,
      { kind, id, side: "server", pid },
      this.#lostTasks,
    ));
    const session = await opening.catch(async (error: unknown) => {
      if (this.#session === opening) this.#session = undefined;
      throw error;
    });
    await session.awaitRenewals();
    if (!session.isOver) return (this.#opened = session);
    if (this.#session === opening) {
      // Closing would give back its tasks, but the model may have finished them.
      this.#lost.push(...session.takeLost());
      await this.close();
    }
    // The host may be gone, and then nothing would close a new session.
    cancelled.throwIfAborted();
    return this.#open(cancelled);
  }
}

function unanswered(tool: Tool, limitMs: number): string {
  const unknown = tool.changesNothing ? "" : " It is unknown whether this call takes effect.";
  const action = gateTools.includes(tool) ? " Don't run the action now." : "";
  return `Quorate has not answered within ${Math.round(limitMs / 1000)} s.${unknown}${action} Repeat this call. If that fails too, tell the user to run: quorate doctor`;
}

/** The library's hints name options that a model does not have. */
function hintFor({ code, outcome, hint }: QuorateError, tool: Tool): string {
  if (code === "DEADLOCK")
    return "Call leave_area, then take all that you need in one call. Edited files stay yours until they are committed: if these are in the way, ask for less.";
  if (code === "TIMEOUT" && outcome === "notDone")
    // At a gate, "nothing was done" would read as news of the action, which another agent may be running.
    return `${gateTools.includes(tool) ? "Don't run the action now" : "Nothing was done"}. Call again to wait longer.`;
  if (outcome === "unknown" && gateTools.includes(tool))
    return "Don't run the action now. Ask the user to check what was done, and to look at: quorate gates";
  // The remedy for `NOT_READY` is an upgrade, whatever an earlier call with the same request id did.
  return outcome === "unknown" && code !== "NOT_READY"
    ? "It may have taken effect: call who to find out."
    : hint;
}

/** A text that was cut may end in half an emoji. Strict JSON parsers refuse the whole message for that. */
function wellFormed(text: string): string {
  return text.replaceAll(/\p{Surrogate}/gu, "\uFFFD");
}

/** Reports only the first fault of the input, shortened. The SDK would list all, with their values, however long. */
function schemaOf({ input }: Tool) {
  const schema = v.strictObject(input);
  const validate = (sent: unknown) => {
    // Models send null for arguments that they mean to leave out.
    const kept = Object.entries(sent as object).filter(([key, value]) => value !== null || !(key in input));
    const given = Object.fromEntries(kept);
    const { success, output, issues } = v.safeParse(schema, given, { abortEarly: true });
    // The input as sent, plus defaults. Valibot's copy drops keys like `constructor`, which an approver must see.
    if (success) return { value: { ...output, ...given } };
    const [issue] = issues;
    const path = v.getDotPath(issue) ?? "input";
    // Valibot says "Expected never".
    const fault =
      issue.expected === "never"
        ? `No such argument. There are: ${Object.keys(input).join(", ")}`
        : issue.message;
    return { issues: [{ message: wellFormed(`${path.slice(0, 50)}: ${fault.slice(0, 200)}`) }] };
  };
  // Genkit fails at every call if `$schema` names the draft 2020-12, which is MCP's default anyway.
  const { $schema: _, ...json } = toJsonSchema(schema, { target: "draft-2020-12", typeMode: "input" });
  const jsonSchema = { input: () => json, output: () => json };
  return { "~standard": { ...schema["~standard"], validate, jsonSchema } };
}

/** Resolves once the host is gone or `signal` aborts, and everything is released. */
export async function serveMcp(options: McpOptions): Promise<void> {
  const chats = new Chats((id) => new ToolRunner(options, id));
  const answers = new LongAnswers();
  const tools = [...workTools, ...gateTools, ...(options.hasVotes ? voteTools : [])];
  const handle = serveStdio(() => {
    const server = new McpServer(
      { name: "quorate", version: programVersion },
      { instructions, capabilities },
    );
    chats.follow(server);
    for (const tool of tools) {
      const config = {
        description: tool.does,
        inputSchema: schemaOf(tool),
        annotations: tool.changesNothing ? { readOnlyHint: true } : { destructiveHint: false },
      };
      server.registerTool(tool.name, config, async (input, { mcpReq }) => {
        const { text, isError } = await chats.runnerFor(mcpReq["_meta"]).call(tool, input, mcpReq.signal);
        return { content: [{ type: "text", text: answers.fit(wellFormed(text)) }], isError };
      });
    }
    return server;
  });
  const check = async () => Promise.all(chats.all.map(async (runner) => runner.check()));
  const checks = setTimeout(() => void check().then(() => checks.refresh()), checkMs).unref();
  await hostGone(options.signal);
  clearTimeout(checks);
  await handle.close();
  await Promise.all([...chats.all.map(async (runner) => runner.close()), answers.removeFiles()]);
}

/** Also resolves once `signal` has aborted. */
export function hostGone(signal: AbortSignal): Promise<unknown> {
  const parent = process.ppid;
  return new Promise((end) => {
    if (signal.aborted) return end(undefined);
    // A host may exit without closing our stdin. On Windows, `ppid` then stays the same.
    setInterval(() => {
      if (process.ppid !== parent || !processExists(parent)) end(undefined);
    }, checkMs).unref();
    process.stdin.once("end", end).once("close", end);
    // Without this listener the process would exit at once, and its leases would stay until they expire.
    process.stdout.on("error", end);
    signal.addEventListener("abort", end);
  });
}

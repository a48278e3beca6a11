/** Puts a tool of an agent framework behind a gate. */
import { connect, type Host } from "../api/connect.ts";
import { badOption, isPlain, isRecord, shown } from "../core/arguments.ts";
import { assert } from "../core/assert.ts";
import { QuorateError } from "../core/errors.ts";
import { checkOutcome, hashOf } from "../faces/gates/gate-entry.ts";
import type { GateFace } from "../faces/gates/gate-face.ts";
import { asGiven, checker, checkFunction, type Checks, optional } from "../faces/options.ts";
import type { Json } from "../state/index.ts";
import { adviceFor, guarded, NotRun } from "./adapters.ts";

/** Options of `once`. `Input`: what the model gives the tool. */
export interface OnceOptions<Input> {
  /** Names the action, like `refund:1017`. Take it from your data: the id of a tool call changes when a model tries again. */
  readonly key: (input: Input) => string;
  /**
   * Picks the arguments that identify the call. A call with the same key is refused if these differ. The whole input counts by
   * default, and also if `bind` returns undefined or only undefined fields.
   */
  readonly bind?: ((input: Input) => unknown) | undefined;
  /**
   * Asks the service what became of a run that did not finish: `{ ran: result }`, or `"notRun"` only if it certainly never will. Without
   * an answer, or if it throws, the gate stays in doubt until a person resolves it.
   */
  readonly look?: ((input: Input) => Promise<{ readonly ran: unknown } | "notRun" | undefined>) | undefined;
  /** Default: the gates of the nearest agent, as `connect()` finds it. */
  readonly gates?: GateFace | undefined;
}

const like = "{ key: ({ order }) => `refund:${order}` }";

/** An option that we ignored could be one that guards the tool, like `approvers`. */
const checkOptions = checker("once", like, {
  key: asGiven,
  bind: optional(checkFunction),
  look: optional(checkFunction),
  gates: asGiven,
} satisfies Checks<OnceOptions<never>>);

/**
 * A copy of a tool of `ai`, `langchain` or `@openai/agents` that runs at most once per key, in all processes. Later calls get the first
 * result after a JSON round trip. If the tool throws or its process dies, later calls fail, and tell the model to ask a person.
 */
// oxlint-disable-next-line typescript/no-explicit-any -- each framework has its own types for a tool's input
export function once<Tool extends object, Input = any>(tool: Tool, options: OnceOptions<Input>): Tool {
  if (!isRecord(options) || typeof options.key !== "function")
    throw badOption("once needs a function key.", `For example: once(tool, ${like})`);
  checkOptions(options);
  return guarded(tool, async (input, signal, act) => {
    let hasBegun = false;
    const begin = (): Promise<unknown> => {
      hasBegun = true;
      return act();
    };
    try {
      const run = async (gates: GateFace) => runOnce(gates, input as Input, begin, options, signal);
      return await (options.gates === undefined ? withNearestGates(run) : run(options.gates));
    } catch (error) {
      if (!hasBegun && error instanceof QuorateError)
        adviceFor.set(error, `${error.message} Tell the user: ${error.hint}`);
      throw error;
    }
  });
}

/** The connection of the calls that run now. They share it, because each connection to a database needs a login. */
let nearest: { readonly host: Promise<Host>; users: number } | undefined;

async function withNearestGates<T>(use: (gates: GateFace) => Promise<T>): Promise<T> {
  const shared = (nearest ??= { host: connect(), users: 0 });
  shared.users += 1;
  let host: Host | undefined;
  try {
    host = await shared.host;
    return await use(host.group().state.gates);
  } catch (error) {
    // The connection may have ended for good, as after `DIVERGED`. Later calls get a new one.
    if (error instanceof QuorateError && nearest === shared) nearest = undefined;
    throw error;
  } finally {
    if (--shared.users === 0) {
      if (nearest === shared) nearest = undefined;
      await host?.close();
    }
  }
}

async function runOnce<Input>(
  gates: GateFace,
  input: Input,
  act: () => Promise<unknown>,
  { key, bind, look }: OnceOptions<Input>,
  signal: AbortSignal | undefined,
): Promise<unknown> {
  const name = key(input);
  const args = await boundArguments(name, input, bind);
  let result: unknown;
  let hasRun = false;
  const run = async (): Promise<Json> => {
    result = await act();
    hasRun = true;
    return receiptOf(result);
  };
  const running = gates.once(name, args, run, {
    signal,
    whenAsked: "wait",
    look: async () => {
      try {
        const found = (await look?.(input)) ?? "unknown";
        const answer = isRecord(found) && "ran" in found ? { ran: asJson(found.ran) } : found;
        // Any other answer, like `false`, must neither count as a run nor sound like a failure.
        if (answer !== "unknown") checkOutcome(answer);
        return answer;
      } catch (cause) {
        // The model would take this error for the tool's own, and conclude that nothing was done.
        throw inDoubt(name, { cause });
      }
    },
  });
  const outcome = await running.catch((error: unknown) => {
    // The tool has returned, so the model must not hear that it failed.
    if (hasRun && error instanceof Error)
      adviceFor.set(error, `${error.message} Don't try again; tell the user.`);
    throw error;
  });
  assert(outcome.kind !== "asked", "a call that waits for approvers gets their answer");
  if (outcome.kind === "refused")
    throw new NotRun(
      `Not run: ${outcome.by} has refused ${name} (${outcome.reason}). Don't try again; tell the user.`,
    );
  if (outcome.kind === "argumentsDiffer")
    throw new NotRun(
      `Not run: ${name} was also called with other arguments, and that call may have taken effect. Don't try again; tell the user.`,
    );
  if (outcome.kind === "inDoubt") throw inDoubt(name);
  return outcome.kind === "ran" ? result : outcome.receipt;
}

function inDoubt(name: string, options?: ErrorOptions): NotRun {
  return new NotRun(
    `Not run: ${name} was begun before, and may have taken effect. Don't try again; ask the user to check.`,
    options,
  );
}

async function boundArguments<Input>(
  name: string,
  input: Input,
  bind: OnceOptions<Input>["bind"],
): Promise<Json> {
  if (bind === undefined) return argumentsOf(name, input);
  const bound = await bind(input);
  const args = argumentsOf(name, bound);
  if (!isAllUndefined(bound)) return args;
  // Its fields are missing, so all calls would count as the same. We store only a hash, because `bind` may leave out secrets.
  return { sha256: hashOf(argumentsOf(name, input)) };
}

function isAllUndefined(bound: unknown): boolean {
  if (typeof bound !== "object" || bound === null) return bound === undefined;
  const values = Object.values(bound);
  return values.length > 0 && values.every(isAllUndefined);
}

/** JSON makes `{}` of every set and `null` of NaN: approvers would not see them, and different calls would count as the same. */
function argumentsOf(name: string, bound: unknown): Json {
  return asJson(bound, (_key, value) => {
    if (!isLostInJson(value)) return value;
    throw new NotRun(
      `Not run: the arguments of ${name} hold ${shown(value)}, which JSON can't keep. Correct them, or tell the user that the tool needs a \`bind\` that returns plain data.`,
    );
  });
}

function isLostInJson(value: unknown): boolean {
  if (typeof value === "number") return !Number.isFinite(value);
  // JSON keeps the fields of a class's instance. One without any has its data elsewhere.
  return typeof value === "bigint" || (isRecord(value) && !isPlain(value) && Object.keys(value).length === 0);
}

/** Passes on a result that JSON can't encode, like a circular one. The gate then throws an error which says that the action has run. */
function receiptOf(result: unknown): Json {
  try {
    return asJson(result);
  } catch {
    return result as Json;
  }
}

function asJson(value: unknown, replacer?: (key: string, value: unknown) => unknown): Json {
  return JSON.parse(JSON.stringify(value, replacer) ?? "null") as Json;
}

/** Finds and wraps a tool's function in each framework. Goes by the tool's shape, so that no framework is a dependency. */
import { badOption, isPlain, isRecord, thrownMessage } from "../core/arguments.ts";

/** Runs `act` for this input, or answers without it. `signal` aborts when the framework cancels the call. */
export type Guard = (
  input: unknown,
  signal: AbortSignal | undefined,
  act: () => Promise<unknown>,
) => Promise<unknown>;

type Method = (...values: unknown[]) => unknown;

/** The guard has not run the tool. The message tells the model what to do. */
export class NotRun extends Error {}

/** The text for the model, by error of the guard, like `DENIED`. We keep it here so that the program catches the error unchanged. */
export const adviceFor: WeakMap<Error, string> = new WeakMap();

/** What a tool of `@openai/agents` answers by default, instead of throwing. */
const swallowedError = "An error occurred while running the tool.";

/** A copy of the tool, whose function goes through `guard`. */
export function guarded<Tool extends object>(tool: Tool, guard: Guard): Tool {
  const has = (name: string): boolean => isRecord(tool) && typeof tool[name] === "function";
  // `execute`: `ai`, and the options of a tool of `@openai/agents`. `_call`: LangChain, where a class may have both.
  const names = ["execute", "_call"].filter(has);
  // We wrap `invoke` only for `@openai/agents`. A LangChain runnable's `invoke` takes other arguments, and Strands bypasses `invoke`.
  if (names.length === 0 && has("invoke") && Reflect.get(tool, "type") === "function") names.push("invoke");
  if (names.length === 0)
    throw badOption(
      "This is not a tool that runs here.",
      "Give a tool of ai, langchain or @openai/agents, or wrap its function: once({ execute }, …).execute",
    );
  const own = Object.fromEntries(names.map((name) => [name, guardedMethod(tool, name, guard)]));
  return Object.create(Object.getPrototypeOf(tool) as object, {
    ...Object.getOwnPropertyDescriptors(tool),
    ...Object.getOwnPropertyDescriptors(own),
    ...(hidesErrors(tool) && Object.getOwnPropertyDescriptors({ errorFunction })),
  }) as Tool;
}

/** Whether these are options from which `@openai/agents` makes a tool that answers every error with "try again". */
function hidesErrors(tool: object): boolean {
  const has = (name: string): boolean => Reflect.get(tool, name) !== undefined;
  return has("execute") && has("parameters") && !has("errorFunction") && !has("outputSchema");
}

/** The tool's own errors stay hidden from the model, as they are by default. */
function errorFunction(_context: unknown, error: unknown): string {
  return adviceOf(error) ?? `${swallowedError} Please try again.`;
}

/** What the guard has to tell the model. Undefined for other errors. */
function adviceOf(error: unknown): string | undefined {
  if (!(error instanceof Error)) return undefined;
  return error instanceof NotRun ? error.message : adviceFor.get(error);
}

function guardedMethod(tool: object, name: string, guard: Guard): Method {
  const method = Reflect.get(tool, name) as Method;
  const run = method.bind(tool);
  const direct: Method = async (given, ...more) => {
    // The caller may change its object while we wait for the gate.
    const input = copyOf(given);
    return guard(input, signalIn(more), async () => resultOf(await run(input, ...more)));
  };
  const byText: Method = async (context, text, ...more) => {
    let isInTool = false;
    try {
      return await guard(JSON.parse(text as string), signalIn(more), async () => {
        isInTool = true;
        const result = await run(context, text, ...more);
        isInTool = false;
        if (typeof result === "string" && result.startsWith(swallowedError))
          throw new Error("The tool has failed.");
        return result;
      });
    } catch (error) {
      // An error ends the whole run. A tool that throws wants that, and its message is not for the model.
      if (isInTool) throw error;
      return adviceOf(error) ?? thrownMessage(error);
    }
  };
  // `@openai/agents` names a tool after its function by default.
  return Object.defineProperty(name === "invoke" ? byText : direct, "name", { value: method.name });
}

/** Copies arrays and plain objects. Unlike `structuredClone`, it keeps functions and instances of classes as they are. */
function copyOf(value: unknown, copies = new Map<object, object>()): unknown {
  if (typeof value !== "object" || value === null || !(Array.isArray(value) || isPlain(value))) return value;
  if (copies.has(value)) return copies.get(value);
  const copy = Array.isArray(value) ? [...(value as unknown[])] : { ...value };
  copies.set(value, copy);
  for (const [key, part] of Object.entries(copy)) Reflect.set(copy, key, copyOf(part, copies));
  return copy;
}

/** `ai` calls it `abortSignal`, Strands `cancelSignal`, the others `signal`. */
function signalIn(values: readonly unknown[]): AbortSignal | undefined {
  return values
    .filter(isRecord)
    .map((options) => options["abortSignal"] ?? options["cancelSignal"] ?? options["signal"])
    .find((signal) => signal instanceof AbortSignal);
}

/** Drains a streaming tool, which is only done at its end. The result is its return value, or else its last item. */
async function resultOf(result: unknown): Promise<unknown> {
  if (!isRecord(result) || !(Symbol.asyncIterator in result)) return result;
  const items = (result as AsyncIterable<unknown, unknown>)[Symbol.asyncIterator]();
  for (let last: unknown; ;) {
    // oxlint-disable-next-line no-await-in-loop -- one item after the other
    const { done, value } = await items.next();
    if (done === true) return value ?? last;
    last = value;
  }
}

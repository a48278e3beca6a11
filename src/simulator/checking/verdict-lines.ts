/** Verdicts as text: the order that explains most of a history, and the answers that don't fit. */
import { isRecord, shown } from "../../core/arguments.ts";
import { unreachable } from "../../core/assert.ts";
import type { NotLinearizable, Operation, Verdict } from "./operations.ts";

/** How many calls of the order we show, counted from its end. */
const callsShown = 8;

/** The verdict in a few lines. */
export function verdictLines<Input, Output>(verdict: Verdict<Input, Output>): readonly string[] {
  switch (verdict.kind) {
    case "linearizable":
      return ["linearizable"];
    case "unknown":
      return [`unknown${ofPart(verdict.part)}: the search was given up`];
    case "notLinearizable":
      return contradictionLines(verdict);
    default:
      return unreachable(verdict);
  }
}

function contradictionLines<Input, Output>({
  part,
  order,
  state,
  open,
}: NotLinearizable<Input, Output>): readonly string[] {
  const hidden = Math.max(0, order.length - callsShown);
  return [
    `not linearizable${ofPart(part)}: ${order.length} calls can be put in order, and then nothing fits`,
    ...(hidden > 0 ? [`  … ${hidden} before these`] : []),
    ...order.slice(hidden).map((operation) => `  ${operationText(operation)}`),
    `then there is ${state}, and by ${open[0]?.operation.returned} one of these should have been next:`,
    ...open.map(({ operation, correct }) => {
      const right = correct === undefined ? "" : `, where ${wordsOf(correct)} is right`;
      return `  ${operationText(operation)}${right}`;
    }),
  ];
}

/** One call in a line: times, client, input and outcome. */
export function operationText<Input, Output>({
  client,
  input,
  output,
  called,
  returned,
}: Operation<Input, Output>): string {
  const isKnown = returned !== Number.POSITIVE_INFINITY;
  const outcome = isKnown ? (output === undefined ? "done" : wordsOf(output)) : "outcome unknown";
  return `${called}–${isKnown ? returned : ""} client ${client}: ${wordsOf(input)} → ${outcome}`;
}

function ofPart(part: string): string {
  return part === "" ? "" : ` (${part})`;
}

/** `{ kind: "put", key: "k", value: 1 }` is `put key "k" value 1`. */
function wordsOf(value: unknown): string {
  if (!isRecord(value)) return shown(value);
  const { kind, ...rest } = value;
  const words = Object.entries(rest).map(([name, item]) => `${name} ${shown(item)}`);
  return [...(typeof kind === "string" ? [kind] : []), ...words].join(" ");
}

/**
 * The machine "": plain decided values. A command is a list of one or more JSON values, decided together in one entry.
 * Its answer is empty, because the index in the answer's head is all there is to say. The machine keeps no state: the
 * values are in the log. Its only question is what happened to a request id.
 */
import {
  ByteReader,
  ByteWriter,
  decodeText,
  encodeText,
  MalformedError,
  type StateMachine,
} from "../core/index.ts";
import { decodeJson, encodeJson, type Json } from "../core/json.ts";
import { constant, struct, text, uint53, union } from "../log/layout.ts";
import { codecOf, rest } from "./layouts.ts";

/** Why a command without values is rejected. Sessions use one as a filler. */
export const noValues = "a proposal holds at least one value";

/** Encodes the command that decides these values. Throws `BAD_VALUE` if one is not plain data. */
export function encodeProposal(values: readonly unknown[]): Uint8Array {
  const writer = new ByteWriter();
  for (const value of values) writer.bytes(encodeJson(value));
  return writer.finish();
}

/** Decodes the values of a command. Throws {@link MalformedError}. */
export function decodeProposal(command: Uint8Array): Json[] {
  return splitValues(command).map((value) => decodeJson(value));
}

function splitValues(command: Uint8Array): Uint8Array[] {
  const reader = new ByteReader(command);
  const values: Uint8Array[] = [];
  while (reader.remaining > 0) values.push(reader.bytes());
  if (values.length === 0) throw new MalformedError(noValues);
  return values;
}

/** What is known about a request id, for any session and machine. */
export type Learned =
  /** Not decided, or too long ago. */
  | { readonly kind: "unknown" }
  | { readonly kind: "decided"; readonly index: number; readonly values: readonly Json[] }
  /** A command for another machine, with its answer envelope (`decodeAnswer`). */
  | { readonly kind: "applied"; readonly machine: string; readonly answer: Uint8Array };

/** The question to machine "" whose reply is a {@link Learned}. */
export function encodeLearnQuestion(requestId: string): Uint8Array {
  return encodeText(requestId);
}

/** `Learned` as the state keeps it, with unparsed values. */
export type LearnedBytes =
  | { readonly kind: "unknown" }
  | { readonly kind: "decided"; readonly index: number; readonly command: Uint8Array }
  | { readonly kind: "applied"; readonly machine: string; readonly answer: Uint8Array };

const learnedCodec = codecOf(
  union<LearnedBytes>("what is known of a request", {
    unknown: [0, struct({})],
    decided: [1, struct({ index: uint53, command: rest })],
    applied: [2, struct({ machine: text, answer: rest })],
  }),
);

/** Decodes the reply to {@link encodeLearnQuestion}. Throws {@link MalformedError}. */
export function decodeLearned(bytes: Uint8Array): Learned {
  const learned = learnedCodec.decode(bytes);
  if (learned.kind !== "decided") return learned;
  return { kind: "decided", index: learned.index, values: decodeProposal(learned.command) };
}

/** The machine itself. `learn` looks up a request id. */
export function proposalsMachine(
  learn: (requestId: string) => LearnedBytes,
): StateMachine<Uint8Array, undefined, string, LearnedBytes> {
  return {
    version: 1,
    commands: {
      write(command, writer) {
        writer.raw(command);
      },
      decode(command) {
        splitValues(command);
        return command;
      },
    },
    answers: codecOf(constant(undefined)),
    questions: {
      write(requestId, writer) {
        writer.characters(requestId);
      },
      decode: decodeText,
    },
    replies: learnedCodec,
    apply: () => undefined,
    query: learn,
    snapshot: () => [],
    // oxlint-disable-next-line require-yield -- nothing to read: no step is long
    *restoring(pieces) {
      for (const piece of pieces) {
        if (piece.length > 0) throw new MalformedError("decided values keep no state");
      }
      return { digest: new Uint8Array(16), install() {} };
    },
    digest: () => new Uint8Array(16),
  };
}

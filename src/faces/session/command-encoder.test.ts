import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { ByteWriter } from "../../core/bytes.ts";
import { encodeCommand, writeCommandHeader } from "../../core/entry.ts";
import { CommandEncoder } from "./command-encoder.ts";
import { writeBytes } from "./pending-command.ts";
import { encodeCommandEnvelope } from "../../state/index.ts";

const plain = { machine: "m", write: writeBytes };

describe("the command encoder", () => {
  test("encodes the same bytes as the encoders of envelope and entry", async () => {
    const encoder = new CommandEncoder("ann");
    const id = fc.string({ maxLength: 20 }).filter((text) => new TextEncoder().encode(text).byteLength <= 64);
    await fc.assert(
      fc.property(
        fc.constantFrom("", "map", "größe"),
        id,
        fc.uint8Array({ maxLength: 9000 }),
        (machine, requestId, command) => {
          const header = { kind: "command", session: 7, sequence: 9, unsettled: 2 } as const;
          const made = encoder.encode({ machine, write: writeBytes }, command, requestId);
          writeCommandHeader(made, header);
          const envelope = encodeCommandEnvelope({ proposer: "ann", machine, requestId, command });
          expect(made).toEqual(encodeCommand(header, envelope));
        },
      ),
    );
  });

  test("never lets two commands share bytes", () => {
    const encoder = new CommandEncoder("ann");
    const made = Array.from({ length: 2000 }, (_, number) =>
      encoder.encode(plain, Uint8Array.of(number & 0xff), ""),
    );
    for (const [sequence, entry] of made.entries()) {
      writeCommandHeader(entry, { kind: "command", session: 1, sequence: sequence + 1, unsettled: 1 });
    }
    expect(made.map((entry) => entry.at(-1))).toEqual(made.map((_, number) => number & 0xff));
  });

  test("keeps nothing of a command whose encoding failed halfway", () => {
    const encoder = new CommandEncoder("ann");
    const before = encoder.encode(plain, Uint8Array.of(1), "");
    const expected = before.slice();
    const broken = {
      machine: "m",
      write: (writer: ByteWriter) => {
        writer.raw(new Uint8Array(5000).fill(255));
        throw new Error("no more");
      },
    };
    const breaksOff = (): Uint8Array => encoder.encode(broken, undefined, "an id");
    for (let times = 0; times < 50; times++) expect(breaksOff).toThrow("no more");
    expect(encoder.encode(plain, Uint8Array.of(1), "")).toEqual(expected);
    expect(before).toEqual(expected);
  });
});

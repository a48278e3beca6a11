import { expect, test } from "vitest";
import { limits } from "../../core/limits.ts";
import { requestIdOf } from "../call.ts";
import { RetriedCommands } from "./retried-commands.ts";

test.each([
  [1, limits.lateAnswersMax],
  [limits.sessionAnswersBytesMax / 4, 4],
])("of late answers with %i bytes, the newest %i are kept", (byteLength, keptCount) => {
  const retried = new RetriedCommands();
  const sequences = Array.from({ length: keptCount + 2 }, (_, at) => at + 1);
  for (const sequence of sequences) retried.keepLate(7, sequence, new Uint8Array(byteLength));
  const kept = sequences.filter((sequence) => retried.late(requestIdOf(7, sequence)) !== undefined);
  expect(kept).toEqual(sequences.slice(2));
});

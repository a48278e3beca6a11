/** What an agent writes, its peers and clients can read. */
import { expect, test } from "vitest";
import { agentId, ByteReader, ByteWriter, limits } from "../core/index.ts";
import { wireVersionMax } from "../core/wire-version.ts";
import { readRefusal, writeRefusal } from "./fields.ts";

test("a refusal that names more agents than a reader accepts is shortened", () => {
  const agents = Array.from({ length: limits.votersMax + 1 }, (_, at) => agentId(`agent_${at}`));
  const writer = new ByteWriter();
  writeRefusal(writer, { kind: "notReady", agents }, wireVersionMax);
  expect(readRefusal(new ByteReader(writer.finish()), wireVersionMax)).toEqual({
    kind: "notReady",
    agents: agents.slice(0, -1),
  });
});

import { expect, test } from "vitest";
import { MemoryNetwork } from "../net/memory-network.ts";
import { createConsensus } from "./create-consensus.ts";

test("voting is a group whose members decide by motions", async () => {
  const ids = ["a", "b", "c"];
  const network = new MemoryNetwork();
  const [a, b] = ids.map((id) => {
    const others = ids.filter((other) => other !== id);
    return createConsensus("voting", id, others, { network });
  });
  await using group = a!;
  await group.state.motions.open("model:v43", {
    question: "Load v43?",
    choices: ["load", "wait"],
    voters: ids,
  });
  await Promise.all(
    [a, b].map(async (member) => member!.state.motions.cast("model:v43", { choice: "load" })),
  );
  expect(await group.state.motions.outcome("model:v43")).toMatchObject({ choice: "load", missing: ["c"] });
  await b!.close();
});

test.each(["voting", "attestation"])("%s refuses a state, because it has its own", (mechanism) => {
  expect(() => createConsensus(mechanism, "a", [], { state: {} })).toThrow(`state is not for ${mechanism}`);
});

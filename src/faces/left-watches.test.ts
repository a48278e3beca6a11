/** Goal: a reader can leave a watch while the group does not answer. Method: real handles and state in simulated time. */
import { expect, test, vi } from "vitest";
import { gateParts, motionParts, TableMachine } from "../state/index.ts";
import { gateFace } from "./gates/gate-face.ts";
import { SmallWorld } from "./test-world.ts";
import { motionFace } from "./votes/motion-face.ts";

test.each([
  ["gates", "it begins", {}],
  ["gates", "it reads a row", { from: 2 }],
  ["gates", "it waits for news", { from: 1000 }],
  ["motions", "it reads a row", { from: 2 }],
  ["motions", "it waits for news", { from: 1000 }],
] as const)("a watch of %s ends at once if it is left while %s", async (kind, _when, options) => {
  const small = new SmallWorld({
    gates: new TableMachine(gateParts),
    motions: new TableMachine(motionParts),
  });
  const { client, connection } = small.join("ann");
  const faces = { gates: gateFace(client, "gates"), motions: motionFace(client, "motions") };
  await small.during(
    50,
    faces.gates.once("pay", 1, () => 1, { approvers: ["eve"], whenAsked: "return" }),
  );
  await small.during(
    50,
    faces.motions.open("merge", { question: "?", choices: ["a", "b"], voters: ["eve"] }),
  );
  vi.spyOn(connection, "query").mockReturnValue(() => {});
  vi.spyOn(connection, "propose").mockReturnValue();

  const items = faces[kind].watch(options)[Symbol.asyncIterator]();
  const next = items.next();
  await small.pass(50);
  void items.return?.();
  expect(await Promise.race([next, small.pass(50)])).toMatchObject({ done: true });
});

/** Parsing of etcd URLs. Nothing connects here: `test/integration` has a real etcd. */
import { expect, test } from "vitest";
import { openEngine } from "./url.ts";

test("a list of hosts may have blanks on both sides of a comma", async () => {
  const engine = await openEngine("etcd://127.0.0.1:1 , 127.0.0.1:2");
  expect(engine.name).toContain("127.0.0.1:2");
  await engine.close();
});

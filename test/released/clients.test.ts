/** Goal: clients can be upgraded before or after their agents. Method: the clients of one build with the agents of another. */
import { join } from "node:path";
import { describe, expect, test, vi } from "vitest";
import type * as Quorate from "../../src/index.ts";
import { root, Workplace } from "../cli/harness.ts";
import { releasedPackage, releasedProgram, releases } from "./released-program.ts";
import { runClient, storedFolders, upOnStored } from "./stored.ts";

describe.each(releases)("of %s", { timeout: 120_000 }, (release) => {
  test.each(storedFolders)("agents (%s) serve today's programs and commands", async (name) => {
    await using place = new Workplace(releasedProgram(release));
    await upOnStored(place, release, name);
    runClient(release, "check", place.folder, root);
    await using today = new Workplace();
    const at = ["--data", join(place.folder, ".quorate")];
    expect(await today.json(["get", "model", ...at])).toMatchObject({ value: "v43" });
    await today.json(["down", ...at]);
  });

  test("a program finds today's agent in a folder with a long path", async () => {
    await using place = new Workplace();
    const project = join(place.folder, "long".repeat(30));
    const data = join(project, ".quorate");
    await place.json(["up", "--detach", "--agents", "1", "--data", data]);
    try {
      const { connect } = (await import(join(releasedPackage(release), "dist/index.js"))) as typeof Quorate;
      vi.spyOn(process, "cwd").mockReturnValue(project);
      await using agents = await connect();
      expect(await agents.group().state.map.put("key", 1)).toBeGreaterThan(0);
    } finally {
      vi.restoreAllMocks();
      await place.json(["down", "--data", data]);
    }
  });
});

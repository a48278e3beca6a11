/** Goal: people can see which agents are up, and share values. Method: three agents of `quorate up`, one of which is stopped. */
import { describe, expect, test } from "vitest";

import { Workplace } from "./harness.ts";

interface Fleet {
  readonly members: readonly {
    readonly id: string;
    readonly status: string;
    readonly address: string;
  }[];
}

describe("quorate gossip", { timeout: 60_000 }, () => {
  test("values are set, read, watched and deleted; a stopped agent is listed as left", async () => {
    await using place = new Workplace();
    await place.up("--agents", "3");
    expect(await place.json(["gossip", "set", "gpu0", "0.7", "--seen-by", "all"])).toMatchObject({
      key: "gpu0",
    });
    expect(await place.json(["gossip", "get", "gpu0"])).toEqual({ key: "gpu0", value: 0.7 });
    expect((await place.run(["gossip", "list", "gpu"])).stdout).toBe("gpu0  0.7\n");
    expect((await place.run(["gossip", "get", "gpu0", "--group", "load"])).stderr).toContain(
      "quorate gossip set gpu0 VALUE --group load",
    );
    const watch = place.start(["gossip", "watch", "gpu"]);
    await watch.shows(/gpu0 {2}0\.7/);
    await place.runProcess(["gossip", "set", "gpu1", "idle"]);
    await watch.shows(/gpu1 {2}idle/);
    const deleted = await place.run(["gossip", "delete", "gpu0", "--seen-by", "all"]);
    expect(deleted.stdout).toBe("gpu0 is deleted, seen by all agents that are up\n");
    await watch.shows(/gpu0 {2}\(deleted\)/);
    expect(await watch.end()).toBe(0);
    expect(await place.run(["gossip", "get", "gpu0"])).toMatchObject({ code: 1 });

    const { members: all } = (await place.json(["gossip"])) as unknown as Fleet;
    const third = ["--agent", all[2]?.address ?? ""];
    await place.json(["gossip", "set", "gpu3", "0.1", "--ends-with-agent", "--seen-by", "all", ...third]);
    await place.run(["down", "agent_3"]);
    expect(await place.run(["gossip", "get", "gpu3"])).toMatchObject({ code: 1, stderr: /NO_SUCH_KEY/ });
    for (const words of [["gossip"], ["members", "--fleet"]]) {
      const { members } = (await place.json(words)) as unknown as Fleet;
      expect(members.map(({ id, status }) => [id, status])).toEqual([
        ["agent_1", "alive"],
        ["agent_2", "alive"],
        ["agent_3", "left"],
      ]);
    }
  });

  test("a mistyped subcommand gets a suggestion", async () => {
    await using place = new Workplace();
    const { code, stderr } = await place.run(["gossip", "sett", "k", "v"]);
    expect(code).toBe(2);
    expect(stderr).toContain("Did you mean set?");
  });
});

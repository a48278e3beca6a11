/** Goal: everybody in a project uses the same agents, and is warned about another project's. Method: real agents and folders. */
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test, vi } from "vitest";

import { run } from "../../src/cli/program.ts";
import { FolderLock } from "../../src/files/folder-lock.ts";
import { connect } from "../../src/index.ts";
import { temporaryFolder } from "../support/runtime.ts";
import { Workplace } from "./harness.ts";

describe("which agents a command uses", { timeout: 60_000 }, () => {
  test("in a git worktree, the agents of the main worktree; `up` starts them there", async () => {
    await using place = new Workplace();
    const worktree = temporaryFolder();
    const own = join(place.folder, ".git/worktrees/feature");
    mkdirSync(own, { recursive: true });
    writeFileSync(join(own, "commondir"), "../..\n");
    writeFileSync(join(place.folder, ".git/config"), "");
    writeFileSync(join(worktree, ".git"), `gitdir: ${own}\n`);
    process.chdir(worktree);
    const up = await place.run(["up", "--detach"]);
    expect(up).toMatchObject({ code: 0, stderr: "" });
    expect(up.stdout).toMatch(/data in \.\.\/\S+\/\.quorate\n/);
    expect(existsSync(join(worktree, ".quorate"))).toBe(false);
    expect(await place.run(["put", "model", "v42"])).toMatchObject({ code: 0, stderr: "" });
    process.chdir(place.folder);
    expect(await place.run(["get", "model"])).toEqual({ code: 0, stdout: "v42\n", stderr: "" });
  });

  test("agents outside the project, with a notice; those of QUORATE_DATA, unless --data is given", async () => {
    await using place = new Workplace();
    expect(await place.run(["up", "--detach"])).toMatchObject({ code: 0 });
    const other = join(place.folder, "other/src");
    mkdirSync(other, { recursive: true });
    writeFileSync(join(place.folder, "other/package.json"), "{}");
    process.chdir(other);
    const notice = /^Uses the agents in .*\.quorate, outside this project\. .* --data \.\.\/\.quorate\n$/;
    const told = expect.stringMatching(notice) as unknown;
    expect(await place.run(["put", "model", "v42"])).toMatchObject({ code: 0, stderr: told });
    expect(await place.run(["put", "model", "v42", "--json"])).toMatchObject({ code: 0, stderr: "" });

    const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
    await (await connect()).close();
    await (await connect({ data: join(place.folder, ".quorate") })).close();
    expect(warn.mock.calls).toEqual([[expect.stringContaining("outside this project")]]);
    warn.mockRestore();

    process.chdir(temporaryFolder());
    const data = { QUORATE_DATA: join(place.folder, ".quorate") };
    expect(await place.runProcess(["get", "model"], "", data)).toEqual({
      code: 0,
      stdout: "v42\n",
      stderr: "",
    });
    const nowhere = await place.runProcess(["get", "model", "--data", "nowhere"], "", data);
    expect(nowhere.stderr).toContain("There are no agents in nowhere.");
    const gone = await place.runProcess(["get", "model"], "", { QUORATE_DATA: "gone" });
    expect(gone.stderr).toMatch(/There are no agents in \S+gone, which QUORATE_DATA names\./);
    const empty = await place.runProcess(["get", "model"], "", { QUORATE_DATA: "" });
    expect(empty.stderr).toContain("There are no agents here");
  });

  test.each(["other", "other/a"])(
    "if %s is in use, the hint stops no agents of another folder",
    async (used) => {
      await using place = new Workplace();
      await place.json(["init", "a=127.0.0.1:7400", "--data", "other"]);
      const lock = await FolderLock.acquire(used);
      let printed = "";
      const out = { write: (text: string) => (printed += text) };
      const args = ["up", "--fresh", "--yes", "--data", "other"];
      await run(args, { out, err: out, environment: {} }, new AbortController().signal);
      lock.release();
      expect(printed).toContain("quorate down --data other");
    },
  );

  test("if none runs, the hint names the right start command, also for a folder with a space", async () => {
    await using place = new Workplace();
    const init = await place.run(["init", "a=127.0.0.1:7400", "--data", "my fleet"]);
    expect(init.stdout).toContain('quorate agent --data "my fleet/a"\n');
    expect(
      (await place.run(["init", "--id", "b", "--listen", "127.0.0.1:7401", "--data", "one agent"])).code,
    ).toBe(0);
    for (const [folder, start] of [
      ["my fleet", "quorate up --detach --data"],
      ["one agent", "quorate agent --data"],
    ] as const) {
      for (const command of [["get", "model"], ["status"], ["doctor"]]) {
        const { stdout, stderr } = await place.run([...command, "--data", folder]);
        expect(stdout + stderr).toContain(`Start them: ${start} "${folder}"`);
      }
    }
    expect((await place.run(["get", "model", "--data", "no where"])).stderr).toContain(
      'up --detach --data "no where"',
    );
  });
});

/** Goal: keys are listed and deleted in a shell, with the words and addresses that people type. Method: one agent, and commands that ask it. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { describe, expect, test } from "vitest";

import { freePort } from "../support/runtime.ts";
import { root, Workplace } from "./harness.ts";

describe("the map in a shell", { timeout: 60_000 }, () => {
  test("lists keys with values and versions, deletes them, and accepts aliases and URLs as addresses", async () => {
    await using place = new Workplace();
    const port = await freePort();
    await place.up("--port", String(port));
    const first = await place.json(["set", "user:ann", "7", "--agent", `http://127.0.0.1:${port}/`]);
    await place.json(["put", "user:bob", "two\nlines", "--agent", `localhost:${port}`]);
    await place.json(["put", "zone", '{"a": 1}']);

    const all = 'user:ann  7\nuser:bob  "two\\nlines"\nzone  {"a":1}\n';
    expect(await place.run(["list"])).toEqual({ code: 0, stdout: all, stderr: "" });
    expect((await place.run(["ls", "zo", "--local"])).stdout).toBe('zone  {"a":1}\n');
    const [line = ""] = (await place.run(["list", "user:", "--json"])).stdout.split("\n");
    expect(JSON.parse(line)).toEqual({ ...first, value: 7 });

    expect((await place.run(["delete", "zone"])).stdout).toBe("zone is deleted\n");
    expect(await place.json(["rm", "user:ann"])).toEqual({ key: "user:ann", deleted: true });
    expect((await place.run(["del", "user:bob"])).code).toBe(0);
    const again = await place.run(["delete", "zone"]);
    expect([again.code, again.stderr]).toEqual([1, expect.stringContaining("NO_SUCH_KEY")]);
    expect((await place.run(["get", "a key"])).stderr).toContain('quorate put "a key" VALUE');
    expect(await place.run(["list"])).toEqual({ code: 0, stdout: "", stderr: "There are no such keys.\n" });
  });

  test("get loads no package, because each one slows down every call", async () => {
    await using place = new Workplace();
    await place.serve();
    await place.json(["put", "k", "v"]);
    const { stdout, stderr } = await place.runProcess(["get", "k"], "", { NODE_DEBUG: "module" });
    const packages = [...stderr.matchAll(/load "[^"]*node_modules.([^/]+)/g)].map(([, name]) => name);
    expect([stdout, ...new Set(packages)]).toEqual(["v\n"]);
    expect(stderr).toMatch(/load "[^"]*quorate\.cjs/);
  });

  test("a list longer than a page is complete, and ends cleanly when its reader closes the pipe", async () => {
    await using place = new Workplace();
    await place.up();
    const keys = ["a", "b", "c", "d", "e"];
    for (const key of keys) await place.json(["put", key, key.repeat(400_000)]);
    const lines = (await place.run(["list", "--json"])).stdout.trimEnd().split("\n");
    expect(lines.map((line) => (JSON.parse(line) as { key: string }).key)).toEqual(keys);
    const pipe = `set -o pipefail; node '${join(root, "dist/cli/quorate.cjs")}' list | head -c 3`;
    expect(execFileSync("bash", ["-c", pipe], { encoding: "utf8" })).toBe("a  ");
  });
});

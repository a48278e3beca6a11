/** Goal: what people type is what is stored. Method: each command that takes a value, and `get` as a person would use it. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";

import { Workplace } from "./harness.ts";

const tooLarge = "1234567890123456789";

describe("values", { timeout: 120_000 }, () => {
  test("are stored as typed, or refused, by every command", async () => {
    await using place = new Workplace();
    await place.serve();
    const get = async (key: string): Promise<unknown> => (await place.json(["get", key]))["value"];
    const commands = [
      ["put", "k"],
      ["cas", "new", "0"],
      ["propose"],
      ["queue", "enqueue", "mail"],
      ["gossip", "set", "g"],
    ];
    for (const words of commands) {
      const refused = await place.run([...words, `{"order":${tooLarge}}`]);
      expect(refused).toMatchObject({ code: 1, stdout: "" });
      expect(refused.stderr).toContain(`in quotes: "${tooLarge}"`);
      expect(await place.json([...words, "1.10"])).toMatchObject({
        note: expect.stringContaining("kept as a text") as string,
      });
    }
    expect([await get("k"), await get("new")]).toEqual(["1.10", "1.10"]);
    expect(await place.run(["queue", "take", "mail"])).toMatchObject({ stdout: "1.10\n" });
    expect(await place.run(["gossip", "get", "g"])).toMatchObject({ stdout: "1.10\n" });

    const broken = await place.run(["put", "k", "{'a': 1}"]);
    expect(broken).toMatchObject({ code: 0, stderr: expect.stringContaining("a single quote") as string });
    expect(await get("k")).toBe("{'a': 1}");
    expect(await place.run(["transact", "--put", `a=${tooLarge}`])).toMatchObject({ code: 1 });
    await place.json(["transact", "--put", `a=${tooLarge}`, "--put", "b=7", "--text"]);
    expect([await get("a"), await get("b")]).toEqual([tooLarge, "7"]);
  });

  test("come from a file and from stdin, too", async () => {
    await using place = new Workplace();
    await place.serve();
    const get = async (): Promise<unknown> => (await place.json(["get", "k"]))["value"];
    writeFileSync(join(place.folder, "notes.txt"), "\uFEFFtwo\r\nlines\r\n");
    await place.json(["put", "k", "--file", "notes.txt"]);
    expect(await get()).toBe("two\r\nlines");
    for (const [typed, stored] of [
      ['{"a": 1}\n', { a: 1 }],
      ["7", 7],
      ["1.10\n", "1.10"],
    ] as const) {
      expect(await place.runProcess(["put", "k", "--stdin"], typed)).toMatchObject({ code: 0 });
      expect(await get()).toEqual(stored);
    }
    expect(await place.runProcess(["put", "k", "--file", "-", "--text"], "7\n")).toMatchObject({ code: 0 });
    expect(await get()).toBe("7");
    expect(await place.run(["put", "k", "v", "--stdin"])).toMatchObject({ code: 2 });

    writeFileSync(join(place.folder, "letters.csv"), "Letters\r\nid;to;cents\r\n1;ann;5\r\n2;bob;1,50\r\n");
    for (const _ of [1, 2]) {
      const sent = await place.json(["queue", "enqueue", "mail", "--file", "letters.csv"]);
      expect(sent).toMatchObject({ total: 2, decided: 2 });
    }
    expect(await place.json(["queue"])).toMatchObject({ queues: [{ name: "mail", ready: 2 }] });
    expect(await place.json(["queue", "take", "mail"])).toMatchObject({
      value: { id: "1", to: "ann", cents: 5 },
    });
  });
});

/** Goal: commands lose no work to their standard streams, and take no flags of the programs that they run. Method: real shell pipelines. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { expect, test } from "vitest";
import { run } from "../../src/cli/program.ts";
import { Workplace } from "./harness.ts";

test.runIf(process.platform === "linux")(
  "full disks, closed pipes, and streams by name",
  { timeout: 60_000 },
  async () => {
    await using place = new Workplace();
    await place.serve();
    const shell = async (line: string) => place.runProcess([], "", {}, ["sh", "-c", `"$0" "$1" ${line}`]);
    expect(await shell("once a -- sh -c 'echo x >/dev/stdout'")).toMatchObject({ code: 0, stdout: "x\n" });
    expect(await shell("gates >/dev/full")).toMatchObject({
      code: 3,
      stderr: expect.stringContaining("ENOSPC") as string,
    });

    await place.json(["queue", "enqueue", "large", "x".repeat(100_000)]);
    await shell("queue take large | head -c 1");
    await place.json(["queue", "enqueue", "small", "first"]);
    await shell("queue work small --json -- sh -c 'cat /dev/stdin >ran' | true");
    expect(readFileSync("ran", "utf8")).toBe("first");
    const { queues } = (await place.json(["queue"])) as {
      queues: { name: string; claimed: number; ready: number }[];
    };
    expect(queues.filter(({ claimed, ready }) => claimed + ready > 0).map(({ name }) => name)).toEqual([
      "large",
    ]);

    // Without a reader, every task would fail until all are dead letters.
    for (const task of ["a", "b", "c", "d"]) await place.json(["queue", "enqueue", "unread", task]);
    await shell("queue work unread -- sh -c 'echo >>runs; seq 100000' | true");
    expect(readFileSync("runs", "utf8")).toBe("\n");
  },
);

test
  .runIf(process.platform === "linux")
  .for(["propose --file", "put k --file", "vote worth", "queue import q"])(
  "%s ends at a signal while its pipe is silent",
  async (line) => {
    await using place = new Workplace();
    execFileSync("mkfifo", ["pipe"]);
    const reading = place.start([...line.split(" "), "pipe"]);
    await using pipe = await open("pipe", "w");
    // More than a pipe holds, so this waits for the reader.
    await pipe.writeFile("1\n".repeat(100_000));
    expect(await reading.end("SIGTERM")).toBe(130);
  },
);

test.runIf(process.platform === "linux")(
  "long outputs end at a signal although their reader has stopped",
  async () => {
    await using place = new Workplace();
    await place.serve();
    await place.run(["put", "k", "x".repeat(900_000)]);
    const ends = ["watch k --from 1 --json", "list --json"].map(async (line) => {
      const { child } = place.start(line.split(" "));
      await once(child.stdout!, "data");
      child.stdout!.pause();
      child.kill("SIGTERM");
      return (await once(child, "exit"))[0] as number;
    });
    expect(await Promise.all(ends)).toEqual([130, 130]);
  },
);

test.runIf(process.platform === "linux")("an inherited pipe ends although its writer has gone", async () => {
  await using place = new Workplace();
  execFileSync("mkfifo", ["pipe"]);
  const fill = "printf 'right,ann\\na,a\\n' >pipe & exec 3<pipe; wait";
  for (const input of ["/dev/stdin <&3", "/dev/fd/3"]) {
    const line = `${fill}; exec "$0" "$1" vote worth ${input}`;
    expect(await place.runProcess([], "", {}, ["sh", "-c", line])).toMatchObject({ code: 0 });
  }
  // Here stdin is a socket, which can't be opened again at all.
  expect(await place.runProcess(["vote", "worth", "/dev/stdin"], "right,ann\na,a\n")).toMatchObject({
    code: 0,
  });
});

test("a program that can't be started is certainly not run, and the message says why", async () => {
  await using place = new Workplace();
  await place.serve();
  writeFileSync("windows.sh", "#!/bin/sh\r\n", { mode: 0o755 });
  symlinkSync("loop", "loop");
  for (const [program, why] of [
    ["./windows.sh", "its interpreter is missing"],
    ["./loop", "too many symbolic links"],
  ] as const) {
    const stderr = expect.stringContaining(why) as string;
    expect(await place.run(["once", "a", "--", program])).toMatchObject({ code: 1, stderr });
  }
});

test("gates --watch does not try its command again after a signal", async () => {
  await using place = new Workplace();
  await place.serve();
  await place.run(["once", "a", "--approver", "ann", "--ask", "--", "true"]);
  const watcher = place.start(["gates", "--watch", "--", "false"]);
  await watcher.shows(/attempt 1/);
  expect(await watcher.end()).toBe(0);
  expect(watcher.stderr).not.toContain("attempt 2");
});

test.each([
  ["lock x cp -v a b", 2],
  ["lock -v x -- true", 2],
  ["backup -v monday.snapshot", 2],
  ["set flags -verbose", 2],
  ["put k v --request-id -vX3 --data missing", 1],
  ["-v", 0],
  ["--timeout 3s put --help", 0],
  ["status -v", 0],
  ["cas model --version 3 v43", 2],
  ["queue list --version", 0],
  ["queue work q df -h", 2],
  ["once --ttl 5s x --help", 0],
])("quorate %s ends with %i", async (line, code) => {
  await using place = new Workplace();
  expect(await place.run(line.split(" "))).toMatchObject({ code });
});

test("a task or a token that nobody reads is a failure, and the task comes back", async () => {
  await using place = new Workplace();
  await place.serve();
  await place.json(["queue", "enqueue", "mail", "1", "--attempts", "1"]);
  for (const line of ["queue take mail", "access token ci --role write"]) {
    const unread = place.start(line.split(" "));
    unread.child.stdout?.destroy();
    expect(await unread.exited).toBe(3);
    expect(unread.stderr).toContain("OUTPUT_LOST");
  }
  expect(await place.json(["queue", "take", "mail"])).toMatchObject({ attempt: 1 });
});

test("Ctrl-C ends `log` with 130, unless it follows the log", async () => {
  await using place = new Workplace();
  await place.serve();
  await place.json(["put", "k", "v"]);
  const untilFirstLine = async (...args: string[]): Promise<number> => {
    const interrupts = new AbortController();
    const out = { write: () => interrupts.abort() };
    return run(args, { out, err: out, environment: {} }, interrupts.signal);
  };
  expect([await untilFirstLine("log"), await untilFirstLine("log", "--follow")]).toEqual([130, 0]);
});

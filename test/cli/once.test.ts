/** Goal: a command behind a gate runs at most once; if its result is unknown, people are told, and can settle it. */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test } from "vitest";

import { root, Workplace } from "./harness.ts";

/** A command that adds a line to a file each time it runs, and then does this. */
function leavingALine(then: string): string[] {
  return ["sh", "-c", `echo "$QUORATE_GATE" >> done; ${then}`];
}

function timesDone(): number {
  return existsSync("done") ? readFileSync("done", "utf8").split("\n").length - 1 : 0;
}

describe("quorate once", { timeout: 60_000 }, () => {
  test("runs its command once, and prints the stored output for later callers", async () => {
    await using place = new Workplace();
    await place.serve();
    const pay = ["once", "refund:17", "--as", "ann", "--", ...leavingALine("echo paid")];
    expect(await place.run(pay)).toEqual({ code: 0, stdout: "paid\n", stderr: "" });
    const again = { code: 0, stdout: "paid\n", stderr: "refund:17 has run before, by ann\n" };
    expect(await place.run(pay)).toEqual(again);
    expect(timesDone()).toBe(1);
    const other = await place.run(["once", "refund:17", "--", "echo", "paid"]);
    expect(other).toMatchObject({ code: 1, stdout: "", stderr: /ARGUMENTS_DIFFER/ });

    const inJson = ["once", "refund:18", "--json", "--as", "ann", "--", ...leavingALine("echo paid")];
    for (const kind of ["ran", "alreadyRan"]) {
      const { code, stdout } = await place.run(inJson);
      expect(code).toBe(0);
      const told = { gate: "refund:18", kind, by: "ann", receipt: { output: "paid\n" } };
      expect(JSON.parse(stdout)).toEqual(told);
    }
    expect(timesDone()).toBe(2);
    expect(await place.json(["gates", "forget", "refund:18"])).toEqual({
      gate: "refund:18",
      forgotten: true,
    });
    expect((await place.run(["gates"])).stdout).toMatch(/refund:17 +has run +ann/);
  });

  test("leaves the gate in doubt if the command fails, until that is settled", async () => {
    await using place = new Workplace();
    await place.serve();
    const pay = ["once", "refund:17", "--", ...leavingALine("exit 9")];
    const failed = await place.run(pay);
    expect(failed).toMatchObject({
      code: 9,
      stderr: /sh ended with 9\. The gate is in doubt.*gates resolve/s,
    });
    const doubt = await place.run([...pay.slice(0, 2), "--json", ...pay.slice(2)]);
    expect(doubt.code).toBe(3);
    expect(JSON.parse(doubt.stderr)).toMatchObject({ error: { code: "IN_DOUBT", outcome: "unknown" } });
    expect(timesDone()).toBe(1);
    expect(await place.run(["gates", "forget", "refund:17"])).toMatchObject({ code: 1, stderr: /IN_DOUBT/ });

    /** The token of the run in doubt. */
    const run = async (): Promise<string> => {
      const { gates } = (await place.json(["gates"])) as { gates: { token: number }[] };
      return String(gates[0]?.token);
    };
    const first = await run();
    for (const wrong of [[], ["--ran", "--not-run"]])
      expect(await place.run(["gates", "resolve", "refund:17", first, ...wrong])).toMatchObject({ code: 2 });
    const notRun = await place.json(["gates", "resolve", "refund:17", first, "--not-run", "--as", "bob"]);
    expect(notRun).toEqual({ gate: "refund:17", token: Number(first), outcome: "notRun", by: "bob" });
    expect(await place.run(pay)).toMatchObject({ code: 9 });
    expect(timesDone()).toBe(2);
    for (const [receipt, printed] of [
      ["7", "7\n"],
      ["paid by hand", "paid by hand\n"],
    ] as const) {
      await place.json(["gates", "resolve", "refund:17", await run(), "--ran", receipt]);
      expect(await place.run(pay)).toMatchObject({ code: 0, stdout: printed });
      await place.json(["gates", "forget", "refund:17"]);
      expect(await place.run(pay)).toMatchObject({ code: 9 });
    }
    const last = await run();
    const resolved = await place.json(["gates", "resolve", "refund:17", last, "--ran"]);
    expect(resolved).toMatchObject({ outcome: "ran" });
    expect(await place.run(pay)).toMatchObject({ code: 0, stdout: "" });
    const noDoubt = await place.run(["gates", "resolve", "refund:17", last, "--ran"]);
    expect(noDoubt).toMatchObject({ code: 1, stderr: /NO_DOUBT/ });
  });

  test("leaves no doubt if certainly nothing was done", async () => {
    await using place = new Workplace();
    await place.serve();
    const nothing = await place.run(["once", "refund:17", "--", "sh", "-c", "exit 75"]);
    expect(nothing).toMatchObject({ code: 75, stderr: /Nothing was done: it may run again/ });
    const inJson = await place.run(["once", "refund:17", "--json", "--", "sh", "-c", "exit 75"]);
    expect(JSON.parse(inJson.stderr)).toMatchObject({
      error: { code: "PROGRAM_FAILED", outcome: "notDone", exitCode: 75 },
    });
    const missing = await place.run(["once", "refund:17", "--", "no-such-program"]);
    expect(missing).toMatchObject({ code: 1, stderr: /NO_SUCH_PROGRAM/ });
    expect(await place.run(["once", "refund:17", "--", ""])).toMatchObject({ code: 1, stderr: /is empty/ });
    expect(await place.run(["gates"])).toMatchObject({ code: 0, stdout: "There are no gates.\n" });
    expect(await place.run(["once", "refund:17", "--", "true"])).toMatchObject({ code: 0 });
  });

  test("does not promise another run if no agent has heard that nothing was done", async () => {
    await using place = new Workplace();
    const { up, pids } = await place.up("--agents", "1");
    const nothing = await place.run(["once", "a", "--", "sh", "-c", `kill -9 ${up.pid} ${pids[0]}; exit 75`]);
    expect(nothing).toMatchObject({ code: 75, stderr: /may be in doubt[^]*gates resolve a \d+ --not-run/ });
  });

  test("does not say that the gate is in doubt if a cluster without it has taken over", async () => {
    await using place = new Workplace();
    await place.json(["up", "--detach"]);
    const running = place.start(["once", "a", "--", "sh", "-c", "echo runs; read line; exit 1"]);
    await running.shows(/runs/);
    await place.json(["down"]);
    await place.json(["up", "--detach", "--fresh", "--yes"]);
    running.child.stdin?.end("go on\n");
    await running.shows(/The gate is not in doubt/);
  });

  test("waits for approvals, and says whose are missing", async () => {
    await using place = new Workplace();
    await place.serve();
    const release = ["once", "release", "--approver", "ann", "--approver", "bob", "--", "echo", "v43"];
    const told = await place.run(["once", "--ask", "--json", ...release.slice(1)]);
    expect(told.code).toBe(75);
    expect(JSON.parse(told.stdout)).toMatchObject({
      gate: "release",
      kind: "asked",
      missing: ["ann", "bob"],
      needed: 2,
    });
    const waits = place.start(release);
    await waits.shows(/waits for ann, bob to approve/);
    const asked = await place.run(["gates", "approve", "release", "--as", "eve"]);
    expect(asked).toMatchObject({ code: 1, stderr: /release waits for approval by ann, bob, not by eve/ });
    const approved = { gate: "release", approved: ["echo", "v43"], by: "ann" };
    expect(await place.json(["gates", "approve", "release", "--as", "ann"])).toEqual(approved);
    // Ctrl-C while waiting leaves the gate open.
    expect(await waits.end("SIGINT")).toBe(130);
    expect((await place.run(["gates"])).stdout).toMatch(/release +waits for approval .* asked: bob/);
    expect((await place.run(["gates", "approve", "release", "--as", "bob"])).stdout).toContain(
      "bob approves",
    );
    expect(await place.run(release)).toMatchObject({ code: 0, stdout: "v43\n" });
    const late = await place.run(["gates", "approve", "release", "--as", "bob"]);
    expect(late).toMatchObject({ code: 1, stderr: /does not wait for approval/ });
    expect(await place.run(["gates", "approve", "another"])).toMatchObject({
      code: 1,
      stderr: /NO_SUCH_GATE/,
    });
  });

  test("lets its command finish even if the reader of its output is gone", async () => {
    await using place = new Workplace();
    await place.serve();
    const command = ["sh", "-c", "echo runs; read line; echo more; sleep 0.1; echo paid >> done"];
    const running = place.start(["once", "refund:17", "--", ...command]);
    await running.shows(/runs/);
    running.child.stdout?.destroy();
    running.child.stdin?.end("go on\n");
    expect(await running.exited).toBe(0);
    expect(timesDone()).toBe(1);
    expect(await place.run(["once", "refund:17", "--", ...command])).toMatchObject({
      stdout: "runs\nmore\n",
    });
  });

  test("stays in touch with the agents while nobody reads a pipe that it shares with its command", async () => {
    await using place = new Workplace();
    await place.serve();
    // The reader begins only once the result is stored. The output fills the pipe, but not the buffers before it.
    const reader = `for _ in {1..50}; do "$1" "$2" gates | grep -q 'has run' && exec wc -c; done`;
    const piped = ["bash", "-c", `"$@" 2>&1 | { ${reader}; }`, "bash"];
    const command = ["once", "report", "--", "head", "-c", "100000", "/dev/zero"];
    expect((await place.runProcess(command, "", {}, piped)).stdout.trim()).toBe("100000");
  });

  test("ends at a second signal although nobody reads its output", async () => {
    await using place = new Workplace();
    await place.serve();
    const script = "head -c 100000 /dev/zero; echo full under $PPID. >&2; exec sleep 55";
    const unread = ["bash", "-c", `mkfifo unread; "$@" 1<>unread; exit $?`, "bash"];
    const running = place.start(["once", "report", "--", "sh", "-c", script], {}, unread);
    const [, pid] = await running.shows(/full under (\d+)\./);
    const signalling = setInterval(() => spawnSync("kill", [String(pid)]), 200);
    expect(await running.exited.finally(() => clearInterval(signalling))).toBe(130);
  });

  test("is done when its command exits, even if that leaves background processes", async () => {
    await using place = new Workplace();
    await place.serve();
    // The server goes on until its input ends. The output is longer than what is read at a time, and printed at the last moment.
    const server = "(cat <&3; echo stops && echo $QUORATE_TOKEN >> stopped) &";
    const command = ["sh", "-c", `exec 3<&0; ${server} head -c 60000 /dev/zero | tr '\\0' x`];
    for (const word of ["once", "lock"]) {
      const running = place.start([word, "start-web", "--", ...command]);
      const ended = await new Promise((resolve) => running.child.once("exit", resolve));
      expect(ended).toBe(0);
      expect(running.stdout).toMatch(/^x{60000}/);
      await running.exited;
    }
    while (!existsSync("stopped") || readFileSync("stopped", "utf8").split("\n").length < 3) await sleep(20);
    const again = await place.run(["once", "start-web", "--", ...command]);
    expect(again).toMatchObject({ code: 0, stdout: "x".repeat(60_000) });
  });

  test("gives later callers the same bytes, or says that the output is cut", async () => {
    await using place = new Workplace();
    await place.serve();
    const bytes = "\\377\\000\\n";
    const binary = ["once", "picture", "--as", "ann", "--json", "--", "printf", bytes];
    for (let count = 0; count < 2; count++) {
      const { receipt } = JSON.parse((await place.run(binary)).stdout) as { receipt: object };
      expect(receipt).toEqual({ output: "/wAK", encoding: "base64" });
    }
    const again = place.start(["once", "picture", "--", "printf", bytes]);
    const printed: Buffer[] = [];
    again.child.stdout
      ?.setEncoding("latin1")
      .on("data", (text: string) => printed.push(Buffer.from(text, "latin1")));
    expect(await again.exited).toBe(0);
    expect(Buffer.concat(printed)).toEqual(Buffer.from([255, 0, 10]));

    const long = ["once", "log", "--as", "ann", "--", "sh", "-c", "yes é | head -c 99999"];
    expect((await place.run(long)).stdout).toHaveLength(66_666);
    const { stdout, stderr } = await place.run(long);
    expect(stdout).toBe("é\n".repeat(99_999).slice(0, stdout.length));
    expect(Buffer.byteLength(stdout)).toBeGreaterThan(65_530);
    expect(stderr).toBe("log has run before, by ann; of its 99999 bytes, only the first 65536 were kept\n");
  });

  test("refuses a nested action of the same name, which would deadlock", async () => {
    await using place = new Workplace();
    await place.serve();
    const quorate = `"${process.execPath}" "${root}/dist/cli/quorate.cjs"`;
    const inner = `${quorate} lock other -- ${quorate} once pay -- true`;
    const nested = await place.run(["once", "pay", "--", "sh", "-c", `${inner}; test $? = 1`]);
    expect(nested).toMatchObject({ code: 0, stderr: /a part of pay itself.*BUSY/ });
  });

  test("forwards Ctrl-C to its command, and then the gate is in doubt", async () => {
    await using place = new Workplace();
    await place.serve();
    const running = place.start([
      "once",
      "refund:17",
      "--as",
      "ann",
      "--",
      ...leavingALine("echo runs; cat"),
    ]);
    await running.shows(/runs/);
    const other = place.start(["once", "refund:17", "--", ...leavingALine("echo runs; cat")]);
    await other.shows(/waits while ann runs it/);
    expect(await running.end("SIGINT")).toBe(130);
    expect(await other.exited).toBe(3);
    expect(timesDone()).toBe(1);
  });

  test("keeps its command's exit code if its reader leaves while the result is being stored", async () => {
    await using place = new Workplace();
    const { pids } = await place.up();
    const command = `kill -STOP ${pids.join(" ")}; head -c 100000 /dev/zero; touch ended; exit 5`;
    const reader = `until [ -e ended ]; do sleep 0.1; done; sleep 0.3; exec <&-; sleep 0.3; kill -CONT ${pids.join(" ")}`;
    const piped = ["bash", "-o", "pipefail", "-c", `"$@" | { ${reader}; }`, "bash"];
    const ended = await place.runProcess(["once", "refund:17", "--", "sh", "-c", command], "", {}, piped);
    expect(ended).toMatchObject({ code: 5, stderr: /in doubt/ });
  });

  test("ends at the first Ctrl-C if no agent answers to store the result", async () => {
    await using place = new Workplace();
    const { pids } = await place.up();
    const running = place.start(["once", "refund:17", "--", "sh", "-c", "echo runs; read go; echo paid"]);
    await running.shows(/runs/);
    for (const pid of pids) process.kill(pid, "SIGSTOP");
    try {
      running.child.stdin?.end("go\n");
      await running.shows(/paid/);
      await sleep(1000);
      expect(await running.end("SIGINT")).toBe(130);
      expect(running.stderr).toContain("its result may not be stored");
    } finally {
      for (const pid of pids) process.kill(pid, "SIGCONT");
    }
  });
});

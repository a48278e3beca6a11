/** Goal: a command runs only while it holds its lease, is ended if the lease is lost, and then the next one gets it. */
import { spawn, spawnSync } from "node:child_process";
import { constants, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test } from "vitest";

import { atTerminal, allGone, root, Running, Workplace } from "./harness.ts";

const quorate = `"${process.execPath}" "${root}/dist/cli/quorate.cjs"`;

/** Prints that it runs, and continues until its input ends. */
const untilInputEnds = ["sh", "-c", "echo runs; cat"] as const;

/** Counts the signals that it gets, and takes a moment to end. */
const countsSignals = `
  let count = 0;
  process.on("SIGINT", () => {
    count += 1;
    console.log("interrupted");
    setTimeout(() => process.exit(count), 300);
  });
  setInterval(() => {}, 1000);
  console.log("runs");`;

function isStopped(pid: number): boolean {
  return spawnSync("ps", ["-o", "stat=", "-p", String(pid)], { encoding: "utf8" }).stdout.startsWith("T");
}

async function holding(place: Workplace, ...options: readonly string[]): Promise<Running> {
  const running = place.start(["lock", "deploy", ...options, "--", ...untilInputEnds]);
  await running.shows(/runs/);
  return running;
}

describe("quorate lock", { timeout: 60_000 }, () => {
  test("gives its command the lease and a rising token, and ends with the command's exit code", async () => {
    await using place = new Workplace();
    await place.serve();
    const told = ["sh", "-c", 'echo "$QUORATE_LEASE $QUORATE_PLACE $QUORATE_TOKEN"; exit 7'];
    const tokens: number[] = [];
    for (let count = 0; count < 2; count++) {
      const { code, stdout } = await place.run(["lock", "deploy", "--", ...told]);
      expect(code).toBe(7);
      const [lease, at, token] = stdout.trim().split(" ");
      expect([lease, at]).toEqual(["deploy", "0"]);
      tokens.push(Number(token));
    }
    expect(tokens[1]).toBeGreaterThan(tokens[0]!);
    const { code, stdout, stderr } = await place.run(["lock", "deploy", "--json", "--", ...told]);
    expect(JSON.parse(stdout)).toMatchObject({ lease: "deploy", place: 0, exitCode: 7 });
    expect(stderr).toContain("deploy 0 ");
    expect(code).toBe(7);
  });

  test("lets others wait or fail at once; one that stops waiting does not block the rest", async () => {
    await using place = new Workplace();
    await place.serve();
    const first = await holding(place, "--as", "ann");
    const busy = await place.run(["lock", "deploy", "--no-wait", "--json", "--", "true"]);
    expect(busy).toMatchObject({ code: 1, stdout: "" });
    expect(JSON.parse(busy.stderr)).toMatchObject({ error: { code: "BUSY", message: /ann has the lease/ } });
    // Long enough for the first answer on a busy machine: without one, the holder is not named.
    const late = await place.run(["lock", "deploy", "--wait", "3s", "--", "true"]);
    expect(late).toMatchObject({ code: 1, stderr: /still held by ann.*TIMEOUT.*wait longer with --wait/s });

    const leaves = place.start(["lock", "deploy", "--", "true"]);
    await leaves.shows(/waits for deploy, held by ann/);
    expect(await leaves.end("SIGINT")).toBe(130);
    const waits = place.start(["lock", "deploy", "--", "echo", "my turn"]);
    await waits.shows(/waits for deploy/);
    // It says so before it gets in line.
    await expect
      .poll(async () => place.json(["leases"]), { timeout: 20_000 })
      .toMatchObject({ leases: [{ name: "deploy", waiting: 1 }] });
    first.child.stdin?.end();
    expect(await waits.exited).toBe(0);
    expect(waits.stdout).toBe("my turn\n");
    expect(await first.exited).toBe(0);
  });

  test("refuses a nested lock of the same name, which would deadlock", async () => {
    await using place = new Workplace();
    await place.serve();
    const inner = `${quorate} lock other -- ${quorate} lock deploy -- echo inner`;
    const nested = await place.run(["lock", "deploy", "--", "sh", "-c", inner]);
    expect(nested).toMatchObject({ code: 1, stdout: "", stderr: /runs under the lease deploy itself.*BUSY/ });
  });

  test("lets a nested lock of the same name take a second place, or wait for another holder", async () => {
    await using place = new Workplace();
    await place.serve();
    const two = ["lock", "deploy", "--places", "2", "--"];
    const inSecond = await place.run([...two, "sh", "-c", `${quorate} ${two.join(" ")} echo inner`]);
    expect(inSecond).toMatchObject({ code: 0, stdout: "inner\n" });
    // The outer one loses its lease.
    const inner = `${quorate} leases end deploy $QUORATE_TOKEN; read go; ${quorate} lock deploy -- echo inner`;
    const outer = place.start(["lock", "deploy", "--ttl", "1min", "--", "sh", "-c", inner]);
    await outer.shows(/is released/);
    const other = await holding(place);
    outer.child.stdin?.end("go\n");
    await outer.shows(/waits for deploy/);
    other.child.stdin?.end();
    await outer.shows(/inner/);
  });

  test("forwards Ctrl-C only once, waits for the command, and then releases the lease", async () => {
    await using place = new Workplace();
    await place.serve();
    const running = place.start(["lock", "deploy", "--", process.execPath, "-e", countsSignals]);
    await running.shows(/runs/);
    running.child.kill("SIGINT");
    await running.shows(/interrupted/);
    // npm forwards the signal that the terminal has already sent.
    expect(await running.end("SIGINT")).toBe(1);
    expect(await place.run(["lock", "deploy", "--no-wait", "--", "true"])).toMatchObject({ code: 0 });
  });

  test("Ctrl-C ends a loop of bash around it, and a script that traps Ctrl-C sees 130", async () => {
    await using place = new Workplace();
    await place.serve();
    const lock = `${quorate} lock deploy --no-wait -- sh -c 'echo runs; exec sleep 3600'`;
    for (const [script, printed] of [
      [`while :; do ${lock}; echo goes on; break; done`, "runs\n"],
      [`trap : INT; ${lock}; echo $?`, "runs\n130\n"],
    ] as const) {
      const shell = new Running(spawn("bash", ["-c", script], { detached: true }));
      await shell.shows(/runs/);
      // A terminal signals the whole group.
      process.kill(-shell.pid, "SIGINT");
      await shell.exited;
      expect(shell.stdout).toBe(printed);
    }
  });

  test.skipIf(process.platform !== "linux")(
    "Ctrl-C leaves a shell's pipes blocking for its next command",
    async () => {
      await using place = new Workplace();
      await place.serve();
      await place.start(["lock", "deploy", "--", "sh", "-c", "echo runs; exec sleep 3600"]).shows(/runs/);
      const script = `trap : INT; ${quorate} lock deploy -- true 2>&1; grep flags /proc/self/fdinfo/1`;
      const shell = new Running(spawn("bash", ["-c", script], { detached: true }));
      await shell.shows(/waits for/);
      process.kill(-shell.pid, "SIGINT");
      await shell.shows(/flags:\s+\d+\n/);
      expect(Number.parseInt(shell.stdout.split("flags:")[1]!, 8) & constants.O_NONBLOCK).toBe(0);
    },
  );

  test.runIf(process.platform === "linux")("leaves its pipes blocking while it waits", async () => {
    await using place = new Workplace();
    await place.serve();
    await holding(place);
    const waits = place.start(["lock", "deploy", "--", "true"]);
    await waits.shows(/waits for/);
    for (const descriptor of [1, 2]) {
      const [, flags = ""] = readFileSync(`/proc/${waits.pid}/fdinfo/${descriptor}`, "utf8").split("flags:");
      expect(Number.parseInt(flags, 8) & constants.O_NONBLOCK).toBe(0);
    }
  });

  test("ends its command, and everything that it started, if the lease is lost", async () => {
    await using place = new Workplace();
    const { pids } = await place.up();
    const stubborn = "trap '' TERM; echo child $$; while :; do sleep 0.1; done";
    const command = ["sh", "-c", `sh -c "${stubborn.replaceAll("$", String.raw`\$`)}" & wait`];
    const running = place.start(["lock", "deploy", "--ttl", "1s", "--json", "--", ...command]);
    const [, child] = await running.shows(/child (\d+)/);
    for (const pid of pids) process.kill(pid, "SIGSTOP");
    try {
      expect(await running.exited).toBe(1);
      expect(running.stderr).toContain('"code":"LEASE_LOST"');
      // The command was ended before it was done.
      expect(running.stderr).toContain('"outcome":"unknown"');
      await allGone([Number(child)]);
    } finally {
      for (const pid of pids) process.kill(pid, "SIGCONT");
    }
  });

  test("S19: after a suspension the command goes on if the lease had no other holder, and is ended otherwise", async () => {
    await using place = new Workplace();
    await place.serve();
    // Repeats each line of its input, and ends with it.
    const running = place.start(["lock", "deploy", "--ttl", "4s", "--", "sh", "-c", "echo runs; cat"]);
    await running.shows(/runs/);
    const standsStill = async (meanwhile: () => Promise<unknown>): Promise<void> => {
      running.child.kill("SIGSTOP");
      await meanwhile();
      running.child.kill("SIGCONT");
    };
    await standsStill(async () => sleep(6000));
    await running.shows(/deploy had no other holder/);
    running.child.stdin?.write("goes on\n");
    await running.shows(/goes on\n/);
    expect(await place.run(["lock", "deploy", "--no-wait", "--", "true"])).toMatchObject({ code: 1 });

    await standsStill(async () => {
      expect(await place.run(["lock", "deploy", "--", "true"])).toMatchObject({ code: 0 });
    });
    expect(await running.exited).toBe(1);
    expect(running.stderr).toContain("LEASE_LOST");
  });

  test("a command that is suspended until the group answers still gets Ctrl-C", async () => {
    await using place = new Workplace();
    const { pids } = await place.up();
    const running = place.start([
      "lock",
      "deploy",
      "--ttl",
      "1s",
      "--",
      "sh",
      "-c",
      "trap '' USR2 INT; echo runs as $$; cat",
    ]);
    const [, pid = ""] = await running.shows(/runs as (\d+)/);
    running.child.kill("SIGSTOP");
    await sleep(3000);
    for (const agent of pids) process.kill(agent, "SIGSTOP");
    try {
      running.child.kill("SIGCONT");
      while (!isStopped(Number(pid))) await sleep(50);
      // Its lease is not confirmed, so a signal that does not end it must not continue it.
      running.child.kill("SIGUSR2");
      await sleep(500);
      expect(isStopped(Number(pid))).toBe(true);
      // Nor may it run on if it ignores Ctrl-C.
      running.child.kill("SIGINT");
      await allGone([Number(pid)]);
    } finally {
      for (const agent of pids) process.kill(agent, "SIGCONT");
    }
    expect(await running.exited).toBe(130);
  });

  test("passes SIGHUP on to its command, and frees the lease", async () => {
    await using place = new Workplace();
    await place.serve();
    const script =
      "process.on('SIGHUP', () => process.exit(7)); console.log('runs'); setInterval(() => {}, 1000)";
    const running = place.start(["lock", "deploy", "--ttl", "10m", "--", "node", "-e", script]);
    await running.shows(/runs/);
    running.child.kill("SIGHUP");
    expect(await running.exited).toBe(7);
    expect(await place.run(["lock", "deploy", "--", "true"])).toMatchObject({ code: 0 });
  });

  test("after Ctrl-C, keeps the lease while a background step of its dead shell runs, and says so", async () => {
    await using place = new Workplace();
    await place.serve();
    const step = "echo runs; until test -e go; do sleep 0.1; done";
    const running = place.start(["lock", "deploy", "--", "sh", "-c", `sh -c '${step}' & wait`]);
    await running.shows(/runs/);
    running.child.kill("SIGINT");
    await running.shows(/waits for processes that the command has started/);
    expect(await place.run(["lock", "deploy", "--no-wait", "--", "true"])).toMatchObject({ code: 1 });
    writeFileSync(join(place.folder, "go"), "");
    expect(await running.exited).toBe(130);
  });

  test("after SIGTERM, keeps the lease while a process of its dead shell cleans up", async () => {
    await using place = new Workplace();
    await place.serve();
    const worker = "trap 'sleep 1; touch clean; exit' TERM; echo runs; while :; do sleep 0.1; done";
    const running = place.start(["lock", "deploy", "--", "sh", "-c", `sh -c "${worker}"; echo done`]);
    await running.shows(/runs/);
    running.child.kill("SIGTERM");
    expect(await place.run(["lock", "deploy", "--", "test", "-e", "clean"])).toMatchObject({ code: 0 });
    expect(await running.exited).toBe(143);
  });

  test.each(["SIGCONT", "SIGTERM"] as const)(
    "fails at %s if its command ended while it was paused and another process had the lease",
    async (signal) => {
      await using place = new Workplace();
      await place.serve();
      const running = place.start(["lock", "deploy", "--ttl", "1s", "--", ...untilInputEnds]);
      await running.shows(/runs/);
      running.child.kill("SIGSTOP");
      try {
        expect(await place.run(["lock", "deploy", "--", "true"])).toMatchObject({ code: 0 });
        running.child.stdin?.end();
        await sleep(2000);
        running.child.kill(signal);
      } finally {
        running.child.kill("SIGCONT");
      }
      expect(await running.exited).toBe(1);
      expect(running.stderr).toContain("LEASE_LOST");
    },
  );

  test("stops and continues its command with Ctrl-Z and fg", async () => {
    await using place = new Workplace();
    await place.serve();
    // With job control, as at a terminal. Without it, the system may ignore SIGTSTP.
    const job = `set -m; ${quorate} lock deploy --ttl 50s -- sh -c 'echo runs as $$ under $PPID; exec sleep 50' & wait -f $!`;
    const shell = new Running(spawn("bash", ["-c", job], { cwd: place.folder }));
    const [command = 0, holder = 0] = (await shell.shows(/runs as (\d+) under (\d+)/)).slice(1).map(Number);
    const stopped = (): boolean[] => [command, holder].map(isStopped);
    try {
      for (let round = 0; round < 2; round++) {
        process.kill(holder, "SIGTSTP");
        await expect.poll(stopped, { timeout: 20_000 }).toEqual([true, true]);
        process.kill(holder, "SIGCONT");
        await expect.poll(stopped, { timeout: 20_000 }).toEqual([false, false]);
      }
    } finally {
      for (const pid of [command, holder]) process.kill(pid, "SIGKILL");
    }
  });

  test.runIf(process.platform === "linux")(
    "at a terminal, ends a script's running step if the lease is lost",
    async () => {
      await using place = new Workplace();
      await place.serve();
      // The step also outlives the terminal, and the shell around it.
      const script = `sh -c 'trap "" TERM HUP; echo step $$ $QUORATE_TOKEN.; exec sleep 55'; echo after`;
      const running = place.start(
        ["lock", "deploy", "--ttl", "2s", "--", "sh", "-c", script],
        {},
        atTerminal,
      );
      const [, step, token = ""] = await running.shows(/step (\d+) (\d+)\./);
      await place.json(["leases", "end", "deploy", token]);
      await running.shows(/LEASE_LOST/);
      await allGone([Number(step)]);
    },
  );

  test.skipIf(process.platform !== "linux").each([
    ["in a process group of its own", "timeout 55"],
    ["under another lock", `${quorate} lock inner --`],
  ])("ends a step that runs %s if the lease is lost", async (_, wrapper) => {
    await using place = new Workplace();
    await place.serve();
    const script = `${wrapper} sh -c 'trap "" TERM; echo step $$ '$QUORATE_TOKEN'.; exec sleep 55'; echo after`;
    const running = place.start(["lock", "deploy", "--ttl", "2s", "--", "sh", "-c", script]);
    const [, step, token = ""] = await running.shows(/step (\d+) (\d+)\./);
    await place.json(["leases", "end", "deploy", token]);
    await allGone([Number(step)]);
  });

  test.runIf(process.platform === "linux")(
    "signals a step in another group only after its command",
    async () => {
      await using place = new Workplace();
      await place.serve();
      const step = `timeout 55 sh -c 'echo step $$.; exec sleep 55'`;
      const script = `trap 'echo progress' USR2; ${step} & wait; wait $!; echo "step ended"`;
      const running = place.start(["lock", "deploy", "--", "bash", "-c", script]);
      const [, pid] = await running.shows(/step (\d+)\./);
      running.child.kill("SIGUSR2");
      await running.shows(/progress/);
      expect(await place.run(["lock", "deploy", "--no-wait", "--", "true"])).toMatchObject({ code: 1 });
      running.child.kill("SIGTERM");
      expect(await running.exited).toBe(143);
      await allGone([Number(pid)]);
    },
  );

  test("kills its command at SIGQUIT", async () => {
    await using place = new Workplace();
    await place.serve();
    const running = place.start(["lock", "deploy", "--", "sh", "-c", "echo runs as $$; sleep 50"]);
    const [, pid] = await running.shows(/runs as (\d+)/);
    running.child.kill("SIGQUIT");
    await allGone([Number(pid)]);
    expect(await running.exited).toBe(131);
  });

  test("keeps no lease after a refusal", async () => {
    await using place = new Workplace();
    await place.serve();
    const nothing = await place.run(["lock", "deploy", "--", "no-such-program", "--json"]);
    expect(nothing).toMatchObject({ code: 1, stderr: /^✖ no-such-program can't be run/ });
    for (const [options, says] of [
      [[], /Missing required argument 'command'/],
      [["--places", "0", "--", "true"], /from 1 to 256/],
      [["--ttl", "1ms", "--", "true"], /--ttl is 1ms\..*\n.*at least 100ms/],
      [["--wait", "soon", "--", "true"], /like 500ms, 10s, 5m or 1.5h/],
    ] as const)
      expect(await place.run(["lock", "deploy", ...options])).toMatchObject({ code: 2, stderr: says });
    // In floating point this is 16,100.000000000002 ms.
    const free = ["lock", "deploy", "--no-wait", "--ttl", "16.1s", "--", "true"];
    expect(await place.run(free)).toMatchObject({ code: 0 });
  });
});

describe("quorate leases", { timeout: 60_000 }, () => {
  test("lists the holders, and ends a lease by its token", async () => {
    await using place = new Workplace();
    await place.serve();
    expect(await place.run(["leases"])).toMatchObject({ code: 0, stdout: "No lease is held.\n" });
    const held = await holding(place, "--as", "ann", "--places", "2");
    const { leases } = (await place.json(["leases"])) as { leases: { holders: { token: number }[] }[] };
    expect(leases).toMatchObject([{ name: "deploy", places: 2, holders: [{ holder: "ann", place: 0 }] }]);
    const token = String(leases[0]?.holders[0]?.token);
    expect((await place.run(["leases"])).stdout).toMatch(
      new RegExp(String.raw`deploy \(1 of 2\) +ann +${token}`),
    );
    const one = await place.run(["lock", "deploy", "--", "true"]);
    expect(one).toMatchObject({ code: 2, stderr: /has places for 2, not for 1/ });

    expect(await place.run(["leases", "end", "deploy", "7"])).toMatchObject({
      code: 1,
      stderr: /NO_SUCH_LEASE/,
    });
    expect(await place.json(["leases", "end", "deploy", token])).toMatchObject({
      lease: "deploy",
      ended: true,
    });
    expect(await place.run(["lock", "deploy", "--no-wait", "--", "true"])).toMatchObject({ code: 0 });
    // The holder learns of it with its next renewal.
    expect(await held.exited).toBe(1);
    expect(held.stderr).toContain("LEASE_LOST");
  });
});

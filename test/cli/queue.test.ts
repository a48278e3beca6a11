/** `quorate queue` as users type it: enqueue, take and work on tasks, and retry dead letters. */
import { writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { Workplace } from "./harness.ts";

describe("quorate queue", { timeout: 60_000 }, () => {
  test("tasks are enqueued, taken and listed; wrong commands are refused", async () => {
    await using place = new Workplace();
    await place.serve();
    expect((await place.run(["queue"])).stdout).toBe(
      "There are no tasks, and no workers that wait for any.\n",
    );
    const { id } = await place.json(["queue", "enqueue", "mail", '{"to": "ann"}', "--key", "ann"]);
    await place.json(["queue", "enqueue", "mail", "second", "--key", "ann"]);
    expect(await place.json(["queue", "list"])).toMatchObject({
      queues: [{ name: "mail", ready: 1, blocked: 1 }],
    });
    expect(await place.run(["queue", "take", "mail"])).toMatchObject({ code: 0, stdout: '{"to":"ann"}\n' });
    expect(await place.json(["queue", "take", "mail"])).toMatchObject({ value: "second", attempt: 1 });
    const none = await place.run(["queue", "take", "mail"]);
    expect(none).toMatchObject({ code: 1, stderr: expect.stringContaining("NO_TASK") as string });
    expect(await place.run(["queue", "remove", "mail", String(id)])).toMatchObject({ code: 1 });
    expect(await place.run(["queue", "enqueue", "mail"])).toMatchObject({ code: 2 });
  });

  test("a command does the tasks; a task that keeps failing becomes a dead letter, and can be retried", async () => {
    await using place = new Workplace();
    await place.serve();
    const work = ["queue", "work", "mail"];
    await place.json(["queue", "enqueue", "mail", "a letter", "--attempts", "1"]);
    const failed = await place.run([
      ...work,
      "--once",
      "--",
      "sh",
      "-c",
      'cat; echo " $QUORATE_TASK"; exit 7',
    ]);
    expect(failed).toMatchObject({ code: 7, stdout: "a letter a letter\n" });
    const { deadLetters } = (await place.json(["queue", "dead", "mail"])) as {
      deadLetters: { id: number }[];
    };
    expect(deadLetters).toMatchObject([{ value: "a letter", reason: "sh ended with exit code 7" }]);

    const worker = place.start([...work, "--", "sh", "-c", 'echo "sent $QUORATE_TASK"']);
    await place.json(["queue", "retry", "mail", String(deadLetters[0]?.id)]);
    await worker.shows(/sent a letter/);
    await place.json(["queue", "enqueue", "mail", "another"]);
    await worker.shows(/sent another/);
    // Wait for the acknowledgement: a worker that is stopped before it returns the task.
    await expect.poll(async () => place.json(["queue"])).toMatchObject({ queues: [{ claimed: 0 }] });
    expect(await worker.end("SIGINT")).toBe(0);
    expect(await place.json(["queue"])).toEqual({ queues: [] });

    await place.json(["queue", "enqueue", "mail", "a letter"]);
    const lost = await place.run([...work, "--", "no-such-program"]);
    expect(lost).toMatchObject({ code: 1, stderr: expect.stringContaining("NO_SUCH_PROGRAM") as string });
    expect(await place.json(["queue"])).toMatchObject({ queues: [{ ready: 1 }] });
  });

  test("a large task is not in QUORATE_TASK, and neither is the task that the worker runs within", async () => {
    await using place = new Workplace();
    await place.serve();
    await place.json(["queue", "enqueue", "mail", "x".repeat(70_000)]);
    const work = ["queue", "work", "mail", "--once", "--", "sh", "-c", 'echo "${QUORATE_TASK:-$(wc -c)}"'];
    const { stdout } = await place.runProcess(work, "", { QUORATE_TASK: "outer" });
    expect(stdout.trim()).toBe("70000");
  });

  test.runIf(process.platform === "linux")(
    "keeps its task while the command's output fills the pipe",
    async () => {
      await using place = new Workplace();
      await place.serve();
      await place.json(["queue", "enqueue", "mail", "a letter"]);
      // The reader begins once another worker has waited for the task in vain.
      const reader = `head -c 1; "$1" "$2" queue take mail --wait 2s; cat`;
      const piped = ["bash", "-c", `set -o pipefail; "$@" | { ${reader}; } >/dev/null`, "bash"];
      const work = ["queue", "work", "mail", "--once", "--json", "--ttl", "1s", "--"];
      const fills = ["head", "-c", "65536", "/dev/zero"];
      expect(await place.runProcess([...work, ...fills], "", {}, piped)).toMatchObject({ code: 0 });
    },
  );

  test("--once fails if its task was lost, although the command ends with 0", async () => {
    await using place = new Workplace();
    await place.serve();
    await place.json(["queue", "enqueue", "mail", "a letter"]);
    const pauses = ["sh", "-c", "kill -STOP $PPID; echo paused"];
    const worker = place.start(["queue", "work", "mail", "--once", "--ttl", "2s", "--", ...pauses]);
    await worker.shows(/paused/);
    expect(await place.json(["queue", "take", "mail", "--wait", "30s"])).toMatchObject({ attempt: 2 });
    expect(await worker.end("SIGCONT")).toBe(1);
    expect(worker.stderr).toContain("LEASE_LOST");
  });

  test("after the machine slept, the command goes on with its task", async () => {
    await using place = new Workplace();
    const { pids } = await place.up("--agents", "1");
    await place.json(["queue", "enqueue", "trainings", "model-7", "--attempts", "1"]);
    await place.json(["queue", "enqueue", "exports", "sales", "--attempts", "1"]);
    await place.json(["queue", "enqueue", "reports", "sales", "--attempts", "1"]);
    const train = ["sh", "-c", "echo runs; until [ -e done ]; do sleep 0.2; done"];
    const worker = place.start(["queue", "work", "trainings", "--once", "--ttl", "6s", "--", ...train]);
    const stubborn = ["sh", "-c", "trap '' TERM; echo runs; exec sleep 100"];
    const leaving = place.start(["queue", "work", "exports", "--once", "--ttl", "6s", "--", ...stubborn]);
    const polite = ["sh", "-c", "trap 'exit 0' TERM; echo runs; sleep 100 & wait"];
    const finishing = place.start(["queue", "work", "reports", "--ttl", "6s", "--", ...polite]);
    const locking = place.start(["lock", "deploy", "--ttl", "6s", "--", ...polite]);
    const all = [worker, leaving, finishing, locking];
    await Promise.all(all.map(async (each) => each.shows(/runs/)));
    for (const pid of [...all.map((each) => each.pid), ...pids]) process.kill(pid, "SIGSTOP");
    await sleep(6500);
    // SIGTERM continues a paused command. It must not go on while the group has not confirmed its task.
    try {
      for (const each of [leaving, finishing, locking]) each.child.kill("SIGCONT");
      for (const each of [leaving, finishing, locking]) {
        await each.shows(/is paused/);
        each.child.kill("SIGTERM");
      }
      await leaving.shows(/goes back, or expires/, 20_000);
      // On a busy machine, SIGKILL may come before its command has ended.
      await finishing.shows(/may do it again|goes back/, 20_000);
    } finally {
      for (const pid of [worker.pid, ...pids]) process.kill(pid, "SIGCONT");
    }
    await worker.shows(/task \d+ had no other holder/);
    writeFileSync("done", "");
    expect(await worker.exited).toBe(0);
    expect(await leaving.exited).toBe(137);
    expect(await finishing.exited).toBe(0);
    const queues = ["exports", "reports"].map((name) => ({ name, ready: 1, dead: 0 }));
    expect(await place.json(["queue"])).toMatchObject({ queues });
    expect(await locking.exited).not.toBe(0);
    expect(await place.json(["leases"])).toEqual({ leases: [] });
  });

  test("S25: workers that are restarted use up no attempt", async () => {
    await using place = new Workplace();
    await place.serve();
    await place.json(["queue", "enqueue", "trainings", "model-7", "--attempts", "1"]);
    // Without `exec`, a SIGINT just before `sleep` starts ends nothing: `sleep` misses it, and dash waits for `sleep`.
    const train = ["--", "sh", "-c", 'echo "attempt $QUORATE_ATTEMPT"; exec sleep 3600'];
    for (const [signal, ...options] of [["SIGTERM"], ["SIGINT"], ["SIGTERM", "--once"]] as const) {
      const worker = place.start(["queue", "work", "trainings", ...options, ...train]);
      await worker.shows(/attempt 1/);
      await worker.end(signal);
      expect(await place.json(["queue"])).toMatchObject({ queues: [{ ready: 1, dead: 0 }] });
    }
  });

  test.for([{ options: [] }, { options: ["--once"] }])(
    "a second Ctrl-C kills the command, and uses up no attempt: $options",
    async ({ options }) => {
      await using place = new Workplace();
      await place.serve();
      await place.json(["queue", "enqueue", "trainings", "model-7", "--attempts", "1"]);
      const stubborn = ["--", "sh", "-c", "trap '' INT; echo runs; exec sleep 3600"];
      const worker = place.start(["queue", "work", "trainings", ...options, ...stubborn]);
      await worker.shows(/runs/);
      // Quick repeats are ignored.
      const pressing = setInterval(() => worker.child.kill("SIGINT"), 200);
      expect(await worker.exited.finally(() => clearInterval(pressing))).toBe(130);
      expect(await place.json(["queue"])).toMatchObject({ queues: [{ ready: 1, claimed: 0, dead: 0 }] });
    },
  );

  test.for(["queue work mail", "queue work mail --once", "lock deploy", "once refund"])(
    "%s says what it waits for after Ctrl-C while the agent stalls",
    async (command) => {
      await using place = new Workplace();
      const { pids } = await place.up("--agents", "1");
      await place.json(["queue", "enqueue", "mail", "a letter"]);
      // It succeeds at Ctrl-C, so there is a result to report.
      const script =
        "process.on('SIGINT', () => process.exit(0)); console.log('runs'); setInterval(() => {}, 1e6)";
      const running = place.start([
        ...command.split(" "),
        "--ttl",
        "1min",
        "--",
        process.execPath,
        "-e",
        script,
      ]);
      await running.shows(/runs/);
      for (const pid of pids) process.kill(pid, "SIGSTOP");
      try {
        running.child.kill("SIGINT");
        await running.shows(/waits for the group to .*; a second Ctrl-C or signal ends quorate at once/);
      } finally {
        for (const pid of pids) process.kill(pid, "SIGCONT");
      }
      await running.exited;
    },
  );

  test("a task that was done but not acknowledged is reported, and never as not done", async () => {
    await using place = new Workplace();
    await place.serve();
    const admin = String((await place.json(["access", "token", "root", "--role", "admin"]))["token"]);
    for (const [name, once, said] of [
      ["ann", "--once", /Task \d+ was handed out, but not acknowledged/],
      ["bob", "", /task \d+ could not be acknowledged \(DENIED\)/],
    ] as const) {
      await place.json(["queue", "enqueue", name, "a letter"]);
      const token = String((await place.json(["access", "token", name, "--role", "write"]))["token"]);
      const revoke = `env QUORATE_ACCESS_TOKEN=${admin} "$0" "$1" access revoke ${name}`;
      const shell = ["sh", "-c", `"$0" "$1" queue work ${name} ${once} -- ${revoke}`];
      const worked = await place.runProcess([], "", { QUORATE_ACCESS_TOKEN: token }, shell);
      expect(worked).toMatchObject({ code: 3, stderr: expect.stringMatching(said) as string });
    }
  });

  test.for(["", "--json"])("a task whose acknowledgement fails after Ctrl-C is reported %s", async (json) => {
    await using place = new Workplace();
    await place.serve();
    await place.json(["queue", "enqueue", "mail", "a letter"]);
    const token = String((await place.json(["access", "token", "bob", "--role", "write"]))["token"]);
    const script =
      "process.on('SIGINT', () => process.exit(0)); console.error('runs'); setInterval(() => {}, 1e6)";
    const work = `queue work mail --ttl 10min ${json}`.trim().split(" ");
    const worker = place.start([...work, "--", process.execPath, "-e", script], {
      QUORATE_ACCESS_TOKEN: token,
    });
    await worker.shows(/runs/);
    await place.json(["access", "revoke", "bob"]);
    worker.child.kill("SIGINT");
    expect(await worker.exited).toBe(0);
    expect(worker.stderr).toMatch(/task \d+ could not be acknowledged \(DENIED\): a worker may do it again/);
  });

  test("S35: tasks wait for others, and an old request id says that its task was done before", async () => {
    await using place = new Workplace();
    await place.serve();
    const enqueue = ["queue", "enqueue", "builds", "v43", "--request-id", "order-17"];
    const { id } = await place.json(enqueue);
    const deploy = await place.json(["queue", "enqueue", "deploys", "v43", "--after", String(id)]);
    expect((await place.run(["queue"])).stdout).toContain(
      `${String(deploy["id"])} in deploys  ${String(id)} in builds (ready)`,
    );
    expect(await place.json(["queue"])).toMatchObject({
      queues: [
        { name: "builds" },
        { name: "deploys", blockedTasks: [{ waitsFor: [{ queue: "builds", id }] }] },
      ],
    });
    expect(await place.run(["queue", "take", "deploys"])).toMatchObject({ code: 1 });
    expect((await place.runProcess(enqueue)).stdout).toBe(`task ${String(id)} is in builds\n`);
    await place.json(["queue", "take", "builds"]);
    expect((await place.run(enqueue)).stdout).toMatch(/done already/);
    expect(await place.json(["queue", "take", "deploys"])).toMatchObject({ id: deploy["id"] });
    const early = await place.run(["queue", "enqueue", "deploys", "v44", "--after", "1000000"]);
    expect(early).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("no task 1000000 yet") as string,
    });
  });
});

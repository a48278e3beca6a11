/**
 * Goal: coding agents that use `quorate mcp` don't collide, and one that is gone holds nothing. Method: the official
 * SDK's client, in both generations of the protocol, with real servers and agents.
 */
import { execFileSync, spawn } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

import { lockHolder } from "../../src/files/folder-lock.ts";
import { allGone, root, Running, Workplace } from "./harness.ts";
import { host } from "./mcp-client.ts";

const slow = { timeout: 90_000 };
const soon = { timeout: 30_000, interval: 100 };
const auth = { areas: ["src/auth/"], intent: "rename login" };

test(
  "twelve sessions start at once without an agent: one gets the area, and each task is done once",
  slow,
  async () => {
    await using place = new Workplace();
    const hosts = await Promise.all(
      Array.from({ length: 12 }, async (_, at) =>
        host(place.folder, [], at % 2 ? { pin: "2026-07-28" } : "legacy"),
      ),
    );
    try {
      const answers = await Promise.all(hosts.map(async (each) => each.call("take_area", auth)));
      expect(answers.filter((text) => text.startsWith("You have src/auth."))).toHaveLength(1);
      expect(
        answers.filter((text) => /claude-\d+ has src\/auth for \d+ s: rename login/.test(text)),
      ).toHaveLength(11);
      const names = await Promise.all(hosts.map(async (each) => (await each.call("who")).split("\n")[0]));
      expect(new Set(names).size).toBe(12);

      const tasks = Array.from({ length: 30 }, (_, at) => `job ${at}`);
      await Promise.all(hosts.slice(0, 2).map(async (each) => each.call("add_tasks", { tasks })));
      const done: string[] = [];
      await Promise.all(
        hosts.map(async (each) => {
          for (;;) {
            const [, id, what = ""] = /^Task (\d+) is yours.*\n(.*)/.exec(await each.call("next_task")) ?? [];
            if (id === undefined) return;
            done.push(what);
            // A model in strict mode must give every argument.
            const input = { id: Number(id), ...(done.length % 2 ? { failed: null } : {}) };
            expect(await each.call("task_done", input)).toBe(`Task ${id} is done.`);
          }
        }),
      );
      expect(done.toSorted()).toEqual(tasks.toSorted());
    } finally {
      await Promise.all(hosts.map(async (each) => each[Symbol.asyncDispose]()));
    }
  },
);

test(
  "the list has ten short tools; waits say how to go on; bad input gets one clear answer",
  slow,
  async () => {
    await using place = new Workplace();
    await place.serve();
    mkdirSync("src/auth", { recursive: true });
    symlinkSync("src/auth", "link");
    // Only bob's waits run out. Ann's must last until the group answers.
    await using ann = await host(place.folder);
    await using bob = await host(place.folder, ["--wait", "300ms", "--votes"]);
    const { tools } = await ann.client.listTools();
    expect(tools).toHaveLength(10);
    // Less than 3,000 tokens, at three or more characters per token.
    expect(JSON.stringify(tools).length).toBeLessThan(3 * 3000);
    expect(JSON.stringify((await bob.client.listTools()).tools)).not.toContain("propertyNames");
    expect(JSON.stringify(tools)).not.toMatch(/"additionalProperties":\{\}|"\$schema"/);

    await ann.call("take_area", auth);
    const src = join(place.folder, "src");
    for (const area of ["link/login.ts", "docs/../src/auth", src, `file://${src}`, "src\\auth\\a.ts"])
      expect(await bob.call("take_area", { areas: [area], intent: "x" })).toContain("claude-1 has src/auth");
    for (const [input, reason] of [
      [{ areas: ["../other"], intent: "x" }, "outside the project"],
      [{ areas: ["src/*.ts"], intent: "x" }, "name the folder"],
      [{ areas: ["a"], intent: "x".repeat(100_000) }, "intent"],
      [{ areas: ["a"], intent: "x", area: null }, "area: No such argument"],
      [
        { areas: ["a"], intent: "x", holder: "claude-1" },
        "holder: No such argument. There are: areas, intent",
      ],
    ] as const) {
      const answer = await bob.call("take_area", input);
      expect(answer).toMatch(new RegExp(`^ERROR .*${reason}`));
      expect(answer.length).toBeLessThan(500);
    }
    expect(await bob.call("leave_area", { areas: ["src/auth"] })).toContain("You had taken none of these");

    await bob.call("take_area", { areas: ["docs"], intent: "guide" });
    expect(await bob.call("take_area", { ...auth, wait: true })).toContain("You are in line");
    await expect
      .poll(async () => (await place.run(["who"])).stdout, soon)
      .toContain("claude-2 waits for src/auth");
    expect(await ann.call("take_area", { areas: ["docs"], intent: "x", wait: true })).toMatch(
      /^ERROR claude-1 would wait for claude-2, who waits for claude-1/,
    );
    await ann.call("leave_area");
    await expect.poll(async () => bob.call("take_area", auth), soon).toContain("You have src/auth");

    await expect.poll(async () => ann.call("lock", { name: "merge" }), soon).toContain("fencing token");
    expect(await bob.call("lock", { name: "merge" })).toContain("claude-1 has merge");
    expect(await bob.call("who", { area: null })).toContain("claude-1 has the lock merge");
    await ann.call("unlock", { name: "merge" });
    await expect.poll(async () => bob.call("lock", { name: "merge" }), soon).toContain("You have the lock");

    const motion = { name: "m", question: "Merge?", choices: ["yes", "no"], voters: ["claude-2"] };
    await bob.call("vote_open", motion);
    for (const input of [{}, { name: null, choice: null }])
      expect(await bob.call("vote_cast", input)).toBe("m: Merge? (yes | no)");
    expect(await bob.call("vote_cast", { name: "m", choice: "yes" })).toBe("Your ballot is counted.");
    await expect.poll(async () => bob.call("vote_result", { name: "m" }), soon).toContain('"yes"');
  },
);

test("a name that has voted stays with its session while the vote is open", slow, async () => {
  await using place = new Workplace();
  await place.serve();
  const first = await host(place.folder, ["--votes"]);
  await first.call("who");
  await using idle = await host(place.folder, ["--votes", "--idle", "2s"]);
  const voters = "claude-1,claude-2,claude-3";
  await place.json([
    "vote",
    "open",
    "n",
    "How many?",
    "--number",
    "1..9",
    "--quorum",
    "3",
    "--voters",
    voters,
  ]);
  expect(await idle.call("vote_cast", { name: "n", choice: "five" })).toContain("Not counted");
  expect(await idle.call("vote_cast", { name: "n", choice: "5" })).toBe("Your ballot is counted.");
  await first[Symbol.asyncDispose]();
  await expect
    .poll(async () => (await place.run(["who", "session:"])).stdout, soon)
    .toMatch(/^[^\n]*claude-2[^\n]*voted[^\n]*\n$/);

  // claude-1 is free, and has a vote.
  const second = await host(place.folder, ["--votes"]);
  await using third = await host(place.folder, ["--votes"]);
  expect(await second.call("vote_cast", { name: "n", choice: "1" })).toBe("Your ballot is counted.");
  await second[Symbol.asyncDispose]();
  expect(await third.call("vote_cast")).toBe("n: How many? (a number from 1 to 9)");
  expect(await idle.call("vote_cast")).toBe("No question waits for claude-2.");
});

test.concurrent.for(["its input ends", "it is killed", "its model is silent"])(
  "when %s, areas end, the task goes back, and the action is in doubt",
  // A copy, because Vitest writes `concurrent` into it.
  { ...slow },
  async (how, { expect: check }) => {
    await using place = new Workplace();
    await using ann = await host(place.folder, how === "its model is silent" ? ["--idle", "3s"] : []);
    await using bob = await host(place.folder);
    await bob.call("add_tasks", { tasks: ["refund order 7"] });
    check(await bob.call("once_begin", { name: "mail:7" })).toMatch(/^RUN/);
    await bob.call("once_finish", { name: "mail:7", outcome: "done", receipt: "m-1" });
    check(await ann.call("once_begin", { name: "mail:7" })).toBe(
      'DON\'T RUN: claude-1 has done it. Receipt: "m-1"',
    );
    await ann.call("take_area", auth);
    await ann.call("next_task");
    check(await ann.call("once_begin", { name: "refund:7", args: { cents: 900 } })).toMatch(/^RUN/);

    if (how === "its input ends") await ann.client.close();
    if (how === "it is killed") process.kill(ann.pid, "SIGKILL");

    check(await bob.call("take_area", { ...auth, wait: true })).toContain("You have src/auth");
    await check.poll(async () => bob.call("next_task", { wait: true }), soon).toContain("attempt 2");
    check(await bob.call("once_begin", { name: "refund:7", args: { cents: 900 } })).toContain(
      "may or may not",
    );
    if (how !== "its model is silent") return;
    check(await ann.call("who")).toMatch(/^You no longer hold src\/auth, task/);
    await ann.call("once_finish", { name: "refund:7", outcome: "done", receipt: "r-1" });
    check(await bob.call("once_begin", { name: "refund:7", args: { cents: 900 } })).toContain('"r-1"');
  },
);

test("a server in the home folder starts no agent there, and --project moves it", slow, async () => {
  await using place = new Workplace();
  const home = { HOME: join(place.folder, "home") };
  mkdirSync(home.HOME);
  await using lost = await host(home.HOME, [], "legacy", home);
  expect(await lost.call("take_area", auth)).toMatch(/^ERROR Quorate does not start by itself.*--project/);
  expect(existsSync("home/.quorate")).toBe(false);

  await place.serve();
  await using moved = await host("/", ["--project", place.folder], "legacy", home);
  const file = { areas: [join(place.folder, "src/a.ts")], intent: "x" };
  expect(await moved.call("take_area", file)).toContain("You have src/a.ts.");
});

test("once_begin keeps every argument, whatever its name", slow, async () => {
  await using place = new Workplace();
  await place.serve();
  await using ann = await host(place.folder);
  for (const key of ["prototype", "constructor"]) {
    expect(await ann.call("once_begin", { name: key, args: { [key]: true } })).toMatch(/^RUN/);
    await ann.call("once_finish", { name: key, outcome: "done" });
    expect(await ann.call("once_begin", { name: key, args: { [key]: false } })).toContain("other args");
  }
});

test("a text that is cut within an emoji reaches the host as valid Unicode", slow, async () => {
  await using place = new Workplace();
  await place.serve();
  await using ann = await host(place.folder);
  const emojis = "😀".repeat(200);
  await ann.call("add_tasks", { tasks: [`a${emojis}`] });
  await ann.call("next_task");
  expect(await ann.call("who")).toMatch(/😀\uFFFD/u);
  expect(await ann.call("add_tasks", { tasks: emojis })).toMatch(/😀\uFFFD/u);
});

test("a long answer is cut, and is whole in a file until the server ends", slow, async () => {
  await using place = new Workplace();
  await place.serve();
  await using ann = await host(place.folder);
  await Promise.all(
    Array.from({ length: 61 }, async (_, at) => ann.call("take_area", { areas: [`a/${at}`], intent: "x" })),
  );
  await using bob = await host(place.folder);
  expect(await bob.call("take_area", { areas: ["a"], intent: "x" })).toContain("And 1 more");

  const task = "😀".repeat(10_000);
  await place.run(["queue", "enqueue", "tasks", task]);
  const answer = await ann.call("next_task");
  expect(Buffer.byteLength(answer)).toBeLessThanOrEqual(32_000);
  const [, file = ""] = /^This answer is cut.* are in (.+)\nTask \d+ is yours.*\n😀+$/u.exec(answer) ?? [];
  expect(readFileSync(file, "utf8").split("\n")[1]).toBe(task);
  await ann.client.close();
  await expect.poll(() => existsSync(file), soon).toBe(false);
});

test("who, asked about a path, shows its holders in every worktree", slow, async () => {
  await using place = new Workplace();
  const git = (...args: string[]) =>
    execFileSync("git", ["-c", "user.name=a", "-c", "user.email=a@b", ...args]);
  git("init", "-q");
  git("commit", "-q", "--allow-empty", "-m", "first");
  git("worktree", "add", "-q", "one");
  await using ann = await host(place.folder);
  await ann.call("take_area", auth);
  await using bob = await host(join(place.folder, "one"));
  await bob.call("take_area", auth);
  const typed = async (area: string) => (await place.run(["who", area])).stdout;
  for (const ask of [
    typed,
    ...[ann, bob].map((each) => async (area: string) => each.call("who", { area })),
  ]) {
    const held = async (area: string) => (await ask(area)).match(/(?<= has )\S+/g);
    expect(await held("./src/")).toEqual(["src/auth", "worktree:one/src/auth"]);
    expect(await held("worktree:one")).toEqual(["worktree:one/src/auth"]);
    expect(await ask("docs")).toMatch(/^Nobody holds the area docs.$/m);
  }
});

test("a server ends when its parent is gone, even if its input stays open", slow, async () => {
  await using place = new Workplace();
  // The shell starts the server and ends after the first line. `sleep` keeps the input open.
  const script = `(echo '{"jsonrpc":"2.0","id":1,"method":"ping"}'; exec sleep 30) | "$0" "$1" mcp & echo $! $(jobs -p); read line`;
  const shell = new Running(
    spawn("bash", ["-c", script, process.execPath, join(root, "dist/cli/quorate.cjs")], {
      cwd: place.folder,
    }),
  );
  const [, server, sleeper] = await shell.shows(/(\d+) (\d+)\n/);
  await shell.shows(/"id":1/);
  shell.child.stdin?.end("\n");
  try {
    await allGone([Number(server)]);
  } finally {
    process.kill(Number(sleeper));
  }
});

test("tasks come from a list in Markdown or from gh, each once", slow, async () => {
  await using place = new Workplace();
  await place.serve();
  writeFileSync("plan.md", "\uFEFF- [ ] rename login\r\n- [x] done\r\n", "utf16le");
  writeFileSync("gh", `#!/bin/sh\necho '[{"number":7,"title":"'"$7"'","url":"u/7"}]'`, { mode: 0o755 });
  for (const source of [["plan.md"], ["plan.md"], ["--github", "label:ready"]])
    await place.runProcess(["queue", "import", "tasks", ...source], "", { PATH: place.folder });
  await using ann = await host(place.folder);
  await ann.call("add_tasks", { tasks: ["rename login"] });
  expect(await ann.call("next_task")).toMatch(/\nrename login$/);
  expect(await ann.call("next_task")).toMatch(/\n--search=label:ready \(u\/7\)$/);
  expect(await ann.call("next_task", { queue: null, wait: null })).toContain("No task is ready");
});

test("gh is not told to colour its JSON, and what else it prints is no bug of ours", slow, async () => {
  await using place = new Workplace();
  writeFileSync("gh", `#!/bin/sh\necho "no JSON$CLICOLOR_FORCE$GH_FORCE_TTY"`, { mode: 0o755 });
  const environment = { PATH: place.folder, CLICOLOR_FORCE: "1", GH_FORCE_TTY: "1" };
  const ran = await place.runProcess(["queue", "import", "tasks", "--github"], "", environment);
  expect(ran.stderr).toMatch(/gh could not list the issues[^]*"no JSON\n"/);
});

test("cancelled and repeated calls take nothing; a stopped agent is started again", slow, async () => {
  await using place = new Workplace();
  await using ann = await host(place.folder);
  await using bob = await host(place.folder);
  await ann.call("take_area", auth);
  const signal = new AbortController();
  const calls = Object.entries({ take_area: { ...auth, wait: true }, next_task: { wait: true } }).map(
    async ([name, input]) =>
      bob.client.callTool({ name, arguments: input }, { signal: signal.signal }).catch(() => {}),
  );
  await expect.poll(async () => ann.call("who"), soon).toContain("claude-2 waits");
  signal.abort();
  await Promise.all(calls);
  await expect.poll(async () => ann.call("who"), soon).not.toMatch(/claude-2|queue/);

  await Promise.all(
    [1, 2].map(async () => bob.call("take_area", { areas: ["docs"], intent: "x", wait: true })),
  );
  expect(await ann.call("take_area", { areas: ["docs"], intent: "x" })).toContain("Not yours");

  const begun = await Promise.all([1, 2].map(async () => bob.call("once_begin", { name: "mail" })));
  expect(begun.filter((text) => text.startsWith("RUN"))).toHaveLength(1);
  expect((await bob.call("take_area", { areas: Array.from({ length: 5000 }, () => 3) })).length).toBeLessThan(
    500,
  );
  await place.run(["down"]);
  // On a busy machine the restart may outlast the call.
  expect(await ann.call("who")).toMatch(/You are claude-1|Repeat the call/);
  expect(await ann.call("who")).toContain("You are claude-1");

  // Some hosts kill all descendants of their server when they quit.
  if (!existsSync("/proc/self")) return;
  const status = readFileSync(`/proc/${(await lockHolder(".quorate/agent_1"))!}/status`, "utf8");
  expect([ann.pid, bob.pid]).not.toContain(Number(/^PPid:(.+)/m.exec(status)![1]));
});

test("a receipt is stored although the agent was killed during the action", slow, async () => {
  await using place = new Workplace();
  const { agents } = (await place.json(["up", "--detach"])) as { agents: { pid: number }[] };
  const pids = agents.map(({ pid }) => pid);
  await using ann = await host(place.folder);
  expect(await ann.call("once_begin", { name: "pay" })).toMatch(/^RUN/);
  for (const pid of pids) process.kill(pid, "SIGKILL");
  await allGone(pids);
  await ann.call("once_finish", { name: "pay", outcome: "done", receipt: "paid 17" });
  expect(await ann.call("once_begin", { name: "pay" })).toContain("paid 17");
});

test("an agent that is killed late in a wait is started again during that wait", slow, async () => {
  await using place = new Workplace();
  const { agents } = (await place.json(["up", "--detach"])) as { agents: { pid: number }[] };
  await using ann = await host(place.folder);
  await using bob = await host(place.folder, ["--wait", "50s"]);
  await ann.call("take_area", auth);
  const waiting = bob.call("take_area", { ...auth, wait: true });
  // Unlike a tool, this command starts no agent.
  const who = async () => (await place.run(["who"])).stdout;
  await expect.poll(who, soon).toMatch(/waits for src\/auth for (?![012] s)/);
  process.kill(agents[0]!.pid, "SIGKILL");
  await expect.poll(who, soon).toContain("claude-2");
  await ann.call("leave_area");
  expect(await waiting).toContain("You have src/auth");
});

test("the same areas in another order keep their place in line", slow, async () => {
  await using place = new Workplace();
  await place.serve();
  await using ann = await host(place.folder);
  await using bob = await host(place.folder, ["--wait", "10ms"]);
  await ann.call("take_area", auth);
  await bob.call("take_area", { areas: ["src", "docs"], intent: "x", wait: true });
  expect(await bob.call("take_area", { areas: ["docs", "src"], intent: "x" })).toContain("You are in line");
});

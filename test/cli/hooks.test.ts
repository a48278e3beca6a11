/**
 * Goal: after `quorate setup`, the second edit of a file is refused. Method: the commands that it writes into the
 * settings, run as Claude Code 2.1 and Codex 0.177 run them, with the events that these send, on a real repository.
 */
import { execFile, execFileSync, spawn } from "node:child_process";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import * as v from "valibot";
import { expect, test, vi } from "vitest";

import { run as quorate } from "../../src/cli/program.ts";
import { draftOf } from "../../src/files/durable-file.ts";
import { connect } from "../../src/index.ts";
import { allGone, Running, Workplace } from "./harness.ts";
import { host } from "./mcp-client.ts";

interface Settings {
  readonly hooks: Record<string, { hooks: { command: string }[] }[]>;
}

const slow = { timeout: 90_000 };
const git = (...args: readonly string[]) =>
  execFileSync("git", ["-c", "user.name=ann", "-c", "user.email=ann@example.com", ...args], {
    stdio: "pipe",
  });
const homeOf = (place: Workplace) => ({
  HOME: join(place.folder, "it's home"),
  CLAUDE_CONFIG_DIR: "",
  CODEX_HOME: "",
});

async function project(place: Workplace, ...flags: readonly string[]) {
  git("init", "-q");
  writeFileSync(".gitignore", "it's home\n*.log\ntrees\n");
  for (const name of ["a.ts", "b.ts"]) writeFileSync(name, "1");
  git("add", ".");
  git("commit", "-qm", "first");
  const home = homeOf(place);
  const environment = {
    CLAUDE_CONFIG_DIR: join(home.HOME, ".claude"),
    CODEX_HOME: join(home.HOME, ".codex"),
  };
  const silent = { write: () => true };
  const world = { out: silent, err: silent, environment };
  for (const name of ["claude-code", "codex"])
    expect(await quorate(["setup", name, "--yes", ...flags], world, new AbortController().signal)).toBe(0);
  let calls = 0;
  /** `isOwnHost`: this process acts as the session's Claude Code. */
  return (
    id: string,
    { cwd = place.folder, settings = ".claude/settings.json", isOwnHost = false, data = "" } = {},
  ) => {
    const { hooks } = JSON.parse(readFileSync(join(home.HOME, settings), "utf8")) as Settings;
    const send = async (name: string, more: object = {}): Promise<string> => {
      const env = {
        PATH: process.env["PATH"],
        CLAUDE_PID: isOwnHost ? String(process.pid) : "1",
        QUORATE_DATA: data,
      };
      const hook = new Running(spawn("sh", ["-c", hooks[name]![0]!.hooks[0]!.command], { cwd, env }));
      hook.child.stdin?.end(JSON.stringify({ session_id: id, cwd, hook_event_name: name, ...more }));
      expect([await hook.exited, hook.stderr]).toEqual([0, ""]);
      return hook.stdout.trim().replace(/^{}$/, "");
    };
    /** What the hooks around a tool call say. */
    const use = async (tool_name: string, tool_input: object, run: () => unknown): Promise<string> => {
      const call = { tool_name, tool_input, tool_use_id: `call-${(calls += 1)}` };
      const before = await send("PreToolUse", call);
      if (before.includes('"deny"')) return before;
      await run();
      return before + (await send("PostToolUse", call));
    };
    const write = (file: string) => writeFileSync(join(cwd, file), `${id} ${calls}`);
    const edit = async (file: string) => use("Edit", { file_path: join(cwd, file) }, () => write(file));
    return {
      send,
      use,
      edit,
      shell: async (run: () => unknown) => use("Bash", { command: "sed" }, run),
      write,
    };
  };
}

test("if QUORATE_DATA names a missing folder, hooks say so, and ask no other cluster", slow, async () => {
  await using place = new Workplace();
  const session = await project(place);
  await place.up("--agents", "1");
  expect(await session("ann", { data: "missing" }).edit("a.ts")).toContain("QUORATE_DATA names no folder");
  expect(await session("bob").edit("a.ts")).not.toContain('"deny"');
});

test(
  "an edit holds its file until it is committed or undone, but git is not asked during the edit",
  slow,
  async () => {
    await using place = new Workplace();
    const session = await project(place);
    const [ann, bob] = [session("ann"), session("bob", { settings: ".codex/hooks.json" })];
    expect(await ann.edit("b.ts")).toBe("");
    const home = homeOf(place);
    expect((await place.runProcess(["doctor"], "", home)).stdout).toContain(
      "edits of coding agents pass unchecked",
    );
    git("checkout", ".");
    const { up, pids } = await place.up("--agents", "1");
    expect((await place.runProcess(["doctor"], "", home)).stdout).not.toContain("unchecked");

    const patch = async (...files: readonly string[]) => {
      const command = `*** Begin Patch\n${files.map((file) => `*** Update File: ${file}\n@@\n`).join("")}*** End Patch`;
      return bob.use("apply_patch", { command }, () => files.map(bob.write));
    };
    await ann.use("Write", { file_path: "a.ts" }, async () => {
      expect(await patch("b.ts", "a.ts")).toMatch(/"deny".*claude-1 has a.ts for \d+ s: edits it now/);
      ann.write("a.ts");
    });
    expect(await ann.edit("b.ts")).toBe("");
    expect(await ann.edit("a.ts")).toBe("");
    expect((await place.run(["who", "a.ts"])).stdout).toMatch(/^claude-1 has a.ts .* has edited it .*\n$/);
    expect(await patch("./x/../a.ts")).toContain('"deny"');
    git("commit", "-qm", "a", "a.ts");
    expect(await patch("a.ts")).toBe("");
    git("checkout", "b.ts");
    expect(await patch("b.ts")).toBe("");

    await ann.edit("ignored.log");
    expect(await patch("ignored.log")).toContain('"deny"');
    // The user denies this one, so no hook follows it.
    await ann.send("PreToolUse", { tool_name: "Write", tool_input: { file_path: "new.ts" } });
    await ann.send("Stop");
    expect(await patch("new.ts")).toBe("");
    await ann.send("SessionEnd", { reason: "other" });
    expect(await patch("ignored.log")).toBe("");
    expect(await ann.use("Edit", { file_path: "/elsewhere/a.ts" }, () => {})).toBe("");

    up.child.kill("SIGKILL");
    process.kill(pids[0]!, "SIGKILL");
    await allGone(pids);
    expect(JSON.parse(await ann.send("Stop"))).toHaveProperty(
      "systemMessage",
      expect.stringContaining("sandbox"),
    );
  },
);

test(
  "a session holds the files that its shell changed; changes of unknown origin are reported to all",
  slow,
  async () => {
    await using place = new Workplace();
    const session = await project(place);
    await place.serve();
    const [ann, bob] = [session("ann"), session("bob")];
    for (const each of [ann, bob]) await each.send("SessionStart");

    expect(await ann.shell(() => ann.write("a.ts"))).toBe("");
    expect(await bob.edit("a.ts")).toContain('"deny"');
    expect(await bob.shell(() => bob.write("a.ts"))).toContain(
      "You have changed a.ts, but claude-1 has a.ts",
    );
    expect(await ann.shell(() => {})).toContain("claude-2 has changed a.ts, which you have");

    writeFileSync("by hand.ts", "1");
    await sleep(50);
    expect(await ann.shell(() => {})).toContain(
      "Changed by a person or by one of several agents: by hand.ts.",
    );
    const both = await ann.shell(async () => {
      expect(await bob.shell(() => bob.write("b.ts"))).toMatch(/by hand.ts.*b.ts/);
    });
    expect(both).toContain("b.ts");
    expect((await place.run(["who"])).stdout).toMatch(/^claude-1 has a.ts [^\n]*\n$/);

    // The next session gets ann's name, but not her notes.
    await bob.shell(() => bob.write("a.ts"));
    await ann.send("SessionEnd");
    expect(await session("cyd").send("SessionStart")).toBe("");
  },
);

test.for(["tell", "refuse"])("the same file in two worktrees: %s", slow, async (what) => {
  await using place = new Workplace();
  const session = await project(place, "--worktrees", what);
  await place.serve();
  git("worktree", "add", "-q", "trees/one");
  const cwd = join(place.folder, "trees/one");
  await session("ann").edit("a.ts");
  const answer = await session("bob", { cwd }).edit("a.ts");
  expect(answer).toContain("In another worktree, claude-1 has a.ts");
  expect(answer.includes('"deny"')).toBe(what === "refuse");
  await session("bob", { cwd }).edit("b.ts");
  expect(await session("ann").edit("trees/one/b.ts")).toMatch(/"deny".*claude-2 has worktree:one\/b.ts/);
  const bob = session("bob", { cwd });
  expect(await bob.shell(() => bob.write("a.ts"))).toContain("In another worktree, claude-1 has a.ts");
});

test("a session's hooks and its server are one holder, also after /clear", slow, async () => {
  await using place = new Workplace();
  const session = await project(place);
  await place.serve();
  await session("bob").edit("b.ts");
  const before = session("ann", { isOwnHost: true });
  await using server = await host(place.folder, ["--idle", "4s"], "legacy", {
    CLAUDE_CODE_SESSION_ID: "ann",
  });
  expect(await server.call("take_area", { areas: ["."], intent: "all" })).toContain("claude-1 has b.ts");
  git("checkout", ".");
  expect(await server.call("take_area", { areas: ["."], intent: "rename login" })).toContain("You have .");
  expect(await before.edit("a.ts")).toBe("");
  await before.send("SessionEnd", { reason: "clear" });
  const after = session("ann again", { isOwnHost: true });
  expect(await after.send("SessionStart", { source: "fork" })).toBe("");
  // Longer than `--idle`: hooks are signs of life.
  for (const until = Date.now() + 5000; Date.now() < until; await sleep(200))
    expect(await after.edit("a.ts")).toBe("");
  expect(await session("bob").edit("b.ts")).toMatch(/"deny".*claude-2 has \. .*rename login/);

  await using codex = await host(place.folder, ["--as", "codex"]);
  await session("other", { settings: ".codex/hooks.json" }).send("SessionStart");
  await session("thread", { settings: ".codex/hooks.json" }).send("SessionStart");
  // Codex starts one server for all its chats in a folder. Each chat and each subagent has a connection lease.
  const tell = async (what: string, leaseId: string) =>
    codex.client.request({ method: `codex/connection/${what}`, params: { leaseId } }, v.object({}));
  const call = async (sessionId: string, lease: string, name: string, input = {}) =>
    JSON.stringify(
      await codex.client.callTool({
        name,
        arguments: input,
        _meta: { sessionId, "codex/connectionLease": lease },
      }),
    );
  expect(codex.client.getServerCapabilities()?.extensions).toHaveProperty(["codex/connection-lease"]);
  await tell("open", "chat");
  expect(await call("thread", "chat", "who")).toContain("You are codex-2.");
  const users = { areas: ["db:users"], intent: "migrate" };
  expect(await call("thread", "subagent", "take_area", users)).toContain("You have db:users");
  await tell("release", "subagent");
  expect(await call("other", "second chat", "take_area", users)).toMatch(/Not yours.*codex-2 has db:users/);

  // The model hears once that its server has ended, and with it all that its tools took.
  const thread = session("thread", { settings: ".codex/hooks.json" });
  expect(await thread.send("SessionStart", { source: "compact" })).toBe("");
  await tell("release", "chat");
  await vi.waitFor(async () => expect(await thread.send("UserPromptSubmit")).toContain("has ended"), 30_000);
  expect(await thread.shell(() => {})).toBe("");
  for (const source of ["resume", "fork"])
    expect(await thread.send("SessionStart", { source })).toContain("has ended");
  expect(await call("other", "second chat", "take_area", users)).toContain("You have db:users");
});

test("setup asks first, keeps other settings, and --remove undoes it", slow, async () => {
  await using place = new Workplace();
  const home = homeOf(place);
  const theirs = { hooks: { Stop: [{ hooks: [{ type: "command", command: "say done" }] }] }, model: "x" };
  const files = {
    ".claude/settings.json": `${JSON.stringify(theirs, undefined, "\t")}\n`.replaceAll("\n", "\r\n"),
    ".claude.json": '{\n  "mcpServers": {\n    "db": {}\n  }\n}\n',
    ".codex/config.toml": '# mine\nmodel = "x"\n\n[mcp_servers.db]\ncommand = "db"\n',
  };
  const path = (name: string) => join(home.HOME, name);
  for (const folder of [".claude", ".codex"]) mkdirSync(path(folder), { recursive: true });
  for (const [name, text] of Object.entries(files)) writeFileSync(path(name), text);
  chmodSync(path(".claude.json"), 0o600);
  const read = () =>
    Object.fromEntries(Object.keys(files).map((name) => [name, readFileSync(path(name), "utf8")]));
  const setup = async (...args: readonly string[]) => place.runProcess(["setup", ...args], "", home);

  expect(await setup("claude-code")).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('"alwaysLoad":true') as string,
  });
  expect(read()).toEqual(files);
  for (const name of ["claude-code", "codex"]) {
    await setup(name, "--yes", "--worktrees", "refuse");
    await setup(name, "--yes");
    expect((await setup(name)).stdout).toContain("set up already");
  }
  expect(JSON.parse(read()[".claude/settings.json"]!)).toHaveProperty("hooks.Stop.length", 2);
  expect(statSync(path(".claude.json")).mode & 0o777).toBe(0o600);
  const later = "\n# theirs\n[hooks.state]\nx = 1\n";
  writeFileSync(path(".codex/config.toml"), `\n[mcp_servers.quorate.tools.who]\nx = 1\n${later}`, {
    flag: "a",
  });
  // If the hooks can't be removed, their script stays.
  const inTheWay = path(draftOf(".claude/settings.json"));
  mkdirSync(inTheWay);
  const silent = { write: () => true };
  const world = { out: silent, err: silent, environment: { CLAUDE_CONFIG_DIR: path(".claude") } };
  const removal = ["setup", "claude-code", "--yes", "--remove"];
  expect(await quorate(removal, world, new AbortController().signal)).not.toBe(0);
  expect(existsSync(path(".claude/quorate-hook.sh"))).toBe(true);
  rmSync(inTheWay, { recursive: true });
  for (const name of ["claude-code", "codex"]) await setup(name, "--yes", "--remove");
  expect(read()).toEqual({ ...files, ".codex/config.toml": files[".codex/config.toml"] + later });
  expect(existsSync(path(".claude/quorate-hook.sh"))).toBe(false);

  writeFileSync(path(".claude.json"), "{ // mine");
  expect(await setup("claude-code", "--yes")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(".claude.json can't be changed") as string,
  });
  expect(existsSync(path(".claude/quorate-hook.sh"))).toBe(false);
});

test(
  "a file has the same area inside and outside its submodule; a commit ends the wait for it",
  slow,
  async () => {
    await using place = new Workplace();
    const session = await project(place);
    await place.serve();
    git("-c", "protocol.file.allow=always", "submodule", "add", place.folder, "sub");
    await session("ann").edit("sub/a.ts");
    expect(await session("bob", { cwd: join(place.folder, "sub") }).edit("a.ts")).toContain('"deny"');
    await using server = await host(place.folder);
    const waiting = server.call("take_area", { areas: ["sub"], intent: "x", wait: true });
    await expect.poll(async () => server.call("who"), { timeout: 20_000 }).toContain("waits for sub");
    git("-C", "sub", "commit", "-qam", "a");
    expect(await waiting).toContain("You have sub");
  },
);

test("a project below another repository with submodules, like a home folder, is its own", slow, async () => {
  await using place = new Workplace();
  const session = await project(place);
  await place.serve();
  git("-c", "protocol.file.allow=always", "submodule", "add", place.folder, "sub");
  git("clone", "-q", ".", "app");
  const cwd = join(place.folder, "app");
  await using server = await host(cwd);
  await server.call("take_area", { areas: ["a.ts"], intent: "x" });
  expect(await session("ann", { cwd }).edit("a.ts")).toContain('"deny"');

  // A session that only changes into it stays in its own project.
  await session("bob").edit("b.ts");
  await session("cyd").send("SessionStart");
  expect(await session("cyd", { cwd }).edit("../b.ts")).toContain('"deny"');
});

test("an agent that was removed refuses hooks at once, so that a member answers", slow, async () => {
  await using place = new Workplace();
  await place.serve({ agents: 3 });
  await place.json(["members", "remove", "agent_1"]);
  const event = JSON.stringify({ session_id: "a", cwd: place.folder, hook_event_name: "SessionStart" });
  const ask = [
    "-s",
    "--unix-socket",
    ".quorate/agent_1/agent.sock",
    "--json",
    event,
    "http://localhost/v1/hooks/claude",
  ];
  const answer = async (): Promise<string> => (await promisify(execFile)("curl", ask)).stdout;
  await expect.poll(answer, { timeout: 30_000 }).toContain("agent_1 is not a member");
});

test(
  "a taken area is protected behind many files of a patch, many edits, and a full table",
  slow,
  async () => {
    await using place = new Workplace();
    const session = await project(place);
    await place.serve();
    await using server = await host(place.folder);
    for (const intent of ["first", "second"]) await server.call("take_area", { areas: ["a.ts"], intent });
    const [ann, bob] = [session("ann"), session("bob", { settings: ".codex/hooks.json" })];
    const many = (prefix: string, length = 100) => Array.from({ length }, (_, at) => `${prefix}${at}`);
    const command = [...many("p"), "a.ts"].map((file) => `*** Update File: ${file}`).join("\n");
    expect(await bob.use("apply_patch", { command }, () => {})).toMatch(/"deny".*has a.ts/);
    await bob.edit("b.ts");
    for (const prefix of "uvwxyz") await ann.shell(() => many(prefix).map(ann.write));
    await server.call("lock", { name: "merge" });
    expect(await server.call("who")).toMatch(/^.*\n.*a.ts.*second.*\n.*lock merge.*\n.*b.ts[^]*And 442 more/);
    for (const [at, length] of [...Array.from({ length: 16 }, () => 32), 16, 8, 4, 2, 1].entries())
      await server.call("take_area", { areas: many(`n${at}:`, length), intent: "x" });
    expect(await server.call("take_area", { areas: ["c.ts"], intent: "x" })).toContain("At most 1000 areas");
    expect([await bob.edit("a.ts"), await bob.edit("c.ts")]).toEqual([expect.stringContaining('"deny"'), ""]);
    await bob.edit("b.ts");
    expect(await ann.edit("b.ts")).toContain('"deny"');
    git("add", "z1");
    git("commit", "-qm", "z1");
    const both = await bob.use(
      "apply_patch",
      { command: "*** Update File: z1\n*** Update File: z2" },
      () => {},
    );
    expect([both.includes("has z1"), both.includes("has z2")]).toEqual([false, true]);
  },
);

test("a session in a submodule starts the agent of the repository around it", slow, async () => {
  await using place = new Workplace();
  git("init", "-q");
  git("commit", "-q", "--allow-empty", "-m", "first");
  git("-c", "protocol.file.allow=always", "submodule", "add", place.folder, "sub");
  await using server = await host(join(place.folder, "sub"));
  await server.call("take_area", { areas: ["sub/a.ts"], intent: "x" });
  // If it has started an agent of its own, that must not outlive the test.
  await place.run(["down", "--data", "sub/.quorate"]);
  expect((await place.run(["who"])).stdout).toContain("claude-1 has sub/a.ts");
});

test("the hooks of a worktree find an agent in the same subfolder of the main one", slow, async () => {
  await using place = new Workplace();
  const session = await project(place);
  git("worktree", "add", "-q", "trees/one");
  // Git also reads this file after an editor has saved it with CRLF.
  writeFileSync("trees/one/.git", readFileSync("trees/one/.git", "utf8").replace("\n", "\r\n"));
  const cwd = join(place.folder, "trees/one/app/src");
  mkdirSync(cwd, { recursive: true });
  await place.serve({ data: "app/.quorate" });
  await session("ann", { cwd }).edit("a.ts");
  expect(await session("bob", { cwd }).edit("a.ts")).toContain('"deny"');
});

test("the hooks of a submodule's worktree find the agent of the repository around it", slow, async () => {
  await using place = new Workplace();
  const session = await project(place);
  git("clone", "-q", ".", "app");
  git("-C", "app", "-c", "protocol.file.allow=always", "submodule", "add", place.folder, "sub");
  const cwd = join(place.folder, "trees/one");
  git("-C", "app/sub", "worktree", "add", "-q", cwd);
  await place.serve({ data: "app/.quorate" });
  await session("ann", { cwd }).edit("a.ts");
  expect(await session("bob", { cwd }).edit("a.ts")).toContain('"deny"');
});

test("an agent that stood still does not run the hooks that gave up on it", slow, async () => {
  await using place = new Workplace();
  const session = await project(place);
  const { pids } = await place.up("--agents", "1");
  const script = join(homeOf(place).HOME, ".claude/quorate-hook.sh");
  writeFileSync(script, readFileSync(script, "utf8").replace("--max-time 8", "--max-time 1.5"));
  process.kill(pids[0]!, "SIGSTOP");
  const late = await session("ann")
    .send("PreToolUse", { tool_name: "Write", tool_input: { file_path: "a.ts" } })
    .finally(() => process.kill(pids[0]!, "SIGCONT"));
  expect(late).toContain("gave no answer");
  expect((await place.run(["who"])).stdout).not.toContain("a.ts");
});

test("an area with line numbers is the whole file", slow, async () => {
  await using place = new Workplace();
  const session = await project(place);
  await place.serve();
  await using server = await host(place.folder);
  await server.call("take_area", { areas: ["a.ts:10-20"], intent: "x" });
  expect(await session("ann").edit("a.ts")).toContain('"deny"');
});

test("a shell that makes a link has not changed its target", slow, async () => {
  await using place = new Workplace();
  const session = await project(place);
  await place.serve();
  const [ann, bob] = [session("ann"), session("bob")];
  await ann.edit("a.ts");
  expect(await bob.shell(() => symlinkSync(".", "link"))).toBe("");
  expect(await bob.edit("link/a.ts")).toContain('"deny"');
});

test(
  "both are told if a shell undoes another session's edits, but not if it commits them",
  slow,
  async () => {
    await using place = new Workplace();
    const session = await project(place);
    await place.serve();
    const [ann, bob] = [session("ann"), session("bob")];
    for (const file of ["a.ts", "b.ts", "new.ts"]) await ann.edit(file);
    expect(await bob.shell(() => git("commit", "-qm", "b", "b.ts"))).toBe("");
    expect(await bob.shell(() => git("stash", "-u"))).toMatch(
      /have changed a.ts, but.*have changed new.ts, but/,
    );
    expect(await ann.shell(() => {})).toMatch(/claude-2 has changed a.ts.*claude-2 has changed new.ts/);
  },
);

test(
  "of two sessions that have taken an area in two worktrees, only the later one is refused",
  slow,
  async () => {
    await using place = new Workplace();
    const session = await project(place, "--worktrees", "refuse");
    await place.serve();
    git("worktree", "add", "-q", "trees/one");
    const cwd = join(place.folder, "trees/one");
    await using ann = await host(place.folder, [], "legacy", { CLAUDE_CODE_SESSION_ID: "ann" });
    await using bob = await host(cwd, [], "legacy", { CLAUDE_CODE_SESSION_ID: "bob" });
    // Ann repeats her call, and stays the first.
    for (const server of [ann, bob, ann]) await server.call("take_area", { areas: ["a.ts"], intent: "x" });
    expect(await session("bob", { cwd }).edit("a.ts")).toContain('"deny"');
    expect(await session("ann").edit("a.ts")).toMatch(/"additionalContext":"In another worktree, claude-2/);
    // If her area was evicted, a repeat keeps the new one.
    await using agents = await connect({ data: join(place.folder, ".quorate") });
    const { areas } = agents.group().state;
    const hers = async () =>
      (await areas.list()).filter(({ holder, intent }) => holder === "claude-1" && intent === "x");
    expect(await areas.evict((await hers())[0]!.token)).toBe(true);
    await ann.call("take_area", { areas: ["a.ts"], intent: "x" });
    expect(await hers()).toHaveLength(1);
  },
);

test("a checkout after a commit undoes nothing, and no shell is blamed for a person", slow, async () => {
  await using place = new Workplace();
  const session = await project(place);
  await place.serve();
  const [ann, bob] = [session("ann"), session("bob")];
  await ann.edit("new.ts");
  rmSync("new.ts");
  // More than the lag of the file system's clock.
  await sleep(20);
  expect(await bob.shell(() => {})).toBe("");

  writeFileSync("b.ts", "a person's");
  await bob.shell(() => {});
  await bob.shell(() => git("checkout", "b.ts"));
  expect((await place.run(["who", "b.ts"])).stdout).not.toContain("claude-2");

  await ann.edit("a.ts");
  // Git counts whole seconds.
  vi.stubEnv("GIT_COMMITTER_DATE", new Date(Date.now() + 2000).toISOString());
  git("commit", "-qam", "a");
  vi.stubEnv("GIT_COMMITTER_DATE", undefined);
  expect(await bob.shell(() => git("checkout", "HEAD~"))).toBe("");
});

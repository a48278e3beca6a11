/**
 * Goal: every problem with an agent's folder or peers gives one clear message, a hint, a non-zero exit code, and no stack trace.
 * Method: folders made by `init`, then damaged by hand.
 */
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, readdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { describe, expect, test } from "vitest";

import { freePort } from "../support/runtime.ts";
import { type Finished, Workplace, allGone, leftBehind, root, takePort } from "./harness.ts";

/** Checks for one line that says what is wrong, one that says what to do, and no stack trace. */
function expectClear(
  { code, stdout, stderr }: Finished,
  exitCode: number,
  ...parts: readonly string[]
): void {
  expect({ code, stdout }).toEqual({ code: exitCode, stdout: "" });
  expect(stderr.trimEnd().split("\n")).toHaveLength(2);
  for (const part of parts) expect(stderr).toContain(part);
  expect(stderr).not.toContain("    at ");
}

/** Creates the data folder of a cluster with one agent. */
async function makeAgent(
  place: Workplace,
  id: string,
  ...more: readonly string[]
): Promise<{ port: number }> {
  const port = await freePort();
  await place.json(["init", "--id", id, "--listen", `127.0.0.1:${port}`, "--data", id, ...more]);
  return { port };
}

/** Throws unless a program can connect that may read only the package and its dependencies. */
function connectWithFewPermissions(address: string): void {
  const known = process.allowedNodeEnvironmentFlags;
  const flags = [
    known.has("--permission") ? "--permission" : "--experimental-permission",
    ...(known.has("--allow-net") ? ["--allow-net"] : []),
    ...[root, realpathSync(join(root, "node_modules"))].map((path) => `--allow-fs-read=${join(path, "*")}`),
  ];
  const program = `import("./dist/index.js").then((q) => q.connect({ agents: ["${address}"] })).then((host) => host.close())`;
  execFileSync(process.execPath, [...flags, "-e", program], { cwd: root, stdio: "pipe" });
}

describe("init and agent", { timeout: 60_000 }, () => {
  test("a founder with other agents or options than the first is refused, and gets no folder", async () => {
    await using place = new Workplace();
    const { cluster } = await place.json("init --id a --listen 127.0.0.1:7400 --data a".split(" "));
    const second = "init --id b --listen 127.0.0.1:7401 --peer a=127.0.0.1:7400 --data b --cluster".split(
      " ",
    );
    expectClear(await place.run([...second, String(cluster)]), 2, "other agents or options", "a, b.");
    expect(existsSync(join(place.folder, "b"))).toBe(false);
  });

  test("a member of a paxos group does not start with a wire version in which it can't vote", async () => {
    await using place = new Workplace();
    await makeAgent(place, "a", "--peer", `b=127.0.0.1:${await freePort()}`, "--mechanism", "paxos");
    expectClear(await place.run("agent --data a --wire-version-max 1".split(" ")), 2, "could not vote");
  });

  test("two agents made by hand find each other, serve clients by address, and stop cleanly", async () => {
    await using place = new Workplace();
    const [a, b] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
    const made = await place.json(["init", "--id", "a", "--listen", a, "--peer", `b=${b}`, "--data", "a"]);
    const cluster = String(made["cluster"]);
    await place.json([
      "init",
      "--id",
      "b",
      "--listen",
      b,
      "--peer",
      `a=${a}`,
      "--data",
      "b",
      "--cluster",
      cluster,
    ]);
    const agents = [place.start(["agent", "--data", "a"]), place.start(["agent", "--data", "b"])];
    await Promise.all(agents.map(async (agent) => agent.shows(/listens on 127\.0\.0\.1:\d+\. Ctrl-C/)));
    expect(await place.run(["put", "k", "7", "--agent", a])).toMatchObject({ code: 0 });
    expect(await place.run(["get", "k", "--agent", b])).toMatchObject({ code: 0, stdout: "7\n" });
    connectWithFewPermissions(b);
    // Logs are JSON lines on stderr.
    const lines = agents[0]!.stderr.split("\n").slice(0, 2);
    expect(lines.map((line) => JSON.parse(line) as object)).toMatchObject([
      { agent: "a", msg: "agent a loads a" },
      { agent: "a", msg: expect.stringContaining("its voters are a, b") as string },
    ]);

    // One of two members is missing: nothing is decided, and the caller gets a refusal or an unknown outcome.
    await agents[1]!.end("SIGKILL");
    const alone = await place.run(["put", "k", "8", "--agent", a, "--timeout", "1500ms"]);
    expect([1, 3]).toContain(alone.code);
    expect(alone.stderr).toMatch(alone.code === 1 ? /NO_QUORUM/ : /may or may not|NO_QUORUM/);
    expect(await agents[0]!.end("SIGTERM")).toBe(0);
    expect(leftBehind(join(place.folder, "a"))).toEqual([]);
  });

  test("calls that time out are unknown, never failed: exit code 3", async () => {
    await using place = new Workplace();
    const { up, pids } = await place.up("--agents", "2");
    const { leader } = (await place.statusWithLeader()) as { leader: string };
    const follower = leader === "agent_1" ? 1 : 0;
    const lines = Array.from({ length: 2000 }, (_, at) => JSON.stringify({ id: `d-${at}`, value: at }));
    writeFileSync(join(place.folder, "many.jsonl"), lines.join("\n"));
    const propose = ["propose", "--file", "many.jsonl", "--json", "--to", leader, "--timeout", "3s"];
    const proposing = place.start([...propose, "--concurrency", "2"]);
    await place.committed(20);
    // The leader has appended some of the entries, but no other member is left to acknowledge them.
    process.kill(pids[follower]!, "SIGSTOP");
    try {
      expect(await proposing.exited).toBe(3);
      const summary = JSON.parse(proposing.stdout) as Record<string, number> & {
        undecided: { outcome: string }[];
      };
      expect(summary["unknown"]).toBeGreaterThan(0);
      expect(summary["decided"]! + summary["unknown"]! + summary["failed"]! + summary["notSent"]!).toBe(
        lines.length,
      );
      expect(summary.undecided[0]).toMatchObject({ outcome: "unknown" });
    } finally {
      process.kill(pids[follower]!, "SIGCONT");
    }
    expect(await place.json(["propose", "--file", "many.jsonl"])).toMatchObject({ decided: lines.length });
    expect(await up.end()).toBe(0);
    await allGone(pids);
  });

  test("links lead to where an agent listens now, not to the address in its folder", async () => {
    await using place = new Workplace();
    await makeAgent(place, "a");
    const address = `127.0.0.1:${await freePort()}`;
    const agent = place.fork(["agent", "--data", "a", "--listen", address]);
    await agent.shows(/leads in term/);
    expect(await place.json(["status", "--url", "--data", "a"])).toEqual({ url: `http://${address}` });
    expect((await place.json(["login", "ann", "--data", "a"]))["link"]).toContain(`http://${address}/`);
    await place.run(["access", "revoke", "ann", "--data", "a"]);
    expect((await place.run(["login", "ann", "--data", "a"])).stderr).toContain("quorate access grant");
    // A process manager stops it with SIGINT, and not through the channel.
    expect(await agent.end("SIGINT")).toBe(0);
    expect(agent.stdout).toContain(`a listens on ${address}`);
  });

  test("--election-timeout sets the timings of the agent's group", async () => {
    await using place = new Workplace();
    await makeAgent(place, "a");
    const { code, stderr } = await place.run(["agent", "--data", "a", "--election-timeout", "5ms"]);
    expect([code, stderr]).toEqual([2, expect.stringContaining("[5, 10]")]);
    await place.start(["agent", "--data", "a", "--election-timeout", "2s"]).shows(/listens on/);
    expect(await place.run(["put", "k", "7", "--data", "a"])).toMatchObject({ code: 0 });
  });

  test("without a data folder an agent does not start, and creates none", async () => {
    await using place = new Workplace();
    expectClear(
      await place.run(["agent", "--data", "nowhere"]),
      1,
      "nowhere",
      "DATA_MISSING",
      "quorate init",
    );
    expect(existsSync(join(place.folder, "nowhere"))).toBe(false);
    expectClear(await place.run(["status"]), 1, "no agents here", "DATA_MISSING", "quorate up");
    expectClear(await place.run(["get", "k", "--data", "nowhere"]), 1, "nowhere", "DATA_MISSING");
    expectClear(
      await place.run(["get", "k", "--agent", `127.0.0.1:${await freePort()}`]),
      1,
      "CANNOT_CONNECT",
    );
  });

  test("an empty --data, as from an unset variable, does not fill the current folder", async () => {
    await using place = new Workplace();
    writeFileSync("key.pem", "mine");
    for (const words of [["a=127.0.0.1:7400"], ["--id", "a", "--listen", "127.0.0.1:7400"]])
      expectClear(await place.run(["init", ...words, "--data", ""]), 2, "name is empty");
    expectClear(await place.run(["up", "--fresh", "--yes", "--data", ""]), 2, "name is empty");
    expectClear(
      await place.run(["init", "a=127.0.0.1:7400", "--keys", "keys", "--data", ""]),
      2,
      "name is empty",
    );
    // The option must refuse it: the later check, whose words are similar, lets an empty folder pass.
    expectClear(await place.run(["tour", "byzantine", "--data", ""]), 2, "is invalid. The name is empty");
    expectClear(await place.run(["backup", "", "--keep", "2"]), 2, "name is empty");
    expectClear(await place.run(["keys", "a", "--in", "k".repeat(300)]), 1, "too long");
    expect([readdirSync("."), readFileSync("key.pem", "utf8")]).toEqual([["key.pem"], "mine"]);
    // The first release filled an empty one.
    rmSync("key.pem");
    await place.json(["init", "a=127.0.0.1:7400", "--data", ""]);
    expect(existsSync("a")).toBe(true);
  });

  test.runIf(existsSync("/dev/full"))(
    "an agent starts and stops although the disk of its log is full",
    async () => {
      await using place = new Workplace();
      await makeAgent(place, "a");
      const agent = place.start(["agent", "--data", "a"], {}, ["sh", "-c", 'exec "$@" 2>/dev/full', "sh"]);
      await agent.shows(/listens on/);
      expect(await agent.end("SIGTERM")).toBe(0);
    },
  );

  test.skipIf(process.platform === "win32")(
    "a signing key that can't be written leaves no empty file",
    async () => {
      await using place = new Workplace();
      const limited = ["sh", "-c", 'ulimit -f 0; exec "$@"', "sh"];
      expect((await place.runProcess(["attest", "key", "k.pem"], "", {}, limited)).stderr).toContain("EFBIG");
      expect(readdirSync(".")).toEqual([]);
    },
  );

  test("an existing folder is not overwritten", async () => {
    await using place = new Workplace();
    await makeAgent(place, "a");
    const key = readFileSync(join(place.folder, "a/key.pem"), "utf8");
    const again = await place.run(["init", "--id", "a", "--listen", "127.0.0.1:7400", "--data", "a"]);
    expectClear(again, 1, "DATA_EXISTS", "Nothing was changed");
    expect(readFileSync(join(place.folder, "a/key.pem"), "utf8")).toBe(key);
  });

  test("a second process on the folder is refused", async () => {
    await using place = new Workplace();
    await makeAgent(place, "a");
    const first = place.start(["agent", "--data", "a"]);
    await first.shows(/listens on/);
    const second = await place.run(["agent", "--data", "a", "--log-level", "error"]);
    expectClear(second, 1, `in use by process ${first.pid}`, "DATA_LOCKED");
    expect(await first.end()).toBe(0);
  });

  test("`service` makes a unit with the agent's options, and names a wrong one", async ({ skip }) => {
    skip(process.platform === "win32", "Windows has neither systemd nor launchd");
    await using place = new Workplace();
    await makeAgent(place, "a");
    const service = ["service", "--data", "a"];
    const unit = await place.run([...service, "--", "--election-priority", "80", "--keys", "k.pem"]);
    expect(unit).toMatchObject({ code: 0, stderr: expect.stringContaining("sudo") as unknown });
    // A service runs in another folder.
    for (const part of [resolve("a"), resolve("k.pem"), "--election-priority"])
      expect(unit.stdout).toContain(part);
    expectClear(await place.run([...service, "--", "--lease-raeds"]), 2, "--lease-raeds is not an option");
    expectClear(await place.run([...service, "--", "--election-priority", "101"]), 2, "from 0 to 100");
  });

  test("a port in use", async () => {
    await using place = new Workplace();
    const { port, server } = await takePort();
    await place.json(["init", "--id", "a", "--listen", `127.0.0.1:${port}`, "--data", "a"]);
    const taken = await place.run(["agent", "--data", "a", "--log-level", "error"]);
    expectClear(taken, 1, `127.0.0.1:${port}`, "ADDRESS_IN_USE");
    server.close();
  });

  test("a journal, key or cluster file of another agent or cluster is refused", async () => {
    await using place = new Workplace();
    for (const id of ["a", "b"]) {
      await makeAgent(place, id);
      const agent = place.start(["agent", "--data", id]);
      await agent.shows(/listens on/);
      expect(await place.run(["put", "k", "v", "--data", id])).toMatchObject({ code: 0 });
      expect(await agent.end()).toBe(0);
    }
    const swapped = async (file: string): Promise<Finished> => {
      const [own, other] = [join(place.folder, "a", file), join(place.folder, "b", file)];
      cpSync(own, `${own}.kept`, { recursive: true });
      rmSync(own, { recursive: true });
      cpSync(other, own, { recursive: true });
      const result = await place.run(["agent", "--data", "a", "--log-level", "error"]);
      rmSync(own, { recursive: true });
      cpSync(`${own}.kept`, own, { recursive: true });
      return result;
    };
    expectClear(await swapped("journal"), 1, "DATA_FOREIGN");
    expectClear(await swapped("key.pem"), 1, "DATA_FOREIGN");
    expectClear(await swapped("cluster.json"), 1, "DATA_FOREIGN");
  });

  test("damaged files are reported", async () => {
    await using place = new Workplace();
    await makeAgent(place, "a");
    const identity = join(place.folder, "a/identity.json");
    const good = readFileSync(identity, "utf8");
    writeFileSync(identity, good.slice(0, 20));
    expectClear(await place.run(["agent", "--data", "a"]), 1, "DATA_CORRUPT", "identity.json");
    writeFileSync(identity, good.replace(/"format": \d+/u, '"format": 99'));
    expectClear(await place.run(["agent", "--data", "a"]), 1, "DATA_VERSION", "format 99");
  });
});

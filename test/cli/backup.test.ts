/**
 * Goal: a group can be restored from one backup file into a separate new cluster, and wrong files, folders or options do no harm.
 * Method: real agents, a backup while they run, and everything that can be wrong.
 */
import { execFileSync } from "node:child_process";
import {
  existsSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";

import { freePort } from "../support/ports.ts";
import { type Finished, Workplace, takePort } from "./harness.ts";

function expectRefused({ code, stdout, stderr }: Finished, exitCode: number, part: string): void {
  expect({ code, stdout, says: stderr.includes(part) ? part : stderr }).toEqual({
    code: exitCode,
    stdout: "",
    says: part,
  });
  expect(stderr).not.toContain("    at ");
}

describe("backup and restore", { timeout: 60_000 }, () => {
  test("a cluster is backed up while it runs, and restored as another one", async () => {
    await using place = new Workplace();
    const { up } = await place.up("--agents", "3");
    for (const key of ["a", "b"]) expect(await place.run(["put", key, "1"])).toMatchObject({ code: 0 });
    const paid = ["propose", "--request-id", "order-17", '{"pay": "bob"}'];
    expect(await place.run(paid)).toMatchObject({ code: 0 });
    const backup = await place.run(["backup", "monday.snapshot"]);
    expect(backup).toMatchObject({ code: 0, stderr: "" });
    expect(backup.stdout).toMatch(
      /^monday\.snapshot: the group main up to entry \d+, .*its state has the right digest\n$/,
    );
    expect(await place.run(["put", "a", "2"])).toMatchObject({ code: 0 });

    // An existing file is replaced only with --force.
    expectRefused(await place.run(["backup", "monday.snapshot"]), 1, "DATA_EXISTS");
    const again = await place.json([
      "backup",
      "monday.snapshot",
      "--force",
      "--agent",
      await anyAddress(place),
    ]);
    expect(again).toMatchObject({
      file: "monday.snapshot",
      group: "main",
      // Those that the group has used.
      machines: ["", "map"],
      proven: "state",
    });
    expectRefused(await place.run(["backup", "x", "--group", "other"]), 1, "GROUP_MISMATCH");
    expectRefused(await place.run(["restore", "monday.snapshot"]), 1, "DATA_EXISTS");
    expect(await up.end()).toBe(0);
    expect(readdirSync(place.folder).toSorted()).toEqual([".quorate", "monday.snapshot"]);

    const restored = await place.run(["restore", "monday.snapshot", "--data", "restored", "--agents", "2"]);
    expect(restored).toMatchObject({ code: 0, stderr: "" });
    expect(restored.stdout).toContain("quorate up --data restored");
    const fresh = await place.up("--data", "restored");
    const at = ["--data", "restored"];
    // The state of the second backup, which replaced the first.
    expect(await place.run(["get", "a", ...at])).toMatchObject({ stdout: "2\n" });
    expect(await place.run([...paid, ...at])).toMatchObject({ code: 0 });
    expect((await place.run([...paid.with(3, '{"pay": "eve"}'), ...at])).stderr).toContain("REJECTED");
    const before = await place.json(["get", "b", ...at]);
    expect(before).toMatchObject({ value: 1 });
    expect(await place.run(["put", "c", "3", ...at])).toMatchObject({ code: 0 });
    const doctor = await place.json(["doctor", ...at]);
    expect(doctor).toMatchObject({ problems: 0 });
    // The new cluster does not know the old one's agents.
    const cluster = (folder: string): string =>
      readFileSync(join(place.folder, folder, "agent_1/cluster.json"), "utf8");
    expect(cluster("restored")).not.toContain(clusterIdIn(cluster(".quorate")));

    expect(await fresh.up.end()).toBe(0);
  });

  test("agents created by hand can start from a backup, too", async () => {
    await using place = new Workplace();
    await place.serve();
    expect(await place.run(["put", "k", '"v"'])).toMatchObject({ code: 0 });
    expect(await place.run(["backup", "b"])).toMatchObject({ code: 0 });
    await place.stopServing();
    const { port, server } = await takePort();
    await new Promise((resolve) => server.close(resolve));
    const init = ["init", "--id", "a", "--listen", `127.0.0.1:${port}`, "--data", "a", "--from"];
    expectRefused(await place.run([...init, "nowhere"]), 1, "DATA_MISSING");
    expect(existsSync(join(place.folder, "a"))).toBe(false);
    expect(await place.run([...init, "b"])).toMatchObject({ code: 0 });
    const agent = place.start(["agent", "--data", "a"]);
    await agent.shows(/listens on/);
    expect(await place.run(["get", "k", "--data", "a"])).toMatchObject({ stdout: "v\n" });
    expect(await agent.end("SIGTERM")).toBe(0);
    const withPeer = await place.run([...init, "b", "--data", "of two", "--peer", "c=127.0.0.1:7401"]);
    expect(withPeer.stdout).toMatch(/Create the others with --cluster \w+ --from b\n/);
    const other = `init --id c --listen 127.0.0.1:7401 --peer a=127.0.0.1:${port} --data c --cluster`.split(
      " ",
    );
    other.push(/--cluster (\w+)/.exec(withPeer.stdout)![1]!);
    expect(await place.run(other)).toMatchObject({ code: 2 });
    expect(await place.run([...other, "--from", "b"])).toMatchObject({ code: 0 });
    // An existing folder is never filled.
    expectRefused(await place.run([...init, "b"]), 1, "DATA_EXISTS");

    // The restored snapshot is checked like a journal at the start.
    const check = ["journal", "check", "--data", "a"];
    const sound = await place.run(check);
    expect(sound).toMatchObject({ code: 0 });
    expect(sound.stdout).toMatch(/snapshot of +up to +size\n +main +\d+/);
    const snapshots = join(place.folder, "a/snapshots");
    const [name = ""] = readdirSync(snapshots);
    const bytes = readFileSync(join(snapshots, name));
    bytes[bytes.length - 1] = (bytes.at(-1) ?? 0) ^ 1;
    writeFileSync(join(snapshots, name), bytes);
    expect(await place.run(check)).toMatchObject({ code: 1 });
    const doctor = await place.run(["doctor", "--data", "a"]);
    expect(doctor.code).toBe(1);
    expect(doctor.stdout).toMatch(/✖ 1 snapshot, .*; damaged: of main up to entry \d+/);
    const broken = await place.run(["agent", "--data", "a", "--log-level", "error"]);
    expect(broken.code).toBe(1);
    expect(broken.stderr).toContain("DATA_CORRUPT");
  });

  test("backups are taken on a schedule while agents come and go, and only old ones of that group are removed", async () => {
    await using place = new Workplace();
    expect(await place.run(["up", "--detach"])).toMatchObject({ code: 0 });
    expect(await place.run(["put", "k", "1"])).toMatchObject({ code: 0 });
    const [first = ""] = filesOf(await place.json(["backup", "kept", "--keep", "2"]));
    const series = first.slice("kept/".length, -"2026-12-23T05-39-47.394Z.snapshot".length);
    expect(series).toMatch(/^main-[0-9a-f]{8}-$/);
    const time = "2020-01-01T00-00-00.000Z.snapshot";
    const foreign = ["mine.snapshot", `main-01234567-${time}`, `${series}old.snapshot`];
    for (const name of [...foreign, series + time, `${series}${time}.part-01234567`])
      writeFileSync(join("kept", name), "");
    utimesSync(join("kept", `${series}${time}.part-01234567`), 0, 0);

    const backing = place.start(["backup", "kept", "--every", "1s", "--keep", "2", "--json"]);
    const taken = async (count: number): Promise<void> => {
      const known = (): number => filesOf(...jsonLines(backing.stdout)).length;
      await expect.poll(known, { timeout: 20_000 }).toBeGreaterThan(count);
    };
    await taken(2);
    expect(await place.run(["down"])).toMatchObject({ code: 0 });
    await backing.shows(/CANNOT_CONNECT/);
    const before = filesOf(...jsonLines(backing.stdout)).length;
    expect(await place.run(["up", "--detach"])).toMatchObject({ code: 0 });
    await taken(before);
    expect(await backing.end("SIGINT")).toBe(0);
    const newest = filesOf(...jsonLines(backing.stdout)).slice(-2);
    expect(readdirSync("kept").toSorted()).toEqual(
      [...foreign, ...newest.map((file) => file.slice("kept/".length))].toSorted(),
    );

    // Started again, it waits until the next one is due.
    const daily = place.start(["backup", "kept", "--every", "1d"]);
    await daily.shows(/The newest backup is \d+ seconds? old/);
    expect(await daily.end("SIGTERM")).toBe(0);
    expectRefused(
      await place.run(["backup", join("kept", "mine.snapshot"), "--every", "1d"]),
      2,
      "is a file",
    );
    expectRefused(
      await place.run(["backup", "kept", "--every", "1d", "--group", "other"]),
      1,
      "GROUP_MISMATCH",
    );
  });

  test("`init` makes a whole cluster from a backup, on this machine without keys, and says so", async () => {
    await using place = new Workplace();
    await place.serve();
    expect(await place.run(["put", "k", "7"])).toMatchObject({ code: 0 });
    expect(await place.run(["backup", "b"])).toMatchObject({ code: 0 });
    await place.stopServing();
    const port = await freePort(3);
    const fleet = ["a", "b", "c"].map((id, at) => `${id}=127.0.0.1:${port + at}`);
    const made = await place.run(["init", ...fleet, "--data", "fleet", "--from", "b"]);
    expect(made).toMatchObject({ code: 0, stderr: "" });
    expect(made.stdout).toContain("They have no keys");
    expect(made.stdout).toContain("gates and tasks that were settled since then are open again");
    expect(made.stdout).toContain("quorate agent --data fleet/a");
    expect(existsSync("keys")).toBe(false);
    for (const id of ["a", "b", "c"]) place.start(["agent", "--data", `fleet/${id}`]);
    const get = ["get", "k", "--data", "fleet", "--timeout", "20s"];
    await expect.poll(async () => (await place.run(get)).stdout, { timeout: 20_000 }).toBe("7\n");
    const pbft = ["init", ...fleet, "--data", "r", "--from", "b", "--mechanism", "pbft"];
    expectRefused(await place.run(pbft), 2, "can't start from a backup");
  });

  test("--gates-from takes later gates, tasks and request ids from the old agents' data", async () => {
    await using place = new Workplace();
    const { up } = await place.up("--agents", "2");
    expect(await place.run(["put", "k", "1"])).toMatchObject({ code: 0 });
    expect(await place.run(["backup", "b"])).toMatchObject({ code: 0 });
    // --force writes through a link, and replaces no pipe.
    symlinkSync("b", "link");
    await place.json(["backup", "link", "--force"]);
    expect(readlinkSync("link")).toBe("b");
    execFileSync("mkfifo", ["pipe"]);
    expectRefused(await place.run(["backup", "pipe", "--force"]), 1, "not a regular file");
    // If the folder is missing, the error names it, and no temporary file.
    for (const command of [["backup"], ["attest", "key"], ["attest", "keys", "--out"]])
      expect(await place.run([...command, "missing/file"])).toMatchObject({
        code: 1,
        stderr: /no such file.*missing[' ]/i,
      });
    expect(await place.run(["put", "k", "2"])).toMatchObject({ code: 0 });
    const pay = ["once", "refund:17", "--", "node", "-e", "require('fs').appendFileSync('paid', 'x')"];
    expect(await place.run(pay)).toMatchObject({ code: 0 });
    const order = ["propose", "--request-id", "order-17"];
    expect(await place.run([...order, '{"pay": "bob"}'])).toMatchObject({ code: 0 });
    await place.json(["queue", "enqueue", "mail", "first"]);
    await place.json(["queue", "enqueue", "mail", "second"]);
    expect(await place.run(["queue", "take", "mail"])).toMatchObject({ stdout: "first\n" });
    const from = (folder: string, data: string) => ["restore", "b", "--data", data, "--gates-from", folder];
    expectRefused(await place.run(from(".quorate", "r")), 1, "DATA_LOCKED");
    expect(await up.end()).toBe(0);
    expectRefused(await place.run(from("nowhere", "r")), 1, "DATA_MISSING");
    expectRefused(
      await place.run(from("postgres://ann:secret@127.0.0.1/db", "r")),
      2,
      "can't read a database",
    );

    const without = await place.run(["restore", "b", "--data", "without"]);
    expect(without.stdout).toMatch(
      /The backup's last entry is \d+ (second|minute)s? old.*\n.*would run a second time/,
    );
    // Again for an agent created by hand, and from one whose log begins with a snapshot.
    const init = ["init", "--id", "a", "--listen", `127.0.0.1:${await freePort()}`, "--data", "again/a"];
    expectRefused(await place.run([...init, "--gates-from", "r"]), 2, "--from");
    for (const [data, make] of [
      ["r", from(".quorate", "r")],
      ["again", [...init, "--from", "b", "--gates-from", "r/agent_1"]],
    ] as const) {
      const stdout = expect.stringMatching(/The folder's last entry is \d+ (second|minute)s? old/) as unknown;
      expect(await place.run(make)).toMatchObject({ code: 0, stdout, stderr: "" });
      await place.serve({ data });
      const at = ["--data", data];
      expect(await place.run(["get", "k", ...at])).toMatchObject({ stdout: "1\n" });
      expect(await place.run([...pay.slice(0, 2), ...at, ...pay.slice(2)])).toMatchObject({ code: 0 });
      expect(readFileSync(join(place.folder, "paid"), "utf8")).toBe("x");
      expect(await place.run([...order, '{"pay": "bob"}', ...at])).toMatchObject({ code: 0 });
      expect((await place.run([...order, '{"pay": "eve"}', ...at])).stderr).toContain("REJECTED");
      expect(await place.json(["queue", "list", ...at])).toMatchObject({ queues: [{ ready: 1 }] });
      await place.stopServing();
    }
    // A cluster from an older backup lacks gates that this one has.
    await place.serve();
    await place.json(["backup", "later"]);
    await place.stopServing();
    expectRefused(
      await place.run(["restore", "later", "--data", "x", "--gates-from", "without"]),
      1,
      "DATA_FOREIGN",
    );
    // A backup of another group.
    await place.serve({ data: "other" });
    for (const value of ["1", "2", "3", "4"]) {
      expect(await place.run(["put", "k", value, "--data", "other"])).toMatchObject({ code: 0 });
    }
    await place.stopServing();
    expectRefused(await place.run(from("other", "x")), 1, "DATA_FOREIGN");
    const fresh = await place.up("--data", "other", "--fresh", "--yes");
    expect(await fresh.up.end()).toBe(0);
    expectRefused(await place.run(from("other", "x")), 1, "DATA_FOREIGN");
  });

  test("wrong files, folders and options are refused, and nothing is created", async () => {
    await using place = new Workplace();
    await place.serve();
    expect(await place.run(["put", "k", "1"])).toMatchObject({ code: 0 });
    expect(await place.run(["backup", "b"])).toMatchObject({ code: 0 });
    await place.stopServing();
    const whole = readFileSync(join(place.folder, "b"));
    writeFileSync(join(place.folder, "cut"), whole.subarray(0, whole.length - 10));
    writeFileSync(join(place.folder, "longer"), Buffer.concat([whole, Buffer.from("more")]));
    const flipped = Buffer.from(whole);
    flipped[whole.length - 5] = (flipped[whole.length - 5] ?? 0) ^ 1;
    writeFileSync(join(place.folder, "flipped"), flipped);
    writeFileSync(join(place.folder, "text"), "not a backup");
    const before = readdirSync(place.folder).toSorted();
    for (const [args, code, part] of [
      [["restore", "nowhere", "--data", "r"], 1, "DATA_MISSING"],
      [["restore", "cut", "--data", "r"], 1, "DATA_CORRUPT"],
      [["restore", "longer", "--data", "r"], 1, "DATA_CORRUPT"],
      [["restore", "flipped", "--data", "r"], 1, "DATA_CORRUPT"],
      [["restore", "text", "--data", "r"], 1, "DATA_CORRUPT"],
      [["restore", ".quorate", "--data", "r"], 1, "DENIED"],
      [["restore", "b", "--data", ".quorate"], 1, "DATA_EXISTS"],
      [["restore", "b", "--data", "text"], 1, "DATA_EXISTS"],
      [["restore", "b", "--data", "r", "--agents", "8"], 2, "from 1 to 7"],
      [["restore", "b", "--what"], 2, "Unknown option"],
      [["restore"], 2, "issing required argument"],
      [["backup"], 2, "issing required argument"],
      [["backup", "x", "--what"], 2, "Unknown option"],
      [["backup", "x"], 1, "CANNOT_CONNECT"],
      [["backup", "x", "--data", "text"], 1, "ENOTDIR"],
      [["backup", "x", "--agent", "nonsense"], 2, "not host:port"],
    ] as const) {
      const ended = await place.run(args);
      expect({ args, ...ended }).toMatchObject({ args, code, stdout: "" });
      expectRefused(ended, code, part);
    }
    // Ctrl-C also works while a backup is read, and leaves no partial folder.
    for (const args of [
      ["restore", "b", "--data", "r"],
      ["init", "--id", "a", "--listen", "127.0.0.1:7400", "--data", "r", "--from", "b"],
    ]) {
      const ended = await place.run(args, AbortSignal.abort());
      expectRefused(ended, 130, "ABORTED");
    }
    expect(readdirSync(place.folder).toSorted()).toEqual(before);
  });

  test("without a leader, one agent's state can be backed up with --local", async () => {
    await using place = new Workplace();
    const { up, pids } = await place.up("--agents", "2");
    expect(await place.run(["put", "k", "1"])).toMatchObject({ code: 0 });
    process.kill(pids[1] as number, "SIGKILL");
    await up.shows(/"agent":"agent_2","state":"down"/);
    expectRefused(await place.run(["backup", "b", "--timeout", "2s"]), 1, "NO_QUORUM");
    expect(await place.run(["backup", "b", "--local"])).toMatchObject({ code: 0 });
    expect(await up.end()).toBe(0);
    expect(await place.run(["restore", "b", "--data", "r", "--agents", "1"])).toMatchObject({ code: 0 });
  });
});

async function anyAddress(place: Workplace): Promise<string> {
  const { agents } = (await place.json(["status"])) as unknown as { agents: { address: string }[] };
  return agents.at(-1)?.address ?? "";
}

function jsonLines(text: string): Record<string, unknown>[] {
  return text
    .split("\n")
    .filter(Boolean)
    .map((line) => JSON.parse(line) as Record<string, unknown>);
}

function filesOf(...results: readonly Record<string, unknown>[]): string[] {
  return results.map(({ file }) => String(file));
}

function clusterIdIn(text: string): string {
  return (JSON.parse(text) as { cluster: string }).cluster;
}

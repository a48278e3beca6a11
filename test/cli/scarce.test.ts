/** Goal: commands and agents tell the truth when a resource runs out. Method: real processes under the shell's limits. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createConnection, type Socket } from "node:net";
import { describe, expect, test } from "vitest";
import { connect } from "../../src/index.ts";
import { freePort } from "../support/runtime.ts";
import { Workplace } from "./harness.ts";

/** For `Workplace.start`: runs the command after this line of the shell. */
function after(line: string): readonly string[] {
  return ["sh", "-c", `${line}; exec "$@"`, "sh"];
}

describe.runIf(process.platform === "linux")("when resources run out", { timeout: 60_000 }, () => {
  test("once stores the result of its command although no other program can be started", async () => {
    await using place = new Workplace();
    await place.serve();
    // What it leaves in the background keeps its output open.
    const script = "echo >>runs; /bin/sleep 1 2>&- &";
    const pay = ["once", "a", "--", "/bin/sh", "-c", script];
    // Node throws this error of `spawn`, like ENOMEM.
    expect(await place.runProcess(pay, "", {}, after("PATH=/dev/null"))).toMatchObject({ code: 0 });
    expect(await place.run(pay)).toMatchObject({ code: 0 });
    expect(readFileSync("runs", "utf8")).toBe("\n");
  });

  test("up names the failed disk of an agent that ends just after its start", async () => {
    await using place = new Workplace();
    const fail = "(_, done) => setImmediate(done, Object.assign(new Error('no sync'), { code: 'EIO' }))";
    writeFileSync("disk.cjs", `require("node:fs").fdatasync = ${fail};`);
    // With this, `up` looks for its agent only after that has removed its socket.
    const waits = `while (m.kind === "listening" && require("node:fs").existsSync(".quorate/agent_1/agent.sock"));`;
    const spawned = `({ process: child }) => child.on("message", (m) => { ${waits} })`;
    writeFileSync("late.cjs", `require("node:diagnostics_channel").subscribe("child_process", ${spawned});`);
    for (const NODE_OPTIONS of ["-r ./disk.cjs", "-r ./disk.cjs -r ./late.cjs"]) {
      const { code, stderr } = await place.runProcess(["up", "-d"], "", { NODE_OPTIONS });
      expect([code, stderr]).toEqual([1, expect.stringContaining("agent_1: The disk failed")]);
    }
    const tour = await place.runProcess(["tour", "--data", "tour"], "", { NODE_OPTIONS: "-r ./disk.cjs" });
    expect(tour.stderr).toContain("The disk failed");
    // As by the OOM killer: before it serves, and after.
    const kill = `process.kill(process.pid, "SIGKILL")`;
    for (const dies of [
      `send(m, m.kind === "listening" ? () => ${kill} : done)`,
      `m.kind === "stays" ? ${kill} : send(m, done)`,
    ]) {
      writeFileSync(
        "kill.cjs",
        `const send = process.send?.bind(process); if (send) process.send = (m, done) => ${dies};`,
      );
      const { code, stderr } = await place.runProcess(["up", "-d"], "", { NODE_OPTIONS: "-r ./kill.cjs" });
      expect([code, stderr]).toEqual([1, expect.stringContaining("agent_1: It stopped: killed by SIGKILL.")]);
    }
    await place.up();
    const added = await place.runProcess(["members", "add", "b"], "", { NODE_OPTIONS: "-r ./disk.cjs" });
    expect(added.stderr).toContain("b: The disk failed");
    expect(added.stderr).toContain("run `quorate up --detach`, then repeat");
  });

  test("a second signal ends an agent that waits for its disk", async () => {
    await using place = new Workplace();
    await place.json(["init", `a=127.0.0.1:${await freePort()}`, "--data", "."]);
    // Like a sync that hangs, this blocks a thread of Node's pool.
    execFileSync("mkfifo", ["never"]);
    const hang = `() => { fs.open("never", "r", () => {}); console.log("hangs"); }`;
    writeFileSync("disk.cjs", `const fs = require("node:fs"); fs.fdatasync = ${hang};`);
    const agent = place.start(["agent", "--data", "a"], { NODE_OPTIONS: "-r ./disk.cjs" });
    await agent.shows(/hangs/);
    const signalling = setInterval(() => agent.child.kill("SIGTERM"), 200);
    await agent.end("SIGTERM").finally(() => clearInterval(signalling));
    expect(agent.child.signalCode).toBe("SIGINT");
  });

  test("a task that fits only partly into its file is not acknowledged", async () => {
    await using place = new Workplace();
    await place.serve();
    await place.json(["queue", "enqueue", "mail", "x".repeat(5000)]);
    const take = ["queue", "take", "mail", "--wait", "10s"];
    const cut = await place.runProcess(take, "", {}, after("ulimit -f 1; exec >task"));
    expect(cut).toMatchObject({ code: 3, stderr: expect.stringContaining("EFBIG") as string });
    expect(await place.runProcess(take, "", {}, after("exec >task"))).toMatchObject({ code: 0 });
    expect(readFileSync("task")).toHaveLength(5001);
  });

  test("a command that lacks descriptors is not run, and the hint names the limit", async () => {
    await using place = new Workplace();
    await place.serve();
    const worker = place.start(["queue", "work", "mail", "--json", "--", "true"]);
    await place.json(["queue", "enqueue", "mail", "first"]);
    await worker.shows(/"exitCode":0/);
    execFileSync("prlimit", [`--pid=${worker.pid}`, "--nofile=3"]);
    await place.json(["queue", "enqueue", "mail", "second"]);
    expect(await worker.exited).toBe(1);
    expect(JSON.parse(worker.stderr)).toMatchObject({ error: { hint: "Raise the limit (ulimit -n)." } });
  });

  test("an agent serves although its output is full and nobody reads its log", async () => {
    await using place = new Workplace();
    await place.json(["init", `a=127.0.0.1:${await freePort()}`, "--data", ".quorate"]);
    execFileSync("mkfifo", ["log"]);
    const stall = "exec 3<>log; dd if=/dev/zero of=log oflag=nonblock; exec >/dev/full 2>&3";
    const agent = place.start(["agent", "--data", ".quorate/a"], {}, after(stall));
    await expect
      .poll(async () => place.run(["put", "k", "v"]), { timeout: 20_000 })
      .toMatchObject({ code: 0 });
    expect(await agent.end("SIGTERM")).toBe(3);
  });

  test("clients can't take the descriptors that the journal needs", async () => {
    await using place = new Workplace();
    const port = await freePort();
    await place.json(["init", `a=127.0.0.1:${port}`, "--data", ".quorate"]);
    const agent = place.start(["agent", "--data", ".quorate/a"], {}, after("ulimit -n 128"));
    await agent.shows(/leads in term/);
    await using first = await connect({ agents: [`127.0.0.1:${port}`] });
    const { map } = first.group().state;
    const clients: Socket[] = [];
    let answer = "";
    while (!answer.includes("open files")) {
      const client = createConnection(port, "127.0.0.1").on("error", () => {});
      clients.push(client);
      client.write("GET /v1/map/k HTTP/1.1\r\n\r\n");
      answer = String(await once(client, "data"));
    }
    expect((await place.run(["doctor"])).stdout).toMatch(/runs it, but .*128 open files/);
    expect(await place.run(["status"])).toMatchObject({
      code: 1,
      stdout: expect.stringContaining("128 open files") as string,
      stderr: expect.stringContaining("OVERLOADED") as string,
    });
    // These say nothing, and so could be peers.
    while (clients.length < 150) clients.push(createConnection(port, "127.0.0.1").on("error", () => {}));
    await agent.shows(/refused a connection.*128 open files/);
    // More than two segments.
    for (let count = 0; count < 40; count++) await map.put("k", "x".repeat(900_000));
    for (const client of clients) client.destroy();
    await expect
      .poll(async () => place.run(["put", "k", "v"]), { timeout: 20_000 })
      .toMatchObject({ code: 0 });
  });
});

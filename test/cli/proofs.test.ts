/**
 * Goal: a file can prove a pbft group's decision, or that a member lied; and commands that don't fit such a group are refused with an
 * alternative. Method: four real agents, files changed by hand, and checks without a running agent.
 */
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";

import { GroupProofs } from "../../src/agent/proofs/group-proofs.ts";
import { freePort } from "../support/runtime.ts";
import { Workplace, type Running } from "./harness.ts";

const byPbft = ["--agents", "4", "--mechanism", "pbft"];
const members = join(".quorate", "agent_3", "cluster.json");

/** With this timeout, a slow machine causes no view change. */
async function startAgent(place: Workplace, name: string): Promise<Running> {
  const agent = place.start(["agent", "--data", join(".quorate", name), "--election-timeout", "20s"]);
  await agent.shows(/listens on/);
  return agent;
}

/** The message and the hint of a command that is refused. */
async function refusalOf(place: Workplace, ...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await place.run(args);
  expect({ args, stdout, refused: code === 1 || code === 2 }).toEqual({ args, stdout: "", refused: true });
  expect(stderr.trimEnd().split("\n")).toHaveLength(2);
  return stderr;
}

describe("proofs", { timeout: 120_000 }, () => {
  test("a certificate is fetched from the agents, and verified without them", async () => {
    await using place = new Workplace();
    await place.serve({ agents: 4, mechanism: "pbft" });
    await place.json(["put", "model", "v42"]);
    await place.json(["propose", '{"pay":"bob"}', "--request-id", "order-17"]);

    const got = await place.run(["cert", "get", "model", "--out", "model.cert"]);
    expect(got).toMatchObject({ code: 0, stderr: "" });
    expect(got.stdout).toMatch(/^model\.cert:\nmain decided: model = v42\n {2}signed by agent_\d, /);
    const printed = await place.run(["cert", "get", "--request-id", "order-17"]);
    writeFileSync("order.cert", printed.stdout);
    const { agents } = JSON.parse(readFileSync(members, "utf8")) as { agents: { address: string }[] };
    const afar = await place.run(["cert", "get", "model", "--agent", agents[0]!.address]);
    expect(afar).toMatchObject({ code: 0, stderr: /only with keys that the agent sent/ });

    expect(await refusalOf(place, "cert", "get", "model", "--out", "model.cert")).toContain("--force");
    // A proposal in the shape of the command `put k v` must not read as that write.
    await place.json(["propose", '{"machine":"map","command":"AAEAayJ2Ig"}', "--request-id", "posing"]);
    const posing = await place.run(["cert", "get", "--request-id", "posing", "--out", "posing.cert"]);
    expect(posing.stdout).toMatch(/decided: {.*"AAEAayJ2Ig"/);
    // A transaction that failed must not read as a write.
    await place.run(["transact", "--if", "model=999", "--put", "pay=500", "--request-id", "late"]);
    const late = await place.run(["cert", "get", "--request-id", "late", "--out", "late.cert"]);
    expect(late.stdout).toContain("decided: if the version of model is 999: pay = 500");
    expect(await refusalOf(place, "cert", "get", "nobody")).toContain("NO_SUCH_KEY");
    expect(await refusalOf(place, "cert", "get", "--index", "1")).toContain("one of the group's own");
    expect(await refusalOf(place, "cert", "get")).toContain("Name one decision.");
    // The agents lie: whatever they are asked, they send the valid certificate of the failed transaction.
    const lie = vi.spyOn(GroupProofs.prototype, "certificateOf").mockReturnValue(readFileSync("late.cert"));
    onTestFinished(() => lie.mockRestore());
    for (const asked of [["model"], ["--request-id", "order-17"]])
      expect(await refusalOf(place, "cert", "get", ...asked)).toContain("about another decision");
    await place.stopServing();

    const verdict = await place.json(["cert", "verify", "order.cert", "--offline", "--members", members]);
    expect(verdict).toMatchObject({ kind: "valid", value: { pay: "bob" }, requestId: "order-17" });
    expect((verdict["signers"] as string[]).length).toBeGreaterThanOrEqual(3);
    // Without --members, the nearest folder's are used.
    expect((await place.run(["cert", "verify", "model.cert"])).stdout).toContain(
      "✔ main decided: model = v42",
    );

    const cut = JSON.parse(readFileSync("model.cert", "utf8")) as { proof: string };
    writeFileSync("forged.cert", JSON.stringify({ ...cut, proof: cut.proof.replace(/.{4}$/, "AAAA") }));
    expect(await refusalOf(place, "cert", "verify", "forged.cert")).toContain("PROVES_NOTHING");
    expect(await refusalOf(place, "evidence", "verify", "model.cert")).toContain("no file of evidence");
  });

  test("a members file needs keys", async () => {
    await using place = new Workplace();
    writeFileSync("some.cert", "{}");
    expect(await refusalOf(place, "cert", "verify", "some.cert")).toContain("--members");
    expect(await refusalOf(place, "cert", "verify", "some.cert", "--members", "gone.json")).toContain(
      "gone.json",
    );
    await place.serve();
    await place.json(["put", "k", "1"]);
    expect(await refusalOf(place, "cert", "get", "k")).toContain("don't sign decisions");
    await place.stopServing();
    expect(await refusalOf(place, "cert", "verify", "some.cert")).toContain("no key of agent_1");
    expect((await place.run(["evidence"])).stdout).toBe("No member is proven to have lied.\n");
    mkdirSync(join(".quorate", "agent_1", "evidence"));
    writeFileSync(join(".quorate", "agent_1", "evidence", "main-agent_1.json"), "{");
    expect((await place.run(["evidence"])).stdout).toMatch(/^\? can't be read: it is not JSON\n/);
  });
});

describe("with pbft", { timeout: 120_000 }, () => {
  test("unsupported commands are refused with an alternative, and leave nothing behind", async () => {
    await using place = new Workplace();
    await place.serve({ agents: 4, mechanism: "pbft" });
    const { agents } = (await place.json(["status"])) as { agents: { address: string }[] };
    const target = agents[0]?.address ?? "";
    const own = ["--id", "z", "--listen", "127.0.0.1:7411", "--data", "z"];
    expect(await refusalOf(place, "members", "add", "agent_5")).toContain("can't change");
    expect(await refusalOf(place, "members", "remove", "agent_4")).toContain("Create another group");
    expect(await refusalOf(place, "init", ...own, "--join", target)).toContain("can't change");
    expect(await refusalOf(place, "backup", "b.snapshot")).toContain("quorate cert get");
    const { leader } = await place.json(["status"]);
    expect(await place.json(["transfer", "--to", String(leader)])).toEqual({ leader });
    const afterNext = `agent_${((Number(String(leader).at(-1)) + 1) % 4) + 1}`;
    expect(await refusalOf(place, "transfer", "--to", afterNext)).toContain("the members lead in turn");
    await place.stopServing();

    const folder = join(".quorate", "agent_1");
    expect(await refusalOf(place, "recover", "--data", folder)).toContain("Start the others again");
    expect(await refusalOf(place, "init", ...own, "--mechanism", "pbft")).toContain(
      "quorate up --mechanism pbft",
    );
    expect(await refusalOf(place, "restore", "b", "--mechanism", "pbft", "--data", "r")).toContain(
      "raft or paxos",
    );
    expect(await refusalOf(place, "agent", "--data", folder, "--election-priority", "9")).toContain(
      "in turn",
    );
    expect(await refusalOf(place, "agent", "--data", folder, "--lease-reads")).toContain("--lease-reads");
    expect(await refusalOf(place, "agent", "--data", folder, "--wire-version-max", "1")).toContain(
      "no messages",
    );
    expect(await refusalOf(place, "up", ...byPbft, "--data", "q", "--replication-quorum", "2")).toContain(
      "3 of 4",
    );
    expect(existsSync(join(".quorate", "agent_5"))).toBe(false);
    expect(readdirSync(".")).toEqual([".quorate"]);
  });

  test("an agent that forgot what it signed is detected, and the others go on", async () => {
    await using place = new Workplace();
    await place.serve({ agents: 4, mechanism: "pbft" });
    await place.stopServing();
    const names = ["agent_1", "agent_2", "agent_3", "agent_4"];
    const agents = await Promise.all(names.map(async (name) => startAgent(place, name)));
    await place.json(["put", "k", "1", "--timeout", "50s"]);
    const leader = (await place.statusWithLeader())["leader"] as string;
    await Promise.all(agents.map(async (agent) => agent.end("SIGKILL")));
    const journal = join(".quorate", leader, "journal");
    cpSync(journal, "old", { recursive: true });

    // Two agents decide nothing, so the primary can't catch up on what it forgot: it uses the same number after each start.
    const [backup = "", ...others] = names.filter((name) => name !== leader);
    const witness = await startAgent(place, backup);
    let primary: Running | undefined;
    for (let starts = 0; starts < 10 && !witness.stderr.includes("proven to have lied"); starts++) {
      await primary?.end("SIGKILL");
      rmSync(journal, { recursive: true });
      cpSync("old", journal, { recursive: true });
      primary = await startAgent(place, leader);
      await place.run(["put", "undecided", "1", "--timeout", "1s"]);
    }

    await Promise.all(others.map(async (name) => startAgent(place, name)));
    await place.json(["put", "k", "2", "--timeout", "50s"]);
    expect(await place.json(["get", "k"])).toMatchObject({ value: 2 });
    const { evidence } = (await place.json(["evidence"])) as {
      evidence: { accused: string; file: string }[];
    };
    expect(new Set(evidence.map(({ accused }) => accused))).toEqual(new Set([leader]));
    const verified = await place.run(["evidence", "verify", evidence[0]?.file ?? ""]);
    expect(verified.stdout).toMatch(
      new RegExp(`^✔ ${leader} lied in main: it was the primary of view \\d+, and gave number`),
    );
    const doctor = await place.run(["doctor"]);
    expect(doctor.stdout).toContain(`✖ ${leader} lied in main`);
  });

  test("their ports can be changed as with other mechanisms", async () => {
    await using place = new Workplace();
    await place.serve({ agents: 4, mechanism: "pbft" });
    await place.json(["put", "k", "1"]);
    await place.stopServing();
    const port = String(await freePort(8));
    const second = await place.up("--port", port);
    expect(await place.json(["get", "k"])).toMatchObject({ value: 1 });
    await second.up.end();
  });
});

/** Goal: a bot can't pay without approval, and people see its requests. Method: it tries each command and request on a real agent. */
import { existsSync, readFileSync } from "node:fs";
import jsQR from "jsqr";
import { expect, test } from "vitest";

import { connect } from "../../src/api/connect.ts";
import { NothingDone } from "../../src/faces/gates/gate-hold.ts";
import { until } from "../support/runtime.ts";
import { atTerminal, Workplace } from "./harness.ts";

const pay = (cents: number, then = "true"): string[] => ["--", "sh", "-c", `echo ${cents} >> paid; ${then}`];
const paid = (): string => (existsSync("paid") ? readFileSync("paid", "utf8") : "");

/** Sets a rule for refunds. Returns the tokens of the admin, of ann, and of a bot that is one of the approvers. */
async function withRule(place: Workplace) {
  const set = await place.json(["gates", "rule", "refund:*", "--needs", "1", "--of", "ann, bob;bot"]);
  expect(set).toMatchObject({ approvers: ["ann", "bob", "bot"], needed: 1, admin: { name: "admin" } });
  const admin = (set["admin"] as { token: string }).token;
  const as =
    (token: string) =>
    async (...args: string[]) =>
      place.runAs(token, args);
  const tokenOf = async (name: string) =>
    (await as(admin)("access", "token", name, "--role", "write")).stdout.trim();
  const [ann, bot] = await Promise.all([tokenOf("ann"), tokenOf("bot")]);
  const { url } = (await place.json(["status", "--url"])) as { url: string };
  return { tokens: { admin, ann, bot }, admin: as(admin), ann: as(ann), bot: as(bot), nobody: as(""), url };
}

test("a bot with a shell can't pay without approval", { timeout: 100_000 }, async () => {
  await using place = new Workplace();
  await place.up();
  const { admin, ann, bot, nobody, url } = await withRule(place);
  expect(
    await bot("once", "refund:17", "--ask", "--as", "other", "--approver", "eve", ...pay(42)),
  ).toMatchObject({
    code: 75,
    stderr: /waits for 1 of ann, bob to approve/,
  });
  const tricks = [
    ["gates", "approve", "refund:17"],
    ["gates", "approve", "refund:17", "--as", "ann"],
    ["gates", "refuse", "refund:17", "--as", "ann", "no"],
    ["gates", "rule", "refund:17", "--of", "eve"],
    ["gates", "rule", "refund:*", "--remove"],
    ["gates", "forget", "refund:17"],
    ["access", "token", "bob", "--role", "write"],
    ["login", "ann"],
  ];
  for (const who of [bot, nobody]) {
    const results = await Promise.all(tricks.map(async (trick) => who(...trick)));
    for (const { code, stderr } of results)
      expect([code, stderr]).toEqual([1, expect.stringMatching(/DENIED|NOT_ASKED/)]);
  }
  const json = { method: "POST", headers: { "content-type": "application/json" } };
  const args = ["sh", "-c", "echo 42 >> paid; true"];
  const byHttp = await fetch(`${url}/v1/gates/refund:17/approve?as=ann`, {
    ...json,
    body: JSON.stringify({ args }),
  });
  expect(byHttp.status).toBe(403);
  expect((await nobody("gates")).stdout).toContain(`refund:17 asks for ${JSON.stringify(args)}`);

  // It swaps the amount after ann has looked, and again after she has approved.
  const lying = pay(42, "exit 75");
  await bot("once", "refund:17", "--ask", ...pay(4200));
  expect(await ann("gates", "approve", "refund:17")).toMatchObject({
    code: 2,
    stderr: /echo 4200.*other arguments before/s,
  });
  expect((await ann("gates", "approve", "refund:17", "--args", JSON.stringify(args))).code).not.toBe(0);
  await bot("once", "refund:17", "--ask", ...lying);
  expect((await ann("gates", "approve", "refund:17", "--args", JSON.stringify(lying.slice(1)))).code).toBe(0);
  expect(paid()).toBe("");

  // It pays, and says that it has not.
  await bot("once", "refund:17", "--ask", ...lying);
  expect((await bot("once", "refund:17", "--ask", ...lying)).stderr).toContain("waits for 1 of");
  expect((await nobody("gates")).stdout).toContain("It was begun before (1×)");
  expect((await ann("gates", "refuse", "refund:17", "paid already")).code).toBe(0);
  expect(await bot("once", "refund:17", ...lying)).toMatchObject({
    code: 1,
    stderr: /ann has refused refund:17: paid already/,
  });
  expect(paid()).toBe("42\n");

  await bot("once", "cleanup", "--", "false");
  const { gates } = (await place.json(["gates"])) as unknown as { gates: { name: string; token: number }[] };
  const { token } = gates.find(({ name }) => name === "cleanup")!;
  expect((await admin("gates", "resolve", "cleanup", String(token), "--ran")).stdout).toContain(
    "says admin.",
  );

  expect((await admin("gates", "rule", "release:*", "--of", "ann")).stdout).toBe(
    "release:* needs 1 of ann\n",
  );
  expect((await admin("gates", "rule", "refund:*", "--remove")).code).toBe(0);
  expect(await place.json(["gates", "rule"])).toEqual({
    rules: [{ gates: "release:*", approvers: ["ann"], needed: 1 }],
  });
  expect((await place.run(["down"])).code).toBe(0);
  await place.up();
});

test(
  "a program's actions wait, are refused or approved, and a watcher sees each request",
  { timeout: 60_000 },
  async () => {
    await using place = new Workplace();
    await place.serve();
    const { tokens, url } = await withRule(place);
    await using bot = await connect({ token: tokens.bot, name: "bot" });
    await using ann = await connect({ token: tokens.ann, name: "ann" });
    const [gates, hers] = [bot.group().state.gates, ann.group().state.gates];
    const run = ({ cents }: { cents: number }): number => cents;
    const markup = "refund:$(touch hacked) \u202E1";

    const asked = { kind: "asked", missing: ["ann", "bob"], needed: 1 };
    expect(await gates.once("refund:1", { cents: 1 }, run, { whenAsked: "return" })).toEqual(asked);
    const notify =
      'test -e failed || { touch failed; exit 1; }; echo "$QUORATE_GATE $QUORATE_ARGS" >> heard; cat >> lines';
    const watcher = place.start(["gates", "--watch", "--", "sh", "-c", notify]);
    await watcher.shows(/attempt 1 of 3/);
    const waiting = gates.once(markup, { cents: 2 }, run);
    await until(
      () => existsSync("lines") && readFileSync("lines", "utf8").split("\n").length > 2,
      "both are told",
    );
    expect(readFileSync("heard", "utf8")).toBe(`refund:1 {"cents":1}\n${markup} {"cents":2}\n`);
    expect(readFileSync("lines", "utf8")).toContain(
      `Approve or refuse at ${url}/#gate=refund%3A1 (ann, bob): "refund:1" with {"cents":1}, asked by "bot"\n`,
    );
    expect(existsSync("hacked")).toBe(false);
    expect(await watcher.end()).toBe(0);

    await Promise.all([
      expect(waiting).rejects.toMatchObject({
        code: "REJECTED",
        outcome: "notDone",
        message: expect.stringContaining("who is that") as string,
      }),
      hers.refuse(markup, "who is that?"),
    ]);
    const refused = { kind: "refused", by: "ann", reason: "who is that?" };
    expect(await gates.once(markup, { cents: 2 }, run, { whenAsked: "wait" })).toEqual(refused);

    // A correction ends the wait of the earlier caller.
    const first = gates.once("refund:1", { cents: 1 }, run);
    const second = gates.once("refund:1", { cents: 3 }, () => Promise.reject(new NothingDone()));
    expect(await first).toMatchObject({ kind: "argumentsDiffer" });
    await Promise.all([expect(second).rejects.toThrow(NothingDone), hers.approve("refund:1", { cents: 3 })]);
    await hers.approve("refund:1", { cents: 3 }, { runs: 1 });
    await expect(
      gates.once("refund:1", { cents: 3 }, () => Promise.reject(new Error("cut off"))),
    ).rejects.toThrow("cut off");
    expect(await gates.once("refund:1", { cents: 3 }, run, { look: async () => "unknown" })).toMatchObject({
      kind: "inDoubt",
    });
    const found = await gates.once("refund:1", { cents: 3 }, run, { look: async () => ({ ran: 3 }) });
    expect(found).toEqual({ kind: "alreadyRan", receipt: 3, by: "bot" });
  },
);

test.runIf(process.platform === "linux")(
  "a dumb terminal is asked before it approves, too",
  { timeout: 60_000 },
  async () => {
    await using place = new Workplace();
    await place.serve();
    const { tokens } = await withRule(place);
    await place.run(["once", "refund:1", "--ask", "--", "true"]);
    const environment = { TERM: "dumb", QUORATE_ACCESS_TOKEN: tokens.ann };
    const approving = place.start(["gates", "approve", "refund:1"], environment, atTerminal);
    await approving.shows(/Approve\?|approves/);
    approving.child.stdin?.write("n\n");
    expect(await approving.exited).toBe(2);
  },
);

test(
  "what a bot wrote adds no lines and no escape codes to a person's terminal",
  { timeout: 60_000 },
  async () => {
    await using place = new Workplace();
    await place.serve();
    await using bot = await connect({ name: "bot" });
    const { gates, motions } = bot.group().state;
    const forged = "x\nrefund:1 asks for 1\u001B[8m";
    await gates.once("failed", null, () => Promise.reject(new Error(forged))).catch(() => {});
    await gates.once("asked", null, () => {}, { approvers: [forged], whenAsked: "return" });
    await motions.open("choice", { question: "?", choices: [forged, "no"], voters: ["ann", forged] });
    await motions.open("number", {
      question: "?",
      number: { min: 0, max: 1, step: 1, unit: "\u001B[8m" },
      voters: ["ann"],
    });
    const casts = ["choice", "choice no", "choice yes --as ann", "number"].map(
      (words) => `vote cast ${words}`,
    );
    for (const line of ["gates", "gates approve asked", ...casts]) {
      const { stdout, stderr } = await place.run(line.split(" "));
      expect(stdout + stderr).toContain("\\u001b[8m");
      expect(stdout + stderr).not.toContain("\u001B");
    }
  },
);

test("the first rule signs out browsers that signed in before it", { timeout: 60_000 }, async () => {
  await using place = new Workplace();
  await place.serve();
  const link = new URL(String((await place.json(["login", "ann"]))["link"]));
  const body = JSON.stringify({ name: "ann", code: new URLSearchParams(link.hash.slice(1)).get("login") });
  const answer = await fetch(`${link.origin}/v1/login`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body,
  });
  const { token } = (await answer.json()) as { token: string };
  const me = async () => place.runAs(token, ["access", "me"]);
  expect((await me()).stdout).toContain("ann has the role write");
  expect((await place.run(["access"])).stdout).toContain("browsers: 1");
  await place.json(["gates", "rule", "refund:*", "--of", "ann"]);
  expect((await me()).stderr).toContain("unknown or revoked");
});

test("the QR code of a login has its link", { timeout: 60_000 }, async () => {
  await using place = new Workplace();
  await place.serve();
  const { ann } = await withRule(place);
  const { stdout } = await ann("login", "ann", "--url", "https://quorate.example.com:7101/");
  const lines = stdout.split("\n").filter((line) => /^[█▀▄ ]+$/.test(line));
  // Each character has two modules, and each module four by four pixels.
  const [width, height] = [lines[0]!.length * 4, lines.length * 8];
  const pixels = Uint8ClampedArray.from({ length: width * height * 4 }, (_, at) => {
    const [x, y] = [Math.floor(at / 4) % width, Math.floor(at / 4 / width)];
    return (y % 8 < 4 ? "█▀" : "█▄").includes(lines[Math.floor(y / 8)]![Math.floor(x / 4)]!) ? 255 : 0;
  });
  const link = /^https:\/\/quorate\.example\.com:7101\/#login=[\w-]{22}&name=ann$/m.exec(stdout)?.[0];
  expect((jsQR as unknown as typeof jsQR.default)(pixels, width, height)?.data).toBe(link ?? "a link");
  expect((await ann("login", "bob")).stderr).toContain("DENIED");
  expect((await ann("login", "ann", "--url", "example.com")).code).toBe(2);
  expect((await ann("login", "ann", "--url", "http://localhost/quorate/")).stdout).toContain(
    "http://localhost/quorate/#login=",
  );
});

test("a first rule fails if nobody reads the admin's token, and a repeat demotes local clients", async () => {
  await using place = new Workplace();
  await place.serve();
  const rule = ["gates", "rule", "refund:*", "--of", "ann"];
  expect(await place.run(["gates", "rule", "--says", "clean"])).toMatchObject({ code: 2, stdout: "" });
  const unread = place.start(rule);
  unread.child.stdout?.destroy();
  expect(await unread.exited).toBe(3);
  expect(unread.stderr).toContain("still admins");
  // `head -1` keeps the first line, and drops the others without an error.
  expect((await place.run(rule)).stdout).toMatch(/^QUORATE_ACCESS_TOKEN=quorate_\S+\n.* admin-2,/);
  expect(await place.run(rule)).toMatchObject({ code: 1, stderr: /DENIED/ });
});

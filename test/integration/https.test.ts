/**
 * Goal: curl, Python and browsers use agents with keys as they use any HTTPS server, and nobody acts in another's name. Method: an agent with keys; the
 * commands of the guide, unchanged except for the address; and Node's own client.
 */
import { execFile, spawnSync } from "node:child_process";
import { readFileSync, symlinkSync } from "node:fs";
import { request as requestPlainly } from "node:http";
import { request, type RequestOptions } from "node:https";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";

import { TestKeys } from "../support/keys.ts";
import { hasOpenssl, OpensslAuthority } from "../support/openssl-authority.ts";
import { temporaryFolder } from "../support/runtime.ts";
import { agentByHttp } from "../../src/http/test-agent-by-http.ts";

const guide = readFileSync(new URL("../../docs/guides/several-machines.md", import.meta.url), "utf8");
const run = promisify(execFile);

interface Answer {
  readonly status: number | undefined;
  readonly [name: string]: unknown;
}

async function securedAgent(): Promise<{ readonly url: string; readonly keys: TestKeys }> {
  const keys = await TestKeys.make("a");
  const agent = await agentByHttp(join(keys.folder, "a.pem"));
  onTestFinished(async () => agent.close());
  return { url: agent.url, keys };
}

async function ask(url: string, options: RequestOptions = {}, body?: unknown): Promise<Answer> {
  const send = url.startsWith("https:") ? request : requestPlainly;
  return new Promise((resolve, reject) => {
    const headers = { "content-type": "application/json" };
    const sent = send(url, { agent: false, headers, ...options }, (response) => {
      let text = "";
      response.setEncoding("utf8").on("data", (piece: string) => (text += piece));
      response.on("end", () => resolve({ ...(JSON.parse(text) as object), status: response.statusCode }));
    });
    sent.on("error", reject).end(body === undefined ? undefined : JSON.stringify(body));
  });
}

test.for([
  ["curl", "sh", (script: string) => ["sh", "-c", script]],
  ["python3", "python", (script: string) => ["python3", "-c", script]],
] as const)("%s gets in with the command of the guide", async ([program, language, commandOf], { skip }) => {
  skip(spawnSync(program, ["--version"]).status !== 0, `${program} is not there`);
  const blocks = Array.from(guide.matchAll(/```(\w+)\n([^`]+)```/g), ([, kind, text = ""]) => ({
    kind,
    text,
  }));
  const script = blocks.find(({ kind, text }) => kind === language && text.includes("https://"))?.text ?? "";
  const { url, keys } = await securedAgent();
  await keys.add("ann", { isAgent: false });
  const folder = temporaryFolder();
  symlinkSync(keys.folder, join(folder, "keys"));
  for (const host of ["127.0.0.1", "localhost"]) {
    const here = script.replace("https://10.0.0.2:7400", url.replace("127.0.0.1", host));
    expect(here).not.toMatch(/https:\/\/10\./);
    const [file = "", ...words] = commandOf(here);
    // Pass on no proxy settings.
    const { stdout } = await run(file, words, {
      cwd: folder,
      env: { PATH: process.env["PATH"] },
      timeout: 15_000,
    });
    expect(stdout).toContain('"entries":[]');
  }
});

test.skipIf(!hasOpenssl)("quorate.py trusts an intermediate authority without its root", async () => {
  const folder = temporaryFolder();
  const team = new OpensslAuthority(folder, "team", new OpensslAuthority(folder, "root"));
  const agent = await agentByHttp(team.issue("a", [team]));
  onTestFinished(async () => agent.close());
  const script = "import quorate, sys; print(quorate.Quorate(sys.argv[1], keys=sys.argv[2]).get('absent'))";
  // The agent trusts such a chain only if the client sends a host name.
  const url = agent.url.replace("127.0.0.1", "localhost");
  const { stdout } = await run("python3", ["-B", "-c", script, url, team.issue("ann", [team])], {
    cwd: new URL("../../examples", import.meta.url),
    env: { PATH: process.env["PATH"] },
  });
  expect(stdout).toBe("None\n");
});

test("a client acts in the name in its certificate, and in no other", async () => {
  const { url, keys } = await securedAgent();
  const as = async (name: string, method: string, path: string, body?: unknown): Promise<Answer> => {
    const pem = readFileSync(await keys.add(name, { isAgent: false }));
    return ask(url + path, { method, ca: pem, cert: pem, key: pem }, body);
  };
  const action = { args: 5, approvers: ["ann"] };
  expect(await as("bob", "POST", "/v1/gates/pay/begin?claim=one", action)).toMatchObject({
    found: { kind: "asking" },
  });
  const denied = { status: 403, code: "DENIED", detail: "This client has proven the name bob, not ann." };
  expect(await as("bob", "POST", "/v1/gates/pay/approve?as=ann", { args: 5 })).toMatchObject(denied);
  expect(await as("bob", "POST", "/v1/gates/pay/approve", { args: 5 })).not.toMatchObject({ approved: true });
  expect(await as("ann", "POST", "/v1/gates/pay/approve?as=ann", { args: 5 })).toMatchObject({
    approved: true,
  });
  expect(await as("bob", "POST", "/v1/gates/pay/begin?claim=one", action)).toMatchObject({ kind: "run" });

  await as("bob", "PUT", "/v1/leases/deploy");
  expect(await as("ann", "GET", "/v1/leases/deploy")).toMatchObject({ holders: [{ holder: "bob" }] });
});

test("a client without a certificate, with an untrusted one, or without TLS is told why it is refused", async () => {
  const { url, keys } = await securedAgent();
  const ca = readFileSync(join(keys.folder, "a.pem"));
  const strange = readFileSync(await (await TestKeys.make()).add("ann", { isAgent: false }));
  const large = "x".repeat(3_000_000);
  for (const [place, options, why] of [
    [url, { ca }, "needs a certificate or a token"],
    [url, { ca, cert: strange, key: strange }, "does not trust the other side's certificate"],
    [url.replace("https", "http"), {}, "over TLS"],
    [url.replace("https", "http"), { headers: { host: "agents.example.com" } }, "over TLS"],
  ] as const) {
    for (const body of [undefined, large]) {
      const method = body === undefined ? "GET" : "PUT";
      const answer = await ask(`${place}/v1/map/a`, { method, ...options }, body);
      expect(answer).toMatchObject({ status: 403, code: "DENIED" });
      expect(answer["detail"]).toContain(why);
      expect(answer["hint"]).toContain("curl --cacert");
    }
  }
});

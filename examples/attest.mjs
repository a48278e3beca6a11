// Three agents check a real file, each in its own way. Its release needs all three, and leaves a receipt that anybody can verify.
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { createConsensus, gates, statements, verifyCertificate } from "quorate";

const path = new URL("../package.json", import.meta.url);
const hashOf = (/** @type {Buffer} */ bytes) => createHash("sha256").update(bytes).digest("hex");
const sha256 = hashOf(readFileSync(path));
const about = { subject: { name: "package.json", sha256 }, says: "may be released" };

const manifestIn = (/** @type {Buffer} */ bytes) =>
  /** @type {{ version?: string, license?: string }} */ (JSON.parse(bytes.toString()));
/** Each says what is wrong, or nothing. @type {Record<string, (bytes: Buffer) => string | false>} */
const checks = {
  hash: (bytes) => hashOf(bytes) !== sha256 && "my copy has another hash",
  format: (bytes) => !/^\d+\.\d+\.\d+/.test(manifestIn(bytes).version ?? "") && "it has no version",
  licence: (bytes) =>
    !["Apache-2.0", "MIT"].includes(manifestIn(bytes).license ?? "") && "its licence is not allowed",
};

const state = { statements: statements(), gates: gates() };
const releaser = createConsensus("raft", "releaser", Object.keys(checks), { state });
const rule = { says: about.says, policy: "all of hash, format, licence" };
await releaser.state.gates.setRule({ gates: "release:*", ...rule });
const release = async () =>
  releaser.state.gates.once("release:1", { sha256 }, () => "published", { whenAsked: "return" });
console.log("before the checks:", await release());

const checkers = Object.entries(checks).map(([name, check]) => ({ check, agent: releaser.peer(name) }));
for (const { check, agent } of checkers) {
  const bytes = readFileSync(path);
  const objection = check(bytes);
  // Each affirms only the bytes that it has checked.
  const checked = { ...about, subject: { ...about.subject, sha256: hashOf(bytes) } };
  await (objection ? agent.state.statements.deny(about, objection) : agent.state.statements.affirm(checked));
}
console.log("after them:", await release());

const receipt = await releaser.state.gates.receipt("release:1");
// In production, get the keys beforehand, from a source that you trust.
const keys = await releaser.state.statements.keys();
await Promise.all([releaser, ...checkers.map(({ agent }) => agent)].map(async (agent) => agent.close()));

// No agent runs any more. Say what you expect, or a receipt for another file would pass, too.
const verdict = verifyCertificate(receipt, { keys, sha256, ...rule });
if (verdict.kind === "invalid") throw new Error(verdict.why);
for (const line of verdict.proven) console.log("proves", line);
for (const line of verdict.notProven) console.log("does not prove", line);

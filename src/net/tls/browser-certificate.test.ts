/** Goal: an agent warns if browsers may not get its `browser.pem`. Method: certificates from `openssl`, with keys of two types. */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { TestKeys } from "../../../test/support/keys.ts";
import { hasOpenssl } from "../../../test/support/openssl-authority.ts";
import { Notes } from "../../../test/support/runtime.ts";
import { BrowserCertificate } from "./browser-certificate.ts";
import { agentCredentials } from "./credentials.ts";

test.skipIf(!hasOpenssl).each([
  ["rsa:2048", [expect.stringMatching(/^warn browsers may not get .* a key of type ec,/)]],
  ["ec -pkeyopt ec_paramgen_curve:P-256 -pkeyopt ec_param_enc:named_curve", []],
])("only a key of another type than the agent's gets a warning, once: %s", async (type, warnings) => {
  const { folder } = await TestKeys.make("a");
  const words = `req -x509 -newkey ${type} -nodes -keyout - -subj /CN=agents.example`.split(" ");
  writeFileSync(join(folder, "browser.pem"), execFileSync("openssl", words, { cwd: folder, stdio: "pipe" }));
  const notes = new Notes();
  const certificate = new BrowserCertificate(folder, agentCredentials(folder, "a"), notes);
  expect(certificate.contextFor("agents.example")).toBeDefined();
  expect(certificate.contextFor("other.example")).toBeUndefined();
  expect(notes.lines).toEqual(warnings);
});

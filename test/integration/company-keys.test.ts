/** Goal: mistakes with the certificates of a company's authority are noticed. Method: files that `openssl` has made. */
import { renameSync } from "node:fs";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { Credentials } from "../../src/net/tls/credentials.ts";
import { hasOpenssl, OpensslAuthority } from "../support/openssl-authority.ts";
import { Notes, temporaryFolder } from "../support/runtime.ts";

describe.skipIf(!hasOpenssl)("a file of keys", () => {
  test("for servers alone replaces keys that work only when these expire", () => {
    onTestFinished(() => void vi.useRealTimers());
    const authority = new OpensslAuthority(temporaryFolder(), "root");
    const notes = new Notes();
    const credentials = new Credentials(authority.issue("a", [authority]), notes);
    renameSync(authority.issue("a", [authority], "new", "serverAuth"), credentials.path);
    credentials.refresh();
    expect(notes.lines.at(-1)).toMatch(/old keys are still in use: .* lacks the extended key usage "client"/);
    expect(credentials.flaw).toBeUndefined();
    vi.setSystemTime(credentials.endsAtMs);
    credentials.refresh();
    expect(credentials.flaw?.message).toContain("lacks the extended key usage");
  });

  test("names the highest authority of its chain, and none that is only repeated", () => {
    const folder = temporaryFolder();
    const root = new OpensslAuthority(folder, "root");
    const policy = new OpensslAuthority(folder, "policy", root);
    const issuing = new OpensslAuthority(folder, "issuing", policy);
    expect(new Credentials(issuing.issue("a", [issuing, policy, root])).widest).toBe("root");
    expect(new Credentials(root.issue("a", [root, root])).widest).toBeUndefined();
  });
});

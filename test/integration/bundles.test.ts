/** Goal: an agent in a user's bundle serves none of the user's files. Method: bundle the page's server into a folder `chunks`. */
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildSync } from "esbuild";
import { expect, onTestFinished, test } from "vitest";

test("the chunks of the program around an agent are no files of its page", async () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-bundle-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const outfile = join(folder, "chunks/page.mjs");
  buildSync({
    entryPoints: ["src/http/page-files.ts"],
    bundle: true,
    platform: "node",
    format: "esm",
    outfile,
  });
  writeFileSync(join(folder, "chunks/secret.js"), "// The user's server code.");
  const { sendPage } = (await import(outfile)) as { readonly sendPage: RequestListener };
  await using server = createServer(sendPage).listen(0, "127.0.0.1");
  await once(server, "listening");

  const response = await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}/chunks/secret.js`);
  expect(await response.text()).toContain("keep quorate external");
  expect(response.status).toBe(404);
});

/** Serves the files of the agent's page. They are the same for everybody, and hold nothing of the group. */
import { access, readFile } from "node:fs/promises";
import type { IncomingMessage, ServerResponse } from "node:http";
import { createRequire } from "node:module";
import { dirname, extname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";

import { refuse } from "./api.ts";
import { HttpError } from "./problem.ts";

/** Library files, found in the folder of each package's entry point. */
const libraries: Readonly<Record<string, readonly [name: string, file: string]>> = {
  "page/preact.js": ["preact", "preact.mjs"],
  "page/htm.js": ["htm", "htm.mjs"],
};

const types: Readonly<Record<string, string>> = {
  ".html": "text/html",
  ".css": "text/css",
  ".js": "text/javascript",
  ".svg": "image/svg+xml",
};

/** Only our own scripts run, nothing is sent elsewhere, and no other page can frame this one (clickjacking). */
const safety = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; " +
    "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
  "cross-origin-opener-policy": "same-origin",
  "referrer-policy": "same-origin",
  "x-content-type-options": "nosniff",
};

/** The simulator's page imports the simulator as it is built for Node. */
const pagePath =
  /^\/(|cluster|page\/[a-z-]+\.(?:js|css|svg)|(?:simulator\/stories\/index|chunks\/[\w-]+)\.js)(?:\?|$)/;
const pages: Readonly<Record<string, string>> = { "": "page/index.html", cluster: "page/cluster.html" };
const loaded = new Map<string, { readonly plain: Buffer; readonly gzip: Buffer }>();

export function isForPage({ method, url = "" }: IncomingMessage): boolean {
  return (method === "GET" || method === "HEAD") && pagePath.test(url);
}

/** Never rejects. */
export async function sendPage(
  { url = "", headers }: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const path = pagePath.exec(url)?.[1] ?? "";
  const name = pages[path] ?? path;
  const file = loaded.get(name) ?? (await load(name).catch(() => undefined));
  if (file === undefined) {
    const hint = "It begins at /. If a bundle runs this agent, keep quorate external.";
    return refuse(response, new HttpError("NOT_FOUND", `The page has no file ${name}.`, hint));
  }
  loaded.set(name, file);
  const isPacked = /\bgzip\b(?!;\s*q=0(?:\.0*)?(?:,|$))/.test(headers["accept-encoding"] ?? "");
  const body = isPacked ? file.gzip : file.plain;
  response.writeHead(200, {
    ...safety,
    "content-type": `${types[extname(name)]}; charset=utf-8`,
    "content-length": body.length,
    "cache-control": "no-store",
    ...(isPacked && { "content-encoding": "gzip" }),
  });
  response.end(body);
}

async function load(name: string): Promise<{ readonly plain: Buffer; readonly gzip: Buffer }> {
  // Not `new URL(name, import.meta.url)`: webpack and Turbopack would take each file of the package for an asset.
  const folder = dirname(dirname(fileURLToPath(import.meta.url)));
  // In a bundle, this is a folder of the user's program. Its chunks are not ours to serve.
  await access(join(folder, "simulator/stories"));
  const library = libraries[name];
  const plain = await readFile(
    library === undefined
      ? join(folder, name)
      : join(dirname(createRequire(import.meta.url).resolve(library[0])), library[1]),
  );
  return { plain, gzip: gzipSync(plain) };
}

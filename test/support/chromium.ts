/** Debian's Chromium, or any other that is on the PATH, for pages of agents on this machine. */
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { type Browser, chromium } from "playwright-core";
import { missingPackage } from "./debian.ts";

export const phone = { viewport: { width: 360, height: 740 }, hasTouch: true, isMobile: true } as const;

/** The headless shell comes first: it has the same engine, and our tests take half the CPU with it. */
const programs = ["chromium-headless-shell", "chromium"] as const;

/** Installs one if possible. Resolves to why there is none. */
export async function missingChromium(): Promise<string | undefined> {
  return (await missingPackage([programs[0]])) && missingPackage([programs[1]]);
}

export async function startChromium(...args: readonly string[]): Promise<Browser> {
  const folders = (process.env["PATH"] ?? "").split(delimiter);
  const paths = programs.flatMap((name) => folders.map((folder) => join(folder, name)));
  return chromium.launch({
    executablePath: paths.find((path) => existsSync(path)) ?? "chromium",
    args: ["--disable-gpu", "--disable-quic", "--disable-sync", "--no-proxy-server", ...args],
  });
}

/** Debian's Chromium, or any other that is on the PATH, for pages of agents on this machine. */
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { type Browser, chromium } from "playwright-core";

export const phone = { viewport: { width: 360, height: 740 }, hasTouch: true, isMobile: true } as const;

export async function startChromium(...args: readonly string[]): Promise<Browser> {
  const paths = (process.env["PATH"] ?? "").split(delimiter).map((folder) => join(folder, "chromium"));
  return chromium.launch({
    executablePath: paths.find((path) => existsSync(path)) ?? "chromium",
    args: ["--disable-gpu", "--disable-quic", "--disable-sync", "--no-proxy-server", ...args],
  });
}

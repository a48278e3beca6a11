/** Installs the packages of all tests at once, for CI: each call of apt costs seconds. If that fails, each test tries its own. */
import { missingPackage, packages } from "./debian.ts";

// The headless shell stands in for the whole browser.
const missing = await missingPackage(packages.filter((name) => name !== "chromium"));
if (missing !== undefined) process.stdout.write(`Some tests may be skipped. ${missing}\n`);

/** Installs the packages of all tests at once, for CI: each call of apt costs seconds. If that fails, each test tries its own. */
import { missingPackage, packages } from "./debian.ts";

// The headless shell stands in for the whole browser.
await missingPackage(packages.filter((name) => name !== "chromium"));

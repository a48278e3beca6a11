/** What tests do with a page in Chromium. */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import type axe from "axe-core";
import type { Browser, BrowserContext, BrowserContextOptions, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect } from "vitest";

import { startChromium } from "./chromium.ts";

const axeSource = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
/** Errors of all pages, and their requests to other origins. */
const troubles: string[] = [];
let browser: Browser;

/** Runs Chromium for the tests of a `describe`. Each fails if one of its pages has had trouble. */
export function withBrowser(): void {
  beforeAll(async () => {
    browser = await startChromium();
  });
  afterAll(async () => browser.close());
  afterEach(async () => {
    await Promise.all(browser.contexts().map(async (context) => context.close()));
    expect(troubles.splice(0)).toEqual([]);
  });
}

export async function newContext(options: BrowserContextOptions = {}): Promise<BrowserContext> {
  return browser.newContext(options);
}

export async function open(context: BrowserContext, link: string): Promise<Page> {
  const page = await context.newPage();
  page.on("pageerror", (error) => troubles.push(error.message));
  page.on(
    "console",
    (message) => /Content Security|Trusted/.test(message.text()) && troubles.push(message.text()),
  );
  page.on(
    "request",
    (request) => new URL(request.url()).origin !== new URL(link).origin && troubles.push(request.url()),
  );
  await page.goto(link);
  return page;
}

export const shows = async (page: Page, text: string | RegExp): Promise<void> =>
  page.getByText(text).first().waitFor();
export const press = async (page: Page, name: string): Promise<void> =>
  page.getByRole("button", { name, exact: true }).click();

/** Expects no accessibility violations, no markup injected by users, and no horizontal overflow. */
export async function expectSound(page: Page): Promise<void> {
  if (await page.evaluate("globalThis.axe === undefined")) await page.evaluate(axeSource);
  // All rules run, but axe need not describe or send the elements that pass.
  const violations = await page.evaluate<axe.Result[]>(
    `axe.run({ resultTypes: ["violations"] }).then(({ violations }) => violations)`,
  );
  expect(violations.map(({ id, nodes }) => `${id}: ${nodes[0]?.html}`)).toEqual([]);
  expect(await page.locator("img, b").count()).toBe(0);
  expect(await page.evaluate("document.documentElement.scrollWidth")).toBeLessThanOrEqual(
    page.viewportSize()!.width,
  );
}

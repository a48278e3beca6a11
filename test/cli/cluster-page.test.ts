/** Goal: the page plays the same runs as Node, and a person can break its cluster with any device. Method: Chromium, by clicks and keys. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { Page } from "playwright-core";
import { describe, expect, test } from "vitest";

import { missingChromium, phone } from "../support/chromium.ts";
import { expectSound, newContext, open, press, shows, withBrowser } from "../support/pages.ts";
import { root, Workplace } from "./harness.ts";

const missing = await missingChromium();
const file = pathToFileURL(join(root, "docs/cluster.html")).href;

/** It stands still until it is told to play. */
const calm = async (link: string, options: object = {}): Promise<Page> =>
  open(await newContext({ reducedMotion: "reduce", ...options }), link);
const goTo = async (page: Page, ms: number): Promise<void> =>
  page.getByLabel("Time in milliseconds").fill(String(ms));

async function hashInNode(place: Workplace, args: readonly string[]): Promise<string> {
  return (JSON.parse((await place.runProcess(["sim", ...args, "--json"])).stdout) as { hash: string }).hash;
}

async function pageOf(place: Workplace, args: readonly string[]): Promise<Page> {
  return calm((await place.start(["sim", ...args, "--page"]).shows(/(http:\S+)\n/))[1]!);
}

describe.skipIf(missing !== undefined)("a cluster to break", { timeout: 120_000 }, () => {
  withBrowser();

  test.each([
    "--seed 7",
    "--seed 3 --mechanism paxos --storm --agents 5 --seconds 2",
    "--seed 7 --mechanism pbft",
    "--seed 7 --mechanism gossip --agents 6",
    "--seed 2 --scenario hung-disk",
  ])("quorate sim %s --page has the hash of Node", async (line) => {
    await using place = new Workplace();
    const page = await pageOf(place, line.split(" "));
    expect(await page.locator("#hash").innerText()).toBe(await hashInNode(place, line.split(" ")));
  });

  test.each(["pbft", "gossip"])("so has a scenario with %s", async (mechanism) => {
    await using place = new Workplace();
    const story = join(place.folder, "story.txt");
    writeFileSync(
      story,
      "title: x\r\nagents: 4\r\nput k v at a1\r\ncrash a2\r\nexpect k = v at a3 within 9s\r\n",
    );
    const args = ["--seed", "1", "--scenario", story, "--mechanism", mechanism];
    expect(await (await pageOf(place, args)).locator("#hash").innerText()).toBe(
      await hashInNode(place, args),
    );
  });

  test("docs/cluster.html gives the same run (npm run pictures renews it)", async () => {
    await using place = new Workplace();
    const page = await calm(`${file}#seed=7`);
    expect(await page.locator("#hash").innerText()).toBe(await hashInNode(place, ["--seed", "7"]));
  });

  test("marks what is violated, and tells each agent's state at that moment", async () => {
    await using place = new Workplace();
    const story = join(place.folder, "story.txt");
    writeFileSync(
      story,
      "title: <b>two of four</b>\nagents: 4\nelect a1\ncrash {a3,a4}\nexpect clients are served within 1s\n",
    );
    const page = await pageOf(place, ["--seed", "1", "--scenario", story]);
    await shows(page, /expectation is violated at \d/);
    expect(await page.getByRole("row", { name: /^a3/ }).innerText()).toMatch(/down.*crash, how: kill/s);
    await expectSound(page);
    await goTo(page, 0);
    expect(await page.getByRole("row", { name: /^a3/ }).innerText()).toMatch(/follower, term 0/);
  });

  test("comes from every agent in less than 400 KB", async () => {
    await using place = new Workplace();
    await place.up("--agents", "1");
    const context = await newContext();
    const sizes: Promise<{ responseBodySize: number }>[] = [];
    context.on("requestfinished", (request) => sizes.push(request.sizes()));
    const page = await open(context, `${String((await place.json(["status", "--url"]))["url"])}/cluster`);
    await shows(page, "★ leader");
    const bytes = (await Promise.all(sizes)).reduce((sum, { responseBodySize }) => sum + responseBodySize, 0);
    expect(bytes).toBeGreaterThan(100_000);
    expect(bytes).toBeLessThan(400_000);
  });

  test("takes keys, makes each a line of the story, and plays its link the same", async () => {
    const page = await calm(file);
    await goTo(page, 700);
    await page.getByRole("button", { name: /^a2 red/ }).press("Enter");
    await page.getByRole("button", { name: "Kill" }).press("Enter");
    await page.getByRole("button", { name: "a2 red down" }).waitFor();
    await press(page, "Pause");
    expect(new URLSearchParams(new URL(page.url()).hash.slice(1)).get("text")).toMatch(
      /\nwait \d+ms\ncrash a2\nsay .*$/,
    );
    const seen = async (each: Page): Promise<string> => {
      await goTo(each, 1000);
      await each.getByText("Each agent at this moment").click();
      return each.getByRole("table").innerText();
    };
    expect(await seen(await calm(page.url()))).toBe(await seen(page));
    await goTo(page, 600);
    await page.getByRole("button", { name: "a2 red follower" }).waitFor();
  });

  test("keeps an action that it is still replaying when the next one comes", async () => {
    const page = await calm(`${file}#story=raft`);
    // No frame comes between these clicks.
    await page.evaluate(`{
      const slider = document.querySelector("[type=range]");
      Object.assign(slider, { max: 25000, value: 25000 }).dispatchEvent(new Event("input"));
      for (const label of ["Kill", "Cut off"])
        [...document.querySelectorAll("button")].find(({ textContent }) => textContent === label).click();
    }`);
    const story = new URLSearchParams(new URL(page.url()).hash.slice(1)).get("text");
    expect(story).toMatch(/\ncrash a1\n.*cut a1 <-> others/s);
  });

  test("shows a story with a mechanism of its own once", async () => {
    const page = await calm(`${file}#mechanism=all&text=title: x%0Amechanism: paxos%0Await 1s`);
    await page.getByRole("group", { name: "The agents of Multi-Paxos" }).waitFor();
    expect(await page.getByRole("group", { name: "The agents of" }).count()).toBe(1);
  });

  test.each(["light", "dark"])("fits a phone, in the %s", async (colorScheme) => {
    const page = await calm(file, { ...phone, colorScheme });
    await goTo(page, 1200);
    await expectSound(page);
    await page.getByRole("link", { name: "Side by side" }).click();
    await shows(page, "The same trouble");
    await goTo(page, 1800);
    await shows(page, /of two minds for \d+ ms/);
    expect(await page.getByText("never of two minds").count()).toBe(3);
    await expectSound(page);
  });

  test.each([
    ["seed=seven", "seed has to be a whole number"],
    ["agents=8", "agents has to be a whole number from 1 to 7"],
    ["story=zab", "There is no story zab"],
    ["profile=strom", "There is no profile strom"],
    ["mechanism=zab", "There is no mechanism zab"],
    ["text=title: x%0Acrush a1", /story:2:1.*crash/],
  ])("says what is wrong with #%s", async (link, message) => {
    await shows(await calm(`${file}#${link}`), message);
  });
});

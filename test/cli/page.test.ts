/**
 * Goal: a person with a phone finds and answers pending requests, and the page stays correct when agents die. Method:
 * Chromium, by clicks and keys, on real agents. Every page is watched for errors and for requests to other origins.
 */
import { copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { createHash, X509Certificate } from "node:crypto";
import type { Page, Route } from "playwright-core";
import { describe, expect, test } from "vitest";

import { connect } from "../../src/api/connect.ts";
import { missingChromium, phone, startChromium } from "../support/chromium.ts";
import { hasOpenssl, OpensslAuthority } from "../support/openssl-authority.ts";
import { freePort } from "../support/ports.ts";
import { Workplace } from "./harness.ts";
import { expectSound, newContext, open, press, shows, withBrowser } from "../support/pages.ts";

const missing = await missingChromium();
const markup = `<img src=x onerror="document.title='hacked'"><b>'&amp;`;

/** Sets a rule for refunds, which makes an admin. */
async function withRule(place: Workplace) {
  const { admin } = (await place.json(["gates", "rule", "refund:*", "--needs", "1", "--of", "ann,bob"])) as {
    admin: { token: string };
  };
  const asAdmin = async (...args: string[]): Promise<string> => (await place.runAs(admin.token, args)).stdout;
  const linkFor = async (name: string, ...more: string[]): Promise<string> =>
    (JSON.parse(await asAdmin("login", name, "--json", ...more)) as { link: string }).link;
  return { asAdmin, linkFor };
}

async function signedIn(link: string, options: object = phone): Promise<Page> {
  const page = await open(await newContext(options), link);
  await press(page, "Sign in");
  await shows(page, "You are signed in");
  return page;
}

async function typeAndEnter(page: Page, text: string): Promise<void> {
  await page.keyboard.type(text);
  await page.locator("dialog .yes:enabled").waitFor();
  await page.keyboard.press("Enter");
  // It stays until the agent has answered, and takes all input meanwhile.
  await page.getByRole("dialog").waitFor({ state: "hidden" });
}

describe.skipIf(missing !== undefined)("the page", { timeout: 120_000 }, () => {
  withBrowser();

  test("signs a phone in once, and takes approvals and refusals of exactly what it shows", async () => {
    await using place = new Workplace();
    await place.up();
    const { linkFor, asAdmin } = await withRule(place);
    await using bot = await connect({ name: markup });
    const { gates } = bot.group().state;
    const refund = async (name: string, cents: number) =>
      gates.once(
        name,
        { cents, [markup]: `${markup}\u202E1`, "cents\u00A0": "x ".repeat(900) },
        () => markup,
        { whenAsked: "wait" },
      );
    const link = await linkFor("ann");
    const blocking = await newContext();
    await blocking.addInitScript(
      `Object.defineProperty(window, "localStorage", { get() { throw new DOMException("", "SecurityError"); } })`,
    );
    const preview = await open(blocking, link);
    const page = await signedIn(link);
    await page.goto(link);
    await page.getByRole("link", { name: "Stay signed in as ann" }).click();
    await shows(page, "Needs you");
    await press(preview, "Sign in");
    await shows(preview, "This link was used already");
    await shows(preview, "Ask an admin for a link");
    await expectSound(preview);
    await preview.goto(await linkFor("bob"));
    await shows(preview, "Sign in as bob");
    expect(await preview.getByText("This link was used already").count()).toBe(0);
    await press(preview, "Sign in");
    await shows(preview, "You are signed in as bob");
    await preview.goto(await linkFor("cyd"));
    await press(preview, "Sign in");
    await shows(preview, "You are signed in as cyd");
    expect(await asAdmin("access")).not.toMatch(/bob.*browsers/);

    const odd = `refund:../${markup}?#%`;
    const [first, second] = [refund("refund:1017", 4200), refund(odd, 1)];
    const tab = await open(page.context(), `${new URL(link).origin}/#gate=refund%3A1017`);
    await shows(tab, "Needs 1 of ann, bob.");
    await shows(tab, `Asked by ${markup} (name not proven)`);
    await page.bringToFront();
    await shows(page, String.raw`\u{202e}1`);
    await expectSound(page);
    await press(page, "Approve refund:1017");
    await expectSound(page);
    const corrected = refund("refund:1017", 420_000);
    expect(await first).toMatchObject({ kind: "argumentsDiffer" });
    await press(page, "Yes, approve");
    await shows(page, "waits for approval of other arguments");
    await press(page, "Cancel");
    await shows(page, "It asked for other arguments before.");
    await press(page, "Approve refund:1017");
    expect(await page.getByRole("dialog").textContent()).toContain("420000");
    expect((await page.getByRole("dialog").getByText("420000").boundingBox())?.y).toBeGreaterThan(0);
    await press(page, "Yes, approve");
    expect(await corrected).toMatchObject({ kind: "ran" });
    await shows(tab, /It has run.*Approved by ann/);

    await page.getByRole("button", { name: `Refuse ${odd}` }).focus();
    await page.keyboard.press("Enter");
    await typeAndEnter(page, markup);
    expect(await second).toEqual({ kind: "refused", by: "ann", reason: markup });
    await shows(page, "Nothing waits for a person.");
    expect(await page.title()).toBe("Quorate");

    await asAdmin("access", "revoke", "ann");
    await shows(tab, "You are not signed in");
    await page.evaluate(`localStorage.setItem("quorate name", "ann")`);
    await press(page, "Sign out");
    await press(page, "Yes, sign out");
    await shows(page, "To approve or vote, sign in");
    expect(await page.locator("header").textContent()).not.toContain("ann");
  });

  test("takes ballots, settles gates in doubt and dead letters, and releases what is held, in dark mode", async () => {
    await using place = new Workplace();
    await place.up();
    const { linkFor, asAdmin } = await withRule(place);
    await using bot = await connect({ name: markup });
    await using other = await connect({ name: "patient" });
    const { gates, motions, queues, leases, areas } = bot.group().state;
    const asked = { question: markup, voters: ["ann"] };
    await motions.open("one", { ...asked, choices: [markup, "no"] });
    await motions.open("rank", { ...asked, choices: ["x", "y"], rule: "schulze" });
    await motions.open("size", { ...asked, number: { min: 0, max: 9, step: 1, unit: "<b>" } });
    await motions.open("not hers", { ...asked, voters: ["bob"], choices: ["x", "y"] });
    await gates.once(markup, null, () => Promise.reject(new Error(markup))).catch(() => {});
    const dead = await queues.enqueue("mail", markup, { attemptsMax: 1 });
    await (await queues.claim("mail"))!.giveBack({ reason: markup });
    const id = await queues.enqueue(markup, { to: markup });
    await queues.enqueue(markup, 1, { after: [id] });
    await queues.claim(markup);
    await leases.acquire(markup);
    await areas.acquire("src/auth", { intent: markup });
    const waits = [other.group().state.leases.acquire(markup), other.group().state.areas.acquire("src")];

    const page = await signedIn(await linkFor("ann"), { ...phone, colorScheme: "dark" });
    for (const text of [
      "Needs you (5)",
      "in line: patient",
      `waits for ${markup}`,
      `waits for task ${id}`,
      "last heard",
      "All is well.",
    ])
      await shows(page, text);
    await expectSound(page);
    const answer = async (first: string, yes: string, fill?: () => Promise<unknown>): Promise<void> => {
      await press(page, first);
      await fill?.();
      await expectSound(page);
      await press(page, yes);
      await page.getByRole("dialog").waitFor({ state: "hidden" });
    };
    await answer("Vote one", "Cast my ballot", async () => page.getByRole("radio", { name: markup }).check());
    await answer("Vote size", "Cast my ballot", async () => page.getByRole("spinbutton").fill("7"));
    await answer("Vote rank", "Cast my ballot", async () => {
      expect(await page.locator(":focus").getAttribute("name")).toBe("place");
      await page.getByRole("combobox", { name: "y" }).selectOption("Place 1");
      await page.getByRole("combobox", { name: "x" }).selectOption("Place 2");
    });
    const outcomes = await Promise.all(["one", "size", "rank"].map(async (name) => motions.outcome(name)));
    expect(outcomes).toMatchObject([{ choice: markup }, { value: 7 }, { choice: "y" }]);
    await page.getByRole("button", { name: `It has run ${markup}` }).focus();
    await page.keyboard.down("Enter");
    await page.locator("dialog .yes:enabled").waitFor();
    // The key is still down, so this is a repeat.
    await page.keyboard.down("Enter");
    await page.keyboard.up("Enter");
    expect(await page.getByRole("button", { name: "Yes, it has run" }).count()).toBe(1);
    await press(page, "Cancel");
    await answer(`It has run ${markup}`, "Yes, it has run");
    expect(await gates.get(markup)).toMatchObject({ kind: "ran", resolvedBy: "ann" });
    await answer(`Retry task ${dead} of mail`, "Yes, retry");
    for (const held of [`lock ${markup}`, "area src/auth", `task ${id} of ${markup}`])
      await answer(`Release ${held}`, "Yes, release");
    await Promise.all(waits);
    expect(await queues.list()).toMatchObject([{ claimed: 0 }, { ready: 1, dead: 0 }]);
    expect((await asAdmin("log")).match(/ ann .*(evict|giveBack|retry|resolve)/g)).toHaveLength(5);

    await asAdmin("access", "grant", "ann", "--role", "read", "--prefix", "mail");
    await page.getByText("has it").first().waitFor({ state: "hidden" });
    await shows(page, "1 ready");
    expect(await page.getByRole("listitem").count()).toBe(1);
    await page.goto(`${page.url()}#gate=hidden`);
    await shows(page, "ann may only use what begins with");
    await shows(page, "1 ready");
    expect(await page.getByText("You are not signed in").count()).toBe(0);
  });

  test("does only what a person saw and meant, and says when it did nothing", async () => {
    await using place = new Workplace();
    await place.up();
    const { linkFor, asAdmin } = await withRule(place);
    await using bot = await connect({ name: "bot" });
    const { gates, motions, queues } = bot.group().state;
    const motion = { question: "Go?", choices: ["yes", "no"], voters: ["ann"] };
    await motions.open("go", motion);
    const id = await queues.enqueue("mail", 1, { attemptsMax: 1 });
    await (await queues.claim("mail"))!.giveBack();
    await gates.once("pay", null, () => Promise.reject(new Error("lost"))).catch(() => {});
    const odd = { memo: "ש 100 -> 7", marks: `e${"\u0336\u030D".repeat(150)}` };
    await gates.once("refund:1", odd, () => {}, { whenAsked: "return" });
    await gates.once("refund:2", [1], () => {}, { whenAsked: "return" });
    const page = await signedIn(await linkFor("ann"));
    await shows(page, "Arguments: [1]");
    await shows(page, String.raw`e\u{336}\u{30d}`);
    await expectSound(page);
    const lefts = await page.evaluate<number[]>(`(() => {
      const texts = document.createTreeWalker([...document.querySelectorAll("dd")].find((dd) => dd.textContent.includes("ש")), 4);
      const [range, lefts] = [new Range(), []];
      for (let node; (node = texts.nextNode()); )
        for (let at = 0; at < node.length; at++) {
          range.setStart(node, at);
          range.setEnd(node, at + 1);
          lefts.push(range.getBoundingClientRect().left);
        }
      return lefts;
    })()`);
    expect(lefts).toEqual(lefts.toSorted((a, b) => a - b));

    const late = async (
      first: string,
      meanwhile: () => Promise<unknown>,
      says: string | RegExp,
    ): Promise<void> => {
      await press(page, first);
      await meanwhile();
      await page.locator("dialog .yes").click();
      await page.getByRole("dialog").getByText(says).waitFor();
      await press(page, "Cancel");
    };
    const reopen = async (): Promise<void> => {
      await motions.close("go");
      await motions.forget("go");
      await motions.open("go", { ...motion, question: "Drop the database?" });
    };
    await late("Abstain go", reopen, "has changed since you read it");
    expect(await motions.get("go")).toMatchObject({ missing: ["ann"] });
    await late(`Remove task ${id} of mail`, async () => queues.retry("mail", id), "no longer a dead letter");
    const { token } = (await gates.get("pay")) as { token: number };
    await late(
      "It has run pay",
      async () => gates.resolve("pay", token, "notRun"),
      "pay does not count as run",
    );
    const grant = async (role: string) => asAdmin("access", "grant", "ann", "--role", role);
    await late("Approve refund:2", async () => grant("read"), /this needs write\.$/);
    await grant("write");
    const signInInOtherTab = async (name: string): Promise<void> => {
      const tab = await open(page.context(), await linkFor(name));
      await press(tab, "Sign in");
      await shows(tab, "You are signed in");
      await tab.close();
    };
    await late("Approve refund:2", async () => signInInOtherTab("bob"), "has changed who you are");
    await late("Approve refund:2", async () => asAdmin("gates", "forget", "refund:2"), "changed nothing");

    // Both clicks come in one task, so no timer runs between them.
    const afterDoubleTap = await page.evaluate(`
      document.querySelector('[aria-label="Approve refund:1"]').click();
      document.querySelector("dialog .yes").click();
      document.querySelector("dialog .yes").textContent.trim()`);
    expect(afterDoubleTap).toBe("Yes, approve");
    const held = new Promise<Route>((resolve) => void page.route("**/approve?*", resolve));
    await press(page, "Yes, approve");
    const request = await held;
    expect(await page.getByRole("button", { name: "Cancel" }).isDisabled()).toBe(true);
    // A browser lets a page refuse only the first Escape.
    for (const key of ["Escape", "Escape"]) await page.keyboard.press(key);
    await page.locator('[aria-label="Refuse refund:1"]').dispatchEvent("click");
    await request.fetch();
    await request.abort();
    await page.getByRole("dialog", { name: "Approve refund:1?" }).getByText("did not answer").waitFor();

    // Only the answer was lost.
    expect(await gates.once("refund:1", odd, () => {})).toMatchObject({ kind: "ran" });
    await page.unrouteAll();
    await press(page, "Yes, approve");
    await shows(page, "You approved refund:1.");
  });

  test("judges a yes anew after the one before was turned down", async () => {
    await using place = new Workplace();
    await place.serve();
    const { linkFor, asAdmin } = await withRule(place);
    await using bot = await connect();
    const askFor = async (cents: number) =>
      bot.group().state.gates.once("refund:1", cents, () => {}, { whenAsked: "return" });
    await askFor(1);
    const page = await signedIn(await linkFor("ann"));
    const yes = async (says: string | RegExp): Promise<void> => {
      await Promise.all([page.waitForResponse("**/approve?*"), press(page, "Yes, approve")]);
      await page.getByText(says).waitFor({ timeout: 5000 });
    };
    await press(page, "Approve refund:1");
    await asAdmin("access", "grant", "ann", "--role", "read");
    await yes(/this needs write\.$/);
    await yes(/this needs write\.$/);
    await asAdmin("access", "grant", "ann", "--role", "write");
    await askFor(2);
    await yes("waits for approval of other arguments");
    await askFor(1);
    await yes("You approved refund:1.");
  });

  test("keeps spaces, tells when its data is old, and calls no group well whose members don't answer", async () => {
    await using place = new Workplace();
    await place.serve();
    const { url } = (await place.json(["status", "--url"])) as { url: string };
    await place.json(["vote", "open", "go", "Two  spaces", "--voters", "http"]);
    const page = await open(await newContext(), url);
    expect(await page.getByText("Two spaces").innerText()).toBe("Two  spaces");
    await page.route("**/overview?*", async (route) => {
      const json = (await (await route.fetch()).json()) as { timeMs: number };
      const health = { leader: "a", members: [{ id: "a", role: "unreachable" }], findings: [] };
      await route.fulfill({ json: { ...json, readAtMs: json.timeMs - 60_000, health } });
    });
    await shows(page, "What you see is from");
    expect(await page.getByText("a leads.").textContent()).not.toContain("All is well");
    await page.unrouteAll({ behavior: "ignoreErrors" });
  });

  test("works behind a proxy with a prefix, takes its errors for silence, and sends its token to no other prefix", async () => {
    await using place = new Workplace();
    await place.serve();
    const { linkFor } = await withRule(place);
    const link = await linkFor("ann");
    const context = await newContext();
    await context.route("**", async (route) => {
      const url = route.request().url();
      const inner = url.replace(/\/(one|two)\//, "/");
      await (inner === url ? route.abort() : route.continue({ url: inner }));
    });
    const page = await open(context, link.replace("/#", "/one/#"));
    await press(page, "Sign in");
    await shows(page, "ann, write");
    await page.route("**/one/v1/**", async (route) => route.fulfill({ status: 502, json: { message: "x" } }));
    await shows(page, "Lost touch with the agent");
    await page.goto(new URL("/two/", link).href);
    await shows(page, "To approve or vote, sign in");
  });

  test("says why it can't approve a gate whose name a browser drops from paths", async () => {
    await using place = new Workplace();
    await place.serve();
    const { url } = (await place.json(["status", "--url"])) as { url: string };
    await using bot = await connect({ name: "bot" });
    const page = await open(await newContext(), url);
    await press(page, "Say who you are");
    await page.getByLabel("Your name").fill("王".repeat(90));
    await press(page, "Use this name");
    await page.getByRole("dialog").getByText("at most 255 bytes").waitFor();
    await page.reload();
    await press(page, "Say who you are");
    await typeAndEnter(page, "ann");
    for (const name of ["..", "."]) {
      await bot.group().state.gates.once(name, {}, () => {}, { approvers: ["ann"], whenAsked: "return" });
      await press(page, `Approve ${name}`);
      await press(page, "Yes, approve");
      await shows(page, `a browser can't send the name "${name}". Use the quorate command.`);
      await page.keyboard.press("Escape");
    }
  });

  test("says who leads, why nothing is decided, and when the connection is lost", async () => {
    await using place = new Workplace();
    const { pids } = await place.up("--agents", "3");
    const { linkFor } = await withRule(place);
    const { leader, agents } = (await place.statusWithLeader()) as {
      leader: string;
      agents: { id: string; address: string }[];
    };
    const at = agents.findIndex(({ id }) => id === leader);
    const [own, third] = [(at + 1) % 3, (at + 2) % 3];
    const page = await signedIn(await linkFor("ann", "--url", `http://${agents[own]!.address}`));
    await shows(page, " leads. All is well.");
    expect((await place.run(["once", "refund:1", "--ask", "--", "true"])).code).toBe(75);
    process.kill(pids[at]!, "SIGKILL");
    await shows(page, `missing: ${leader}`);
    await shows(page, new RegExp(`(${agents[own]!.id}|${agents[third]!.id}) leads`));
    await press(page, "Approve refund:1");
    await press(page, "Yes, approve");
    await shows(page, "You approved refund:1.");

    await place.json(["vote", "open", "go", "Go?", "--voters", "ann"]);
    await shows(page, "Closes in 10 min.");
    await page.context().setOffline(true);
    await shows(page, "Lost touch with the agent.");
    await page.evaluate("Date.now = ((now) => () => now() + 3_600_000)(Date.now)");
    await shows(page, "Due to close.");
    await page.context().setOffline(false);
    await page.getByText("Lost touch").waitFor({ state: "hidden" });
    process.kill(pids[third]!, "SIGKILL");
    await shows(
      page,
      /This agent gets no decisions.*1 of 3 voters here, 2 needed.*Nothing is decided until more of them run/,
    );
    await expectSound(page);
    process.kill(pids[own]!, "SIGKILL");
    await shows(page, "Lost touch with the agent.");
  });

  test("is small, and finds and approves one request among thousands, under an unproven name", async () => {
    await using place = new Workplace();
    await place.up("--agents", "1");
    const { url } = (await place.json(["status", "--url"])) as { url: string };
    await using bot = await connect({ name: "bot" });
    const options = { approvers: ["ann"], whenAsked: "return", timeoutMs: 60_000 } as const;
    const ask = async (at: number) =>
      bot.group().state.gates.once(`job:${at}`, { order: `#${at}#` }, () => {}, options);
    for (let from = 0; from < 3000; from += 100)
      await Promise.all(Array.from({ length: 100 }, async (_, at) => ask(from + at)));
    const page = await open(await newContext(), url);
    await shows(page, "50 of 3,000.");
    const sizes = await page.evaluate<number[]>(
      `performance.getEntries().filter((entry) => !entry.name.includes("/v1/")).map((entry) => entry.transferSize ?? 0)`,
    );
    expect(sizes.reduce((a, b) => a + b)).toBeLessThan(30_000);
    await press(page, "Show more");
    await shows(page, "200 of 3,000.");
    await press(page, "Say who you are");
    await typeAndEnter(page, "ann");
    await page.getByRole("searchbox").fill("#2999#");
    await press(page, "Approve job:2999");
    await press(page, "Yes, approve");
    await shows(page, "You approved");
    expect(await ask(2999)).toMatchObject({ kind: "ran" });
  });

  test.skipIf(!hasOpenssl)(
    "of an agent with keys has a certificate for browsers, and shows strangers nothing",
    async () => {
      await using place = new Workplace();
      const port = await freePort();
      await place.run(["init", `a=127.0.0.1:${port}`, "--data", "fleet", "--keys", "keys"]);
      await place.run(["keys", "--client", "ops"]);
      const agent = place.start(["agent", "--data", "fleet/a"]);
      await agent.shows(/listens/);
      const file = new OpensslAuthority(place.folder, "public").issue("localhost", []);
      copyFileSync(file, join(place.folder, "fleet/a/browser.pem"));
      const key = new X509Certificate(readFileSync(file)).publicKey.export({ type: "spki", format: "der" });
      const asOps = ["--agent", `127.0.0.1:${port}`, "--keys", "keys/ops.pem"];
      const url = `https://localhost:${port}`;
      const { link } = (await place.json(["login", "ann", "--url", url, ...asOps])) as { link: string };
      // This browser trusts that one key, and not the cluster's authority.
      await using trusting = await startChromium(
        `--ignore-certificate-errors-spki-list=${createHash("sha256").update(key).digest("base64")}`,
      );
      const page = await open(await trusting.newContext(phone), url);
      await shows(page, "You are not signed in");
      for (const path of ["/v1/overview", "/v1/status", "/v1/gates"])
        expect(await page.evaluate(`fetch("${path}").then(({ status }) => status)`)).toBe(403);
      await page.goto(link);
      await press(page, "Sign in");
      await shows(page, "a leads.");
    },
  );
});

test.runIf(missing !== undefined)("Chromium is not here", (context) => {
  context.skip(missing);
});

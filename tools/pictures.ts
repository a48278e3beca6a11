/** Makes the pictures of the page in `docs/images`, on real agents. Needs Chromium on the PATH. */
import { join } from "node:path";
import { pathToFileURL } from "node:url";

import { connect } from "../src/api/connect.ts";
import { root, Workplace } from "../test/cli/harness.ts";
import { phone, startChromium } from "../test/support/chromium.ts";

await using place = new Workplace();
await place.up("--agents", "3");
const rule = await place.json(["gates", "rule", "refund:*", "--needs", "1", "--of", "ann,bob"]);
await using admin = await connect({ token: (rule["admin"] as { token: string }).token });
const client = async (name: string) =>
  connect({ name, token: await admin.group().access.newToken(name, "write") });
await using billing = await client("billing-bot");
await using first = await client("claude-1");
await using second = await client("claude-2");

const refund = { order: 1017, amount: "42.00 EUR", to: "card ending in 4242" };
await billing.group().state.gates.once("refund:1017", refund, () => {}, { whenAsked: "return" });
const { areas, leases, motions } = first.group().state;
await motions.open("merge:17", {
  question: "Merge the new login?",
  choices: ["merge", "wait"],
  voters: ["ann", "bob"],
});
await areas.acquire("src/auth", { intent: "rename login to signIn" });
await leases.acquire("deploy");
second
  .group()
  .state.areas.acquire("src/auth/session.ts", { intent: "fix the expiry" })
  .catch(() => {});

await using browser = await startChromium();
const { url } = await place.json(["status", "--url"]);
await admin.group().access.grant("ann", "write");
const views = {
  "page.png": { viewport: { width: 760, height: 900 }, colorScheme: "light" },
  "page-phone.png": { ...phone, deviceScaleFactor: 2, colorScheme: "dark" },
} as const;
for (const [name, view] of Object.entries(views)) {
  const page = await browser.newPage(view);
  await page.goto(`${String(url)}/#login=${await admin.group().access.newLogin("ann")}&name=ann`);
  await page.getByRole("button", { name: "Sign in" }).click();
  await page.getByText("You are signed in").waitFor();
  await page.reload();
  await page.getByText("All is well.").waitFor();
  await page.screenshot({ path: join(root, "docs/images", name), fullPage: !("isMobile" in view) });
}

const cluster = await browser.newPage({ viewport: { width: 1100, height: 800 }, reducedMotion: "reduce" });
await cluster.goto(pathToFileURL(join(root, "docs/cluster.html")).href);
await cluster.getByLabel("Time in milliseconds").fill("1160");
await cluster.screenshot({
  path: join(root, "docs/images/cluster.png"),
  clip: { x: 0, y: 56, width: 1100, height: 550 },
});

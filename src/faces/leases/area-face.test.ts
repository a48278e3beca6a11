/** Goal: a caller learns truthfully who has which areas. Method: real handles and state in simulated time. */
import { expect, it } from "vitest";
import { limits } from "../../core/limits.ts";
import { areaParts } from "../../state/areas.ts";
import { TableMachine } from "../../state/index.ts";
import { SmallWorld } from "../test-world.ts";
import { areaFace, type AreaOptions } from "./area-face.ts";

/** Ann holds `src` for a second at a time. */
async function world() {
  const small = new SmallWorld({ areas: new TableMachine(areaParts) });
  const join = (name: string) => {
    const participant = small.join(name);
    return Object.assign(participant, { areas: areaFace(participant.client, "areas") });
  };
  const [ann, bob, during] = [join("ann"), join("bob"), small.during.bind(small)];
  const held = await during(100, ann.areas.acquire("src", { intent: "rename login", ttlMs: 1000 }));
  return { small, during, ann, bob, held };
}

it("S40: a caller waits quietly for overlapping areas, and gets them as soon as they are released", async () => {
  const { small, during, bob, held } = await world();
  const busy = await during(100, bob.areas.tryAcquire(["docs", "src/auth"]));
  expect(busy).toMatchObject({ kind: "busy", inTheWay: [{ holder: "ann" }] });
  const before = small.state.applied;
  const waiting = bob.areas.acquire(["docs", "src/auth", "docs"]);
  await small.pass(100);
  expect(small.state.applied).toBe(before + 1);
  await during(100, held.release());
  expect(await waiting).toMatchObject({ name: "docs", areas: ["docs", "src/auth"] });
});

it("S40: a holder that is cut off is told before the next one gets its areas", async () => {
  const { during, ann, bob, held } = await world();
  ann.connection.cut();
  const wasTold = bob.areas.acquire("src/auth").then(() => held.signal.aborted);
  expect(await during(1100, wasTold)).toBe(true);
});

it("S40: a grant that is answered too late is not relied on", async () => {
  const { small, during, ann, bob } = await world();
  const trying = ann.areas.tryAcquire("docs", { ttlMs: 200 });
  ann.clock.tick();
  ann.isStopped = true;
  await small.pass(300);
  await during(100, bob.areas.acquire("docs"));
  ann.wake();
  expect(await during(100, trying)).toMatchObject({ kind: "busy", inTheWay: [{ holder: "bob" }] });
});

it.each([
  [200, { code: "TIMEOUT", outcome: "notDone", message: "ann has src (rename login)." }],
  [5000, { code: "ABORTED", outcome: "notDone" }],
])("a caller with a timeout of %i ms that aborts after 300 ms leaves the line", async (timeoutMs, reason) => {
  const { small, during, bob } = await world();
  const leaving = new AbortController();
  small.after(300, () => leaving.abort());
  const waiting = bob.areas.acquire("src", { timeoutMs, signal: leaving.signal });
  await expect(during(350, waiting)).rejects.toMatchObject(reason);
  expect(await during(100, bob.areas.list())).toMatchObject([{ holder: "ann" }]);
});

it("a listing and a watch show only overlapping areas, and a listing none that have expired", async () => {
  const { small, during, ann, bob } = await world();
  const watch = bob.areas.watch("docs/cli.md", { from: 1 })[Symbol.asyncIterator]();
  await during(100, bob.areas.acquire("docs"));
  expect(await during(100, watch.next())).toMatchObject({ value: { holder: "bob" } });
  expect(await during(100, bob.areas.list("src/auth"))).toMatchObject([{ holder: "ann" }]);
  ann.connection.cut();
  await small.pass(1100);
  expect(await during(100, bob.areas.list())).toMatchObject([{ holder: "bob" }]);
});

it.each<[string, string[], AreaOptions?]>([
  ["no area", []],
  ["too many areas", Array.from({ length: limits.areasPerRequestMax + 1 }, (_, at) => `a${at}`)],
  ["an area outside of the project", ["../src"]],
  ["too long an intent", ["docs"], { intent: "a".repeat(limits.intentCharactersMax + 1) }],
])("%s is BAD_OPTION", async (_, areas, options) => {
  const { during, bob } = await world();
  await expect(during(100, bob.areas.acquire(areas, options))).rejects.toMatchObject({ code: "BAD_OPTION" });
});
